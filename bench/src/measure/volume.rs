//! Stock clients on a broker whose data lies on a throttled volume. The cases with a backlog share one broker.

mod bucket;
mod freeing;
mod steady;
mod traffic;

use super::worker::Worker;
use crate::brokers::{self, Broker};
use crate::figures::Sample;
use crate::sides::Side;
use crate::work::VolumeWork;
use crate::{programs, system};
use ottla_harness::launch::kafka;
use ottla_harness::process;
use ottla_harness::throttled_volume::{Device, FileSystem};
use std::path::Path;
use std::process::Command;
use std::time::Duration;
use traffic::Traffic;

/// The sizes below are multiples of `--megabytes`.
const PRODUCED: u64 = 20;
const RETAINED: u64 = 4;
const BACKLOG: u64 = 2;
/// Room for the retained records, for those that wait for their deletion, and for copies.
const VOLUME: u64 = 12;
/// Room for what a broker allocates regardless of the load.
const VOLUME_BASE_BYTES: u64 = 4 << 30;
const BACKLOG_PARTITIONS: u32 = 50;
const BACKLOG_TOPIC: &str = "backlog";
const BUSY_TOPIC: &str = "busy";
/// A producer beside the reader of a backlog starts this much earlier, so that its JVM is warm.
const HEAD_START: Duration = Duration::from_secs(10);
/// A broker counts as idle when its storage has moved less than a MiB in this time.
const QUIET_TIME: Duration = Duration::from_secs(2);
const LIMIT: Duration = Duration::from_secs(3600);

#[derive(Default)]
pub(crate) struct Volumes {
    /// A broker with a backlog, and the sample of its producer.
    backlog: Option<(Setup, Sample)>,
}

impl Volumes {
    /// `unit` is the value of `--megabytes` in bytes.
    pub(crate) fn measure(
        &mut self,
        work: VolumeWork,
        side: Side,
        other: Option<&Path>,
        unit: u64,
    ) -> Result<Sample, String> {
        let mut fresh = |file_system, bytes| {
            self.backlog = None;
            Setup::start(side, other, file_system, bytes)
        };
        let roomy_bytes = VOLUME_BASE_BYTES + VOLUME * unit;
        let reader = match work {
            VolumeWork::Produce { partitions } => {
                return fresh(FileSystem::Ext4, roomy_bytes)?.produce_with_retention(partitions, unit);
            }
            VolumeWork::Moderate { has_trickle } => {
                return fresh(FileSystem::Ext4, roomy_bytes)?.produce_moderately(has_trickle, unit);
            }
            VolumeWork::Mix { bytes_per_second } => {
                return fresh(FileSystem::Ext4, roomy_bytes)?.produce_mix(bytes_per_second, unit);
            }
            VolumeWork::Delete(file_system) => {
                return fresh(file_system, roomy_bytes)?.delete_one_of_two(unit);
            }
            VolumeWork::Aged => return fresh(FileSystem::Ext4, freeing::AGED_VOLUME * unit)?.age(unit),
            VolumeWork::Bucket { nodes, has_wal } => return bucket::measure(nodes, has_wal, unit),
            VolumeWork::ReadAll => Reader::All,
            VolumeWork::ReadOnePartition => Reader::OnePartition,
            VolumeWork::ReadBesideProducer { bytes_per_second } => Reader::Beside { bytes_per_second },
        };
        let (mut setup, filled) = match self.backlog.take() {
            Some(running) if running.0.broker.side == side => running,
            _ => Setup::start(side, other, FileSystem::Ext4, roomy_bytes)?.fill(unit)?,
        };
        setup.cool_down()?;
        let sample = setup.read_backlog(reader, &filled)?;
        self.backlog = Some((setup, filled));
        Ok(sample)
    }
}

#[derive(Clone, Copy)]
enum Reader {
    All,
    OnePartition,
    Beside { bytes_per_second: u64 },
}

/// The fields are in the order in which they end.
struct Setup {
    broker: Broker,
    /// None if the volume cannot be throttled.
    device: Option<Device>,
}

impl Setup {
    fn start(side: Side, other: Option<&Path>, file_system: FileSystem, bytes: u64) -> Result<Setup, String> {
        let name = format!("volume-{side}");
        Device::remove_leftover(&brokers::folder(&name).join("data"));
        let node = brokers::node(side, other, &name)?;
        let device = Device::mount(&node.data(), bytes, file_system)
            .inspect_err(|why| {
                eprintln!("bench: the volume is not throttled, and only bytes are counted: {why}")
            })
            .ok();
        Ok(Setup { broker: Broker::start_node(side, node)?, device })
    }

