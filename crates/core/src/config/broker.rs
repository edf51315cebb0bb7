//! Broker configuration: the keys that decide something here, and what they come to.

use super::Kind;
use super::group::GroupSettings;
use super::group_key::GROUP_BROKER_KEYS;
use super::ignored::IGNORED_BROKER_KEYS;
use super::key::BrokerKey;
use super::security::{SECURITY_KEYS, without_listener};
use super::topic_key::TOPIC_KEYS;
use ottla_types::Millis;
use std::collections::BTreeMap;

const fn fixed(name: &'static str, kind: Kind, default: &'static str, doc: &'static str) -> BrokerKey {
    BrokerKey { name, kind, default, dynamic: false, has_effect: true, doc }
}

const fn dynamic(name: &'static str, kind: Kind, default: &'static str, doc: &'static str) -> BrokerKey {
    BrokerKey { name, kind, default, dynamic: true, has_effect: true, doc }
}

const MILLIS: Kind = Kind::Long(0, i64::MAX);
const POSITIVE: Kind = Kind::Int(1, i32::MAX);

/// All broker configuration keys that decide something here. Keys that only give a topic key its default
/// (`log.cleanup.policy` …) are found through [`super::TOPIC_KEYS`].
pub const BROKER_KEYS: &[BrokerKey] = &[
    fixed(
        "auto.create.topics.enable",
        Kind::Boolean,
        "true",
        "create a topic when a client first requests it",
    ),
    fixed(
        "connections.max.idle.ms",
        Kind::Long(1, i64::MAX),
        "600000",
        "how long a connection may be silent while no answer is due",
    ),
    fixed(
        "controller.quota.window.num",
        POSITIVE,
        "11",
        "time windows over which the creation and deletion of partitions is metered for quotas",
    ),
    fixed("controller.quota.window.size.seconds", POSITIVE, "1", "the length of each of them, in seconds"),
    fixed(
        "default.replication.factor",
        Kind::Int(1, 32767),
        "1",
        "replicas of a new topic if the client does not say; see ottla.clamp.replication.factor",
    ),
    fixed("delete.topic.enable", Kind::Boolean, "true", "allow DeleteTopics"),
    fixed(
        "group.initial.rebalance.delay.ms",
        Kind::Int(0, i32::MAX),
        "0",
        "how long an empty group waits for more members. (Kafka: 3000.)",
    ),
    fixed(
        "group.max.session.timeout.ms",
        Kind::Int(0, i32::MAX),
        "1800000",
        "the longest session timeout of a member",
    ),
    fixed("group.max.size", POSITIVE, "2147483647", "members of a group"),
    fixed(
        "group.min.session.timeout.ms",
        Kind::Int(0, i32::MAX),
        "6000",
        "the shortest session timeout of a member",
    ),
    dynamic("log.cleaner.backoff.ms", MILLIS, "15000", "how long compaction waits if nothing was due"),
    dynamic(
        "log.cleaner.dedupe.buffer.size",
        Kind::Long(1, i64::MAX),
        "67108864",
        "bytes of memory for the keys of a compaction pass",
    ),
    dynamic("log.cleanup.policy", Kind::List(&["compact", "delete"]), "delete", "default of cleanup.policy"),
    dynamic(
        "log.message.timestamp.type",
        Kind::OneOf(&["CreateTime", "LogAppendTime"]),
        "CreateTime",
        "default of message.timestamp.type",
    ),
    dynamic("log.retention.bytes", Kind::Long(i64::MIN, i64::MAX), "-1", "default of retention.bytes"),
    fixed(
        "log.retention.check.interval.ms",
        Kind::Long(1, i64::MAX),
        "300000",
        "how often retention looks for old records",
    ),
    fixed(
        "log.retention.hours",
        Kind::Int(-1, i32::MAX),
        "168",
        "how long records are kept, if neither of the two is set",
    ),
    fixed(
        "log.retention.minutes",
        Kind::Int(-1, i32::MAX),
        "",
        "how long records are kept, if log.retention.ms is not set",
    ),
    dynamic(
        "log.retention.ms",
        Kind::Long(i64::MIN, i64::MAX),
        "",
        "default of retention.ms. Takes precedence over minutes and hours",
    ),
    fixed(
        "log.roll.hours",
        POSITIVE,
        "168",
        "the maximum span of timestamps in a part, if log.roll.ms is not set",
    ),
    dynamic("log.roll.ms", Kind::Long(1, i64::MAX), "", "default of segment.ms. Takes precedence over hours"),
    dynamic(
        "max.connection.creation.rate",
        POSITIVE,
        "2147483647",
        "connections a second that are accepted, over the windows of quota.window.num. Further ones wait \
         until they are accepted",
    ),
    dynamic("max.connections", POSITIVE, "10000", "open connections. A further one is closed at once"),
    dynamic(
        "max.connections.per.ip",
        Kind::Int(0, i32::MAX),
        "2147483647",
        "open connections from one address. A further one is closed at once",
    ),
    dynamic(
        "max.connections.per.ip.overrides",
        Kind::Text,
        "",
        "the same for some addresses, as address:number with commas between",
    ),
    dynamic("message.max.bytes", Kind::Int(0, i32::MAX), "1048588", "default of max.message.bytes"),
    fixed("node.id", Kind::Int(0, i32::MAX), "1", "the id of this broker"),
    fixed("num.partitions", POSITIVE, "1", "partitions of a new topic if the client does not say"),
    fixed(
        "offset.metadata.max.bytes",
        Kind::Int(0, i32::MAX),
        "4096",
        "the longest metadata of a committed offset, in UTF-16 code units",
    ),
    fixed(
        "offsets.retention.check.interval.ms",
        Kind::Long(1, i64::MAX),
        "600000",
        "how often expired offsets are removed",
    ),
    fixed("offsets.retention.minutes", POSITIVE, "10080", "how long the offsets of an empty group are kept"),
    fixed(
        "offsets.topic.num.partitions",
        POSITIVE,
        "50",
        "partitions of __consumer_offsets over which groups are spread, as transactions list them",
    ),
    fixed(
        "ottla.adopt.max.batches",
        Kind::Int(0, i32::MAX),
        "1000000",
        "large batches that stay in the log instead of being rewritten into runs; each takes 32 bytes of memory",
    ),
    fixed(
        "ottla.adopt.min.batch.bytes",
        Kind::Long(0, i64::MAX),
        "65536",
        "the average size from which the batches of a partition count as large; an eighth of it if they follow each \
         other in the log",
    ),
    fixed(
        "ottla.bucket.delete.delay.ms",
        Kind::Long(0, 1 << 40),
        "60000",
        "how long an object stays in the bucket after the log has released it",
    ),
    fixed(
        "ottla.bucket.heartbeat.ms",
        Kind::Int(0, 1500),
        "1000",
        "how often an idle leader writes to the bucket, so that no replica takes over; 0 for a single node",
    ),
    fixed(
        "ottla.bucket.puts.per.second",
        POSITIVE,
        "10",
        "the rate of small writes to the bucket that begin while another write is in flight",
    ),
    fixed(
        "ottla.bucket.queued.request.bytes",
        Kind::Long(0, 1 << 40),
        "75497472",
        "added to queued.max.request.bytes for a log in a bucket, where each request waits longer",
    ),
    fixed(
        "ottla.clamp.replication.factor",
        Kind::Boolean,
        "true",
        "reduce a replication factor above the number of brokers to that number, instead of refusing it",
    ),
    fixed(
        "ottla.cluster.cache.bytes",
        Kind::Long(0, i64::MAX),
        "67108864",
        "the newest data objects, which a node of a cluster keeps in memory for readers",
    ),
    fixed(
        "ottla.cluster.flush.ms",
        Kind::Int(1, 10_000),
        "250",
        "how long a replica collects batches for a data object, unless they reach 8 MiB sooner",
    ),
    fixed(
        "ottla.cluster.inline.bytes.per.second",
        Kind::Long(0, i64::MAX),
        "4194304",
        "the rate up to which a replica sends batches to the leader at once, instead of collecting them for data \
         objects",
    ),
    fixed(
        "ottla.cluster.inline.max.bytes",
        Kind::Long(0, i64::MAX),
        "131072",
        "a replica writes a data object only for more bytes than this, and always for a request that has more",
    ),
    fixed(
        "ottla.cluster.level.max",
        Kind::Int(1, 2),
        "2",
        "the highest level of a cluster that this node joins, and the level of a cluster that it creates",
    ),
    fixed(
        "ottla.group.bytes",
        Kind::Long(0, i64::MAX),
        "16777216",
        "bytes of metadata and assignments of the members of all groups",
    ),
    fixed(
        "ottla.producers.max",
        POSITIVE,
        "100000",
        "producers without transactions that are remembered, counted for each partition. Above it the least \
         recently used are forgotten, which is logged once: a batch that such a producer sends again is then \
         appended a second time, where Kafka would recognize it for a day (producer.id.expiration.ms). Set it \
         above the number of producers times the partitions each writes to",
    ),
    fixed(
        "ottla.queued.max.response.bytes",
        Kind::Long(1, i64::MAX),
        "25165824",
        "answers that clients have not read yet, of all connections",
    ),
    fixed(
        "ottla.recent.bytes",
        Kind::Long(0, i64::MAX),
        "50331648",
        "the end of the log that is kept in memory for readers",
    ),
    fixed(
        "ottla.rewrite.buffer.bytes",
        Kind::Long(65_536, 1 << 40),
        "33554432",
        "bytes of memory in which batches are sorted for a run",
    ),
    fixed(
        "ottla.erase.delay.ms",
        Kind::Long(-1, 31_536_000_000),
        "30000",
        "how long after a deletion the broker begins to erase the records from all files; -1 for never",
    ),
    fixed("ottla.runs.max", Kind::Int(2, i32::MAX), "128", "runs above which small ones are merged"),
    fixed(
        "ottla.snapshot.bytes",
        Kind::Long(1 << 20, i64::MAX),
        "268435456",
        "bytes of log after which a snapshot is written",
    ),
    fixed(
        "ottla.tail.max.batches",
        Kind::Int(1, i32::MAX),
        "1000000",
        "batches of the log that may not be in runs yet. Produce waits when there are more",
    ),
    fixed(
        "ottla.tail.max.bytes",
        Kind::Long(1, i64::MAX),
        "536870912",
        "bytes of the log that may not be in runs yet, at least three segments. Produce waits when there are \
         more",
    ),
    fixed(
        "ottla.trace.bytes",
        Kind::Long(0, i64::MAX),
        "8388608",
        "recorded requests and responses, while recording is on",
    ),
    dynamic(
        "producer.id.expiration.ms",
        Kind::Int(1, i32::MAX),
        "86400000",
        "how long an idle producer is remembered",
    ),
    fixed(
        "queued.max.request.bytes",
        Kind::Long(1, i64::MAX),
        "92274688",
        "requests received or being answered, of all connections. One of the largest size is counted \
         separately",
    ),
    fixed(
        "quota.window.num",
        POSITIVE,
        "11",
        "time windows over which bytes and request time are metered for quotas, the one that runs included",
    ),
    fixed("quota.window.size.seconds", POSITIVE, "1", "the length of each of them, in seconds"),
    fixed("socket.request.max.bytes", POSITIVE, "67108864", "the largest request"),
    fixed(
        "telemetry.max.bytes",
        POSITIVE,
        "1048576",
        "the largest push of client metrics, also when decompressed",
    ),
    BrokerKey {
        name: "transaction.abort.timed.out.transaction.cleanup.interval.ms",
        kind: Kind::Int(1, i32::MAX),
        default: "10000",
        dynamic: false,
        has_effect: false,
        doc: "accepted for compatibility with Kafka, has no effect: overdue transactions are aborted when they are due",
    },
    fixed(
        "transaction.max.timeout.ms",
        Kind::Int(1, i32::MAX),
        "900000",
        "the longest transaction timeout that a client may request",
    ),
    fixed(
        "transactional.id.expiration.ms",
        Kind::Int(1, i32::MAX),
        "604800000",
        "how long an idle transactional id is remembered",
    ),
];

