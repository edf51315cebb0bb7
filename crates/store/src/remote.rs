//! The part of a log that is in a bucket: either the whole log, or the archive of a log on a disk.
//!
//! ```text
//!                    epoch: writes slots, knows which objects exist, deletes them
//!                      ├── slot_store   the group store of a leader
//!                      ├── bundler      copies the slots of a WAL, and checks the claim of the bucket
//!                      ├── archive      copies the groups of a disk
//!                      ├── backfill     the blobs of a disk that has got its archive later
//!                      ├── data_objects batches that bypass the log
//!                      └── blobs        snapshots and runs, in both cases
//! ```
//! The protocol is in [`ottla_disk_format::slots`]. These modules send its requests.

mod archive;
mod backfill;
mod blobs;
mod bundler;
mod bundles;
mod claims;
mod create_once;
mod data_objects;
mod deletions;
mod earlier_slots;
mod epoch;
mod gathering;
mod home;
mod identity;
mod node_keys;
mod noticeboard;
mod pacing;
mod reached;
mod requests;
mod scan;
mod slot_store;
mod slot_threads;
mod unbundled;

pub(crate) use archive::Archive;
pub(crate) use backfill::Backfill;
pub(crate) use blobs::{BucketBlobs, RunListing};
pub(crate) use bundler::Bundler;
pub(crate) use bundles::{bundle_stopped_log, bundled_end, list_bundles};
pub(crate) use claims::{check_claims, claim_bucket, delete_claims, list_claims, write_claim};
pub(crate) use create_once::create_or_read;
pub use data_objects::DataObjects;
pub(crate) use deletions::MAX_KEYS_PER_DELETE;
pub use epoch::NextSlot;
pub(crate) use epoch::{Epoch, RUNS_PER_EPOCH, WriteError};
pub use gathering::WriteWaiter;
pub(crate) use home::home_url;
pub use home::{check_home, declare_moved};
pub(crate) use identity::{BACKFILL_NONCE, BucketIdentity, IMPORT_SLOTS, Usage};
pub use node_keys::NodeKeys;
pub use noticeboard::{NoticeId, Noticeboard};
pub(crate) use reached::{note_reached, read_reached};
pub(crate) use requests::{execute, list_slots};
pub(crate) use slot_store::SlotStore;
pub use unbundled::CopyBacklog;

use std::sync::Arc;

/// How a log uses its bucket.
pub(crate) enum Remote {
    Log(Arc<SlotStore>),
    Archive(Archive),
}

impl Remote {
    pub(crate) fn epoch(&self) -> &Epoch {
        match self {
            Remote::Log(store) => &store.epoch,
            Remote::Archive(archive) => &archive.epoch,
        }
    }
}
