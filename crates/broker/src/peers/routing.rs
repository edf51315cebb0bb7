//! The brokers that a client sees, and which of them it uses for a partition.
//!
//! Every node can serve every partition, so the choice only spreads the load, and nothing is copied when it changes.
//! The partitions of a topic go to the nodes in turn, beginning with one that the topic's id selects. A client that
//! names its zone is sent to the nodes of that zone.
//!
//! A leader that has left remains among the brokers for a while, without partitions. librdkafka stops connecting to a
//! broker that Metadata omits, but continues to wait for it as the coordinator of `send_offsets_to_transaction`.

use ottla_types::record::Node;
use ottla_types::{SplitMix64, TopicId};
use ottla_wire::{Numbers, Text};
use std::time::Duration;

/// How long after its leadership an absent node is named to producers and consumers. librdkafka forgets a coordinator
/// that it has not used for this time.
pub(crate) const FORMER_LEADER_TIME: Duration = Duration::from_secs(15 * 60);
/// The same for requests that name no topic. Admin clients send those, and then a request to every broker, which fails
/// for an absent one. Apache Kafka names a broker that has crashed for about as long.
pub(crate) const FORMER_LEADER_TIME_WITHOUT_TOPICS: Duration = Duration::from_secs(10);

/// A broker at the listener of one client.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) struct BrokerEndpoint {
    pub(crate) id: i32,
    pub(crate) host: Text,
    pub(crate) port: u16,
    pub(crate) rack: Option<Text>,
}

impl BrokerEndpoint {
    /// None if the node has no listener of this name.
    fn of(node: &Node, listener: &str) -> Option<BrokerEndpoint> {
        let (_, address) = node.listeners.iter().find(|(name, _)| name == listener)?;
        let rack = node.zone.as_deref().map(Text::from);
        Some(BrokerEndpoint { id: node.id, host: address.host.as_str().into(), port: address.port, rack })
    }
}

/// The cluster as one client sees it.
#[derive(Debug)]
pub(crate) struct Brokers {
    /// The live ones, by id.
    pub(crate) all: Vec<BrokerEndpoint>,
    /// The leader of the log, which is the controller and the coordinator of all groups and transactions; -1 if the
    /// log names none.
    pub(crate) controller_id: i32,
    /// The ids that partitions are spread over.
    candidates: Vec<i32>,
}

impl Brokers {
    pub(crate) fn single(broker: BrokerEndpoint) -> Brokers {
        Brokers { controller_id: broker.id, candidates: vec![broker.id], all: vec![broker] }
    }

    pub(crate) fn of(nodes: &[Node], listener: &str, client_id: &str) -> Brokers {
        let all: Vec<BrokerEndpoint> =
            nodes.iter().filter_map(|node| BrokerEndpoint::of(node, listener)).collect();
        let zone = zone_of(client_id).filter(|zone| all.iter().any(|one| one.rack.as_deref() == Some(zone)));
        let candidates = all.iter().filter(|one| zone.is_none() || one.rack.as_deref() == zone);
        let controller_id = nodes.iter().find(|node| node.internal.is_some()).map_or(-1, |leader| leader.id);
        Brokers { candidates: candidates.map(|one| one.id).collect(), all, controller_id }
    }

    /// The brokers of those `nodes` that are not live.
    pub(crate) fn absent(&self, nodes: &[Node], listener: &str) -> Vec<BrokerEndpoint> {
        let absent = nodes.iter().filter(|node| self.all.iter().all(|live| live.id != node.id));
        absent.filter_map(|node| BrokerEndpoint::of(node, listener)).collect()
    }

    pub(crate) fn controller(&self) -> Option<&BrokerEndpoint> {
        self.all.iter().find(|broker| broker.id == self.controller_id)
    }

    /// The broker that the client sends the requests for a partition to; -1 if there is none.
    pub(crate) fn leader_of(&self, topic: TopicId, partition: i32) -> i32 {
        // Nodes of different versions must agree on this hash.
        let first = topic
            .0
            .as_chunks()
            .0
            .iter()
            .fold(0, |key, word| SplitMix64::mix(key ^ u64::from_le_bytes(*word)))
            >> 1;
        let turn = (first + u64::from(partition.unsigned_abs())).checked_rem(self.candidates.len() as u64);
        turn.map_or(-1, |turn| self.candidates[turn as usize])
    }

