//! Writes the input topic as an idempotent producer. The value of a record is `PARTITION-OFFSET`, and after a
//! recovery `PARTITION-OFFSET-later`, which differs from that of the lost record.

use super::connection::Connection;
use super::topics::{INPUT, PARTITIONS};
use ottla_wire::batch::{BatchBuilder, NewRecord};
use ottla_wire::codec::Compression;
use ottla_wire::messages::produce_request::{PartitionProduceData, TopicProduceData};
use ottla_wire::messages::{ProduceRequest, ProduceResponse};
use std::ops::Range;
use std::sync::mpsc::{RecvTimeoutError, channel};
use std::time::{Duration, UNIX_EPOCH};

/// The broker accepts this id from an idempotent producer, and never assigns it to another one.
const PRODUCER_ID: i64 = 1 << 40;
/// On average, a program with one transaction per record just keeps up.
const MAX_PAUSE_MILLIS: u64 = 100;

pub(super) struct Input {
    connection: Connection,
    /// The number of acknowledged records in each partition.
    counts: [i32; PARTITIONS],
    /// How many of them are from before the recovery, if there was one.
    survivors: Option<[i32; PARTITIONS]>,
}

impl Input {
    pub(super) fn new(connection: Connection) -> Input {
        Input { connection, counts: [0; PARTITIONS], survivors: None }
    }

    /// Continues as a new producer after the values that a recovery has left.
    pub(super) fn continue_after(&mut self, stored: &[String]) {
        for (partition, count) in self.counts.iter_mut().enumerate() {
            *count = stored.iter().filter(|value| value.starts_with(&format!("{partition}-"))).count() as i32;
        }
        self.survivors = Some(self.counts);
    }

    pub(super) fn count(&self) -> i64 {
        self.counts.iter().copied().map(i64::from).sum()
    }

    pub(super) fn values(&self) -> Vec<String> {
        let values = |partition| (0..self.counts[partition]).map(move |offset| self.value(partition, offset));
        (0..PARTITIONS).flat_map(values).collect()
    }

    /// Writes one record to a random partition.
    pub(super) fn write_one(&mut self) -> Result<(), String> {
        let partition = fastrand::usize(..PARTITIONS);
        self.write(partition..partition + 1, 1)
    }

    /// Writes this number of records to every partition, in one request.
    pub(super) fn write_to_all(&mut self, records: i32) -> Result<(), String> {
        self.write(0..PARTITIONS, records)
    }

    /// Writes single records at random intervals until the action, which runs on the caller's thread, has ended.
    pub(super) fn write_during(&mut self, action: impl FnOnce() -> Result<(), String>) -> Result<(), String> {
        let (running, stopped) = channel::<()>();
        let pause = || Duration::from_millis(fastrand::u64(..MAX_PAUSE_MILLIS));
        std::thread::scope(|scope| {
            let writer = scope.spawn(move || {
                while stopped.recv_timeout(pause()) == Err(RecvTimeoutError::Timeout) {
                    self.write_one()?;
                }
                Ok(())
            });
            let result = action();
            drop(running);
            result.and(writer.join().map_err(|_| "the writer of the input has panicked")?)
        })
    }

    fn write(&mut self, partitions: Range<usize>, records: i32) -> Result<(), String> {
        let data = partitions.clone().map(|partition| self.batch(partition, records));
        let partition_data = data.collect::<Result<_, _>>()?;
        let topic_data = vec![TopicProduceData { name: INPUT.into(), partition_data, ..Default::default() }];
        let request = ProduceRequest { acks: -1, timeout_ms: 30_000, topic_data, ..Default::default() };
        self.connection.call(&request, 9, is_acknowledged)?;
        self.counts[partitions].iter_mut().for_each(|count| *count += records);
        Ok(())
    }

    fn value(&self, partition: usize, offset: i32) -> String {
        let is_later = self.survivors.is_some_and(|survivors| offset >= survivors[partition]);
        format!("{partition}-{offset}{}", if is_later { "-later" } else { "" })
    }

    fn batch(&self, partition: usize, records: i32) -> Result<PartitionProduceData, String> {
        let timestamp = UNIX_EPOCH.elapsed().unwrap_or_default().as_millis() as i64;
        let first_offset = self.counts[partition];
        let (producer_id, sequence) = match self.survivors {
            None => (PRODUCER_ID, first_offset),
            Some(survivors) => (PRODUCER_ID + 1, first_offset - survivors[partition]),
        };
        let mut batch = BatchBuilder::new(Compression::None).producer(producer_id, 0, sequence);
        for offset in first_offset..first_offset + records {
            let value = self.value(partition, offset);
            batch.push(&NewRecord { timestamp, key: None, value: Some(value.as_bytes()), headers: &[] });
        }
        let records = Some(batch.build().map_err(|error| error.to_string())?.into());
        Ok(PartitionProduceData { index: partition as i32, records, ..Default::default() })
    }
}

fn is_acknowledged(response: &ProduceResponse) -> bool {
    response.responses.iter().flat_map(|topic| &topic.partition_responses).all(|row| row.error_code == 0)
}