/// All configuration keys of the broker, by name: its own, and those that only give a topic key its default, which can
/// all be changed while the broker runs.
pub fn broker_keys() -> Vec<BrokerKey> {
    let mut keys: Vec<BrokerKey> = own_keys().copied().collect();
    let own = keys.len();
    for key in TOPIC_KEYS.iter().filter_map(of_topic_key) {
        if keys.iter().take(own).all(|known| known.name != key.name) {
            keys.push(key);
        }
    }
    keys.sort_by_key(|key| key.name);
    keys
}

fn own_keys() -> impl Iterator<Item = &'static BrokerKey> {
    [BROKER_KEYS, GROUP_BROKER_KEYS, SECURITY_KEYS, IGNORED_BROKER_KEYS].into_iter().flatten()
}

/// The broker key that gives a topic key its default.
fn of_topic_key(key: &super::TopicKey) -> Option<BrokerKey> {
    let super::TopicKey { kind, default, has_effect, doc, .. } = *key;
    key.broker_key.map(|name| BrokerKey { name, kind, default, dynamic: true, has_effect, doc })
}

/// The broker key of this name, which may have the prefix of a listener.
pub fn find(name: &str) -> Option<BrokerKey> {
    let name = without_listener(name).unwrap_or(name);
    let own = own_keys().find(|key| key.name == name).copied();
    own.or_else(|| TOPIC_KEYS.iter().filter(|key| key.broker_key == Some(name)).find_map(of_topic_key))
}

