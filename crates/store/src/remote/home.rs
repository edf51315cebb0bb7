//! The object `url`, in which a cluster records where its bucket is. A copy that another program has made has the URL
//! of the original (C-53).

use super::create_once::create_or_read;
use super::identity::{BucketIdentity, Usage};
use crate::error::OpenError;
use ottla_bucket::Client;

const KEY: &str = "url";

/// Checks that the bucket is where its cluster last ran. A bucket without a recorded URL gets its present one.
///
/// # Errors
/// The bucket fails, is a copy, or has an unfinished import.
pub fn check_home(bucket: &Client) -> Result<(), OpenError> {
    let url = home_url(bucket);
    let recorded = match bucket.retry(|bucket| bucket.get(KEY, None))? {
        Some(recorded) => recorded,
        // A start that is about to be refused must leave the bucket as it is.
        None if BucketIdentity::read(bucket)?.is_some_and(|found| found.usage != Usage::Log) => return Ok(()),
        None => create_or_read(bucket, KEY, &url.to_owned().into())?,
    };
    if recorded == url {
        return Ok(());
    }
    let original = String::from_utf8_lossy(&recorded).into_owned();
    Err(OpenError::CopiedBucket { original })
}

/// Declares that a copy of a cluster's bucket is complete, and replaces the original.
///
/// # Errors
/// The bucket fails, or has no cluster.
pub fn declare_moved(bucket: &Client) -> Result<(), OpenError> {
    BucketIdentity::of_cluster(bucket)?;
    bucket.retry(|bucket| bucket.delete(&[KEY.to_owned()]))?;
    check_home(bucket)
}

/// The endpoint is not a part of it, because the addresses of a store change.
pub(crate) fn home_url(bucket: &Client) -> &str {
    bucket.bucket.url().trim_end_matches('/')
}
