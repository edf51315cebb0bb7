//! Memory for direct I/O. It lies in huge pages, like Ottla's, so that a limit does not depend on how fragmented the
//! machine's memory is.

use memmap2::MmapMut;
use std::ops::{Deref, DerefMut};

const HUGE_PAGE: usize = 2 << 20;

/// Bytes that begin at a huge page.
pub(crate) struct DiskMemory {
    map: MmapMut,
    start: usize,
    len: usize,
}

impl DiskMemory {
    pub(crate) fn new(len: usize) -> std::io::Result<DiskMemory> {
        let map = MmapMut::map_anon(len.next_multiple_of(HUGE_PAGE) + HUGE_PAGE)?;
        // Without transparent huge pages, the mapping has ordinary ones.
        let _ = map.advise(memmap2::Advice::HugePage);
        let mut memory = DiskMemory { start: map.as_ptr().align_offset(HUGE_PAGE), map, len };
        // Every page is there before the clock starts.
        memory.fill(7);
        Ok(memory)
    }
}

impl Deref for DiskMemory {
    type Target = [u8];

    fn deref(&self) -> &[u8] {
        self.map.get(self.start..self.start + self.len).unwrap_or_default()
    }
}

impl DerefMut for DiskMemory {
    fn deref_mut(&mut self) -> &mut [u8] {
        self.map.get_mut(self.start..self.start + self.len).unwrap_or_default()
    }
}
