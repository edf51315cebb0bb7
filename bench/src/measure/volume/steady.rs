//! Loads at a fixed rate, which leave the volume time for everything that follows from them.

use super::{BUSY_TOPIC, LIMIT, Setup, finished, start_clients, start_java};
use crate::figures::Sample;
use crate::measure::{self, transactions::TransactionClient, worker::Worker};
use crate::programs;
use crate::work::{JavaLoad, Work};
use std::process::Command;
use std::time::Duration;

const MODERATE_BYTES_PER_SECOND: u64 = 20_000_000;
/// In multiples of `--megabytes`. Nothing expires meanwhile, so no segment is reused.
const MODERATE_LOAD: u64 = 2;
const TRICKLE_TOPIC: &str = "trickle";
const MIX_TOPICS: u32 = 25;
/// The mix is timed in the periods that this rate needs for `--megabytes`. One of them is the warm-up.
const MIX_BYTES_PER_SECOND: u64 = 12_000_000;
const MIX_PERIODS: u32 = 4;
const SMALL_COMMIT_MILLIS: u64 = 5000;

impl Setup {
    pub(super) fn produce_moderately(&self, has_trickle: bool, unit: u64) -> Result<Sample, String> {
        let address = &self.broker.address;
        self.broker.create(BUSY_TOPIC, 12, "")?;
        self.broker.create(TRICKLE_TOPIC, 12, "")?;
        let endless = i64::MAX.to_string();
        let start_trickle = || start_java("Volume", &[address, TRICKLE_TOPIC, &endless, "100000", "100"]);
        let mut trickle = has_trickle.then(start_trickle).transpose()?;
        let mut clients =
            start_clients(address, BUSY_TOPIC, MODERATE_LOAD * unit, MODERATE_BYTES_PER_SECOND)?;
        trickle.iter_mut().try_for_each(|trickle| trickle.send("go"))?;
        let mut sample = self.count(|| {
            let sample = finished(&clients.ask("go", "done ", LIMIT)?)?;
            trickle.iter_mut().try_for_each(|trickle| trickle.ask("stop", "done ", LIMIT).map(drop))?;
            self.await_delayed_work()?;
            Ok(sample)
        })?;
        self.broker.create("neighbour", 12, "")?;
        let mut neighbour = start_clients(address, "neighbour", i64::MAX as u64, MODERATE_BYTES_PER_SECOND)?;
        neighbour.send("go")?;
        self.time_small_commits(&mut sample)?;
        Ok(sample)
    }

    pub(super) fn produce_mix(mut self, bytes_per_second: u64, unit: u64) -> Result<Sample, String> {
        // Each check of retention can start an erasure pass, whose cost is part of the steady state.
        self.broker.restart_with_default_cleanup()?;
        // A higher rate writes the same number of bytes.
        let period = Duration::from_millis(1000 * unit / bytes_per_second.max(MIX_BYTES_PER_SECOND));
        let mut java = vec![self.broker.address.clone()];
        let mut librdkafka = Command::new(programs::librdkafka("data/mix"));
        librdkafka.arg(&self.broker.address);
        let weights: f64 = (1..=MIX_TOPICS).map(|rank| 1.0 / f64::from(rank)).sum();
        for rank in 1..=MIX_TOPICS {
            let topic = MixTopic::new(rank, period);
            self.broker.create(&topic.name, 12, &topic.config)?;
            let records_per_second = bytes_per_second as f64 / 1000.0 / weights / f64::from(rank);
            let producer = [topic.name, format!("{records_per_second:.1}"), topic.features];
            if rank % 2 == 1 {
                java.extend(producer);
            } else {
                librdkafka.args(producer);
            }
        }
        let mut java = start_java("Mix", &Vec::from_iter(java.iter().map(String::as_str)))?;
        let mut librdkafka = Worker::start(&mut librdkafka)?;
        let mut run =
            |duration: Duration| finished(&java.ask(&duration.as_millis().to_string(), "done ", LIMIT)?);
        run(period.max(Duration::from_secs(30)))?;
        let mut sample = self.count(|| run(period * MIX_PERIODS))?;
        self.time_small_commits(&mut sample)?;
        if librdkafka.guard.child().try_wait().is_ok_and(|status| status.is_some()) {
            return Err("a producer of librdkafka has failed".to_owned());
        }
        Ok(sample)
    }

    fn time_small_commits(&self, sample: &mut Sample) -> Result<(), String> {
        let work = Work::Java(JavaLoad { settings: "linger.ms=0", ..JavaLoad::ACKNOWLEDGE });
        let small = measure::run(work, &self.broker, SMALL_COMMIT_MILLIS, &mut TransactionClient::default())?;
        for name in ["p50", "p99"] {
            sample.add(&format!("small_{name}"), small.get(name).ok_or("the producer has no latencies")?);
        }
        Ok(())
    }
}

struct MixTopic {
    name: String,
    config: String,
    /// What its producer uses, as the words that both programs know.
    features: String,
}

impl MixTopic {
    /// `rank` is 1 for the busiest topic. Odd ones have a Java producer.
    fn new(rank: u32, period: Duration) -> MixTopic {
        // The long retention outlasts the run, so that its runs are merged. The short one ends in the warm-up.
        let retention = if rank % 4 < 2 { 100 * period } else { period * 3 / 4 }.as_millis();
        let segment = period.as_millis();
        let config = match rank {
            10 => format!("cleanup.policy:compact,segment.ms:{segment}"),
            _ if retention > segment => format!("retention.ms:{retention}"),
            // Kafka deletes only whole segments.
            _ => format!("retention.ms:{retention},segment.ms:{}", segment / 4),
        };
        let features = [
            ("lz4", rank % 8 >= 4),
            ("keys", !rank.is_multiple_of(3)),
            ("transactions", rank == 5 || rank == 7),
        ];
        let used = features.iter().filter(|(_, is_used)| *is_used).map(|(word, _)| *word);
        MixTopic { name: format!("mix-{rank}"), config, features: Vec::from_iter(used).join("+") }
    }
}
