//! The keys of a subscription to client metrics (KIP-714, A-25).

use super::check::{ConfigError, Kind};
use super::key::BrokerKey;

const fn key(name: &'static str, kind: Kind, default: &'static str, doc: &'static str) -> BrokerKey {
    BrokerKey { name, kind, default, dynamic: true, has_effect: true, doc }
}

/// The keys, by name.
pub const CLIENT_METRICS_KEYS: &[BrokerKey] = &[
    key(
        "interval.ms",
        Kind::Int(100, 3_600_000),
        "300000",
        "how often clients push their metrics, in milliseconds",
    ),
    key(
        "match",
        Kind::List(&[]),
        "",
        "which clients push metrics, as a list of property=regex; empty for all clients",
    ),
    key("metrics", Kind::List(&[]), "", "the name prefixes of the metrics to push; * for all metrics"),
];

pub(super) fn find(name: &str) -> Option<BrokerKey> {
    CLIENT_METRICS_KEYS.iter().find(|key| key.name == name).copied()
}

/// Checks a key and its value. The broker checks the regular expressions of `match`, because it compiles them.
pub(crate) fn check_client_metrics_config(name: &str, value: &str) -> Result<(), ConfigError> {
    find(name).ok_or_else(|| ConfigError::UnknownKey(name.to_owned()))?.kind.check(name, value)
}
