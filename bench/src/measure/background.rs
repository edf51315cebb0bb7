//! A producer at a fixed rate while the broker does other work. Next to a sink, a thread does similar work on a file.

use super::{Trial, plain_file};
use crate::figures::Sample;
use crate::work::{Background, Load};
use std::sync::mpsc::{self, Receiver, RecvTimeoutError, TryRecvError};
use std::time::{Duration, Instant};

const BACKLOG_BYTES: u64 = 256 << 20;

pub(super) fn during(trial: Trial<'_>, load: Load, background: Background) -> Result<Sample, String> {
    let topic = format!("{}-background", trial.topic);
    let other = Trial { topic: &topic, ..trial };
    trial.create_topic(load.partitions, "")?;
    prepare(trial, other, load, background)?;
    let bytes_per_second = trial.pace.requests_per_second * f64::from(load.batch);
    let seconds_for = move |bytes: u32| Duration::from_secs_f64(f64::from(bytes) / bytes_per_second);
    let (running, stopped) = mpsc::channel::<()>();
    let (sample, figure) = std::thread::scope(|scope| {
        let worker = scope.spawn(move || match background {
            Background::Backlog => drain(other, &stopped).map(|rate| Some(("drained", rate))),
            Background::Compaction => compact(other).map(|seconds| Some(("compaction", seconds))),
            _ if !other.broker.side.is_sink() => Ok(None),
            Background::Rewrite => repeat_file_work(8 << 20, seconds_for(8 << 20), &stopped).map(|()| None),
            Background::Snapshots => repeat_file_work(1 << 20, seconds_for(4 << 20), &stopped).map(|()| None),
        });
        let sample = trial.produce_at_rate(load);
        drop(running);
        (sample, worker.join().unwrap_or_else(|_| Err("the background work panicked".to_owned())))
    });
    let mut sample = sample?;
    if let Some((name, value)) = figure? {
        sample.add(name, value);
    }
    if background == Background::Backlog {
        trial.broker.delete(&topic)?;
    }
    Ok(sample)
}

/// `other` has the topic of the background work.
fn prepare(trial: Trial<'_>, other: Trial<'_>, load: Load, background: Background) -> Result<(), String> {
    let broker = trial.broker;
    match background {
        Background::Backlog if broker.side.is_sink() => plain_file::write(BACKLOG_BYTES)?,
        Background::Backlog => other.preload(BACKLOG_BYTES)?,
        // Half of the short tail, so that rewriting begins with the load and not seconds later.
        Background::Rewrite => drop(trial.fill(Load { in_flight: 5, ..load }, 1000 * u64::from(load.batch))?),
        Background::Snapshots if broker.side.is_kafka() => {}
        Background::Snapshots => broker.create(other.topic, 10_000, "")?,
        Background::Compaction => {
            broker.create(other.topic, 1, "segment.bytes:8388608")?;
            broker.administer("fill", other.topic, &[])?;
        }
    }
    rustix::fs::sync();
    if background == Background::Backlog {
        std::thread::sleep(Duration::from_millis(300));
    }
    Ok(())
}

/// Reads the topic from the disk repeatedly, until the sender of `stopped` is dropped. Returns MB/s.
fn drain(backlog: Trial<'_>, stopped: &Receiver<()>) -> Result<f64, String> {
    let mut bytes = 0.0;
    let mut seconds = 0.0;
    while stopped.try_recv() == Err(TryRecvError::Empty) {
        if backlog.broker.side.is_sink() {
            let begun = Instant::now();
            bytes += plain_file::read()? as f64;
            seconds += begun.elapsed().as_secs_f64();
        } else {
            backlog.broker.forget_pages();
            let sample =
                backlog.finish(backlog.program("fetch").args(["millis=0", "warm=0", "max=1048576"]))?;
            bytes += sample.get("bytes").unwrap_or_default();
            seconds += sample.get("seconds").unwrap_or_default();
        }
    }
    Ok(bytes / seconds / 1e6)
}

/// Compacts and deletes the topic once, when the measured time begins. Returns the seconds that this took.
fn compact(trial: Trial<'_>) -> Result<f64, String> {
    std::thread::sleep(Duration::from_millis(trial.pace.warm_millis));
    let begun = Instant::now();
    if trial.broker.side.is_sink() {
        // The size of the records that compaction keeps.
        file_work(56 << 20)?;
    }
    trial.broker.administer("compact", trial.topic, &[])?;
    trial.broker.delete(trial.topic)?;
    Ok(begun.elapsed().as_secs_f64())
}

/// Writes and syncs a file, reads it from the disk, and removes it.
fn file_work(bytes: u64) -> Result<(), String> {
    plain_file::write(bytes)?;
    plain_file::read()?;
    plain_file::remove()
}

/// Does [`file_work`] once in each period, until the sender of `stopped` is dropped.
fn repeat_file_work(bytes: u64, period: Duration, stopped: &Receiver<()>) -> Result<(), String> {
    let mut next = Instant::now() + period;
    while stopped.recv_timeout(next.saturating_duration_since(Instant::now()))
        == Err(RecvTimeoutError::Timeout)
    {
        file_work(bytes)?;
        next += period;
    }
    Ok(())
}
