//! `ottla group reset` and `ottla group delete-offsets`.

use super::inspection::Inspection;
use super::saved_offsets::{self, SavedOffset, SavedOffsets};
use super::{database_positions, find, is_share, quoted, share_offsets};
use crate::arguments::lookup::{self, PartitionFlag};
use crate::arguments::position::Position;
use crate::failure::{Failure, refused};
use crate::output::advice::last_argument;
use crate::output::out::{Out, numbers};
use crate::output::terminal::say;
use clap::{ArgGroup, Args};
use ottla_client::{
    Client, ClientError, CommittedOffset, Coordinator, GroupOffset, Isolation, TopicPartition, all_ok,
    by_topic,
};
use ottla_wire::ErrorCode;
use ottla_wire::messages::offset_commit_request::{OffsetCommitRequestPartition, OffsetCommitRequestTopic};
use ottla_wire::messages::offset_delete_request::{OffsetDeleteRequestPartition, OffsetDeleteRequestTopic};
use ottla_wire::messages::{OffsetCommitRequest, OffsetDeleteRequest};
use serde_json::json;
use std::collections::BTreeMap;
use std::path::PathBuf;

/// Offsets by topic and partition.
type OffsetMap = BTreeMap<String, BTreeMap<i32, i64>>;

/// Reset a group's offsets. The group must have no members.
///
/// An out-of-range offset is replaced with the beginning or end of its partition, with a warning.
#[derive(Args)]
#[command(group = ArgGroup::new("scope").required(true), group = ArgGroup::new("target").required(true))]
pub(super) struct Reset {
    /// Name of the group.
    group: String,
    /// Comma-separated topics to reset.
    #[arg(short, long, value_delimiter = ',', group = "scope")]
    topic: Vec<String>,
    /// Reset every partition for which the group has an offset.
    #[arg(long, group = "scope")]
    all_topics: bool,
    #[command(flatten)]
    partitions: PartitionFlag,
    /// Where to resume: earliest, latest, an offset, -N for N offsets before the end, or a time (-15m,
    /// 2026-01-31T12:00Z, @MILLISECONDS).
    #[arg(long, value_name = "POSITION", allow_hyphen_values = true, group = "target")]
    to: Option<Position>,
    /// Shift the group's offsets by N, backwards if N is negative. Partitions without an offset are skipped.
    #[arg(long, value_name = "N", allow_negative_numbers = true, group = "target")]
    shift: Option<i64>,
    /// Restore offsets saved by `ottla group offsets -o json`, or exported as CSV by kafka-consumer-groups.
    #[arg(long, value_name = "FILE", groups = ["scope", "target"], conflicts_with = "partition")]
    from_file: Option<PathBuf>,
    /// Show the new offsets without changing anything.
    #[arg(long)]
    dry_run: bool,
    /// Create the group if it does not exist.
    #[arg(long)]
    create: bool,
    /// Create the group as a share group if it does not exist.
    #[arg(long)]
    share: bool,
}

/// Delete a group's offsets for one topic. The group's members must not be consuming that topic.
#[derive(Args)]
pub(super) struct DeleteOffsets {
    /// Name of the group.
    group: String,
    /// Name of the topic.
    #[arg(short, long)]
    topic: String,
    #[command(flatten)]
    partitions: PartitionFlag,
}

impl Reset {
    /// The reset of one partition to an offset.
    pub(super) fn of_partition(group: String, at: &TopicPartition, offset: i64, dry_run: bool) -> Reset {
        Reset {
            group,
            topic: vec![at.topic.to_string()],
            all_topics: false,
            partitions: at.partition.into(),
            to: Some(Position::Offset(offset)),
            shift: None,
            from_file: None,
            dry_run,
            create: false,
            share: false,
        }
    }

