//! Nodes that Prometheus scrapes.

use super::prometheus::Prometheus;
use crate::launch::cluster::{self, Cluster};
use crate::launch::postgres::Pair;
use crate::launch::{Node, Program, Storage, ottla};
use crate::{files, process};
use std::path::PathBuf;
use std::process::Command;
use std::time::Duration;

pub(super) const LIMIT: Duration = Duration::from_secs(180);
pub(super) const TOPIC: &str = "orders";
pub(super) const PARTITIONS: u32 = 7;

/// The fields are in the order in which they end.
pub(super) struct Deployment {
    pub(super) cluster: Cluster,
    pub(super) database: Option<Pair>,
    pub(super) folder: PathBuf,
}

impl Deployment {
    /// Three nodes on a bucket. They do not run yet.
    pub(super) fn three_nodes(program: &Program, name: &str) -> Result<Deployment, String> {
        let folder = files::fresh_folder(&format!("monitoring/{name}"))?;
        Ok(Deployment { cluster: Cluster::new(program, &folder, &[])?, database: None, folder })
    }

    pub(super) fn with_wal(program: &Program, name: &str) -> Result<Deployment, String> {
        let mut deployment = Deployment::three_nodes(program, name)?;
        deployment.database = Some(deployment.cluster.start_postgres(&deployment.folder)?);
        Ok(deployment)
    }

    pub(super) fn one_folder(program: &Program, name: &str) -> Result<Deployment, String> {
        let mut deployment = Deployment::three_nodes(program, name)?;
        deployment.cluster.nodes.truncate(1);
        deployment.cluster.nodes[0].storage = Storage::Folder;
        Ok(deployment)
    }

    pub(super) fn with_archive(program: &Program, name: &str) -> Result<Deployment, String> {
        let mut deployment = Deployment::three_nodes(program, name)?;
        deployment.cluster.nodes.truncate(1);
        let node = &mut deployment.cluster.nodes[0];
        node.flags.extend(["--archive".to_owned(), format!("--data={}", node.data().display())]);
        Ok(deployment)
    }

    /// Starts the nodes, creates the topic, and returns when Prometheus has seen all nodes ready.
    pub(super) fn start(&mut self) -> Result<Prometheus, String> {
        let mut ports = Vec::new();
        for node in &mut self.cluster.nodes {
            let port = node.reserve_port()?;
            node.flags.push(format!("--metrics={}", process::local(port)));
            // The other cases start at the same time.
            node.start_limit = LIMIT;
            ports.push(port);
        }
        self.cluster.start()?;
        self.run(&[
            "topic",
            "create",
            TOPIC,
            &format!("--partitions={PARTITIONS}"),
            "--replication-factor=2",
        ])?;
        let prometheus = Prometheus::start(&self.folder, &ports)?;
        let ready = format!("ottla_ready == 1 and kafka_brokers == {}", ports.len());
        poll(LIMIT, "Prometheus sees all nodes", || Ok(prometheus.query(&ready)?.len() == ports.len()))?;
        Ok(prometheus)
    }

    pub(super) fn leader(&self) -> Result<usize, String> {
        cluster::leader(&self.cluster.nodes).ok_or_else(|| "no node leads".to_owned())
    }

    /// A command of `ottla` for the running nodes.
    pub(super) fn command(&self, words: &[&str]) -> Command {
        let running = self.cluster.nodes.iter().filter(|node| node.process().is_some());
        let addresses: Vec<String> = running.map(Node::address).map(|address| address.to_string()).collect();
        let mut command = Command::new(ottla::binary());
        command.args(words).args(["-b", &addresses.join(",")]);
        command
    }

    pub(super) fn run(&self, words: &[&str]) -> Result<String, String> {
        process::output(&mut self.command(words), LIMIT)
    }

    /// Produces each line of a text as a record.
    pub(super) fn produce(&self, lines: &str, flags: &[&str]) -> Result<(), String> {
        let file = self.folder.join("records.txt");
        files::write(&file, lines)?;
        self.run(&[&["produce", TOPIC, &format!("--file={}", file.display())], flags].concat()).map(drop)
    }
}

/// As [`process::wait_until`], but slowly enough for many cases at once.
pub(super) fn poll(
    limit: Duration,
    what: &str,
    mut condition: impl FnMut() -> Result<bool, String>,
) -> Result<(), String> {
    process::wait_until(limit, what, || {
        std::thread::sleep(Duration::from_secs(2));
        condition()
    })
}
