//! The configuration keys of consumer, share and streams groups: the broker's, and those of one group (G-10, G-11).

use super::check::Kind;
use super::key::BrokerKey;

const fn key(name: &'static str, kind: Kind, default: &'static str, doc: &'static str) -> BrokerKey {
    BrokerKey { name, kind, default, dynamic: false, has_effect: true, doc }
}

const fn dynamic(name: &'static str, kind: Kind, default: &'static str, doc: &'static str) -> BrokerKey {
    BrokerKey { dynamic: true, ..key(name, kind, default, doc) }
}

const POSITIVE: Kind = Kind::Int(1, i32::MAX);
const NOT_NEGATIVE: Kind = Kind::Int(0, i32::MAX);
/// Kafka's lower bound is one second. Tests of applications need shorter locks.
const LOCK_DURATION: Kind = Kind::Int(1, 3_600_000);
const DELIVERY_LIMIT: Kind = Kind::Int(2, 25);
const RECORD_LOCKS: Kind = Kind::Int(100, 10_000);
const LOWER: &str = "the minimum value that can be set for the broker or a group";
const UPPER: &str = "the maximum value that can be set for the broker or a group";
const ASSIGNMENT: &str = "the minimum time between assignment computations for a group, in milliseconds";
const HEARTBEAT: &str = "how often members send a heartbeat, in milliseconds";
const SESSION: &str = "how long a member can go without a heartbeat before it is removed, in milliseconds";

/// The broker's keys, by name.
pub const GROUP_BROKER_KEYS: &[BrokerKey] = &[
    dynamic(
        "errors.deadletterqueue.auto.create.topics.enable",
        Kind::Boolean,
        "false",
        "whether the broker automatically creates a missing dead-letter topic",
    ),
    dynamic(
        "errors.deadletterqueue.topic.name.prefix",
        Kind::Text,
        "dlq.",
        "the required prefix for dead-letter topic names",
    ),
    dynamic("group.consumer.assignment.interval.ms", NOT_NEGATIVE, "1000", ASSIGNMENT),
    key(
        "group.consumer.assignors",
        Kind::List(&["uniform", "range"]),
        "uniform,range",
        "the assignors that members can choose from; the first is the default",
    ),
    key("group.consumer.heartbeat.interval.ms", POSITIVE, "5000", HEARTBEAT),
    key("group.consumer.max.assignment.interval.ms", NOT_NEGATIVE, "15000", UPPER),
    key("group.consumer.max.heartbeat.interval.ms", POSITIVE, "15000", UPPER),
    key("group.consumer.max.session.timeout.ms", POSITIVE, "60000", UPPER),
    key(
        "group.consumer.max.size",
        POSITIVE,
        "2147483647",
        "the maximum number of members in a consumer group",
    ),
    key(
        "group.consumer.migration.policy",
        Kind::OneOfAnyCase(&["bidirectional", "upgrade", "downgrade", "disabled"]),
        "bidirectional",
        "the directions in which a non-empty group can migrate between the classic and consumer protocols",
    ),
    key("group.consumer.min.assignment.interval.ms", NOT_NEGATIVE, "0", LOWER),
    key("group.consumer.min.heartbeat.interval.ms", POSITIVE, "5000", LOWER),
    key("group.consumer.min.session.timeout.ms", POSITIVE, "45000", LOWER),
    key("group.consumer.session.timeout.ms", POSITIVE, "45000", SESSION),
    dynamic("group.share.assignment.interval.ms", NOT_NEGATIVE, "1000", ASSIGNMENT),
    key("group.share.assignors", Kind::List(&["simple"]), "simple", "the assignor for share groups"),
    key(
        "group.share.delivery.count.limit",
        DELIVERY_LIMIT,
        "5",
        "how many times a record is delivered before it is archived",
    ),
    key("group.share.heartbeat.interval.ms", POSITIVE, "5000", HEARTBEAT),
    key("group.share.max.assignment.interval.ms", NOT_NEGATIVE, "15000", UPPER),
    key("group.share.max.delivery.count.limit", DELIVERY_LIMIT, "10", UPPER),
    key("group.share.max.heartbeat.interval.ms", POSITIVE, "15000", UPPER),
    key("group.share.max.partition.max.record.locks", RECORD_LOCKS, "4000", UPPER),
    key("group.share.max.record.lock.duration.ms", LOCK_DURATION, "60000", UPPER),
    key("group.share.max.session.timeout.ms", POSITIVE, "60000", UPPER),
    key(
        "group.share.max.share.sessions",
        POSITIVE,
        "2000",
        "the maximum number of share sessions across all groups",
    ),
    key("group.share.max.size", Kind::Int(1, 1000), "200", "the maximum number of members in a share group"),
    key("group.share.min.assignment.interval.ms", NOT_NEGATIVE, "0", LOWER),
    key("group.share.min.delivery.count.limit", DELIVERY_LIMIT, "2", LOWER),
    key("group.share.min.heartbeat.interval.ms", POSITIVE, "5000", LOWER),
    key("group.share.min.partition.max.record.locks", RECORD_LOCKS, "100", LOWER),
    key("group.share.min.record.lock.duration.ms", LOCK_DURATION, "15000", LOWER),
    key("group.share.min.session.timeout.ms", POSITIVE, "45000", LOWER),
    key(
        "group.share.partition.max.record.locks",
        RECORD_LOCKS,
        "2000",
        "how many offsets delivery can run ahead of a partition's oldest unfinished record",
    ),
    key(
        "group.share.record.lock.duration.ms",
        LOCK_DURATION,
        "30000",
        "how long a member can hold a record without acknowledging it, in milliseconds",
    ),
    key("group.share.session.timeout.ms", POSITIVE, "45000", SESSION),
    dynamic("group.streams.assignment.interval.ms", NOT_NEGATIVE, "1000", ASSIGNMENT),
    key("group.streams.assignors", Kind::List(&["sticky"]), "sticky", "the assignor for streams groups"),
    key("group.streams.heartbeat.interval.ms", POSITIVE, "5000", HEARTBEAT),
    key(
        "group.streams.initial.rebalance.delay.ms",
        NOT_NEGATIVE,
        "3000",
        "how long an empty streams group waits for more members after the first join, in milliseconds",
    ),
    key("group.streams.max.assignment.interval.ms", NOT_NEGATIVE, "15000", UPPER),
    key("group.streams.max.heartbeat.interval.ms", POSITIVE, "15000", UPPER),
    key("group.streams.max.session.timeout.ms", POSITIVE, "60000", UPPER),
    key("group.streams.max.size", POSITIVE, "2147483647", "the maximum number of members in a streams group"),
    key("group.streams.max.standby.replicas", NOT_NEGATIVE, "2", UPPER),
    key("group.streams.min.assignment.interval.ms", NOT_NEGATIVE, "0", LOWER),
    key("group.streams.min.heartbeat.interval.ms", POSITIVE, "5000", LOWER),
    key("group.streams.min.session.timeout.ms", POSITIVE, "45000", LOWER),
    key(
        "group.streams.num.standby.replicas",
        NOT_NEGATIVE,
        "0",
        "the number of other instances that keep a standby copy of each task's state",
    ),
    key(
        "group.streams.rack.aware.assignment.tags",
        Kind::List(&[]),
        "",
        "the client tags that members are expected to have; missing tags are reported to the member, but the \
         assignor does not use them",
    ),
    key("group.streams.session.timeout.ms", POSITIVE, "45000", SESSION),
];

