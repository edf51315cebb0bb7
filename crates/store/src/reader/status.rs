//! The status of a log: its free space, its leadership, and how far its copies are behind.

use super::LogReader;
use crate::disk_budget::DiskBudget;
use crate::remote::CopyBacklog;
use crate::stats::LogStats;
use ottla_types::LogPosition;
use std::io;
use std::sync::Arc;

impl LogReader {
    /// Bytes that can still be written to the medium, as far as known. Makes a system call.
    pub fn free_space(&self) -> io::Result<u64> {
        // Space that a reserve has lent is not free for others.
        let lent = || self.core.reserves().map_or(0, |reserves| reserves.lent_bytes());
        let lent_before = lent();
        Ok(self.core.store.free_space()?.saturating_sub(lent_before.max(lent())))
    }

    /// The free bytes without which the log cannot grow by another segment.
    pub fn space_for_segment(&self) -> u64 {
        self.core.store.space_for_segment()
    }

    /// The bytes that [`LogReader::borrow_reserve`] would free.
    pub fn reserve_bytes(&self) -> u64 {
        self.core.reserves().map_or(0, |reserves| reserves.flush.held_bytes())
    }

    /// Bytes that fit on the medium, used or not, if that is known. Makes a system call.
    pub fn capacity(&self) -> io::Result<Option<u64>> {
        self.core.store.capacity()
    }

    /// The random number that identifies the data directory. It is never sent to clients.
    pub fn log_id(&self) -> u64 {
        self.core.identity.log_id
    }

    /// Whether the log has ended because another node took over its bucket (C-15).
    pub fn is_deposed(&self) -> bool {
        self.core.slot_store().is_some_and(|store| store.epoch.is_deposed())
    }

    /// Whether no other node can have led up to this moment (C-16). Always true without a bucket.
    pub fn holds_lease(&self) -> bool {
        self.core.slot_store().is_none_or(|store| store.holds_lease())
    }

    /// The requests to the bucket by their class; none without a bucket.
    pub fn bucket_requests(&self) -> impl Iterator<Item = (&'static str, u64)> {
        self.core.remote.iter().flat_map(|remote| remote.epoch().client.bucket.properties().requests)
    }

    /// The bytes that were `sent` to the bucket and `received` from it; none without a bucket.
    pub fn bucket_bytes(&self) -> impl Iterator<Item = (&'static str, u64)> {
        let properties = self.core.remote.iter().map(|remote| remote.epoch().client.bucket.properties());
        properties.flat_map(|counted| [("sent", counted.sent_bytes), ("received", counted.received_bytes)])
    }

    /// The requests that the bucket has throttled; none without a bucket.
    pub fn throttled_requests(&self) -> Option<u64> {
        Some(self.core.remote.as_ref()?.epoch().client.bucket.properties().throttled_requests)
    }

    /// The number of slots that this leader has written. `None` unless readers need one request per slot.
    pub fn written_slots(&self) -> Option<u64> {
        self.core.slot_store()?.written_slots()
    }

    /// The durable bytes of the log that its archive lacks; none without an archive.
    pub fn archive_lag(&self) -> Option<u64> {
        self.core.archive().map(|archive| self.core.durable().saturating_sub(archive.end()))
    }

    /// About how many bytes from before the archive it still lacks. It is 0 only if the archive is complete, and none
    /// without an archive.
    pub fn backfill_bytes(&self) -> Option<u64> {
        self.core.archive().map(|_| self.core.backfill_bytes())
    }

    /// The batches before this position must leave their segments, which the archive doesn't have.
    pub fn archive_start(&self) -> LogPosition {
        LogPosition(self.core.archive_start())
    }

    /// The end of the bucket's copy of a directory or of a WAL. `None` if the log has no such copy.
    pub fn copy_end(&self) -> Option<LogPosition> {
        let archived = self.core.archive().map(|archive| archive.end());
        archived.or_else(|| self.core.bundler().map(|bundler| bundler.end())).map(LogPosition)
    }

    /// Copies everything that is durable to the bucket now, and not at the next interval. It blocks.
    pub fn update_copy(&self) -> io::Result<()> {
        self.core.update_bucket().map_err(io::Error::other)
    }

    /// The durable log bytes that exist only in the WAL. `None` unless this node is a leader with a WAL.
    pub fn wal_lag(&self) -> Option<u64> {
        self.core.bundler().map(|bundler| self.core.durable().saturating_sub(bundler.end()))
    }

    /// How far the bucket's copy of the WAL is behind. `None` unless this node is a leader with a WAL and the bucket is
    /// working.
    pub fn wal_backlog(&self) -> Option<CopyBacklog> {
        self.core.bundler()?.backlog()
    }

    /// The number of released objects whose deletion has failed. `None` without a bucket.
    pub fn undeleted_objects(&self) -> Option<u64> {
        Some(self.core.remote.as_ref()?.epoch().deletions.failed_count())
    }

    /// The epoch in which this node began to lead or to follow the log in a bucket.
    pub fn first_epoch(&self) -> Option<u32> {
        Some(self.core.slot_store()?.epoch.first.claim.epoch)
    }

    /// How long the oldest write has been waiting for the WAL. `None` unless this node is a leader with a WAL.
    pub fn wal_stall(&self) -> Option<std::time::Duration> {
        self.core.bundler().and(self.core.slot_store()).map(|store| store.stall())
    }

    /// What the log leaves of its disk to background jobs. `None` if the runs are in a bucket.
    pub fn disk_budget(&self) -> Option<Arc<DiskBudget>> {
        self.core.disk_budget()
    }

    /// Statistics since the log was opened.
    pub fn stats(&self) -> &LogStats {
        &self.core.stats
    }
}
