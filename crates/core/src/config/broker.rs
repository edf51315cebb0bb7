//! Broker configuration: the keys that decide something here.

use super::Kind;
use super::group_key::GROUP_BROKER_KEYS;
use super::ignored::without_effect;
use super::kafka_keys::{UpdateMode, kafka_key, kafka_keys};
use super::key::BrokerKey;
use super::memory::{MEMORY_LIMIT, MIN_MEMORY_LIMIT};
use super::security::{SECURITY_KEYS, without_listener};
use super::topic_key::{NO_EFFECT, TOPIC_KEYS};
use std::sync::LazyLock;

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
    fixed("broker.rack", Kind::Text, "", "the rack that clients see; in a cluster, the zone of the node"),
    fixed("cluster.id", Kind::Text, "", "the cluster id of a new log; random by default. A log keeps its id"),
    fixed(
        "config.providers",
        Kind::List(&[]),
        "",
        "the names of the providers that replace placeholders in the settings of the start",
    ),
    fixed(
        "connections.max.idle.ms",
        Kind::Long(-1, i64::MAX),
        "600000",
        "how long a connection may be silent while no answer is due; -1 for no limit",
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
    fixed("log.cleaner.enable", Kind::Boolean, "true", "whether topics are compacted at all"),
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
        Kind::Int(i32::MIN, i32::MAX),
        "168",
        "how long records are kept, if neither of the two is set",
    ),
    fixed(
        "log.retention.minutes",
        Kind::Int(i32::MIN, i32::MAX),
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
    dynamic(
        "num.io.threads",
        POSITIVE,
        "",
        "threads for large batches, large answers and reads; by default one a core. A change needs a restart",
    ),
    dynamic(
        "num.network.threads",
        POSITIVE,
        "",
        "threads that serve the connections of all listeners; by default one a core. A change needs a restart",
    ),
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
        "the rate of small writes of the log that overlap others; unless it is set, waiting producers exceed it",
    ),
    fixed(
        "ottla.bucket.queued.request.bytes",
        Kind::Long(0, 1 << 40),
        "75497472",
        "added to queued.max.request.bytes for a log in a bucket, where each request waits longer",
    ),
    fixed(
        "ottla.bucket.read.cache.bytes",
        Kind::Long(0, i64::MAX),
        "268435456",
        "older records that are downloaded ahead of consumers and shared among them; 0 turns that off",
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
        "how long a node collects up to 8 MiB for a data object; unless it is set, waiting producers shorten it",
    ),
    fixed(
        "ottla.cluster.inline.bytes.per.second",
        Kind::Long(0, i64::MAX),
        "4194304",
        "the rate up to which a node puts batches into the log, not into data objects; with a WAL, of large ones",
    ),
    fixed(
        "ottla.cluster.inline.max.bytes",
        Kind::Long(0, i64::MAX),
        "131072",
        "a node writes a data object only for more bytes than this; if it is set, always for a larger request",
    ),
    fixed(
        "ottla.cluster.level.max",
        Kind::Int(1, 6),
        "6",
        "the highest level of a cluster that this node joins, and the level of a cluster that it creates",
    ),
    fixed(
        "ottla.cluster.settings.version",
        Kind::Int(0, i32::MAX),
        "0",
        "raise it together with each change of the settings that must be equal on all nodes of a cluster",
    ),
    fixed(
        "ottla.erase.delay.ms",
        Kind::Long(-1, 31_536_000_000),
        "30000",
        "how long after a deletion the broker begins to erase the records from all files; -1 for never",
    ),
    fixed(
        "ottla.erase.max.bytes.per.second",
        Kind::Long(1024, i64::MAX),
        "33554432",
        "the average rate at which live records are copied in order to erase deleted ones",
    ),
    dynamic(
        "ottla.findings.silence",
        Kind::List(&[]),
        "",
        "findings about applications that are not reported, each as `CODE` or `CODE:NAME`. A name is a group, a \
         transactional id, a topic or a client id, and may end in `*`",
    ),
    fixed(
        "ottla.group.bytes",
        Kind::Long(0, i64::MAX),
        "",
        "the most memory that the members of all groups may take for their metadata and assignments; if unset, only \
         ottla.memory.limit.bytes limits it",
    ),
    fixed(
        "ottla.history.ms",
        Kind::Long(0, 31_536_000_000),
        "0",
        "how far back `ottla restore --until` and `ottla topic undelete` reach; deleted data remains for this long",
    ),
    fixed(
        MEMORY_LIMIT,
        Kind::Long(MIN_MEMORY_LIMIT as i64, i64::MAX),
        "",
        "the memory of the whole process; by default the limit of its cgroup, else half of the machine's memory. \
         Below 1 GiB the buffers shrink",
    ),
    fixed(
        "ottla.metrics.leader.only",
        Kind::Boolean,
        "false",
        "a replica leaves the metrics of topics, groups and transactions to the leader, so that sums over all nodes \
         are correct",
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
        "ottla.retention.grace.ms",
        Kind::Long(0, 31_536_000_000),
        "300000",
        "how long after a start that shortens retention or the history the previous values remain in force",
    ),
    fixed(
        "ottla.rewrite.buffer.bytes",
        Kind::Long(65_536, 1 << 40),
        "33554432",
        "bytes of memory in which batches are sorted for a run",
    ),
    fixed(
        "ottla.run.max.bytes",
        Kind::Long(1024, 2 << 30),
        "1073741824",
        "the most bytes of records in one run, and in one background job",
    ),
    fixed(
        "ottla.runs.max",
        Kind::Int(2, i32::MAX),
        "128",
        "unmerged runs above which some are merged; a retention class is merged at a quarter of this",
    ),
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
        Kind::Long(-1, i64::MAX),
        "92274688",
        "requests received or being answered, of all connections, including one of socket.request.max.bytes. A \
         value that is not above that size is added to it. Without a value, or with -1 or 0, it is 24 MiB above",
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

