//! Opens a log: identity, newest snapshot, replay, cut of a torn tail, and an opening group of a new epoch.
//!
//! ```text
//!   listing ─▶ identity ─▶ newest whole snapshot ─▶ groups after it, in order ──▶ why does the chain end?
//!                                                                                   │ damage ─▶ refuse, change nothing
//!                                                                                   ▼ end, or a torn group
//!                              opening group of a new epoch ◀─ make durable again ◀─┘
//! ```
//! What was recovered is made durable again before anything is served: it may have been read from a cache that a power
//! failure would empty. Everything after the position that the last group itself calls durable, which is one group
//! unless syncs are left to the system, is written once more with the same bytes and synced.

mod added_archive;
mod archived;
mod bucket;
mod bucket_scan;
mod identity;
mod replica;
mod scan;
mod slot_reader;
mod stopped;

pub use bucket::{FollowStep, LogFollower};
pub(crate) use bucket_scan::BucketScan;
pub(crate) use identity::{read_identity, write_identity};
pub use stopped::{StoppedLog, check_archive_is_idle};

use crate::backup_end;
use crate::blob::{BlobStore, FileBlobs};
use crate::closed_end;
use crate::error::{LogFailure, OpenError};
use crate::group_store::GroupStore;
use crate::history::{History, read_manifest};
use crate::log::{EntryRange, Log};
use crate::log_core::{GroupChain, LogCore, OpenGroup, State, Storage};
use crate::medium::Medium;
use crate::names::{Listing, segment_name, snapshot_name};
use crate::options::{Callbacks, Location, Options};
use crate::origin::OriginMarks;
use crate::read_ahead::ReadAhead;
use crate::remote::{Archive, Backfill, Epoch, Remote};
use crate::runs::RunFiles;
use crate::segments::{SegmentFiles, SegmentStore};
use crate::snapshot::{DamagedSnapshot, KEPT, SnapshotSearch, find_newest};
use crate::stats::LogStats;
use ottla_disk_format::record::{DecodeError, decode};
use ottla_disk_format::recover::Chain;
use ottla_disk_format::{BLOCK, Entry, GROUP_HEADER, Identity};
use ottla_types::LogPosition;
use ottla_types::record::LogRecord;
use scan::{Scan, restore};
use std::io;
use std::sync::Arc;

/// A record that recovery passes to the caller to rebuild the state.
#[derive(Clone, Debug, PartialEq)]
pub enum ReplayItem {
    /// A snapshot row. The rows of each piece come before the first log record that the piece does not reflect.
    Snapshot(LogRecord),
    /// A record of the log, with its place. The payload of a batch is empty: it is at [`EntryRange::payload`].
    Entry(EntryRange, LogRecord),
}

impl ReplayItem {
    pub(crate) fn decode(entry: Entry<'_>) -> Result<ReplayItem, DecodeError> {
        let decoded = decode(entry.bytes)?;
        let place = EntryRange {
            position: LogPosition(entry.position),
            payload: decoded.payload.map(|at| LogPosition(entry.body() + at as u64)),
            end: LogPosition(entry.end()),
        };
        Ok(ReplayItem::Entry(place, decoded.record))
    }
}

/// An item salvaged from a damaged log. Items are delivered in log order.
#[derive(Debug)]
pub enum SalvageItem {
    /// A record, whole.
    Replayed(ReplayItem),
    /// Groups between these positions are missing or damaged.
    Damage {
        /// Position after the last whole group, or that of the snapshot.
        from: u64,
        /// Position of the next whole group.
        to: u64,
    },
    /// An entry of a whole group that this program cannot read.
    Unreadable(OpenError),
}

/// An open log, and what its recovery did.
#[derive(Debug)]
pub struct OpenLog {
    /// The log.
    pub log: Log,
    /// What the recovery did.
    pub recovery: RecoveryReport,
    /// Whether the data directory is a copy. None for the log of a cluster.
    pub marks: Option<OriginMarks>,
}

