//! Reading partitions from given offsets. Group membership is built on top, in `group`.
//!
//! A response stays compressed until the caller polls for its records, so memory does not depend on how well they
//! compress. A position advances only over the records that a poll has returned.

use crate::aborted::AbortedFilter;
use crate::batch::all_ok;
use crate::client::{ANY_VERSION, Client, millis};
use crate::cluster::{Node, TopicPartition};
use crate::commit::GroupOffset;
use crate::error::{ClientError, check};
use crate::record::{ConsumedRecord, decode_batch};
use ottla_wire::batch::{self, BatchError, Batches};
use ottla_wire::messages::FetchRequest;
use ottla_wire::messages::fetch_request::{FetchPartition, FetchTopic};
use ottla_wire::messages::fetch_response::PartitionData;
use ottla_wire::{ErrorCode, Records};
use std::collections::{BTreeMap, BTreeSet, HashMap, VecDeque};
use std::ops::Range;
use std::time::Duration;

/// `max_bytes` of a Fetch request; a broker sends at least one batch even if that is larger.
const ANSWER_BYTES: i32 = 16 << 20;
/// The default `partition_max_bytes` of a Fetch request.
const PARTITION_BYTES: i32 = 1 << 20;
/// A poll decodes no further batch once its records take this much memory.
const POLL_BYTES: usize = 4 << 20;

/// The isolation level of a reader.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub enum Isolation {
    /// read_uncommitted: all records.
    ReadUncommitted = 0,
    /// read_committed: no records of open or aborted transactions.
    #[default]
    ReadCommitted = 1,
}

/// Reads the partitions that the caller assigns.
pub struct Consumer {
    client: Client,
    isolation: Isolation,
    partition_bytes: i32,
    places: BTreeMap<TopicPartition, Place>,
    /// The partitions that have got batches, in the order of the responses.
    fetched: VecDeque<TopicPartition>,
    /// Counts the entries of responses that had batches.
    deliveries: u64,
    /// None if the error of a partition fails the poll.
    refusals: Option<BTreeMap<TopicPartition, ClientError>>,
}

/// The position in one partition.
struct Place {
    /// The next offset to read.
    next: i64,
    /// The first offset that is not read.
    stop: i64,
    /// The end of the readable records at the last Fetch, for this isolation level.
    end: Option<i64>,
    /// A broker fills its response in the order of the request, so the lowest number is listed first.
    last_delivery: u64,
    /// What remains of the last response.
    unread: Option<(Batches, AbortedFilter)>,
}

impl Consumer {
    /// A reader without partitions. It opens connections of its own, because its requests wait at the broker.
    pub fn new(client: &Client, isolation: Isolation) -> Consumer {
        Consumer {
            client: client.apart(),
            isolation,
            partition_bytes: PARTITION_BYTES,
            places: BTreeMap::new(),
            fetched: VecDeque::new(),
            deliveries: 0,
            refusals: None,
        }
    }

    /// Fetches less from each partition, for a caller that needs only a few records of many partitions.
    #[must_use]
    pub fn with_partition_bytes(self, partition_bytes: i32) -> Consumer {
        Consumer { partition_bytes, ..self }
    }

    /// Makes a poll remove the partitions that the broker refuses permanently, and continue with the others.
    #[must_use]
    pub fn skipping_refused(self) -> Consumer {
        Consumer { refusals: Some(BTreeMap::new()), ..self }
    }

    /// The partitions that were skipped since the last call.
    pub fn take_refusals(&mut self) -> BTreeMap<TopicPartition, ClientError> {
        self.refusals.as_mut().map(std::mem::take).unwrap_or_default()
    }

    /// Adds a partition, to be read from `offset` on.
    pub fn assign(&mut self, topic: &str, partition: i32, offset: i64) {
        self.places.insert(TopicPartition::new(topic, partition), Place::new(offset..i64::MAX));
    }

