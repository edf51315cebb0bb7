//! The brokers that a client sees, and which of them it uses for a partition.
//!
//! Every node can serve every partition, so the choice only spreads the load, and nothing is copied when it changes.
//! A partition goes to the node that a client has assigned it to, and the others are [spread](super::spreading). A
//! client that names its zone is sent to the nodes of that zone.
//!
//! For some clients (`Workaround::ListFormerLeaders`), a leader that has left remains among the brokers for a while,
//! without partitions.

use super::spreading::{self, Member};
use ottla_core::catalog::{Assignments, Topic};
use ottla_types::TopicId;
use ottla_types::record::Node;
use ottla_wire::{Numbers, Text};
use std::collections::BTreeSet;
use std::time::Duration;

/// How long an absent former leader is still listed for producers and consumers. librdkafka forgets a coordinator that
/// it has not used for this long.
pub(crate) const FORMER_LEADER_TIME: Duration = Duration::from_secs(15 * 60);
/// The same, for requests that name no topic. Admin clients send those and then contact every broker, which fails for
/// an absent one. Apache Kafka lists a crashed broker for about as long.
pub(crate) const FORMER_LEADER_TIME_WITHOUT_TOPICS: Duration = Duration::from_secs(10);

/// What the placement of a topic's partitions depends on.
#[derive(Clone, Debug)]
pub struct TopicLayout {
    /// The id of the topic.
    pub id: TopicId,
    /// The number of its partitions.
    pub partitions: i32,
    /// The declared replication factor.
    pub(crate) replicas: i16,
    pub(crate) leader_epoch: i32,
    assignments: Assignments,
}

impl From<&Topic> for TopicLayout {
    fn from(topic: &Topic) -> TopicLayout {
        let Topic { id, partitions, replicas, leader_epoch, .. } = *topic;
        TopicLayout { id, partitions, replicas, leader_epoch, assignments: topic.assignments.clone() }
    }
}

/// A broker's address on the listener that a client uses.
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
    /// The nodes that partitions are spread over, in the order of their places.
    members: Vec<Member>,
    /// The ids of the live nodes that may be named for a partition, in ascending order.
    usable: Vec<i32>,
}

impl Brokers {
    pub(crate) fn single(broker: BrokerEndpoint) -> Brokers {
        Brokers {
            controller_id: broker.id,
            members: vec![Member { place: 1, id: broker.id, is_live: true }],
            usable: vec![broker.id],
            all: vec![broker],
        }
    }

    /// `nodes` are in the order of their places. The `excluded` ones are listed, but get no partitions.
    pub(crate) fn of(nodes: &[Node], excluded: &[i32], listener: &str, client_id: &str) -> Brokers {
        let live = || nodes.iter().filter(|node| node.is_live);
        let mut all: Vec<BrokerEndpoint> =
            live().filter_map(|node| BrokerEndpoint::of(node, listener)).collect();
        all.sort_by_key(|broker| broker.id);
        // A listener that is being rolled out may exist only on excluded nodes.
        let has_others = all.iter().any(|one| !excluded.contains(&one.id));
        let usable = || all.iter().filter(|one| !(has_others && excluded.contains(&one.id)));
        let zone = zone_of(client_id).filter(|zone| usable().any(|one| one.rack.as_deref() == Some(zone)));
        let usable: Vec<i32> = usable().map(|one| one.id).collect();
        let in_zone =
            nodes.iter().zip(1..).filter(|(node, _)| zone.is_none() || node.zone.as_deref() == zone);
        let members = in_zone
            .map(|(node, place)| Member { place, id: node.id, is_live: usable.contains(&node.id) })
            .collect();
        let controller_id = live().find(|node| node.internal.is_some()).map_or(-1, |leader| leader.id);
        Brokers { all, controller_id, members, usable }
    }

    /// The brokers of those `nodes` that are not live.
    pub(crate) fn absent(&self, nodes: &[Node], listener: &str) -> Vec<BrokerEndpoint> {
        let absent = nodes.iter().filter(|node| self.all.iter().all(|live| live.id != node.id));
        absent.filter_map(|node| BrokerEndpoint::of(node, listener)).collect()
    }

    pub(crate) fn rack_of(&self, id: i32) -> Option<&str> {
        self.all.iter().find(|broker| broker.id == id)?.rack.as_deref()
    }

    pub(crate) fn controller(&self) -> Option<&BrokerEndpoint> {
        self.all.iter().find(|broker| broker.id == self.controller_id)
    }

    /// Places all partitions of a topic, which takes time in proportion to their number.
    pub(crate) fn place<'a>(&'a self, topic: &'a TopicLayout) -> TopicPlacement<'a> {
        let leaders = spreading::leaders(&self.members, topic.id, topic.partitions.unsigned_abs());
        TopicPlacement { brokers: self, topic, leaders }
    }

    /// How many replicas a topic with this replication factor shows.
    pub(crate) fn replica_count(&self, declared: i16) -> usize {
        usize::try_from(declared).unwrap_or(1).min(self.all.len()).max(1)
    }
}

/// Where the partitions of one topic are.
#[derive(Debug)]
pub struct TopicPlacement<'a> {
    brokers: &'a Brokers,
    topic: &'a TopicLayout,
    /// By partition, without regard to assignments.
    leaders: Vec<i32>,
}

