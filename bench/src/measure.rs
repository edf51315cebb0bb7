//! One measurement: a piece of work on one broker, which gives one sample.

use crate::brokers::Broker;
use crate::figures::{REQUESTS, Sample};
use crate::results::{Results, Series};
use crate::work::{BacklogReader, Client, ClusterWork, Copier, Load, Rate, Work};
use crate::{programs, system};
use ottla_harness::launch::kafka;
use ottla_harness::process;
use std::process::Command;
use std::sync::atomic::{AtomicU32, Ordering};
use std::time::Duration;
use transactions::Workers;

mod background;
pub(crate) mod backlog;
mod clients;
pub(crate) mod cluster;
mod copy;
mod fetch;
mod memory_store;
mod plain_file;
mod probe;
mod produce;
pub(crate) mod registry;
mod relay;
mod serial;
pub(crate) mod start;
pub(crate) mod transactions;
mod worker;

/// The length and the speed of a measurement.
#[derive(Clone, Copy, Default)]
pub(crate) struct Pace {
    pub(crate) millis: u64,
    /// The same load runs this long before the clock starts.
    pub(crate) warm_millis: u64,
    /// A producer ends early after this many bytes.
    pub(crate) max_bytes: u64,
    /// The size of the data, for work that does not end after a time.
    pub(crate) data_bytes: u64,
    /// The rate of a paced load.
    pub(crate) requests_per_second: f64,
}

impl Pace {
    /// With the rate of the work, which may depend on earlier results.
    pub(crate) fn at_rate_of(self, work: Work, earlier: &Results) -> Result<Pace, String> {
        let Some(Rate { parts, case, side }) = work.rate() else { return Ok(self) };
        let whole = earlier.value(&Series::new(case, side), REQUESTS);
        let requests_per_second =
            whole.ok_or_else(|| format!("{case:?} has no rate on {side}"))?.middle / f64::from(parts);
        Ok(Pace { requests_per_second, ..self })
    }
}

/// Installs or builds the client that the work needs.
pub(crate) fn prepare(work: Work) -> Result<(), String> {
    match (work, work.client()) {
        (Work::Backlog(_, BacklogReader::RangedGets), _) => process::install_package("curl"),
        (Work::Backlog(_, BacklogReader::Streams), _) => kafka::fetch_streams().map(drop),
        (Work::Backlog(..) | Work::CatchUp(_), _) => programs::build_librdkafka("data/backlog"),
        (Work::Copy(Copier::MirrorMaker), _) => kafka::fetch_mirror_maker().map(drop),
        (Work::Transactions(_), Some(Client::Librdkafka)) => programs::build_librdkafka("txn/txn"),
        (Work::Cluster(ClusterWork::Librdkafka { .. }), _) | (_, Some(Client::Librdkafka)) => {
            programs::build_librdkafka("data/perf")
        }
        _ => Ok(()),
    }
}

/// Measures work on a broker that runs.
pub(crate) fn run(
    work: Work,
    broker: &mut Broker,
    pace: Pace,
    workers: &mut Workers,
) -> Result<Sample, String> {
    match work {
        Work::Produce(load) => with_topic(broker, pace, |trial| produce::full_speed(trial, load)),
        Work::Sustained(load) => with_topic(broker, pace, |trial| produce::sustained(trial, load)),
        Work::ProduceAndRestart(load) => produce::and_restart(broker, pace, load),
        Work::ProduceAndMeasureDisk(load) => {
            with_topic(broker, pace, |trial| produce::and_measure_disk(trial, load))
        }
        Work::Paced { load, .. } => with_topic(broker, pace, |trial| produce::paced(trial, load)),
        Work::During { load, background, .. } => {
            with_topic(broker, pace, |trial| background::during(trial, load, background))
        }
        Work::Retention => with_topic(broker, pace, produce::with_retention),
        Work::EndToEnd => with_topic(broker, pace, produce::end_to_end),
        Work::Fetch { mebibytes, consumers } => {
            with_topic(broker, pace, |trial| fetch::preloaded(trial, mebibytes << 20, consumers))
        }
        Work::Readback => with_topic(broker, pace, fetch::readback),
        Work::Java(load) => with_topic(broker, pace, |trial| clients::java(trial, load)),
        Work::Librdkafka { record_bytes, partitions } => {
            with_topic(broker, pace, |trial| clients::librdkafka(trial, record_bytes, partitions))
        }
        Work::Copy(copier) => copy::measure(broker, pace, copier),
        Work::Transactions(transactions) => {
            serial::around(broker, || workers.measure(transactions, broker, pace))
        }
        Work::Start(_) => Err("a start is not measured on a broker that runs".to_owned()),
        Work::Backlog(..) | Work::CatchUp(_) => Err("a backlog has processes of its own".to_owned()),
        Work::Cluster(_) => Err("a cluster has processes of its own".to_owned()),
        Work::Registry(_) => Err("a registry has processes of its own".to_owned()),
    }
}

