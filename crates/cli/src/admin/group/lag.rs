//! The lag of a group in each partition of the topics in which it has an offset or an assignment.

use crate::arguments::position::{Position, now_ms};
use crate::failure::Failure;
use crate::output::out::Out;
use crate::records::range_reader::RangeReader;
use ottla_client::{Client, CommittedOffset, Isolation, Start};
use serde_json::{Value, json};
use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

/// The time limit for measuring lag in seconds, which takes one Fetch per partition. Any remaining ones get no value.
const AGE_READ_TIME: Duration = Duration::from_secs(3);
/// A table shows the lag in seconds if it has reached this.
const NOTABLE_LAG_SECONDS: i64 = 30;

#[derive(Default)]
pub(super) struct PartitionLag {
    pub(super) topic: String,
    pub(super) partition: i32,
    /// The committed offset, or the start offset of a share group.
    pub(super) offset: Option<i64>,
    pub(super) end: Option<i64>,
    pub(super) lag: Option<i64>,
    /// The offsets that were deleted before the group read them. Kafka's tool counts them as lag.
    pub(super) deleted: Option<i64>,
    /// The part of the lag that is after the start of an open transaction.
    pub(super) held_back: Option<i64>,
    /// The age of the first unread record.
    pub(super) lag_seconds: Option<i64>,
    pub(super) member: Option<String>,
    pub(super) metadata: String,
}

#[derive(Clone, Copy)]
struct PartitionBounds {
    earliest: i64,
    /// The last stable offset: where the first open transaction starts, else the end.
    stable: i64,
    end: i64,
}

impl PartitionBounds {
    /// The offsets from `offset` on that still exist.
    fn lag(self, offset: Option<i64>) -> i64 {
        (self.end - offset.unwrap_or(0).max(self.earliest)).max(0)
    }

    fn deleted(self, offset: Option<i64>) -> i64 {
        offset.map_or(0, |offset| self.earliest - offset.clamp(0, self.earliest.max(0)))
    }

    /// The part of the lag that a read_committed consumer cannot read yet. A group that has read past the last stable
    /// offset does not wait for transactions.
    fn held_back(self, offset: Option<i64>) -> i64 {
        if offset > Some(self.stable) { 0 } else { self.lag(Some(self.stable)) }
    }
}

/// The bounds of partitions by topic, requested once for all groups.
#[derive(Default)]
pub(super) struct EndOffsets(BTreeMap<String, BTreeMap<i32, PartitionBounds>>);

impl EndOffsets {
    /// None if the partition was deleted, or if the principal may not describe it.
    async fn get(
        &mut self,
        client: &Client,
        topic: &str,
        partition: i32,
    ) -> Result<Option<PartitionBounds>, Failure> {
        Ok(self.of_topic(client, topic).await?.get(&partition).copied())
    }

    async fn of_topic(
        &mut self,
        client: &Client,
        topic: &str,
    ) -> Result<&BTreeMap<i32, PartitionBounds>, Failure> {
        if !self.0.contains_key(topic) {
            self.0.insert(topic.to_owned(), bounds_of(client, topic).await?);
        }
        Ok(&self.0[topic])
    }
}

async fn bounds_of(client: &Client, topic: &str) -> Result<BTreeMap<i32, PartitionBounds>, Failure> {
    let found = match client.topic(topic, false).await {
        Ok(found) => found,
        Err(error) if error.code().is_some() => return Ok(BTreeMap::new()),
        Err(error) => return Err(error.into()),
    };
    let online: Vec<i32> =
        found.partitions.keys().copied().filter(|number| found.leader(*number).is_ok()).collect();
    let ends = Position::END.resolve(client, topic, &online, Isolation::ReadUncommitted).await?;
    // Request these after the end offsets, so that records that arrive in between do not count as held back.
    let stable = client.start_offsets(topic, &online, Start::Latest, Isolation::ReadCommitted).await?;
    let bounds = ends.into_iter().map(|at| {
        let stable = stable.get(&at.partition).copied().unwrap_or(at.end);
        (at.partition, PartitionBounds { earliest: at.earliest, stable, end: at.end })
    });
    Ok(bounds.collect())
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
        row.offset = Some(at.offset);
        row.metadata = metadata;
    }
    let topics: BTreeSet<String> = rows.keys().map(|(topic, _)| topic.clone()).collect();
    for topic in topics {
        for partition in ends.of_topic(client, &topic).await?.keys() {
            rows.entry((topic.clone(), *partition)).or_default();
        }
    }
    let mut lags = Vec::new();
    for ((topic, partition), row) in rows {
        let bounds = ends.get(client, &topic, partition).await?;
        let lag = bounds.map(|bounds| bounds.lag(row.offset));
        let deleted = bounds.map(|bounds| bounds.deleted(row.offset));
        let held_back = bounds.map(|bounds| bounds.held_back(row.offset));
        let end = bounds.map(|bounds| bounds.end);
        lags.push(PartitionLag { topic, partition, end, lag, deleted, held_back, ..row });
    }
    Ok(lags)
}

