//! The log in a bucket: a sequence of slots, each an object that is created once. A slot holds groups, or the seal that
//! ends an epoch. The node that creates a seal leads the next epoch.
//!
//! ```text
//!   log/1.A/   groups ─ groups ─ seal(B)   groups: created late, never acknowledged, deleted by the next leader
//!                                  │
//!   log/2.B/                     groups ─ groups ─ (free)
//! ```
//! The state machines here send no request and read no clock. The broker, the simulator and the model checker
//! (tests/slots.rs) run the same code. docs/internals/bucket.md explains why the protocol is safe.

mod bundle;
mod excerpt;
mod fence;
mod follower;
mod inventory;
mod names;
mod seal;
mod timing;
mod writer;

pub use bundle::{BUNDLE_FOLDER, BundleName, decode_bundle, encode_bundle, next_bundle};
pub use excerpt::Excerpt;
pub use fence::{Fence, REACHED_FOLDER, WAL_KEY};
pub use follower::{Event, Follower, SlotError, groups_of};
pub use inventory::{Inventory, SlotObject};
pub use names::{Claim, LOG_FOLDER, SNAPSHOT_FOLDER, Slot};
pub use seal::{CLAIM_FOLDER, Seal};
pub use timing::{Lease, PutBudget, Timing};
pub use writer::{MAX_IN_FLIGHT, Request, Response, SlotWriter, WriteOutcome};
