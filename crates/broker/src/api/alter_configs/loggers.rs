//! Changes of log levels.

use super::{Rejection, invalid_request};
use crate::observe::loggers::{Loggers, ROOT};
use ottla_core::catalog::ConfigOp;
use ottla_wire::ErrorCode;
use tracing::level_filters::LevelFilter;

/// Kafka's levels. `tracing` has none above ERROR.
const LEVELS: [(&str, LevelFilter); 6] = [
    ("TRACE", LevelFilter::TRACE),
    ("DEBUG", LevelFilter::DEBUG),
    ("INFO", LevelFilter::INFO),
    ("WARN", LevelFilter::WARN),
    ("ERROR", LevelFilter::ERROR),
    ("FATAL", LevelFilter::ERROR),
];

/// Checks all operations, then applies them.
pub(super) fn alter(
    loggers: &Loggers,
    ops: Vec<(String, ConfigOp)>,
    validate_only: bool,
) -> Result<(), Rejection> {
    let known = loggers.levels();
    let mut changes = Vec::with_capacity(ops.len());
    for (logger, op) in ops {
        let level = match op {
            ConfigOp::Set(name) => Some(level(&name)?),
            ConfigOp::Delete if logger == ROOT => {
                return Err(invalid_request("the root logger's level cannot be removed"));
            }
            ConfigOp::Delete => None,
            ConfigOp::Append(_) | ConfigOp::Subtract(_) => {
                return Err(invalid_request("a log level is not a list"));
            }
        };
        if !known.contains_key(&logger) {
            let names = known.into_keys().collect::<Vec<_>>().join(", ");
            return Err((
                ErrorCode::INVALID_CONFIG,
                format!("there is no logger '{logger}'; the loggers are {names}"),
            ));
        }
        changes.push((logger, level));
    }
    if validate_only || loggers.try_set(changes) {
        return Ok(());
    }
    Err(invalid_request("this broker is embedded in an application that controls the log levels"))
}

fn level(name: &str) -> Result<LevelFilter, Rejection> {
    let found = LEVELS.into_iter().find_map(|(known, level)| (known == name).then_some(level));
    found.ok_or_else(|| {
        let names = LEVELS.map(|(name, _)| name).join(", ");
        (ErrorCode::INVALID_CONFIG, format!("'{name}' is not one of the log levels {names}"))
    })
}
