//! The Fetch with which a replica asks the leader for news of the log. Its offsets are log positions.
//!
//! In place of records, the response has the position and the size of each next slot, as two big-endian numbers of 64
//! bits. Further partitions can have the content of the first slots: whole, or as an [`Excerpt`] if the request says
//! which partitions the replica wants (C-50). The replica reads the other slots from the store.

use super::network::PeerStream;
use super::requests::call;
use crate::host::served_partitions::WantedPartitions;
use bytes::{Buf, BufMut, Bytes};
use ottla_store::{Excerpt, LogReader, NextSlot};
use ottla_types::{LogPosition, TopicId, TopicPartition};
use ottla_wire::messages::fetch_request::{FetchPartition, FetchTopic};
use ottla_wire::messages::fetch_response::{FetchableTopicResponse, PartitionData};
use ottla_wire::messages::{FetchRequest, FetchResponse};
use ottla_wire::{Records, Text};
use std::collections::BTreeSet;
use std::io;
use std::sync::Arc;
use std::time::Duration;

/// The last version of Fetch that names topics.
const FETCH_VERSION: i16 = 12;
const LOG_TOPIC: Text = Text::from_static("__cluster_metadata");
/// The tagged field of the request that asks for excerpts. It lists the partitions that have become wanted or unwanted
/// since the last such field on this connection. A leader that does not know it skips it.
const CHANGES_TAG: u32 = 10_000;
/// A topic id and an index.
const PARTITION_BYTES: usize = 20;
/// The index of a partition in the response that holds an excerpt.
const EXCERPT_INDEX: i32 = 1;

/// The replica's end of a connection.
pub(crate) struct NewsReader {
    pub(crate) stream: PeerStream,
    /// The wanted partitions, as last sent to the leader.
    wanted: Arc<BTreeSet<TopicPartition>>,
}

impl NewsReader {
    pub(crate) fn new(stream: PeerStream) -> NewsReader {
        NewsReader { stream, wanted: Arc::default() }
    }

    /// Asks for the durable end of the leader's log. The leader answers when that is after `known`, or after `wait`.
    /// Without a wait, the answer is a read index (C-18). Also returns the slots that follow `known`.
    pub(crate) async fn fetch_end(
        &mut self,
        known: LogPosition,
        wait: Duration,
        wanted: WantedPartitions,
    ) -> io::Result<(LogPosition, Vec<NextSlot<Excerpt>>)> {
        let partitions = vec![FetchPartition { fetch_offset: known.0.cast_signed(), ..Default::default() }];
        let topics = vec![FetchTopic { topic: LOG_TOPIC, partitions, ..Default::default() }];
        let mut request = FetchRequest { max_wait_ms: wait.as_millis() as i32, topics, ..Default::default() };
        if let Some(wanted) = wanted {
            request.unknown_tags.push(CHANGES_TAG, self.change_to(wanted));
        }
        let response = call(&mut self.stream, None, &request, FETCH_VERSION).await?;

        let mut partitions = response.responses.iter().flat_map(|topic| &topic.partitions);
        let records = |partition: &PartitionData| partition.records.as_ref().map(Records::to_bytes);
        let log = partitions.next().ok_or(io::ErrorKind::InvalidData)?;
        let names = records(log).unwrap_or_default();
        let slots = names.as_chunks::<16>().0.iter().map(|name| {
            let mut name = name.as_slice();
            let position = name.get_u64();
            let size = name.get_u64();
            let content = partitions.next().and_then(|partition| match partition.partition_index {
                EXCERPT_INDEX => Excerpt::decode(&records(partition)?, size as usize),
                _ => records(partition).map(Excerpt::whole),
            });
            NextSlot { position, size, content }
        });
        Ok((LogPosition(log.high_watermark.cast_unsigned()), slots.collect()))
    }

    fn change_to(&mut self, wanted: Arc<BTreeSet<TopicPartition>>) -> Bytes {
        let mut changes = Vec::new();
        if !Arc::ptr_eq(&wanted, &self.wanted) {
            for partition in wanted.symmetric_difference(&self.wanted) {
                changes.put_slice(&partition.topic.0);
                changes.put_i32(partition.partition);
            }
        }
        self.wanted = wanted;
        changes.into()
    }
}

/// What the replica at the other end of a connection has asked the leader for.
#[derive(Default)]
pub(crate) struct Subscription {
    pub(crate) known: LogPosition,
    pub(crate) wait: Duration,
    wants_excerpts: bool,
    wanted: BTreeSet<TopicPartition>,
}

impl Subscription {
    pub(crate) fn update(&mut self, request: &FetchRequest) {
        let log = request.topics.iter().flat_map(|topic| &topic.partitions).next();
        self.known = LogPosition(log.map_or(0, |log| log.fetch_offset.cast_unsigned()));
        self.wait = Duration::from_millis(request.max_wait_ms.unsigned_abs().into());
        let changes = request.unknown_tags.iter().find(|(tag, _)| *tag == CHANGES_TAG);
        self.wants_excerpts = changes.is_some();
        for change in changes.iter().flat_map(|(_, bytes)| bytes.as_chunks::<PARTITION_BYTES>().0) {
            let mut change = change.as_slice();
            let topic = TopicId(change.get_u128().to_be_bytes());
            let partition = TopicPartition { topic, partition: change.get_i32() };
            if !self.wanted.remove(&partition) {
                self.wanted.insert(partition);
            }
        }
    }

    pub(crate) fn response(&self, log: &LogReader) -> FetchResponse {
        let high_watermark = log.durable().0.cast_signed();
        let slots = log.slots_from(self.known, self.wants_excerpts);
        let partition = |partition_index, records: Bytes| PartitionData {
            partition_index,
            high_watermark,
            records: Some(records.into()),
            ..Default::default()
        };
        let names =
            slots.iter().flat_map(|slot| [slot.position, slot.size]).flat_map(u64::to_be_bytes).collect();
        let contents = slots.into_iter().map_while(|slot| {
            if !self.wants_excerpts {
                return Some(partition(0, slot.content?));
            }
            let excerpt = Excerpt::encode(&slot.content?, |one| self.wanted.contains(&one));
            Some(partition(EXCERPT_INDEX, excerpt.ok()?))
        });
        let partitions = std::iter::once(partition(0, names)).chain(contents).collect();
        let responses = vec![FetchableTopicResponse { topic: LOG_TOPIC, partitions, ..Default::default() }];
        FetchResponse { responses, ..Default::default() }
    }
}
