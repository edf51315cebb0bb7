//! Sweeps an adopted segment: finds its dead batches in the index, and erases them in place. Long stretches are punched
//! out. Short ones are overwritten with zeros, because their holes would fragment the volume.
//! The list calls both holes.
//!
//! The list of holes only saves work and remembers since when the history has kept something. What is dead always
//! follows from the index and the live parts, so a lost or wrong list cannot harm a live batch.

use super::{AdoptedSegments, medium_error};
use crate::medium::write_zeros;
use crate::names::{Companion, holes_name, segment_name};
use crate::runs::RunError;
use ottla_disk_format::segment_index::{Hole, HoleList};
use ottla_types::LogPosition;
use std::collections::BTreeSet;
use std::io;
use std::ops::Range;

/// Each hole leaves dirty blocks. If one sync wrote those of a whole segment, the log would queue behind
/// thousands of scattered writes, however slowly the holes were made.
const HOLES_PER_SYNC: usize = 16;

/// The batches of a segment that belong to no live part.
#[derive(Debug)]
pub struct DeadStretches {
    pub(crate) segment: u64,
    /// Their positions, in order. Neighbours form one range.
    pub ranges: Vec<Range<u64>>,
    /// The bytes of the other batches.
    pub live_bytes: u64,
}

/// What a sweep has left.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct SweepOutcome {
    /// If the history keeps some dead batches: the position at which the first of them were released.
    pub kept_since: Option<LogPosition>,
}

impl AdoptedSegments<'_> {
    /// Whether a sweep has found dead batches in the segment, or might have before it was freed. This does not block.
    pub fn may_have_holes(&self, segment: u64) -> bool {
        self.files.has_companion(Companion::Holes(segment)) || !self.files.is_live(segment)
    }

    pub(crate) fn holes(&self, segment: u64) -> io::Result<HoleList> {
        let file = match self.files.medium.open(&holes_name(segment)) {
            Err(error) if error.kind() == io::ErrorKind::NotFound => return Ok(HoleList::default()),
            opened => opened?,
        };
        let mut bytes = vec![0; file.size()?.min(self.files.identity.geometry.segment_size()) as usize];
        file.read_at(&mut bytes, 0)?;
        Ok(self.id(segment).decode_holes(&bytes))
    }

    /// Compares a segment's index with the starts of the `live` parts.
    pub fn dead_stretches(
        &self,
        segment: u64,
        live: &BTreeSet<LogPosition>,
    ) -> Result<DeadStretches, RunError> {
        let entries = self.entries(segment)?.into_iter();
        let batches = entries.filter_map(|(part, batch)| Some((batch.log_range()?, live.contains(&part))));
        let mut batches: Vec<_> = batches.filter(|(range, _)| !range.is_empty()).collect();
        batches.sort_unstable_by_key(|(range, _)| range.start);
        let stretches = batches.split(|(_, is_live)| *is_live);
        let ranges = stretches.filter_map(|dead| Some(dead.first()?.0.start..dead.last()?.0.end)).collect();
        let live = batches.iter().filter(|(_, is_live)| *is_live);
        Ok(DeadStretches {
            segment,
            ranges,
            live_bytes: live.map(|(range, _)| range.end - range.start).sum(),
        })
    }

    /// Releases the dead stretches at `position`, and erases what was released up to `history_start`.
    /// Returns none if a backup is running, or if `proceed`, which is called before each hole, returns false.
    pub(crate) fn sweep(
        &self,
        dead: &DeadStretches,
        min_punched_bytes: u64,
        position: LogPosition,
        history_start: LogPosition,
        proceed: &mut dyn FnMut() -> bool,
    ) -> Result<Option<SweepOutcome>, RunError> {
        let segment = dead.segment;
        let before = self.holes(segment).map_err(medium_error(holes_name(segment)))?;
        let (holes, due) = plan_holes(&dead.ranges, before.holes.clone(), position, history_start);
        let after = HoleList { is_punched: before.is_punched || !due.is_empty(), holes };
        if after != before {
            let Some(_permit) = self.files.medium.permit_freeing() else { return Ok(None) };
            self.files.add_companion(Companion::Holes(segment));
            // A file without a list may be left from a sweep that was killed before it could sync the name.
            if !due.is_empty() && before.holes.iter().all(|hole| hole.released.is_some()) {
                self.announce_holes(segment).map_err(medium_error(holes_name(segment)))?;
            }
            let erased = self.erase(segment, &due, min_punched_bytes, proceed);
            if !erased.map_err(medium_error(segment_name(segment)))? {
                return Ok(None);
            }
            self.write_holes(segment, &after).map_err(medium_error(holes_name(segment)))?;
        }
        Ok(Some(SweepOutcome { kept_since: after.holes.iter().filter_map(|hole| hole.released).min() }))
    }

    fn write_holes(&self, segment: u64, list: &HoleList) -> io::Result<()> {
        let file = self.files.medium.create(&holes_name(segment))?;
        file.write_at(&self.id(segment).encode_holes(list), 0)?;
        // A release that a crash has lost would wait for the history once more.
        if list.holes.iter().any(|hole| hole.released.is_some()) {
            file.sync()?;
            self.files.medium.sync_names()?;
        }
        Ok(())
    }

    /// After a crash, a hole must not look like damage. An empty file says enough, and fits on a full disk.
    fn announce_holes(&self, segment: u64) -> io::Result<()> {
        self.files.medium.create(&holes_name(segment))?.sync()?;
        self.files.medium.sync_names()
    }

    fn erase(
        &self,
        segment: u64,
        ranges: &[Range<u64>],
        min_punched_bytes: u64,
        proceed: &mut dyn FnMut() -> bool,
    ) -> io::Result<bool> {
        let file = self.files.private_handle(segment)?;
        for (count, range) in (1..).zip(ranges) {
            if !proceed() {
                return Ok(false);
            }
            let offset = self.files.identity.geometry.offset_of(range.start);
            match range.end - range.start {
                len if len >= min_punched_bytes => file.punch(offset, len)?,
                len => write_zeros(&*file, offset, len)?,
            }
            if count % HOLES_PER_SYNC == 0 {
                file.sync()?;
            }
        }
        file.sync().map(|()| true)
    }
}

