//! The nodes that share a log in a bucket: which of them serve clients, and which one leads (C-12, C-23, C-24).
//!
//! ```text
//!   (unknown) ──register──▶ replica ──register as the leader──▶ leader
//!                            ▲   │ unregister                     │ another node registers as the leader
//!                   register │   ▼                                │
//!                            absent ◀─────────────────────────────┘
//! ```
//! A node is identified by the address of its first listener. An absent node keeps its id, because clients remember
//! the address of an id. The host decides when a session has ended.

use crate::effect::{Effects, Ticket};
use ottla_types::record::{LogRecord, Node, NodeAddress, NodeRecord};
use std::collections::BTreeMap;

/// Makes a node live.
#[derive(Clone, Debug, PartialEq)]
pub struct RegisterNode {
    /// See [`Node::zone`].
    pub zone: Option<String>,
    /// See [`Node::listeners`].
    pub listeners: Vec<(String, NodeAddress)>,
    /// The address for other nodes, if the node leads. The previous leader then becomes absent.
    pub internal: Option<NodeAddress>,
}

/// The id of the node.
pub type RegisterNodeReply = i32;

/// Makes the node with this address absent, if it is live.
#[derive(Clone, Debug, PartialEq)]
pub struct UnregisterNode(pub NodeAddress);

/// The node is absent.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct UnregisterNodeReply;

/// A command for nodes, with the ticket of its reply.
#[derive(Clone, Debug, PartialEq)]
pub enum NodeCommand {
    /// See [`RegisterNode`].
    RegisterNode(RegisterNode, Ticket<RegisterNodeReply>),
    /// See [`UnregisterNode`].
    UnregisterNode(UnregisterNode, Ticket<UnregisterNodeReply>),
}

/// All nodes that have ever registered. A log on a disk has none.
#[derive(Clone, Debug, Default, PartialEq)]
pub struct Nodes {
    table: BTreeMap<i32, Node>,
}

impl Nodes {
    /// The nodes that serve clients, by id.
    pub fn live(&self) -> impl Iterator<Item = &Node> {
        self.table.values().filter(|node| node.is_live)
    }

    /// Judges a command and replies to it. The first node gets `first_id`.
    pub(crate) fn step(&self, command: NodeCommand, first_id: i32, out: &mut Effects) {
        match command {
            NodeCommand::RegisterNode(command, ticket) => {
                let id = self.register(command, first_id, out);
                out.reply(ticket, id);
            }
            NodeCommand::UnregisterNode(UnregisterNode(address), ticket) => {
                if let Some(node) = self.live().find(|node| node.address() == Some(&address)) {
                    out.append(absent(node));
                }
                out.reply(ticket, UnregisterNodeReply);
            }
        }
    }

    fn register(&self, command: RegisterNode, first_id: i32, out: &mut Effects) -> i32 {
        let RegisterNode { zone, listeners, internal } = command;
        let mut node = Node { id: first_id, is_live: true, zone, listeners, internal };
        let known = self.table.values().find(|known| known.address() == node.address());
        let free_id = || (first_id..=i32::MAX).chain(0..first_id).find(|id| !self.table.contains_key(id));
        node.id = known.map(|known| known.id).or_else(free_id).unwrap_or(first_id);
        if node.internal.is_some() {
            let previous = self.live().filter(|other| other.internal.is_some() && other.id != node.id);
            previous.for_each(|leader| out.append(absent(leader)));
        }
        let id = node.id;
        if known != Some(&node) {
            out.append(node);
        }
        id
    }

    /// Takes a record.
    pub(crate) fn apply(&mut self, NodeRecord::Updated(node): &NodeRecord) {
        self.table.insert(node.id, node.clone());
    }

    pub(crate) fn snapshot(&self, rows: &mut Vec<LogRecord>) {
        rows.extend(self.table.values().cloned().map(LogRecord::from));
    }
}

fn absent(node: &Node) -> Node {
    Node { is_live: false, internal: None, ..node.clone() }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::config::Settings;
    use crate::{Command, Effect, RecordPosition, Shard, TicketId};
    use ottla_types::{LogPosition, Millis};

    fn address(port: u16) -> NodeAddress {
        NodeAddress { host: "host".to_owned(), port }
    }

    fn registration(port: u16, leads: bool) -> RegisterNode {
        let listeners = vec![("PLAINTEXT".to_owned(), address(port))];
        RegisterNode { zone: None, listeners, internal: leads.then(|| address(1)) }
    }

    /// Returns the id, the port and the leadership of the nodes that are live afterwards.
    fn run(shard: &mut Shard, command: impl Command) -> Vec<(i32, u16, bool)> {
        let mut effects = Effects::default();
        shard.step(Millis(0), command.into_input(Ticket::new(TicketId(0))), &mut effects);
        for effect in effects.drain() {
            if let Effect::Append(record) = effect {
                shard.apply(RecordPosition { position: LogPosition(0), payload: LogPosition(0) }, &record);
            }
        }
        let row = |node: &Node| (node.id, node.listeners[0].1.port, node.internal.is_some());
        shard.nodes().live().map(row).collect()
    }

    #[test]
    fn c_12_c_23_there_is_one_leader_and_an_address_keeps_its_id() {
        let mut settings = Settings::default();
        settings.node_id = 7;
        let shard = &mut Shard::new(settings.clone());
        run(shard, registration(10, true));
        assert_eq!(run(shard, registration(20, false)), [(7, 10, true), (8, 20, false)]);
        assert_eq!(run(shard, registration(20, true)), [(8, 20, true)]);
        assert_eq!(run(shard, registration(30, false)), [(8, 20, true), (9, 30, false)]);
        assert_eq!(run(shard, UnregisterNode(address(30))), [(8, 20, true)]);

        let restored = &mut Shard::new(settings);
        shard.snapshot().iter().for_each(|row| restored.restore(row));
        assert_eq!(restored.nodes(), shard.nodes());
        assert_eq!(run(restored, registration(10, false)), [(7, 10, false), (8, 20, true)]);
    }
}
