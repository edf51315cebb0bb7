//! What the console and the metrics endpoint read of a running broker.

use super::Context;
use crate::observe::loggers::Loggers;
use crate::observe::metrics::Metrics;
use crate::observe::telemetry::Telemetry;
use crate::quota::Throttling;
use crate::session::connections::OpenConnections;

/// Bytes that all connections hold together, and their limits.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Memory {
    /// Bytes of requests that were received or are being answered.
    pub requests_held: u64,
    /// The most bytes that such requests may hold. One large request at a time may exceed it.
    pub requests_limit: u64,
    /// Bytes of responses that their clients have not read yet.
    pub answers_held: u64,
    /// The most bytes that such responses may hold.
    pub answers_limit: u64,
}

impl Context {
    /// The log levels that clients can read and change.
    pub fn loggers(&self) -> &Loggers {
        &self.loggers
    }

    /// The open connections of this node's clients.
    pub fn open_connections(&self) -> &OpenConnections {
        &self.open_connections
    }

    /// The latest destructive changes since this node began to serve, newest first. Empty without a history.
    pub fn recent_changes(&self) -> Vec<ottla_types::record::ChangeNoted> {
        self.host.live().recent_changes.newest_first()
    }

    /// The metrics that clients push.
    pub fn telemetry(&self) -> &Telemetry {
        self.host.settings().telemetry()
    }

    /// The numbers of operations that the authorizer has allowed and denied.
    pub fn authorizations(&self) -> (u64, u64) {
        self.authorizer.counts()
    }

    /// The throttling by each kind of quota, with the key of the quota.
    pub fn throttling(&self) -> impl Iterator<Item = (&'static str, &Throttling)> {
        self.host.settings().quotas().throttling()
    }

    /// The metrics since the start.
    pub fn metrics(&self) -> &Metrics {
        self.host.metrics()
    }

    /// The bytes that requests and responses hold now, and their limits.
    pub fn memory(&self) -> Memory {
        Memory {
            requests_held: self.request_budget.held() as u64,
            requests_limit: self.request_budget.total() as u64,
            answers_held: self.response_budget.held(),
            answers_limit: self.response_budget.total(),
        }
    }
}
