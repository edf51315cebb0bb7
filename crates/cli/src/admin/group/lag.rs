//! The lag of a group in each partition of the topics in which it has an offset or an assignment.

use crate::arguments::position::now_ms;
use crate::failure::Failure;
use crate::output::out::Out;
use ottla_client::{Client, ClientError, Consumer, Isolation, Start, TopicPartition, without_refused};
use serde_json::{Value, json};
use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

/// The time limit for measuring lag in seconds, which reads a record of each partition. The rest get no value.
const AGE_READ_TIME: Duration = Duration::from_secs(3);
/// Enough for the usual batch.
const AGE_READ_BYTES: i32 = 64 << 10;
const AGE_FETCH_WAIT: Duration = Duration::from_millis(100);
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

/// The sums over the partitions of a group; none without a partition that has a value.
#[derive(Clone, Copy, Default)]
pub(super) struct Totals {
    pub(super) lag: Option<i64>,
    pub(super) held_back: Option<i64>,
}

impl Totals {
    pub(super) fn of(rows: &[PartitionLag]) -> Totals {
        Totals {
            lag: rows.iter().filter_map(|row| row.lag).reduce(i64::saturating_add),
            held_back: rows.iter().filter_map(|row| row.held_back).reduce(i64::saturating_add),
        }
    }
}

#[derive(Default)]
struct TopicBounds {
    partitions: BTreeMap<i32, PartitionBounds>,
    /// The lag of a group without an offset in this topic, and how much of that is held back.
    unread: (i128, i128),
}

/// The bounds of the partitions that some groups read. It lacks those that were deleted, have no leader, or that the
/// principal may not describe.
pub(super) struct EndOffsets(BTreeMap<String, TopicBounds>);

impl EndOffsets {
    pub(super) async fn read(client: &Client, topics: BTreeSet<&str>) -> Result<EndOffsets, ClientError> {
        let topics =
            without_refused(client.shared_topics(topics.into_iter().map(str::to_owned), false).await)?;
        let online = topics.values().flat_map(|topic| {
            topic.all_partitions().into_iter().filter(|at| topic.leader(at.partition).is_ok())
        });
        let online = Vec::from_iter(online);
        let query = async |start, isolation| without_refused(client.offsets(&online, start, isolation).await);
        let beginnings = query(Start::Earliest, Isolation::ReadUncommitted).await?;
        let ends = query(Start::Latest, Isolation::ReadUncommitted).await?;
        // Request these after the end offsets, so that records that arrive in between do not count as held back.
        let stable = query(Start::Latest, Isolation::ReadCommitted).await?;
        let mut by_topic = BTreeMap::<String, TopicBounds>::new();
        for (at, end) in ends {
            let Some(&earliest) = beginnings.get(&at) else { continue };
            let bounds = PartitionBounds { earliest, stable: stable.get(&at).copied().unwrap_or(end), end };
            let topic = by_topic.entry(at.topic.to_string()).or_default();
            topic.partitions.insert(at.partition, bounds);
            topic.unread.0 += i128::from(bounds.lag(None));
            topic.unread.1 += i128::from(bounds.held_back(None));
        }
        Ok(EndOffsets(by_topic))
    }

    fn get(&self, row: &PartitionLag) -> Option<PartitionBounds> {
        self.0.get(&row.topic)?.partitions.get(&row.partition).copied()
    }

    /// Adds the other partitions of the topics in `rows`, and the lag of each. The lag of a partition without a
    /// committed offset counts from its beginning. The result is sorted.
    pub(super) fn complete(&self, rows: Vec<PartitionLag>) -> Vec<PartitionLag> {
        let topics = BTreeSet::from_iter(rows.iter().map(|row| row.topic.clone()));
        let mut rows =
            BTreeMap::from_iter(rows.into_iter().map(|row| ((row.topic.clone(), row.partition), row)));
        for (topic, bounds) in topics.iter().filter_map(|topic| self.0.get_key_value(topic)) {
            for &partition in bounds.partitions.keys() {
                let unread = || PartitionLag { topic: topic.clone(), partition, ..Default::default() };
                rows.entry((topic.clone(), partition)).or_insert_with(unread);
            }
        }
        let with_lag = |row: PartitionLag| {
            let bounds = self.get(&row);
            PartitionLag {
                end: bounds.map(|bounds| bounds.end),
                lag: bounds.map(|bounds| bounds.lag(row.offset)),
                deleted: bounds.map(|bounds| bounds.deleted(row.offset)),
                held_back: bounds.map(|bounds| bounds.held_back(row.offset)),
                ..row
            }
        };
        rows.into_values().map(with_lag).collect()
    }

    /// The totals of what [`EndOffsets::complete`] returns. The work depends on `rows`, and not on the size of their
    /// topics.
    pub(super) fn totals(&self, rows: &[PartitionLag]) -> Totals {
        let names = BTreeSet::from_iter(rows.iter().map(|row| &row.topic));
        let unread = names.into_iter().filter_map(|name| Some(self.0.get(name)?.unread));
        let progress = rows.iter().filter_map(|row| {
            let bounds = self.get(row)?;
            let change = |of: fn(PartitionBounds, Option<i64>) -> i64| {
                i128::from(of(bounds, row.offset)) - i128::from(of(bounds, None))
            };
            Some((change(PartitionBounds::lag), change(PartitionBounds::held_back)))
        });
        let (lag, held_back) = unread.chain(progress).reduce(|a, b| (a.0 + b.0, a.1 + b.1)).unzip();
        let saturated = |sum: i128| i64::try_from(sum).unwrap_or(i64::MAX);
        Totals { lag: lag.map(saturated), held_back: held_back.map(saturated) }
    }

    /// Adds what is held back to the rows of a share group that reads committed records only.
    pub(super) fn add_held_back(&self, rows: &mut [PartitionLag]) {
        for row in rows {
            row.held_back = self.get(row).map(|bounds| bounds.held_back(row.offset));
        }
    }
}

/// Fills in the lag in seconds for the partitions that the principal may read.
pub(super) async fn add_seconds(client: &Client, lags: &mut [PartitionLag]) {
    let name = |row: &PartitionLag| TopicPartition::new(&row.topic, row.partition);
    let mut consumer = Consumer::new(client, Isolation::ReadCommitted)
        .with_partition_bytes(AGE_READ_BYTES)
        .skipping_refused();
    for row in &*lags {
        if let Some((end, lag)) = row.end.zip(row.lag) {
            consumer.assign_range(name(row), end - lag..end);
        }
    }
    let mut timestamps = BTreeMap::new();
    let read_all = async {
        while !consumer.at_end()
            && let Ok(records) = consumer.poll(AGE_FETCH_WAIT).await
        {
            for record in records {
                consumer.remove(&record.topic_partition());
                timestamps.entry(record.topic_partition()).or_insert(record.timestamp);
            }
        }
    };
    let _ = tokio::time::timeout(AGE_READ_TIME, read_all).await;
    let unfinished = consumer.positions().into_iter().map(|at| TopicPartition::new(&at.topic, at.partition));
    let unknown = BTreeSet::from_iter(unfinished.chain(consumer.take_refusals().into_keys()));
    for row in lags.iter_mut().filter(|row| row.end.is_some()) {
        row.lag_seconds = match timestamps.get(&name(row)) {
            Some(timestamp) => (*timestamp >= 0).then(|| (now_ms() - timestamp).max(0) / 1000),
            None => (row.held_back == Some(0) && !unknown.contains(&name(row))).then_some(0),
        };
    }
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