/// What a recovery did.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct RecoveryReport {
    /// Position of the snapshot that was used.
    pub snapshot: Option<LogPosition>,
    /// Damaged snapshots that were not used: file and reason.
    pub skipped: Vec<(String, String)>,
    /// Records replayed from the log.
    pub records: u64,
    /// The torn group at the end that was cut off, if there was one.
    pub torn: Option<TornGroup>,
    /// Position after the last recovered group.
    pub end: LogPosition,
    /// The number of times the data directory has been opened.
    pub epoch: u32,
}

impl RecoveryReport {
    fn new(
        snapshot: Option<u64>,
        skipped: &[DamagedSnapshot],
        records: u64,
        chain: &Chain,
    ) -> RecoveryReport {
        RecoveryReport {
            snapshot: snapshot.map(LogPosition),
            skipped: skipped
                .iter()
                .map(|skipped| (snapshot_name(skipped.position), skipped.reason.clone()))
                .collect(),
            records,
            torn: None,
            end: LogPosition(chain.end()),
            epoch: next_epoch(chain),
        }
    }
}

fn next_epoch(chain: &Chain) -> u32 {
    chain.last_group().map_or(1, |last| last.epoch + 1)
}

/// A torn group that was cut off: a crash interrupted its write, it was never acknowledged.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct TornGroup {
    /// The file.
    pub file: String,
    /// Where in the file.
    pub offset: u64,
    /// What was found there.
    pub reason: String,
}

impl Log {
    /// Opens the log, or creates it if the location is empty, and passes the snapshot's rows and the later records to
    /// `replay`. After an error, discard the state that `replay` built.
    pub fn open(
        location: impl Into<Location>,
        options: Options,
        callbacks: Callbacks,
        replay: &mut dyn FnMut(ReplayItem),
    ) -> Result<OpenLog, OpenError> {
        match location.into() {
            Location::Folder(medium) => open_folder(medium, options, callbacks, replay),
            Location::Bucket(bucket) => bucket::open(bucket, options, callbacks, replay),
            Location::Archived(medium, bucket) => archived::open(medium, &bucket, options, callbacks, replay),
        }
    }
}

fn open_folder(
    medium: Arc<dyn Medium>,
    options: Options,
    callbacks: Callbacks,
    replay: &mut dyn FnMut(ReplayItem),
) -> Result<OpenLog, OpenError> {
    let (recovery, listing) = recover_folder(medium, &options, replay)?;
    begin(recovery, &listing, options, callbacks, None)
}

fn recover_folder(
    medium: Arc<dyn Medium>,
    options: &Options,
    replay: &mut dyn FnMut(ReplayItem),
) -> Result<(Recovery, Listing), OpenError> {
    let blobs = FileBlobs::new(Arc::clone(&medium));
    let listing = list(medium.as_ref(), &blobs)?;
    remove_temporary(medium.as_ref(), &listing)?;
    let identity = identity::read_or_make(medium.as_ref(), options, &listing)?;
    let snapshots = find_newest(&blobs, &identity, listing.snapshots.iter().copied())?;
    let files = SegmentFiles::new(Arc::clone(&medium), identity, &listing);
    Ok((recover(files, &listing, snapshots, options.threads, replay)?, listing))
}

/// Opens the log of a copy that has neither a snapshot nor an identity yet. `last` is its last segment.
pub(crate) fn continue_copy(
    medium: Arc<dyn Medium>,
    identity: Identity,
    last: u64,
) -> Result<Log, OpenError> {
    let listing = list(medium.as_ref(), &FileBlobs::new(Arc::clone(&medium)))?;
    let mut scan = Scan::new(SegmentFiles::new(medium, identity, &listing), last, None, false);
    scan.replay(&mut |_| {})?;
    let recovery = RecoveryReport::new(None, &[], 0, &scan.chain);
    let options = Options { threads: false, zero_fill: false, ..Options::disk() };
    Ok(begin(Recovery { scan, skipped: Vec::new(), recovery }, &listing, options, Callbacks::none(), None)?
        .log)
}

fn remove_temporary(medium: &dyn Medium, listing: &Listing) -> Result<(), OpenError> {
    listing
        .temporary
        .iter()
        .try_for_each(|name| medium.remove(name).map_err(OpenError::medium(name, "removing")))
}

