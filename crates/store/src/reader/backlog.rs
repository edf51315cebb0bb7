//! The reader's access to the cache for backlogs in a bucket.

use super::LogReader;
use crate::prefetch::{Prefetch, Urgency, WantedRead, remote_range};
use crate::range_cache::{File, ReadCacheStats};
use bytes::Bytes;
use ottla_types::debug_check;
use ottla_types::record::StoredBatch;

impl LogReader {
    /// The capacity of the cache; zero without a bucket.
    pub fn read_cache_bytes(&self) -> u64 {
        if self.has_bucket() { self.core.options.read_cache } else { 0 }
    }

    /// The figures of the cache; none without a bucket.
    pub fn read_cache_stats(&self) -> Option<ReadCacheStats> {
        self.has_bucket().then(|| self.core.runs.cache.lock().stats)
    }

    /// Whether a batch is in the bucket, and too old for the caches of the newest data.
    pub fn is_remote(&self, batch: &StoredBatch) -> bool {
        remote_range(&self.core, batch).is_some()
    }

    /// Starts to download what a reader of a bucket will read in this order. Blocks only in a log without threads.
    pub fn prefetch(&self, wanted: &[WantedRead], urgency: Urgency) -> Prefetch {
        debug_check!(self.has_bucket() && urgency.now <= urgency.soon);
        Prefetch::start(&self.core, wanted, urgency)
    }

    /// A batch that was downloaded ahead, as clients see it. Never blocks.
    pub fn prefetched(&self, batch: &StoredBatch, leader_epoch: i32) -> Option<Bytes> {
        let (file, range) = remote_range(&self.core, batch)?;
        let bytes = self.core.runs.cache.get(file, range)?;
        match file {
            File::Object(_) => self.objects.as_ref()?.complete_one(batch, &bytes, leader_epoch),
            File::Segment(_) | File::Run(_) => Some(Bytes::copy_from_slice(&bytes)),
        }
    }
}
