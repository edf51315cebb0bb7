//! The two brokers of a run, each on a folder of its own.

use super::Options;
use super::cluster::Cluster;
use crate::e2e::broker;
use crate::launch::kafka;
use crate::process::{self, Guard};
use ottla_conformance::normal::Rules;
use ottla_conformance::peer::Peer;
use ottla_conformance::player::{Manners, Player};
use ottla_conformance::suite::secured;
use ottla_wire::{ApiInfo, Versions};
use std::fs;
use std::net::SocketAddr;
use std::path::PathBuf;
use std::time::Duration;

/// Kafka answers a change of topics or configuration before its broker has learned of it from its controller.
const SETTLE: Duration = Duration::from_millis(120);

/// Settings of Kafka alone: as many partitions of committed offsets as it has if nothing is said, so that a group is in
/// the same.
const KAFKAS: [(&str, &str); 1] = [("offsets.topic.num.partitions", "50")];

/// Apache Kafka.
pub(super) struct Kafka {
    port: u16,
    sasl: Option<u16>,
    _node: kafka::Node,
}

impl Kafka {
    /// Starts a node on a fresh folder.
    pub(super) fn start(options: &Options) -> Result<Kafka, String> {
        let port = process::free_port()?;
        let folder = kafka::fresh_folder("node-conformance")?;
        let sasl = if options.secured { Some(process::free_port()?) } else { None };
        let owned = |(name, value): (&str, &str)| (name.to_owned(), value.to_owned());
        let mut settings = options.settings();
        settings.extend(KAFKAS.map(owned));
        let listeners = sasl.iter().map(|port| ("SASL_PLAINTEXT", *port)).collect();
        let node = kafka::start(&kafka::Options { port, advertised: port, listeners, folder, settings })?;
        Ok(Kafka { port, sasl, _node: node })
    }

    /// A player connected to it.
    pub(super) fn player<'a>(
        &self,
        rules: &'a Rules,
        served: &'a dyn Fn(&ApiInfo) -> Versions,
    ) -> Player<'a> {
        Player::new(peer(self.port, self.sasl), Manners { settle: SETTLE }, rules, served)
    }
}

/// A broker on these ports of 127.0.0.1.
fn peer(port: u16, sasl: Option<u16>) -> Peer {
    let peer = Peer::new(process::local(port));
    match sasl {
        None => peer,
        Some(sasl) => peer.with_secured(secured(process::local(sasl))),
    }
}

/// Ottla, the binary.
pub(super) struct Ottla {
    binary: PathBuf,
    port: u16,
    sasl: Option<u16>,
    folder: PathBuf,
    settings: Vec<(String, String)>,
    guard: Option<Guard>,
    /// With `--nodes`, it runs instead of the single process.
    cluster: Option<Cluster>,
}

impl Ottla {
    /// Builds it and starts it on a fresh folder.
    pub(super) fn start(options: &Options) -> Result<Ottla, String> {
        let root = process::root();
        let binary = broker::build_ottla()?;
        let (folder, port) = (root.join("target/e2e/conformance"), process::free_port()?);
        if folder.exists() {
            fs::remove_dir_all(&folder).map_err(|e| format!("cannot empty {}: {e}", folder.display()))?;
        }
        fs::create_dir_all(root.join("target/e2e")).map_err(|e| format!("cannot make target/e2e: {e}"))?;
        let sasl = if options.secured { Some(process::free_port()?) } else { None };
        let mut settings = options.settings();
        settings.push(("ottla.clamp.replication.factor".to_owned(), "false".to_owned()));
        let cluster = options.nodes.as_ref().map(|_| Cluster::new(&folder)).transpose()?;
        let mut ottla = Ottla { binary, port, sasl, folder, settings, guard: None, cluster };
        ottla.restart()?;
        Ok(ottla)
    }

    /// Kills it, if it runs (`kill -9`), and starts it on what it left.
    pub(super) fn restart(&mut self) -> Result<SocketAddr, String> {
        if let Some(cluster) = &mut self.cluster {
            return cluster.restart(&self.binary, &self.settings);
        }
        if let Some(guard) = self.guard.take() {
            guard.kill();
        }
        let log = self.folder.with_extension("log");
        let mut command =
            broker::ottla_with_defaults(&self.binary, self.port, self.port, &self.folder, &log)?;
        if let Some(sasl) = self.sasl {
            let port = self.port;
            let listeners = format!("PLAINTEXT://127.0.0.1:{port},SASL_PLAINTEXT://127.0.0.1:{sasl}");
            command.args(["--set", &format!("listeners={listeners}")]);
        }
        for (name, value) in &self.settings {
            command.args(["--set", &format!("{name}={value}")]);
        }
        self.guard = Some(broker::wait_until_ready(command, self.port, &log)?);
        Ok(process::local(self.port))
    }

    /// A connection to it.
    pub(super) fn peer(&self) -> Peer {
        self.cluster.as_ref().map_or_else(|| peer(self.port, self.sasl), Cluster::peer)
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