    /// Adds a partition, which is removed again when these offsets have been read.
    pub fn assign_range(&mut self, partition: TopicPartition, offsets: Range<i64>) {
        self.places.remove(&partition);
        if !offsets.is_empty() {
            self.places.insert(partition, Place::new(offsets));
        }
    }

    /// Moves forward in a partition. What has been fetched from `offset` on is not fetched again.
    pub fn skip_to(&mut self, partition: &TopicPartition, offset: i64) {
        let Some(place) = self.places.get_mut(partition) else { return };
        place.next = place.next.max(offset);
        if place.next >= place.stop {
            self.places.remove(partition);
        }
    }

    /// Stops reading one partition.
    pub fn remove(&mut self, partition: &TopicPartition) {
        self.places.remove(partition);
    }

    /// Removes all partitions.
    pub fn unassign(&mut self) {
        self.places.clear();
    }

    /// Whether no partition is assigned, or all ranges have been read.
    pub fn is_empty(&self) -> bool {
        self.places.is_empty()
    }

    /// The next offset of each partition, sorted; a group commits these.
    pub fn positions(&self) -> Vec<GroupOffset> {
        let position = |(at, place): (&TopicPartition, &Place)| GroupOffset {
            topic: at.topic.to_string(),
            partition: at.partition,
            offset: place.next,
        };
        self.places.iter().map(position).collect()
    }

    /// True once every partition has been read to its end as of the last Fetch.
    pub fn at_end(&self) -> bool {
        self.places.values().all(|place| place.end.is_some_and(|end| place.next >= end))
    }

    /// Waits at most `wait` for records and returns them, in offset order within each partition. There may be none,
    /// also because all of them were aborted.
    pub async fn poll(&mut self, wait: Duration) -> Result<Vec<ConsumedRecord>, ClientError> {
        if self.places.is_empty() {
            tokio::time::sleep(wait).await;
            return Ok(Vec::new());
        }
        let has_unread =
            |at: &TopicPartition| self.places.get(at).is_some_and(|place| place.unread.is_some());
        if !self.fetched.iter().any(has_unread) {
            self.fetched.clear();
            for (partition, data) in
                self.client.retrying("records to be fetched", || self.fetch(wait)).await?
            {
                self.accept(partition, data);
            }
        }
        self.decode()
    }

    /// One Fetch to every leader of the partitions.
    async fn fetch(
        &self,
        wait: Duration,
    ) -> Result<Vec<(TopicPartition, Result<PartitionData, ClientError>)>, ClientError> {
        let names = BTreeSet::from_iter(self.places.keys().map(|at| &*at.topic));
        let names = Vec::from_iter(names.into_iter().map(str::to_owned));
        let topics = all_ok(self.client.shared_topics(names, false).await)?;
        let mut places = Vec::from_iter(&self.places);
        places.sort_by_key(|(_, place)| place.last_delivery);
        let mut by_leader = BTreeMap::<Node, FetchRequest>::new();
        for (at, place) in places {
            let topic = &topics[&*at.topic];
            let entries = &mut by_leader
                .entry(topic.leader(at.partition)?)
                .or_insert_with(|| self.request(wait))
                .topics;
            let partition = FetchPartition {
                partition: at.partition,
                fetch_offset: place.next,
                partition_max_bytes: self.partition_bytes,
                ..Default::default()
            };
            match entries.last_mut().filter(|last| last.topic == *at.topic) {
                Some(last) => last.partitions.push(partition),
                None => entries.push(FetchTopic {
                    topic: (*at.topic).into(),
                    topic_id: topic.id,
                    partitions: vec![partition],
                    ..Default::default()
                }),
            }
        }
        let responses = self.client.call_each(by_leader, ANY_VERSION, wait).await?;
        let by_id: HashMap<_, _> = topics.values().map(|topic| (topic.id, topic.name.as_str())).collect();
        let mut partitions = Vec::new();
        for response in responses {
            check(response.error_code, "Fetch", || "the whole request".to_owned())?;
            for entry in response.responses {
                // Lower versions have the topic's name, higher ones its id.
                let name = by_id.get(&entry.topic_id).filter(|_| entry.topic.is_empty()).copied();
                for data in entry.partitions {
                    let at = TopicPartition::new(name.unwrap_or(&entry.topic), data.partition_index);
                    let Some(place) = self.places.get(&at) else { continue };
                    match check(data.error_code, "Fetch", || format!("offset {} in {at}", place.next)) {
                        Err(error) if error.is_retriable() || self.refusals.is_none() => return Err(error),
                        checked => partitions.push((at, checked.map(|()| data))),
                    }
                }
            }
        }
        Ok(partitions)
    }

