//! Binds a bucket to its WAL (C-38), moves the slots of a stopped cluster between the two, and recovers from the
//! loss of a WAL.
//!
//! ```text
//!   namespace in the WAL ──▶ fence in the first free slot of the bucket ──▶ copy the slots ──▶ object `wal`
//! ```
//! A new cluster has no slot to copy. Its nodes compete for the first slot, so all get the same WAL, or none.

mod bundled_log;
mod moving;
mod recovering;
mod remaining;

pub use moving::{add_wal, remove_wal};
pub use recovering::{NO_BUNDLES, WalRecovery, recover_wal};
pub use remaining::{LogSource, RemainingLog, remaining_log};

use crate::error::OpenError;
use crate::remote::{create_or_read, home_url};
use ottla_bucket::{Client, SplitBucket, WalStore};
use ottla_disk_format::slots::{Fence, LOG_FOLDER, Slot, WAL_KEY};
use std::io;
use std::sync::Arc;

const HAS_NO_WAL: OpenError =
    OpenError::Refused("this cluster has no WAL: omit --wal, or stop all nodes and run `ottla wal add`");

/// What the caller of [`attach_wal`] does with the log.
#[derive(Clone, Copy, Debug)]
pub enum WalAccess {
    /// It changes nothing, so the bucket may be a copy.
    Read,
    /// It may write.
    Write {
        /// A random number, which names the namespace if the cluster is new.
        new_id: u64,
    },
}

/// The client for the log of a bucket, whose slots may lie in a WAL.
///
/// # Errors
/// A store fails, or `wal` is not that of the bucket.
pub fn attach_wal(
    bucket: &Client,
    wal: Option<&dyn WalStore>,
    access: WalAccess,
) -> Result<Client, OpenError> {
    let (binding, wal) = match (Binding::read(bucket)?, wal, access) {
        (None, None, _) => return Ok(bucket.clone()),
        (Some(binding), None, _) => {
            return Err(OpenError::Wal(format!(
                "the newest part of this log is in a WAL: add --wal {}; if that is lost, run `ottla wal \
                 recover` with this --bucket, and with --wal for a new WAL or with --without-wal",
                binding.url
            )));
        }
        (Some(binding), Some(wal), _) => (binding, wal),
        (None, Some(_), WalAccess::Read) => return Err(HAS_NO_WAL),
        (None, Some(wal), WalAccess::Write { new_id }) => {
            let fence = fence_bucket(bucket, wal, Slot::default(), new_id)?.ok_or(HAS_NO_WAL)?;
            (Binding::create(bucket, wal, fence)?, wal)
        }
    };
    binding.check(bucket, wal, matches!(access, WalAccess::Write { .. }))?;
    Ok(binding.client(bucket, wal))
}

/// Whether the log of a bucket has a WAL.
///
/// # Errors
/// The bucket fails.
pub fn has_wal(bucket: &Client) -> Result<bool, OpenError> {
    Ok(Binding::read(bucket)?.is_some())
}

/// The content of the object `wal`.
struct Binding {
    fence: Fence,
    url: String,
}

impl Binding {
    fn read(bucket: &Client) -> Result<Option<Binding>, OpenError> {
        bucket.retry(|bucket| bucket.get(WAL_KEY, None))?.map(|bytes| Binding::decode(&bytes)).transpose()
    }

    fn decode(bytes: &[u8]) -> Result<Binding, OpenError> {
        let fence =
            Fence::decode(bytes).ok_or(OpenError::Refused("the object `wal` is damaged: restore it"))?;
        Ok(Binding { fence, url: String::from_utf8_lossy(&bytes[Fence::LEN..]).escape_debug().to_string() })
    }

    /// The binding of a fence that some process has written, if `wal` has its namespace.
    fn of_fence(bucket: &Client, wal: &dyn WalStore, fence: Fence) -> Result<Binding, OpenError> {
        let binding = Binding { fence, url: "another store".to_owned() };
        binding.check(bucket, wal, true)?;
        Ok(binding)
    }

    fn create(bucket: &Client, wal: &dyn WalStore, fence: Fence) -> Result<Binding, OpenError> {
        Binding::of_fence(bucket, wal, fence)?;
        let bytes = [&fence.encode(), wal.url().as_bytes()].concat();
        Binding::decode(&create_or_read(bucket, WAL_KEY, &bytes.into())?)
    }

    /// The id decides and not the URL, because the addresses of a database change.
    fn check(&self, bucket: &Client, wal: &dyn WalStore, must_own: bool) -> Result<(), OpenError> {
        let id = self.fence.wal_id;
        match ask_wal(bucket, wal, || wal.owner(id))? {
            None => Err(OpenError::Wal(format!(
                "--wal {} is not this bucket's WAL: it does not contain the log {id:016x}, which was created \
                 in {}; if that is lost, stop all nodes and run `ottla wal recover` with this --bucket and --wal",
                wal.url(),
                self.url
            ))),
            Some(owner) if must_own && owner != home_url(bucket) => Err(OpenError::Wal(format!(
                "--wal {} belongs to {owner:?}, and this bucket is a copy of that one: only `ottla restore` \
                 can use the copy",
                wal.url()
            ))),
            Some(_) => Ok(()),
        }
    }

    fn client(&self, bucket: &Client, wal: &dyn WalStore) -> Client {
        let split = SplitBucket {
            bucket: Arc::clone(&bucket.bucket),
            wal: wal.open(self.fence.wal_id),
            folder: LOG_FOLDER,
        };
        Client { bucket: Arc::new(split), ..bucket.clone() }
    }
}

fn ask_wal<T>(
    bucket: &Client,
    wal: &dyn WalStore,
    attempt: impl Fn() -> io::Result<T>,
) -> Result<T, OpenError> {
    bucket
        .retry_transient(|_| attempt())
        .map_err(|error| OpenError::Wal(format!("--wal {}: {error}", wal.url())))
}

/// Returns the fence that the slot has afterwards, which may be that of a faster process. None for another object.
fn fence_bucket(
    bucket: &Client,
    wal: &dyn WalStore,
    slot: Slot,
    new_id: u64,
) -> Result<Option<Fence>, OpenError> {
    if let Some(found) = bucket.retry(|bucket| bucket.get(&slot.key(), None))? {
        return Ok(Fence::decode(&found));
    }
    // The namespace comes first, so that only the WAL of the winner has the id of the fence.
    ask_wal(bucket, wal, || wal.create(new_id, home_url(bucket)))?;
    let own = Fence { wal_id: new_id };
    let found = Fence::decode(&create_or_read(bucket, &slot.key(), &own.encode())?);
    if found != Some(own) {
        ask_wal(bucket, wal, || wal.remove(new_id))?;
    }
    Ok(found)
}