/// Lists the files of a log: segments and the identity from the medium, snapshots and runs from the blob store.
pub(crate) fn list(medium: &dyn Medium, blobs: &dyn BlobStore) -> Result<Listing, OpenError> {
    let folder = medium.describe();
    let failed = || OpenError::medium(&folder, "listing");
    let files = Listing::of(medium.list().map_err(failed())?);
    if files.has_archive() && !blobs.is_remote() {
        return Err(OpenError::Refused(
            "some of this directory's data is in a bucket: serve it with --bucket and --archive, and give \
             that bucket to `ottla backup` and `ottla restore`",
        ));
    }
    let blobs = Listing::of(blobs.list().map_err(failed())?);
    Ok(Listing { snapshots: blobs.snapshots, manifests: blobs.manifests, runs: blobs.runs, ..files })
}

/// A log that was read to its end.
struct Recovery {
    scan: Scan,
    skipped: Vec<DamagedSnapshot>,
    recovery: RecoveryReport,
}

/// Reads the newest snapshot and the log after it. Changes nothing.
fn recover(
    files: SegmentFiles,
    listing: &Listing,
    SnapshotSearch { newest, skipped }: SnapshotSearch,
    threads: bool,
    replay: &mut dyn FnMut(ReplayItem),
) -> Result<Recovery, OpenError> {
    let snapshot = newest.as_ref().map(|pieces| pieces.first);
    let first = files.identity.geometry.replay_segment(snapshot.unwrap_or(0));
    // A backup that has lost its only segment looks like a new data directory here. The check after the replay catches
    // that case.
    check_first(listing, first, &skipped)?;

    let mut scan = Scan::new(files, first, newest, threads);
    let reason = scan.replay(replay)?;
    backup_end::check(&*scan.files.medium, listing, scan.chain.end())?;
    let torn = scan.check_end(reason)?;
    closed_end::check(listing, scan.chain.end())?;
    let recovery =
        RecoveryReport { torn, ..RecoveryReport::new(snapshot, &skipped, scan.records, &scan.chain) };
    Ok(Recovery { scan, skipped, recovery })
}

/// Reads the log as opening it would, without changing anything.
pub(crate) fn dry_run(
    medium: Arc<dyn Medium>,
    identity: Identity,
    listing: &Listing,
    replay: &mut dyn FnMut(ReplayItem),
) -> Result<RecoveryReport, OpenError> {
    let snapshots =
        find_newest(&FileBlobs::new(Arc::clone(&medium)), &identity, listing.snapshots.iter().copied())?;
    recover(SegmentFiles::new(medium, identity, listing), listing, snapshots, false, replay)
        .map(|recovery| recovery.recovery)
}

/// The end of a log that a broker may be writing, at some moment during the call. `snapshot` is where replay begins.
pub(crate) fn current_end(
    medium: &Arc<dyn Medium>,
    identity: Identity,
    snapshot: u64,
) -> Result<u64, OpenError> {
    let scan_to_end = || {
        let listing = list(medium.as_ref(), &FileBlobs::new(Arc::clone(medium)))?;
        let files = SegmentFiles::new(Arc::clone(medium), identity, &listing);
        let mut scan = Scan::new(files, identity.geometry.replay_segment(snapshot), None, false);
        let breaks = scan.replay(&mut |_| {})?;
        Ok::<_, OpenError>((scan.chain.end(), scan.check_end(breaks)))
    };
    // A group beyond the end indicates damage, unless the broker wrote it during the scan. In that case, a second scan
    // finds a later end.
    match scan_to_end()? {
        (end, Err(damage)) if scan_to_end()?.0 == end => Err(damage),
        (end, _) => Ok(end),
    }
}

