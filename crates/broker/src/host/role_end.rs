//! Why the role of a node has ended. The node chooses its next role by this.

use crate::observe::node_health::NodeFault;
use std::fmt;

/// Why a node no longer serves in its role.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum RoleEnd {
    /// The replica has claimed the log. Its thread returns the host of the leader.
    TookOver,
    /// The replica was stopped, or cannot apply the log. It must load its state again to continue.
    Reloading,
    /// The leader's log has failed because another node has taken over. Holds the error of the log.
    Deposed(String),
    /// The node leaves its clients to the other nodes because of a fault. [`NodeHealth`](crate::NodeHealth) reports
    /// this, not the host: the host of a leader keeps running until the node stops it.
    Yielded(NodeFault),
    /// The log has failed with this error. The process should exit, because the state in memory may not be on disk.
    LogFailed(String),
}

impl RoleEnd {
    /// What has happened, without its consequence.
    pub fn reason(&self) -> &str {
        match self {
            RoleEnd::TookOver => "the node has claimed the log",
            RoleEnd::Reloading => "the node has stopped following the leader",
            RoleEnd::Yielded(fault) => &fault.reason,
            RoleEnd::Deposed(error) | RoleEnd::LogFailed(error) => error,
        }
    }

    /// Whether the log that this node wrote has failed.
    pub fn is_log_failure(&self) -> bool {
        match self {
            RoleEnd::Deposed(_) | RoleEnd::LogFailed(_) => true,
            RoleEnd::TookOver | RoleEnd::Reloading | RoleEnd::Yielded(_) => false,
        }
    }
}

impl fmt::Display for RoleEnd {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let consequence = match self {
            RoleEnd::TookOver => "this replica is becoming the leader",
            RoleEnd::Reloading => "this replica must reload its state",
            RoleEnd::Deposed(_) => "this node is no longer the leader",
            RoleEnd::Yielded(_) => "this node is no longer serving clients",
            RoleEnd::LogFailed(_) => "the log failed, so no more writes are acknowledged",
        };
        write!(f, "{consequence}: {}", self.reason())
    }
}
