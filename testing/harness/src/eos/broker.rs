//! The broker under test, killed and started again on the same folder and port.

use super::Options;
use super::cluster::Cluster;
use super::database::EventCounts;
use crate::launch::secured::{self, Credential, Secured};
use crate::launch::{self, Node, Program};
use std::path::{Path, PathBuf};
use std::time::Duration;

/// A broker that may be down.
pub(crate) struct Broker {
    pub(crate) title: String,
    secured: Option<Secured>,
    kind: Kind,
}

enum Kind {
    Cluster(Box<Cluster>),
    Single(Box<Node>),
}

impl Broker {
    /// Starts the broker that `--against` names in the folder of the run. Ottla is this binary, if one is given.
    pub(crate) fn start(against: &str, binary: Option<PathBuf>, run: &Path) -> Result<Broker, String> {
        match against {
            "ottla-bucket" => {
                let mut cluster = Cluster::new(binary.map_or_else(launch::ottla::build, Ok)?, run)?;
                cluster.start()?;
                let title = launch::cluster::TITLE.to_owned();
                Ok(Broker { title, secured: None, kind: Kind::Cluster(Box::new(cluster)) })
            }
            "kafka" | "ottla" | "ottla-secured" => {
                let mut node = Node::new(Program::named(against, binary)?, run.join("broker"))?;
                node.set(launch::settings_for_clients());
                let is_secured = against == "ottla-secured";
                let secured =
                    is_secured.then(|| secured::secure(&mut node, Credential::Password)).transpose()?;
                let title = secured.as_ref().map_or(node.program.title(), |secured| secured.title.to_owned());
                node.start()?;
                Ok(Broker { title, secured, kind: Kind::Single(Box::new(node)) })
            }
            _ => Err(format!("--against takes ottla, ottla-secured, ottla-bucket or kafka, not {against}")),
        }
    }

    /// Starts a single broker that [`Cluster::import_folder`] turns into a cluster.
    pub(super) fn start_before_import(binary: Option<PathBuf>, run: &Path) -> Result<Broker, String> {
        let mut cluster = Cluster::new(binary.map_or_else(launch::ottla::build, Ok)?, run)?;
        cluster.start_on_folder()?;
        let title = format!("{}, imported from a folder", launch::cluster::TITLE);
        Ok(Broker { title, secured: None, kind: Kind::Cluster(Box::new(cluster)) })
    }

    /// Starts a cluster with `--wal`, `--early-acks` or both.
    pub(super) fn start_cluster(
        options: &Options,
        binary: Option<PathBuf>,
        run: &Path,
    ) -> Result<Broker, String> {
        let mut cluster = Cluster::new(binary.map_or_else(launch::ottla::build, Ok)?, run)?;
        let mut title = launch::cluster::TITLE.to_owned();
        if let Some(wal) = options.wal {
            title = format!("{title} and {}", cluster.start_wal(wal, run)?);
        }
        if options.early_acks {
            cluster.use_early_acks()?;
            title.push_str(", with early acknowledgements");
        }
        cluster.start()?;
        Ok(Broker { title, secured: None, kind: Kind::Cluster(Box::new(cluster)) })
    }

    pub(super) fn database_events(&self) -> EventCounts {
        let Kind::Cluster(cluster) = &self.kind else { return EventCounts::default() };
        cluster.database.as_ref().map(|database| database.counts.clone()).unwrap_or_default()
    }

    /// `kill -9`; in a cluster also SIGTERM. Returns a description of the event.
    pub(crate) fn kill(&mut self) -> String {
        match &mut self.kind {
            Kind::Cluster(cluster) => cluster.kill().unwrap_or_default(),
            Kind::Single(node) => {
                node.kill();
                "kill -9 and restart of the broker".to_owned()
            }
        }
    }

    /// Pauses the process (SIGSTOP), as a machine does that swaps or migrates. Returns a description of the event.
    pub(crate) fn pause(&mut self, time: Duration) -> String {
        let guard = match &mut self.kind {
            Kind::Cluster(cluster) => return cluster.pause(time),
            Kind::Single(node) => node.process(),
        };
        if let Some(guard) = guard {
            guard.pause();
            std::thread::sleep(time);
            guard.resume();
        }
        format!("a pause of the broker for {time:.1?}")
    }

    /// Whether clients must be able to continue without a restart. With two nodes down they need not: the third may
    /// have joined after their last Metadata, and the workers do not return to their bootstrap addresses.
    pub(crate) fn has_known_survivor(&self) -> bool {
        matches!(&self.kind, Kind::Cluster(cluster) if cluster.nodes_down() <= 1)
    }

    /// Starts it on the same folder, and returns when it answers.
    pub(crate) fn restart(&mut self) -> Result<(), String> {
        match &mut self.kind {
            Kind::Cluster(cluster) => cluster.restart(),
            Kind::Single(node) if node.process().is_some() => node.check(),
            Kind::Single(node) => node.start(),
        }
    }

    /// Starts it and kills it again after this time, ready or not: a crash during recovery. Returns false for Apache
    /// Kafka, whose start takes seconds.
    pub(crate) fn stumble(&mut self, after: Duration) -> Result<bool, String> {
        match &mut self.kind {
            Kind::Cluster(cluster) => {
                // A takeover takes seconds.
                std::thread::sleep(after * 200);
                Ok(cluster.kill().is_some())
            }
            Kind::Single(node) if matches!(node.program, Program::Kafka) => Ok(false),
            Kind::Single(node) => {
                node.spawn()?;
                std::thread::sleep(after);
                node.kill();
                Ok(true)
            }
        }
    }

    /// Fails if it has ended by itself.
    pub(crate) fn check(&mut self) -> Result<(), String> {
        match &mut self.kind {
            Kind::Cluster(cluster) => cluster.check(),
            Kind::Single(node) => node.check(),
        }
    }

    pub(crate) fn bootstrap(&self) -> String {
        match (&self.kind, &self.secured) {
            (Kind::Cluster(cluster), _) => cluster.bootstrap(),
            (Kind::Single(_), Some(secured)) => secured.address.to_string(),
            (Kind::Single(node), None) => node.address().to_string(),
        }
    }

    pub(super) fn cluster(&mut self) -> Result<&mut Cluster, String> {
        match &mut self.kind {
            Kind::Cluster(cluster) => Ok(cluster),
            Kind::Single(_) => Err("the broker is no cluster".to_owned()),
        }
    }

    pub(crate) fn node(&mut self) -> Result<&mut Node, String> {
        match &mut self.kind {
            Kind::Cluster(_) => Err("the broker is a cluster".to_owned()),
            Kind::Single(node) => Ok(node),
        }
    }

    pub(crate) fn is_cluster(&self) -> bool {
        matches!(self.kind, Kind::Cluster(_))
    }

    pub(crate) fn has_written_data_objects(&self) -> bool {
        matches!(&self.kind, Kind::Cluster(cluster) if cluster.has_written_data_objects)
    }

    /// The variables from which client programs take their credentials (e2e/README.md).
    pub(crate) fn client_environment(&self) -> Vec<(&'static str, String)> {
        self.secured.as_ref().map(|secured| secured.environment.clone()).unwrap_or_default()
    }
}
