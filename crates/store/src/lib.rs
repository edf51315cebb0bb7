//! The log of a shard: appends, group commit, recovery, snapshots, runs, reads. It executes the plans of
//! ottla-disk-format.
//! It must not know what a record means, who waits for it, or what Kafka is.
//!
//! ```text
//!   host thread ──append──▶ open group ──kick──▶ writer thread ──seal, submit──▶ group store ──▶ on_durable(position)
//!                                                     ▲                              │ finished
//!                                                     └── takes what arrived ◀───────┘
//!   fill thread: the store's background work (next segment, zeros ahead of the writer), freeing of segments and runs
//!   ahead thread: reads ahead for sequential readers
//! ```
//! Two traits separate the log from its storage. The trait in [`group_store`] stores groups; the log, its writer and
//! its readers use only the trait. The trait in [`blob`] stores snapshots and runs. Both are implemented by files on a
//! [`Medium`] (a disk, memory, or memory with faults): `segments` and `blob/files.rs`. `remote` implements them for a
//! bucket. Recovery reads segment files and slots directly.
//!
//! A module uses only modules that come before it in the order that xtask/tidy.toml declares.
//!
//! A failed write or sync ends the log: nothing is retried, later appends are refused, and the host ends the process.
#![forbid(unsafe_code)]

mod access_counts;
mod adopted;
mod backup;
mod backup_end;
mod blob;
mod buffer;
mod closed_end;
mod disk_budget;
mod download_pool;
mod error;
mod free;
mod group_store;
mod history;
mod history_reader;
mod import;
pub mod inspect;
mod log;
mod log_core;
mod medium;
mod names;
mod options;
mod origin;
mod prefetch;
mod range_cache;
mod read_ahead;
mod reader;
mod recent;
mod recovery;
mod remote;
mod restore;
mod runs;
mod segment_files;
mod segments;
mod snapshot;
mod space_reserve;
pub mod stalls;
mod stats;
#[cfg(any(test, feature = "test-doubles"))]
pub mod testing;
mod wal;

pub use adopted::{AdoptedSegments, DeadStretches, SweepOutcome};
pub use backup::{back_up, has_backup_end, record_backup_end};
pub use buffer::JobMemory;
pub use disk_budget::DiskBudget;
pub use error::{AppendError, LogFailure, OpenError, SnapshotFailure};
pub use group_store::SpaceLevel;
pub use history_reader::{HistoryReader, NeededStorage, UnfinishedCopy};
pub use import::BucketImport;
pub use log::{EntryRange, Log};
pub use log_core::{Assembler, CallerWriter, Kick};
#[cfg(unix)]
pub use medium::DiskMedium;
pub use medium::{FreeingPermit, Medium, MediumFile, MemoryMedium, ReadMode, RemovedFile};
pub use options::{BucketOptions, Callbacks, Durability, Location, Options};
pub use origin::{Origin, OriginMarks, mark_as_backup, mark_as_copy, promote};
pub use ottla_bucket::ClockSkew;
pub use ottla_disk_format::data_object::CAPACITY as OBJECT_CAPACITY;
pub use ottla_disk_format::history::Checkpoint;
pub use ottla_disk_format::record::{decode as decode_record, encode as encode_record};
pub use ottla_disk_format::run::{BatchHead, CutBatch, PartCutter};
pub use ottla_disk_format::segment_search::SegmentContents;
pub use ottla_disk_format::slots::{Excerpt, Timing};
pub use prefetch::{Prefetch, Urgency, WantedRead};
pub use range_cache::ReadCacheStats;
pub use reader::LogReader;
pub use recent::MemoryReservation;
pub use recovery::{
    FollowStep, LogFollower, OpenLog, RecoveryReport, ReplayItem, StoppedLog, TornGroup,
    check_archive_is_idle,
};
pub use remote::{
    CopyBacklog, DataObjects, NextSlot, NodeKeys, NoticeId, Noticeboard, WriteWaiter, check_home,
    declare_moved,
};
pub use restore::Restore;
pub use runs::{
    PartBatch, PartEnd, PartReport, PartScan, PartSlice, PartsScan, ReadRange, RunError, RunSummary,
    RunWriter, Runs,
};
pub use snapshot::{SnapshotWriter, Snapshotter};
pub use space_reserve::ReserveLoan;
pub use stats::{DURATIONS, Histogram, HistogramView, LogStats};
pub use wal::{
    LogSource, NO_BUNDLES, RemainingLog, WalAccess, WalRecovery, add_wal, attach_wal, has_wal, recover_wal,
    remaining_log, remove_wal,
};
