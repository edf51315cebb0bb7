//! The values in force of the broker's configuration keys, with their types.

use super::broker::find;
use super::group::GroupSettings;
use super::io::IoSettings;
use super::memory::{MemoryPlan, Process};
use super::outbox::{OutboxSettings, split_outbox_key};
use super::threads::{IO_THREADS, NETWORK_THREADS, ThreadPlan};
use ottla_types::Millis;
use std::collections::BTreeMap;

/// The broker's settings.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Settings {
    given: BTreeMap<String, String>,
    process: Process,
    pub(crate) groups: GroupSettings,
    /// `ottla.memory.limit.bytes`, and what follows from it.
    pub memory: MemoryPlan,
    /// The settings of connections, buffers and the bucket.
    pub io: IoSettings,
    /// What the listeners require. Flags define listeners too, so the caller that binds them sets this. None if the
    /// process has no listeners.
    pub authentication: Option<super::Authentication>,
    /// `node.id`.
    pub node_id: i32,
    /// `num.partitions`.
    pub num_partitions: i32,
    /// `default.replication.factor`.
    pub default_replication_factor: i16,
    /// `ottla.clamp.replication.factor`.
    pub clamp_replication_factor: bool,
    /// `auto.create.topics.enable`.
    pub auto_create_topics: bool,
    /// `delete.topic.enable`.
    pub delete_topic_enable: bool,
    /// `log.retention.check.interval.ms`.
    pub retention_check_interval: Millis,
    /// `ottla.retention.grace.ms`.
    pub retention_grace: Millis,
    /// `log.cleaner.enable`.
    pub cleaner_enable: bool,
    /// `log.cleaner.backoff.ms`.
    pub cleaner_backoff: Millis,
    /// `log.cleaner.dedupe.buffer.size`.
    pub cleaner_buffer: usize,
    /// `transaction.max.timeout.ms`.
    pub transaction_max_timeout: Millis,
    /// `transactional.id.expiration.ms`.
    pub transactional_id_expiration: Millis,
    /// `producer.id.expiration.ms`.
    pub producer_id_expiration: Millis,
    /// `ottla.producers.max`.
    pub producers_max: usize,
    /// `offsets.retention.minutes`, in milliseconds.
    pub offsets_retention: Millis,
    /// `offsets.retention.check.interval.ms`.
    pub offsets_retention_check_interval: Millis,
    /// `offset.metadata.max.bytes`, counted in UTF-16 units as Kafka does (T-166).
    pub offset_metadata_max: usize,
    /// `offsets.topic.num.partitions`.
    pub offsets_partitions: i32,
    /// `group.initial.rebalance.delay.ms`.
    pub group_initial_rebalance_delay: Millis,
    /// `group.min.session.timeout.ms`.
    pub group_min_session_timeout: Millis,
    /// `group.max.session.timeout.ms`.
    pub group_max_session_timeout: Millis,
    /// `group.max.size`.
    pub group_max_size: usize,
    /// `ottla.tail.max.bytes`.
    pub tail_max_bytes: u64,
    /// `ottla.tail.max.batches`.
    pub tail_max_batches: usize,
    /// `ottla.adopt.max.batches`.
    pub adopt_max_batches: u64,
    /// `ottla.adopt.min.batch.bytes`.
    pub adopt_min_batch_bytes: u64,
    /// `ottla.cluster.level.max`.
    pub cluster_level_max: i16,
    /// `ottla.cluster.settings.version`.
    pub cluster_settings_version: i32,
    /// `ottla.cluster.join.delay.ms`.
    pub cluster_join_delay: Millis,
    /// `ottla.cluster.flush.ms`.
    pub cluster_flush: Millis,
    /// `ottla.cluster.inline.max.bytes`.
    pub cluster_inline_max_bytes: usize,
    /// `ottla.cluster.inline.bytes.per.second`.
    pub cluster_inline_bytes_per_second: u64,
    /// `ottla.rewrite.buffer.bytes`.
    pub rewrite_buffer: u64,
    /// `ottla.erase.delay.ms`; none if deleted records are not erased.
    pub erase_delay: Option<Millis>,
    /// `ottla.history.ms`; none if no history is kept.
    pub history: Option<Millis>,
    /// `ottla.erase.max.bytes.per.second`.
    pub erase_bytes_per_second: u64,
    /// `ottla.run.max.bytes`.
    pub run_max_bytes: u64,
    /// `ottla.runs.max`.
    pub runs_max: usize,
    /// `ottla.group.bytes`, if it is set.
    pub group_bytes: Option<usize>,
    /// `delegation.token.max.lifetime.ms`.
    pub token_max_lifetime: Millis,
    /// `delegation.token.expiry.time.ms`.
    pub token_expiry_time: Millis,
    /// `delegation.token.expiry.check.interval.ms`.
    pub token_expiry_check_interval: Millis,
    /// `quota.window.num` and `quota.window.size.seconds`.
    pub quota_windows: (u32, u32),
    /// `controller.quota.window.num` and `controller.quota.window.size.seconds`.
    pub controller_quota_windows: (u32, u32),
}