/// Reads the newest intact snapshot and the log after it, and skips damage. Passes everything that can be read to
/// `visit`, in log order. Changes nothing.
pub(crate) fn replay_past_damage(
    medium: Arc<dyn Medium>,
    identity: Identity,
    listing: &Listing,
    visit: &mut dyn FnMut(SalvageItem),
) -> Result<(), OpenError> {
    let positions = listing.snapshots.iter().copied();
    let SnapshotSearch { newest, .. } =
        find_newest(&FileBlobs::new(Arc::clone(&medium)), &identity, positions)?;
    let (floor, proven) = newest.as_ref().map_or((0, 0), |pieces| (pieces.first, pieces.last));
    let first = identity.geometry.replay_segment(floor);
    let mut scan = Scan::new(SegmentFiles::new(medium, identity, listing), first, newest, false);
    scan.unread = Some(Vec::new());
    loop {
        scan.replay(&mut |replayed| visit(SalvageItem::Replayed(replayed)))?;
        for error in scan.unread.iter_mut().flat_map(|unread| unread.drain(..)) {
            visit(SalvageItem::Unreadable(error));
        }
        let from = scan.chain.end();
        let Some((to, _)) = scan.find_proof(from)? else { break };
        // Damage before the snapshot loses nothing: the snapshot has the effect of those records.
        if to > floor {
            visit(SalvageItem::Damage { from: from.max(floor), to });
        }
        scan.chain = Chain::from_place(identity, to);
    }
    let end = scan.chain.end().max(floor);
    if end < proven {
        visit(SalvageItem::Damage { from: end, to: proven });
    }
    restore(&mut scan.pieces, u64::MAX, &mut |row| visit(SalvageItem::Replayed(row)))
}

/// The segment that replay begins with must be there, unless nothing was ever written.
fn check_first(listing: &Listing, first: u64, skipped: &[DamagedSnapshot]) -> Result<(), OpenError> {
    let nothing = listing.segments.is_empty() && listing.snapshots.is_empty();
    if nothing || listing.segments.contains(&first) {
        return Ok(());
    }
    let file = segment_name(first);
    if let Some(newest) = skipped.first() {
        return Err(OpenError::Snapshot {
            file: snapshot_name(newest.position),
            reason: newest.reason.clone(),
            needed: file,
        });
    }
    let why = match listing.snapshots.last() {
        Some(_) => "replay from the newest snapshot starts there",
        None => "there is no snapshot, and the log begins there",
    };
    Err(OpenError::Missing { file, why: why.to_owned() })
}

/// An archive that this process has sealed.
struct SealedArchive {
    epoch: Arc<Epoch>,
    /// The groups that it has.
    chain: Chain,
    blobs: Arc<dyn BlobStore>,
    /// The same as `blobs`, if some of them are still in the directory.
    backfill: Option<Arc<Backfill>>,
}

/// Resumes a log in a data directory.
fn begin(
    Recovery { mut scan, skipped, recovery }: Recovery,
    listing: &Listing,
    options: Options,
    callbacks: Callbacks,
    archive: Option<SealedArchive>,
) -> Result<OpenLog, OpenError> {
    let marks = OriginMarks::of(&scan.files.medium, listing, &options)?;
    scan.make_durable()?;
    closed_end::remove(&*scan.files.medium, listing)?;
    let identity = scan.files.identity;
    let geometry = scan.geometry();
    let end = scan.chain.end();
    let number = geometry.segment_of(geometry.place_for(end, BLOCK));
    let in_use = scan.chain.last_group().is_some() && geometry.replay_segment(end) == number;
    let used = in_use.then(|| geometry.offset_of(end));
    let allocated = geometry.start_of(number) + prepare_segment(&scan.files, number, used, recovery.epoch)?;

    let medium = Arc::clone(&scan.files.medium);
    let stats = Arc::new(LogStats::new());
    let groups =
        Arc::new(SegmentStore::new(scan.files, &options, Arc::clone(&stats), recovery.epoch, end..allocated));
    let (blobs, remote): (Arc<dyn BlobStore>, _) = match archive {
        Some(SealedArchive { epoch, chain, blobs, backfill }) => {
            (blobs, Some(Remote::Archive(Archive::new(epoch, chain, groups.clone(), backfill))))
        }
        None => (Arc::new(FileBlobs::new(medium)), None),
    };
    let storage = storage(identity, listing, groups, blobs, remote);
    let log = start(options, callbacks, stats, storage, &scan.chain, snapshot_state(listing, &skipped))?;
    Ok(OpenLog { log, recovery, marks: Some(marks) })
}

