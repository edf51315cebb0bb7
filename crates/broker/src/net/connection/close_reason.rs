//! Why a connection has ended, and what that means for the log and for the client.

use crate::host::HostError;
use crate::net::LEADER_LOST;
use crate::net::request_reader::ReadError;
use crate::net::response_writer::WriteError;
use std::io::ErrorKind;
use thiserror::Error;

pub(super) const OUT_OF_TIME: &str = "timed out with requests still pending";

/// Why a connection ended.
#[derive(Debug, Error)]
pub(crate) enum CloseReason {
    /// No error: the client left, was idle, or the broker stops.
    #[error("{0}")]
    Normal(&'static str),
    #[error("{0}")]
    Reading(#[from] ReadError),
    #[error("{0}")]
    Writing(#[from] WriteError),
    /// The handler decided to close the connection.
    #[error("{0}")]
    Refused(String),
    /// The node becomes the leader, and cannot keep the connection.
    #[error("the node is taking over as leader")]
    Takeover,
}

impl CloseReason {
    /// Whether neither side made an error. Clients that disconnect without a shutdown are common.
    pub(crate) fn is_ordinary(&self) -> bool {
        match self {
            CloseReason::Normal(_) | CloseReason::Takeover => true,
            CloseReason::Reading(ReadError::Io(error)) | CloseReason::Writing(WriteError::Io(error)) => {
                matches!(
                    error.kind(),
                    ErrorKind::BrokenPipe | ErrorKind::ConnectionReset | ErrorKind::ConnectionAborted
                )
            }
            CloseReason::Reading(_) | CloseReason::Writing(WriteError::Stalled { .. }) => false,
            CloseReason::Refused(why) => why == LEADER_LOST,
        }
    }

    /// Whether a request went unanswered only because this node or the leader stopped, so the client should retry it.
    pub(in crate::net) fn is_interruption(&self) -> bool {
        match self {
            CloseReason::Normal(why) => *why == OUT_OF_TIME,
            CloseReason::Takeover => true,
            CloseReason::Refused(why) => why == LEADER_LOST || why.contains(&HostError::Gone.to_string()),
            CloseReason::Reading(_) | CloseReason::Writing(_) => false,
        }
    }
}