/// Returns the new list of holes, and the ranges to punch before it is true. `dead` is in order.
///
/// A new hole includes its dead neighbours, because a block that they share is freed only if one hole covers all of it.
fn plan_holes(
    dead: &[Range<u64>],
    mut holes: Vec<Hole>,
    position: LogPosition,
    history_start: LogPosition,
) -> (Vec<Hole>, Vec<Range<u64>>) {
    holes.retain(|hole| {
        let around = dead.get(dead.partition_point(|range| range.end < hole.end));
        around.is_some_and(|range| range.start <= hole.start)
    });
    holes.extend(dead.iter().map(|range| Hole {
        start: range.start,
        end: range.end,
        released: Some(position),
    }));
    // Each hole precedes those within it, and of two equal ones the known one comes first.
    holes.sort_by_key(|hole| (hole.start, std::cmp::Reverse(hole.end)));
    holes.dedup_by_key(|hole| (hole.start, hole.end));

    let mut due = Vec::new();
    let mut punched_to = 0;
    holes.retain_mut(|hole| {
        if hole.end <= punched_to {
            return false;
        }
        if hole.released.take_if(|released| *released <= history_start).is_some() {
            due.push(hole.start..hole.end);
        }
        if hole.released.is_none() {
            punched_to = hole.end;
        }
        true
    });
    (holes, due)
}

#[cfg(test)]
mod tests {
    use super::*;

    /// Returns the bounds of the ranges to punch.
    fn sweep(
        holes: &mut Vec<Hole>,
        dead: &[(u64, u64)],
        position: u64,
        history_start: u64,
    ) -> Vec<(u64, u64)> {
        let dead: Vec<_> = dead.iter().map(|(start, end)| *start..*end).collect();
        let due;
        (*holes, due) = plan_holes(&dead, holes.clone(), LogPosition(position), LogPosition(history_start));
        due.iter().map(|range| (range.start, range.end)).collect()
    }

    #[test]
    fn a_hole_is_punched_once_and_again_when_it_grows() {
        let holes = &mut Vec::new();
        assert_eq!(sweep(holes, &[(1, 2), (4, 5), (8, 9)], 100, u64::MAX), [(1, 2), (4, 5), (8, 9)]);
        assert_eq!(sweep(holes, &[(1, 2), (4, 5), (8, 9)], 200, u64::MAX), []);
        assert_eq!(sweep(holes, &[(1, 5), (8, 9)], 300, u64::MAX), [(1, 5)]);
        assert_eq!(holes.len(), 2);
    }

    #[test]
    fn each_release_waits_for_the_history_by_itself() {
        let holes = &mut Vec::new();
        assert_eq!(sweep(holes, &[(4, 5)], 100, 0), []);
        assert_eq!(sweep(holes, &[(1, 5)], 200, 99), []);
        assert_eq!(sweep(holes, &[(1, 5)], 300, 100), [(4, 5)]);
        assert_eq!(sweep(holes, &[(1, 5)], 400, 200), [(1, 5)]);
    }

    #[test]
    fn a_listed_hole_over_live_batches_is_never_punched() {
        let holes = &mut vec![Hole { start: 1, end: 9, released: Some(LogPosition(1)) }];
        assert_eq!(sweep(holes, &[(4, 5)], 100, u64::MAX), [(4, 5)]);
    }
}
