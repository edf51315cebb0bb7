//! What operators see of a running broker: metrics, log levels, traced exchanges, and the metrics that clients push.

pub(crate) mod log_limit;
pub(crate) mod loggers;
pub(crate) mod metrics;
pub(crate) mod node_health;
pub(crate) mod reached_limits;
pub(crate) mod serial_time;
pub(crate) mod telemetry;
pub(crate) mod trace;
