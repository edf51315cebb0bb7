//! Producers with raw frames: `ottla-bench produce`.

use super::{Trial, with_topic};
use crate::brokers::Broker;
use crate::figures::Sample;
use crate::programs;
use crate::work::Load;
use ottla_harness::process;
use std::time::Duration;

/// The longest time by which a load may exceed its length.
const LIMIT: Duration = Duration::from_secs(180);

pub(super) fn sustained(trial: Trial<'_>, load: Load) -> Result<Sample, String> {
    let retained = (4 << 30) / u64::from(load.producers);
    let segment = (retained / 2).min(1 << 30);
    trial.create_topic(load.producers, &format!("retention.bytes:{retained},segment.bytes:{segment}"))?;
    produce(trial, load, &["warm=1000"])
}

/// Gives Java's compiler some load before the first measurement on Apache Kafka.
pub(crate) fn warm_up(broker: &Broker) -> Result<(), String> {
    let parallel = |producers| Load { producers, ..Load::DEFAULT };
    let single_records = Load { batch: 1024, in_flight: 64, ..Load::DEFAULT };
    for load in [Load::DEFAULT, parallel(3), parallel(50), single_records] {
        with_topic(broker, 1500, |trial| {
            trial.create_topic(load.producers, "")?;
            // This topic has no retention, so the load ends early after 1 GiB.
            produce(trial, load, &["warm=0", "bytes=1073741824"])
        })?;
    }
    Ok(())
}

fn produce(trial: Trial<'_>, load: Load, further_words: &[&str]) -> Result<Sample, String> {
    let mut command = programs::load();
    command.arg("produce").args(further_words).args([
        format!("broker={}", trial.broker.address),
        format!("pid={}", trial.broker.id()),
        format!("millis={}", trial.millis),
        format!("topic={}", trial.topic),
        format!("batch={}", load.batch),
        format!("connections={}", load.producers),
        format!("inflight={}", load.in_flight),
        format!("partitions={}", load.producers),
    ]);
    Sample::read(&process::output(&mut command, LIMIT + Duration::from_millis(trial.millis))?)
}
