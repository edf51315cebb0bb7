//! The broker under test, killed and started again on the same folder and port.

use super::cluster::Cluster;
use crate::e2e::broker;
use crate::launch::kafka;
use crate::launch::secured::{Credential, Ports, Secured};
use crate::process::free_port;
use crate::process::{self, Guard};
use std::path::{Path, PathBuf};
use std::time::Duration;

/// A broker that may be down.
pub(crate) struct Broker {
    pub(crate) title: String,
    /// The plaintext listener.
    pub(crate) port: u16,
    /// The listener that client programs use.
    client_port: u16,
    secured: Option<Secured>,
    kind: Kind,
}

enum Kind {
    Cluster(Cluster),
    Kafka { folder: PathBuf, node: Option<kafka::Node> },
    Ottla { binary: PathBuf, folder: PathBuf, guard: Option<Guard> },
}

impl Broker {
    /// Starts `ottla` or `ottla-secured`, of this binary if one is given, or `kafka` on a fresh folder below the run's.
    pub(crate) fn start(against: &str, binary: Option<PathBuf>, run: &Path) -> Result<Broker, String> {
        let (folder, port) = (run.join("data"), free_port()?);
        let (mut client_port, mut secured) = (port, None);
        let (title, kind) = match against {
            "kafka" => (format!("Apache Kafka {}", kafka::VERSION), Kind::Kafka { folder, node: None }),
            "ottla" | "ottla-secured" => {
                let binary = binary.map_or_else(broker::build_ottla, Ok)?;
                if against == "ottla-secured" {
                    client_port = free_port()?;
                    let ports = Ports { plain: port, tls: client_port, advertised: client_port };
                    secured = Some(broker::secure(&binary, &folder, Credential::Password, ports)?);
                }
                let title = secured.as_ref().map_or("Ottla", |secured| secured.title);
                (title.to_owned(), Kind::Ottla { binary, folder, guard: None })
            }
            "ottla-bucket" => (
                "Ottla, three nodes on a bucket".to_owned(),
                Kind::Cluster(Cluster::new(binary.map_or_else(broker::build_ottla, Ok)?, folder)?),
            ),
            other => {
                return Err(format!(
                    "--against takes ottla, ottla-secured, ottla-bucket or kafka, not {other}"
                ));
            }
        };
        let mut broker = Broker { title, port, client_port, secured, kind };
        broker.restart()?;
        Ok(broker)
    }

    /// `kill -9`; in a cluster also SIGTERM. Returns a description of the event.
    pub(crate) fn kill(&mut self) -> String {
        match &mut self.kind {
            Kind::Cluster(cluster) => return cluster.kill().unwrap_or_default(),
            Kind::Kafka { node, .. } => drop(node.take().map(kafka::Node::kill)),
            Kind::Ottla { guard, .. } => drop(guard.take().map(Guard::kill)),
        }
        "kill -9 and restart of the broker".to_owned()
    }

    /// Pauses the process (SIGSTOP), as a machine does that swaps or migrates. Returns a description of the event.
    pub(crate) fn pause(&mut self, time: Duration) -> String {
        let guard = match &mut self.kind {
            Kind::Cluster(cluster) => return cluster.pause(time),
            Kind::Kafka { node, .. } => node.as_ref().map(kafka::Node::guard),
            Kind::Ottla { guard, .. } => guard.as_ref(),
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
        let port = self.port;
        match &mut self.kind {
            Kind::Cluster(cluster) => cluster.restart()?,
            Kind::Kafka { folder, node } => {
                let settings = broker::settings();
                let folder = folder.clone();
                *node = Some(kafka::start(&kafka::Options {
                    port,
                    advertised: port,
                    listeners: Vec::new(),
                    folder,
                    settings,
                })?);
            }
            Kind::Ottla { binary, folder, guard } => {
                let log = folder.with_extension("log");
                let mut command = broker::ottla(binary, port, port, folder, &log)?;
                command.args(self.secured.iter().flat_map(Secured::arguments));
                *guard = Some(broker::wait_until_ready(command, port, &log)?);
            }
        }
        Ok(())
    }

    /// Starts it and kills it again after so long, ready or not: a crash during recovery. Only where a start is a
    /// matter of milliseconds; else it does nothing and says so.
    pub(crate) fn stumble(&mut self, after: Duration) -> Result<bool, String> {
        if let Kind::Cluster(cluster) = &mut self.kind {
            // A takeover takes seconds.
            std::thread::sleep(after * 200);
            return Ok(cluster.kill().is_some());
        }
        let Kind::Ottla { binary, folder, .. } = &self.kind else {
            return Ok(false);
        };
        let log = folder.with_extension("log");
        let mut command = broker::ottla(binary, self.port, self.port, folder, &log)?;
        let guard = Guard::start(command.args(self.secured.iter().flat_map(Secured::arguments)))?;
        std::thread::sleep(after);
        guard.kill();
        Ok(true)
    }

    /// Whether it ended by itself, which it never should.
    pub(crate) fn check(&mut self) -> Result<(), String> {
        if let Kind::Cluster(cluster) = &mut self.kind {
            return cluster.check();
        }
        let Kind::Ottla { guard: Some(guard), folder, .. } = &mut self.kind else {
            return Ok(());
        };
        match guard.ended()? {
            None => Ok(()),
            Some(status) => {
                let log = folder.with_extension("log");
                Err(format!("the broker ended by itself with {status}; see {}", log.display()))
            }
        }
    }

    pub(crate) fn bootstrap(&self) -> String {
        match &self.kind {
            Kind::Cluster(cluster) => cluster.bootstrap(),
            _ => process::local(self.client_port).to_string(),
        }
    }

    pub(super) fn cluster(&mut self) -> Result<&mut Cluster, String> {
        match &mut self.kind {
            Kind::Cluster(cluster) => Ok(cluster),
            _ => Err("the broker is no cluster".to_owned()),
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
