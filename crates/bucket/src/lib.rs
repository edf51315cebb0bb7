//! The requests that Ottla sends to an object store, and the probe that a store has to pass.
//! It must not know what the objects contain.
//!
//! A [`Bucket`] makes one attempt for each call, and blocks the calling thread. A [`Client`] repeats attempts and runs
//! them in parallel. The rules (C-…) are listed in docs/evidence/rules.md.
#![forbid(unsafe_code)]

mod bucket;
mod client;
mod clock;
#[cfg(feature = "s3")]
mod cloud;
#[cfg(any(test, feature = "s3", feature = "test-doubles"))]
mod dates;
#[cfg(feature = "s3")]
mod hedging;
mod listing;
mod lost_writes;
#[cfg(any(test, feature = "test-doubles"))]
mod memory;
mod probe;
mod scratch;
mod service;
mod speed;
mod wal;

pub use bucket::{Bucket, Creation, Object, ObjectRead, Page, Properties, Undeleted, Upload};
pub use client::{Backoff, Client};
pub use clock::{Clock, ClockSkew, SystemClock};
#[cfg(feature = "s3")]
pub use cloud::open;
pub use listing::PagedListing;
pub use lost_writes::LostWrites;
#[cfg(any(test, feature = "test-doubles"))]
pub use memory::{Flaw, MemoryBucket};
pub use probe::{Probe, ProbeError, ProbeReport, ProbeStep};
pub use speed::Speed;
#[cfg(any(test, feature = "test-doubles"))]
pub use wal::MemoryDatabase;
#[cfg(feature = "postgres")]
pub use wal::PostgresWal;
pub use wal::{BucketWal, SplitBucket, WalKind, WalOutage, WalStore};
