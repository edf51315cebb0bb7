//! The keys of outboxes. They are not part of the broker's dynamic configuration: a client sets them for an outbox that
//! it has created.

use super::check::{ConfigError, Kind};
use super::key::BrokerKey;
use std::collections::BTreeMap;

/// The settings of one outbox, by their keys without the prefix `ottla.outbox.NAME.`.
pub type OutboxSettings = BTreeMap<String, String>;

const PREFIX: &str = "ottla.outbox.";
/// With the prefix `ottla_`, a name still fits into an identifier of PostgreSQL.
const MAX_NAME_BYTES: usize = 57;
const FORMAT: Kind = Kind::OneOf(&["raw", "json", "json-with-schema", "registry"]);

const fn key(name: &'static str, kind: Kind, default: &'static str, doc: &'static str) -> BrokerKey {
    BrokerKey { name, kind, default, dynamic: false, has_effect: true, doc }
}

/// `NAME` stands for the name of an outbox.
pub(super) const OUTBOX_KEYS: &[BrokerKey] = &[
    key(
        "ottla.outbox.NAME.column.id",
        Kind::Text,
        "id",
        "the column that identifies a row, and becomes the `id` header",
    ),
    key(
        "ottla.outbox.NAME.column.key",
        Kind::Text,
        "aggregateid",
        "the column with the record's key; empty for records without a key",
    ),
    key(
        "ottla.outbox.NAME.column.order",
        Kind::Text,
        "seq",
        "the column that orders the rows in a recovery; the table may lack the default one",
    ),
    key(
        "ottla.outbox.NAME.column.route",
        Kind::Text,
        "aggregatetype",
        "the column that replaces `{}` in the topic name",
    ),
    key("ottla.outbox.NAME.column.value", Kind::Text, "payload", "the column with the record's value"),
    key(
        "ottla.outbox.NAME.delete",
        Kind::OneOfAnyCase(&["auto", "true", "false"]),
        "auto",
        "whether to delete published rows, which lets the outbox recover from a lost slot; `auto` does if the table has its trigger",
    ),
    key(
        "ottla.outbox.NAME.headers",
        Kind::Text,
        "",
        "further columns that become headers, as a list of COLUMN or COLUMN:HEADER",
    ),
    key("ottla.outbox.NAME.key.format", FORMAT, "raw", "how the key is serialized"),
    key("ottla.outbox.NAME.password", Kind::Password, "", "the password of the database user"),
    key(
        "ottla.outbox.NAME.principal",
        Kind::Text,
        "",
        "the principal whose ACLs and quotas apply; `User:outbox-NAME` by default",
    ),
    key(
        "ottla.outbox.NAME.publication",
        Kind::Text,
        "",
        "the publication that contains the table; `ottla_NAME` by default",
    ),
    key("ottla.outbox.NAME.slot", Kind::Text, "", "the replication slot; `ottla_NAME` by default"),
    key(
        "ottla.outbox.NAME.start",
        Kind::OneOf(&["auto", "table", "now"]),
        "auto",
        "whether the first start publishes the rows in the table; `auto` does, unless another slot may have read them",
    ),
    key(
        "ottla.outbox.NAME.table",
        Kind::Text,
        "public.outbox",
        "the outbox table, as SCHEMA.TABLE without quotes",
    ),
    key(
        "ottla.outbox.NAME.tombstones",
        Kind::Boolean,
        "false",
        "whether a null or empty value becomes a tombstone in every format",
    ),
    key(
        "ottla.outbox.NAME.topic",
        Kind::Text,
        "outbox.event.{}",
        "the topic of a row, where `{}` stands for its route column",
    ),
    // It is hidden because a user may put a password into it, although the relay refuses that.
    key(
        "ottla.outbox.NAME.url",
        Kind::Password,
        "",
        "the PostgreSQL database of the outbox NAME, as a connection string without a password",
    ),
    key("ottla.outbox.NAME.value.format", FORMAT, "raw", "how the value is serialized"),
];

/// Splits `ottla.outbox.NAME.REST` into the name of the outbox and the rest.
pub fn split_outbox_key(key: &str) -> Option<(&str, &str)> {
    let (name, rest) = key.strip_prefix(PREFIX)?.split_once('.')?;
    is_outbox_name(name).then_some((name, rest))
}

/// Whether an outbox can have this name.
pub fn is_outbox_name(name: &str) -> bool {
    (1..=MAX_NAME_BYTES).contains(&name.len())
        && name.bytes().all(|byte| byte.is_ascii_alphanumeric() || b"_-".contains(&byte))
}

/// The keys without their prefix.
pub fn outbox_keys() -> impl Iterator<Item = (&'static str, &'static BrokerKey)> {
    OUTBOX_KEYS.iter().filter_map(|key| Some((split_outbox_key(key.name)?.1, key)))
}

/// The default of a key without its prefix. It is empty if there is none.
pub fn outbox_default(key: &str) -> &'static str {
    outbox_keys().find(|(name, _)| *name == key).map_or("", |(_, key)| key.default)
}

/// Checks a key without its prefix, and its value if it has one.
///
/// # Errors
/// The key is unknown, or does not take this value.
pub fn check_outbox_setting(key: &str, value: Option<&str>) -> Result<(), ConfigError> {
    let (_, known) = outbox_keys()
        .find(|(name, _)| *name == key)
        .ok_or_else(|| ConfigError::UnknownKey(key.to_owned()))?;
    value.map_or(Ok(()), |value| known.kind.check(key, value))
}
