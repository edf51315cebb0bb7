//! Decides what the new folder gets of a part that cannot be copied with its run.

use crate::SalvageError;
use crate::adopted_parts::AdoptedSalvage;
use crate::batch::marker_bytes;
use crate::lost_offsets::OffsetRange;
use crate::undecided::Undecided;
use ottla_core::partitions::Partition;
use ottla_store::RunError;
use ottla_store::inspect::Folder;
use ottla_types::record::{AbortedTransaction, Marker, RunPart};
use ottla_types::{Offset, ProducerEpoch, TopicPartition};
use ottla_wire::batch::BatchHeader;
use std::collections::VecDeque;

type Sink<'a> = &'a mut dyn FnMut(&[u8]) -> Result<(), RunError>;

pub(crate) struct PartSalvage<'f> {
    folder: &'f Folder,
    pub(crate) adopted: AdoptedSalvage<'f>,
    undecided: &'f Undecided,
}

impl<'f> PartSalvage<'f> {
    pub(crate) fn new(folder: &'f Folder, undecided: &'f Undecided) -> PartSalvage<'f> {
        PartSalvage { folder, adopted: AdoptedSalvage::new(folder), undecided }
    }

    /// Passes the batches and markers to `sink`, in order. Returns the offsets that are lost.
    pub(crate) fn salvage(
        &mut self,
        at: TopicPartition,
        partition: &Partition,
        part: &RunPart,
        sink: Sink<'_>,
    ) -> Result<Vec<OffsetRange>, SalvageError> {
        let mut aborts = Aborts::of(partition, part);
        let mut left_out = Vec::new();
        let undecided = self.undecided;
        let mut pass_on = |bytes: &[u8]| {
            let Ok(header) = BatchHeader::parse(bytes) else { return sink(bytes) };
            if undecided.has_batch(at, &header) {
                left_out.push((header.base_offset, header.base_offset + i64::from(header.last_offset_delta)));
                return Ok(());
            }
            aborts.write_missing_before(Offset(header.base_offset), sink)?;
            sink(bytes)
        };
        let mut lost = if part.adopted().is_some() {
            self.adopted.salvage(at, part, &mut pass_on)?
        } else {
            let lost = self.folder.salvage_part(part, &mut |batch| pass_on(&batch.bytes));
            lost.map_err(SalvageError::Run)?.into_iter().map(|(from, to)| (from.0, to.0)).collect()
        };
        aborts.write_missing_before(part.last_offset.plus(1), sink).map_err(SalvageError::Run)?;
        lost.append(&mut left_out);
        Ok(lost)
    }
}

/// The aborted transactions whose markers belong into the rest of a part. A consumer discards a producer's batches
/// until it sees that marker, so without it, the consumer would discard committed ones too.
struct Aborts<'a> {
    partition: &'a Partition,
    part: &'a RunPart,
    remaining: VecDeque<AbortedTransaction>,
}

impl<'a> Aborts<'a> {
    fn of(partition: &'a Partition, part: &'a RunPart) -> Aborts<'a> {
        let mut remaining = partition.aborted_between(part.base_offset, part.last_offset);
        remaining.retain(|aborted| aborted.marker_offset <= part.last_offset);
        Aborts { partition, part, remaining: remaining.into() }
    }

    /// Call this before the batch at `offset` is written. If that batch is one of the markers, it needs no replacement.
    fn write_missing_before(&mut self, offset: Offset, sink: Sink<'_>) -> Result<(), RunError> {
        while let Some(aborted) = self.remaining.pop_front_if(|aborted| aborted.marker_offset <= offset) {
            if aborted.marker_offset == offset {
                continue;
            }
            // Consumers compare only the producer id.
            let epoch = self.partition.producer(aborted.producer_id).map(|producer| producer.epoch);
            let marker = Marker {
                commit: false,
                producer_id: aborted.producer_id,
                producer_epoch: epoch.unwrap_or(ProducerEpoch(0)),
                coordinator_epoch: 0,
                at: self.part.appended,
            };
            marker_bytes(&marker, aborted.marker_offset).map_or(Ok(()), |bytes| sink(&bytes))?;
        }
        Ok(())
    }
}
