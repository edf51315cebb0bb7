//! The two brokers of a run, each on a folder of its own.

use super::Options;
use crate::launch::{Deployment, Layout, cluster};
use crate::launch::{Node, Program};
use crate::{files, process};
use ottla_conformance::normal::Rules;
use ottla_conformance::peer::Peer;
use ottla_conformance::player::{Manners, Player};
use ottla_conformance::suite::secured;
use ottla_wire::{ApiInfo, Versions};
use std::net::SocketAddr;
use std::time::Duration;

/// Kafka answers a change of topics or configuration before its broker has learned of it from its controller.
const SETTLE: Duration = Duration::from_millis(120);

/// One process of Apache Kafka or of Ottla.
pub(super) struct Single {
    node: Node,
    /// The port of the listener with SASL.
    sasl: Option<u16>,
}

impl Single {
    fn start(mut node: Node, options: &Options, setting: (&str, &str)) -> Result<Single, String> {
        let sasl = options.secured.then(|| node.listen("SASL_PLAINTEXT", "SASL_PLAINTEXT")).transpose()?;
        node.set(options.settings());
        node.set([setting]);
        node.start()?;
        Ok(Single { node, sasl })
    }

    fn peer(&self) -> Peer {
        let peer = Peer::new(self.node.address());
        match self.sasl {
            None => peer,
            Some(sasl) => peer.with_secured(secured(process::local(sasl))),
        }
    }
}

/// Apache Kafka.
pub(super) struct Kafka(Single);

impl Kafka {
    /// Starts a node on a fresh folder.
    pub(super) fn start(options: &Options) -> Result<Kafka, String> {
        let node = Node::new(Program::Kafka, files::fresh_folder("conformance/kafka")?)?;
        // Kafka's default, so that a group has the same partition on both brokers.
        Single::start(node, options, ("offsets.topic.num.partitions", "50")).map(Kafka)
    }

    /// A player connected to it.
    pub(super) fn player<'a>(
        &self,
        rules: &'a Rules,
        served: &'a dyn Fn(&ApiInfo) -> Versions,
    ) -> Player<'a> {
        Player::new(self.0.peer(), Manners { settle: SETTLE }, rules, served)
    }
}

/// Ottla, the binary.
pub(super) enum Ottla {
    Single(Box<Single>),
    /// With `--nodes 3`. The first node leads, and the replicas write every batch to a data object.
    Cluster(Box<Deployment>),
}

impl Ottla {
    /// Builds it and starts it on a fresh folder.
    pub(super) fn start(options: &Options) -> Result<Ottla, String> {
        let program = Program::ottla(None)?;
        let folder = files::fresh_folder("conformance/ottla")?;
        let setting = ("ottla.clamp.replication.factor", "false");
        if options.nodes.is_none() {
            let single = Single::start(Node::new(program, folder)?, options, setting)?;
            return Ok(Ottla::Single(Box::new(single)));
        }
        let mut cluster = Deployment::builder(Layout::Bucket(3), &folder).program(&program).build()?;
        cluster.set(options.settings());
        for node in &mut cluster.nodes {
            node.set([setting]);
            cluster::use_data_objects(node, 1);
        }
        cluster.start_all()?;
        Ok(Ottla::Cluster(Box::new(cluster)))
    }

    /// Kills it (`kill -9`), and starts it on the same data. Returns the address for requests.
    fn restart(&mut self) -> Result<SocketAddr, String> {
        match self {
            Ottla::Single(single) => single.node.start().map(|()| single.node.address()),
            Ottla::Cluster(cluster) => cluster.start_all().map(|()| cluster.nodes[1].address()),
        }
    }

    /// A connection to it. In a cluster, a replica receives all requests that need no coordinator.
    pub(super) fn peer(&self) -> Peer {
        match self {
            Ottla::Single(single) => single.peer(),
            Ottla::Cluster(cluster) => {
                Peer::new(cluster.nodes[1].address()).with_coordinator(cluster.nodes[0].address())
            }
        }
    }

    /// A player connected to it that may restart it.
    pub(super) fn player<'a>(
        &'a mut self,
        rules: &'a Rules,
        served: &'a dyn Fn(&ApiInfo) -> Versions,
    ) -> Player<'a> {
        let mut player = Player::new(self.peer(), Manners::default(), rules, served);
        player.on_restart(Box::new(move || self.restart().map(Some)));
        player
    }
}
