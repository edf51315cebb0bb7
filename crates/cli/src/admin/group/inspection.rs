//! Reads the members, offsets and lag of any number of groups, in a fixed number of round trips.

use super::description::Description;
use super::is_share;
use super::lag::{EndOffsets, PartitionLag, Totals};
use super::share_offsets::DescribeShareOffsets;
use crate::admin::configs::{self, Resource, Setting};
use crate::failure::Failure;
use ottla_client::{Client, ClientError, CommittedOffset, Results, only};
use ottla_wire::messages::list_groups_response::ListedGroup;
use std::collections::{BTreeMap, BTreeSet};

pub(super) struct Inspection {
    pub(super) description: Description,
    is_share: bool,
    /// The partitions in which the group has an offset or an assignment. Only a share group has its lag here.
    rows: Vec<PartitionLag>,
}

impl Inspection {
    /// The description and the lags of one group.
    pub(super) async fn of_one(
        client: &Client,
        group: &ListedGroup,
    ) -> Result<(Description, Vec<PartitionLag>), Failure> {
        let (groups, ends) = Inspection::of_all(client, std::slice::from_ref(group)).await?;
        let Inspection { description, is_share, rows } = only(groups)?;
        Ok((description, if is_share { rows } else { ends.complete(rows) }))
    }

    pub(super) async fn of_all(
        client: &Client,
        groups: &[ListedGroup],
    ) -> Result<(Results<String, Inspection>, EndOffsets), Failure> {
        let descriptions = Description::fetch(client, groups).await;
        let ids = |share: bool| {
            let ids = groups
                .iter()
                .filter(|group| is_share(group) == share)
                .map(|group| group.group_id.to_string());
            Vec::from_iter(ids.filter(|id| descriptions[id].is_ok()))
        };
        let (consumer_ids, share_ids) = (ids(false), ids(true));
        let mut committed = client.committed_by_group(consumer_ids).await;
        let waiting = reading_committed(client, &share_ids).await;
        let mut shared = client.call_batch(&DescribeShareOffsets, share_ids).await;
        let mut inspect = |id: &String, description: Description| -> Result<Inspection, ClientError> {
            let is_share = shared.contains_key(id);
            let rows = match committed.remove(id) {
                Some(offsets) => rows_of(&description, offsets?),
                None => shared.remove(id).transpose()?.unwrap_or_default(),
            };
            Ok(Inspection { description, is_share, rows })
        };
        let mut inspections = Results::new();
        for (id, description) in descriptions {
            let inspection = description.and_then(|description| inspect(&id, description));
            inspections.insert(id, inspection);
        }
        let readable =
            inspections.iter().filter_map(|(id, inspection)| Some((id, inspection.as_ref().ok()?)));
        let measured = readable.filter(|(id, inspection)| !inspection.is_share || waiting.contains(*id));
        let topics = measured.flat_map(|(_, inspection)| &inspection.rows).map(|row| row.topic.as_str());
        let ends = EndOffsets::read(client, topics.collect()).await?;
        for id in &waiting {
            if let Some(Ok(inspection)) = inspections.get_mut(id) {
                ends.add_held_back(&mut inspection.rows);
            }
        }
        Ok((inspections, ends))
    }

    pub(super) fn totals(&self, ends: &EndOffsets) -> Totals {
        if self.is_share { Totals::of(&self.rows) } else { ends.totals(&self.rows) }
    }
}

fn rows_of(description: &Description, offsets: Vec<CommittedOffset>) -> Vec<PartitionLag> {
    let mut rows = BTreeMap::<(String, i32), PartitionLag>::new();
    for (key, member) in description.owners() {
        rows.entry(key).or_default().member = Some(member);
    }
    for CommittedOffset { offset: at, metadata } in offsets {
        let row = rows.entry((at.topic, at.partition)).or_default();
        row.offset = Some(at.offset);
        row.metadata = metadata;
    }
    rows.into_iter().map(|((topic, partition), row)| PartitionLag { topic, partition, ..row }).collect()
}

/// The share groups that use `read_committed`, among those whose configuration the principal may read.
async fn reading_committed(client: &Client, groups: &[String]) -> BTreeSet<String> {
    let found = configs::describe_all(client, groups.iter().map(|group| Resource::Group(group))).await;
    let is_level = |setting: &Setting| {
        setting.name == "share.isolation.level" && setting.value.as_deref() == Some("read_committed")
    };
    let reads_committed = |group: &&String| found[&Resource::Group(group)].iter().flatten().any(is_level);
    groups.iter().filter(reads_committed).cloned().collect()
}