impl Default for Settings {
    fn default() -> Settings {
        Settings::resolve(BTreeMap::new(), Process::default())
    }
}

impl Settings {
    /// These settings with some keys replaced.
    pub fn overlaid(&self, more: &BTreeMap<String, String>) -> Settings {
        let mut given = self.given.clone();
        given.extend(more.iter().map(|(name, value)| (name.clone(), value.clone())));
        Settings { authentication: self.authentication, ..Settings::resolve(given, self.process) }
    }

    /// Resolves these settings again for the memory and role of `process`.
    pub fn in_process(self, process: Process) -> Settings {
        Settings { authentication: self.authentication, ..Settings::resolve(self.given, process) }
    }

    /// Whether the process is a node of a cluster.
    pub fn is_in_cluster(&self) -> bool {
        self.process.is_in_cluster
    }

    pub(super) fn has_bucket(&self) -> bool {
        self.process.has_bucket
    }

    /// `num.network.threads` and `num.io.threads`, and what follows from them.
    pub fn threads(&self) -> ThreadPlan {
        self.memory.threads
    }

    /// `broker.rack`; none if it is empty.
    pub fn rack(&self) -> Option<&str> {
        self.given("broker.rack").map(str::trim).filter(|rack| !rack.is_empty())
    }

    /// Whether `replica.selector.class` lets this node send consumers to another one.
    pub fn redirects_consumers(&self) -> bool {
        self.given("replica.selector.class").map(str::trim)
            != Some("org.apache.kafka.common.replica.LeaderSelector")
    }

    /// `ottla.bucket.requests.max`.
    pub fn max_bucket_requests(&self) -> usize {
        self.count("ottla.bucket.requests.max")
    }

    /// All explicitly configured values, by key.
    pub fn all_given(&self) -> &BTreeMap<String, String> {
        &self.given
    }

    /// The outboxes that these settings declare, by name.
    pub fn outboxes(&self) -> BTreeMap<String, OutboxSettings> {
        let mut outboxes = BTreeMap::<String, OutboxSettings>::new();
        for (key, value) in self.all_given() {
            if let Some((name, rest)) = split_outbox_key(key) {
                outboxes.entry(name.to_owned()).or_default().insert(rest.to_owned(), value.clone());
            }
        }
        outboxes
    }

    /// The explicitly configured value of a key.
    pub fn given(&self, name: &str) -> Option<&str> {
        self.given.get(name).map(String::as_str)
    }

    /// The effective value of a broker key: the configured value (possibly set in another unit), then the default, or
    /// `None` if it has neither. Buffer sizes are adjusted to fit the memory limit.
    pub fn value(&self, name: &str) -> Option<String> {
        match name {
            "log.retention.ms" => return Some(self.retention_ms().to_string()),
            "log.roll.ms" => return Some(self.roll_ms().to_string()),
            _ if self.given(name).is_some() => {}
            NETWORK_THREADS => return Some(self.threads().network.to_string()),
            IO_THREADS => return Some(self.threads().io.to_string()),
            "log.flush.interval.ms" => return self.value("log.flush.scheduler.interval.ms"),
            "log.roll.jitter.ms" => {
                let hours = self.value("log.roll.jitter.hours")?.trim().parse::<i64>().ok()?;
                return Some(hours.saturating_mul(3_600_000).to_string());
            }
            _ => {}
        }
        if let Some(fitted) = self.memory.value(name) {
            return Some(fitted.to_string());
        }
        let default = || find(name).map(|key| key.default).filter(|text| !text.is_empty());
        self.given(name).or_else(default).map(str::to_owned)
    }