/// Runs a measurement that creates the topic of its trial, and deletes that topic afterwards.
fn with_topic(
    broker: &Broker,
    pace: Pace,
    work: impl FnOnce(Trial<'_>) -> Result<Sample, String>,
) -> Result<Sample, String> {
    // A name is used once, so that answers about a deleted topic cannot be taken for answers about a new one.
    static NUMBER: AtomicU32 = AtomicU32::new(0);
    let topic = format!("load-{}", NUMBER.fetch_add(1, Ordering::Relaxed));
    let outcome = work(Trial { broker, pace, topic: &topic });
    let deleted = broker.delete(&topic);
    if broker.side.leaves_dirty_pages() {
        // What the system still has to write would slow down the next side.
        rustix::fs::sync();
    }
    outcome.and_then(|sample| deleted.map(|()| sample))
}

/// The arguments that all runs of the load program in one measurement share.
#[derive(Clone, Copy)]
struct Trial<'a> {
    broker: &'a Broker,
    pace: Pace,
    topic: &'a str,
}

impl Trial<'_> {
    fn create_topic(self, partitions: u32, config: &str) -> Result<(), String> {
        self.broker.create(self.topic, partitions, config)?;
        if partitions >= 1000 {
            // A broker is still busy after it has created that many.
            std::thread::sleep(Duration::from_secs(2));
        }
        Ok(())
    }

    /// `ottla-bench KIND` for the topic. A later word replaces an earlier one of the same name.
    fn program(self, kind: &str) -> Command {
        let mut command = programs::load();
        command.arg(kind).args([
            format!("broker={}", self.broker.address),
            format!("pid={}", self.broker.id()),
            format!("millis={}", self.pace.millis),
            format!("warm={}", self.pace.warm_millis),
            format!("topic={}", self.topic),
        ]);
        command
    }

    fn producer(self, load: Load) -> Command {
        let mut command = self.program("produce");
        command.args([
            format!("record={}", load.record),
            format!("batch={}", load.batch),
            format!("connections={}", load.producers),
            format!("inflight={}", load.in_flight),
            format!("partitions={}", load.partitions),
            format!("active={}", if load.active == 0 { load.partitions } else { load.active }),
            format!("each={}", load.each),
            format!("bytes={}", self.pace.max_bytes),
        ]);
        command
    }

    fn produce(self, load: Load) -> Result<Sample, String> {
        self.finish(&mut self.producer(load))
    }

    fn produce_at_rate(self, load: Load) -> Result<Sample, String> {
        let rate = self.pace.requests_per_second;
        self.finish(self.producer(load).arg(format!("rate={rate}")))
    }

    /// Produces this many bytes, however long the measurement is.
    fn fill(self, load: Load, bytes: u64) -> Result<Sample, String> {
        Trial { pace: Pace { millis: 120_000, warm_millis: 0, max_bytes: bytes, ..self.pace }, ..self }
            .produce(load)
    }

    /// Creates the topic with one partition, and writes batches of 16 KiB to it. A sink needs none.
    fn preload(self, bytes: u64) -> Result<(), String> {
        if self.broker.side.is_sink() {
            return Ok(());
        }
        self.create_topic(1, "")?;
        self.fill(Load { in_flight: 32, ..Load::DEFAULT }, bytes).map(drop)
    }

    fn finish(self, command: &mut Command) -> Result<Sample, String> {
        let limit =
            Duration::from_millis(self.pace.millis + self.pace.warm_millis) + Duration::from_secs(180);
        serial::around(self.broker, || Sample::read(&process::output(command, limit)?))
    }

    fn broker_cpu(self) -> Result<f64, String> {
        system::cpu_seconds(self.broker.id())
    }
}
