//! Adds an archive to a data directory that has none.
//!
//! ```text
//!   replay ──▶ first seal ──▶ an empty group in the next segment ──▶ mark ──▶ opened like any archived directory
//!              reserves the prefix   the archive begins there        from here on, the directory needs the bucket
//! ```
//! A kill before the mark leaves an ordinary directory. docs/decisions/0085-an-archive-is-backfilled.md has the
//! reasons.

use super::scan::Scan;
use super::{Recovery, RecoveryReport, ReplayItem, begin, next_epoch, recover_folder};
use crate::blob::BlobStore;
use crate::error::OpenError;
use crate::log::Log;
use crate::medium::Medium;
use crate::names::BackfillMark;
use crate::options::{Callbacks, Options};
use crate::remote::{BACKFILL_NONCE, BucketBlobs, RUNS_PER_EPOCH, create_or_read};
use crate::segments::SegmentFiles;
use crate::snapshot::DamagedSnapshot;
use bytes::Bytes;
use ottla_bucket::Client;
use ottla_disk_format::Identity;
use ottla_disk_format::slots::{Claim, LOG_FOLDER, Seal, Slot};
use ottla_types::LogPosition;
use std::io;
use std::sync::Arc;

/// The first attempt only asks for the next segment, and the second one writes to it.
const ATTEMPTS_TO_END_SEGMENT: usize = 4;

pub(super) const IN_USE: OpenError =
    OpenError::Refused("the bucket is in use: choose an empty prefix for the archive");

/// What the replay before the mark has found.
pub(super) struct EarlierReplay {
    report: RecoveryReport,
    skipped: Vec<DamagedSnapshot>,
}

/// Replays the directory and marks it.
pub(super) fn add(
    medium: &Arc<dyn Medium>,
    client: &Client,
    options: &Options,
    replay: &mut dyn FnMut(ReplayItem),
) -> Result<EarlierReplay, OpenError> {
    let (recovery, listing) = recover_folder(Arc::clone(medium), options, replay)?;
    let identity = recovery.scan.files.identity;
    let skipped = recovery.skipped.clone();
    reserve(client, identity)?;
    let brief = Options { threads: false, zero_fill: false, ..*options };
    let opened = begin(recovery, &listing, brief, Callbacks::none(), None)?;
    let mark = BackfillMark {
        end: opened.log.end().0,
        // A leader ignores the runs whose numbers belong to later epochs.
        epoch: (opened.log.runs().next_number() / RUNS_PER_EPOCH) as u32 + 1,
    };
    end_segment(opened.log, LogPosition(mark.archive_start(identity.geometry)))?;
    let created = medium.create(&mark.name()).and_then(|_| medium.sync_names());
    created.map_err(OpenError::medium(&mark.name(), "creating"))?;
    Ok(EarlierReplay { report: opened.recovery, skipped })
}

/// Takes the first slot, for which an import and the first node of a cluster compete too.
fn reserve(client: &Client, identity: Identity) -> Result<(), OpenError> {
    let key = Slot::default().key();
    let has_other_slots = client.list(LOG_FOLDER, "")?.iter().any(|object| object.key != key);
    if has_other_slots || !BucketBlobs::load(client, None)?.list()?.is_empty() {
        return Err(IN_USE);
    }
    let seal = reservation(identity);
    if create_or_read(client, &key, &seal)? == seal { Ok(()) } else { Err(IN_USE) }
}

fn reservation(identity: Identity) -> Bytes {
    Seal { slot: Slot::default(), nonce: BACKFILL_NONCE, is_resignation: true }.encode(identity.log_id)
}

/// Whether a directory with this identity has reserved the bucket.
pub(super) fn has_reserved(client: &Client, identity: Identity) -> Result<bool, OpenError> {
    let first = client.retry(|bucket| bucket.get(&Slot::default().key(), None))?;
    Ok(first == Some(reservation(identity)))
}

/// A restored directory is replayed from the start of a segment, so the archive must begin at one.
fn end_segment(mut log: Log, boundary: LogPosition) -> Result<(), OpenError> {
    let has_ended = (0..ATTEMPTS_TO_END_SEGMENT).any(|_| {
        log.drive();
        log.advance_to(boundary)
    });
    log.close().map_err(io::Error::other).map_err(OpenError::medium("the data directory", "writing"))?;
    if !has_ended {
        return Err(OpenError::Refused(
            "the disk has no room for another segment, which adding an archive needs",
        ));
    }
    Ok(())
}

/// Where the log begins in the bucket.
pub(super) fn first_slot(mark: BackfillMark, identity: Identity) -> Slot {
    let claim = Claim { epoch: mark.epoch, nonce: BACKFILL_NONCE };
    Slot { claim, position: mark.archive_start(identity.geometry) }
}

/// Finds the end of a log that [`add`] has just replayed. Its last segment holds only empty groups.
pub(super) fn resume(
    files: SegmentFiles,
    mark: BackfillMark,
    earlier: EarlierReplay,
) -> Result<Recovery, OpenError> {
    let EarlierReplay { report, skipped } = earlier;
    let geometry = files.identity.geometry;
    let mut scan = Scan::new(files, geometry.segment_of(mark.archive_start(geometry)), None, false);
    scan.replay(&mut |_| {})?;
    let recovery =
        RecoveryReport { end: LogPosition(scan.chain.end()), epoch: next_epoch(&scan.chain), ..report };
    Ok(Recovery { scan, skipped, recovery })
}
