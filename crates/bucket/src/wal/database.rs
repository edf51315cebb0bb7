//! The interface of a database with a primary and standbys.

use crate::bucket::{Creation, Object, ObjectRead};
use bytes::Bytes;
use ottla_postgres::Commit;
use std::io;

/// One server from its start to its stop.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) struct ServerId(pub(super) i64);

/// Whether a read waits for the standbys.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Barrier {
    /// The read may see rows that a failover takes back, or miss those of a newer primary.
    Without,
    /// The read also writes. A standby that has this write has all that the read has seen.
    With,
}

/// The rows of one namespace. A call has no effect on another server than the one that it names, and fails there.
pub(super) trait Database: std::fmt::Debug + Send + Sync {
    fn url(&self) -> &str;
    /// Fails if the settings of the primary can lose a commit.
    fn find_primary(&self) -> io::Result<ServerId>;
    fn insert(&self, server: ServerId, key: &str, bytes: &Bytes) -> io::Result<Commit<Creation>>;
    fn select(
        &self,
        server: ServerId,
        reads: &[ObjectRead],
        barrier: Barrier,
    ) -> io::Result<Commit<Vec<Option<Bytes>>>>;
    /// The rows whose keys sort after `after`, with a barrier.
    fn list(&self, server: ServerId, after: &str) -> io::Result<Commit<Vec<Object>>>;
    fn delete(&self, server: ServerId, keys: &[String]) -> io::Result<Commit<()>>;
    /// The highest key that was ever deleted, or the empty one.
    fn highest_deleted(&self, server: ServerId) -> io::Result<String>;
}
