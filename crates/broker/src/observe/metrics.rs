//! Metrics of the broker since it started. Any thread counts, with a few atomic additions.
//! It must not know how metrics are named or exported.

use super::reached_limits::ReachedLimits;
use ottla_store::{DURATIONS, Histogram, HistogramView};
use ottla_sync::{Mutex, MutexGuard, RwLock};
use ottla_types::TopicId;
use ottla_types::record::{
    BatchReferenced, CatalogRecord, LogRecord, PartitionRecord, TopicDeleted, TopicHidden, TransactionRecord,
};
use ottla_wire::{ApiKey, ErrorCode};
use std::cell::Cell;
use std::collections::{BTreeMap, HashMap};
use std::sync::atomic::{AtomicU64, Ordering::Relaxed};
use std::sync::{Arc, OnceLock};
use std::time::{Duration, Instant};

tokio::task_local! {
    /// How long the request that is being answered has been in [`count_as_wait`].
    static WAIT: Cell<Duration>;
}

/// Answers a request with a timer for [`count_as_wait`].
pub(crate) fn with_wait_timer<F: Future>(answer: F) -> impl Future<Output = F::Output> {
    WAIT.scope(Cell::default(), answer)
}

/// Waits for records, for the members of a group, or for the leader. The time does not count as work.
pub(crate) async fn count_as_wait<F: Future>(wait: F) -> F::Output {
    let begun = Instant::now();
    let output = wait.await;
    // Background tasks have no timer.
    let _ = WAIT.try_with(|total| total.set(total.get() + begun.elapsed()));
    output
}

/// A number that only increases.
#[derive(Debug, Default)]
pub struct Counter(AtomicU64);

impl Counter {
    pub(crate) fn add(&self, more: u64) {
        self.0.fetch_add(more, Relaxed);
    }

    /// The number now.
    pub fn get(&self) -> u64 {
        self.0.load(Relaxed)
    }
}

/// A number that increases and decreases.
#[derive(Debug, Default)]
pub struct Level(AtomicU64);

impl Level {
    pub(crate) fn set(&self, now: u64) {
        self.0.store(now, Relaxed);
    }

    /// The number now.
    pub fn get(&self) -> u64 {
        self.0.load(Relaxed)
    }
}

/// The bytes that have crossed zones.
#[derive(Debug, Default)]
pub struct CrossZoneMetrics {
    /// Sent by this replica.
    pub to_leader: Counter,
    /// Received by this replica.
    pub from_leader: Counter,
    /// Records for consumers whose `client.rack` is another zone.
    pub to_consumers: Counter,
}

/// Metrics of the broker since it started.
#[derive(Debug)]
pub struct Metrics {
    /// By API number; none for an API that is not served. Set when the server starts.
    apis: OnceLock<Vec<Option<ApiMetrics>>>,
    /// Requests of an API or version that is not served, and malformed requests. Their connections were closed.
    pub malformed: Counter,
    /// Connections that were accepted.
    pub accepted: Counter,
    /// Connections that ended.
    pub closed: Counter,
    /// Connections that were closed at once because of a connection limit.
    pub turned_away: Counter,
    /// Rejections caused by the other client limits.
    pub limits: ReachedLimits,
    /// The traffic between zones.
    pub cross_zone: CrossZoneMetrics,
    /// Transactions that committed.
    pub committed: Counter,
    /// Transactions that aborted, whether by their producer, by fencing, by timeout or by an administrator.
    pub aborted: Counter,
    /// Steps of transactions that were acknowledged without waiting for the log.
    pub early_acks: Counter,
    /// Commits that were refused because a crash may have lost such steps.
    pub refused_commits: Counter,
    /// Bytes of the records that were sent to the witness.
    pub witness_bytes: Counter,
    /// Records that this leader has fetched from the witness of its predecessor.
    pub recovered_records: Counter,
    /// The log bytes from the first batch that is not in a run to the end of the log.
    pub tail_bytes: Level,
    /// Batches and markers that are in no run.
    pub tail_batches: Level,
    /// Bytes of the large batches that stay in their segments.
    pub adopted_bytes: Level,
    /// Bytes of the batches that this replica has written to data objects.
    pub uploaded: Counter,
    /// Jobs that this replica has finished for the leader.
    pub jobs_for_leader: Counter,
    /// Sorted runs.
    pub runs: Level,
    /// Bytes of batches written into runs. A batch counts each time it is rewritten.
    pub rewritten: Counter,
    /// Failed attempts to write runs.
    pub rewrites_failed: Counter,
    /// Produce requests whose connection was muted because the tail of the log was nearly full.
    pub throttled: Counter,
    /// Produce requests that waited because the tail of the log was full.
    pub waited: Counter,
    /// Producers that a partition forgot: idle for `producer.id.expiration.ms`, or the least recently used above
    /// `ottla.producers.max`.
    pub producers_forgotten: Counter,
    /// The background jobs that write runs.
    pub maintenance: MaintenanceMetrics,
    /// The work that only one thread at a time can do.
    pub serial: SerialTimes,
    topics: RwLock<HashMap<TopicId, Arc<TopicMetrics>>>,
}

