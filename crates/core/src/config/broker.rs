//! Broker configuration: the keys that decide something here.

use super::Kind;
use super::group_key::GROUP_BROKER_KEYS;
use super::ignored::without_effect;
use super::kafka_keys::{UpdateMode, kafka_key, kafka_keys};
use super::key::BrokerKey;
use super::memory::{MEMORY_LIMIT, MIN_MEMORY_LIMIT};
use super::outbox::{OUTBOX_KEYS, split_outbox_key};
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

/// All broker configuration keys that have an effect. Keys that only provide the default for a topic key
/// (`log.cleanup.policy` …) are found through [`super::TOPIC_KEYS`].
pub const BROKER_KEYS: &[BrokerKey] = &[
    fixed(
        "auto.create.topics.enable",
        Kind::Boolean,
        "true",
        "whether to create a topic automatically when a client first requests it",
    ),
    fixed(
        "broker.rack",
        Kind::Text,
        "",
        "the rack reported to clients; in a cluster, the node's availability zone",
    ),
    fixed(
        "cluster.id",
        Kind::Text,
        "",
        "the cluster id for a new log; random by default. An existing log keeps its id",
    ),
    fixed(
        "config.providers",
        Kind::List(&[]),
        "",
        "the names of the config providers that resolve placeholders in the startup settings",
    ),
    fixed(
        "connections.max.idle.ms",
        Kind::Long(-1, i64::MAX),
        "600000",
        "how long a connection can be idle, with no response pending, before it is closed; -1 for no limit",
    ),
    fixed(
        "controller.quota.window.num",
        POSITIVE,
        "11",
        "the number of time windows used to measure partition creation and deletion for quotas",
    ),
    fixed(
        "controller.quota.window.size.seconds",
        POSITIVE,
        "1",
        "the length of each controller quota window, in seconds",
    ),
    fixed(
        "default.replication.factor",
        Kind::Int(1, 32767),
        "1",
        "the replication factor of a new topic when the client does not specify one; see \
         ottla.clamp.replication.factor",
    ),
    fixed("delete.topic.enable", Kind::Boolean, "true", "whether clients can delete topics"),
    fixed(
        "group.initial.rebalance.delay.ms",
        Kind::Int(0, i32::MAX),
        "0",
        "how long an empty group waits for more members before its first rebalance (Kafka's default is 3000)",
    ),
    fixed(
        "group.max.session.timeout.ms",
        Kind::Int(0, i32::MAX),
        "1800000",
        "the maximum session timeout that a member can request",
    ),
    fixed("group.max.size", POSITIVE, "2147483647", "the maximum number of members in a group"),
    fixed(
        "group.min.session.timeout.ms",
        Kind::Int(0, i32::MAX),
        "6000",
        "the minimum session timeout that a member can request",
    ),
    dynamic(
        "log.cleaner.backoff.ms",
        MILLIS,
        "15000",
        "how long compaction sleeps when there is nothing to compact",
    ),
    dynamic(
        "log.cleaner.dedupe.buffer.size",
        Kind::Long(1, i64::MAX),
        "67108864",
        "the memory used to deduplicate keys during a compaction pass, in bytes",
    ),
    fixed("log.cleaner.enable", Kind::Boolean, "true", "whether log compaction is enabled"),
    dynamic(
        "log.cleanup.policy",
        Kind::List(&["compact", "delete"]),
        "delete",
        "the default cleanup.policy for topics",
    ),
    dynamic(
        "log.message.timestamp.type",
        Kind::OneOf(&["CreateTime", "LogAppendTime"]),
        "CreateTime",
        "the default message.timestamp.type for topics",
    ),
    dynamic(
        "log.retention.bytes",
        Kind::Long(i64::MIN, i64::MAX),
        "-1",
        "the default retention.bytes for topics",
    ),
    fixed(
        "log.retention.check.interval.ms",
        Kind::Long(1, i64::MAX),
        "300000",
        "how often the broker checks for records that are past retention",
    ),
    fixed(
        "log.retention.hours",
        Kind::Int(i32::MIN, i32::MAX),
        "168",
        "how long records are kept, if neither log.retention.ms nor log.retention.minutes is set",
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
        "the default retention.ms for topics. Takes precedence over log.retention.minutes and log.retention.hours",
    ),
    fixed(
        "log.roll.hours",
        POSITIVE,
        "168",
        "the maximum time span of the records in a part, if log.roll.ms is not set",
    ),
    dynamic(
        "log.roll.ms",
        Kind::Long(1, i64::MAX),
        "",
        "the default segment.ms for topics. Takes precedence over log.roll.hours",
    ),
    dynamic(
        "max.connection.creation.rate",
        POSITIVE,
        "2147483647",
        "the maximum number of new connections per second, averaged over quota.window.num windows. \
         Additional connections wait to be accepted",
    ),
    dynamic(
        "max.connections",
        POSITIVE,
        "10000",
        "the maximum number of open connections; the default follows the memory limit. \
         Additional connections are closed immediately",
    ),
    dynamic(
        "max.connections.per.ip",
        Kind::Int(0, i32::MAX),
        "2147483647",
        "the maximum number of open connections per IP address. Additional connections are closed immediately",
    ),
    dynamic(
        "max.connections.per.ip.overrides",
        Kind::Text,
        "",
        "per-address overrides of max.connections.per.ip, as a comma-separated list of address:number",
    ),
    fixed(
        "max.incremental.fetch.session.cache.slots",
        Kind::Int(0, i32::MAX),
        "1000",
        "the maximum number of fetch sessions, which may have 30 partitions each on average; the default grows \
         with the memory limit. Additional consumers fetch without a session",
    ),
    dynamic(
        "message.max.bytes",
        Kind::Int(0, i32::MAX),
        "1048588",
        "the default max.message.bytes for topics",
    ),
    fixed("node.id", Kind::Int(0, i32::MAX), "1", "the id of this broker"),
    dynamic(
        "num.io.threads",
        POSITIVE,
        "",
        "the number of threads for large batches, large responses and reads; defaults to one per core. \
         Changes take effect after a restart",
    ),
    dynamic(
        "num.network.threads",
        POSITIVE,
        "",
        "the number of network threads, shared by all listeners; defaults to one per core. Changes take \
         effect after a restart",
    ),
    fixed(
        "num.partitions",
        POSITIVE,
        "1",
        "the partition count of a new topic when the client does not specify one",
    ),
    fixed(
        "offset.metadata.max.bytes",
        Kind::Int(0, i32::MAX),
        "4096",
        "the maximum length of a committed offset's metadata, in UTF-16 code units",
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
        "the number of __consumer_offsets partitions that groups are spread across; a transaction that \
         commits offsets lists the group's partition",
    ),
    fixed(
        "ottla.adopt.max.batches",
        Kind::Int(0, i32::MAX),
        "1000000",
        "the number of in-memory index entries at which the broker stops adopting batches; one entry covers \
         up to 64 MiB of them, and 0 turns adoption off",
    ),
    fixed(
        "ottla.adopt.min.batch.bytes",
        Kind::Long(0, i64::MAX),
        "65536",
        "the average size at which a partition's batches stay in the log instead of being copied into runs; \
         an eighth of this is enough for a busy partition, eight times this is the smallest hole, and 0 \
         adopts even mostly empty segments",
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
        "how often an idle leader writes a heartbeat to the bucket so that no replica takes over; use 0 for \
         a single node",
    ),
    fixed(
        "ottla.bucket.puts.per.second",
        POSITIVE,
        "10",
        "the maximum rate of small log writes that overlap other writes; unless set explicitly, it can be \
         exceeded while producers are waiting",
    ),
    fixed(
        "ottla.bucket.queued.request.bytes",
        Kind::Long(0, 1 << 40),
        "75497472",
        "added to queued.max.request.bytes when the log is in a bucket, because requests wait longer there",
    ),
    fixed(
        "ottla.bucket.read.cache.bytes",
        Kind::Long(0, i64::MAX),
        "268435456",
        "the size of the shared cache for older records that are prefetched for consumers; 0 disables it",
    ),
    fixed(
        "ottla.bucket.requests.max",
        Kind::Int(16, 65_536),
        "240",
        "the maximum number of concurrent requests to a bucket, and therefore of connections; a quarter is reserved \
         for the log",
    ),
    fixed(
        "ottla.clamp.replication.factor",
        Kind::Boolean,
        "true",
        "whether a replication factor above the number of brokers is lowered to that number instead of being rejected",
    ),
    fixed(
        "ottla.cluster.cache.bytes",
        Kind::Long(0, i64::MAX),
        "67108864",
        "the size of the in-memory cache of recent data objects that each cluster node keeps for readers",
    ),
    fixed(
        "ottla.cluster.flush.ms",
        Kind::Int(1, 10_000),
        "250",
        "how long a node buffers batches (up to 8 MiB) before writing a data object; unless set explicitly, \
         it is shortened while producers are waiting",
    ),
    fixed(
        "ottla.cluster.forwarded.connections.max",
        POSITIVE,
        "10000",
        "the maximum number of connections between nodes that carry the requests of a replica's client. The leader \
         counts those of all replicas. The default grows with the memory limit, and with a given max.connections",
    ),
    fixed(
        "ottla.cluster.inline.bytes.per.second",
        Kind::Long(0, i64::MAX),
        "4194304",
        "the maximum rate at which a node writes batches inline to the log instead of to data objects; with \
         a WAL, only large batches count",
    ),
    fixed(
        "ottla.cluster.inline.max.bytes",
        Kind::Long(0, i64::MAX),
        "131072",
        "a node writes a data object only when it has more than this many bytes to write; if set explicitly, \
         larger requests always go to a data object",
    ),
    fixed(
        "ottla.cluster.join.delay.ms",
        Kind::Int(0, 3_600_000),
        "0",
        "how long a node that has joined gets no partitions, so that cached DNS records of its name can expire",
    ),
    fixed(
        "ottla.cluster.level.max",
        Kind::Int(11, 12),
        "12",
        "the highest cluster level that this node can join, and the level of any cluster that it creates",
    ),
    fixed(
        "ottla.cluster.settings.version",
        Kind::Int(0, i32::MAX),
        "0",
        "increase this whenever you change a setting that must be the same on all cluster nodes",
    ),
    fixed(
        "ottla.erase.delay.ms",
        Kind::Long(-1, 31_536_000_000),
        "30000",
        "how long after records are deleted the broker starts erasing them from all files; -1 for never",
    ),
    fixed(
        "ottla.erase.max.bytes.per.second",
        Kind::Long(1024, i64::MAX),
        "33554432",
        "the average rate at which live records are copied while erasing deleted ones",
    ),
    dynamic(
        "ottla.findings.silence",
        Kind::List(&[]),
        "",
        "application findings to suppress, each as `CODE` or `CODE:NAME`. The name is a group, transactional \
         id, topic or client id, and can end in `*`",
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
        "how far back `ottla restore --until` and `ottla topic undelete` can go; deleted data is kept for this long",
    ),
    fixed(
        MEMORY_LIMIT,
        Kind::Long(MIN_MEMORY_LIMIT as i64, i64::MAX),
        "",
        "the memory limit for the whole process; defaults to the cgroup limit, or to half of the machine's \
         memory if there is none. Below 1 GiB, buffers are scaled down",
    ),
    fixed(
        "ottla.metrics.leader.only",
        Kind::Boolean,
        "true",
        "whether only the leader reports topic, group and transaction metrics, so that sums across nodes are correct",
    ),
    fixed(
        "ottla.metrics.series.max",
        POSITIVE,
        "5000",
        "the maximum number of partitions, of groups and of committed offsets that get their own metric series; \
         the default grows with the memory limit",
    ),
    fixed(
        "ottla.producers.max",
        POSITIVE,
        "100000",
        "the maximum number of non-transactional producers that the broker tracks, counting each producer \
         once per partition. Above this limit, the least recently used are evicted. If \
         an evicted producer retries a batch, the batch is appended again, whereas Kafka would detect the \
         duplicate for a day (producer.id.expiration.ms). The default follows the memory limit, and spares \
         producers that wrote in the last five minutes while memory is free",
    ),
    fixed(
        "ottla.queued.max.response.bytes",
        Kind::Long(1, i64::MAX),
        "25165824",
        "the maximum total size of responses that clients have not read yet, across all connections",
    ),
    fixed(
        "ottla.recent.bytes",
        Kind::Long(0, i64::MAX),
        "50331648",
        "how much of the most recent log data is kept in memory for readers",
    ),
    fixed(
        "ottla.retention.grace.ms",
        Kind::Long(0, 31_536_000_000),
        "300000",
        "how long the previous values stay in effect after a restart that shortens retention or history",
    ),
    fixed(
        "ottla.rewrite.buffer.bytes",
        Kind::Long(65_536, 1 << 40),
        "33554432",
        "the memory used to sort batches when writing a run, in bytes",
    ),
    fixed(
        "ottla.run.max.bytes",
        Kind::Long(1024, 2 << 30),
        "1073741824",
        "the maximum bytes of records in one run, and in one background job",
    ),
    fixed(
        "ottla.runs.max",
        Kind::Int(2, i32::MAX),
        "128",
        "the number of unmerged runs above which merging starts; a retention class is merged when it reaches \
         a quarter of this",
    ),
    fixed(
        "ottla.snapshot.bytes",
        Kind::Long(1 << 20, i64::MAX),
        "268435456",
        "how many bytes are written to the log between snapshots",
    ),
    fixed(
        "ottla.tail.max.batches",
        Kind::Int(1, i32::MAX),
        "1000000",
        "the maximum number of batches in the log that are not yet in runs. Above this limit, produce requests wait",
    ),
    fixed(
        "ottla.tail.max.bytes",
        Kind::Long(1, i64::MAX),
        "536870912",
        "the maximum bytes in the log that are not yet in runs; at least three segments. Above this limit, \
         produce requests wait",
    ),
    fixed(
        "ottla.trace.bytes",
        Kind::Long(0, i64::MAX),
        "8388608",
        "the memory limit for recorded requests and responses while tracing is on",
    ),
    dynamic(
        "ottla.transactions.early.ack.pattern",
        Kind::Text,
        "",
        "a regular expression for the transactional ids whose steps are acknowledged once a second node holds \
         them, so that only the commit waits for the bucket. Kafka Streams gets this anyway, unless the value is off. It \
         needs a cluster of at least two nodes",
    ),
    dynamic(
        "producer.id.expiration.ms",
        Kind::Int(1, i32::MAX),
        "86400000",
        "how long the broker keeps the state of an idle producer",
    ),
    fixed(
        "queued.max.request.bytes",
        Kind::Long(-1, i64::MAX),
        "92274688",
        "the maximum total size of requests being received or processed across all connections, including \
         room for one request of socket.request.max.bytes. A value no larger than socket.request.max.bytes \
         is added to it. If unset, -1 or 0, the limit is socket.request.max.bytes plus 24 MiB",
    ),
    fixed(
        "quota.window.num",
        POSITIVE,
        "11",
        "the number of time windows, including the current one, used to measure bytes and request time for quotas",
    ),
    fixed("quota.window.size.seconds", POSITIVE, "1", "the length of each quota window, in seconds"),
    fixed(
        "replica.selector.class",
        Kind::Text,
        "",
        "org.apache.kafka.common.replica.LeaderSelector stops a node from sending consumers to their own zone; any \
         other value behaves like RackAwareReplicaSelector",
    ),
    fixed(
        "socket.listen.backlog.size",
        POSITIVE,
        "65535",
        "the number of connections that may wait to be accepted. Linux caps it at net.core.somaxconn",
    ),
    fixed("socket.request.max.bytes", POSITIVE, "67108864", "the maximum size of a request"),
    fixed(
        "telemetry.max.bytes",
        POSITIVE,
        "1048576",
        "the maximum size of a client metrics push, both compressed and decompressed",
    ),
    BrokerKey {
        name: "transaction.abort.timed.out.transaction.cleanup.interval.ms",
        kind: Kind::Int(1, i32::MAX),
        default: "10000",
        dynamic: false,
        has_effect: false,
        doc: "accepted for compatibility with Kafka, has no effect: transactions are aborted as soon as they time out",
    },
    fixed(
        "transaction.max.timeout.ms",
        Kind::Int(1, i32::MAX),
        "900000",
        "the maximum transaction timeout that a client can request",
    ),
    fixed(
        "transactional.id.expiration.ms",
        Kind::Int(1, i32::MAX),
        "604800000",
        "how long the broker keeps an idle transactional id",
    ),
];

