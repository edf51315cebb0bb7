//! The objects that bind a prefix of a bucket to one cluster (C-33): the log's identity with a byte for the [`Usage`],
//! and the secret of the cluster.

use crate::error::OpenError;
use crate::names::IDENTITY;
use crate::options::BucketOptions;
use ottla_bucket::Client;
use ottla_disk_format::slots::{LOG_FOLDER, Seal, Slot};
use ottla_disk_format::{Identity, IdentityError};
use std::io;

const SECRET: &str = "secret";
/// The number of slots that an import writes. The first node adds more.
pub(crate) const IMPORT_SLOTS: usize = 3;
/// The nonce of the seal with which an existing directory reserves a bucket for its archive.
pub(crate) const BACKFILL_NONCE: u64 = u64::MAX;

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Usage {
    Log = 0,
    /// The bucket may lack acknowledged records, so no node may take it over automatically.
    Archive = 1,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) struct BucketIdentity {
    pub(crate) identity: Identity,
    pub(crate) usage: Usage,
}

impl BucketOptions {
    /// Random bytes that tell this cluster from others, and salt its digests. The first node stores its `new` ones.
    pub fn cluster_secret(&self, new: [u8; 32]) -> Result<[u8; 32], OpenError> {
        let stored = self.client.retry(|bucket| match bucket.get(SECRET, None)? {
            Some(stored) => Ok(stored),
            None => {
                bucket.create(SECRET, &new.to_vec().into())?;
                bucket
                    .get(SECRET, None)?
                    .ok_or_else(|| io::Error::other("the object `secret` cannot be created"))
            }
        })?;
        let damaged = "the object `secret` is damaged: stop all nodes and delete it; a new one is created at \
            the next startup";
        stored[..].try_into().map_err(|_| OpenError::Refused(damaged))
    }
}

impl BucketIdentity {
    /// None if the prefix has no log.
    pub(crate) fn read(client: &Client) -> Result<Option<BucketIdentity>, OpenError> {
        match BucketIdentity::find(client)? {
            None if client.list(LOG_FOLDER, "")?.is_empty() => Ok(None),
            // Another node may have started meanwhile.
            None => match BucketIdentity::find(client)? {
                None => Err(OpenError::Refused(why_missing(client)?)),
                found => Ok(found),
            },
            found => Ok(found),
        }
    }

    /// As [`BucketIdentity::read`], but a log without an identity is not an error.
    pub(crate) fn find(client: &Client) -> Result<Option<BucketIdentity>, OpenError> {
        let Some(bytes) = client.retry(|bucket| bucket.get(IDENTITY, None))? else { return Ok(None) };
        let decoded = match &bytes[..] {
            [identity @ .., 0] => Identity::decode(identity).map(|identity| (identity, Usage::Log)),
            [identity @ .., 1] => Identity::decode(identity).map(|identity| (identity, Usage::Archive)),
            _ => Err(IdentityError::NotAnIdentity),
        };
        let (identity, usage) =
            decoded.map_err(|source| OpenError::Identity { file: IDENTITY.to_owned(), source })?;
        Ok(Some(BucketIdentity { identity, usage }))
    }

    pub(crate) fn of_cluster(client: &Client) -> Result<BucketIdentity, OpenError> {
        let found = BucketIdentity::read(client)?.filter(|found| found.usage == Usage::Log);
        found.ok_or(OpenError::Refused("there is no cluster in the bucket: check the bucket name and prefix"))
    }

    /// Returns the identity that the bucket has afterwards, which may be that of a faster node.
    pub(crate) fn create(self, client: &Client) -> Result<BucketIdentity, OpenError> {
        let bytes = [&self.identity.encode()[..], &[self.usage as u8]].concat().into();
        let conflict = || io::Error::other("the object `identity` cannot be created");
        client.retry(|bucket| {
            bucket.create(IDENTITY, &bytes).and_then(|_| bucket.get(IDENTITY, None)?.ok_or_else(conflict))
        })?;
        Ok(BucketIdentity::read(client)?.ok_or_else(conflict)?)
    }
}

/// Why a log has no identity. Epoch 0 has no leader, so only an import or a backfill ends it with a resignation.
fn why_missing(client: &Client) -> io::Result<&'static str> {
    let first = client.retry(|bucket| bucket.get(&Slot::default().key(), None))?;
    let seal = first.and_then(|bytes| Seal::decode_of_any_log(&bytes, Slot::default()));
    if seal.is_some_and(|seal| seal.is_resignation && seal.nonce == BACKFILL_NONCE) {
        return Ok(
            "this archive is not complete: its broker has not finished uploading the older data of its directory",
        );
    }
    if seal.is_some_and(|seal| seal.is_resignation) && client.list(LOG_FOLDER, "")?.len() <= IMPORT_SLOTS {
        return Ok(
            "the import into this bucket has not finished: wait for `ottla import folder`, or run it again",
        );
    }
    Ok("the bucket has a log, but its object `identity` was deleted: restore that object")
}