/// The broker's settings.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Settings {
    given: BTreeMap<String, String>,
    pub(crate) groups: GroupSettings,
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
    /// `ottla.rewrite.buffer.bytes`.
    pub rewrite_buffer: u64,
    /// `ottla.erase.delay.ms`; none if deleted records are not erased.
    pub erase_delay: Option<Millis>,
    /// `ottla.runs.max`.
    pub runs_max: usize,
    /// `ottla.group.bytes`.
    pub group_bytes: usize,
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
        Settings::resolve(BTreeMap::new())
    }
}

impl Settings {
    /// These settings with some keys replaced.
    pub fn overlaid(&self, more: &BTreeMap<String, String>) -> Settings {
        let mut given = self.given.clone();
        given.extend(more.iter().map(|(name, value)| (name.clone(), value.clone())));
        Settings::resolve(given)
    }

    /// All that was given, by key.
    pub fn all_given(&self) -> &BTreeMap<String, String> {
        &self.given
    }

    /// What was given for a key.
    pub fn given(&self, name: &str) -> Option<&str> {
        self.given.get(name).map(String::as_str)
    }

    /// The value in force of a broker key: as given, by itself or in another unit, else its default; none if it has
    /// neither.
    pub fn value(&self, name: &str) -> Option<String> {
        match name {
            "log.retention.ms" => return Some(self.retention_ms().to_string()),
            "log.roll.ms" => return Some(self.roll_ms().to_string()),
            _ => {}
        }
        let default = || find(name).map(|key| key.default).filter(|text| !text.is_empty());
        self.given(name).or_else(default).map(str::to_owned)
    }

