//! Configuration under Kafka's own names: what keys exist, what values they take, and which values are in force.

mod authentication;
mod broker;
mod check;
mod client_metrics;
mod consistency;
mod early_acks;
mod group;
mod group_key;
mod ignored;
mod io;
mod kafka_keys;
mod key;
mod lists;
mod memory;
mod normal_form;
mod offset_reset;
mod outbox;
mod protection;
mod security;
mod settings;
mod threads;
mod topic;
mod topic_key;
mod validation;

pub use authentication::{AUTHENTICATION, Authentication};
pub use broker::{BROKER_KEYS, broker_keys, find as broker_key};
pub use check::{ConfigError, Kind, items as list_items};
pub use client_metrics::CLIENT_METRICS_KEYS;
pub use consistency::{FINDING_CODES, connections_of_addresses};
pub use group::{GroupConfig, ShareConfig};
pub use group_key::{GROUP_BROKER_KEYS, group_keys};
pub use ignored::is_of_absent_part;
pub use io::IoSettings;
pub use kafka_keys::{KafkaKey, UpdateMode, kafka_key, kafka_keys};
pub use key::BrokerKey;
pub use memory::{MEMORY_LIMIT, MIN_MEMORY_LIMIT, MemoryPlan, Process};
pub use offset_reset::OffsetReset;
pub use outbox::{
    OutboxSettings, check_outbox_setting, is_outbox_name, outbox_default, outbox_keys, split_outbox_key,
};
pub use protection::{HISTORY, Protections, RETENTION, is_protection};
pub use security::{SECURITY_KEYS, listener_of_store_key};
pub use settings::Settings;
pub use threads::ThreadPlan;
pub use topic::{CompactionLimits, TopicCompression, TopicSettings, WritePath};
pub use topic_key::{NO_EFFECT, TOPIC_KEYS, TopicKey};
pub use validation::{SchemaValidation, SubjectStrategy};

pub(crate) use client_metrics::check_client_metrics_config;
pub(crate) use lists::{list_append, list_subtract};
pub(crate) use memory::PRODUCER_BYTES;

/// Checks a topic's configuration key and value.
///
/// # Errors
/// The key is unknown, or the value is not one it takes.
pub fn check_topic_config(broker: &Settings, name: &str, value: &str) -> Result<(), ConfigError> {
    let key = topic_key::find(name).ok_or_else(|| ConfigError::UnknownKey(name.to_owned()))?;
    key.kind.check(name, value)?;
    if name == "remote.storage.enable" && value.trim().eq_ignore_ascii_case("true") && !broker.has_bucket() {
        let name = name.to_owned();
        let value = value.to_owned();
        let expected = "false, because this broker has no bucket for tiered storage".to_owned();
        return Err(ConfigError::BadValue { name, value, expected });
    }
    Ok(())
}

/// Checks a configuration key of the broker that can be changed while it runs, and its value.
///
/// # Errors
/// The key is unknown or cannot be changed on a running broker, or the value is not one it takes.
pub fn check_dynamic_broker_config(name: &str, value: &str) -> Result<(), ConfigError> {
    let Some(key) = broker::find(name) else {
        return match (kafka_key(name), ignored::foreign_key(name)) {
            (Some(_), _) => Err(ConfigError::ReadOnly(name.to_owned())),
            (None, Some(_)) => Ok(()),
            (None, None) => Err(ConfigError::UnknownKey(name.to_owned())),
        };
    };
    if security::is_store_key(name) {
        return Err(ConfigError::NeedsListener(name.to_owned()));
    }
    if !key.dynamic {
        return Err(ConfigError::ReadOnly(name.to_owned()));
    }
    // Kafka accepts zero cleaner threads at startup, but not as a dynamic update.
    if name == "log.cleaner.threads" {
        Kind::Int(1, i32::MAX).check(name, value)?;
    }
    check_broker_config(name, value)
}

/// As [`check_dynamic_broker_config`], for the default of all brokers.
pub(crate) fn check_cluster_default_config(name: &str, value: &str) -> Result<(), ConfigError> {
    check_dynamic_broker_config(name, value)?;
    let is_per_broker = |key: BrokerKey| match kafka_key(name) {
        Some(definition) => definition.mode == UpdateMode::PerBroker,
        // The name has a listener prefix.
        None => {
            key.name != name && key.name != "num.network.threads" && !key.name.starts_with("max.connection")
        }
    };
    if broker::find(name).is_some_and(is_per_broker) {
        return Err(ConfigError::NeedsBroker(name.to_owned()));
    }
    Ok(())
}

/// Validates one key and value of the broker's startup configuration. Constraints between keys are checked by
/// [`Settings::from_configs`].
///
/// # Errors
/// The key is unknown, or the value is not one it takes.
pub fn check_broker_config(name: &str, value: &str) -> Result<(), ConfigError> {
    let key = broker::find(name).ok_or_else(|| ConfigError::UnknownKey(name.to_owned()))?;
    key.kind.check(name, value).map_err(|error| ignored::with_advice(&key, error))
}

/// The key that `name` refers to, if it is known but has no effect in this broker. Covers both topic and broker keys.
pub fn key_without_effect(name: &str) -> Option<&'static str> {
    match (topic_key::find(name), broker::find(name)) {
        (Some(key), _) => (!key.has_effect).then_some(key.name),
        (None, Some(key)) => (!key.has_effect).then_some(key.name),
        (None, None) => ignored::foreign_key(name),
    }
}