    pub(super) async fn run(self, client: &Client, json: bool, out: &mut Out) -> Result<(), Failure> {
        let (current, is_share) = self.current_offsets(client).await?;
        let saved =
            self.from_file.as_deref().map(|path| saved_offsets::read(path, &self.group)).transpose()?;
        let mut changes = self.plan(client, &current, saved.as_ref()).await?;
        if changes.is_empty() {
            return Err(Failure::new(format!("there are no offsets to change for {}", quoted(&self.group)))
                .remedy("Specify them with --topic and --to."));
        }
        if saved.is_some() {
            warn_of_unsaved(&self.group, &current, &changes);
        }
        if !is_share && !current.is_empty() {
            keep_metadata(&self.group, client.committed_so_far(&self.group).await?, &mut changes);
        }
        if self.dry_run {
            say("dry run: nothing was changed");
        } else if is_share {
            share_offsets::reset(client, &self.group, &start_offsets(&current, &changes)).await?;
        } else {
            self.apply(client, &current, &changes).await?;
        }
        let rows = rows(&changes).map(|(topic, partition, new)| {
            let previous = offset_in(&current, topic, partition);
            let offset = if is_share { new.offset.or(previous) } else { new.offset };
            json!({ "topic": topic, "partition": partition, "previous": previous, "offset": offset })
        });
        Ok(out.objects(json, &["topic", "partition", "previous", "offset"], &rows.collect::<Vec<_>>())?)
    }

    /// Commits the new offsets with their metadata, then deletes the offsets of partitions that should have none.
    async fn apply(
        &self,
        client: &Client,
        current: &OffsetMap,
        changes: &SavedOffsets,
    ) -> Result<(), Failure> {
        let found = all_ok(client.shared_topics(changes.keys().cloned(), false).await)?;
        let mut topics = Vec::new();
        for (name, partitions) in changes {
            let partitions = partitions.iter().filter_map(|(partition, new)| {
                Some(OffsetCommitRequestPartition {
                    partition_index: *partition,
                    committed_offset: new.offset?,
                    committed_metadata: Some(new.metadata.as_deref().unwrap_or_default().into()),
                    ..Default::default()
                })
            });
            topics.push(OffsetCommitRequestTopic {
                name: name.as_str().into(),
                topic_id: found[name].id,
                partitions: partitions.collect(),
                ..Default::default()
            });
        }
        topics.retain(|topic| !topic.partitions.is_empty());
        let request =
            OffsetCommitRequest { group_id: self.group.as_str().into(), topics, ..Default::default() };
        client
            .retrying("the offsets to be committed", || commit(client, request.clone()))
            .await
            .map_err(database_positions::explain)?;
        let removed = rows(changes).filter(|(topic, partition, new)| {
            new.offset.is_none() && offset_in(current, topic, *partition).is_some()
        });
        let removed =
            Vec::from_iter(removed.map(|(topic, partition, _)| TopicPartition::new(topic, partition)));
        if !removed.is_empty() {
            delete_committed(client, &self.group, &removed).await?;
        }
        Ok(())
    }

    /// The group's offsets, and whether it is a share group. Fails if the group cannot be reset.
    async fn current_offsets(&self, client: &Client) -> Result<(OffsetMap, bool), Failure> {
        let mut offsets = OffsetMap::new();
        let group = match find(client, &self.group).await {
            Err(failure) if failure.code() == Some(ErrorCode::GROUP_ID_NOT_FOUND) => {
                return match self.create || self.share {
                    true => Ok((offsets, self.share)),
                    false => Err(failure.also("Add --create to create the group.")),
                };
            }
            result => result?,
        };
        let name = quoted(&self.group);
        if self.share && !is_share(&group) {
            return Err(Failure::new(format!("{name} is not a share group")).remedy("Omit --share."));
        }
        let (description, lags) = Inspection::of_one(client, &group).await?;
        if description.member_count() > 0 {
            let failure = Failure::new(format!(
                "{name} has active members, which would continue from their own offsets"
            ))
            .remedy(format!(
                "Stop them first; run `ottla group describe {}` to see them.",
                last_argument(&self.group)
            ));
            if !self.dry_run {
                return Err(failure);
            }
            say(failure.to_string());
        }
        for row in lags {
            if let Some(offset) = row.offset {
                offsets.entry(row.topic).or_default().insert(row.partition, offset);
            }
        }
        Ok((offsets, is_share(&group)))
    }

