//! What `ottla import kafka` needs of a host: it writes the batches of another cluster, and reads them back.

use super::stored::{MAX_REPLANS, read_plan, summary};
use super::submission::Submitted;
use super::{Host, HostError, Message, NoRoom};
use bytes::Bytes;
use ottla_core::Shard;
use ottla_core::catalog::LEADER_EPOCH;
use ottla_core::import::{ImportRecords, ImportReply};
use ottla_core::partitions::Isolation;
use ottla_store::{LogReader, OpenError};
use ottla_types::record::{BatchAppended, LogRecord, Marker, MarkerAppended};
use ottla_types::{Millis, Offset, ProducerEpoch, ProducerId, TopicPartition};
use ottla_wire::batch::{Batch, BatchError, BatchHeader, ControlRecord, seal, split};
use std::io;
use std::time::Duration;
use tokio::sync::oneshot;

const TAIL_POLL_INTERVAL: Duration = Duration::from_millis(5);
/// A control batch has one small record.
const MAX_CONTROL_BYTES: usize = 1 << 20;

impl Host {
    /// Waits until the tail of the log is within its bound.
    ///
    /// # Errors
    /// The host is gone.
    pub async fn wait_for_tail(&self) -> Result<Result<(), NoRoom>, HostError> {
        loop {
            let (caller, has_room) = oneshot::channel();
            self.send(Message::TailRoom(caller))?;
            match has_room.await.map_err(|_| HostError::Gone)? {
                Ok(false) => tokio::time::sleep(TAIL_POLL_INTERVAL).await,
                verdict => return Ok(verdict.map(drop)),
            }
        }
    }

    /// As [`Host::submit`], but the command is queued by this call, so that several can wait for one sync.
    pub fn import(
        &self,
        command: ImportRecords,
    ) -> impl Future<Output = Result<ImportReply, HostError>> + use<> {
        let (caller, reply) = oneshot::channel();
        let sent = self.send(Message::Submit(Box::new(Submitted { command, caller }), None));
        async move {
            sent?;
            reply.await.map_err(|_| HostError::Gone)?
        }
    }

    /// The batches from the one that holds `from`, or else follows it: at least one, unless the partition has no more.
    ///
    /// # Errors
    /// The host is gone, or the medium fails.
    pub async fn batches(
        &self,
        reader: &LogReader,
        at: TopicPartition,
        from: Offset,
        max_bytes: u64,
    ) -> io::Result<Vec<Batch>> {
        for _ in 0..MAX_REPLANS {
            let plan = self.peek(move |shard, _, _| {
                let partition = shard.partitions().get(at)?;
                partition.read(from.max(partition.log_start()), max_bytes, true, Isolation::Uncommitted).ok()
            });
            let Some(plan) = plan.await.map_err(io::Error::other)? else { return Ok(Vec::new()) };
            match read_plan(reader, &plan).await {
                Err(error) if error.kind() == io::ErrorKind::NotFound => {}
                read => {
                    return read?
                        .chunks
                        .iter()
                        .flat_map(split)
                        .collect::<Result<_, _>>()
                        .map_err(io::Error::other);
                }
            }
        }
        Err(io::ErrorKind::NotFound.into())
    }
}

/// A broker would expire and compact an unfinished copy, and its clients would take offsets that the source has used.
pub(super) fn check_servable(shard: &Shard) -> Result<(), OpenError> {
    const WHY: &str = "it contains an unfinished import: stop the source cluster's clients, then run `ottla \
        import kafka` with --finish";
    if shard.import().is_unfinished() { Err(OpenError::Refused(WHY)) } else { Ok(()) }
}

/// The record that gives a partition this batch of another cluster, at the same offsets.
///
/// # Errors
/// It is a control batch that cannot be read.
pub fn imported_record(
    partition: TopicPartition,
    batch: &Batch,
    at: Millis,
) -> Result<LogRecord, BatchError> {
    let base_offset = Offset(batch.header().base_offset);
    if let Some(marker) = marker_of(batch)? {
        return Ok(MarkerAppended { partition, marker, offset: base_offset }.into());
    }
    let batch = if batch.header().is_control() { &placeholder(batch.header())? } else { batch };
    // The summary says CreateTime, so the log leaves the timestamps and the checksum as they are.
    let summary = summary(batch.header());
    let payload = batch.bytes().clone();
    Ok(BatchAppended { partition, base_offset, leader_epoch: LEADER_EPOCH, at, summary, payload }.into())
}

/// The marker in a batch, if it has one.
///
/// # Errors
/// It is a control batch that cannot be read.
pub fn marker_of(batch: &Batch) -> Result<Option<Marker>, BatchError> {
    let header = batch.header();
    if !header.is_control() {
        return Ok(None);
    }
    let records = batch.records(MAX_CONTROL_BYTES)?;
    let control = records.iter().next().transpose()?.as_ref().and_then(ControlRecord::of);
    let Some(ControlRecord::End { commit, coordinator_epoch }) = control else { return Ok(None) };
    Ok(Some(Marker {
        commit,
        producer_id: ProducerId(header.producer_id),
        producer_epoch: ProducerEpoch(header.producer_epoch),
        coordinator_epoch,
        at: Millis(header.max_timestamp),
    }))
}

/// An empty batch in the place of a control batch that ends no transaction. A gap at the end of a partition would keep
/// consumers from reaching that end.
fn placeholder(control: &BatchHeader) -> Result<Batch, BatchError> {
    let header = BatchHeader {
        attributes: 0,
        base_timestamp: -1,
        producer_id: -1,
        producer_epoch: -1,
        base_sequence: -1,
        record_count: 0,
        ..*control
    };
    let mut bytes = header.to_bytes().to_vec();
    seal(&mut bytes)?;
    Batch::only(&Bytes::from(bytes))
}

#[cfg(test)]
mod tests {
    use super::*;
    use ottla_types::TopicId;
    use ottla_types::record::PartitionRecord;
    use ottla_wire::batch::{EndMarker, control_batch};

    #[test]
    fn a_marker_that_compaction_has_emptied_takes_its_offset_and_opens_no_transaction() {
        let end = EndMarker { commit: true, producer_id: 7, producer_epoch: 3, coordinator_epoch: 2 };
        let marker = Batch::only(&control_batch(&end, 41, 1000).unwrap()).unwrap();
        let emptied = Batch::only(&marker.to_empty().unwrap()).unwrap();
        let partition = TopicPartition { topic: TopicId::ZERO, partition: 0 };
        let record = imported_record(partition, &emptied, Millis(5)).unwrap();
        let LogRecord::Partitions(PartitionRecord::BatchAppended(batch)) = record else {
            panic!("{record:?}")
        };
        assert_eq!((batch.base_offset, batch.summary.producer_id), (Offset(41), ProducerId::NONE));
        assert!(!batch.summary.transactional && !batch.summary.control);
        Batch::only(&batch.payload).unwrap().check_crc().unwrap();
    }
}
