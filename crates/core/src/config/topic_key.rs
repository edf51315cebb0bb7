//! The configuration keys of topics: every key Kafka 4.4 knows, and those of the validation of schemas.

use super::Kind;
use super::validation::STRATEGIES;

/// A configuration key of topics.
#[derive(Clone, Copy, Debug)]
pub struct TopicKey {
    /// Kafka's name.
    pub name: &'static str,
    /// The values it takes.
    pub kind: Kind,
    /// Its default where the broker sets none.
    pub default: &'static str,
    /// The broker's key that gives the default, if there is one.
    pub broker_key: Option<&'static str>,
    /// False if the key is accepted and shown, but changes nothing in this broker.
    pub has_effect: bool,
    /// What it does here.
    pub doc: &'static str,
}

impl TopicKey {
    /// Whether Apache Kafka has this key. DescribeConfigs lists non-Kafka keys only for topics that set them.
    pub fn is_of_kafka(&self) -> bool {
        !self.name.starts_with("confluent.") && !self.name.starts_with("ottla.")
    }
}

const fn key(
    name: &'static str,
    kind: Kind,
    default: &'static str,
    broker_key: Option<&'static str>,
    doc: &'static str,
) -> TopicKey {
    TopicKey { name, kind, default, broker_key, has_effect: true, doc }
}

/// A key that changes nothing in this broker.
const fn ignored(
    name: &'static str,
    kind: Kind,
    default: &'static str,
    broker_key: Option<&'static str>,
) -> TopicKey {
    TopicKey { name, kind, default, broker_key, has_effect: false, doc: NO_EFFECT }
}

/// The description of every key that changes nothing in this broker.
pub const NO_EFFECT: &str = "accepted for compatibility with Kafka, has no effect";
const ANY_LONG: Kind = Kind::Long(0, i64::MAX);
const CODECS: &[&str] = &["uncompressed", "zstd", "lz4", "snappy", "gzip", "producer"];