    /// The new offsets, each clamped to its partition's range.
    async fn plan(
        &self,
        client: &Client,
        current: &OffsetMap,
        saved: Option<&SavedOffsets>,
    ) -> Result<SavedOffsets, Failure> {
        let names: Vec<String> = match saved {
            Some(saved) => saved.keys().cloned().collect(),
            None if self.all_topics => current.keys().cloned().collect(),
            None => self.topic.clone(),
        };
        let mut changes = saved.cloned().unwrap_or_default();
        if names.is_empty() {
            return Ok(changes);
        }
        let base = |topic: &str, partition: i32| match saved {
            Some(saved) => saved[topic].get(&partition)?.offset,
            None => offset_in(current, topic, partition),
        };
        let takes_all = self.to.is_some() && (!self.all_topics || self.partitions.is_set());
        let mut selected = Vec::new();
        for topic in lookup::topics_or_all(client, &names).await? {
            let name = &topic.name;
            let mut partitions = match saved {
                Some(saved) => saved[name].keys().copied().collect(),
                None => self.partitions.resolve(&topic)?,
            };
            let skipped: Vec<i32> =
                partitions.extract_if(.., |one| !takes_all && base(name, *one).is_none()).collect();
            if saved.is_none() && self.all_topics && !skipped.is_empty() {
                say(format!(
                    "{name}[{}] has no offset and is skipped; use --topic to set all partitions",
                    numbers(&skipped)
                ));
            }
            selected.extend(TopicPartition::list(name, partitions));
        }
        let positions =
            self.to.unwrap_or(Position::END).resolve(client, &selected, Isolation::ReadUncommitted).await?;
        for (TopicPartition { topic, partition }, mut at) in positions {
            if let (None, Some(offset)) = (self.to, base(&topic, partition)) {
                at.offset = offset.saturating_add(self.shift.unwrap_or(0));
            }
            let offset = at.clamped();
            if offset != at.offset {
                let side = if offset < at.offset { "after the end" } else { "before the beginning" };
                say(format!("offset {} is {side} of {topic}[{partition}]; using {offset}", at.offset));
            }
            changes.entry(topic.to_string()).or_default().entry(partition).or_default().offset = Some(offset);
        }
        Ok(changes)
    }
}

fn offset_in(offsets: &OffsetMap, topic: &str, partition: i32) -> Option<i64> {
    offsets.get(topic)?.get(&partition).copied()
}

fn rows(offsets: &SavedOffsets) -> impl Iterator<Item = (&str, i32, &SavedOffset)> {
    offsets
        .iter()
        .flat_map(|(topic, all)| all.iter().map(move |(partition, one)| (topic.as_str(), *partition, one)))
}

/// Metadata describes a specific offset, so it is kept if the offset is unchanged and cleared otherwise. Metadata from
/// the file takes precedence.
fn keep_metadata(group: &str, committed: Vec<CommittedOffset>, changes: &mut SavedOffsets) {
    let mut cleared = BTreeMap::<String, Vec<i32>>::new();
    for CommittedOffset { offset: at, metadata } in
        committed.into_iter().filter(|one| !one.metadata.is_empty())
    {
        let new = changes.get_mut(&at.topic).and_then(|partitions| partitions.get_mut(&at.partition));
        match new.filter(|new| new.metadata.is_none()) {
            Some(new) if new.offset == Some(at.offset) => new.metadata = Some(metadata),
            Some(_) => cleared.entry(at.topic).or_default().push(at.partition),
            None => {}
        }
    }
    for (topic, partitions) in cleared {
        say(format!(
            "this reset clears the metadata of {topic}[{}]; `ottla group offsets -o json {}` saves offsets with theirs",
            numbers(&partitions),
            last_argument(group)
        ));
    }
}

