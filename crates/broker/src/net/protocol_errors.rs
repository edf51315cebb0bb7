//! Rate-limited warnings about connections.

use crate::observe::log_limit::LogLimit;
use std::net::SocketAddr;
use std::time::Instant;

/// The warnings of one kind.
#[derive(Debug, Default)]
pub(super) struct ProtocolErrors(LogLimit);

impl ProtocolErrors {
    /// Writes a warning. If the limit is reached, writes the same text at debug level.
    pub(super) fn warn(&self, peer: SocketAddr, why: impl std::fmt::Display) {
        match self.0.admit(Instant::now()) {
            Some(0) => tracing::warn!(%peer, "closed: {why}"),
            Some(left_out) => {
                tracing::warn!(%peer, left_out, "closed: {why} (earlier similar messages were suppressed)")
            }
            None => tracing::debug!(%peer, "closed: {why}"),
        }
    }
}