    /// The value of a key for one listener: given for the listener and the mechanism, for the listener, or for all,
    /// else its default (S-14).
    pub fn value_for(&self, listener: &str, mechanism: Option<&str>, name: &str) -> Option<String> {
        let listener = listener.to_lowercase();
        let of_mechanism = mechanism
            .and_then(|of| self.given(&format!("listener.name.{listener}.{}.{name}", of.to_lowercase())));
        let of_listener = of_mechanism.or_else(|| self.given_for(&listener, name));
        of_listener.map(str::to_owned).or_else(|| self.value(name))
    }

    /// What was given for a key for this listener alone.
    pub fn given_for(&self, listener: &str, name: &str) -> Option<&str> {
        self.given(&format!("listener.name.{}.{name}", listener.to_lowercase()))
    }

    /// Retention by the finest unit given: milliseconds, minutes, hours; -1 means no limit.
    pub(super) fn retention_ms(&self) -> i64 {
        let given = |name: &str| self.given(name).and_then(|text| text.trim().parse::<i64>().ok());
        let (count, unit) = match (given("log.retention.ms"), given("log.retention.minutes")) {
            (Some(ms), _) => (ms, 1),
            (None, Some(minutes)) => (minutes, 60_000),
            (None, None) => (given("log.retention.hours").unwrap_or(168), 3_600_000),
        };
        if count < 0 { -1 } else { count.saturating_mul(unit) }
    }

