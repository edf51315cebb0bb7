//! One measurement: a piece of work on one broker, which gives one sample.

use crate::brokers::Broker;
use crate::figures::Sample;
use crate::work::{BacklogReader, ClusterWork, VolumeWork, Work};
use crate::{programs, system};
use ottla_harness::launch::kafka;
use ottla_harness::process;
use std::sync::atomic::{AtomicU32, Ordering};
use transactions::TransactionClient;

pub(crate) mod backlog;
mod clients;
pub(crate) mod cluster;
mod commit_delay;
pub(crate) mod fleet;
pub(crate) mod outbox;
pub(crate) mod pipeline;
mod probe;
pub(crate) mod produce;
mod relay;
pub(crate) mod start;
pub(crate) mod transactions;
pub(crate) mod volume;
mod worker;

/// Installs or builds the client that the work needs.
pub(crate) fn prepare(work: Work) -> Result<(), String> {
    match work {
        Work::Backlog(_, BacklogReader::RangedGets) => process::install_package("curl"),
        Work::Backlog(_, BacklogReader::Streams) => kafka::fetch_streams().map(drop),
        Work::Volume(VolumeWork::Mix { .. }) => programs::build_librdkafka("data/mix"),
        Work::Backlog(..) | Work::CatchUp(_) | Work::Volume(_) => programs::build_librdkafka("data/backlog"),
        Work::Cluster(ClusterWork::Librdkafka { .. }) | Work::Librdkafka { .. } => {
            programs::build_librdkafka("data/perf")
        }
        Work::Pipeline(_) => pipeline::prepare(),
        Work::Fleet(_) | Work::Traffic(_) => fleet::prepare(),
        _ => Ok(()),
    }
}

/// Measures work on a broker that runs.
pub(crate) fn run(
    work: Work,
    broker: &Broker,
    millis: u64,
    transaction_client: &mut TransactionClient,
) -> Result<Sample, String> {
    match work {
        Work::Sustained(load) => with_topic(broker, millis, |trial| produce::sustained(trial, load)),
        Work::Java(load) => with_topic(broker, millis, |trial| clients::java(trial, load)),
        Work::Librdkafka { record_bytes, partitions } => {
            with_topic(broker, millis, |trial| clients::librdkafka(trial, record_bytes, partitions))
        }
        Work::Transactions(transactions) => transaction_client.measure(transactions, broker, millis),
        Work::Start(_) => Err("a start is not measured on a broker that runs".to_owned()),
        Work::Backlog(..) | Work::CatchUp(_) => Err("a backlog has processes of its own".to_owned()),
        Work::Outbox => Err("an outbox has a broker of its own".to_owned()),
        Work::Volume(_) => Err("a volume has a broker of its own".to_owned()),
        Work::Cluster(_) | Work::Pipeline(_) | Work::Fleet(_) | Work::Traffic(_) => {
            Err("a cluster has processes of its own".to_owned())
        }
    }
}

/// Runs a measurement that creates the topic of its trial, and deletes that topic afterwards.
fn with_topic(
    broker: &Broker,
    millis: u64,
    work: impl FnOnce(Trial<'_>) -> Result<Sample, String>,
) -> Result<Sample, String> {
    // A name is used once, so that answers about a deleted topic cannot be taken for answers about a new one.
    static NUMBER: AtomicU32 = AtomicU32::new(0);
    let topic = format!("load-{}", NUMBER.fetch_add(1, Ordering::Relaxed));
    let outcome = work(Trial { broker, millis, topic: &topic });
    let deleted = broker.delete(&topic);
    if broker.side.leaves_dirty_pages() {
        // What the system still has to write would slow down the next side.
        rustix::fs::sync();
    }
    outcome.and_then(|sample| deleted.map(|()| sample))
}

/// The broker, the length and the topic of one measurement.
#[derive(Clone, Copy)]
struct Trial<'a> {
    broker: &'a Broker,
    millis: u64,
    topic: &'a str,
}

impl Trial<'_> {
    fn create_topic(self, partitions: u32, config: &str) -> Result<(), String> {
        self.broker.create(self.topic, partitions, config)
    }

    fn broker_cpu(self) -> Result<f64, String> {
        system::cpu_seconds(self.broker.id())
    }
}
