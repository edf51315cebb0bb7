//! Lists and writes bundles: the copies of a WAL's slots in the bucket (C-44).

use super::requests::list_slots;
use bytes::Bytes;
use ottla_bucket::{Client, Creation, ObjectRead, Upload};
use ottla_disk_format::Geometry;
use ottla_disk_format::slots::{
    BUNDLE_FOLDER, BundleName, Claim, Inventory, LOG_FOLDER, Slot, SlotObject, encode_bundle, next_bundle,
};
use std::io;

/// The bundles that end after a position, in order.
pub(crate) fn list_bundles(client: &Client, after: u64) -> io::Result<Vec<BundleName>> {
    let last_excluded = BundleName { end: after, writer: Claim { epoch: u32::MAX, nonce: u64::MAX } };
    let objects = client.list(BUNDLE_FOLDER, &last_excluded.key())?;
    Ok(objects.iter().filter_map(|object| BundleName::parse_key(&object.key)).collect())
}

/// Where the bundles end, if that is after `position`; else `position`.
pub(crate) fn bundled_end(client: &Client, position: u64) -> io::Result<u64> {
    Ok(list_bundles(client, position)?.last().map_or(position, |last| last.end))
}

/// The slots of the log from a position up to `end`. Their keys sort after `after`.
pub(super) fn slots_between(
    client: &Client,
    after: &str,
    position: u64,
    end: Slot,
) -> io::Result<Vec<SlotObject>> {
    let mut slots = Inventory::with_seals(&list_slots(client, LOG_FOLDER, after)?, end);
    slots.retain(|object| object.slot.position >= position);
    Ok(slots)
}

/// The content of the bundle of these slots. `in_memory` gives the content of those that need not be read.
pub(super) fn assemble_bundle(
    client: &Client,
    slots: &[SlotObject],
    in_memory: &dyn Fn(SlotObject) -> Option<Bytes>,
) -> io::Result<Bytes> {
    let known = Vec::from_iter(slots.iter().map(|object| in_memory(*object)));
    // Seals are read without a range, because only such a read proves that a row is replicated. A demoted primary may
    // hold a different seal of the same size.
    let read = |object: &SlotObject| ObjectRead {
        key: object.slot.key(),
        range: (!object.is_seal()).then_some(0..object.size),
    };
    let reads = Vec::from_iter(
        slots.iter().zip(&known).filter(|(_, known)| known.is_none()).map(|(object, _)| read(object)),
    );
    let mut fetched = if reads.is_empty() { Vec::new() } else { client.read_all(&reads)? }.into_iter();
    let contents = known.into_iter().filter_map(|known| known.or_else(|| fetched.next()));
    Ok(encode_bundle(&Vec::from_iter(slots.iter().map(|object| object.slot).zip(contents))))
}

/// Uploads a bundle that becomes visible only when the result is completed.
pub(super) fn stage_bundle(client: &Client, name: BundleName, bytes: &Bytes) -> io::Result<Box<dyn Upload>> {
    let upload = client.retry(|bucket| bucket.upload(&name.key()))?;
    client.retry(|_| upload.put_part(0, bytes))?;
    Ok(upload)
}

pub(super) fn write_bundle(client: &Client, name: BundleName, bytes: &Bytes) -> io::Result<()> {
    let key = name.key();
    client.retry(|bucket| match bucket.create(&key, bytes)? {
        Creation::Created => Ok(()),
        // No other node has this name, so an object there is from an earlier attempt (C-04).
        Creation::Exists => bucket
            .get(&key, Some(0..1))?
            .map(drop)
            .ok_or_else(|| io::Error::other(format!("{key} cannot be created"))),
    })
}

/// Bundles the slots that the bucket is still missing, for a log with no running leader.
pub(crate) fn bundle_stopped_log(client: &Client, geometry: Geometry, end: Slot) -> io::Result<()> {
    let slots = slots_between(client, "", bundled_end(client, 0)?, end)?;
    let mut rest = &slots[..];
    loop {
        let bundle = next_bundle(rest.iter().copied(), geometry);
        let Some(last) = bundle.last() else { return Ok(()) };
        let name = BundleName { end: last.end(geometry), writer: end.claim };
        write_bundle(client, name, &assemble_bundle(client, &bundle, &|_| None)?)?;
        rest = &rest[bundle.len()..];
    }
}
