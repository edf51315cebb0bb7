//! The rate and the memory of programs that copy one topic of Apache Kafka.

use super::{Pace, Trial, plain_file, probe, with_topic};
use crate::brokers::{self, Broker, DataFolder};
use crate::figures::Sample;
use crate::sides::Side;
use crate::work::{Copier, Load};
use crate::{programs, system};
use ottla_harness::files;
use ottla_harness::launch::{Node, kafka, ottla};
use ottla_harness::process::{self, Guard};
use std::process::{Command, Stdio};
use std::time::{Duration, Instant};

const PARTITIONS: u32 = 6;
const LIMIT: Duration = Duration::from_secs(1800);

const MIRROR_MAKER_SETTINGS: &str = "clusters=kafka,ottla
kafka->ottla.enabled=true
replication.policy.class=org.apache.kafka.connect.mirror.IdentityReplicationPolicy
tasks.max=2
ottla.producer.batch.size=524288
emit.heartbeats.enabled=false
emit.checkpoints.enabled=false
sync.topic.acls.enabled=false
offset-syncs.topic.location=target
offset-syncs.topic.replication.factor=1
replication.factor=1
config.storage.replication.factor=1
offset.storage.replication.factor=1
status.storage.replication.factor=1
plugin.discovery=service_load
";

/// The content of the source's topic.
#[derive(Clone, Copy)]
struct Size {
    records: f64,
    bytes: f64,
}

/// The Ottla that receives a copy. Its data is removed when this is dropped.
struct Target {
    node: Node,
    /// Declared after `node`, so that the process stops first.
    data: DataFolder,
}

pub(super) fn measure(broker: &Broker, pace: Pace, copier: Copier) -> Result<Sample, String> {
    let bytes = pace.data_bytes;
    match copier {
        Copier::RawConsumer => with_topic(broker, pace, |trial| {
            fill(trial, bytes).and_then(|_| consume(trial, &trial.broker.address))
        }),
        Copier::Import { divisor } => {
            with_topic(broker, pace, |trial| import(trial, fill(trial, bytes / divisor)?))
        }
        Copier::MirrorMaker => with_topic(broker, pace, |trial| mirror(trial, fill(trial, bytes)?)),
        Copier::PlainFile => write_file(bytes),
    }
}

/// Creates and fills the topic, and reads it once. So every copier finds it in the page cache, and an idle disk.
fn fill(trial: Trial<'_>, bytes: u64) -> Result<Size, String> {
    trial.create_topic(PARTITIONS, "")?;
    trial.fill(Load::DEFAULT.times(PARTITIONS), bytes)?;
    rustix::fs::sync();
    let sample = consume(trial, &trial.broker.address)?;
    let number = |name| sample.get(name).filter(|count| *count > 0.0).ok_or("the source's topic is empty");
    Ok(Size { records: number("records")?, bytes: number("bytes")? })
}

/// Reads the whole topic at this address, with the limits of Kafka's consumer.
fn consume(trial: Trial<'_>, address: &str) -> Result<Sample, String> {
    let mut fetch = trial.program("fetch");
    fetch.args(["millis=0", "warm=0", "max=52428800", "each=1048576"]);
    trial.finish(fetch.args([format!("partitions={PARTITIONS}"), format!("broker={address}")]))
}

fn import(trial: Trial<'_>, size: Size) -> Result<Sample, String> {
    let mut target = Target::new()?;
    let command = || {
        let mut command = Command::new(ottla::binary());
        command.args(["import", "kafka", &trial.broker.address, "--topics", trial.topic, "--data"]);
        command.arg(&target.data.0);
        command
    };
    let begun = Instant::now();
    let peak_mebibytes = await_exit(target.start_copier(command())?)?;
    let sample = size.sample(begun.elapsed(), peak_mebibytes);
    process::output(command().arg("--finish"), LIMIT)?;
    target.node.start()?;
    target.check(trial, size).map(|()| sample)
}