impl TopicPlacement<'_> {
    pub(crate) fn leader_epoch(&self) -> i32 {
        self.topic.leader_epoch
    }

    /// The broker that the client sends the requests for a partition to; -1 if there is none.
    pub fn leader(&self, partition: i32) -> i32 {
        let is_usable =
            |id: &&i32| self.brokers.members.iter().any(|member| member.is_live && member.id == **id);
        let spread = || self.leaders.get(usize::try_from(partition).ok()?);
        self.topic.assignments.of(partition).iter().find(is_usable).or_else(spread).copied().unwrap_or(-1)
    }

    /// Lists as many live brokers as were assigned or declared. The assigned ones come first if they include the
    /// leader. Next come the brokers that follow the leader by id, preferring zones that are not covered yet. Clients
    /// send nothing to other brokers.
    pub fn replicas(&self, partition: i32) -> Numbers<i32> {
        let leader = self.leader(partition);
        let live = self.brokers.usable.iter().copied();
        let assigned = self.topic.assignments.of(partition);
        let (chosen, count) = match assigned.contains(&leader) {
            true => (assigned, assigned.len()),
            false => (&[leader][..], self.brokers.replica_count(self.topic.replicas)),
        };
        let first = chosen.iter().copied().filter(|id| *id == leader || live.clone().any(|live| live == *id));
        let following = live.clone().filter(|id| *id > leader).chain(live.clone().filter(|id| *id < leader));
        let following = following.filter(|id| !chosen.contains(id));
        if count == 1 || self.brokers.rack_of(leader).is_none() {
            return first.chain(following).take(count).collect();
        }
        let mut zones: BTreeSet<_> = first.clone().map(|id| self.brokers.rack_of(id)).collect();
        let (in_new_zones, others): (Vec<i32>, Vec<i32>) =
            following.partition(|id| zones.insert(self.brokers.rack_of(*id)));
        first.chain(in_new_zones).chain(others).take(count).collect()
    }
}

/// Extracts the zone from a client id such as `orders,zone=eu-west-1a`. Keys ending in `_az` are the convention of
/// other broker implementations. Some clients append a suffix to the application's id, so a comma may terminate the
/// zone.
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

    fn layout(topic: u8, partitions: i32) -> TopicLayout {
        TopicLayout {
            id: TopicId([topic; 16]),
            partitions,
            replicas: 1,
            leader_epoch: 0,
            assignments: Assignments::default(),
        }
    }

    fn leaders_of(brokers: &Brokers, topic: &TopicLayout) -> Vec<i32> {
        let placement = brokers.place(topic);
        (0..topic.partitions).map(|partition| placement.leader(partition)).collect()
    }

    fn leaders(nodes: &[Node], client_id: &str) -> Vec<i32> {
        leaders_of(&Brokers::of(nodes, &[], "SSL", client_id), &layout(7, 3000))
    }

    #[test]
    fn the_shares_of_a_topic_differ_by_one_at_most_and_first_partitions_are_spread_too() {
        for count in 1..=5 {
            let nodes: Vec<Node> = (1..=count).map(|id| node(3 * id, "a")).collect();
            let brokers = Brokers::of(&nodes, &[], "SSL", "");
            let shares = |leaders: Vec<i32>| {
                let share = |node: &Node| leaders.iter().filter(|id| **id == node.id).count();
                (nodes.iter().map(share).min().unwrap(), nodes.iter().map(share).max().unwrap())
            };
            for (topic, partitions) in (0..=255).zip((1..=12).cycle()) {
                let (least, most) = shares(leaders_of(&brokers, &layout(topic, partitions)));
                assert!(most - least <= 1, "{partitions} partitions on {count} nodes: {least} to {most}");
            }
            let (least, most) =
                shares((0..=255).map(|topic| leaders_of(&brokers, &layout(topic, 1))[0]).collect());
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
    fn three_replicas_are_in_three_zones() {
        let nodes = Vec::from_iter(
            ["a", "a", "b", "b", "c", "c"].into_iter().zip(1..).map(|(zone, id)| node(id, zone)),
        );
        let brokers = Brokers::of(&nodes, &[], "SSL", "");
        let topic = TopicLayout { replicas: 3, ..layout(7, 6) };
        for partition in 0..6 {
            let replicas = brokers.place(&topic).replicas(partition);
            assert_eq!(BTreeSet::from_iter(replicas.iter().map(|id| brokers.rack_of(id))).len(), 3);
        }
    }

    #[test]
    fn an_assignment_holds_as_far_as_its_brokers_are_live_and_in_the_zone() {
        let topic =
            TopicLayout { assignments: Assignments::default().with([(0, vec![3, 1])]), ..layout(7, 1) };
        for (absent, client_id, expected) in [
            (&[][..], "", (3, vec![3, 1])),
            (&[], "zone=a", (1, vec![3, 1])),
            (&[3], "", (1, vec![1, 2])),
            (&[1, 3], "", (2, vec![2])),
        ] {
            let nodes = [(1, "a"), (2, "a"), (3, "b")]
                .map(|(id, zone)| Node { is_live: !absent.contains(&id), ..node(id, zone) });
            let brokers = Brokers::of(&nodes, &[], "SSL", client_id);
            let placement = brokers.place(&topic);
            assert_eq!((placement.leader(0), placement.replicas(0).to_vec()), expected);
        }
    }

    #[test]
    fn a_client_sees_only_the_addresses_of_its_listener() {
        let nodes = [node(1, "a"), node(2, "a")];
        assert_eq!(Brokers::of(&nodes, &[], "SSL", "").controller().map(|one| &*one.host), Some("node2"));
        let other = Brokers::of(&nodes, &[], "PLAINTEXT", "");
        assert_eq!((other.controller(), leaders_of(&other, &layout(7, 1))[0]), (None, -1));
    }
}
