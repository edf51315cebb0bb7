//! Kafka's error codes and messages for refusals of the catalog.

use crate::direct::DirectError;
use ottla_core::catalog::{TopicError, check_name};
use ottla_core::config::ConfigError;
use ottla_wire::ErrorCode;
use std::fmt;

/// The code and the message for a refusal.
pub(crate) fn explain(error: &TopicError) -> (ErrorCode, String) {
    let code = match error {
        TopicError::UnknownName(_) => ErrorCode::UNKNOWN_TOPIC_OR_PARTITION,
        TopicError::UnknownId(_) => ErrorCode::UNKNOWN_TOPIC_ID,
        TopicError::Exists(_) => ErrorCode::TOPIC_ALREADY_EXISTS,
        TopicError::BadName(_) => ErrorCode::INVALID_TOPIC_EXCEPTION,
        TopicError::BadPartitions(_) => ErrorCode::INVALID_PARTITIONS,
        TopicError::BadReplicationFactor(_) => ErrorCode::INVALID_REPLICATION_FACTOR,
        TopicError::BadAssignment(_) => ErrorCode::INVALID_REPLICA_ASSIGNMENT,
        TopicError::BadConfig(error) => config_code(error),
        TopicError::BadRequest(_) => ErrorCode::INVALID_REQUEST,
        TopicError::NoMemory(_) | TopicError::TooManyPartitions(_) => ErrorCode::POLICY_VIOLATION,
        TopicError::DeletionDisabled => ErrorCode::TOPIC_DELETION_DISABLED,
    };
    (code, error.to_string())
}

/// The code and the message for a topic whose partitions the client's quota does not allow.
pub(crate) fn over_quota() -> (ErrorCode, String) {
    let why = "the client has exceeded its controller_mutation_rate quota: retry after throttle_time_ms";
    (ErrorCode::THROTTLING_QUOTA_EXCEEDED, why.to_owned())
}

/// Why a topic does not exist: its name is not legal, or no topic has the name.
pub(crate) fn missing(name: &str) -> TopicError {
    match check_name(name) {
        Err(illegal) => illegal,
        Ok(()) => TopicError::UnknownName(name.to_owned()),
    }
}

/// Kafka distinguishes a key that cannot be changed from a value that is not allowed.
fn config_code(error: &ConfigError) -> ErrorCode {
    match error {
        ConfigError::ReadOnly(_) => ErrorCode::INVALID_REQUEST,
        _ => ErrorCode::INVALID_CONFIG,
    }
}

impl fmt::Display for DirectError {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            DirectError::Topic(error) => f.write_str(&explain(error).1),
            DirectError::Broker(why) => f.write_str(why),
        }
    }
}