    /// The effective value of a key that holds a count, or 0 for any other key.
    pub fn count(&self, name: &str) -> usize {
        self.value(name).and_then(|text| text.trim().parse().ok()).unwrap_or(0)
    }

    /// The value of a key for one listener. In order of precedence: the value for this listener and mechanism, for this
    /// listener, for all listeners, and the default (S-14).
    pub fn value_for(&self, listener: &str, mechanism: Option<&str>, name: &str) -> Option<String> {
        let listener = listener.to_lowercase();
        let of_mechanism = mechanism
            .and_then(|of| self.given(&format!("listener.name.{listener}.{}.{name}", of.to_lowercase())));
        let of_listener = of_mechanism.or_else(|| self.given_for(&listener, name));
        of_listener.map(str::to_owned).or_else(|| self.value(name))
    }

    /// The value configured specifically for this listener.
    pub fn given_for(&self, listener: &str, name: &str) -> Option<&str> {
        self.given(&format!("listener.name.{}.{name}", listener.to_lowercase()))
    }

    /// The retention time, from the finest configured unit: milliseconds, minutes or hours. -1 means no limit.
    pub(super) fn retention_ms(&self) -> i64 {
        let given = |name: &str| self.given(name).and_then(|text| text.trim().parse::<i64>().ok());
        let (count, unit) = match (given("log.retention.ms"), given("log.retention.minutes")) {
            (Some(ms), _) => (ms, 1),
            (None, Some(minutes)) => (minutes, 60_000),
            (None, None) => (given("log.retention.hours").unwrap_or(168), 3_600_000),
        };
        if count < 0 { -1 } else { count.saturating_mul(unit) }
    }

    /// The maximum time span of a part, from the finest configured unit.
    fn roll_ms(&self) -> i64 {
        let given = |name: &str| self.given(name).and_then(|text| text.trim().parse::<i64>().ok());
        given("log.roll.ms")
            .unwrap_or_else(|| given("log.roll.hours").unwrap_or(168).saturating_mul(3_600_000))
    }

    pub(super) fn resolve(given: BTreeMap<String, String>, process: Process) -> Settings {
        let memory = memory_plan(&given, process);
        let text = |name: &str| -> String {
            if let Some(fitted) = memory.value(name) {
                return fitted.to_string();
            }
            let key = find(name);
            let default = || key.map_or("", |key| key.default).to_owned();
            given.get(name).map(|value| value.trim().to_owned()).unwrap_or_else(default)
        };
        let number = |name: &str| text(name).parse::<i64>().unwrap_or_default();
        let int = |name: &str| i32::try_from(number(name)).unwrap_or(i32::MAX);
        let millis = |name: &str| Millis(number(name));
        let size = |name: &str| u64::try_from(number(name)).unwrap_or_default();
        let count = |name: &str| usize::try_from(number(name)).unwrap_or(usize::MAX);
        let few = |name: &str| u32::try_from(number(name)).unwrap_or(u32::MAX);
        let windows =
            |of: &str| (few(&format!("{of}.window.num")), few(&format!("{of}.window.size.seconds")));
        let flag = |name: &str| text(name).eq_ignore_ascii_case("true");
        Settings {
            groups: GroupSettings::resolve(text),
            io: IoSettings::resolve(size),
            node_id: int("node.id"),
            num_partitions: int("num.partitions"),
            default_replication_factor: i16::try_from(number("default.replication.factor")).unwrap_or(1),
            clamp_replication_factor: flag("ottla.clamp.replication.factor"),
            auto_create_topics: flag("auto.create.topics.enable"),
            delete_topic_enable: flag("delete.topic.enable"),
            retention_check_interval: millis("log.retention.check.interval.ms"),
            retention_grace: millis("ottla.retention.grace.ms"),
            cleaner_enable: flag("log.cleaner.enable"),
            cleaner_backoff: millis("log.cleaner.backoff.ms"),
            cleaner_buffer: usize::try_from(number("log.cleaner.dedupe.buffer.size")).unwrap_or(usize::MAX),
            transaction_max_timeout: millis("transaction.max.timeout.ms"),
            transactional_id_expiration: millis("transactional.id.expiration.ms"),
            producer_id_expiration: millis("producer.id.expiration.ms"),
            producers_max: count("ottla.producers.max"),
            offsets_retention: Millis(number("offsets.retention.minutes") * 60_000),
            offsets_retention_check_interval: millis("offsets.retention.check.interval.ms"),
            token_max_lifetime: millis("delegation.token.max.lifetime.ms"),
            token_expiry_time: millis("delegation.token.expiry.time.ms"),
            token_expiry_check_interval: millis("delegation.token.expiry.check.interval.ms"),
            offset_metadata_max: count("offset.metadata.max.bytes"),
            offsets_partitions: int("offsets.topic.num.partitions"),
            group_initial_rebalance_delay: millis("group.initial.rebalance.delay.ms"),
            group_min_session_timeout: millis("group.min.session.timeout.ms"),
            group_max_session_timeout: millis("group.max.session.timeout.ms"),
            group_max_size: count("group.max.size"),
            tail_max_bytes: size("ottla.tail.max.bytes"),
            tail_max_batches: count("ottla.tail.max.batches"),
            adopt_max_batches: size("ottla.adopt.max.batches"),
            adopt_min_batch_bytes: size("ottla.adopt.min.batch.bytes"),
            cluster_level_max: count("ottla.cluster.level.max") as i16,
            cluster_settings_version: int("ottla.cluster.settings.version"),
            cluster_join_delay: millis("ottla.cluster.join.delay.ms"),
            cluster_flush: millis("ottla.cluster.flush.ms"),
            cluster_inline_max_bytes: count("ottla.cluster.inline.max.bytes"),
            cluster_inline_bytes_per_second: size("ottla.cluster.inline.bytes.per.second"),
            rewrite_buffer: size("ottla.rewrite.buffer.bytes"),
            erase_delay: Some(millis("ottla.erase.delay.ms")).filter(|delay| delay.0 >= 0),
            history: Some(millis("ottla.history.ms")).filter(|window| window.0 > 0),
            erase_bytes_per_second: size("ottla.erase.max.bytes.per.second"),
            run_max_bytes: size("ottla.run.max.bytes"),
            runs_max: count("ottla.runs.max"),
            group_bytes: text("ottla.group.bytes").parse().ok(),
            quota_windows: windows("quota"),
            controller_quota_windows: windows("controller.quota"),
            authentication: None,
            given,
            process,
            memory,
        }
    }
}

