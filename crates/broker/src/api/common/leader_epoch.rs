//! The leader epoch in requests.

use ottla_core::catalog::Topic;
use ottla_wire::ErrorCode;

/// Compares the leader epoch that a client names, -1 for none, with the topic's.
pub(crate) fn check_epoch(topic: &Topic, named: i32) -> Result<(), ErrorCode> {
    match named {
        -1 => Ok(()),
        older if older < topic.leader_epoch => Err(ErrorCode::FENCED_LEADER_EPOCH),
        newer if newer > topic.leader_epoch => Err(ErrorCode::UNKNOWN_LEADER_EPOCH),
        _ => Ok(()),
    }
}
