//! A medium that counts the bytes read through it.

use ottla_store::{DiskMedium, Medium, MediumFile};
use std::io;
use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering};

/// Wraps a medium or one of its files.
pub(crate) struct ReadCounter<T> {
    pub(crate) inner: T,
    pub(crate) bytes_read: Arc<AtomicU64>,
}

impl Medium for ReadCounter<DiskMedium> {
    fn open(&self, name: &str) -> io::Result<Arc<dyn MediumFile>> {
        Ok(Arc::new(ReadCounter { inner: self.inner.open(name)?, bytes_read: Arc::clone(&self.bytes_read) }))
    }

    fn list(&self) -> io::Result<Vec<String>> {
        self.inner.list()
    }

    fn create(&self, name: &str) -> io::Result<Arc<dyn MediumFile>> {
        self.inner.create(name)
    }

    fn rename(&self, from: &str, to: &str) -> io::Result<()> {
        self.inner.rename(from, to)
    }

    fn remove(&self, name: &str) -> io::Result<()> {
        self.inner.remove(name)
    }

    fn sync_names(&self) -> io::Result<()> {
        self.inner.sync_names()
    }

    fn free_space(&self) -> io::Result<u64> {
        self.inner.free_space()
    }

    fn describe(&self) -> String {
        self.inner.describe()
    }
}

impl MediumFile for ReadCounter<Arc<dyn MediumFile>> {
    fn read_at(&self, buf: &mut [u8], offset: u64) -> io::Result<usize> {
        let read = self.inner.read_at(buf, offset)?;
        self.bytes_read.fetch_add(read as u64, Ordering::Relaxed);
        Ok(read)
    }

    fn write_at(&self, buf: &[u8], offset: u64) -> io::Result<()> {
        self.inner.write_at(buf, offset)
    }

    fn sync(&self) -> io::Result<()> {
        self.inner.sync()
    }

    fn size(&self) -> io::Result<u64> {
        self.inner.size()
    }

    fn allocate(&self, len: u64) -> io::Result<()> {
        self.inner.allocate(len)
    }
}
