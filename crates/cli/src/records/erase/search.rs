//! Reads whole topics to find the records that the filters select.

use crate::arguments::position::{PartitionOffsets, Position};
use crate::failure::Failure;
use crate::records::selector::Selector;
use crate::registry::decoder::RecordPart;
use bytes::Bytes;
use ottla_client::{Client, ConsumedRecord, Consumer, Isolation, Record, Topic, is_out_of_range};
use std::collections::BTreeMap;
use std::time::Duration;

const POLL_TIME: Duration = Duration::from_millis(100);

/// An offset for each partition.
type Offsets = BTreeMap<i32, i64>;

pub(super) struct Search<'a> {
    client: &'a Client,
    selector: Selector<'a>,
}

/// The matching records of a topic.
pub(super) struct Matches {
    pub(super) topic: String,
    /// The records with a value.
    pub(super) values: usize,
    pub(super) tombstones: usize,
    /// The timestamp of the newest one.
    pub(super) newest: Option<i64>,
    /// The end of each partition that has a matching value.
    pub(super) ends: Offsets,
}

impl<'a> Search<'a> {
    pub(super) fn new(client: &'a Client, selector: Selector<'a>) -> Search<'a> {
        Search { client, selector }
    }

    pub(super) async fn matches(&mut self, topic: &Topic, isolation: Isolation) -> Result<Matches, Failure> {
        let name = topic.name.clone();
        let mut matches =
            Matches { topic: name, values: 0, tombstones: 0, newest: None, ends: Offsets::new() };
        let note = |record: ConsumedRecord, is_match: bool| {
            if !is_match {
                return;
            }
            matches.newest = matches.newest.max(Some(record.timestamp));
            if record.value.is_some() {
                matches.values += 1;
                matches.ends.insert(record.partition, record.offset);
            } else {
                matches.tombstones += 1;
            }
        };
        let ends = self.read(topic, &Offsets::new(), isolation, note).await?;
        matches.ends.iter_mut().for_each(|(partition, end)| *end = ends[partition]);
        Ok(matches)
    }

    /// Visits the records from `starts`, or from the beginning, to the present ends. Returns those ends.
    async fn read(
        &mut self,
        topic: &Topic,
        starts: &Offsets,
        isolation: Isolation,
        mut visit: impl FnMut(ConsumedRecord, bool),
    ) -> Result<Offsets, Failure> {
        let bounds = self.bounds(topic, isolation).await?;
        let ends = Offsets::from_iter(bounds.iter().map(|(at, bounds)| (at.partition, bounds.end)));
        let mut consumer = Consumer::new(self.client, isolation);
        for (at, bounds) in bounds {
            let start =
                starts.get(&at.partition).map_or(bounds.earliest, |start| bounds.earliest.max(*start));
            consumer.assign_range(at, start..bounds.end);
        }
        while !consumer.is_empty() {
            let records = match consumer.poll(POLL_TIME).await {
                Err(error) if is_out_of_range(&error) && self.skip_deleted(&mut consumer, topic).await? => {
                    continue;
                }
                polled => polled?,
            };
            for record in records {
                let is_match = self.selector.select(&record).await?.is_some();
                visit(record, is_match);
            }
        }
        Ok(ends)
    }

    async fn bounds(&self, topic: &Topic, isolation: Isolation) -> Result<PartitionOffsets, Failure> {
        Position::END.resolve(self.client, &topic.all_partitions(), isolation).await
    }

    /// Moves past the records that retention has deleted meanwhile. Returns whether there were any.
    async fn skip_deleted(&self, consumer: &mut Consumer, topic: &Topic) -> Result<bool, Failure> {
        let before = consumer.positions();
        for (at, bounds) in self.bounds(topic, Isolation::ReadUncommitted).await? {
            consumer.skip_to(&at, bounds.earliest);
        }
        Ok(consumer.positions() != before)
    }
}

/// The keys of a topic whose latest committed value matches.
///
/// If only an earlier value matches, the key now has another owner, whose value a tombstone would delete. Compaction
/// alone removes the earlier one.
pub(super) struct CurrentKeys<'a> {
    pub(super) topic: &'a Topic,
    /// The tombstone for each key, by partition.
    tombstones: BTreeMap<i32, BTreeMap<Bytes, Record>>,
    read_to: Offsets,
}

impl<'a> CurrentKeys<'a> {
    pub(super) async fn find(search: &mut Search<'_>, topic: &'a Topic) -> Result<CurrentKeys<'a>, Failure> {
        let mut keys = CurrentKeys { topic, tombstones: BTreeMap::new(), read_to: Offsets::new() };
        keys.catch_up(search).await?;
        Ok(keys)
    }

    pub(super) async fn catch_up(&mut self, search: &mut Search<'_>) -> Result<(), Failure> {
        let note = |record: ConsumedRecord, is_match: bool| {
            let Some(key) = &record.key else { return };
            let keys = self.tombstones.entry(record.partition).or_default();
            if is_match && record.value.is_some() {
                // A slice would keep its whole response in memory.
                let key = Bytes::copy_from_slice(key);
                keys.insert(key.clone(), tombstone(key, &record));
            } else {
                keys.remove(key);
            }
        };
        self.read_to = search.read(self.topic, &self.read_to, Isolation::ReadCommitted, note).await?;
        Ok(())
    }

    pub(super) fn count(&self) -> usize {
        self.tombstones.values().map(BTreeMap::len).sum()
    }

    /// The tombstones of each partition that needs any.
    pub(super) fn tombstones(&self) -> impl Iterator<Item = (i32, Vec<Record>)> {
        let partitions = self.tombstones.iter().filter(|(_, keys)| !keys.is_empty());
        partitions.map(|(partition, keys)| (*partition, keys.values().cloned().collect()))
    }
}

/// It keeps only the header that names the key's schema, without which consumers could not read the key.
fn tombstone(key: Bytes, record: &ConsumedRecord) -> Record {
    let schema = record.headers.iter().filter(|(name, _)| name == RecordPart::Key.header());
    let headers = schema.map(|(name, value)| (name.clone(), value.as_deref().map(Bytes::copy_from_slice)));
    Record { key: Some(key), value: None, headers: headers.collect(), timestamp: None }
}