/// Returns the peak memory in MiB. Linux reports it only while the process runs, so it is read every 2 ms.
fn await_exit(mut import: Guard) -> Result<f64, String> {
    let deadline = Instant::now() + LIMIT;
    let mut peak = Err("the import ended before its memory was read".to_owned());
    while Instant::now() < deadline {
        peak = system::peak_mebibytes(import.id()).or(peak);
        match import.ended()? {
            Some(status) if status.success() => return peak,
            Some(status) => return Err(format!("the import ended with {status}; see target/bench/copy")),
            None => std::thread::sleep(Duration::from_millis(2)),
        }
    }
    Err(format!("the import did not end within {LIMIT:?}"))
}

fn mirror(trial: Trial<'_>, size: Size) -> Result<Sample, String> {
    let mut target = Target::new()?;
    target.node.start()?;
    let address = target.node.address();
    let properties = target.data.0.with_file_name("mirror-maker.properties");
    let servers =
        format!("kafka.bootstrap.servers={}\nottla.bootstrap.servers={address}", trial.broker.address);
    files::write(&properties, format!("{MIRROR_MAKER_SETTINGS}{servers}\ntopics={}\n", trial.topic))?;
    let mut command = programs::java(&kafka::fetch_mirror_maker()?);
    // The heap is that of Kafka's script connect-mirror-maker.sh.
    command.args(["-Xms256m", "-Xmx2g", "org.apache.kafka.connect.mirror.MirrorMaker"]).arg(properties);
    let mut mirror_maker = target.start_copier(command)?;
    let count = || probe::sum_of_end_offsets(address, trial.topic, PARTITIONS).map(|sum| sum as f64);
    let mut await_records = |wanted: f64| {
        let outcome = mirror_maker.await_ready(LIMIT, || match count()? {
            found if found >= wanted => Ok(()),
            found => Err(format!("it has copied {found} of {} records", size.records)),
        });
        outcome.map_err(|why| format!("MirrorMaker {why}; see target/bench/copy"))
    };
    await_records(size.records / 4.0)?;
    let records = size.records - count()?;
    let begun = Instant::now();
    if records <= 0.0 {
        return Err("MirrorMaker was done before its clock started; raise --megabytes".to_owned());
    }
    await_records(size.records)?;
    let timed = Size { records, bytes: size.bytes * records / size.records };
    let sample = timed.sample(begun.elapsed(), system::peak_mebibytes(mirror_maker.id())?);
    mirror_maker.kill();
    target.check(trial, size).map(|()| sample)
}

fn write_file(bytes: u64) -> Result<Sample, String> {
    let begun = Instant::now();
    plain_file::write(bytes)?;
    let mut sample = Sample::default();
    sample.add("seconds", begun.elapsed().as_secs_f64());
    sample.add("bytes", (bytes >> 20) as f64 * system::MIB);
    plain_file::remove().map(|()| sample)
}

impl Size {
    fn sample(self, time: Duration, peak_mebibytes: f64) -> Sample {
        let mut sample = Sample::default();
        sample.add("records", self.records);
        sample.add("bytes", self.bytes);
        sample.add("seconds", time.as_secs_f64());
        sample.add("peak", peak_mebibytes);
        sample
    }
}

impl Target {
    fn new() -> Result<Target, String> {
        let mut node = brokers::node(Side::OttlaDisk, None, "copy")?;
        node.flags.push("--http=off".to_owned());
        Ok(Target { data: DataFolder(node.data()), node })
    }

    fn start_copier(&self, mut command: Command) -> Result<Guard, String> {
        let log = self.data.0.with_file_name("copier.log");
        Guard::start(command.stdin(Stdio::null()).stdout(files::append(&log)?).stderr(files::append(&log)?))
    }

    /// Fails unless a consumer finds as many records as the source has.
    fn check(&self, trial: Trial<'_>, size: Size) -> Result<(), String> {
        let records = consume(trial, &self.node.address().to_string())?.get("records").unwrap_or_default();
        if records as u64 == size.records as u64 {
            return Ok(());
        }
        Err(format!("the copy has {records} records, and its source {}", size.records))
    }
}