/// Kafka keys that the program translates into `node.id` and the data directory, so they never appear in the settings.
const PROGRAM_KEYS: [&str; 3] = ["broker.id", "log.dir", "log.dirs"];

/// All configuration keys of the broker, by name: those that it implements, and the rest of Kafka's.
pub fn broker_keys() -> Vec<BrokerKey> {
    all_keys().to_vec()
}

fn all_keys() -> &'static [BrokerKey] {
    static KEYS: LazyLock<Vec<BrokerKey>> = LazyLock::new(|| {
        let own = [BROKER_KEYS, GROUP_BROKER_KEYS, SECURITY_KEYS, OUTBOX_KEYS]
            .into_iter()
            .flatten()
            .map(with_kafkas_mode);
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

/// A key that has no effect is dynamic if it is dynamic in Kafka.
fn with_kafkas_mode(key: &BrokerKey) -> BrokerKey {
    let changes = !key.has_effect && kafka_key(key.name).is_some_and(|key| key.mode != UpdateMode::ReadOnly);
    BrokerKey { dynamic: key.dynamic || changes, ..*key }
}

/// The broker key that gives a topic key its default.
fn of_topic_key(key: &super::TopicKey) -> Option<BrokerKey> {
    let super::TopicKey { kind, default, has_effect, doc, .. } = *key;
    key.broker_key.map(|name| BrokerKey { name, kind, default, dynamic: true, has_effect, doc })
}

/// The broker key of this name, which may have the prefix of a listener or an outbox.
pub fn find(name: &str) -> Option<BrokerKey> {
    if let Some((_, rest)) = split_outbox_key(name) {
        return find_plain(&format!("ottla.outbox.NAME.{rest}"));
    }
    let Some(of_listener) = name.strip_prefix("listener.name.") else { return find_plain(name) };
    if let Some(name) = without_listener(name) {
        let key = find_plain(name)?;
        return Some(if key.has_effect { key } else { ignored_for_listener(key) });
    }
    // Kafka accepts any of its keys with a listener prefix, but uses only a few of them.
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
        // The format of a keystore or truststore is detected from its content.
        other_defaults.retain(|name| !name.ends_with("store.type"));
        let listed = "group.initial.rebalance.delay.ms listener.security.protocol.map listeners \
                      log.cleaner.dedupe.buffer.size max.connections num.io.threads num.network.threads \
                      queued.max.request.bytes sasl.enabled.mechanisms socket.listen.backlog.size \
                      socket.request.max.bytes";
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