fn storage(
    identity: Identity,
    listing: &Listing,
    groups: Arc<dyn GroupStore>,
    blobs: Arc<dyn BlobStore>,
    remote: Option<Remote>,
) -> Storage {
    let read_ahead = Arc::new(ReadAhead::new(identity.geometry.segment_size()));
    let runs = RunFiles::new(Arc::clone(&blobs), identity, Arc::clone(&read_ahead), &listing.runs);
    if let Some(remote) = &remote {
        runs.skip_to(remote.epoch().run_base());
    }
    Storage { identity, groups, blobs, runs: Arc::new(runs), read_ahead, remote }
}

fn snapshot_state(listing: &Listing, skipped: &[DamagedSnapshot]) -> State {
    let damaged: Vec<u64> = skipped.iter().map(|skipped| skipped.position).collect();
    let whole = listing.snapshots.iter().rev().filter(|position| !damaged.contains(position));
    let mut state = State::with_snapshots(whole.copied().collect(), damaged);
    state.manifests = listing.manifests.clone();
    state
}

/// Writes the opening group (C-12) and starts the log.
fn start(
    options: Options,
    callbacks: Callbacks,
    stats: Arc<LogStats>,
    storage: Storage,
    recovered: &Chain,
    state: State,
) -> Result<Log, OpenError> {
    let last = recovered.last_group();
    let end = recovered.end();
    let chain = GroupChain {
        epoch: next_epoch(recovered),
        sequence: last.map_or(0, |last| last.sequence),
        checksum: last.map_or(0, |last| last.checksum),
        had_entries: true,
    };
    let core = LogCore::new(options, callbacks, stats, storage, chain, end, state);
    let slot = core.store.slot(end, GROUP_HEADER);
    let group = OpenGroup::begin(slot, core.pool.take(BLOCK as usize));
    let end = core.store_opening_group(group).map_err(|failure: LogFailure| OpenError::Medium {
        file: failure.file,
        doing: failure.doing,
        source: io::Error::other(failure.error),
    })?;
    core.begin_at(end);
    load_history(&core)?;
    Log::start(Arc::new(core)).map_err(OpenError::medium("the log", "starting a thread for"))
}

fn load_history(core: &LogCore) -> Result<(), OpenError> {
    let mut state = core.lock();
    if state.manifests.is_empty() {
        return Ok(());
    }
    let snapshots = state.snapshots.iter().chain(&state.damaged).copied().collect();
    let listing =
        Listing { snapshots, manifests: std::mem::take(&mut state.manifests), ..Listing::default() };
    let history = History::new(read_manifest(&*core.blobs, &listing, core.identity.log_id)?, &listing);
    // The history deletes its older snapshots itself.
    let recent = state.snapshots.get(KEPT - 1).copied().unwrap_or(0);
    state.snapshots.retain(|position| *position >= recent || !history.has_checkpoint(*position));
    core.runs.skip_to(history.last_run().max(core.runs.next_number() - 1));
    *core.history.lock() = history;
    Ok(())
}

/// Prepares the segment for the opening group, or resumes it if the log has already `used` part of it, and sets aside
/// all later segments. Returns how many of its bytes are allocated.
fn prepare_segment(
    files: &SegmentFiles,
    number: u64,
    used: Option<u64>,
    epoch: u32,
) -> Result<u64, OpenError> {
    files.set_aside_from(if used.is_some() { number + 1 } else { number });
    let allocated = used.map_or_else(|| files.allocation_for(0), |used| files.resume(number, used));
    if used.is_none() {
        let name = segment_name(number);
        files.prepare(number, epoch, allocated).map_err(OpenError::medium(&name, "preparing"))?;
    }
    for surplus in files.leftover().into_iter().filter(|leftover| *leftover > number + 1) {
        let name = segment_name(surplus);
        files.retire(surplus).map_err(OpenError::medium(&name, "setting aside"))?;
    }
    Ok(allocated)
}
