//! What a node of a cluster reports about its own health: to `/ready`, to its metrics, and to the code that changes
//! its role. The module `cluster::health` decides it.

use ottla_types::spare::Spare;
use tokio::sync::watch;

/// The cause of a node's fault.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum FaultKind {
    /// The node cannot read the bucket.
    Bucket,
    /// The leader cannot write the log, or the node cannot reach the WAL.
    Log,
    /// A replica has no session with the leader, or cannot open new connections to it.
    Leader,
    /// A group of nodes that cannot reach the leader outnumbers the leader's own group.
    Isolation,
    /// The node's clock differs from the store's.
    Clock,
    /// Another node has taken over from this leader.
    Deposed,
}

impl FaultKind {
    /// Every kind.
    pub const ALL: [FaultKind; 6] = [
        FaultKind::Bucket,
        FaultKind::Log,
        FaultKind::Leader,
        FaultKind::Isolation,
        FaultKind::Clock,
        FaultKind::Deposed,
    ];

    /// The value of the metric's label.
    pub fn name(self) -> &'static str {
        match self {
            FaultKind::Bucket => "bucket",
            FaultKind::Log => "log",
            FaultKind::Leader => "leader",
            FaultKind::Isolation => "isolation",
            FaultKind::Clock => "clock",
            FaultKind::Deposed => "deposed",
        }
    }
}

/// What is wrong with a node.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct NodeFault {
    /// The machine-readable category.
    pub kind: FaultKind,
    /// The human-readable explanation.
    pub reason: String,
}

impl NodeFault {
    /// A fault of this kind.
    pub fn new(kind: FaultKind, reason: impl ToString) -> NodeFault {
        NodeFault { kind, reason: reason.to_string() }
    }
}

/// What a node does.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub(crate) enum NodeState {
    /// It serves no clients: it replays the log, waits for a store, or tries to join the leader.
    #[default]
    StandingBy,
    /// It shares the leader's address, so it serves no clients, but follows the log and is ready to take over.
    Spare,
    /// It serves clients as a replica.
    Serving,
    /// It writes the log, and serves clients.
    Leading,
    /// It must release its clients, and start again.
    Yielding,
}

/// The state of a node, and its most serious fault. A node keeps serving with a fault that the others share.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub(crate) struct NodeStatus {
    /// What the node does.
    pub(crate) state: NodeState,
    /// Always set while the node is yielding.
    pub(crate) fault: Option<NodeFault>,
    /// The spares of the cluster. A replica has them from the leader.
    pub(crate) spares: Vec<Spare>,
}

/// The status of one node, across all its roles. Clones share it.
#[derive(Clone, Debug, Default)]
pub struct NodeHealth(watch::Sender<NodeStatus>);

impl NodeHealth {
    /// The current fault.
    pub fn fault(&self) -> Option<NodeFault> {
        self.0.borrow().fault.clone()
    }

    /// Whether this node is a spare that is ready to take over.
    pub fn is_spare(&self) -> bool {
        self.0.borrow().state == NodeState::Spare
    }

    /// Waits until [`NodeHealth::is_spare`] is true.
    pub async fn until_spare(&self) {
        // The sender is in `self`, so the wait cannot fail.
        let _ = self.0.subscribe().wait_for(|status| status.state == NodeState::Spare).await;
    }

    /// The spares that were ready within the last seconds.
    pub fn spares(&self) -> Vec<Spare> {
        self.0.borrow().spares.clone()
    }

    /// The reason why the node must end its role, if it must.
    pub fn reason_to_yield(&self) -> Option<NodeFault> {
        let status = self.0.borrow();
        status.fault.clone().filter(|_| status.state == NodeState::Yielding)
    }

    /// Waits until there is a [reason to yield](NodeHealth::reason_to_yield).
    pub async fn until_yielding(&self) -> NodeFault {
        let mut changes = self.0.subscribe();
        loop {
            if let Some(fault) = self.reason_to_yield() {
                return fault;
            }
            // The sender is in `self`, so the wait cannot fail.
            let _ = changes.changed().await;
        }
    }

    /// Call this when the role has ended. The last fault remains the reason, unless there is a newer one.
    pub fn stand_by(&self, fault: Option<NodeFault>) {
        let fault = fault.or_else(|| self.fault());
        self.publish(NodeStatus { state: NodeState::StandingBy, fault, spares: Vec::new() });
    }

    /// Returns the previous status.
    pub(crate) fn publish(&self, mut status: NodeStatus) -> NodeStatus {
        self.0.send_if_modified(|current| {
            std::mem::swap(current, &mut status);
            *current != status
        });
        status
    }
}
