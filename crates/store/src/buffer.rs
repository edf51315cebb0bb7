//! Large buffers aligned to 4 KiB, as O_DIRECT requires. They are pooled, because newly allocated memory costs a page
//! fault every 4 KiB.
//!
//! The largest ones lie in huge pages. Direct I/O hands the device one segment for each run of contiguous physical
//! memory: up to 256 for a MiB of ordinary pages, and one for a huge page (decision 25).

use bytes::Bytes;
use memmap2::MmapMut;
use ottla_disk_format::{BLOCK, align_up};
use ottla_sync::{Mutex, MutexGuard};
use std::sync::Arc;
use std::sync::atomic::{AtomicUsize, Ordering::Relaxed};

const ALIGN: usize = BLOCK as usize;
/// The smallest capacity of a buffer, in bytes.
const SMALLEST: usize = 64 << 10;
/// Bytes of a huge page.
const HUGE_PAGE: usize = 2 << 20;
/// Only buffers of more bytes are worth a huge page.
const WORTH_HUGE_PAGE: usize = 768 << 10;

/// Rounds up to a power of two or to the middle between two of them, so that a returned buffer fits later requests of a
/// similar size.
fn size_class(capacity: usize) -> usize {
    let power = capacity.max(SMALLEST).next_power_of_two();
    let half_step = power / 4 * 3;
    if (SMALLEST..=half_step).contains(&capacity) { half_step } else { power }
}

/// Aligned memory, zero at first. It is never reallocated, so that its start stays aligned.
#[derive(Debug, Default)]
struct Memory {
    allocation: Allocation,
    /// The aligned part of the allocation.
    start: usize,
    capacity: usize,
}

#[derive(Debug)]
enum Allocation {
    Heap(Vec<u8>),
    Mapped(MmapMut),
    Huge(MmapMut),
}

impl Default for Allocation {
    fn default() -> Allocation {
        Allocation::Heap(Vec::new())
    }
}

impl Memory {
    /// Large memory bypasses the allocator. Once glibc has freed a large block, each of its arenas keeps up to twice
    /// that size unused, and the threads of jobs visit all arenas in turn.
    fn in_ordinary_pages(capacity: usize) -> Memory {
        if capacity >= HUGE_PAGE
            && let Ok(map) = MmapMut::map_anon(capacity)
        {
            return Memory { allocation: Allocation::Mapped(map), start: 0, capacity };
        }
        let bytes = vec![0; capacity + ALIGN];
        let start = bytes.as_ptr().align_offset(ALIGN).min(ALIGN);
        Memory { allocation: Allocation::Heap(bytes), start, capacity }
    }

    /// `capacity` is a multiple of a huge page. None if the system refuses the mapping.
    fn in_huge_pages(capacity: usize) -> Option<Memory> {
        // The bytes around the aligned part are never touched, and take no physical memory.
        let map = MmapMut::map_anon(capacity + HUGE_PAGE).ok()?;
        let start = map.as_ptr().align_offset(HUGE_PAGE).min(HUGE_PAGE);
        // A kernel without transparent huge pages refuses this, and the mapping has ordinary pages.
        #[cfg(target_os = "linux")]
        let _ = map.advise_range(memmap2::Advice::HugePage, start, capacity);
        Some(Memory { allocation: Allocation::Huge(map), start, capacity })
    }

    fn is_huge(&self) -> bool {
        matches!(self.allocation, Allocation::Huge(_))
    }

    fn bytes(&self) -> &[u8] {
        match &self.allocation {
            Allocation::Heap(bytes) => &bytes[self.start..],
            Allocation::Mapped(map) | Allocation::Huge(map) => &map[self.start..],
        }
    }

    fn bytes_mut(&mut self) -> &mut [u8] {
        match &mut self.allocation {
            Allocation::Heap(bytes) => &mut bytes[self.start..],
            Allocation::Mapped(map) | Allocation::Huge(map) => &mut map[self.start..],
        }
    }
}

/// Keeps returned memory for the next buffer, up to a limit.
#[derive(Debug)]
pub(crate) struct Pool {
    limit: usize,
    spare: Mutex<Vec<Memory>>,
    /// Bytes of huge pages that the pool may still map.
    huge_left: AtomicUsize,
}

impl Pool {
    /// A pool that keeps at most `limit` bytes of unused memory.
    pub(crate) fn new(limit: usize) -> Arc<Pool> {
        Pool::with_huge_pages(limit, 0)
    }

    /// The same, and large buffers lie in huge pages as long as those take at most `huge_bytes`, used or unused. Such a
    /// buffer may take 2.7 times the memory that was asked for.
    pub(crate) fn with_huge_pages(limit: usize, huge_bytes: usize) -> Arc<Pool> {
        Arc::new(Pool { limit, spare: Mutex::new(Vec::new()), huge_left: AtomicUsize::new(huge_bytes) })
    }

