//! Reads what a bucket has of a cluster whose log is lost altogether: its newest snapshot, and its runs.

use crate::blob::BlobStore;
use crate::buffer::Pool;
use crate::error::OpenError;
use crate::names::Listing;
use crate::read_ahead::ReadAhead;
use crate::remote::BucketBlobs;
use crate::remote::BucketIdentity;
use crate::runs::{PartBatch, RunError, RunFiles, Runs, salvage_part};
use crate::snapshot::find_newest;
use ottla_bucket::Client;
use ottla_types::Offset;
use ottla_types::record::{LogRecord, RunPart};
use std::sync::Arc;

/// The runs of such a bucket. Nothing in it is changed.
pub struct BucketRemains {
    files: Arc<RunFiles>,
    pool: Arc<Pool>,
}

impl BucketRemains {
    /// Passes the rows of the newest intact snapshot to `restore`, if there is one. The records of the log between its
    /// pieces are missing.
    ///
    /// # Errors
    /// The bucket fails, or has no cluster.
    pub fn open(bucket: &Client, restore: &mut dyn FnMut(LogRecord)) -> Result<BucketRemains, OpenError> {
        let identity = BucketIdentity::of_cluster(bucket)?.identity;
        let blobs = Arc::new(BucketBlobs::load(bucket, None)?);
        let listing = Listing::of(blobs.list()?);
        if let Some(mut pieces) = find_newest(&*blobs, &identity, listing.snapshots.iter().copied())?.newest {
            pieces.give(u64::MAX, restore)?;
        }
        let read_ahead = Arc::new(ReadAhead::new(identity.geometry.segment_size()));
        let files = Arc::new(RunFiles::new(blobs, identity, read_ahead, &listing.runs));
        Ok(BucketRemains { files, pool: Pool::new(4 << 20) })
    }

    /// The runs, which can only be read.
    pub fn runs(&self) -> Runs {
        Runs::new(Arc::clone(&self.files), Arc::clone(&self.pool), None)
    }

    /// Passes the intact batches of a part to `sink`, in order. Returns the first and last offset of each range in
    /// which batches are lost.
    ///
    /// # Errors
    /// The bucket fails, or what `sink` returns.
    pub fn read(
        &self,
        part: &RunPart,
        sink: &mut dyn FnMut(PartBatch) -> Result<(), RunError>,
    ) -> Result<Vec<(Offset, Offset)>, RunError> {
        salvage_part(&self.files, &self.pool, part, sink)
    }
}
