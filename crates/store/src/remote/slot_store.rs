//! The group store of a leader: one object for each group, up to eight in flight. Positions are those that a disk
//! would give, but padding is not stored.

use super::DataObjects;
use super::blobs::RunListing;
use super::bundler::Bundler;
use super::epoch::{Epoch, WriteError};
use super::gathering::{Gathering, WriteWaiter};
use super::pacing::{Pacing, PacingRule};
use super::slot_threads::SlotThreads;
use crate::error::LogFailure;
use crate::group_store::{
    GroupObserver, GroupSlot, GroupStore, LogProgress, MaintenanceStep, Reservation, SealedGroup,
    SpaceForecast, SpaceLevel,
};
use crate::medium::{ReadMode, RemovedFile};
use crate::options::BucketOptions;
use crate::stats::LogStats;
use bytes::Bytes;
use ottla_bucket::WalOutage;
use ottla_disk_format::slots::{Lease, MAX_IN_FLIGHT, Slot, SlotObject};
use ottla_disk_format::{GROUP_CAP, Geometry, align_up};
use ottla_sync::Mutex;
use std::io;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, AtomicU64, Ordering::Relaxed};
use std::time::{Duration, Instant};

/// New data is rejected while a slot has been in flight for this long, or while more than `MAX_BACKLOG_BYTES` are
/// waiting for a slot.
const MAX_STALL: Duration = Duration::from_secs(10);
const MAX_BACKLOG_BYTES: u64 = 128 << 20;

pub(crate) struct SlotStore {
    pub(crate) epoch: Arc<Epoch>,
    pub(crate) objects: Arc<DataObjects>,
    /// Only the leader of a WAL has one.
    pub(crate) bundler: Option<Bundler>,
    /// `Some` until the leader has listed the runs of earlier epochs.
    pub(crate) run_listing: Mutex<Option<RunListing>>,
    heartbeat: Option<Duration>,
    rule: PacingRule,
    /// None in a simulation.
    threads: Option<SlotThreads>,
    stats: Arc<LogStats>,
    progress: Mutex<Progress>,
    begun_slots: AtomicU64,
    /// A slot cannot be skipped, so it is tried until the log closes (C-05).
    retries_without_limit: AtomicBool,
}

struct Progress {
    next_slot: u64,
    last_submit: Duration,
    lease: Lease,
    pacing: Pacing,
    gathering: Gathering,
}

impl SlotStore {
    pub(crate) fn new(
        epoch: Arc<Epoch>,
        options: &BucketOptions,
        has_threads: bool,
        stats: Arc<LogStats>,
    ) -> SlotStore {
        let rule = match options.client.bucket.has_database() {
            _ if options.is_put_rate_strict => PacingRule::GivenBudget,
            true => PacingRule::Database,
            false => PacingRule::Bucket,
        };
        let progress = Progress {
            next_slot: epoch.first.position,
            last_submit: Duration::ZERO,
            pacing: Pacing::new(rule, options.puts_per_second),
            gathering: Gathering::default(),
            lease: Lease::new(options.timing()),
        };
        SlotStore {
            objects: Arc::new(DataObjects::new(
                options.client.clone(),
                epoch.identity.log_id,
                options.cache_bytes,
            )),
            epoch,
            bundler: None,
            run_listing: Mutex::default(),
            rule,
            threads: has_threads.then(SlotThreads::default),
            heartbeat: options.heartbeat.map(|pause| pause.min(options.timing().max_heartbeat)),
            stats,
            progress: Mutex::new(progress),
            begun_slots: AtomicU64::new(0),
            retries_without_limit: has_threads.into(),
        }
    }

    /// The same store for a node that leads. `snapshot` is where replay from the newest snapshot begins.
    pub(crate) fn leading(self, snapshot: Option<Slot>, run_listing: Option<RunListing>) -> SlotStore {
        let has_wal = self.epoch.client.bucket.has_wal();
        let bundler = has_wal.then(|| Bundler::new(Arc::clone(&self.epoch), snapshot));
        SlotStore { bundler, run_listing: Mutex::new(run_listing), ..self }
    }