    /// An empty buffer with capacity for at least `capacity` bytes.
    pub(crate) fn take(self: &Arc<Pool>, capacity: usize) -> Buffer {
        let memory = self.huge_memory(capacity).unwrap_or_else(|| {
            let capacity = size_class(capacity);
            self.reuse(capacity).unwrap_or_else(|| Memory::in_ordinary_pages(capacity))
        });
        Buffer { pool: Arc::clone(self), memory, len: 0 }
    }

    fn huge_memory(&self, capacity: usize) -> Option<Memory> {
        let capacity = (capacity > WORTH_HUGE_PAGE).then(|| capacity.next_multiple_of(HUGE_PAGE))?;
        self.reuse(capacity).or_else(|| {
            self.huge_left.try_update(Relaxed, Relaxed, |left| left.checked_sub(capacity)).ok()?;
            Memory::in_huge_pages(capacity).or_else(|| {
                self.huge_left.fetch_add(capacity, Relaxed);
                None
            })
        })
    }

    fn spare(&self) -> MutexGuard<'_, Vec<Memory>> {
        self.spare.lock()
    }

    fn reuse(&self, capacity: usize) -> Option<Memory> {
        let mut spare = self.spare();
        let found = spare.iter().rposition(|memory| memory.capacity == capacity)?;
        Some(spare.remove(found))
    }

    /// Keeps the memory, and frees what has been unused for longest until the limit holds. So sizes that are no longer
    /// asked for do not keep their place.
    fn put_back(&self, memory: Memory) {
        let mut spare = self.spare();
        let freed = if memory.capacity > self.limit {
            vec![memory]
        } else {
            spare.push(memory);
            let mut kept: usize = spare.iter().map(|memory| memory.capacity).sum();
            let is_surplus = |memory: &mut Memory| {
                let is_surplus = kept > self.limit;
                kept -= if is_surplus { memory.capacity } else { 0 };
                is_surplus
            };
            spare.extract_if(.., is_surplus).collect()
        };
        drop(spare);
        for memory in freed.into_iter().filter(Memory::is_huge) {
            self.huge_left.fetch_add(memory.capacity, Relaxed);
        }
    }
}

/// A buffer aligned to 4 KiB. Dropping it returns its memory to the pool.
#[derive(Debug)]
pub(crate) struct Buffer {
    pool: Arc<Pool>,
    memory: Memory,
    len: usize,
}

impl Buffer {
    pub(crate) fn len(&self) -> usize {
        self.len
    }

    pub(crate) fn capacity(&self) -> usize {
        self.memory.capacity
    }

    /// Appends `bytes`.
    pub(crate) fn write(&mut self, bytes: &[u8]) {
        let end = self.len + bytes.len();
        self.reserve(end);
        self.memory.bytes_mut()[self.len..end].copy_from_slice(bytes);
        self.len = end;
    }

    /// Sets the length; bytes that are new are zero.
    pub(crate) fn resize(&mut self, len: usize) {
        self.reserve(len);
        if len > self.len {
            self.memory.bytes_mut()[self.len..len].fill(0);
        }
        self.len = len;
    }

    /// Sets the length. The content is undefined until a read has overwritten it.
    pub(crate) fn resize_for_read(&mut self, len: usize) {
        if len > self.capacity() {
            self.len = 0;
            self.reserve(len);
        }
        self.len = len;
    }

    /// Pads with zeros to a whole number of blocks.
    pub(crate) fn pad(&mut self) {
        self.resize(align_up(self.len as u64) as usize);
    }

    /// Calls `read` with the content. A large buffer is copied only if `read` keeps a part of it.
    pub(crate) fn lend<T>(&mut self, read: impl FnOnce(&Bytes) -> T) -> T {
        if self.len <= SMALLEST {
            return read(&Bytes::copy_from_slice(self.as_ref()));
        }
        let empty = Buffer { pool: Arc::clone(&self.pool), memory: Memory::default(), len: 0 };
        let shared = Arc::new(std::mem::replace(self, empty));
        let result = read(&Bytes::from_owner(SharedBuffer(Arc::clone(&shared))));
        match Arc::try_unwrap(shared) {
            Ok(buffer) => *self = buffer,
            Err(shared) => self.write(Buffer::as_ref(&shared)),
        }
        result
    }

    /// Makes room for `capacity` bytes in all.
    pub(crate) fn reserve(&mut self, capacity: usize) {
        if capacity <= self.capacity() {
            return;
        }
        let mut larger = self.pool.take(capacity);
        larger.memory.bytes_mut()[..self.len].copy_from_slice(self.as_ref());
        larger.len = self.len;
        std::mem::swap(self, &mut larger);
    }
}

impl AsRef<[u8]> for Buffer {
    fn as_ref(&self) -> &[u8] {
        &self.memory.bytes()[..self.len]
    }
}

impl AsMut<[u8]> for Buffer {
    fn as_mut(&mut self) -> &mut [u8] {
        &mut self.memory.bytes_mut()[..self.len]
    }
}

