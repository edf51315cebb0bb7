//! Measurements of consumers with raw frames.

use super::{Trial, plain_file};
use crate::figures::{MEGABYTES, Sample};
use crate::work::Load;

pub(super) fn preloaded(trial: Trial<'_>, bytes: u64, consumers: u32) -> Result<Sample, String> {
    trial.preload(bytes)?;
    let mut command = trial.program("fetch");
    command.arg(format!("connections={consumers}")).args(["shared=1", "max=1048576"]);
    trial.finish(&mut command)
}

pub(super) fn readback(trial: Trial<'_>) -> Result<Sample, String> {
    let bytes = 2 * trial.pace.data_bytes;
    let load = Load::LARGE.times(3);
    trial.create_topic(load.partitions, "")?;
    let produced = trial.fill(load, bytes)?;
    trial.broker.await_quiet()?;
    trial.broker.forget_pages();
    let mut fetch = trial.program("fetch");
    // The limits are the defaults of Kafka's consumer.
    fetch.args(["millis=0", "warm=0", "max=52428800", "each=1048576"]);
    let mut sample = trial.finish(fetch.arg(format!("partitions={}", load.partitions)))?;
    if sample.get("bytes") < produced.get("bytes") {
        return Err("the consumer read fewer bytes than were produced".to_owned());
    }
    plain_file::write(bytes)?;
    let scan = plain_file::scan()?;
    plain_file::remove()?;
    sample.add("scan", scan);
    sample.add("by_scan", MEGABYTES.of(&sample).ok_or("the consumer reported no rate")? / scan);
    Ok(sample)
}
