//! Measurements of producers with raw frames.

use super::{Pace, Trial, probe};
use crate::brokers::Broker;
use crate::figures::Sample;
use crate::system::{self, MIB};
use crate::work::Load;

pub(super) fn full_speed(trial: Trial<'_>, load: Load) -> Result<Sample, String> {
    trial.create_topic(load.partitions, "")?;
    trial.produce(load)
}

pub(super) fn sustained(trial: Trial<'_>, load: Load) -> Result<Sample, String> {
    let retained = (4 << 30) / u64::from(load.partitions);
    let segment = (retained / 2).min(1 << 30);
    trial.create_topic(load.partitions, &format!("retention.bytes:{retained},segment.bytes:{segment}"))?;
    trial.produce(load)
}

pub(super) fn and_restart(broker: &mut Broker, pace: Pace, load: Load) -> Result<Sample, String> {
    let topic = "partitions";
    broker.create(topic, load.partitions, "")?;
    broker.await_quiet()?;
    let mut sample = Trial { broker, pace, topic }.produce(load)?;
    sample.add("resident", system::resident_mebibytes(broker.id())?);
    let (address, begun) = broker.restart()?;
    probe::first_answer(address)?;
    sample.add("start", begun.elapsed().as_secs_f64() * 1e3);
    Ok(sample)
}

pub(super) fn and_measure_disk(trial: Trial<'_>, load: Load) -> Result<Sample, String> {
    let mut sample = full_speed(trial, load)?;
    trial.broker.await_quiet()?;
    sample.add("disk_bytes", trial.broker.disk_bytes() as f64);
    Ok(sample)
}

pub(super) fn paced(trial: Trial<'_>, load: Load) -> Result<Sample, String> {
    trial.create_topic(load.partitions, "")?;
    trial.produce_at_rate(load)
}

pub(super) fn with_retention(trial: Trial<'_>) -> Result<Sample, String> {
    trial.create_topic(1, "retention.bytes:67108864,segment.bytes:16777216")?;
    let mut sample = trial.finish(trial.producer(Load { in_flight: 100, ..Load::LARGE }).arg("rate=50"))?;
    sample.add("disk", trial.broker.disk_bytes() as f64 / MIB);
    Ok(sample)
}

pub(super) fn end_to_end(trial: Trial<'_>) -> Result<Sample, String> {
    trial.create_topic(1, "")?;
    trial.finish(&mut trial.program("single"))
}
