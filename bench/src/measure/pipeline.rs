//! Applications of stock clients from end to end. One side runs at a time.

use super::commit_delay;
use super::worker::Worker;
use crate::brokers::{self, DataFolder};
use crate::figures::Sample;
use crate::programs;
use crate::sides::Side;
use crate::work::{Client, PipelineWork};
use ottla_harness::e2e::clients;
use ottla_harness::launch::{Deployment, Layout, Node, Program, kafka, ottla};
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
    kafka: Option<Setup>,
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
        let setup =
            self.kafka.take().filter(|_| side.is_kafka()).map_or_else(|| Setup::start(side, other), Ok)?;
        let mut client = match work.client {
            Client::Java => self.java.take().map_or_else(start_java, Ok)?,
            Client::Librdkafka => start_librdkafka()?,
        };
        self.number += 1;
        let name = format!("pipeline-{}", self.number);
        setup.administer(&["create", "--partitions=6"], &name)?;
        // If Kafka refuses a first batch for lack of a leader and accepts the second, the first is never written.
        process::wait_until(LIMIT, "the topics have leaders", || {
            Ok(setup.administer(&["offsets"], &name).is_ok())
        })?;

        let request =
            format!("{} {} {name} {millis} {}", work.kind, setup.bootstrap, work.records_per_second);
        client.ask(&request, "measuring", LIMIT)?;
        let puts = || setup.cluster.as_ref().map(|cluster| cluster.memory_store().puts());
        let puts_before = puts();
        let line = client.receive("done ", LIMIT + Duration::from_millis(millis))?;
        let mut sample = Sample::read(line.trim_start_matches("done "))?;
        if let Some(((before, after), seconds)) = puts_before.zip(puts()).zip(sample.get("seconds")) {
            sample.add("puts", f64::from(after - before));
            sample.add("puts_per_second", f64::from(after - before) / seconds);
        }
        client.receive("closed", LIMIT)?;

        setup.administer(&["delete"], &name)?;
        self.kafka = side.is_kafka().then_some(setup);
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

/// Either a broker or a cluster. The broker is declared before its data, so that it stops first.
struct Setup {
    _broker: Option<(Node, DataFolder)>,
    cluster: Option<Deployment>,
    bootstrap: String,
}

impl Setup {
    fn start(side: Side, other: Option<&Path>) -> Result<Setup, String> {
        let other_binary = || other.map(Path::to_owned).ok_or("the other build needs --other");
        match side {
            Side::Bucket | Side::BucketEarly | Side::Wal | Side::WalEarly => {
                Setup::start_cluster(side, ottla::binary())
            }
            Side::OtherBucket => Setup::start_cluster(Side::Bucket, other_binary()?),
            Side::OtherBucketEarly => Setup::start_cluster(Side::BucketEarly, other_binary()?),
            Side::OtherWalEarly => Setup::start_cluster(Side::WalEarly, other_binary()?),
            _ => Setup::start_broker(side, other),
        }
    }

    fn start_broker(side: Side, other: Option<&Path>) -> Result<Setup, String> {
        let mut node = brokers::node(side, other, &side.to_string())?;
        node.flags.push("--http=off".to_owned());
        if side == Side::Limit {
            let proxy =
                commit_delay::start(node.address(), COMMIT_DELAY).map_err(|error| error.to_string())?;
            node.advertised = Some(proxy.to_string());
        }
        node.start()?;
        let bootstrap = node.advertised.clone().unwrap_or_else(|| node.address().to_string());
        let data = DataFolder(node.data());
        Ok(Setup { _broker: Some((node, data)), cluster: None, bootstrap })
    }

    fn start_cluster(side: Side, binary: PathBuf) -> Result<Setup, String> {
        let folder = files::fresh_folder(&format!("bench/{side}"))?;
        let layout = Layout::cluster(3, matches!(side, Side::Wal | Side::WalEarly));
        let mut cluster = Deployment::builder(layout, &folder)
            .program(&Program::Ottla(binary))
            .store_in_memory(STORE_DELAY)
            .build()?;
        if matches!(side, Side::BucketEarly | Side::WalEarly) {
            cluster.set([("ottla.transactions.early.ack.pattern", ".*")]);
        }
        brokers::start_nodes(&mut cluster)?;
        Ok(Setup { _broker: None, bootstrap: cluster.bootstrap(), cluster: Some(cluster) })
    }

    fn administer(&self, words: &[&str], name: &str) -> Result<(), String> {
        let mut command = Command::new(ottla::binary());
        command.arg("topic").args(words).args((0..TOPICS).map(|stage| format!("{name}-{stage}")));
        process::output(command.args(["-b", &self.bootstrap]), LIMIT).map(drop)
    }
}