fn memory_plan(given: &BTreeMap<String, String>, process: Process) -> MemoryPlan {
    let given = |name: &str| {
        let number = given.get(name)?.trim().parse().ok()?;
        // For Kafka, 0 and -1 mean that there is no limit.
        (number > 0 || name != "queued.max.request.bytes").then_some(number)
    };
    let default = |name: &str| find(name).and_then(|key| key.default.parse().ok()).unwrap_or(0);
    MemoryPlan::new(process, given, default)
}

#[cfg(test)]
mod tests {
    use super::*;

    const MIB: u64 = 1 << 20;

    fn settings(limit: u64, given: &[(&str, u64)]) -> Settings {
        let given = given.iter().map(|(key, value)| ((*key).to_owned(), value.to_string())).collect();
        Settings::from_configs(&given)
            .unwrap()
            .in_process(Process { memory_bytes: limit, ..Process::default() })
    }

    /// The maximum request size, and the memory shared by all other requests, in MiB.
    fn requests(settings: &Settings) -> (u64, u64) {
        let value = |key| settings.memory.value(key).unwrap() / MIB;
        let largest = value("socket.request.max.bytes");
        (largest, value("queued.max.request.bytes") - largest)
    }

    #[test]
    fn requests_have_memory_whatever_their_two_limits_are() {
        let largest = ("socket.request.max.bytes", 100 * MIB);
        assert_eq!(requests(&Settings::default()), (64, 24));
        assert_eq!(requests(&settings(4096 * MIB, &[largest])), (100, 24));
        assert_eq!(requests(&settings(4096 * MIB, &[("queued.max.request.bytes", 50 * MIB)])), (64, 50));
        assert_eq!(requests(&settings(4096 * MIB, &[("queued.max.request.bytes", 0)])), (64, 24));
        assert_eq!(requests(&settings(4096 * MIB, &[("queued.max.request.bytes", 1)])), (64, 1));
        assert_eq!(
            requests(&settings(4096 * MIB, &[largest, ("queued.max.request.bytes", 100 * MIB + 1)])),
            (100, 1)
        );
        assert_eq!(
            requests(&settings(4096 * MIB, &[largest, ("queued.max.request.bytes", 150 * MIB)])),
            (100, 50)
        );
    }

