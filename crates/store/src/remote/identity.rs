//! The object that binds a prefix of a bucket to one log (C-33): the log's identity, and a byte for the [`Usage`].

use crate::error::OpenError;
use crate::names::IDENTITY;
use ottla_bucket::Client;
use ottla_layout::slots::LOG_FOLDER;
use ottla_layout::{Identity, IdentityError};
use std::io;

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

impl BucketIdentity {
    /// None if the prefix has no log.
    pub(crate) fn read(client: &Client) -> Result<Option<BucketIdentity>, OpenError> {
        let get = || client.retry(|bucket| bucket.get(IDENTITY, None));
        let bytes = match get()? {
            Some(bytes) => bytes,
            None if client.list(LOG_FOLDER, "")?.is_empty() => return Ok(None),
            // Another node may have started meanwhile.
            None => get()?.ok_or(OpenError::Refused(
                "the bucket has a log, but its object `identity` was deleted: restore that object",
            ))?,
        };
        let decoded = match &bytes[..] {
            [identity @ .., 0] => Identity::decode(identity).map(|identity| (identity, Usage::Log)),
            [identity @ .., 1] => Identity::decode(identity).map(|identity| (identity, Usage::Archive)),
            _ => Err(IdentityError::NotAnIdentity),
        };
        let (identity, usage) =
            decoded.map_err(|source| OpenError::Identity { file: IDENTITY.to_owned(), source })?;
        Ok(Some(BucketIdentity { identity, usage }))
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
