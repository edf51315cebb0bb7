//! Opens a log in a bucket: follows the leader for as long as it writes, and then takes over.

use super::bucket_scan::BucketScan;
use super::identity::choose_identity;
use super::{OpenLog, RecoveryReport, ReplayItem, snapshot_state, start, storage};
use crate::blob::BlobStore;
use crate::error::OpenError;
use crate::names::Listing;
use crate::options::{BucketOptions, Callbacks, Options};
use crate::remote::{BucketBlobs, BucketIdentity, Epoch, Remote, SlotStore, Usage};
use crate::stats::LogStats;
use ottla_layout::slots::{Event, TAKEOVER_AFTER};
use std::sync::Arc;
use std::time::Duration;

const POLL_INTERVAL: Duration = Duration::from_millis(200);
/// A state that only replays also collects work for its first step. A new start from a snapshot limits that memory.
const MAX_FOLLOWED_RECORDS: u64 = 2_000_000;

pub(super) fn open(
    bucket: &BucketOptions,
    (options, callbacks): (Options, Callbacks),
    replay: &mut dyn FnMut(ReplayItem),
) -> Result<OpenLog, OpenError> {
    let client = &bucket.client;
    let found @ BucketIdentity { identity, usage } = match BucketIdentity::read(client)? {
        Some(found) => found,
        None => BucketIdentity { identity: choose_identity(&options)?, usage: Usage::Log }.create(client)?,
    };
    if usage == Usage::Archive {
        return Err(OpenError::Refused(
            "the bucket is the archive of a data folder: add --archive and --data, or use `ottla restore` if the folder is lost",
        ));
    }
    let mut scan = BucketScan::new(client, found)?;
    follow_and_claim(&mut scan, bucket, replay)?;

    let epoch = Arc::new(Epoch::new(bucket, identity, scan.follower.slot()));
    let blobs = BucketBlobs::load(client, Some(Arc::clone(&epoch)))?;
    let (listing, stats) = (Listing::of(blobs.list()?), Arc::new(LogStats::new()));
    let store = Arc::new(SlotStore::new(Arc::clone(&epoch), bucket, options.threads, Arc::clone(&stats)));
    let storage = storage(
        identity,
        &listing,
        Arc::new(Arc::clone(&store)),
        Arc::new(blobs),
        Some(Remote::Leader(store)),
    );
    let (chain, skipped) = (scan.follower.chain(), &scan.snapshots.skipped);
    let log =
        start((options, callbacks), (identity, stats), storage, chain, snapshot_state(&listing, skipped));
    let log = log.map_err(|error| if epoch.is_deposed() { OpenError::Outdated } else { error })?;
    Ok(OpenLog { log, recovery: RecoveryReport::new(scan.snapshot, skipped, scan.records, chain) })
}

fn follow_and_claim(
    scan: &mut BucketScan,
    bucket: &BucketOptions,
    replay: &mut dyn FnMut(ReplayItem),
) -> Result<(), OpenError> {
    let clock = &bucket.client.clock;
    let (mut last_slot_read, mut records_at_start) = (clock.now(), None);
    loop {
        match scan.next_event(replay)? {
            Event::Absent => {
                let remaining = (last_slot_read + TAKEOVER_AFTER).saturating_sub(clock.now());
                if remaining.is_zero() || !scan.follower.has_leader() {
                    scan.follower.confirm_end();
                    continue;
                }
                let first = *records_at_start.get_or_insert_with(|| {
                    tracing::info!(
                        epoch = scan.follower.slot().claim.epoch,
                        "standing by for as long as the leader writes to the bucket"
                    );
                    scan.records
                });
                if scan.records - first > MAX_FOLLOWED_RECORDS {
                    return Err(OpenError::Outdated);
                }
                clock.sleep(remaining.min(POLL_INTERVAL));
            }
            Event::End => scan.follower.claim(bucket.nonce.wrapping_add(scan.follower.slot().position)),
            Event::Leader => return Ok(()),
            Event::Groups(_) | Event::NewEpoch | Event::Outdated => last_slot_read = clock.now(),
        }
    }
}