    fn request(&self, wait: Duration) -> FetchRequest {
        FetchRequest {
            max_wait_ms: millis(wait),
            min_bytes: 1,
            max_bytes: ANSWER_BYTES,
            isolation_level: self.isolation as i8,
            ..Default::default()
        }
    }

    /// Keeps what a response has for one partition.
    fn accept(&mut self, partition: TopicPartition, data: Result<PartitionData, ClientError>) {
        let data = match data {
            Ok(data) => data,
            Err(error) => {
                self.places.remove(&partition);
                self.refusals.get_or_insert_default().insert(partition, error);
                return;
            }
        };
        let Some(place) = self.places.get_mut(&partition) else { return };
        let aborted =
            data.aborted_transactions.iter().flatten().map(|one| (one.first_offset, one.producer_id));
        let (end, filter) = match self.isolation {
            Isolation::ReadCommitted => (data.last_stable_offset, AbortedFilter::new(aborted)),
            Isolation::ReadUncommitted => (data.high_watermark, AbortedFilter::default()),
        };
        place.end = Some(end);
        let bytes = data.records.as_ref().map(Records::to_bytes).unwrap_or_default();
        if batch::split(&bytes).next().is_some() {
            self.deliveries += 1;
            place.last_delivery = self.deliveries;
            place.unread = Some((batch::split(&bytes), filter));
            self.fetched.push_back(partition);
        }
    }

    /// The next records of the last responses.
    fn decode(&mut self) -> Result<Vec<ConsumedRecord>, ClientError> {
        let mut records = Vec::new();
        let mut bytes = 0;
        while bytes < POLL_BYTES
            && let Some(at) = self.fetched.front()
        {
            let Some(place) = self.places.get_mut(at).filter(|place| place.unread.is_some()) else {
                self.fetched.pop_front();
                continue;
            };
            bytes += place.decode_next(at, &mut records).map_err(|error| ClientError::Malformed {
                what: format!("batch in {at}"),
                reason: error.to_string(),
            })?;
            if place.next >= place.stop {
                self.places.remove(at);
            }
        }
        Ok(records)
    }
}

impl Place {
    fn new(offsets: Range<i64>) -> Place {
        Place { next: offsets.start, stop: offsets.end, end: None, last_delivery: 0, unread: None }
    }

    /// Adds the records of one batch and advances the position. Returns the bytes of memory that they take.
    fn decode_next(
        &mut self,
        at: &TopicPartition,
        records: &mut Vec<ConsumedRecord>,
    ) -> Result<usize, BatchError> {
        let Some((mut batches, mut filter)) = self.unread.take() else { return Ok(0) };
        // An incomplete batch at the end is left for the next fetch.
        let Some(batch) = batches.next().transpose()? else { return Ok(0) };
        let bytes = decode_batch(&batch, at, &(self.next..self.stop), &mut filter, records)?;
        self.next = self.next.max(batch.header().last_offset().saturating_add(1));
        self.unread = (!batches.tail().is_empty()).then_some((batches, filter));
        Ok(bytes)
    }
}

/// Whether a read failed because the offset does not exist (any more).
pub fn is_out_of_range(error: &ClientError) -> bool {
    error.is(ErrorCode::OFFSET_OUT_OF_RANGE)
}