/// Metrics of the background jobs, by kind. Only the leader sets them.
#[derive(Debug, Default)]
pub struct MaintenanceMetrics {
    /// Moves batches from the tail of the log into runs.
    pub flush: JobMetrics,
    /// Joins small parts into large ones.
    pub merge: JobMetrics,
    /// Removes the superseded records of compacted topics.
    pub compaction: JobMetrics,
    /// Frees dead space in runs.
    pub reclaim: JobMetrics,
    /// Removes deleted records from the storage.
    pub erasure: JobMetrics,
    quarantined: Mutex<Vec<u64>>,
}

/// Metrics of one kind of background job.
#[derive(Debug, Default)]
pub struct JobMetrics {
    /// Jobs that have finished.
    pub jobs: Counter,
    /// Bytes that they wrote into runs.
    pub written_bytes: Counter,
    /// Jobs in progress.
    pub running: Level,
    /// Bytes that are due and not yet processed.
    pub debt_bytes: Level,
}

impl MaintenanceMetrics {
    /// Replaces the list of quarantined runs.
    pub fn set_quarantined(&self, runs: Vec<u64>) {
        *self.quarantined.lock() = runs;
    }

    /// The numbers of the damaged runs that jobs leave alone until the next start.
    pub fn quarantined(&self) -> Vec<u64> {
        self.quarantined.lock().clone()
    }
}

/// Time spent on serial work that has no dedicated thread.
#[derive(Debug, Default)]
pub struct SerialTimes {
    /// How long turns have held the lock of the state machine.
    pub lock_held_nanos: Counter,
    /// Their CPU time, estimated from a sample.
    pub lock_cpu_nanos: Counter,
    /// The CPU time of the first thread of each rewriting job that has ended.
    pub rewriting_cpu_nanos: Counter,
    /// The CPU time of writing snapshots.
    pub snapshots_cpu_nanos: Counter,
}

/// Metrics of one API.
#[derive(Debug)]
pub struct ApiMetrics {
    latency: Histogram,
    work: Histogram,
    /// Nanoseconds that requests waited for records, for the members of a group, or for the leader.
    pub wait_nanos: Counter,
    /// Bytes of requests, length prefixes included.
    pub bytes_in: Counter,
    /// The part of them that replicas have forwarded.
    pub(crate) bytes_from_replicas: Counter,
    /// Bytes of responses, length prefixes included.
    pub bytes_out: Counter,
    /// Requests that got a closed connection instead of a response.
    pub broken: Counter,
    /// Requests that this replica has passed to the leader, which counts them too.
    pub forwarded: Counter,
    errors: Mutex<BTreeMap<i16, u64>>,
}