/// A file may be meant for only some partitions, so the others keep their offsets.
fn warn_of_unsaved(group: &str, current: &OffsetMap, saved: &SavedOffsets) {
    for (topic, offsets) in current {
        let is_unsaved =
            |partition: &i32| saved.get(topic).is_none_or(|saved| !saved.contains_key(partition));
        let unsaved: Vec<i32> = offsets.keys().copied().filter(is_unsaved).collect();
        if !unsaved.is_empty() {
            let partitions = Vec::from_iter(unsaved.iter().map(i32::to_string)).join(",");
            say(format!(
                "the file does not include {topic}[{}], so those offsets are unchanged; use `ottla group \
                 delete-offsets --topic={topic} --partition={partitions} {}` to remove them",
                numbers(&unsaved),
                last_argument(group)
            ));
        }
    }
}

/// A share group's start offsets can be deleted only for a whole topic, so a partition with no new offset keeps its
/// own.
fn start_offsets(current: &OffsetMap, changes: &SavedOffsets) -> Vec<GroupOffset> {
    let offsets = rows(changes).filter_map(|(topic, partition, new)| {
        if new.offset.is_none() && offset_in(current, topic, partition).is_some() {
            say(format!("{topic}[{partition}] had no start offset, but a share group keeps its current one"));
        }
        Some(GroupOffset { topic: topic.to_owned(), partition, offset: new.offset? })
    });
    offsets.collect()
}

async fn commit(client: &Client, request: OffsetCommitRequest) -> Result<(), ClientError> {
    let group = request.group_id.clone();
    let response = client.call(client.coordinator(Coordinator::Group, &group).await?, request).await?;
    let Some(failed) =
        response.topics.iter().flat_map(|topic| &topic.partitions).find(|one| one.error_code != 0)
    else {
        return Ok(());
    };
    let about = format!("{}, partition {}", quoted(&group), failed.partition_index);
    Err(ClientError::Kafka { code: ErrorCode(failed.error_code), api: "OffsetCommit", about, message: None })
}

impl DeleteOffsets {
    pub(super) async fn run(self, client: &Client, json: bool, out: &mut Out) -> Result<(), Failure> {
        let DeleteOffsets { group, topic, .. } = &self;
        let partitions = self.partitions.resolve(&lookup::topic(client, topic).await?)?;
        if !is_share(&find(client, group).await?) {
            delete_committed(client, group, &TopicPartition::list(topic, partitions.iter().copied())).await?;
        } else if self.partitions.is_set() {
            return Err(Failure::new("a share group's offsets can only be deleted for a whole topic")
                .remedy("Omit --partition."));
        } else {
            share_offsets::delete(client, group, topic).await?;
        }
        match json {
            true => Ok(out.json(&json!({ "group": group, "topic": topic, "partitions": partitions }))?),
            false => {
                Ok(out
                    .line(format!("offsets of group {group} in {topic}[{}] deleted", numbers(&partitions)))?)
            }
        }
    }
}

/// The partitions must be sorted.
async fn delete_committed(
    client: &Client,
    group: &str,
    partitions: &[TopicPartition],
) -> Result<(), Failure> {
    let topics = by_topic(
        partitions,
        |name, partitions| OffsetDeleteRequestTopic { name: name.into(), partitions, ..Default::default() },
        |at| OffsetDeleteRequestPartition { partition_index: at.partition, ..Default::default() },
    );
    let request = OffsetDeleteRequest { group_id: group.into(), topics, ..Default::default() };
    let answer = client.call(client.coordinator(Coordinator::Group, group).await?, request).await?;
    refused(answer.error_code, "OffsetDelete", || quoted(group), None)
        .map_err(database_positions::explain)?;
    for topic in &answer.topics {
        for result in &topic.partitions {
            refused(result.error_code, "OffsetDelete", || format!("topic {:?}", &*topic.name), None)?;
        }
    }
    Ok(())
}
