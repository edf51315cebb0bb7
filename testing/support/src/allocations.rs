//! Counts the heap memory of each thread, for tests of memory bounds.
//!
//! A test binary that uses the measurements must install [`CountingAllocator`] as its global allocator.

use std::alloc::{GlobalAlloc, Layout, System};
use std::cell::Cell;
use std::hint::black_box;

/// What a typical allocator adds to each allocation, in bytes.
const OVERHEAD_BYTES: isize = 16;

thread_local! {
    static LIVE_BYTES: Cell<isize> = const { Cell::new(0) };
    static PEAK_BYTES: Cell<isize> = const { Cell::new(0) };
    static LIVE_ALLOCATIONS: Cell<isize> = const { Cell::new(0) };
}

/// The system's allocator, with counters for each thread.
pub struct CountingAllocator;

fn count(bytes: isize, allocations: isize) {
    LIVE_BYTES.set(LIVE_BYTES.get() + bytes);
    PEAK_BYTES.set(PEAK_BYTES.get().max(LIVE_BYTES.get()));
    LIVE_ALLOCATIONS.set(LIVE_ALLOCATIONS.get() + allocations);
}

// SAFETY: every call is passed unchanged to the system's allocator, and counting does not allocate.
unsafe impl GlobalAlloc for CountingAllocator {
    unsafe fn alloc(&self, layout: Layout) -> *mut u8 {
        count(layout.size().cast_signed(), 1);
        // SAFETY: the caller upholds the contract of `alloc`.
        unsafe { System.alloc(layout) }
    }

    unsafe fn dealloc(&self, pointer: *mut u8, layout: Layout) {
        count(-layout.size().cast_signed(), -1);
        // SAFETY: the caller upholds the contract of `dealloc`.
        unsafe { System.dealloc(pointer, layout) }
    }

    unsafe fn realloc(&self, pointer: *mut u8, layout: Layout, size: usize) -> *mut u8 {
        count(size.cast_signed() - layout.size().cast_signed(), 0);
        // SAFETY: the caller upholds the contract of `realloc`.
        unsafe { System.realloc(pointer, layout, size) }
    }
}

/// Without the allocator every measurement would be zero, and every bound would hold.
fn assert_installed() {
    let before = LIVE_ALLOCATIONS.get();
    let _probe = black_box(Box::new(0_u8));
    assert!(LIVE_ALLOCATIONS.get() > before, "CountingAllocator is not the global allocator");
}

/// Measures the greatest growth of this thread's memory. Measurements may be nested.
pub struct Growth {
    before: isize,
    outer_peak: isize,
}

impl Growth {
    /// Starts a measurement.
    pub fn start() -> Growth {
        assert_installed();
        Growth { before: LIVE_BYTES.get(), outer_peak: PEAK_BYTES.replace(LIVE_BYTES.get()) }
    }

    /// Ends the measurement.
    pub fn bytes(self) -> usize {
        let peak = PEAK_BYTES.replace(PEAK_BYTES.get().max(self.outer_peak));
        (peak - self.before).unsigned_abs()
    }
}

/// The most bytes allocated at any moment of `work` beyond those before it, and the result of `work`.
pub fn peak_of<T>(work: impl FnOnce() -> T) -> (usize, T) {
    let growth = Growth::start();
    let result = work();
    (growth.bytes(), result)
}

/// The result of `work`, and the bytes that it allocated and did not free, including an allocator's overhead.
pub fn retained_by<T>(work: impl FnOnce() -> T) -> (T, usize) {
    assert_installed();
    let held = || LIVE_BYTES.get() + LIVE_ALLOCATIONS.get() * OVERHEAD_BYTES;
    let before = held();
    let result = work();
    (result, (held() - before).max(0).cast_unsigned())
}