    #[test]
    fn threads_follow_the_cores_and_take_their_memory_from_the_state() {
        let on = |cores, limit| {
            Settings::default().in_process(Process { memory_bytes: limit * MIB, cores, ..Process::default() })
        };
        assert_eq!(on(1, 4096).threads(), ThreadPlan { network: 2, io: 2, rewrite: 1 });
        assert_eq!(on(16, 4096).threads(), ThreadPlan { network: 16, io: 16, rewrite: 4 });
        assert_eq!(on(16, 1024).threads(), ThreadPlan { network: 8, io: 8, rewrite: 2 });
        assert_eq!(on(64, 256).memory, on(2, 256).memory);
        assert_eq!((on(2, 4096).memory.state - on(16, 4096).memory.state) >> 20, 14 * 16 * 4 / 5);
    }

    #[test]
    fn the_flush_sorts_a_whole_segment_if_the_limit_leaves_room() {
        let flush = |limit: u64| settings(limit * MIB, &[]).memory.flush / MIB;
        assert_eq!([128, 1024, 1536, 65_536].map(flush), [8, 64, 128, 128]);
    }

    #[test]
    fn given_threads_are_used_as_far_as_they_fit() {
        let given = [(NETWORK_THREADS, 1), (IO_THREADS, 8)];
        assert_eq!(settings(4096 * MIB, &given).threads(), ThreadPlan { network: 1, io: 8, rewrite: 4 });
        assert_eq!(settings(512 * MIB, &given).memory.corrected, [(IO_THREADS, 4)]);
        assert_eq!(settings(u64::MAX, &[(IO_THREADS, i32::MAX as u64)]).threads().io, 256);
    }

    #[test]
    fn buffers_shrink_with_the_limit_and_leave_memory_for_the_state() {
        let full = settings(1024 * MIB, &[]);
        assert_eq!(full.value("ottla.recent.bytes"), Settings::default().value("ottla.recent.bytes"));
        let small = settings(128 * MIB, &[]);
        assert_eq!((requests(&small), small.producers_max), ((8, 3), 12_500));
        assert!(small.memory.corrected.is_empty());
        assert!((16 << 20..32 << 20).contains(&small.memory.state), "{}", small.memory.state);
        assert_eq!(settings(1, &[]).memory, small.memory);
    }

    #[test]
    fn the_limits_on_clients_grow_with_memory_unless_they_are_given() {
        let keys = [
            "max.connections",
            "ottla.cluster.forwarded.connections.max",
            "ottla.producers.max",
            "max.incremental.fetch.session.cache.slots",
            "ottla.metrics.series.max",
        ];
        let values = |settings: Settings| keys.map(|key| settings.count(key));
        assert_eq!(values(settings(1024 * MIB, &[])), [10_000, 10_000, 100_000, 1000, 5000]);
        assert_eq!(values(settings(4096 * MIB, &[])), [27_873, 18_192, 414_572, 10_830, 11_144]);
        assert_eq!(values(settings(4096 * MIB, &keys.map(|key| (key, 7)))), [7; 5]);
        assert_eq!(values(settings(4096 * MIB, &[(keys[0], 50_000)]))[..2], [50_000; 2]);
    }

    #[test]
    fn remote_storage_needs_a_bucket() {
        for has_bucket in [false, true] {
            let broker = Settings::default().in_process(Process { has_bucket, ..Process::default() });
            assert_eq!(
                crate::config::check_topic_config(&broker, "remote.storage.enable", "true").is_ok(),
                has_bucket
            );
        }
    }

    #[test]
    fn a_given_size_stands_if_it_fits_and_is_named_if_it_shrinks() {
        let given = [("socket.request.max.bytes", 100 * MIB)];
        assert_eq!(requests(&settings(512 * MIB, &given)).0, 100);
        let small = settings(128 * MIB, &given);
        assert!((9..40).contains(&requests(&small).0), "{small:?}");
        assert_eq!(small.memory.corrected[0].0, "socket.request.max.bytes");
        let huge = settings(
            1024 * MIB,
            &[("ottla.recent.bytes", i64::MAX as u64), ("max.connections", i32::MAX as u64)],
        );
        assert!(huge.memory.value("ottla.recent.bytes").unwrap() < 1024 * MIB);
        assert!(huge.memory.state > 64 << 20);
    }
}
