//! Reads whole topics, all at the same time, to find the records that the filters select.

use crate::arguments::position::{PartitionOffsets, Position};
use crate::failure::Failure;
use crate::records::selector::Selector;
use crate::registry::decoder::RecordPart;
use bytes::Bytes;
use ottla_client::{
    Client, ConsumedRecord, Consumer, Isolation, Record, Topic, TopicPartition, is_out_of_range,
};
use std::collections::BTreeMap;
use std::time::Duration;
use tokio::time::Instant;

const POLL_TIME: Duration = Duration::from_millis(100);
/// A search fails if the broker returns nothing for this long, although the partitions have not ended.
const MAX_STALL: Duration = Duration::from_secs(60);

type Offsets = BTreeMap<TopicPartition, i64>;

pub(super) struct Search<'a> {
    client: &'a Client,
    selector: Selector<'a>,
}

/// The matching records of a topic.
#[derive(Default)]
pub(super) struct Matches {
    pub(super) topic: String,
    /// The records with a value.
    pub(super) values: usize,
    pub(super) tombstones: usize,
    /// The timestamp of the newest one.
    pub(super) newest: Option<i64>,
    /// The end of each partition that has a matching value.
    pub(super) ends: BTreeMap<i32, i64>,
}

impl<'a> Search<'a> {
    pub(super) fn new(client: &'a Client, selector: Selector<'a>) -> Search<'a> {
        Search { client, selector }
    }

    /// The matches of each topic, including those of open and aborted transactions.
    pub(super) async fn matches(&mut self, topics: &[Topic]) -> Result<Vec<Matches>, Failure> {
        let mut by_topic = BTreeMap::<String, Matches>::new();
        let note = |record: ConsumedRecord, is_match: bool| {
            if is_match {
                by_topic.entry(record.topic.to_string()).or_default().add(&record);
            }
        };
        let ends = self.read(topics, &Offsets::new(), Isolation::ReadUncommitted, note).await?;
        let complete = |topic: &Topic| {
            let mut matches = by_topic.remove(&topic.name).unwrap_or_default();
            for (partition, end) in &mut matches.ends {
                *end = ends[&TopicPartition::new(&topic.name, *partition)];
            }
            Matches { topic: topic.name.clone(), ..matches }
        };
        Ok(topics.iter().map(complete).collect())
    }

    /// Visits the records from `starts`, or from the beginning, to the present ends. Returns those ends.
    async fn read(
        &mut self,
        topics: &[Topic],
        starts: &Offsets,
        isolation: Isolation,
        mut visit: impl FnMut(ConsumedRecord, bool),
    ) -> Result<Offsets, Failure> {
        let bounds = self.bounds(topics, isolation).await?;
        let ends = Offsets::from_iter(bounds.iter().map(|(at, bounds)| (at.clone(), bounds.end)));
        let mut consumer = Consumer::new(self.client, isolation);
        for (at, bounds) in bounds {
            let start = starts.get(&at).map_or(bounds.earliest, |start| bounds.earliest.max(*start));
            consumer.assign_range(at, start..bounds.end);
        }
        let mut checked = (Instant::now(), consumer.positions());
        while !consumer.is_empty() {
            let records = match consumer.poll(POLL_TIME).await {
                Err(error) if is_out_of_range(&error) && self.skip_deleted(&mut consumer, topics).await? => {
                    continue;
                }
                polled => polled?,
            };
            for record in records {
                let is_match = self.selector.select(&record).await?.is_some();
                visit(record, is_match);
            }
            if checked.0.elapsed() >= MAX_STALL {
                let positions = consumer.positions();
                if let Some(first) = positions.first().filter(|_| positions == checked.1) {
                    let at = TopicPartition::new(&first.topic, first.partition);
                    return Err(Failure::new(format!(
                        "the broker returns no records from offset {} of {at}",
                        first.offset
                    )));
                }
                checked = (Instant::now(), positions);
            }
        }
        Ok(ends)
    }

    async fn bounds(&self, topics: &[Topic], isolation: Isolation) -> Result<PartitionOffsets, Failure> {
        let partitions = Vec::from_iter(topics.iter().flat_map(Topic::all_partitions));
        Position::END.resolve(self.client, &partitions, isolation).await
    }

    /// Moves past the records that retention has deleted meanwhile. Returns whether there were any.
    async fn skip_deleted(&self, consumer: &mut Consumer, topics: &[Topic]) -> Result<bool, Failure> {
        let before = consumer.positions();
        for (at, bounds) in self.bounds(topics, Isolation::ReadUncommitted).await? {
            consumer.skip_to(&at, bounds.earliest);
        }
        Ok(consumer.positions() != before)
    }
}