pub(super) const DEAD_LETTER_TOPIC: &str = "errors.deadletterqueue.topic.name";
pub(super) const OFFSET_RESET: &str = "share.auto.offset.reset";
pub(super) const RACK_TAGS: &str = "streams.rack.aware.assignment.tags";

/// The keys of a group whose default is the broker's key with the prefix `group.`.
const INHERITED_KEYS: [&str; 15] = [
    "consumer.assignment.interval.ms",
    "consumer.heartbeat.interval.ms",
    "consumer.session.timeout.ms",
    "share.assignment.interval.ms",
    "share.heartbeat.interval.ms",
    "share.session.timeout.ms",
    "streams.assignment.interval.ms",
    "streams.heartbeat.interval.ms",
    "streams.session.timeout.ms",
    "share.delivery.count.limit",
    "share.partition.max.record.locks",
    "share.record.lock.duration.ms",
    "streams.initial.rebalance.delay.ms",
    "streams.num.standby.replicas",
    RACK_TAGS,
];

/// The keys that only a group has.
const OWN_KEYS: [BrokerKey; 6] = [
    key(
        "errors.deadletterqueue.copy.record.enable",
        Kind::Boolean,
        "false",
        "whether a dead letter includes the original record's key and value",
    ),
    key(
        DEAD_LETTER_TOPIC,
        Kind::Text,
        "",
        "the topic for records that are rejected or reach the delivery limit",
    ),
    key(
        OFFSET_RESET,
        Kind::Text,
        "latest",
        "where the group starts reading a new topic: latest, earliest, or a duration such as \
         by_duration:PT1H for one hour ago",
    ),
    key(
        "share.isolation.level",
        Kind::OneOf(&["read_uncommitted", "read_committed"]),
        "read_uncommitted",
        "whether records from open and aborted transactions are delivered",
    ),
    key(
        "share.renew.acknowledge.enable",
        Kind::Boolean,
        "true",
        "whether members can renew their record locks",
    ),
    key("streams.assignor.name", Kind::OneOf(&["sticky"]), "", "the assignor for this streams group"),
];

/// The keys that a group may set.
pub fn group_keys() -> impl Iterator<Item = BrokerKey> {
    let inherited = INHERITED_KEYS.into_iter().filter_map(|name| {
        let of_broker = GROUP_BROKER_KEYS.iter().find(|key| key.name.strip_prefix("group.") == Some(name))?;
        Some(BrokerKey { name, ..*of_broker })
    });
    inherited.chain(OWN_KEYS)
}

pub(super) fn find(name: &str) -> Option<BrokerKey> {
    group_keys().find(|key| key.name == name)
}
