//! Counts and logs what a limit on clients has turned away.

use super::log_limit::LogLimit;
use std::sync::atomic::{AtomicU64, Ordering::Relaxed};
use std::time::Instant;

#[derive(Clone, Copy, Debug)]
pub(crate) enum Limit {
    FetchSessions,
    ForwardedConnections,
    OpenFiles,
    Producers,
}

impl Limit {
    const ALL: [Limit; 4] =
        [Limit::FetchSessions, Limit::ForwardedConnections, Limit::OpenFiles, Limit::Producers];

    /// The name of the setting or limit that an operator should raise.
    fn name(self) -> &'static str {
        match self {
            Limit::FetchSessions => "max.incremental.fetch.session.cache.slots",
            Limit::ForwardedConnections => "ottla.cluster.forwarded.connections.max",
            Limit::OpenFiles => "open files",
            Limit::Producers => "ottla.producers.max",
        }
    }

    fn consequence(self) -> &'static str {
        match self {
            Limit::FetchSessions => {
                "a consumer fetches without a session, and sends all its partitions each time"
            }
            Limit::ForwardedConnections | Limit::OpenFiles => {
                "a replica's client cannot reach the leader, and is disconnected"
            }
            Limit::Producers => {
                "active producers are evicted, and a batch that one of them retries is appended again"
            }
        }
    }
}

/// How often each limit has been reached.
#[derive(Debug, Default)]
pub struct ReachedLimits([(AtomicU64, LogLimit); Limit::ALL.len()]);

impl ReachedLimits {
    pub(crate) fn reached(&self, limit: Limit, times: u64) {
        if times == 0 {
            return;
        }
        let (count, lines) = &self.0[limit as usize];
        count.fetch_add(times, Relaxed);
        if let Some(suppressed) = lines.admit(Instant::now()) {
            tracing::warn!(
                limit = limit.name(),
                suppressed,
                "a limit has been reached: {}",
                limit.consequence()
            );
        }
    }

    /// The name of each limit, with its count.
    pub fn counts(&self) -> impl Iterator<Item = (&'static str, u64)> {
        Limit::ALL.into_iter().map(|limit| (limit.name(), self.0[limit as usize].0.load(Relaxed)))
    }
}
