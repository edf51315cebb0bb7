//! Thirty days of mixed traffic. The large cases need an optimized build, and have a step each in `.ci/nightly`.

use crate::maintenance::host::{BUCKET, DAY, DISK, Host, MIB, MINUTE, at};
use ottla_core::maintenance::{JobKind, MAX_JOB_PARTS, MAX_JOB_REQUESTS, Storage};
use ottla_types::SplitMix64;

const GIB: u64 = 1 << 30;
const TIB: u64 = 1 << 40;
const DAYS: i64 = 30;
const RECONNECT_MS: i64 = 2000;
/// The host spaces routine snapshots so that they take at most this share of the log's bytes.
/// The model charges all of it.
const SNAPSHOT_SHARE: f64 = 0.05;

struct Topic {
    /// Its share of the bytes and of the partitions, in percent.
    share: u64,
    /// About how many days of its traffic it holds at the end.
    days: u64,
    configs: &'static [(&'static str, &'static str)],
}

/// Clients purge the last topic of each mix.
const MIXED: &[Topic] = &[
    Topic { share: 30, days: 30, configs: &[("retention.ms", "-1")] },
    Topic { share: 25, days: 7, configs: &[] },
    // These two share the runs of each flush with the one above.
    Topic { share: 15, days: 10, configs: &[("retention.ms", "864000000")] },
    Topic { share: 15, days: 7, configs: &[("segment.ms", "3600000")] },
    Topic { share: 9, days: 1, configs: &[("retention.ms", "86400000")] },
    Topic { share: 5, days: 0, configs: &[("cleanup.policy", "compact"), ("segment.ms", "86400000")] },
    // Until its first purge, it shares runs with the largest topic.
    Topic { share: 1, days: 0, configs: &[("retention.ms", "-1")] },
];

const MOSTLY_ONE_RETENTION: &[Topic] = &[
    Topic { share: 90, days: 7, configs: &[] },
    Topic { share: 4, days: 30, configs: &[("retention.ms", "-1")] },
    Topic { share: 3, days: 1, configs: &[("retention.ms", "86400000")] },
    Topic { share: 2, days: 0, configs: &[("cleanup.policy", "compact"), ("segment.ms", "86400000")] },
    Topic { share: 1, days: 0, configs: &[("retention.ms", "-1")] },
];

/// What a month has cost.
struct Cost {
    /// All reads and writes, per byte produced.
    device_bytes: f64,
    index_bytes: usize,
    snapshot_bytes: usize,
}

#[derive(Clone, Copy)]
struct Case {
    storage: Storage,
    topics: &'static [Topic],
    adopts: bool,
    /// After a whole month. It determines the rate of the traffic.
    retained_bytes: u64,
    days: i64,
    partitions: u64,
    batch_bytes: u64,
    /// In milliseconds. A pass has a fixed cost, which would outweigh the traffic of the small case.
    erasure_interval: i64,
}

impl Case {
    /// About how much the topics hold after so many days, in percent of one day's traffic.
    fn retained_share(&self, days: i64) -> u64 {
        self.topics.iter().map(|topic| topic.share * topic.days.min(days as u64)).sum()
    }

    fn partitions_of(&self, topic: &Topic) -> u64 {
        self.partitions * topic.share / 100
    }

    /// Returns the highest level of the tail, in thousandths.
    fn simulate(&self, host: &mut Host) -> u64 {
        for (number, topic) in (1..).zip(self.topics) {
            host.create(number, self.partitions_of(topic) as i32, topic.configs);
        }
        let bytes_per_day = self.retained_bytes * 100 / self.retained_share(DAYS);
        let step = ((32 * MIB * DAY as u64 / bytes_per_day) as i64).min(15 * MINUTE);
        let mut batches = vec![0; self.topics.len()];
        let mut highest_fill = 0;
        for elapsed in (step..=self.days * DAY).step_by(step as usize) {
            let percent = (bytes_per_day as f64 * elapsed as f64 / DAY as f64 / 100.0) as u64;
            let mut arrivals = Vec::new();
            for ((number, topic), sent) in (1..).zip(self.topics).zip(&mut batches) {
                while *sent < percent * topic.share / self.batch_bytes {
                    arrivals.push(at(number, (*sent % self.partitions_of(topic)) as i32));
                    *sent += 1;
                }
            }
            // Interleaved topics are the worst case for holes.
            while !arrivals.is_empty() {
                let next = SplitMix64::mix(host.produced_bytes) as usize % arrivals.len();
                host.produce(arrivals.swap_remove(next), self.batch_bytes);
            }
            highest_fill = highest_fill.max(host.tail_fill());
            let is_due = |interval: i64| elapsed % interval < step;
            if is_due(MINUTE / 2) {
                for partition in 0..self.partitions_of(self.topics.last().unwrap()) {
                    host.purge(at(self.topics.len() as u8, partition as i32), 1);
                }
            }
            if is_due(self.erasure_interval) {
                host.erase();
            }
            if is_due(DAY) {
                println!("day {}: {} runs", elapsed / DAY, host.store.files.len());
            }
            if is_due(7 * DAY) {
                host.restart();
                // A restart loses the running flush, and producers have to reconnect. Without this pause they would
                // fill the tail for the time of two flushes.
                host.pass(RECONNECT_MS);
            }
            host.pass(step);
            host.holes.clear();
        }
        highest_fill
    }