    /// For how long the oldest slot has been in flight.
    pub(crate) fn stall(&self) -> Duration {
        self.progress.lock().lease.stall(self.now())
    }

    /// See [`crate::LogReader::written_slots`].
    pub(crate) fn written_slots(&self) -> Option<u64> {
        (!self.epoch.client.bucket.has_database()).then(|| self.begun_slots.load(Relaxed))
    }

    pub(crate) fn holds_lease(&self) -> bool {
        self.progress.lock().lease.holds(self.now())
    }

    /// The time until a group that is not full may overlap the groups in flight.
    pub(crate) fn put_delay(&self) -> Duration {
        let gathering = self.gathering_delay().unwrap_or_default();
        self.progress.lock().pacing.delay(self.now()).max(gathering)
    }

    /// How long a group that is not full waits for requests that are about to arrive, even if none is in flight.
    pub(crate) fn gathering_delay(&self) -> Option<Duration> {
        let Progress { pacing, gathering, .. } = &mut *self.progress.lock();
        Some(gathering.delay(Instant::now(), pacing.write_time())).filter(|delay| !delay.is_zero())
    }

    /// See [`crate::LogReader::expedite_writes`]. False if it changes nothing.
    pub(crate) fn expedite(&self, waiter: WriteWaiter) -> bool {
        if self.rule != PacingRule::Bucket {
            return false;
        }
        let mut progress = self.progress.lock();
        progress.pacing.expedite();
        progress.gathering.note(waiter);
        true
    }

    /// The time until an idle leader writes an empty group, which keeps followers from claiming.
    pub(crate) fn heartbeat_delay(&self) -> Option<Duration> {
        Some((self.progress.lock().last_submit + self.heartbeat?).saturating_sub(self.now()))
    }

    pub(crate) fn limit_retries(&self) {
        self.retries_without_limit.store(false, Relaxed);
    }

    fn now(&self) -> Duration {
        self.epoch.client.clock.now()
    }

    fn geometry(&self) -> Geometry {
        self.epoch.identity.geometry
    }

    fn begin(&self, group: &SealedGroup) -> Slot {
        let mut progress = self.progress.lock();
        let now = self.now();
        let position =
            std::mem::replace(&mut progress.next_slot, group.position + align_up(group.buffer.len() as u64));
        self.begun_slots.fetch_add(1, Relaxed);
        progress.last_submit = now;
        progress.pacing.begin(now);
        progress.gathering.begin(position, Instant::now());
        progress.lease.begin(position, now);
        self.epoch.slot(position)
    }

    fn create(&self, slot: Slot, bytes: &Bytes) -> Result<(), LogFailure> {
        while let Err(error) = self.epoch.write(slot, bytes) {
            match error {
                WriteError::Unavailable(error) if self.retries_without_limit.load(Relaxed) => {
                    let store = WalOutage::store_of(&error);
                    tracing::warn!(
                        %error,
                        "{store} is not accepting log writes; nothing is acknowledged until it does"
                    );
                }
                WriteError::Unavailable(error) => return Err(failure(slot, &error)),
                WriteError::Fatal(failure) => return Err(failure),
            }
        }
        self.bundler.iter().for_each(|bundler| bundler.add(SlotObject { slot, size: bytes.len() as u64 }));
        Ok(())
    }

    fn write(&self, slot: Slot, mut group: SealedGroup, observer: &dyn GroupObserver) {
        let begun = self.now();
        if let Err(failure) = group.buffer.lend(|bytes| self.create(slot, bytes)) {
            return observer.failed(failure);
        }
        self.progress.lock().pacing.finish(self.now() - begun);
        self.progress.lock().gathering.finish(slot.position, Instant::now());
        crate::stalls::report("bucket: write of the log", self.now() - begun);
        self.stats.syncs.record((self.now() - begun).as_nanos() as u64);
        self.progress.lock().lease.finish(slot.position);
        observer.finished(group);
    }
}