impl Drop for Buffer {
    fn drop(&mut self) {
        if self.capacity() > 0 {
            self.pool.put_back(std::mem::take(&mut self.memory));
        }
    }
}

struct SharedBuffer(Arc<Buffer>);

impl AsRef<[u8]> for SharedBuffer {
    fn as_ref(&self) -> &[u8] {
        Buffer::as_ref(&self.0)
    }
}

/// Zeroed memory for a job. If it is large, it lies in huge pages and so causes few page faults.
#[derive(Debug, Default)]
pub struct JobMemory(Memory);

impl JobMemory {
    /// At least `len` bytes.
    pub fn new(len: usize) -> JobMemory {
        let huge = (len >= 4 * HUGE_PAGE).then(|| Memory::in_huge_pages(len.next_multiple_of(HUGE_PAGE)));
        JobMemory(huge.flatten().unwrap_or_else(|| Memory::in_ordinary_pages(len)))
    }
}

impl std::ops::Deref for JobMemory {
    type Target = [u8];

    fn deref(&self) -> &[u8] {
        &self.0.bytes()[..self.0.capacity]
    }
}

impl std::ops::DerefMut for JobMemory {
    fn deref_mut(&mut self) -> &mut [u8] {
        let len = self.0.capacity;
        &mut self.0.bytes_mut()[..len]
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn starts_on_a_boundary_and_keeps_its_bytes_when_it_grows() {
        let pool = Pool::new(1 << 20);
        let mut buffer = pool.take(10);
        let mut expected = Vec::new();
        for round in 0..40u8 {
            buffer.write(&[round; 7001]);
            expected.extend([round; 7001]);
            assert_eq!(buffer.as_ref().as_ptr().align_offset(ALIGN), 0);
        }
        assert_eq!(buffer.as_ref(), expected);
        buffer.pad();
        assert_eq!(buffer.len() % ALIGN, 0);
        assert!(buffer.as_ref()[expected.len()..].iter().all(|byte| *byte == 0));
    }

    #[test]
    fn memory_is_used_again_and_padding_is_clean() {
        let pool = Pool::new(1 << 20);
        let mut first = pool.take(1);
        first.write(&[0xff; 5000]);
        drop(first);
        let mut second = pool.take(1);
        assert!(pool.spare.lock().is_empty());
        second.write(&[1]);
        second.pad();
        assert_eq!(second.as_ref()[1..], [0; 4095]);
    }

    #[test]
    fn a_lent_buffer_is_copied_only_if_the_borrower_keeps_it() {
        let mut buffer = Pool::new(1 << 20).take(0);
        buffer.write(&vec![7; 100_000]);
        let address = buffer.as_ref().as_ptr();
        assert_eq!(buffer.lend(|bytes| bytes.as_ptr()), address);
        assert_eq!(buffer.as_ref().as_ptr(), address);
        let kept = buffer.lend(Bytes::clone);
        assert!(buffer.as_ref() == kept);
        buffer.as_mut().fill(0);
        assert!(kept == vec![7; 100_000]);
    }

    #[test]
    fn sizes_come_in_classes() {
        let kib = |size: usize| size_class(size << 10) >> 10;
        assert_eq!([0, 1, 64, 65, 96, 97, 1025].map(kib), [64, 64, 64, 96, 96, 128, 1536]);
    }

    #[test]
    fn no_more_is_kept_than_allowed() {
        let pool = Pool::new(100 << 10);
        let buffers = [pool.take(1), pool.take(1), pool.take(1)];
        drop(buffers);
        assert_eq!(pool.spare.lock().len(), 1);
    }

    #[test]
    fn the_memory_that_was_unused_for_longest_is_freed_first() {
        let pool = Pool::new(200 << 10);
        drop([64, 96, 96, 256].map(|kib| pool.take(kib << 10)));
        let kept: Vec<usize> = pool.spare().iter().map(|memory| memory.capacity >> 10).collect();
        assert_eq!(kept, [96, 96]);
    }

    #[test]
    fn a_buffer_grows_into_huge_pages() {
        let mut buffer = Pool::with_huge_pages(0, 8 << 20).take(WORTH_HUGE_PAGE);
        buffer.write(&vec![7; WORTH_HUGE_PAGE]);
        assert!(!buffer.memory.is_huge());
        buffer.write(&[7]);
        assert!(buffer.memory.is_huge());
        assert_eq!((buffer.capacity(), buffer.as_ref().as_ptr().align_offset(HUGE_PAGE)), (HUGE_PAGE, 0));
        assert!(buffer.as_ref() == vec![7; WORTH_HUGE_PAGE + 1]);
    }

    #[test]
    fn huge_pages_are_bounded_and_count_again_once_they_are_freed() {
        let pool = Pool::with_huge_pages(HUGE_PAGE, 2 * HUGE_PAGE);
        for _ in 0..3 {
            let buffers = [0; 3].map(|_| pool.take(1 << 20));
            assert_eq!(buffers.each_ref().map(|buffer| buffer.memory.is_huge()), [true, true, false]);
        }
    }
}