/// Adds what is held back to the rows of a share group that reads committed records only.
pub(super) async fn add_held_back(
    client: &Client,
    lags: &mut [PartitionLag],
    ends: &mut EndOffsets,
) -> Result<(), Failure> {
    for row in lags {
        let bounds = ends.get(client, &row.topic, row.partition).await?;
        row.held_back = bounds.map(|bounds| bounds.held_back(row.offset));
    }
    Ok(())
}

/// Fills in the lag in seconds, largest lag first, for the partitions that the principal may read.
pub(super) async fn add_seconds(client: &Client, lags: &mut [PartitionLag]) {
    let mut rows: Vec<_> = lags.iter_mut().collect();
    rows.sort_by_key(|row| std::cmp::Reverse(row.lag));
    let mut reader = RangeReader::new(client);
    let read_all = async {
        for row in rows {
            let Some((end, lag)) = row.end.zip(row.lag) else { continue };
            row.lag_seconds = match reader.first(&row.topic, row.partition, end - lag..end).await {
                Ok(Some(record)) if record.timestamp >= 0 => {
                    Some((now_ms() - record.timestamp).max(0) / 1000)
                }
                Ok(None) if row.held_back == Some(0) => Some(0),
                Ok(_) | Err(_) => None,
            };
        }
    };
    let _ = tokio::time::timeout(AGE_READ_TIME, read_all).await;
}

pub(super) fn total_held_back(lags: &[PartitionLag]) -> Option<i64> {
    lags.iter().filter_map(|row| row.held_back).reduce(i64::saturating_add)
}

pub(super) fn total(lags: &[PartitionLag]) -> Option<i64> {
    lags.iter().filter_map(|row| row.lag).reduce(i64::saturating_add)
}

pub(super) fn objects(lags: &[PartitionLag], is_share: bool) -> Vec<Value> {
    let object = |row: &PartitionLag| match is_share {
        true => {
            json!({ "topic": row.topic, "partition": row.partition, "start": row.offset, "lag": row.lag, "held_back": row.held_back })
        }
        false => json!({
            "topic": row.topic,
            "partition": row.partition,
            "committed": row.offset,
            "end": row.end,
            "lag": row.lag,
            "deleted": row.deleted,
            "held_back": row.held_back,
            "lag_seconds": row.lag_seconds,
            "member": row.member,
            "metadata": row.metadata,
        }),
    };
    lags.iter().map(object).collect()
}

pub(super) fn print(lags: &[PartitionLag], is_share: bool, json: bool, out: &mut Out) -> Result<(), Failure> {
    let columns: &[&str] = match is_share {
        true => &["topic", "partition", "start", "lag", "held_back"],
        false => &[
            "topic",
            "partition",
            "committed",
            "end",
            "lag",
            "lag_seconds",
            "held_back",
            "deleted",
            "member",
            "metadata",
        ],
    };
    print_objects(columns, &objects(lags, is_share), json, out)
}

/// A table has the columns `held_back`, `deleted` and `lag_seconds` only if they show something of note.
pub(super) fn print_objects(
    columns: &[&str],
    objects: &[Value],
    json: bool,
    out: &mut Out,
) -> Result<(), Failure> {
    let reaches = |name: &str, least| objects.iter().any(|object| object[name].as_i64() >= Some(least));
    let is_shown = |name: &&str| match *name {
        "held_back" | "deleted" => reaches(name, 1),
        "lag_seconds" => reaches(name, NOTABLE_LAG_SECONDS),
        _ => true,
    };
    let columns: Vec<&str> = columns.iter().copied().filter(is_shown).collect();
    Ok(out.objects(json, &columns, objects)?)
}
