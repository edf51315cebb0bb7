//! The WAL: a second, fast store for the slots of the log. It is a database, or another bucket.
//!
//! ```text
//!   SplitBucket ──log/…──▶ DatabaseBucket ──▶ Database: PostgreSQL, or one in memory with faults
//!        │          └────▶ a folder of a fast bucket
//!        └──all other keys──▶ the bucket
//! ```
//! docs/internals/wal.md explains why a database can stand in for a bucket.

#[cfg(any(test, feature = "postgres", feature = "test-doubles"))]
mod database;
#[cfg(any(test, feature = "postgres", feature = "test-doubles"))]
mod database_bucket;
mod folders;
#[cfg(any(test, feature = "test-doubles"))]
mod memory_database;
mod outage;
#[cfg(feature = "postgres")]
mod postgres;
mod split;
mod url;

pub use folders::BucketWal;
#[cfg(any(test, feature = "test-doubles"))]
pub use memory_database::MemoryDatabase;
pub use outage::WalOutage;
#[cfg(feature = "postgres")]
pub use postgres::PostgresWal;
pub use split::SplitBucket;
pub use url::WalKind;

use crate::bucket::Bucket;
use std::io;
use std::sync::Arc;

/// A store with a namespace for the slots of each cluster. Each call makes one attempt, and may be repeated.
pub trait WalStore: std::fmt::Debug + Send + Sync {
    /// For messages. It has no password.
    fn url(&self) -> &str;
    /// Makes a namespace, and notes in it the URL of the bucket that it belongs to.
    fn create(&self, id: u64, owner: &str) -> io::Result<()>;
    /// The owner of a namespace. None if there is no such namespace.
    fn owner(&self, id: u64) -> io::Result<Option<String>>;
    /// The objects of a namespace. Sends no request.
    fn open(&self, id: u64) -> Arc<dyn Bucket>;
    /// Ends a namespace. No key that has an object becomes free for a process that still uses it.
    fn remove(&self, id: u64) -> io::Result<()>;
}