    fn check(&self) -> Cost {
        let new_host = if self.adopts { Host::adopting } else { Host::new };
        let mut host = new_host(self.storage, &[("log.cleaner.backoff.ms", "600000")]);
        let highest_fill = self.simulate(&mut host);
        let per_byte = |bytes: u64| bytes as f64 / host.produced_bytes as f64;
        let [flush, merge, compaction, reclaim, erasure] =
            JobKind::ALL.map(|kind| per_byte(host.written(kind)));
        let erasure = erasure + per_byte(host.pass_bytes);
        let written = per_byte(host.log_bytes) * (1.0 + SNAPSHOT_SHARE) + flush + merge + reclaim + erasure;
        let segments = &host.store.segments;
        let written = written + per_byte(segments.written_bytes);
        let counted = JobKind::ALL.into_iter().filter(|kind| *kind != JobKind::Compaction);
        let read = per_byte(counted.map(|kind| host.read(kind)).sum::<u64>() + segments.read_bytes);
        let device_bytes = written + read + compaction + per_byte(host.read(JobKind::Compaction));
        let flush_read = per_byte(host.read(JobKind::Flush));
        let retained: u64 = host.shard.partitions().iter().map(|(_, partition)| partition.bytes()).sum();
        let stored: u64 = host.store.files.keys().map(|run| host.store.size(*run).end).sum();
        let adopted = || host.shard.partitions().adopted_segments();
        let stored = stored + adopted().map(|segment| segments.stored_bytes(segment)).sum::<u64>();
        let cost = Cost {
            device_bytes,
            index_bytes: host.shard.state_bytes().partitions,
            snapshot_bytes: snapshot_bytes(&host),
        };
        let debt = |kind| host.planner.debt_bytes(host.now, &host.shard, &host.conditions, kind);
        let debt: u64 = JobKind::ALL.into_iter().map(debt).sum();
        let job = host.largest_job;
        println!(
            "{}, {:.2} TiB retained, {} partitions, batches of {} KiB: {written:.2} bytes written per byte (merges {merge:.2}, \
             reclaiming {reclaim:.3}, erasure {erasure:.3}), compaction {compaction:.2}; \
             {read:.2} bytes read per byte (flushes {flush_read:.2}); {device_bytes:.2} in all; \
             largest job {} MiB, {} requests; \
             {} runs, {} adopted segments, {} parts, index {:.1} MiB, snapshot {:.1} MiB; tail at most {} % full",
            if self.storage.has_bucket { "bucket" } else { "disk" },
            retained as f64 / TIB as f64,
            self.partitions,
            self.batch_bytes >> 10,
            job.bytes / MIB,
            job.requests,
            host.store.files.len(),
            adopted().count(),
            host.parts(),
            cost.index_bytes as f64 / MIB as f64,
            cost.snapshot_bytes as f64 / MIB as f64,
            highest_fill / 10,
        );
        let expected = self.retained_bytes * self.retained_share(self.days) / self.retained_share(DAYS);
        assert!((expected..expected * 5 / 4).contains(&retained), "{retained} bytes retained");
        assert!(stored < retained * 5 / 4, "{stored} bytes stored");
        assert!(written <= 4.0 && (merge > 0.0 || !self.storage.has_bucket) && compaction > 0.0);
        assert!(flush_read < 1.02, "flushes read {flush_read} bytes per byte");
        assert!(job.bytes <= GIB && job.parts <= MAX_JOB_PARTS && job.requests <= MAX_JOB_REQUESTS);
        assert!(highest_fill < 1000, "producers would have waited");
        assert!(debt < retained / 10, "{debt} bytes of debt");
        cost
    }

