//! The regular work on partitions: old records, producers that are idle or too many.

use super::retention::Keep;
use super::table::PartitionTable;
use super::{Partition, Partitions};
use crate::catalog::Catalog;
use crate::config::{PRODUCER_BYTES, Settings, TopicSettings};
use crate::effect::Effects;
use ottla_types::record::{LogStartMoved, ProducersExpired};
use ottla_types::{Millis, Offset, TopicId, TopicPartition};
use std::collections::BTreeMap;

/// How often idle producers are looked for (Kafka's interval).
const EXPIRY_INTERVAL: Millis = Millis(600_000);

/// The maximum number of excess producers evicted per tick. This bounds the size of a step.
const MAX_EVICTIONS: usize = 1024;

/// A producer that wrote within this time may still retry a batch: librdkafka's default `message.timeout.ms`.
const RETRY_TIME: Millis = Millis(300_000);
/// How often eviction is retried while there are too many producers but all of them are spared.
const EVICTION_INTERVAL: Millis = Millis(1000);

/// The maximum number of partitions scanned per tick.
const PARTITIONS_AT_ONCE: usize = 2048;

/// A tick stops scanning once it has caused this many group position lookups.
const POSITIONS_AT_ONCE: usize = 16_384;

/// Kafka's default `retention.ms`, used for an imported topic that has only a size limit.
const DEFAULT_RETENTION: Millis = Millis(7 * 24 * 3_600_000);

/// What retention needs to know about groups.
pub(crate) struct Readers<C, F> {
    /// The number of groups that read a topic. Before a log start offset moves, each group's position is looked up,
    /// both to spare imported records and so that the host can warn about records that are deleted unread.
    pub(crate) count: C,
    pub(crate) imported: Option<ImportedRecords<F>>,
}

/// Kafka deletes whole segments, so an import can contain records that are past retention but that groups have not read
/// yet. Retention spares them for as long as the source could have kept them.
pub(crate) struct ImportedRecords<F> {
    /// The wall time at which the copy last caught up.
    pub(crate) switch: Millis,
    /// Returns the lowest group position in a partition that is at or above its log start offset.
    pub(crate) first_unread: F,
}

impl<F: Fn(TopicPartition, Offset) -> Option<Offset>> ImportedRecords<F> {
    /// The highest offset that may become the log start; none without a limit.
    fn limit(
        &self,
        at: TopicPartition,
        partition: &Partition,
        topic: &TopicSettings,
        wall: Millis,
    ) -> Option<Offset> {
        if wall.since(self.switch) > topic.retention.unwrap_or(DEFAULT_RETENTION) {
            return None;
        }
        let unread = (self.first_unread)(at, partition.log_start())?;
        // Kafka can exceed `retention.bytes`, but by less than one segment.
        let bytes =
            topic.retention_bytes.map(|bytes| bytes.saturating_add_unsigned(topic.compaction.segment_bytes));
        Some(
            partition
                .retained_from(wall, Keep { time: None, bytes, ..Keep::of(topic) })
                .map_or(unread, |by_size| by_size.max(unread)),
        )
    }
}

/// The periodic scans. Their state is volatile, so they run immediately after a restart.
#[derive(Debug, Default)]
pub(super) struct Sweeps {
    retention: Sweep,
    producers: Sweep,
    next_eviction: Millis,
    active_evictions: u64,
}

/// A search through all partitions, which may take several ticks.
#[derive(Clone, Copy, Debug, Default)]
struct Sweep {
    due: Millis,
    /// The last partition visited, while a scan is in progress.
    after: Option<TopicPartition>,
}

impl Sweep {
    /// Visits the next partitions if it is due. After the last one it is due again at `next`. `visit` returns the
    /// number of positions that are looked up for a partition.
    fn advance(
        &mut self,
        table: &PartitionTable,
        now: Millis,
        next: Millis,
        mut visit: impl FnMut(TopicPartition, &Partition) -> usize,
    ) {
        if self.due > now {
            return;
        }
        let mut partitions = table.after(self.after);
        let mut positions = 0;
        for (at, partition) in partitions.by_ref().take(PARTITIONS_AT_ONCE) {
            positions += visit(at, partition);
            self.after = Some(at);
            if positions >= POSITIONS_AT_ONCE {
                break;
            }
        }
        if partitions.next().is_none() {
            *self = Sweep { due: next, after: None };
        }
    }
}

