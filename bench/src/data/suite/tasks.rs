//! The kinds of measurements of `bench goals`. Each runs on one broker and returns one sample.

use super::commands;
use crate::data::Pace;
use crate::data::case::Case;
use crate::data::cells::{LARGE, Load, Rate, Work, several};
use crate::data::figures::{Figure, Figures, Sample};
use crate::data::measure::{finish, plain_file, plain_path, read_file, with_topic};
use crate::data::sides::Running;
use crate::{peers, restart, txn};
use std::sync::mpsc::{self, Receiver, RecvTimeoutError};
use std::time::{Duration, Instant};

/// What is measured.
pub(super) enum Task {
    /// A load of `bench data`.
    Data(Work),
    /// Produce at full speed while retention limits the size of the topic.
    Sustained(Load),
    /// Produce large batches, then read them from the disk, and scan a file of the same size.
    Readback,
    /// Produce at a rate during background work.
    During { load: Load, rate: Rate, background: Background },
    /// Produce, read the resident memory, and restart after `kill -9`.
    Restart(Load),
    /// Transactions of one record, with raw frames of this version of the transaction protocol.
    Transactions { version: u8, producers: u32 },
    /// `ottla produce`, `ottla consume` and kcat.
    Commands,
}

/// Work of a broker that competes with producers. Next to a sink, a thread does similar work on a file.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(super) enum Background {
    Rewrite,
    Snapshots,
    Compaction,
}

/// Bytes that retention keeps of a topic, over all its partitions.
const RETAINED_BYTES: u64 = 4 << 30;

impl Task {
    /// Whether its rate is a part of the rate of Apache Kafka.
    pub(super) fn has_relative_rate(&self) -> bool {
        matches!(
            self,
            Task::During { rate: Rate::PartOf { .. }, .. }
                | Task::Data(
                    Work::Paced { rate: Rate::PartOf { .. }, .. }
                        | Work::Backlog { rate: Rate::PartOf { .. }, .. }
                )
        )
    }

    /// `size_bytes` is the amount of data for tasks that do not end after a time.
    pub(super) fn run(
        &self,
        broker: &mut Running,
        pace: &Pace,
        earlier: &Figures,
        size_bytes: u64,
    ) -> Result<Sample, String> {
        match self {
            Task::Data(work) => with_topic(broker, pace, |case| case.work(work, earlier)),
            Task::Sustained(load) => with_topic(broker, pace, |case| sustained(case, load)),
            Task::Readback => with_topic(broker, pace, |case| readback(case, 2 * size_bytes)),
            Task::During { load, rate, background } => {
                with_topic(broker, pace, |case| during(case, (load, *rate), *background, earlier))
            }
            Task::Restart(load) => restarted(broker, pace, load),
            Task::Transactions { version, producers } => transactions(broker, pace, *version, *producers),
            Task::Commands => commands::compare(broker, size_bytes),
        }
    }
}

fn sustained(case: &Case<'_>, load: &Load) -> Result<Sample, String> {
    let retained = RETAINED_BYTES / u64::from(load.partitions);
    let config = format!("config=retention.bytes:{retained},segment.bytes:{}", (retained / 2).min(1 << 30));
    case.broker.create(&case.topic, load.partitions, &config)?;
    finish(&mut case.produce(load), case.pace)
}

fn readback(case: &Case<'_>, bytes: u64) -> Result<Sample, String> {
    let load = several(LARGE, 3);
    case.broker.create(&case.topic, load.partitions, "")?;
    let pace = Pace { millis: 120_000, warm: 0, sustained: 0, bytes };
    let case = Case { broker: case.broker, pace: &pace, topic: case.topic.clone() };
    let produced = finish(&mut case.produce(&load), &pace)?;
    case.broker.await_quiet()?;
    case.broker.forget_pages();
    let mut fetch = case.program("fetch");
    // The limits are the defaults of Kafka's consumer.
    fetch.args(["millis=0", "max=52428800", "each=1048576"]).arg(format!("partitions={}", load.partitions));
    let mut sample = finish(&mut fetch, &pace)?;
    if sample.get(Figure::Named("bytes")) < produced.get(Figure::Named("bytes")) {
        return Err("the consumer read fewer bytes than were produced".to_owned());
    }
    plain_file(bytes)?;
    let begun = Instant::now();
    restart::read_direct(&plain_path()).map_err(|e| format!("raw scan: {e}"))?;
    let scan = (bytes >> 20 << 20) as f64 / 1e6 / begun.elapsed().as_secs_f64();
    remove_plain_file()?;
    sample.set("scan", scan);
    sample.set("by_scan", sample.get(Figure::Megabytes).ok_or("the consumer reported no rate")? / scan);
    Ok(sample)
}

