//! The lag of a group in each partition that it has an offset for or is assigned.

use crate::cli::failure::Failure;
use crate::cli::out::Out;
use crate::cli::position::{PartitionOffset, Position};
use ottla_client::{Client, CommittedOffset, Isolation};
use serde_json::{Value, json};
use std::collections::BTreeMap;

#[derive(Default)]
pub(super) struct PartitionLag {
    pub(super) topic: String,
    pub(super) partition: i32,
    /// The committed offset, or the start offset of a share group.
    pub(super) offset: Option<i64>,
    pub(super) end: Option<i64>,
    pub(super) lag: Option<i64>,
    pub(super) member: Option<String>,
    pub(super) metadata: String,
}

/// The bounds of partitions by topic, requested once for all groups.
#[derive(Default)]
pub(super) struct EndOffsets(BTreeMap<String, Vec<PartitionOffset>>);

impl EndOffsets {
    /// None if the partition was deleted, or if the principal may not describe it.
    async fn get(
        &mut self,
        client: &Client,
        topic: &str,
        partition: i32,
    ) -> Result<Option<PartitionOffset>, Failure> {
        if !self.0.contains_key(topic) {
            let bounds = match client.topic(topic, false).await {
                Ok(found) => {
                    let online =
                        found.partitions.keys().copied().filter(|number| found.leader(*number).is_ok());
                    Position::END
                        .resolve(client, topic, &online.collect::<Vec<_>>(), Isolation::ReadUncommitted)
                        .await?
                }
                Err(error) if error.code().is_some() => Vec::new(),
                Err(error) => return Err(error.into()),
            };
            self.0.insert(topic.to_owned(), bounds);
        }
        Ok(self.0.get(topic).into_iter().flatten().find(|at| at.partition == partition).copied())
    }
}

/// Sorted by topic and partition. The lag of a partition without a committed offset counts from its beginning.
pub(super) async fn of_group(
    client: &Client,
    group: &str,
    owners: BTreeMap<(String, i32), String>,
    ends: &mut EndOffsets,
) -> Result<Vec<PartitionLag>, Failure> {
    let mut rows: BTreeMap<(String, i32), PartitionLag> = BTreeMap::new();
    for (key, member) in owners {
        rows.entry(key).or_default().member = Some(member);
    }
    for CommittedOffset { offset: at, metadata } in client.committed_so_far(group).await? {
        let row = rows.entry((at.topic, at.partition)).or_default();
        (row.offset, row.metadata) = (Some(at.offset), metadata);
    }
    let mut lags = Vec::new();
    for ((topic, partition), row) in rows {
        let bounds = ends.get(client, &topic, partition).await?;
        let lag = bounds.map(|bounds| (bounds.end - row.offset.unwrap_or(bounds.earliest)).max(0));
        lags.push(PartitionLag { topic, partition, end: bounds.map(|bounds| bounds.end), lag, ..row });
    }
    Ok(lags)
}

pub(super) fn total(lags: &[PartitionLag]) -> Option<i64> {
    lags.iter().filter_map(|row| row.lag).reduce(i64::saturating_add)
}

pub(super) fn objects(lags: &[PartitionLag], is_share: bool) -> Vec<Value> {
    let object = |row: &PartitionLag| match is_share {
        true => {
            json!({ "topic": row.topic, "partition": row.partition, "start": row.offset, "lag": row.lag })
        }
        false => json!({
            "topic": row.topic,
            "partition": row.partition,
            "committed": row.offset,
            "end": row.end,
            "lag": row.lag,
            "member": row.member,
            "metadata": row.metadata,
        }),
    };
    lags.iter().map(object).collect()
}

pub(super) fn print(lags: &[PartitionLag], is_share: bool, json: bool, out: &mut Out) -> Result<(), Failure> {
    let columns: &[&str] = match is_share {
        true => &["topic", "partition", "start", "lag"],
        false => &["topic", "partition", "committed", "end", "lag", "member", "metadata"],
    };
    Ok(out.objects(json, columns, &objects(lags, is_share))?)
}
