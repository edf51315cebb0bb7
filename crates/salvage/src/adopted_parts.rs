//! Reads what is left of adopted parts. Where an index is damaged, the records in its segment take its place.

use crate::SalvageError;
use crate::batch::{marker_bytes, read};
use crate::lost_offsets::OffsetRange;
use ottla_store::RunError;
use ottla_store::inspect::Folder;
use ottla_types::record::{BatchPlace, RunPart, StoredBatch};
use ottla_types::{Offset, TopicPartition};
use std::collections::BTreeMap;

type Recorded = BTreeMap<TopicPartition, Vec<StoredBatch>>;

pub(crate) struct AdoptedSalvage<'f> {
    folder: &'f Folder,
    /// The batches of each segment that had to be searched without its index.
    searched: BTreeMap<u64, Recorded>,
    /// Why indexes cannot be read, by segment.
    pub(crate) damage: BTreeMap<u64, String>,
}

impl<'f> AdoptedSalvage<'f> {
    pub(crate) fn new(folder: &'f Folder) -> AdoptedSalvage<'f> {
        AdoptedSalvage { folder, searched: BTreeMap::new(), damage: BTreeMap::new() }
    }

    /// Passes the intact batches and markers of a part to `sink`, in order. Returns the offsets that are lost.
    pub(crate) fn salvage(
        &mut self,
        at: TopicPartition,
        part: &RunPart,
        sink: &mut dyn FnMut(&[u8]) -> Result<(), RunError>,
    ) -> Result<Vec<OffsetRange>, SalvageError> {
        let mut gaps = Vec::new();
        let mut next = part.base_offset;
        let mut found_bytes = 0;
        for batch in self.list(at, part)?.into_values() {
            let bytes = match batch.place {
                BatchPlace::Marker(marker) => marker_bytes(&marker, batch.base_offset),
                _ => read(self.folder, &batch)?.ok().flatten().map(|batch| batch.bytes().clone()),
            };
            let Some(bytes) =
                bytes.filter(|_| next <= batch.base_offset && batch.last_offset <= part.last_offset)
            else {
                continue;
            };
            sink(&bytes).map_err(|error| SalvageError::Write(error.into()))?;
            gaps.extend((next < batch.base_offset).then_some((next.0, batch.base_offset.0 - 1)));
            next = batch.last_offset.plus(1);
            found_bytes += bytes.len() as u64;
        }
        gaps.extend((next <= part.last_offset).then_some((next.0, part.last_offset.0)));
        // An imported partition can have gaps of its own.
        Ok(if found_bytes == part.bytes { Vec::new() } else { gaps })
    }

    /// The batches that may belong to a part, by their base offset.
    fn list(
        &mut self,
        at: TopicPartition,
        part: &RunPart,
    ) -> Result<BTreeMap<Offset, StoredBatch>, SalvageError> {
        let mut batches = BTreeMap::new();
        let Some(place) = part.adopted() else { return Ok(batches) };
        for segment in place.segments() {
            let listed = self.folder.adopted().visit_segment(segment, place, Offset(0), &mut |batch| {
                batches.insert(batch.base_offset, batch);
                true
            });
            match listed {
                Ok(()) => continue,
                Err(error @ RunError::Medium { .. }) => return Err(SalvageError::Run(error)),
                Err(error) => self.damage.insert(segment, error.to_string()),
            };
            // The record of a marker can be in a neighbour of the segment whose index lists it.
            for near in segment.saturating_sub(1)..=segment + 1 {
                if !self.searched.contains_key(&near) {
                    let contents =
                        self.folder.adopted().search(near, &mut |_| true).map_err(SalvageError::Run)?;
                    self.searched.insert(near, contents.partitions);
                }
                for batch in self.searched[&near].get(&at).into_iter().flatten() {
                    batches.entry(batch.base_offset).or_insert(*batch);
                }
            }
        }
        Ok(batches)
    }
}
