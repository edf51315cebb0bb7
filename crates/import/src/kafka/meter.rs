//! Shows the progress with its rate and the remaining time: as a bar on a terminal, and else as lines for a log.

use super::fetcher::Chunk;
use super::source::PartitionPair;
use crate::output::{Output, ProgressBar};
use bytesize::ByteSize;
use jiff::SignedDuration;
use std::time::{Duration, Instant};

const LINE_INTERVAL: Duration = Duration::from_secs(5);

pub(super) struct Meter {
    output: Output,
    task: Option<Task>,
    has_begun: bool,
}

struct Task {
    verb: &'static str,
    /// Without it, the share of the offsets estimates the remaining time.
    total_bytes: Option<u64>,
    total_offsets: i64,
    bytes: u64,
    offsets: i64,
    begun: Instant,
    last_line: Instant,
    bar: Option<ProgressBar>,
}

impl Meter {
    pub(super) fn new(output: Output) -> Meter {
        Meter { output, task: None, has_begun: false }
    }

    pub(super) fn is_new(&self) -> bool {
        !self.has_begun
    }

    /// `sizes` has the bytes of each partition in the source.
    pub(super) fn begin_copy(&mut self, partitions: &[PartitionPair], sizes: Option<&[u64]>) {
        let missing = |pair: &PartitionPair| pair.source.end - pair.copy.end;
        let missing_bytes = |(pair, size): (&PartitionPair, &u64)| {
            (*size as f64 * missing(pair) as f64 / (pair.source.end - pair.source.start).max(1) as f64) as u64
        };
        let bytes = sizes.map(|sizes| partitions.iter().zip(sizes).map(missing_bytes).sum());
        self.begin("copying", partitions.iter().map(missing).sum(), bytes);
    }

    pub(super) fn begin(&mut self, verb: &'static str, total_offsets: i64, total_bytes: Option<u64>) {
        let bar = total_bytes.and_then(|total| (self.output.bar)(verb, total));
        let begun = Instant::now();
        self.task = Some(Task {
            verb,
            total_bytes,
            total_offsets,
            bytes: 0,
            offsets: 0,
            begun,
            last_line: begun,
            bar,
        });
        self.has_begun = true;
    }

    pub(super) fn advance(&mut self, chunk: &Chunk) {
        let Some(task) = &mut self.task else { return };
        task.bytes += chunk.bytes();
        task.offsets += chunk.offsets.end - chunk.offsets.start;
        if let Some(bar) = &task.bar {
            bar(chunk.bytes());
        } else if task.last_line.elapsed() >= LINE_INTERVAL {
            task.last_line = Instant::now();
            (self.output.say)(&task.line(task.begun.elapsed()));
        }
    }

    pub(super) fn end(&mut self) {
        self.task = None;
    }
}

impl Task {
    fn line(&self, elapsed: Duration) -> String {
        // The size on the source's disks leaves out remote storage.
        let share = match self.total_bytes.filter(|total| *total > self.bytes) {
            Some(total) => self.bytes as f64 / total as f64,
            None => (self.offsets as f64 / self.total_offsets.max(1) as f64).min(1.0),
        };
        let rate = ByteSize((self.bytes as f64 / elapsed.as_secs_f64()) as u64);
        let remaining = SignedDuration::from_secs((elapsed.as_secs_f64() * (1.0 - share) / share) as i64);
        format!(
            "{}: {}, {:.0} %, {rate}/s, {remaining:#} remaining",
            self.verb,
            ByteSize(self.bytes),
            share * 100.0
        )
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_remaining_time_follows_from_the_bytes_or_else_from_the_offsets() {
        let line = |total_bytes| {
            let mut meter = Meter::new(Output { say: |_| {}, bar: |_, _| None });
            meter.begin("copying", 1000, total_bytes);
            Task { bytes: 60 << 20, offsets: 500, ..meter.task.unwrap() }.line(Duration::from_secs(30))
        };
        assert_eq!(line(Some(240 << 20)), "copying: 60.0 MiB, 25 %, 2.0 MiB/s, 1m 30s remaining");
        assert_eq!(line(None), "copying: 60.0 MiB, 50 %, 2.0 MiB/s, 30s remaining");
    }
}
