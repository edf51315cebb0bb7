//! The segments of a log as files: which exist, and a bounded number of open handles.
//!
//! ```text
//!               prepare: space, header, durable name                retire
//!   new file ─────────────────────────▶ live ─────────────────────────────▶ spare, or removed
//!      ▲                                  ▲                                    │
//!      │ no spare and no leftover         └──────────── prepare ───────────────┤
//!   leftover: a segment file after the end of the log, from an interrupted    ◀┘ renamed by prepare
//!   prepare or an earlier run; the next prepare of its number uses it
//! ```

use crate::buffer::Pool;
use crate::medium::{Medium, MediumFile, RemovedFile, not_found};
use crate::names::{Companion, Listing, segment_name, spare_name};
use ottla_disk_format::{BLOCK, Identity, SegmentHeader};
use ottla_sync::{Mutex, MutexGuard};
use ottla_types::debug_check;
use std::collections::{BTreeMap, BTreeSet, VecDeque};
use std::io;
use std::ops::RangeInclusive;
use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering};

/// The bounds of the limit on spares: freed segment files that are kept for reuse. Retention frees many segments at
/// once, and overwriting a file is faster than extending one.
const SPARES: RangeInclusive<usize> = 2..=16;
/// Within those bounds, one spare is kept for every this many live segments.
const SEGMENTS_PER_SPARE: usize = 4;
/// The space that new segments leave free for snapshots to grow into. It is capped at the segment size.
const MARGIN_BYTES: u64 = 16 << 20;
/// The minimum allocation for a segment.
const MIN_ALLOCATION_BYTES: u64 = 2 << 20;
/// With less free disk space than this, a segment is allocated in full rather than incrementally.
const AMPLE_FREE_BYTES: u64 = 2 << 30;
/// The maximum number of file handles that are kept open.
const MAX_OPEN_HANDLES: usize = 128;
/// The newest segments, which the writer may still write or sync.
const WRITTEN_SEGMENTS: usize = 4;

/// The segment files of a log.
pub(crate) struct SegmentFiles {
    pub(crate) medium: Arc<dyn Medium>,
    pub(crate) identity: Identity,
    table: Mutex<SegmentTable>,
    copies_on_write: bool,
    /// Bytes that new segments leave free for the next snapshot.
    kept_free: AtomicU64,
    /// The segments whose index a read has found damaged or missing.
    pub(crate) damaged_indexes: Mutex<BTreeSet<u64>>,
}

#[derive(Default)]
struct SegmentTable {
    /// Segments in use, with their handles if they are open.
    live: BTreeMap<u64, Option<Arc<dyn MediumFile>>>,
    /// The segments whose handles were opened, oldest first.
    opened: VecDeque<u64>,
    /// Segment files after the end of the log: prepared by an earlier process, or partly prepared.
    leftover: BTreeSet<u64>,
    /// Numbers in the names of spares.
    spares: BTreeSet<u64>,
    /// For the newest segments that this process has prepared: the segment that the file was before, if any.
    former: BTreeMap<u64, Option<u64>>,
    /// The indexes and the lists of holes that belong to segments in use.
    companions: BTreeSet<Companion>,
    /// Those whose segment is gone. A start leaves them alone, because the segment may be missing by mistake.
    orphans: BTreeSet<Companion>,
}

impl SegmentTable {
    /// Notes that a file has received the name of a segment that is being prepared.
    fn claim(&mut self, number: u64, former: Option<u64>) {
        self.leftover.insert(number);
        self.former.insert(number, former);
        self.former = self.former.split_off(&number.saturating_sub(WRITTEN_SEGMENTS as u64));
    }

    fn keep(&mut self, number: u64, file: &Arc<dyn MediumFile>) {
        if self.live.get_mut(&number).is_some_and(|slot| slot.replace(Arc::clone(file)).is_none()) {
            self.opened.push_back(number);
        }
        if self.opened.len() > MAX_OPEN_HANDLES {
            // The writer must not have to open its segment again, because that can fail.
            let newest = self.live.keys().nth_back(WRITTEN_SEGMENTS - 1).copied().unwrap_or(0);
            let oldest = self.opened.iter().position(|number| *number < newest);
            let oldest = oldest.and_then(|oldest| self.opened.remove(oldest));
            oldest.and_then(|oldest| self.live.get_mut(&oldest)).map(Option::take);
        }
    }
}

