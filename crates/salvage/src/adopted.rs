//! The adopted segments of a folder, and the live batches that their indexes list.

use crate::batch::read;
use crate::remaining::state;
use crate::{Damage, Location, SalvageError};
use ottla_core::Shard;
use ottla_store::inspect::Folder;
use ottla_store::{AdoptedSegments, PartBatch};
use ottla_types::record::StoredBatch;
use ottla_types::{Offset, TopicPartition};
use std::collections::BTreeMap;

/// A segment that adopted parts span.
#[derive(Debug)]
pub struct AdoptedSegment {
    /// The name of its index.
    pub index: String,
    /// Dead batches have been punched out of it, so its groups cannot be read.
    pub has_holes: bool,
    /// Its live batches in the order of the log, after its markers, or why the index cannot be read.
    pub batches: Result<Vec<AdoptedBatch>, Damage>,
}

/// A live batch or marker in an index.
#[derive(Clone, Copy, Debug)]
pub struct AdoptedBatch {
    /// Its partition.
    pub partition: TopicPartition,
    /// The base offset of its part.
    pub part: Offset,
    /// Its offsets and its place.
    pub stored: StoredBatch,
}

/// The adopted segments of a folder, in order. The log is replayed to know which parts are live.
///
/// # Errors
/// The medium fails.
pub fn adopted_segments(
    folder: &Folder,
) -> Result<impl Iterator<Item = Result<AdoptedSegment, SalvageError>> + use<'_>, SalvageError> {
    let has_any = folder.segments().into_iter().any(|segment| folder.adopted().has_index(segment));
    let shard = if has_any { state(folder)? } else { Shard::new(Default::default()) };
    let numbers: Vec<u64> = shard.partitions().adopted_segments().collect();
    Ok(numbers.into_iter().map(move |number| AdoptedSegment::read(folder, &shard, number)))
}

impl AdoptedSegment {
    pub(crate) fn read(folder: &Folder, shard: &Shard, number: u64) -> Result<AdoptedSegment, SalvageError> {
        let index = AdoptedSegments::index_name(number);
        let parts = shard.partitions().parts_in_segment(number);
        let live: BTreeMap<_, _> =
            parts.filter_map(|(at, part)| Some((part.adopted()?.start, (at, part.base_offset)))).collect();
        let batches = match folder.adopted().entries(number) {
            Err(error) => Err(Damage::of_run(&index, error)?),
            Ok(entries) => {
                let batch = |(start, stored)| {
                    let &(partition, part) = live.get(&start)?;
                    Some(AdoptedBatch { partition, part, stored })
                };
                let mut batches: Vec<_> = entries.into_iter().filter_map(batch).collect();
                batches.sort_by_key(|batch| batch.stored.log_range().map(|range| range.start));
                Ok(batches)
            }
        };
        Ok(AdoptedSegment { index, has_holes: folder.has_holes(number), batches })
    }
}

impl AdoptedBatch {
    /// Where its bytes are; none for a marker, which has no stored bytes.
    pub fn location(&self, folder: &Folder) -> Option<Location> {
        Some(Location::in_log(folder.identity().geometry, self.stored.log_range()?.start))
    }

    /// Reads and verifies the batch at its [location](AdoptedBatch::location).
    ///
    /// # Errors
    /// The medium fails.
    pub fn read(
        &self,
        folder: &Folder,
        location: &Location,
    ) -> Result<Result<PartBatch, Damage>, SalvageError> {
        let StoredBatch { base_offset, last_offset, max_timestamp, .. } = self.stored;
        Ok(match read(folder, &self.stored)? {
            Ok(Some(batch)) => {
                Ok(PartBatch { base_offset, last_offset, max_timestamp, bytes: batch.bytes().clone() })
            }
            _ => {
                let reason =
                    format!("the batch with offsets {} to {} is damaged", base_offset.0, last_offset.0);
                Err(Damage::new(location.clone(), reason))
            }
        })
    }
}