fn failure(slot: Slot, error: &io::Error) -> LogFailure {
    LogFailure { file: slot.key(), doing: "writing", error: error.to_string() }
}

impl GroupStore for Arc<SlotStore> {
    fn max_in_flight(&self) -> usize {
        MAX_IN_FLIGHT
    }

    fn largest_entry(&self) -> u64 {
        self.geometry().largest_entry()
    }

    fn slot(&self, after: u64, len: usize) -> GroupSlot {
        let position = self.geometry().place_for(after, align_up(len as u64));
        let rest = (self.segment_end(position) - position) as usize;
        // Absorb a small remainder of the segment, which would otherwise take up a whole in-flight write.
        GroupSlot { position, limit: if rest <= GROUP_CAP + GROUP_CAP / 2 { rest } else { GROUP_CAP } }
    }

    fn padded_len(&self, len: usize) -> u64 {
        align_up(len as u64)
    }

    fn reservation(&self, _position: u64) -> Reservation {
        Reservation::Ready
    }

    fn submit(&self, group: SealedGroup, observer: Arc<dyn GroupObserver>) {
        let slot = self.begin(&group);
        let Some(threads) = &self.threads else { return self.write(slot, group, &*observer) };
        let store = Arc::clone(self);
        let receiver = Arc::clone(&observer);
        if let Err(error) = threads.run(move || store.write(slot, group, &*receiver)) {
            observer.failed(failure(slot, &error));
        }
    }

    fn sync(&self, _position: u64) -> Result<(), LogFailure> {
        Ok(())
    }

    fn read(&self, position: u64, buf: &mut [u8], mode: ReadMode) -> io::Result<()> {
        match mode {
            ReadMode::NonBlocking => Err(io::ErrorKind::WouldBlock.into()),
            ReadMode::Blocking => self.epoch.read(position, buf),
        }
    }

    fn segment_size(&self) -> u64 {
        self.geometry().segment_size()
    }

    fn segment_of(&self, position: u64) -> u64 {
        self.geometry().segment_of(position)
    }

    fn segment_end(&self, position: u64) -> u64 {
        self.geometry().end_of(self.segment_of(position))
    }

    fn segments(&self) -> Vec<u64> {
        self.epoch.freeable_segments()
    }

    fn is_live(&self, segment: u64) -> bool {
        self.epoch.has_segment(segment)
    }

    fn free(&self, segment: u64) -> Result<Vec<RemovedFile>, LogFailure> {
        self.epoch.free_segment(segment);
        self.bundler.iter().for_each(|bundler| bundler.delete_where(|other| other == segment));
        Ok(Vec::new())
    }

    fn space(&self, end: u64, _bytes: u64) -> SpaceForecast {
        let progress = self.progress.lock();
        let is_full =
            progress.lease.stall(self.now()) >= MAX_STALL || end > progress.next_slot + MAX_BACKLOG_BYTES;
        SpaceForecast { level: if is_full { SpaceLevel::Full } else { SpaceLevel::Plenty }, pending: None }
    }

    fn keep_free(&self, _bytes: u64) {}

    fn free_space(&self) -> io::Result<u64> {
        Err(io::ErrorKind::Unsupported.into())
    }

    fn capacity(&self) -> io::Result<Option<u64>> {
        Ok(None)
    }

    fn describe(&self) -> String {
        format!("{}, epoch {}", self.epoch.client.bucket.url(), self.epoch.first.claim.epoch)
    }

    fn maintain(&self, _log: &dyn LogProgress) -> Result<MaintenanceStep, LogFailure> {
        Ok(MaintenanceStep::Idle { due: u64::MAX })
    }
}