    /// How many replicas a topic with this replication factor shows.
    pub(crate) fn replica_count(&self, declared: i16) -> usize {
        usize::try_from(declared).unwrap_or(1).min(self.all.len()).max(1)
    }

    /// The leader of a partition, and the live brokers that follow it by id. Clients send nothing to the others.
    pub(crate) fn replicas(&self, leader: i32, declared: i16) -> Numbers<i32> {
        let ids = self.all.iter().map(|broker| broker.id);
        let others = ids.clone().filter(|id| *id > leader).chain(ids.filter(|id| *id < leader));
        [leader].into_iter().chain(others).take(self.replica_count(declared)).collect()
    }
}

/// The zone in a client id such as `orders,zone=eu-west-1a`. Keys that end with `_az` are those of other brokers. Some
/// clients append a suffix to the id that the application has given, so a comma may end the zone.
fn zone_of(client_id: &str) -> Option<&str> {
    let mut pairs = client_id.split([',', ';', '&', ' ']).filter_map(|pair| pair.split_once('='));
    pairs.find(|(key, _)| *key == "zone" || key.ends_with("_az")).map(|(_, zone)| zone)
}

#[cfg(test)]
mod tests {
    use super::*;
    use ottla_types::record::NodeAddress;

    fn node(id: i32, zone: &str) -> Node {
        let address = NodeAddress { host: format!("node{id}"), port: 9092 };
        let internal = (id == 2).then(|| address.clone());
        Node {
            id,
            is_live: true,
            zone: Some(zone.to_owned()),
            listeners: vec![("SSL".to_owned(), address)],
            internal,
        }
    }

    fn leaders(nodes: &[Node], client_id: &str) -> Vec<i32> {
        let brokers = Brokers::of(nodes, "SSL", client_id);
        (0..3000).map(|partition| brokers.leader_of(TopicId([7; 16]), partition)).collect()
    }

    #[test]
    fn the_shares_of_a_topic_differ_by_one_at_most_and_first_partitions_are_spread_too() {
        for count in 1..=5 {
            let nodes: Vec<Node> = (1..=count).map(|id| node(3 * id, "a")).collect();
            let brokers = Brokers::of(&nodes, "SSL", "");
            let shares = |leaders: Vec<i32>| {
                let share = |node: &Node| leaders.iter().filter(|id| **id == node.id).count();
                (nodes.iter().map(share).min().unwrap(), nodes.iter().map(share).max().unwrap())
            };
            for (topic, partitions) in (0..=255).zip((1..=12).cycle()) {
                let leader = |partition| brokers.leader_of(TopicId([topic; 16]), partition);
                let (least, most) = shares((0..partitions).map(leader).collect());
                assert!(most - least <= 1, "{partitions} partitions on {count} nodes: {least} to {most}");
            }
            let (least, most) =
                shares((0..=255).map(|topic| brokers.leader_of(TopicId([topic; 16]), 0)).collect());
            assert!(most < 2 * least, "256 topics on {count} nodes: {least} to {most}");
        }
    }

    #[test]
    fn a_client_stays_in_its_zone_if_a_node_is_there() {
        let nodes = [node(1, "a"), node(2, "a"), node(3, "b")];
        for client_id in ["zone=b", "shop,zone=b,-consumer-1", "ws_az=b"] {
            assert_eq!(leaders(&nodes, client_id), [3; 3000], "{client_id}");
        }
        assert_eq!(leaders(&nodes, "zone=a"), leaders(&nodes[..2], ""));
        assert_eq!(leaders(&nodes, "zone=c"), leaders(&nodes, "timezone=b"));
    }

    #[test]
    fn a_client_sees_only_the_addresses_of_its_listener() {
        let nodes = [node(1, "a"), node(2, "a")];
        assert_eq!(Brokers::of(&nodes, "SSL", "").controller().map(|one| &*one.host), Some("node2"));
        let other = Brokers::of(&nodes, "PLAINTEXT", "");
        assert_eq!((other.controller(), other.leader_of(TopicId([7; 16]), 0)), (None, -1));
    }
}