/// All topic configuration keys, by name.
pub const TOPIC_KEYS: &[TopicKey] = &[
    key(
        "cleanup.policy",
        Kind::List(&["compact", "delete"]),
        "delete",
        Some("log.cleanup.policy"),
        "delete removes old records by age and size; compact keeps the latest record for each key. The two \
         can be combined",
    ),
    key(
        "compression.gzip.level",
        Kind::NonZero(-1, 9),
        "-1",
        Some("compression.gzip.level"),
        "the gzip level used when compression.type is gzip and a batch arrives with a different codec",
    ),
    ignored("compression.lz4.level", Kind::Int(1, 17), "9", Some("compression.lz4.level")),
    key(
        "compression.type",
        Kind::OneOf(CODECS),
        "producer",
        Some("compression.type"),
        "the codec used to store batches; producer keeps whichever codec the producer used",
    ),
    key(
        "compression.zstd.level",
        Kind::Int(-131_072, 22),
        "3",
        Some("compression.zstd.level"),
        "the zstd level used when compression.type is zstd and a batch arrives with a different codec",
    ),
    key(
        "confluent.key.schema.validation",
        Kind::Boolean,
        "false",
        None,
        "whether every key must reference a schema that is registered under its subject",
    ),
    key(
        "confluent.key.subject.name.strategy",
        Kind::OneOf(STRATEGIES),
        STRATEGIES[0],
        None,
        "how schema validation determines the subject for a key",
    ),
    key(
        "confluent.value.schema.validation",
        Kind::Boolean,
        "false",
        None,
        "whether every value must reference a schema that is registered under its subject",
    ),
    key(
        "confluent.value.subject.name.strategy",
        Kind::OneOf(STRATEGIES),
        STRATEGIES[0],
        None,
        "how schema validation determines the subject for a value",
    ),
    key(
        "delete.retention.ms",
        ANY_LONG,
        "86400000",
        Some("log.cleaner.delete.retention.ms"),
        "how long compaction keeps tombstones and the markers of completed transactions after it first sees them",
    ),
    TopicKey {
        name: "errors.deadletterqueue.group.enable",
        kind: Kind::Boolean,
        default: "false",
        broker_key: None,
        has_effect: true,
        doc: "whether share groups can write dead letters to this topic",
    },
    ignored("file.delete.delay.ms", ANY_LONG, "60000", Some("log.segment.delete.delay.ms")),
    ignored(
        "flush.messages",
        Kind::Long(1, i64::MAX),
        "9223372036854775807",
        Some("log.flush.interval.messages"),
    ),
    ignored("flush.ms", ANY_LONG, "9223372036854775807", Some("log.flush.interval.ms")),
    ignored("follower.replication.throttled.replicas", Kind::Replicas, "", None),
    ignored("index.interval.bytes", Kind::Int(0, i32::MAX), "4096", Some("log.index.interval.bytes")),
    ignored("leader.replication.throttled.replicas", Kind::Replicas, "", None),
    ignored("local.retention.bytes", Kind::Long(-2, i64::MAX), "-2", Some("log.local.retention.bytes")),
    ignored("local.retention.ms", Kind::Long(-2, i64::MAX), "-2", Some("log.local.retention.ms")),
    key(
        "max.compaction.lag.ms",
        Kind::Long(1, i64::MAX),
        "9223372036854775807",
        Some("log.cleaner.max.compaction.lag.ms"),
        "the age at which a record is compacted regardless of the dirty ratio",
    ),
    key(
        "max.decompressed.message.bytes",
        Kind::Int(1, 2_147_483_639),
        "2147483639",
        Some("max.decompressed.message.bytes"),
        "the maximum decompressed size of the records in a compressed batch, up to 128 MiB",
    ),
    key(
        "max.message.bytes",
        Kind::Int(0, i32::MAX),
        "1048588",
        Some("message.max.bytes"),
        "the maximum size of a record batch, up to 32 MiB",
    ),
    key(
        "message.timestamp.after.max.ms",
        ANY_LONG,
        "3600000",
        Some("log.message.timestamp.after.max.ms"),
        "how far a timestamp can be ahead of the broker's clock",
    ),
    key(
        "message.timestamp.before.max.ms",
        ANY_LONG,
        "9223372036854775807",
        Some("log.message.timestamp.before.max.ms"),
        "how far a timestamp can be behind the broker's clock",
    ),
    key(
        "message.timestamp.type",
        Kind::OneOf(&["CreateTime", "LogAppendTime"]),
        "CreateTime",
        Some("log.message.timestamp.type"),
        "whether timestamps are set by the producer (CreateTime) or by the broker (LogAppendTime)",
    ),
    key(
        "min.cleanable.dirty.ratio",
        Kind::Double(0.0, 1.0),
        "0.5",
        Some("log.cleaner.min.cleanable.ratio"),
        "a partition is compacted when more than this fraction of its bytes was written since the last pass",
    ),
    key(
        "min.compaction.lag.ms",
        ANY_LONG,
        "0",
        Some("log.cleaner.min.compaction.lag.ms"),
        "the minimum time that a record stays uncompacted",
    ),
    ignored("min.insync.replicas", Kind::Int(1, i32::MAX), "1", Some("min.insync.replicas")),
    key(
        "ottla.payload.validation",
        Kind::Boolean,
        "false",
        None,
        "whether the full payload of each value must conform to the schema that it references; also applies \
         to keys that are validated",
    ),
    key(
        "ottla.write.path",
        Kind::OneOf(&["auto", "fast", "cheap"]),
        "auto",
        None,
        "how batches reach the bucket of a cluster: fast through the log, cheap through data objects, or auto \
         depending on the traffic",
    ),
    ignored("preallocate", Kind::Boolean, "false", Some("log.preallocate")),
    ignored("remote.copy.lag.bytes", Kind::Long(-1, i64::MAX), "-1", Some("log.remote.copy.lag.bytes")),
    ignored("remote.copy.lag.ms", Kind::Long(-1, i64::MAX), "0", Some("log.remote.copy.lag.ms")),
    ignored("remote.log.copy.disable", Kind::Boolean, "false", None),
    ignored("remote.log.delete.on.disable", Kind::Boolean, "false", None),
    key(
        "remote.storage.enable",
        Kind::Boolean,
        "false",
        None,
        "can be true if the broker has a bucket, which holds the records of all topics either way",
    ),
    key(
        "retention.bytes",
        Kind::Long(i64::MIN, i64::MAX),
        "-1",
        Some("log.retention.bytes"),
        "how many bytes are kept per partition; -1 for no limit",
    ),
    key(
        "retention.ms",
        Kind::Long(-1, i64::MAX),
        "604800000",
        Some("log.retention.ms"),
        "how long records are kept; -1 for no limit",
    ),
    key(
        "segment.bytes",
        Kind::Int(1_048_576, i32::MAX),
        "1073741824",
        Some("log.segment.bytes"),
        "the maximum size of a part",
    ),
    ignored("segment.index.bytes", Kind::Int(4, i32::MAX), "10485760", Some("log.index.size.max.bytes")),
    ignored("segment.jitter.ms", ANY_LONG, "0", Some("log.roll.jitter.ms")),
    key(
        "segment.ms",
        Kind::Long(1, i64::MAX),
        "604800000",
        Some("log.roll.ms"),
        "the maximum time span of the records in a part",
    ),
    ignored("unclean.leader.election.enable", Kind::Boolean, "false", Some("unclean.leader.election.enable")),
];

/// The topic key of this name.
pub(super) fn find(name: &str) -> Option<&'static TopicKey> {
    TOPIC_KEYS.iter().find(|key| key.name == name)
}
