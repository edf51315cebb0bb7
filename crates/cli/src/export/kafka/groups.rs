//! The positions of the source's consumers: in groups, and in the databases of outboxes.

use super::journal::{Journal, Translations};
use super::offset_map::Translation;
use super::topics::Offsets;
use crate::admin::group::share_offsets;
use crate::failure::Failure;
use futures_util::{StreamExt, TryStreamExt, stream};
use ottla_admin::outboxes;
use ottla_client::{Client, CommittedOffset, GroupOffset, Membership, Node};
use ottla_outbox::status::InputPosition;
use std::collections::BTreeMap;

const GROUPS_AT_ONCE: usize = 32;

/// The positions in the exported topics.
#[derive(Default)]
pub(super) struct Positions {
    committed: BTreeMap<String, Vec<CommittedOffset>>,
    /// The start offsets of share groups.
    shared: BTreeMap<String, Vec<GroupOffset>>,
    /// The groups among those that have members.
    pub(super) active: Vec<String>,
    /// The rows of `ottla.offsets`, by outbox.
    pub(super) in_databases: BTreeMap<String, Vec<InputPosition>>,
}

/// Maps positions of the source to those of the copy.
pub(super) struct Translator<'a> {
    journal: &'a Journal,
    translations: Translations,
}

impl Positions {
    /// `topics` has the partitions that are exported.
    pub(super) async fn read(
        client: &Client,
        topics: &Offsets,
        outboxes: &[String],
    ) -> Result<Positions, Failure> {
        let is_exported = |topic: &String, partition: i32| {
            topics.get(topic).is_some_and(|ends| ends.contains_key(&partition))
        };
        let mut positions = Positions::default();
        for (coordinator, groups) in
            client.retrying("the groups", || ottla_import::list_groups(client)).await?
        {
            let ids =
                Vec::from_iter(groups.iter().filter(|group| !group.is_share).map(|group| group.id.clone()));
            for (id, offsets) in client.committed_offsets_of_groups(coordinator, &ids, true).await? {
                let mut offsets = offsets?;
                offsets.retain(|one| is_exported(&one.offset.topic, one.offset.partition));
                positions.committed.insert(id, offsets);
            }
            let shared = groups.iter().filter(|group| group.is_share).map(|group| group.id.clone());
            for (id, starts) in share_offsets::starts(client, shared.collect()).await {
                let mut starts = starts?;
                starts.retain(|start| is_exported(&start.topic, start.partition));
                positions.shared.insert(id, starts);
            }
            positions.committed.retain(|_, offsets| !offsets.is_empty());
            positions.shared.retain(|_, starts| !starts.is_empty());
            let has_position =
                |id: &String| positions.committed.contains_key(id) || positions.shared.contains_key(id);
            let active = Vec::from_iter(
                groups.into_iter().filter(|group| group.has_members && has_position(&group.id)),
            );
            positions.active.extend(active.into_iter().map(|group| group.id));
        }
        for name in outboxes {
            let response = client.call(Node::Any, outboxes::positions_of_outbox(name)).await?;
            let unreadable =
                |why| Failure::new(format!("ottla.offsets of the outbox {name} cannot be read: {why}"));
            let mut rows = outboxes::positions(&response).map_err(unreadable)?;
            rows.retain(|row| is_exported(&row.topic, row.partition));
            if rows.iter().any(|row| row.lost_from.is_some()) {
                return Err(Failure::new(format!(
                    "the database of the outbox {name} has applied records that a restore has lost"
                ))
                .remedy(format!("Run `ottla outbox repair {name}` first.")));
            }
            positions.in_databases.insert(name.clone(), rows);
        }
        positions.in_databases.retain(|_, rows| !rows.is_empty());
        Ok(positions)
    }

    pub(super) fn group_count(&self) -> usize {
        self.committed.len() + self.shared.len()
    }

    pub(super) fn has_share_groups(&self) -> bool {
        !self.shared.is_empty()
    }

    /// A translator for these positions, and for the `starts` of the partitions.
    pub(super) async fn translator<'a>(
        &self,
        journal: &'a Journal,
        starts: &Offsets,
    ) -> Result<Translator<'a>, Failure> {
        let of_groups =
            self.committed.values().flatten().map(|one| &one.offset).chain(self.shared.values().flatten());
        let of_groups = of_groups.map(|at| (&at.topic, at.partition, at.offset));
        let of_databases =
            self.in_databases.values().flatten().map(|row| (&row.topic, row.partition, row.offset));
        let starts = starts.iter().flat_map(|(topic, starts)| {
            starts.iter().map(move |(partition, start)| (topic, *partition, *start))
        });
        let mut translations = Translations::new();
        for (topic, partition, offset) in of_groups.chain(of_databases).chain(starts) {
            translations
                .entry(topic.clone())
                .or_default()
                .entry(partition)
                .or_default()
                .insert(offset, Translation::default());
        }
        journal.translate(&mut translations).await?;
        Ok(Translator { journal, translations })
    }

    /// Gives the groups of the destination their positions.
    pub(super) async fn commit(&self, client: &Client, translator: &Translator<'_>) -> Result<(), Failure> {
        let translated = |at: &GroupOffset| GroupOffset {
            offset: translator.translate(&at.topic, at.partition, at.offset),
            ..at.clone()
        };
        let commit = async |(id, offsets): (&String, &Vec<CommittedOffset>)| {
            let offsets = Vec::from_iter(
                offsets.iter().map(|one| CommittedOffset { offset: translated(&one.offset), ..one.clone() }),
            );
            client.commit_with_metadata(&Membership::outside(id), &offsets).await
        };
        stream::iter(&self.committed)
            .map(commit)
            .buffer_unordered(GROUPS_AT_ONCE)
            .try_collect::<()>()
            .await?;
        let resets = stream::iter(&self.shared).map(async |(id, starts)| {
            share_offsets::reset(client, id, &Vec::from_iter(starts.iter().map(translated))).await
        });
        resets.buffer_unordered(GROUPS_AT_ONCE).try_collect().await
    }
}

impl Translator<'_> {
    /// The offset in the copy of the first record at or after a position that the translator was made for.
    pub(super) fn translate(&self, topic: &str, partition: i32, offset: i64) -> i64 {
        self.translations[topic][&partition][&offset].within(self.journal.topics()[topic].end(partition))
    }
}