    /// The time that a part of a partition spans at most, by the finest unit given.
    fn roll_ms(&self) -> i64 {
        let given = |name: &str| self.given(name).and_then(|text| text.trim().parse::<i64>().ok());
        given("log.roll.ms")
            .unwrap_or_else(|| given("log.roll.hours").unwrap_or(168).saturating_mul(3_600_000))
    }

    pub(super) fn resolve(given: BTreeMap<String, String>) -> Settings {
        let text = |name: &str| -> String {
            let default = || find(name).map_or("", |key| key.default).to_owned();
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
            node_id: int("node.id"),
            num_partitions: int("num.partitions"),
            default_replication_factor: i16::try_from(number("default.replication.factor")).unwrap_or(1),
            clamp_replication_factor: flag("ottla.clamp.replication.factor"),
            auto_create_topics: flag("auto.create.topics.enable"),
            delete_topic_enable: flag("delete.topic.enable"),
            retention_check_interval: millis("log.retention.check.interval.ms"),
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
            rewrite_buffer: size("ottla.rewrite.buffer.bytes"),
            erase_delay: Some(Millis(number("ottla.erase.delay.ms"))).filter(|delay| delay.0 >= 0),
            runs_max: count("ottla.runs.max"),
            group_bytes: count("ottla.group.bytes"),
            quota_windows: windows("quota"),
            controller_quota_windows: windows("controller.quota"),
            given,
        }
    }
}

#[cfg(test)]
mod tests {
    use super::super::ConfigError;
    use super::*;

    #[test]
    fn every_default_is_legal_and_keys_are_sorted() {
        for key in BROKER_KEYS.iter().filter(|key| !key.default.is_empty()) {
            key.kind.check(key.name, key.default).unwrap();
        }
        assert!(BROKER_KEYS.is_sorted_by_key(|key| key.name));
    }

    #[test]
    fn an_unknown_key_is_named() {
        let given = BTreeMap::from([("num.partition".to_owned(), "3".to_owned())]);
        let error = Settings::from_configs(&given).unwrap_err();
        assert_eq!(error, ConfigError::UnknownKey("num.partition".to_owned()));
    }

    #[test]
    fn keys_that_contradict_each_other_are_refused() {
        let judge = |given: &[(&str, &str)]| {
            let given = given.iter().map(|(name, value)| ((*name).to_owned(), (*value).to_owned())).collect();
            Settings::from_configs(&given)
        };
        let cases: [&[(&str, &str)]; 3] = [
            &[("group.min.session.timeout.ms", "5000000")],
            &[("default.replication.factor", "3"), ("ottla.clamp.replication.factor", "false")],
            &[("log.cleaner.min.compaction.lag.ms", "9"), ("log.cleaner.max.compaction.lag.ms", "8")],
        ];
        for case in cases {
            assert!(matches!(judge(case), Err(ConfigError::Contradiction { .. })), "{case:?}");
        }
        let joined =
            [("group.min.session.timeout.ms", "5000000"), ("group.max.session.timeout.ms", "6000000")];
        judge(&joined).unwrap();
        judge(&[("default.replication.factor", "3")]).unwrap();
    }

    #[test]
    fn keys_of_topics_can_be_set_for_the_broker_while_it_runs() {
        for key in TOPIC_KEYS.iter().filter_map(|key| key.broker_key) {
            assert!(find(key).is_some_and(|key| key.dynamic), "{key}");
        }
        let keys = broker_keys();
        assert!(keys.windows(2).all(|two| two[0].name < two[1].name), "sorted, none twice");
    }
}