/// Metrics of one listener (S-402).
#[derive(Debug, Default)]
pub struct ListenerMetrics {
    /// Connections that were accepted.
    pub accepted: Counter,
    /// Connections that ended.
    pub closed: Counter,
    /// TLS handshakes that failed or took too long.
    pub failed_handshakes: Counter,
    /// First SASL logins of connections that succeeded.
    pub successful_authentications: Counter,
    /// First SASL logins of connections that failed.
    pub failed_authentications: Counter,
    /// Later SASL logins (KIP-368) that succeeded.
    pub successful_reauthentications: Counter,
    /// Later SASL logins that failed.
    pub failed_reauthentications: Counter,
    /// Connections that were closed because their login had expired or its credential was revoked.
    pub expired_connections: Counter,
}

/// Metrics of one topic.
#[derive(Debug, Default)]
pub struct TopicMetrics {
    /// Bytes of batches that were appended, without duplicates.
    pub produced_bytes: Counter,
    /// Records that were appended.
    pub produced_records: Counter,
    /// Bytes of batches that were sent to consumers.
    pub fetched_bytes: Counter,
    /// Offsets that those batches span.
    pub fetched_records: Counter,
}

impl Metrics {
    pub(crate) fn new() -> Metrics {
        Metrics {
            apis: OnceLock::new(),
            malformed: Counter::default(),
            accepted: Counter::default(),
            closed: Counter::default(),
            turned_away: Counter::default(),
            limits: ReachedLimits::default(),
            cross_zone: CrossZoneMetrics::default(),
            committed: Counter::default(),
            aborted: Counter::default(),
            early_acks: Counter::default(),
            refused_commits: Counter::default(),
            witness_bytes: Counter::default(),
            recovered_records: Counter::default(),
            tail_bytes: Level::default(),
            adopted_bytes: Level::default(),
            uploaded: Counter::default(),
            jobs_for_leader: Counter::default(),
            tail_batches: Level::default(),
            runs: Level::default(),
            rewritten: Counter::default(),
            rewrites_failed: Counter::default(),
            throttled: Counter::default(),
            waited: Counter::default(),
            producers_forgotten: Counter::default(),
            maintenance: MaintenanceMetrics::default(),
            serial: SerialTimes::default(),
            topics: RwLock::default(),
        }
    }

    /// Starts to count the requests of these APIs. Has no effect the second time.
    pub(crate) fn serve(&self, served: impl Iterator<Item = ApiKey>) {
        self.apis.get_or_init(|| {
            let mut apis = Vec::new();
            for number in served.filter_map(|key| usize::try_from(key.0).ok()) {
                apis.resize_with(apis.len().max(number + 1), || None);
                apis[number] = Some(ApiMetrics::new());
            }
            apis
        });
    }

    /// The APIs that are served, by number.
    pub fn apis(&self) -> impl Iterator<Item = (ApiKey, &ApiMetrics)> {
        let numbered = (0_i16..).zip(self.apis.get().into_iter().flatten());
        numbered.filter_map(|(key, api)| Some((ApiKey(key), api.as_ref()?)))
    }

    /// One API, if it is served.
    pub fn api(&self, key: ApiKey) -> Option<&ApiMetrics> {
        self.apis.get()?.get(usize::try_from(key.0).ok()?)?.as_ref()
    }

    /// The topics that had traffic since the start and were not deleted.
    pub fn topics(&self) -> Vec<(TopicId, Arc<TopicMetrics>)> {
        let topics = self.topics.read();
        topics.iter().map(|(id, topic)| (*id, Arc::clone(topic))).collect()
    }

