//! Applications of stock clients from end to end. One side runs at a time.

use super::commit_delay;
use super::memory_store::MemoryStore;
use super::worker::Worker;
use crate::brokers::{self, DataFolder, FLAGS};
use crate::figures::Sample;
use crate::programs;
use crate::sides::Side;
use crate::work::{Client, PipelineWork};
use ottla_harness::e2e::clients;
use ottla_harness::launch::postgres::Pair;
use ottla_harness::launch::{Node, Program, cluster, kafka, ottla};
use ottla_harness::{files, process};
use std::path::{Path, PathBuf};
use std::process::Command;
use std::time::Duration;

const STORE_DELAY: Duration = Duration::from_millis(50);
/// What one write to that store takes a broker.
const COMMIT_DELAY: Duration = Duration::from_millis(55);
/// The longest time for the preparation of a load, and by which a load may exceed its length.
const LIMIT: Duration = Duration::from_secs(180);
/// The input, and the output of each stage.
const TOPICS: usize = 4;

pub(super) fn prepare() -> Result<(), String> {
    clients::prepare("confluent-kafka")?;
    kafka::fetch_streams().map(drop)
}

#[derive(Default)]
pub(crate) struct Pipelines {
    /// All sides share it, so that its code is compiled once.
    java: Option<Worker>,
    /// Apache Kafka stays warm. Ottla starts anew, so that its background work does not affect the next measurement.
    kafka: Option<Deployment>,
    /// Each measurement has topics and groups of its own.
    number: u32,
}

impl Pipelines {
    pub(crate) fn measure(
        &mut self,
        work: PipelineWork,
        side: Side,
        other: Option<&Path>,
        millis: u64,
    ) -> Result<Sample, String> {
        let deployment = self
            .kafka
            .take()
            .filter(|_| side.is_kafka())
            .map_or_else(|| Deployment::start(side, other), Ok)?;
        let mut client = match work.client {
            Client::Java => self.java.take().map_or_else(start_java, Ok)?,
            Client::Librdkafka => start_librdkafka()?,
        };
        self.number += 1;
        let name = format!("pipeline-{}", self.number);
        deployment.administer(&["create", "--partitions=6"], &name)?;

        let request =
            format!("{} {} {name} {millis} {}", work.kind, deployment.bootstrap, work.records_per_second);
        client.ask(&request, "measuring", LIMIT)?;
        let puts = || deployment.store.as_ref().map(MemoryStore::puts);
        let puts_before = puts();
        let line = client.receive("done ", LIMIT + Duration::from_millis(millis))?;
        let mut sample = Sample::read(line.trim_start_matches("done "))?;
        if let Some(((before, after), seconds)) = puts_before.zip(puts()).zip(sample.get("seconds")) {
            sample.add("puts", f64::from(after - before));
            sample.add("puts_per_second", f64::from(after - before) / seconds);
        }
        client.receive("closed", LIMIT)?;

        deployment.administer(&["delete"], &name)?;
        self.kafka = side.is_kafka().then_some(deployment);
        if work.client == Client::Java {
            self.java = Some(client);
        }
        // What the system still has to write would slow down the next measurement.
        rustix::fs::sync();
        Ok(sample)
    }
}

fn start_java() -> Result<Worker, String> {
    let mut command = programs::java(&kafka::fetch_streams()?);
    command.arg(process::root().join("e2e/bench/pipeline/Pipeline.java"));
    Worker::start(command.arg(files::fresh_folder("bench/streams-state")?))
}

fn start_librdkafka() -> Result<Worker, String> {
    let mut command = Command::new(process::root().join("target/e2e/confluent-kafka/venv/bin/python"));
    Worker::start(command.arg("-u").arg(process::root().join("e2e/bench/pipeline/pipeline.py")))
}

/// The nodes are declared first, so that they stop while their stores still run.
struct Deployment {
    _nodes: Vec<Node>,
    bootstrap: String,
    store: Option<MemoryStore>,
    _database: Option<Pair>,
    _data: Option<DataFolder>,
}

impl Deployment {
    fn start(side: Side, other: Option<&Path>) -> Result<Deployment, String> {
        let other_binary = || other.map(Path::to_owned).ok_or("the other build needs --other");
        match side {
            Side::Bucket | Side::BucketEarly | Side::Wal | Side::WalEarly => {
                Deployment::start_cluster(side, ottla::binary())
            }
            Side::OtherBucketEarly => Deployment::start_cluster(Side::BucketEarly, other_binary()?),
            Side::OtherWalEarly => Deployment::start_cluster(Side::WalEarly, other_binary()?),
            _ => Deployment::start_broker(side, other),
        }
    }

    fn start_broker(side: Side, other: Option<&Path>) -> Result<Deployment, String> {
        let mut node = brokers::node(side, other, &side.to_string())?;
        node.flags.push("--http=off".to_owned());
        if side == Side::Limit {
            let proxy =
                commit_delay::start(node.address(), COMMIT_DELAY).map_err(|error| error.to_string())?;
            node.advertised = Some(proxy.to_string());
        }
        node.start()?;
        Ok(Deployment {
            bootstrap: node.advertised.clone().unwrap_or_else(|| node.address().to_string()),
            _data: Some(DataFolder(node.data())),
            _nodes: vec![node],
            store: None,
            _database: None,
        })
    }

    fn start_cluster(side: Side, binary: PathBuf) -> Result<Deployment, String> {
        let folder = files::fresh_folder(&format!("bench/{side}"))?;
        let store = MemoryStore::start(STORE_DELAY).map_err(|error| error.to_string())?;
        let database =
            matches!(side, Side::Wal | Side::WalEarly).then(|| Pair::start(&folder)).transpose()?;
        let mut nodes = cluster::nodes(&Program::Ottla(binary), &folder, store.port)?;
        if let Some(pair) = &database {
            cluster::use_postgres(&mut nodes, pair);
        }
        for node in &mut nodes {
            if matches!(side, Side::BucketEarly | Side::WalEarly) {
                node.set([("ottla.transactions.early.ack.pattern", ".*")]);
            }
            node.flags.extend(std::env::var(FLAGS).unwrap_or_default().split_whitespace().map(str::to_owned));
            node.start()?;
        }
        let bootstrap = cluster::bootstrap(&nodes);
        // The leader stops last, so that no other node takes over.
        nodes.reverse();
        Ok(Deployment { _nodes: nodes, bootstrap, store: Some(store), _database: database, _data: None })
    }

    fn administer(&self, words: &[&str], name: &str) -> Result<(), String> {
        let mut command = Command::new(ottla::binary());
        command.arg("topic").args(words).args((0..TOPICS).map(|stage| format!("{name}-{stage}")));
        process::output(command.args(["-b", &self.bootstrap]), LIMIT).map(drop)
    }
}
