//! What the nodes of a cluster show from outside.

use super::Node;

pub(crate) const TITLE: &str = "Ottla, three nodes on a bucket";

/// The value of `bootstrap.servers` with the nodes that run.
pub fn bootstrap(nodes: &[Node]) -> String {
    let running = nodes.iter().filter(|node| node.process().is_some());
    running.map(|node| node.address().to_string()).collect::<Vec<_>>().join(",")
}

/// The index of the running node that has announced the highest epoch.
pub fn leader(nodes: &[Node]) -> Option<usize> {
    let epochs = nodes.iter().enumerate().filter_map(|(index, node)| Some((epoch(node)?, index)));
    epochs.max().map(|(_, index)| index)
}

/// The last line "Ottla serves on …" of a running process.
pub(crate) fn announcement(node: &Node) -> Option<String> {
    node.process()?;
    node.output().lines().rfind(|line| line.starts_with("Ottla serves")).map(str::to_owned)
}

/// The epoch that the process leads.
fn epoch(node: &Node) -> Option<u32> {
    announcement(node)?.split_once(", epoch ")?.1.split(',').next()?.parse().ok()
}

/// Makes a node write the batches of every acknowledged Produce to a data object while it is a replica.
pub(crate) fn use_data_objects(node: &mut Node, flush_millis: u32) {
    node.set([("ottla.cluster.inline.max.bytes", 0), ("ottla.cluster.flush.ms", flush_millis)]);
}
