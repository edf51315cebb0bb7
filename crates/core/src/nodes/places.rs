//! The places in a cluster, over which partitions are spread (decision 63).
//!
//! A node that becomes live without a place takes over the place of an absent node in its zone, and gets a new place
//! only if there is none. A cluster therefore keeps its layout when nodes are replaced under new addresses, and forgets
//! the nodes that have left. Places are not stored: they are derived from the order of the node records.

use ottla_types::record::Node;
use std::collections::BTreeMap;

/// The id of the node in each place.
#[derive(Clone, Debug, Default)]
pub(super) struct Places(Vec<i32>);

impl Places {
    /// Applies a node's record. `table` holds all nodes by id.
    pub(super) fn update(&mut self, node: &Node, table: &BTreeMap<i32, Node>) {
        if !node.is_live || self.0.contains(&node.id) {
            return;
        }
        let is_vacant =
            |id: &&mut i32| table.get(id).is_some_and(|last| !last.is_live && last.zone == node.zone);
        match self.0.iter_mut().find(is_vacant) {
            Some(place) => *place = node.id,
            None => self.0.push(node.id),
        }
    }

    pub(super) fn holders<'a>(&'a self, table: &'a BTreeMap<i32, Node>) -> impl Iterator<Item = &'a Node> {
        self.0.iter().filter_map(|id| table.get(id))
    }

    /// The records that restore both the table and the places: each holder joins, and then the absent nodes leave.
    pub(super) fn snapshot<'a>(&'a self, table: &'a BTreeMap<i32, Node>) -> impl Iterator<Item = Node> {
        let joins = self.holders(table).map(|node| Node { is_live: true, ..node.clone() });
        joins.chain(table.values().filter(|node| !node.is_live).cloned())
    }
}
