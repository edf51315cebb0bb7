//! The log levels of a running broker: the configuration of resource type BROKER_LOGGER (KIP-412, A-23).
//!
//! A logger is a `tracing` target. The program that owns the `tracing` subscriber attaches a function that applies the
//! levels. Levels are not persisted.

use ottla_sync::{Mutex, MutexGuard};
use std::collections::BTreeMap;
use std::fmt;
use tracing::level_filters::LevelFilter;

/// The target of the audit log. It has the name of Kafka's logger (S-400).
pub const AUDIT_TARGET: &str = "kafka.authorizer.logger";
/// The logger that all others inherit their level from.
pub(crate) const ROOT: &str = "root";

/// The loggers that exist without a level of their own.
const TARGETS: [&str; 9] = [
    AUDIT_TARGET,
    "ottla",
    "ottla_broker",
    "ottla_broker::api",
    "ottla_broker::host",
    "ottla_broker::net",
    "ottla_broker::security::oauth",
    "ottla_broker::security::tls",
    "ottla_web",
];

/// The levels of all loggers.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct LogLevels {
    /// The level of targets without one of their own.
    pub root: LevelFilter,
    /// Levels by the prefix of a target. The longest prefix counts.
    pub targets: BTreeMap<String, LevelFilter>,
}

impl Default for LogLevels {
    fn default() -> LogLevels {
        LogLevels { root: LevelFilter::INFO, targets: BTreeMap::new() }
    }
}

impl LogLevels {
    fn effective(&self, logger: &str) -> LevelFilter {
        let inherited = self.targets.iter().rfind(|(prefix, _)| logger.starts_with(*prefix));
        inherited.map_or(self.root, |(_, level)| *level)
    }
}

type ApplyLevels = Box<dyn Fn(&LogLevels) + Send>;

/// The loggers of a broker.
#[derive(Default)]
pub struct Loggers(Mutex<(LogLevels, Option<ApplyLevels>)>);

impl fmt::Debug for Loggers {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        self.lock().0.fmt(f)
    }
}

impl Loggers {
    /// Lets clients change the levels. `levels` are in force now, and `apply` is called after each change.
    pub fn attach(&self, levels: LogLevels, apply: impl Fn(&LogLevels) + Send + 'static) {
        *self.lock() = (levels, Some(Box::new(apply)));
    }

    /// Every logger with the level in force.
    pub(crate) fn levels(&self) -> BTreeMap<String, LevelFilter> {
        let (levels, _) = &*self.lock();
        let names = TARGETS.into_iter().chain(levels.targets.keys().map(String::as_str));
        let targets = names.map(|name| (name.to_owned(), levels.effective(name)));
        targets.chain([(ROOT.to_owned(), levels.root)]).collect()
    }

    /// Sets the levels of loggers; a logger without a level inherits one. Returns false, and changes nothing, if no
    /// function is attached.
    pub(crate) fn try_set(&self, changes: Vec<(String, Option<LevelFilter>)>) -> bool {
        let (levels, Some(apply)) = &mut *self.lock() else { return false };
        for (logger, level) in changes {
            match level {
                Some(level) if logger == ROOT => levels.root = level,
                Some(level) => drop(levels.targets.insert(logger, level)),
                None => drop(levels.targets.remove(&logger)),
            }
        }
        apply(levels);
        true
    }

    fn lock(&self) -> MutexGuard<'_, (LogLevels, Option<ApplyLevels>)> {
        self.0.lock()
    }
}
