//! The settings of a log, and the callbacks to its host.

use crate::LogFailure;
use crate::medium::Medium;
use ottla_bucket::Client;
use ottla_disk_format::slots::Timing;
use ottla_types::LogPosition;
use std::sync::Arc;
use std::time::Duration;

/// Where a log is stored.
#[derive(Clone)]
pub enum Location {
    /// In a folder.
    Folder(Arc<dyn Medium>),
    /// In a bucket. Opening it waits for as long as another node leads.
    Bucket(BucketOptions),
    /// In a folder that is copied to a bucket every second. Snapshots and runs are in the bucket only.
    Archived(Arc<dyn Medium>, BucketOptions),
}

impl From<Arc<dyn Medium>> for Location {
    fn from(medium: Arc<dyn Medium>) -> Location {
        Location::Folder(medium)
    }
}

impl<M: Medium> From<Arc<M>> for Location {
    fn from(medium: Arc<M>) -> Location {
        Location::Folder(medium)
    }
}

/// A bucket, and how a log uses it.
#[derive(Clone, Debug)]
pub struct BucketOptions {
    /// The bucket. It must have passed the probe (C-34).
    pub client: Client,
    /// A random number that no other opening of the log has.
    pub nonce: u64,
    /// How often an idle leader writes an empty group. Without that, any follower takes over from it.
    pub heartbeat: Option<Duration>,
    /// The rate of groups that overlap others although they are not full.
    pub puts_per_second: u32,
    /// That rate also holds for groups that a client waits for, and for a database.
    pub is_put_rate_strict: bool,
    /// How long an object remains after it was released.
    pub delete_delay: Duration,
    /// Bytes of the newest data objects that are kept in memory.
    pub cache_bytes: u64,
}

impl BucketOptions {
    /// The log in a bucket is deleted in units of this size. A batch may have half of it.
    pub const SEGMENT_SIZE: u64 = 32 << 20;

    /// The times of leases and takeovers.
    pub fn timing(&self) -> Timing {
        if self.client.bucket.has_database() { Timing::DATABASE } else { Timing::BUCKET }
    }

    /// Options for tests: no heartbeat, and no delay of deletions.
    pub fn new(client: Client, nonce: u64) -> BucketOptions {
        BucketOptions {
            client,
            nonce,
            heartbeat: None,
            puts_per_second: 10,
            is_put_rate_strict: false,
            delete_delay: Duration::ZERO,
            cache_bytes: 1 << 20,
        }
    }
}

/// When an append counts as durable.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub enum Durability {
    /// When the medium has synced it: one sync for each group.
    #[default]
    Sync,
    /// When it was handed to the operating system. It survives the end of the process, but not a power failure.
    Os,
}

/// Settings of a log.
#[derive(Clone, Copy, Debug)]
pub struct Options {
    /// The shard whose log this is.
    pub shard: u16,
    /// Bytes of a segment, a power of two from 64 KiB to 1 GiB. Fixed when the folder is made: later values are
    /// ignored.
    pub segment_size: u64,
    /// When an append counts as durable.
    pub durability: Durability,
    /// Bytes of recent groups that are kept in memory for readers.
    pub recent: usize,
    /// Bytes of a bucket that are downloaded ahead of readers, or kept for further ones.
    pub read_cache: u64,
    /// Bytes of unused buffers that are kept for the next write or read.
    pub spare_buffers: usize,
    /// Write zeros ahead of the writer, so that a sync needs no change of metadata. Useless in memory.
    pub zero_fill: bool,
    /// The log has threads of its own. Without them, work is only done in [`crate::Log::drive`].
    pub threads: bool,
    /// With threads: how many of them read ahead for consumers. Each adds two ranges to those that are kept.
    pub read_ahead_threads: usize,
    /// A command has opened the log without the settings of its broker. Nothing may expire or be rewritten then.
    pub is_offline: bool,
    /// The random number (log id) of a new folder, for reproducible runs; `None` for a random one.
    pub log_id: Option<u64>,
    /// The same for [`crate::OriginMarks::nonce`].
    pub copy_nonce: Option<u64>,
    /// A snapshot of the file system may have taken the log back since its last start, which nothing reveals.
    pub may_be_rolled_back: bool,
}

impl Options {
    /// Settings for a disk.
    pub fn disk() -> Options {
        Options {
            shard: 0,
            segment_size: 128 << 20,
            durability: Durability::Sync,
            recent: 48 << 20,
            read_cache: 256 << 20,
            spare_buffers: 32 << 20,
            zero_fill: true,
            threads: true,
            read_ahead_threads: 2,
            is_offline: false,
            log_id: None,
            copy_nonce: None,
            may_be_rolled_back: false,
        }
    }

    /// Settings for memory: small segments, and no second copy of what is in memory anyway.
    pub fn memory() -> Options {
        Options {
            segment_size: 4 << 20,
            recent: 0,
            read_ahead_threads: 1,
            zero_fill: false,
            ..Options::disk()
        }
    }
}

/// Functions that the log calls, from the writer thread or from [`crate::Log::drive`]. They must not block, and must
/// not call the log.
pub struct Callbacks {
    /// Every entry that ends at or before the position is durable.
    pub on_durable: Box<dyn Fn(LogPosition) + Send + Sync>,
    /// A write or sync failed: the log has ended, and the process should.
    pub on_failure: Box<dyn Fn(&LogFailure) + Send + Sync>,
}

impl Callbacks {
    /// Callbacks that do nothing.
    pub fn none() -> Callbacks {
        Callbacks { on_durable: Box::new(|_| {}), on_failure: Box::new(|_| {}) }
    }
}

impl std::fmt::Debug for Callbacks {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.debug_struct("Callbacks").finish_non_exhaustive()
    }
}
