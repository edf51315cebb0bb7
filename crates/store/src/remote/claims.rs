//! Claims: with a WAL, each leader also names its epoch in the bucket. A copy of the WAL has the same id and accepts
//! the same seals, so only the bucket can decide which of two histories continues (C-45).

use super::deletions::Deletions;
use crate::error::OpenError;
use bytes::Bytes;
use ottla_bucket::Client;
use ottla_disk_format::slots::{CLAIM_FOLDER, Claim, Seal};
use std::io;

/// The seals that have begun the claimed epochs, oldest first.
pub(crate) fn list_claims(client: &Client) -> io::Result<Vec<Seal>> {
    Ok(client
        .list(CLAIM_FOLDER, "")?
        .iter()
        .filter_map(|object| Seal::parse_claim_key(&object.key))
        .collect())
}

/// Fails if the bucket was claimed by an epoch that this WAL does not have.
pub(crate) fn check_claims(client: &Client, log_id: u64) -> Result<(), OpenError> {
    if !client.bucket.has_wal() {
        return Ok(());
    }
    list_claims(client)?.into_iter().try_for_each(|claim| check_in_wal(client, log_id, claim))
}

fn check_in_wal(client: &Client, log_id: u64, claim: Seal) -> Result<(), OpenError> {
    let found = client.retry(|bucket| bucket.get(&claim.slot.key(), None))?;
    if found
        .and_then(|bytes| Seal::decode(&bytes, log_id, claim.slot))
        .is_some_and(|seal| seal.nonce == claim.nonce)
    {
        return Ok(());
    }
    Err(OpenError::OtherHistory { claim: claim.claim_key() })
}

/// Writes a claim, and returns all others. Of two nodes that do so at once, at least one sees the other.
pub(crate) fn write_claim(client: &Client, own: Seal) -> io::Result<Vec<Seal>> {
    let key = own.claim_key();
    client.retry(|bucket| {
        bucket.create(&key, &Bytes::new())?;
        let (found, others): (Vec<_>, Vec<_>) =
            bucket.list(CLAIM_FOLDER, "")?.into_iter().partition(|object| object.key == key);
        let others = others.iter().filter_map(|object| Seal::parse_claim_key(&object.key));
        // A successor deletes the claims before its own.
        let others = Vec::from_iter(others);
        if found.is_empty() && !others.iter().any(|other| other.slot.claim.epoch > own.slot.claim.epoch) {
            return Err(io::Error::other("the store refuses to create a key that does not exist yet"));
        }
        Ok(others)
    })
}

/// Claims the bucket for the epoch that a seal in the WAL has begun. Nothing may be acknowledged or deleted before.
pub(crate) fn claim_bucket(client: &Client, log_id: u64, own: Seal) -> Result<(), OpenError> {
    let others = write_claim(client, own)?;
    let verdict = others.iter().try_for_each(|other| check_in_wal(client, log_id, *other));
    if let Err(OpenError::OtherHistory { .. }) = verdict {
        // It would keep the other history from continuing.
        delete_claims(client, &[own])?;
    }
    verdict?;
    if others.iter().any(|other| other.slot.claim.epoch > own.slot.claim.epoch) {
        return Err(OpenError::Outdated);
    }
    Ok(())
}

/// Whether no later epoch has claimed the bucket. If so, the claims of other epochs are deleted, but one that
/// remains does no harm.
pub(super) fn is_last_claim(client: &Client, own: Claim, deletions: &Deletions) -> io::Result<bool> {
    let mut others = list_claims(client)?;
    others.retain(|claim| claim.next_slot().claim != own);
    if others.iter().any(|claim| claim.next_slot().claim.epoch > own.epoch) {
        return Ok(false);
    }
    for claim in others {
        deletions.delete_now(claim.claim_key());
    }
    Ok(true)
}

pub(crate) fn delete_claims(client: &Client, claims: &[Seal]) -> io::Result<()> {
    let keys = Vec::from_iter(claims.iter().map(|claim| claim.claim_key()));
    if keys.is_empty() { Ok(()) } else { client.retry(|bucket| bucket.delete(&keys)) }
}