/// Kafka's keys that the program turns into `node.id` and the data folder, so that the settings never have them.
const PROGRAM_KEYS: [&str; 3] = ["broker.id", "log.dir", "log.dirs"];

/// All configuration keys of the broker, by name: those that it implements, and the rest of Kafka's.
pub fn broker_keys() -> Vec<BrokerKey> {
    all_keys().to_vec()
}

fn all_keys() -> &'static [BrokerKey] {
    static KEYS: LazyLock<Vec<BrokerKey>> = LazyLock::new(|| {
        let own = [BROKER_KEYS, GROUP_BROKER_KEYS, SECURITY_KEYS].into_iter().flatten().map(with_kafkas_mode);
        let of_topics = TOPIC_KEYS.iter().filter_map(of_topic_key);
        let others = kafka_keys().iter().filter(|key| !PROGRAM_KEYS.contains(&key.name)).map(without_effect);
        let mut keys: Vec<BrokerKey> = own.chain(of_topics).chain(others).collect();
        // The sort is stable, so the first definition of a name stays.
        keys.sort_by_key(|key| key.name);
        keys.dedup_by_key(|key| key.name);
        keys
    });
    &KEYS
}

/// A key without effect can change whenever it can in Kafka.
fn with_kafkas_mode(key: &BrokerKey) -> BrokerKey {
    let changes = !key.has_effect && kafka_key(key.name).is_some_and(|key| key.mode != UpdateMode::ReadOnly);
    BrokerKey { dynamic: key.dynamic || changes, ..*key }
}

/// The broker key that gives a topic key its default.
fn of_topic_key(key: &super::TopicKey) -> Option<BrokerKey> {
    let super::TopicKey { kind, default, has_effect, doc, .. } = *key;
    key.broker_key.map(|name| BrokerKey { name, kind, default, dynamic: true, has_effect, doc })
}