    /// Counts a record that was appended to the log.
    pub(crate) fn appended(&self, record: &LogRecord) {
        match record {
            LogRecord::Partitions(
                PartitionRecord::BatchAppended(batch)
                | PartitionRecord::BatchReferenced(BatchReferenced { batch, .. }),
            ) => self.of_topic(batch.partition.topic, |topic| {
                topic.produced_bytes.add(u64::from(batch.summary.size));
                topic.produced_records.add(u64::try_from(batch.summary.record_count).unwrap_or(0));
            }),
            LogRecord::Transactions(TransactionRecord::TransactionEnded(ended)) => {
                let counter = if ended.marker.commit { &self.committed } else { &self.aborted };
                counter.add(1);
            }
            LogRecord::Partitions(PartitionRecord::ProducersExpired(expired)) => {
                self.producers_forgotten.add(expired.producers.len() as u64);
            }
            LogRecord::Catalog(
                CatalogRecord::TopicDeleted(TopicDeleted { id, .. })
                | CatalogRecord::TopicHidden(TopicHidden { id, .. }),
            ) => {
                self.topics.write().remove(id);
            }
            LogRecord::Partitions(_) | LogRecord::Transactions(_) | LogRecord::Catalog(_) => {}
            LogRecord::Groups(_)
            | LogRecord::Offsets(_)
            | LogRecord::SnapshotReached(_)
            | LogRecord::Import(_)
            | LogRecord::Rewinds(_)
            | LogRecord::Outboxes(_)
            | LogRecord::TimeMarked(_) => {}
            LogRecord::Acls(_) | LogRecord::Users(_) | LogRecord::Quotas(_) | LogRecord::ChangeNoted(_) => {}
            LogRecord::DelegationTokens(_) | LogRecord::Nodes(_) | LogRecord::Registry(_) => {}
        }
    }

    /// Counts batches of a topic that are sent to a consumer.
    pub(crate) fn fetched(&self, topic: TopicId, bytes: u64, records: u64) {
        self.of_topic(topic, |topic| {
            topic.fetched_bytes.add(bytes);
            topic.fetched_records.add(records);
        });
    }

    fn of_topic(&self, id: TopicId, count: impl FnOnce(&TopicMetrics)) {
        if let Some(topic) = self.topics.read().get(&id) {
            return count(topic);
        }
        count(self.topics.write().entry(id).or_default());
    }
}

impl ApiMetrics {
    fn new() -> ApiMetrics {
        ApiMetrics {
            latency: Histogram::new(DURATIONS),
            work: Histogram::new(DURATIONS),
            wait_nanos: Counter::default(),
            bytes_in: Counter::default(),
            bytes_from_replicas: Counter::default(),
            bytes_out: Counter::default(),
            broken: Counter::default(),
            forwarded: Counter::default(),
            errors: Mutex::default(),
        }
    }

    /// The time from the moment a request began until its response was ready, in nanoseconds. It includes the time that
    /// a request asked to wait, as Fetch does.
    pub fn latency(&self) -> HistogramView {
        self.latency.view()
    }

    /// [`ApiMetrics::latency`] minus [`ApiMetrics::wait_nanos`]. It includes time spent waiting for the disk.
    pub fn work(&self) -> HistogramView {
        self.work.view()
    }

    /// The number of responses by error code, without NONE.
    pub fn errors(&self) -> Vec<(ErrorCode, u64)> {
        self.lock().iter().map(|(code, count)| (ErrorCode(*code), *count)).collect()
    }

    pub(crate) fn record_latency(&self, time: Duration) {
        let nanos = |time: Duration| u64::try_from(time.as_nanos()).unwrap_or(u64::MAX);
        let wait = WAIT.try_with(Cell::get).unwrap_or_default();
        self.latency.record(nanos(time));
        self.work.record(nanos(time.saturating_sub(wait)));
        self.wait_nanos.add(nanos(wait));
    }

    pub(crate) fn error(&self, code: ErrorCode) {
        if code != ErrorCode::NONE {
            *self.lock().entry(code.0).or_default() += 1;
        }
    }

    fn lock(&self) -> MutexGuard<'_, BTreeMap<i16, u64>> {
        self.errors.lock()
    }
}
