//! Producers of stock clients on a single broker: e2e/bench/cluster/Load.java and e2e/bench/data/perf.c.

use super::Trial;
use super::worker::Worker;
use crate::figures::Sample;
use crate::work::{IDEMPOTENCE, JavaLoad};
use crate::{programs, system};
use ottla_harness::launch::kafka;
use ottla_harness::process;
use std::process::Command;
use std::time::Duration;

const JAVA_PARTITIONS: u32 = 6;
/// The longest time by which a load may exceed its length.
const LIMIT: Duration = Duration::from_secs(120);
/// A new JVM runs the load for this long first, so that its compiler has done most of its work.
const JVM_WARM_UP_MILLIS: u64 = 5000;

/// Starts the Java program that runs each [`JavaLoad`].
pub(super) fn start_java() -> Result<Worker, String> {
    let mut java = programs::java(&kafka::fetch()?);
    Worker::start(java.arg(process::root().join("e2e/bench/cluster/Load.java")))
}

pub(super) fn java(trial: Trial<'_>, load: JavaLoad) -> Result<Sample, String> {
    trial.create_topic(JAVA_PARTITIONS, "")?;
    let mut worker = start_java()?;
    run_java(&mut worker, trial, load, JVM_WARM_UP_MILLIS)?;
    run_java(&mut worker, trial, load, trial.millis)
}

fn run_java(worker: &mut Worker, trial: Trial<'_>, load: JavaLoad, millis: u64) -> Result<Sample, String> {
    worker.ask(&load.request(&trial.broker.address, trial.topic, millis), "ready", LIMIT)?;
    let broker_before = trial.broker_cpu()?;
    let client_before = system::cpu_seconds(worker.guard.id())?;
    let line = worker.ask("go", "done ", LIMIT + Duration::from_millis(millis))?;
    let mut sample = Sample::read(line.trim_start_matches("done "))?;
    sample.add("broker_cpu", trial.broker_cpu()? - broker_before);
    sample.add("client_cpu", system::cpu_seconds(worker.guard.id())? - client_before);
    Ok(sample)
}

pub(super) fn librdkafka(trial: Trial<'_>, record_bytes: u32, partitions: u32) -> Result<Sample, String> {
    trial.create_topic(partitions, "")?;
    let before = trial.broker_cpu()?;
    let mut sample =
        run_librdkafka(&trial.broker.address, trial.topic, record_bytes, trial.millis, IDEMPOTENCE)?;
    sample.add("broker_cpu", trial.broker_cpu()? - before);
    Ok(sample)
}

/// Produces as fast as the responses allow. `settings` has the producer's `NAME=VALUE`, separated by spaces.
pub(super) fn run_librdkafka(
    bootstrap: &str,
    topic: &str,
    record_bytes: u32,
    millis: u64,
    settings: &str,
) -> Result<Sample, String> {
    let mut command = Command::new(programs::librdkafka("data/perf"));
    command.args([bootstrap, topic]);
    command.args([record_bytes.to_string(), millis.to_string()]).args(settings.split_whitespace());
    Sample::read(&process::output(&mut command, LIMIT + Duration::from_millis(millis))?)
}