    fn produce_with_retention(&self, partitions: u32, unit: u64) -> Result<Sample, String> {
        let retained = RETAINED * unit / u64::from(partitions);
        // Kafka deletes whole segments, and rejects smaller ones than a MiB.
        let segment = (retained / 2).clamp(1 << 20, 1 << 30);
        let config = format!("retention.bytes:{retained},segment.bytes:{segment}");
        self.broker.create(BUSY_TOPIC, partitions, &config)?;
        let mut clients = start_clients(&self.broker.address, BUSY_TOPIC, PRODUCED * unit, 0)?;
        self.count(|| {
            let sample = finished(&clients.ask("go", "done ", LIMIT)?)?;
            // The rewriting that the load has left behind is part of its cost.
            self.await_idle()?;
            Ok(sample)
        })
    }

    fn fill(self, unit: u64) -> Result<(Setup, Sample), String> {
        self.broker.create(BACKLOG_TOPIC, BACKLOG_PARTITIONS, "")?;
        self.broker.create(BUSY_TOPIC, 12, "")?;
        let line = start_clients(&self.broker.address, BACKLOG_TOPIC, BACKLOG * unit, 0)?
            .ask("go", "done ", LIMIT)?;
        Ok((self, finished(&line)?))
    }

    /// Empties the broker's own caches and the page cache.
    fn cool_down(&mut self) -> Result<(), String> {
        self.await_idle()?;
        self.broker.restart()?;
        self.await_idle()?;
        system::files_below(&self.broker.data()).iter().for_each(|path| system::evict_from_page_cache(path));
        Ok(())
    }

    fn read_backlog(&self, reader: Reader, filled: &Sample) -> Result<Sample, String> {
        let read = |partitions: u32, name: &str| {
            let records = filled.get(name).ok_or("the producer has not counted its records")?;
            let mut command = Command::new(programs::librdkafka("data/backlog"));
            command.args(["consume", &self.broker.address, BACKLOG_TOPIC]);
            command.args([partitions.to_string(), records.to_string()]);
            Sample::read(&process::output(&mut command, LIMIT)?)
        };
        match reader {
            Reader::All => self.count(|| read(BACKLOG_PARTITIONS, "records")),
            Reader::OnePartition => self.count(|| read(1, "in_first_partition")),
            // The device's traffic cannot be attributed to either client, so it is not counted.
            Reader::Beside { bytes_per_second } => {
                let mut clients =
                    start_clients(&self.broker.address, BUSY_TOPIC, i64::MAX as u64, bytes_per_second)?;
                clients.send("go")?;
                std::thread::sleep(HEAD_START);
                let mut sample = read(BACKLOG_PARTITIONS, "records")?;
                let producer = finished(&clients.ask("stop", "done ", LIMIT)?)?;
                sample.add("produce_p99", producer.get("p99").ok_or("the producer has no latencies")?);
                Ok(sample)
            }
        }
    }

    /// Adds the traffic and the broker's CPU time to the sample of `work`.
    fn count(&self, work: impl FnOnce() -> Result<Sample, String>) -> Result<Sample, String> {
        let traffic_before = self.traffic()?;
        let cpu_before = system::cpu_seconds(self.broker.id())?;
        let mut sample = work()?;
        self.traffic()?.add_since(traffic_before, &mut sample);
        sample.add("broker_cpu", system::cpu_seconds(self.broker.id())? - cpu_before);
        Ok(sample)
    }

    /// It includes the pages that the system has yet to write.
    fn traffic(&self) -> Result<Traffic, String> {
        rustix::fs::sync();
        match &self.device {
            Some(device) => Traffic::of_device(device),
            None => Traffic::of_process(self.broker.id()),
        }
    }

    /// Ottla begins to free and to erase 30 s after the cause.
    fn await_delayed_work(&self) -> Result<(), String> {
        std::thread::sleep(Duration::from_secs(35));
        self.await_idle()
    }

    fn await_idle(&self) -> Result<(), String> {
        for _ in 0..LIMIT.as_secs() / QUIET_TIME.as_secs() {
            let before = self.traffic()?;
            std::thread::sleep(QUIET_TIME);
            if self.traffic()?.bytes() - before.bytes() < system::MIB {
                return Ok(());
            }
        }
        Err("the broker keeps using its storage without a load".to_owned())
    }
}

/// `topics` are separated by commas, and get the records in turn.
fn start_clients(bootstrap: &str, topics: &str, bytes: u64, bytes_per_second: u64) -> Result<Worker, String> {
    start_java("Volume", &[bootstrap, topics, &bytes.to_string(), &bytes_per_second.to_string(), "1000"])
}

/// Starts a program of e2e/bench/data, and waits until it is ready.
fn start_java(name: &str, arguments: &[&str]) -> Result<Worker, String> {
    let mut java = programs::java(&kafka::fetch()?);
    // On a saturated volume, each of the mix's 13 producers fills its buffer of 32 MiB.
    java.arg("-Xmx1g");
    java.arg(process::root().join(format!("e2e/bench/data/{name}.java"))).args(arguments);
    let clients = Worker::start(&mut java)?;
    clients.receive("ready", Duration::from_secs(180))?;
    Ok(clients)
}

fn finished(line: &str) -> Result<Sample, String> {
    Sample::read(line.trim_start_matches("done "))
}