impl Partitions {
    /// When [`Partitions::tick`] has something to do.
    pub(crate) fn deadline(&self, catalog: &Catalog) -> Millis {
        let regular = self.sweeps.retention.due.min(self.sweeps.producers.due);
        let has_too_many = self.has_producers_over(catalog.settings().producers_max);
        if has_too_many { regular.min(self.sweeps.next_eviction) } else { regular }
    }

    /// No idle producer is forgotten before this span is over.
    pub(crate) fn postpone_producers(&mut self, now: Millis, span: Millis) {
        self.sweeps.producers.due = now.after(span);
    }

    /// The age of records and idle producers is measured against `wall`, the wall time at `now`.
    pub(crate) fn tick(
        &mut self,
        now: Millis,
        wall: Millis,
        catalog: &Catalog,
        Readers { count, imported }: Readers<
            impl Fn(TopicId) -> usize,
            impl Fn(TopicPartition, Offset) -> Option<Offset>,
        >,
        out: &mut Effects,
    ) {
        let settings = catalog.settings();
        let next = now.after(settings.retention_check_interval);
        self.sweeps.retention.advance(&self.table, now, next, |at, partition| {
            let Some(topic) = catalog.topic(at.topic).filter(|topic| topic.settings.delete) else { return 0 };
            let keep = Keep::of(&topic.settings);
            let Some(due) = partition.retained_from(wall, keep) else { return 0 };
            let limit =
                imported.as_ref().and_then(|imported| imported.limit(at, partition, &topic.settings, wall));
            let log_start = limit.map_or(due, |limit| limit.min(due));
            if log_start > partition.log_start() {
                out.append(LogStartMoved { partition: at, log_start });
            }
            count(at.topic)
        });
        self.sweeps.producers.advance(&self.table, now, now.after(EXPIRY_INTERVAL), |partition, state| {
            let producers = state.idle_producers(wall, settings.producer_id_expiration);
            if !producers.is_empty() {
                out.append(ProducersExpired { partition, producers });
            }
            0
        });
    }

    /// Evicts the least recently used non-transactional producers when there are too many.
    ///
    /// Unless the limit is set explicitly, producers that may still retry can also use half of `free_bytes`.
    pub(crate) fn evict_producers(
        &mut self,
        now: Millis,
        wall: Millis,
        settings: &Settings,
        free_bytes: usize,
        out: &mut Effects,
    ) {
        let most = settings.producers_max;
        if !self.has_producers_over(most) || now < self.sweeps.next_eviction {
            return;
        }
        let is_given = settings.given("ottla.producers.max").is_some();
        let most_active =
            if is_given { most } else { most.saturating_add(free_bytes / 2 / PRODUCER_BYTES as usize) };
        let spares_active = !self.has_producers_over(most_active);
        let limit = if spares_active { most } else { most_active };
        let table = &self.table;
        // Evict slightly more than necessary, so that not every new producer causes a log record.
        let oldest = self.lru.least(limit - limit / 64, MAX_EVICTIONS, |at, id| table.get(at)?.producer(id));
        let mut by_partition = BTreeMap::<_, Vec<_>>::new();
        for (last_append, at, producer) in oldest {
            let is_active = wall.since(last_append) < RETRY_TIME;
            if is_active && spares_active {
                self.sweeps.next_eviction = now.after(EVICTION_INTERVAL);
                break;
            }
            self.sweeps.active_evictions += u64::from(is_active);
            by_partition.entry(at).or_default().push(producer);
        }
        for (partition, producers) in by_partition {
            out.append(ProducersExpired { partition, producers });
        }
    }

    /// How many producers this leader has evicted although they might still retry a batch.
    pub fn active_evictions(&self) -> u64 {
        self.sweeps.active_evictions
    }
}