/// The broker key of this name, which may have the prefix of a listener.
pub fn find(name: &str) -> Option<BrokerKey> {
    let Some(of_listener) = name.strip_prefix("listener.name.") else { return find_plain(name) };
    if let Some(name) = without_listener(name) {
        let key = find_plain(name)?;
        return Some(if key.has_effect { key } else { ignored_for_listener(key) });
    }
    // Kafka takes each of its keys with the prefix, and reads few of them.
    let (_, name) = of_listener.split_once('.')?;
    find_plain(kafka_key(name.strip_prefix("gssapi.").unwrap_or(name))?.name).map(ignored_for_listener)
}

fn find_plain(name: &str) -> Option<BrokerKey> {
    let keys = all_keys();
    keys.get(keys.binary_search_by(|key| key.name.cmp(name)).ok()?).copied()
}

/// A secret cannot be set while the broker runs, because it would be in the log in clear text.
fn ignored_for_listener(key: BrokerKey) -> BrokerKey {
    BrokerKey { dynamic: key.kind != Kind::Password, has_effect: false, doc: NO_EFFECT, ..key }
}

#[cfg(test)]
mod tests {
    use super::super::{ConfigError, Settings};
    use super::*;
    use std::collections::BTreeMap;

    #[test]
    fn every_default_is_legal_and_keys_are_sorted() {
        for key in BROKER_KEYS.iter().filter(|key| !key.default.is_empty()) {
            key.kind.check(key.name, key.default).unwrap();
        }
        assert!(BROKER_KEYS.is_sorted_by_key(|key| key.name));
    }

    #[test]
    fn each_key_of_kafka_takes_kafkas_default_and_has_it_unless_it_is_listed() {
        let mut other_defaults = Vec::new();
        for definition in kafka_keys().iter().filter(|key| !PROGRAM_KEYS.contains(&key.name)) {
            let key = find(definition.name).unwrap();
            assert!(
                key.kind == Kind::Password
                    || definition.kind != Kind::Password
                    || key.name.ends_with(".certificates")
            );
            let Some(default) = definition.default else { continue };
            Settings::from_configs(&BTreeMap::from([(key.name.to_owned(), default.to_owned())])).unwrap();
            other_defaults.extend((key.default != default).then_some(key.name));
        }
        // The content of a store shows its format.
        other_defaults.retain(|name| !name.ends_with("store.type"));
        let listed = "group.initial.rebalance.delay.ms listener.security.protocol.map listeners \
                      log.cleaner.dedupe.buffer.size max.connections num.io.threads num.network.threads \
                      queued.max.request.bytes sasl.enabled.mechanisms socket.request.max.bytes";
        assert_eq!(other_defaults.join(" "), listed);
    }

    #[test]
    fn a_class_that_would_guard_the_broker_is_refused_with_advice() {
        for name in [
            "authorizer.class.name",
            "create.topic.policy.class.name",
            "alter.config.policy.class.name",
            "principal.builder.class",
            "listener.name.out.principal.builder.class",
            "ssl.engine.factory.class",
            "ssl.trustmanager.algorithm",
            "listener.name.out.oauthbearer.sasl.oauthbearer.jwt.validator.class",
            "listener.name.out.plain.sasl.server.callback.handler.class",
        ] {
            let error = super::super::check_broker_config(name, "com.example.Guard").unwrap_err();
            assert!(error.to_string().contains("would weaken security: "), "{error}");
            assert!(super::super::check_dynamic_broker_config(name, "com.example.Guard").is_err(), "{name}");
        }
    }

    #[test]
    fn a_prefix_of_a_listener_gives_effect_only_to_the_keys_that_listeners_read() {
        let effect = |key: &str| find(&format!("listener.name.out.{key}")).map(|key| key.has_effect);
        let read = ["max.connections", "plain.sasl.jaas.config", "connection.failed.authentication.delay.ms"];
        assert_eq!(read.map(effect), [Some(true); 3]);
        let ignored =
            ["max.connections.per.ip", "gssapi.sasl.jaas.config", "num.network.threads", "super.users"];
        assert_eq!(ignored.map(effect), [Some(false), Some(false), Some(false), None]);
        assert_eq!(["plian.sasl.jaas.config", "ottla.runs.max"].map(effect), [None; 2]);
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