impl SegmentFiles {
    pub(crate) fn new(medium: Arc<dyn Medium>, identity: Identity, listing: &Listing) -> SegmentFiles {
        let (companions, orphans) =
            listing.companions.iter().partition(|companion| listing.segments.contains(&companion.segment()));
        let table = SegmentTable {
            companions,
            orphans,
            live: listing.segments.iter().map(|number| (*number, None)).collect(),
            opened: VecDeque::new(),
            leftover: BTreeSet::new(),
            spares: listing.spares.clone(),
            former: BTreeMap::new(),
        };
        let copies_on_write = medium.copies_on_write();
        SegmentFiles {
            medium,
            identity,
            table: Mutex::new(table),
            copies_on_write,
            kept_free: AtomicU64::new(0),
            damaged_indexes: Mutex::default(),
        }
    }

    fn table(&self) -> MutexGuard<'_, SegmentTable> {
        self.table.lock()
    }

    /// Numbers of the segments in use, in order.
    pub(crate) fn segments(&self) -> Vec<u64> {
        self.table().live.keys().copied().collect()
    }

    pub(crate) fn is_live(&self, number: u64) -> bool {
        self.table().live.contains_key(&number)
    }

    pub(crate) fn has_companion(&self, companion: Companion) -> bool {
        self.table().companions.contains(&companion)
    }

    /// Call this before creating a file that has to be removed with its segment.
    pub(crate) fn add_companion(&self, companion: Companion) {
        let mut table = self.table();
        debug_check!(table.live.contains_key(&companion.segment()), "{companion:?} has no segment");
        table.orphans.remove(&companion);
        table.companions.insert(companion);
    }

    /// The segments must be gone for good, because without its list a hole would look like damage.
    fn remove_orphans(&self) -> io::Result<()> {
        let orphans = std::mem::take(&mut self.table().orphans);
        orphans.iter().try_for_each(|orphan| match self.medium.remove(&orphan.name()) {
            Err(error) if error.kind() == io::ErrorKind::NotFound => Ok(()),
            other => other,
        })
    }

    /// Opens a segment in use.
    pub(crate) fn segment(&self, number: u64) -> io::Result<Arc<dyn MediumFile>> {
        match self.table().live.get(&number) {
            None => return Err(not_found(&segment_name(number))),
            Some(Some(open)) => return Ok(Arc::clone(open)),
            Some(None) => {}
        }
        let file = self.medium.open(&segment_name(number))?;
        self.table().keep(number, &file);
        Ok(file)
    }

    /// Opens a segment in use once more, for background work that syncs it. The log's own syncs then neither wait for
    /// that work, nor lose an error to it: the kernel reports an error to each open file.
    pub(crate) fn private_handle(&self, number: u64) -> io::Result<Arc<dyn MediumFile>> {
        let name = segment_name(number);
        if self.is_live(number) { self.medium.open(&name) } else { Err(not_found(&name)) }
    }

    /// Takes every segment from `number` on out of use. The next segments with these numbers use the files.
    pub(crate) fn set_aside_from(&self, number: u64) {
        let mut table = self.table();
        let unused = table.live.split_off(&number);
        table.leftover.extend(unused.into_keys());
    }

    /// How many bytes to allocate for a segment with `used` bytes in use. On a disk with plenty of space, this is at
    /// least twice `used`, up to the segment size. Otherwise it is the whole segment.
    pub(crate) fn allocation_for(&self, used: u64) -> u64 {
        let doubled = self.doubled(used);
        let whole = self.identity.geometry.segment_size();
        let is_roomy =
            || self.is_disk() && self.medium.free_space().is_ok_and(|free| free >= AMPLE_FREE_BYTES);
        if doubled < whole && is_roomy() { doubled } else { whole }
    }

    fn doubled(&self, used: u64) -> u64 {
        (2 * used).next_power_of_two().max(MIN_ALLOCATION_BYTES).min(self.identity.geometry.segment_size())
    }

    fn is_disk(&self) -> bool {
        !self.medium.is_memory() && matches!(self.medium.capacity(), Ok(Some(_)))
    }

    /// Grows a segment that has `allocated` bytes, and returns its new allocation.
    pub(crate) fn grow(&self, number: u64, allocated: u64, used: u64) -> io::Result<u64> {
        let grow_to = |bytes: u64| {
            self.check_space(bytes.saturating_sub(allocated))?;
            self.segment(number)?.allocate(bytes).map(|()| bytes)
        };
        grow_to(self.allocation_for(used)).or_else(|_| grow_to(self.doubled(used)))
    }

    /// Returns how many bytes count as allocated in the segment where the log resumes after startup.
    pub(crate) fn resume(&self, number: u64, used: u64) -> u64 {
        let allocate = |bytes: &u64| self.segment(number).and_then(|file| file.allocate(*bytes)).is_ok();
        // On a full disk, the segment may have failed to double.
        let least = self.doubled((used + BLOCK) / 2);
        let sizes = self.is_disk().then(|| [self.allocation_for(used), self.doubled(used), least]);
        // Some file systems fail an allocation when they are full, even if the file already has the space. The broker
        // must still start, so that records can be deleted.
        sizes.into_iter().flatten().find(allocate).unwrap_or_else(|| match self.is_disk() {
            true => self.doubled(used),
            false => self.identity.geometry.segment_size(),
        })
    }

    /// Puts segment `number` into use: a file with space for its first `allocation` bytes, a header, and a durable
    /// name. Returns the size of the file so far. After an error the call can be repeated.
    pub(crate) fn prepare(&self, number: u64, epoch: u32, allocation: u64) -> io::Result<u64> {
        let file = self.claim(number)?;
        file.allocate(allocation)?;
        let mut block = Pool::new(0).take(BLOCK as usize);
        block.resize(BLOCK as usize);
        SegmentHeader::of(&self.identity, number, epoch).encode(block.as_mut());
        file.write_at(block.as_ref(), 0)?;
        file.sync()?;
        self.medium.sync_names()?;
        let size = file.size()?;
        let mut table = self.table();
        table.leftover.remove(&number);
        table.live.insert(number, None);
        table.keep(number, &file);
        Ok(size)
    }

    /// A file with the name of segment `number`: a leftover, a spare, or a new one.
    fn claim(&self, number: u64) -> io::Result<Arc<dyn MediumFile>> {
        let name = segment_name(number);
        let (leftover, spare) = {
            let table = self.table();
            (table.leftover.contains(&number), table.spares.first().copied())
        };
        if leftover {
            return self.medium.open(&name);
        }
        let Some(spare) = spare else {
            self.check_space(self.identity.geometry.segment_size())?;
            let file = self.medium.create(&name)?;
            self.table().claim(number, None);
            return Ok(file);
        };
        // With copy-on-write, overwriting a spare needs new space, so the spare only takes up room that the segment
        // needs.
        if self.copies_on_write && self.check_space(self.identity.geometry.segment_size()).is_err() {
            self.medium.remove(&spare_name(spare))?;
            self.table().spares.remove(&spare);
            return self.claim(number);
        }
        self.medium.rename(&spare_name(spare), &name)?;
        let mut table = self.table();
        table.spares.remove(&spare);
        table.claim(number, Some(spare));
        drop(table);
        self.medium.open(&name)
    }

    /// Bytes that must be free for a new segment. It must leave space for a snapshot, because without a snapshot no
    /// segment can be freed.
    pub(crate) fn space_for_segment(&self) -> u64 {
        self.space_for(self.identity.geometry.segment_size())
    }

    fn space_for(&self, bytes: u64) -> u64 {
        bytes
            + self.identity.geometry.segment_size().min(MARGIN_BYTES)
            + self.kept_free.load(Ordering::Relaxed)
    }

    fn check_space(&self, bytes: u64) -> io::Result<()> {
        let free = self.medium.free_space()?;
        let wanted = self.space_for(bytes);
        if free >= wanted {
            return Ok(());
        }
        let why = format!("a new segment and a snapshot need {wanted} bytes, but only {free} are free");
        Err(io::Error::new(io::ErrorKind::StorageFull, why))
    }

    /// Sets how many bytes new segments leave free for the next snapshot.
    pub(crate) fn keep_free(&self, bytes: u64) {
        self.kept_free.store(bytes, Ordering::Relaxed);
    }

    /// Takes a segment out of use: its file becomes a spare, or is removed if there are enough spares or too
    /// little space.
    pub(crate) fn retire(&self, number: u64) -> io::Result<Vec<RemovedFile>> {
        let mut table = self.table();
        if table.live.remove(&number).is_none() && !table.leftover.remove(&number) {
            return Ok(Vec::new());
        }
        drop(table);
        // On a nearly full disk, the flush needs this space to empty the next segment.
        let is_nearly_full = self.medium.free_space().is_ok_and(|free| free < self.space_for_segment());
        let most = if is_nearly_full { 0 } else { self.most_spares() };
        let mut table = self.table();
        // A file with holes has lost its space, and would be fragmented if it were filled again.
        let has_holes = table.companions.contains(&Companion::Holes(number));
        for companion in [Companion::Index(number), Companion::Holes(number)] {
            if table.companions.remove(&companion) {
                table.orphans.insert(companion);
            }
        }
        let keep = !has_holes && table.spares.len() < most && table.spares.insert(number);
        drop(table);
        let mut removed = Vec::new();
        if keep {
            self.medium.rename(&segment_name(number), &spare_name(number))?;
        } else {
            removed.extend(self.medium.unlink(&segment_name(number))?);
        }
        removed.extend(self.trim_spares()?);
        self.medium.sync_names()?;
        self.remove_orphans()?;
        Ok(removed)
    }

    fn unlink_all(&self, names: impl Iterator<Item = String>) -> io::Result<Vec<RemovedFile>> {
        names.filter_map(|name| self.medium.unlink(&name).transpose()).collect()
    }

    /// Whether there are spares that a fuller disk would have no room for.
    pub(crate) fn has_extra_spares(&self) -> bool {
        self.table().spares.len() > *SPARES.start()
    }

    /// Removes the spares that exceed the limit, which falls as the log shrinks or the disk fills up.
    pub(crate) fn trim_spares(&self) -> io::Result<Vec<RemovedFile>> {
        if !self.has_extra_spares() {
            return Ok(Vec::new());
        }
        let most = self.most_spares();
        let mut table = self.table();
        let surplus: Vec<u64> = table.spares.iter().skip(most).copied().collect();
        table.spares.retain(|spare| !surplus.contains(spare));
        drop(table);
        self.unlink_all(surplus.into_iter().map(spare_name))
    }

    /// Removes one spare. Returns false if there is none.
    pub(crate) fn remove_spare(&self) -> io::Result<bool> {
        let Some(spare) = self.table().spares.pop_last() else { return Ok(false) };
        self.medium.remove(&spare_name(spare))?;
        self.medium.sync_names().map(|()| true)
    }

    pub(crate) fn has_spare_below(&self, below: u64) -> bool {
        self.table().spares.first().is_some_and(|spare| *spare < below)
    }

    /// Whether the file of a segment may have been a segment with a number below this one.
    pub(crate) fn may_have_been_below(&self, number: u64, below: u64) -> bool {
        self.table().former.get(&number).is_none_or(|former| former.is_some_and(|former| former < below))
    }

    /// Removes the spares that were segments below this number, and the segment files after the end of the log.
    pub(crate) fn remove_unused(&self, below: u64) -> io::Result<Vec<RemovedFile>> {
        let mut table = self.table();
        let newer = table.spares.split_off(&below);
        let spares = std::mem::replace(&mut table.spares, newer).into_iter().map(spare_name);
        let names = spares.chain(std::mem::take(&mut table.leftover).into_iter().map(segment_name));
        drop(table);
        let removed = self.unlink_all(names)?;
        self.medium.sync_names().map(|()| removed)
    }

    fn most_spares(&self) -> usize {
        let by_size =
            if self.has_room_for_spares() { self.table().live.len() / SEGMENTS_PER_SPARE } else { 0 };
        by_size.clamp(*SPARES.start(), *SPARES.end())
    }

    /// Whether the medium is a disk with several times the space that all spares would take.
    fn has_room_for_spares(&self) -> bool {
        let wanted = 8 * *SPARES.end() as u64 * self.identity.geometry.segment_size();
        self.is_disk() && self.medium.free_space().is_ok_and(|free| free >= wanted)
    }

    /// Segment files after the end of the log.
    pub(crate) fn leftover(&self) -> Vec<u64> {
        self.table().leftover.iter().copied().collect()
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::MemoryMedium;
    use ottla_disk_format::Geometry;

    fn files(medium: &MemoryMedium) -> SegmentFiles {
        let identity = Identity { log_id: 1, shard: 0, geometry: Geometry::new(64 << 10).unwrap() };
        let listing = Listing::of(medium.list().unwrap());
        SegmentFiles::new(Arc::new(medium.clone()), identity, &listing)
    }

    #[test]
    fn freed_segments_are_used_again_and_surplus_ones_go() {
        let medium = MemoryMedium::new();
        let files = files(&medium);
        for number in 0..4 {
            files.prepare(number, 1, 64 << 10).unwrap();
        }
        for number in 0..3 {
            files.retire(number).unwrap();
        }
        assert_eq!(files.segments(), [3]);
        let names = [segment_name(3), spare_name(0), spare_name(1)];
        assert_eq!(medium.list().unwrap(), names);
        files.prepare(4, 1, 64 << 10).unwrap();
        assert_eq!(medium.list().unwrap(), [segment_name(3), segment_name(4), spare_name(1)]);
        assert!(files.segment(0).is_err());
    }

    #[test]
    fn a_long_log_on_a_roomy_disk_keeps_more_spares_until_it_shrinks() {
        let folder = tempfile::tempdir().unwrap();
        let medium = Arc::new(crate::DiskMedium::open(folder.path()).unwrap());
        let files = SegmentFiles { medium: medium.clone(), ..files(&MemoryMedium::new()) };
        let spares = || Listing::of(medium.list().unwrap()).spares.len();
        (0..40).for_each(|number| assert!(files.prepare(number, 1, 64 << 10).is_ok()));
        (0..10).for_each(|number| drop(files.retire(number).unwrap()));
        assert_eq!(spares(), 30 / SEGMENTS_PER_SPARE);
        (10..39).for_each(|number| drop(files.retire(number).unwrap()));
        assert_eq!(spares(), 2);
    }

    #[test]
    fn a_spare_is_no_space_on_a_full_disk_that_copies_on_write() {
        for copies_on_write in [false, true] {
            let files =
                SegmentFiles { copies_on_write, ..files(&MemoryMedium::new().with_capacity(1 << 20)) };
            files.prepare(0, 1, 64 << 10).unwrap();
            files.retire(0).unwrap();
            files.keep_free(1 << 20);
            let refusal = files.prepare(1, 1, 64 << 10).err().map(|error| error.kind());
            assert_eq!(refusal, copies_on_write.then_some(io::ErrorKind::StorageFull));
        }
    }

    #[test]
    fn a_segment_that_could_not_grow_resumes_with_the_space_that_it_has() {
        let medium = crate::testing::FaultMedium::new(1);
        let identity = Identity { log_id: 1, shard: 0, geometry: Geometry::new(128 << 20).unwrap() };
        let files = SegmentFiles::new(Arc::new(medium.clone()), identity, &Listing::default());
        files.prepare(0, 1, MIN_ALLOCATION_BYTES).unwrap();
        medium.set_spare(0);
        assert_eq!(files.resume(0, MIN_ALLOCATION_BYTES / 4 * 3), MIN_ALLOCATION_BYTES);
    }

    #[test]
    fn handles_are_bounded() {
        let medium = MemoryMedium::new();
        let files = files(&medium);
        for number in 0..300 {
            files.prepare(number, 1, 64 << 10).unwrap();
        }
        for number in 0..300 {
            files.segment(number).unwrap();
        }
        let open = files.table().live.values().filter(|slot| slot.is_some()).count();
        assert_eq!(open, MAX_OPEN_HANDLES);
        files.segment(0).unwrap();
        assert!([0, 299].iter().all(|number| files.table().live[number].is_some()));
    }
}