impl Matches {
    fn add(&mut self, record: &ConsumedRecord) {
        self.newest = self.newest.max(Some(record.timestamp));
        if record.value.is_some() {
            self.values += 1;
            self.ends.insert(record.partition, record.offset);
        } else {
            self.tombstones += 1;
        }
    }
}

/// The keys whose latest committed value matches.
///
/// If only an earlier value matches, the key now has another owner, whose value a tombstone would delete. Compaction
/// alone removes the earlier one.
pub(super) struct CurrentKeys<'a> {
    topics: &'a [Topic],
    /// The tombstones of each topic, by partition and key.
    tombstones: BTreeMap<&'a str, BTreeMap<(i32, Bytes), Record>>,
    read_to: Offsets,
}

impl<'a> CurrentKeys<'a> {
    pub(super) async fn find(
        search: &mut Search<'_>,
        topics: &'a [Topic],
    ) -> Result<CurrentKeys<'a>, Failure> {
        let tombstones = topics.iter().map(|topic| (topic.name.as_str(), BTreeMap::new())).collect();
        let mut keys = CurrentKeys { topics, tombstones, read_to: Offsets::new() };
        keys.catch_up(search).await?;
        Ok(keys)
    }

    pub(super) async fn catch_up(&mut self, search: &mut Search<'_>) -> Result<(), Failure> {
        let note = |record: ConsumedRecord, is_match: bool| {
            let Some((key, keys)) = record.key.as_ref().zip(self.tombstones.get_mut(&*record.topic)) else {
                return;
            };
            if is_match && record.value.is_some() {
                // A slice would keep its whole response in memory.
                let key = Bytes::copy_from_slice(key);
                keys.insert((record.partition, key.clone()), tombstone(key, &record));
            } else if !keys.is_empty() {
                keys.remove(&(record.partition, key.clone()));
            }
        };
        self.read_to = search.read(self.topics, &self.read_to, Isolation::ReadCommitted, note).await?;
        Ok(())
    }

    pub(super) fn count(&self, topic: &str) -> usize {
        self.tombstones.get(topic).map_or(0, BTreeMap::len)
    }

    /// The tombstones of each topic that needs any, with their partitions.
    pub(super) fn tombstones(&self) -> impl Iterator<Item = (&str, Vec<(Option<i32>, Record)>)> {
        let placed = |((partition, _), record): (&(i32, Bytes), &Record)| (Some(*partition), record.clone());
        let topics = self.tombstones.iter().filter(|(_, keys)| !keys.is_empty());
        topics.map(move |(topic, keys)| (*topic, keys.iter().map(placed).collect()))
    }
}

/// It keeps only the header that names the key's schema, without which consumers could not read the key.
fn tombstone(key: Bytes, record: &ConsumedRecord) -> Record {
    let schema = record.headers.iter().filter(|(name, _)| name == RecordPart::Key.header());
    let headers = schema.map(|(name, value)| (name.clone(), value.as_deref().map(Bytes::copy_from_slice)));
    Record { key: Some(key), value: None, headers: headers.collect(), timestamp: None }
}