    /// Returns the device bytes per byte with adoption, and when every batch is copied.
    fn compare_with_copying(&self) -> (f64, f64) {
        let [adopting, copying] = std::thread::scope(|scope| {
            let cases = [true, false].map(|adopts| scope.spawn(move || Case { adopts, ..*self }.check()));
            cases.map(|case| case.join().unwrap())
        });
        assert!(
            adopting.index_bytes <= copying.index_bytes && adopting.snapshot_bytes <= copying.snapshot_bytes
        );
        (adopting.device_bytes, copying.device_bytes)
    }
}

fn snapshot_bytes(host: &Host) -> usize {
    let mut buffer = Vec::new();
    let size = |row| {
        buffer.clear();
        ottla_disk_format::record::encode(&row, &mut buffer);
        buffer.len()
    };
    host.shard.snapshot().into_iter().map(size).sum()
}

#[test]
fn a_small_month_stays_within_all_limits() {
    // The disk copies the mixed topics, and adopts the others.
    for (storage, topics, limit) in
        [(DISK, MOSTLY_ONE_RETENTION, 2.0), (DISK, MIXED, 4.0), (BUCKET, MIXED, 7.0)]
    {
        let cost = Case {
            storage,
            topics,
            adopts: true,
            retained_bytes: 16 * GIB,
            days: DAYS,
            partitions: 100,
            batch_bytes: 256 << 10,
            erasure_interval: DAY / 2,
        }
        .check();
        assert!(cost.device_bytes < limit);
    }
}

/// Each large case is a test of its own, so that they run in parallel. Producers send larger batches at higher rates.
macro_rules! large_cases {
    ($($name:ident: $storage:expr, $tebibytes:expr, $partitions:expr, $batch_bytes:expr;)*) => {$(
        #[test]
        #[ignore = "needs an optimized build"]
        fn $name() {
            let case = Case {
                storage: $storage,
                topics: MIXED,
                adopts: true,
                retained_bytes: $tebibytes * TIB,
                days: DAYS,
                partitions: $partitions,
                batch_bytes: $batch_bytes,
                erasure_interval: 15 * MINUTE,
            };
            case.check();
        }
    )*};
}

large_cases! {
    disk_with_1_tib_in_100_partitions: DISK, 1, 100, 64 << 10;
    disk_with_1_tib_in_10000_partitions: DISK, 1, 10_000, 64 << 10;
    bucket_with_1_tib_in_100_partitions: BUCKET, 1, 100, 64 << 10;
    bucket_with_1_tib_in_10000_partitions: BUCKET, 1, 10_000, 64 << 10;
    bucket_with_10_tib_in_100_partitions: BUCKET, 10, 100, 256 << 10;
    bucket_with_10_tib_in_10000_partitions: BUCKET, 10, 10_000, 256 << 10;
    bucket_with_100_tib_in_100_partitions: BUCKET, 100, 100, MIB;
    // This one takes well over an hour, so `.ci/nightly` runs only its first days.
    bucket_with_100_tib_in_10000_partitions: BUCKET, 100, 10_000, MIB;
}

#[test]
#[ignore = "needs an optimized build"]
fn first_days_of_the_largest_case() {
    let case = Case {
        storage: BUCKET,
        topics: MIXED,
        adopts: true,
        retained_bytes: 100 * TIB,
        days: 3,
        partitions: 10_000,
        batch_bytes: MIB,
        erasure_interval: 15 * MINUTE,
    };
    case.check();
}

/// The default batches of the Java producer.
const ORDINARY: Case = Case {
    storage: DISK,
    topics: MIXED,
    adopts: true,
    retained_bytes: TIB,
    days: DAYS,
    partitions: 100,
    batch_bytes: 16 << 10,
    erasure_interval: 15 * MINUTE,
};

#[test]
#[ignore = "needs an optimized build"]
fn ordinary_batches_with_one_retention() {
    let (adopting, _) = Case { topics: MOSTLY_ONE_RETENTION, ..ORDINARY }.compare_with_copying();
    // The tenth with other retentions is copied, which takes a read and a write.
    assert!(adopting < 1.7);
}

/// These batches would not die together, so they are copied. Trying to adopt them must cost next to nothing.
#[test]
#[ignore = "needs an optimized build"]
fn ordinary_batches_with_mixed_retention() {
    let (adopting, copying) = ORDINARY.compare_with_copying();
    assert!(adopting <= copying * 1.05);
}

/// These partitions are too quiet to be adopted.
#[test]
#[ignore = "needs an optimized build"]
fn ordinary_batches_in_10000_partitions() {
    Case { partitions: 10_000, ..ORDINARY }.check();
}