fn remove_plain_file() -> Result<(), String> {
    std::fs::remove_file(plain_path()).map_err(|e| format!("{}: {e}", plain_path().display()))
}

fn during(
    case: &Case<'_>,
    (load, rate): (&Load, Rate),
    background: Background,
    earlier: &Figures,
) -> Result<Sample, String> {
    let (broker, other) = (case.broker, format!("{}-background", case.topic));
    broker.create(&case.topic, load.partitions, "")?;
    if background == Background::Rewrite {
        // Half of the short tail: rewriting begins with the load, and not seconds later.
        let pace = Pace { millis: 60_000, warm: 0, sustained: 0, bytes: 1000 * u64::from(load.batch) };
        let filler = Case { broker, pace: &pace, topic: case.topic.clone() };
        finish(&mut filler.produce(&Load { in_flight: 5, ..*load }), &pace)?;
    }
    if background == Background::Snapshots && !broker.side.is_kafka() {
        broker.create(&other, 10_000, "")?;
    }
    if background == Background::Compaction {
        broker.create(&other, 1, "config=segment.bytes:8388608")?;
        broker.topic(&["do=fill", &format!("topic={other}")])?;
    }
    rustix::fs::sync();
    let bytes_per_second = rate.requests_per_second(load, earlier)? * f64::from(load.batch);
    let (running, stopped) = mpsc::channel::<()>();
    std::thread::scope(|scope| {
        let worker = scope.spawn(move || match background {
            Background::Compaction => compact(case, &other).map(Some),
            _ if !case.broker.side.is_sink() => Ok(None),
            Background::Rewrite => repeat_file_work(8 << 20, f64::from(8 << 20) / bytes_per_second, &stopped),
            Background::Snapshots => {
                repeat_file_work(1 << 20, f64::from(4 << 20) / bytes_per_second, &stopped)
            }
        });
        let sample = case.at_rate(load, rate, earlier);
        drop(running);
        let seconds = worker.join().unwrap_or_else(|_| Err("the background work panicked".to_owned()))?;
        let mut sample = sample?;
        if let Some(seconds) = seconds {
            sample.set("compaction", seconds);
        }
        Ok(sample)
    })
}

/// Compacts and deletes the topic once, when the measured time begins. Returns the seconds that this took.
fn compact(case: &Case<'_>, topic: &str) -> Result<f64, String> {
    std::thread::sleep(Duration::from_millis(case.pace.warm));
    let begun = Instant::now();
    if case.broker.side.is_sink() {
        // The size of the records that compaction keeps.
        file_work(56 << 20)?;
    }
    case.broker.topic(&["do=compact", &format!("topic={topic}")])?;
    case.broker.delete(topic)?;
    Ok(begun.elapsed().as_secs_f64())
}

/// Writes and syncs a file, reads it from the disk, and removes it.
fn file_work(bytes: u64) -> Result<(), String> {
    plain_file(bytes)?;
    read_file()?;
    remove_plain_file()
}

/// Does [`file_work`] once in each period, until the sender of `stopped` is dropped.
fn repeat_file_work(bytes: u64, period_seconds: f64, stopped: &Receiver<()>) -> Result<Option<f64>, String> {
    let mut next = Instant::now();
    loop {
        next += Duration::from_secs_f64(period_seconds);
        if stopped.recv_timeout(next.saturating_duration_since(Instant::now()))
            != Err(RecvTimeoutError::Timeout)
        {
            return Ok(None);
        }
        file_work(bytes)?;
    }
}

fn restarted(broker: &mut Running, pace: &Pace, load: &Load) -> Result<Sample, String> {
    let case = Case { broker, pace, topic: "partitions".to_owned() };
    case.broker.create(&case.topic, load.partitions, "")?;
    case.broker.await_quiet()?;
    let mut sample = finish(&mut case.produce(load), pace)?;
    sample.set("resident", peers::resident(broker.process)?);
    sample.set("restart", broker.restart()?.as_secs_f64() * 1e3);
    Ok(sample)
}

fn transactions(broker: &Running, pace: &Pace, version: u8, producers: u32) -> Result<Sample, String> {
    if !broker.side.is_sink() {
        txn::brokers::create_topics(&broker.address)?;
    }
    let rate = |millis| txn::raw_rate((&broker.address, broker.process), version, producers, millis);
    rate(pace.warm)?;
    Sample::read(&format!("seconds=1 requests={}", rate(pace.millis)?))
}
