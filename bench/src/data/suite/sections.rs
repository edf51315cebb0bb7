//! The sections of `bench goals`, and the loads of each with the sides that they run on.

use super::tasks::{Background, Task};
use crate::data::cells::{self, LARGE, Load, PACED, REQUEST, Rate, Work, several};
use crate::data::sides::Side::{
    KafkaCache, KafkaFlush, Kfake, OttlaDisk, OttlaOs, Sink, SinkDiscard, SinkTransactions,
};
use crate::data::sides::{Properties, Side};
use clap::ValueEnum;

/// A group of measurements with its own part of the page.
#[derive(Clone, Copy, PartialEq, Eq, ValueEnum)]
pub(super) enum Section {
    /// Sustained produce of large batches.
    Large,
    /// Large batches, read from the disk.
    Readback,
    /// One request at a time, and transactions.
    Idle,
    /// The p99 at a tenth of Kafka's rate, alone and during background work.
    P99,
    /// Many partitions and many producers.
    Partitions,
    /// Fetch compared with Kafka.
    Consumers,
    /// `ottla produce` and `ottla consume` compared with kcat.
    Commands,
    /// Three plots of Ottla, Kafka and kfake.
    Plots,
}

impl Section {
    /// The name that `--only` takes.
    pub(super) fn name(self) -> String {
        self.to_possible_value().map_or(String::new(), |value| value.get_name().to_owned())
    }

    pub(super) fn title(self) -> &'static str {
        match self {
            Section::Large => "Large batches, sustained",
            Section::Readback => "Large batches, read from the disk",
            Section::Idle => "An idle log",
            Section::P99 => "The tail of the latency",
            Section::Partitions => "Many partitions and producers",
            Section::Consumers => "Consumers",
            Section::Commands => "Commands compared with kcat",
            Section::Plots => "Plots",
        }
    }

    /// Seconds of a measurement, and rounds.
    pub(super) fn default_durations(self) -> (u64, u64) {
        match self {
            Section::Large => (60, 1),
            Section::P99 => (20, 5),
            Section::Plots => (3, 1),
            _ => (5, 3),
        }
    }

    /// Whether a measurement ends after a time, and not after a number of bytes.
    pub(super) fn is_timed(self) -> bool {
        !matches!(self, Section::Readback | Section::Commands)
    }

    pub(super) fn scenarios(self) -> Vec<Scenario> {
        match self {
            Section::Large => large(),
            Section::Readback => {
                vec![Scenario::new("readback", "1 MiB batches of 3 producers", Task::Readback, &[OttlaDisk])]
            }
            Section::Idle => idle(),
            Section::P99 => p99(),
            Section::Partitions => partitions(),
            Section::Consumers => consumers(),
            Section::Commands => vec![Scenario::new("lines", "lines of 1 KiB", Task::Commands, &[OttlaDisk])],
            Section::Plots => plots(),
        }
    }
}

/// A load, and the sides that it runs on.
pub(super) struct Scenario {
    /// The name that `--cells` takes.
    pub(super) key: String,
    pub(super) name: String,
    pub(super) task: Task,
    pub(super) sides: Vec<Side>,
    /// Further configuration of Ottla.
    pub(super) properties: Properties<'static>,
    /// The load runs this long before the clock starts.
    pub(super) warm_millis: u64,
    /// A producer ends early after this many bytes.
    pub(super) most_bytes: u64,
    /// Whether Apache Kafka first runs the load once unmeasured.
    pub(super) warms_java: bool,
}

impl Scenario {
    fn new(key: &str, name: &str, task: Task, sides: &[Side]) -> Scenario {
        Scenario {
            key: key.to_owned(),
            name: name.to_owned(),
            task,
            sides: sides.to_vec(),
            properties: &[],
            warm_millis: 300,
            most_bytes: u64::MAX,
            warms_java: false,
        }
    }

    fn warmed(self, warm_millis: u64) -> Scenario {
        Scenario { warm_millis, ..self }
    }
}

fn counted(producers: u32) -> String {
    format!("{producers} producer{}", if producers == 1 { "" } else { "s" })
}

const ALL_FOUR: [Side; 4] = [Sink, OttlaDisk, OttlaOs, KafkaCache];
/// The key of the load with small batches in the section large.
pub(super) const SMALL_BATCHES: &str = "16k-50";

fn large() -> Vec<Scenario> {
    let mut all = Vec::new();
    for (key, size, batch) in [("1m", "1 MiB", 1 << 20), ("128k", "128 KiB", 128 << 10)] {
        for producers in [1, 3, 50] {
            let task = Task::Sustained(several(Load { batch, ..LARGE }, producers));
            let name = format!("{size} batches, {}", counted(producers));
            all.push(Scenario::new(&format!("{key}-{producers}"), &name, task, &ALL_FOUR));
        }
    }
    let small = Task::Sustained(several(Load::ONE, 50));
    all.push(Scenario::new(SMALL_BATCHES, "16 KiB batches, 50 producers", small, &[OttlaDisk]));
    all.into_iter().map(|scenario| scenario.warmed(1000)).collect()
}

fn idle() -> Vec<Scenario> {
    let transactions = |producers| {
        let (key, name) = (format!("txn-{producers}"), format!("transactions, {}", counted(producers)));
        Scenario::new(
            &key,
            &name,
            Task::Transactions { version: 2, producers },
            &[SinkTransactions, OttlaDisk],
        )
    };
    let unloaded = Task::Data(Work::Produce(REQUEST));
    vec![
        Scenario::new("unloaded", cells::UNLOADED, unloaded, &[Sink, OttlaDisk]),
        transactions(1),
        transactions(16),
    ]
}

/// The load of whose rate a tenth is taken.
pub(super) const FULL_SPEED: &str = "16 KiB batches, full speed";

/// The measurements of Apache Kafka from which these loads take their rates.
pub(super) fn calibrations(scenarios: &[Scenario]) -> Vec<Scenario> {
    let needed =
        |side: &Side| scenarios.iter().any(|one| one.task.has_relative_rate() && one.sides.contains(side));
    let calibration = |side| Scenario::new("", FULL_SPEED, Task::Data(Work::Produce(Load::ONE)), &[side]);
    [KafkaFlush, KafkaCache].into_iter().filter(needed).map(calibration).collect()
}

fn p99() -> Vec<Scenario> {
    let tenth = |side| Rate::PartOf { parts: 10, cell: FULL_SPEED, side };
    let alone = |side| Task::Data(Work::Paced { load: PACED, rate: tenth(side), consumers: 0 });
    let rate = tenth(KafkaCache);
    let during = |key, name, background, partitions| {
        Scenario::new(
            key,
            name,
            Task::During { load: Load { partitions, ..PACED }, rate, background },
            &ALL_FOUR,
        )
    };
    let backlog = Task::Data(Work::Backlog { load: PACED, rate });
    vec![
        Scenario::new("tenth-synced", cells::TENTH_SYNCED, alone(KafkaFlush), &[Sink, OttlaDisk, KafkaFlush]),
        Scenario::new("tenth-cached", cells::TENTH_CACHED, alone(KafkaCache), &[OttlaOs, KafkaCache]),
        Scenario::new("backlog", "while a backlog is read", backlog, &ALL_FOUR).warmed(500),
        Scenario {
            properties: &[("ottla.tail.max.batches", "2000")],
            ..during("rewrite", "while all is rewritten", Background::Rewrite, 100).warmed(500)
        },
        Scenario {
            properties: &[("ottla.snapshot.bytes", "4194304")],
            ..during("snapshots", "while snapshots are written", Background::Snapshots, 1)
        },
        during("compaction", "while a topic is compacted and deleted", Background::Compaction, 1),
    ]
}

fn partitions() -> Vec<Scenario> {
    let load = |partitions, active| Load { producers: 4, in_flight: 16, partitions, active, ..REQUEST };
    let one = |key, name, task| Scenario::new(key, name, task, &[OttlaOs]).warmed(1000);
    let fifty = Task::Sustained(several(Load::ONE, 50));
    vec![
        one("10", cells::FEW, Task::Restart(load(10, 10))),
        one("10000", cells::MANY, Task::Restart(load(10_000, 200))),
        one("100000", "1 KiB to 2,000 of 100,000 partitions", Task::Restart(load(100_000, 2000))),
        Scenario::new("producers", "16 KiB batches, 50 producers", fifty, &[OttlaOs, KafkaCache])
            .warmed(1000),
    ]
}

fn consumers() -> Vec<Scenario> {
    let one = |key, name, mebibytes: u64, consumers| {
        let task = Task::Data(Work::Fetch { preload: mebibytes << 20, cold: false, consumers });
        Scenario::new(key, name, task, &[OttlaDisk, KafkaCache, SinkDiscard])
    };
    vec![
        Scenario { warms_java: true, ..one("tail", cells::TAIL, 8, 1) },
        one("cached", cells::WARM, 256, 1).warmed(1000),
        one("shared", "100 consumers of one partition", 32, 100).warmed(1000),
    ]
}

/// The brokers of the plots.
pub(super) const PLOTTED: [Side; 4] = [OttlaDisk, OttlaOs, KafkaCache, Kfake];

fn plots() -> Vec<Scenario> {
    let batches = [1, 16, 128, 1024].map(|kibibytes: u32| {
        let task = Task::Data(Work::Produce(several(Load { batch: kibibytes << 10, ..Load::ONE }, 3)));
        Scenario::new(&format!("batch-{kibibytes}"), &format!("{kibibytes} KiB batches"), task, &PLOTTED)
    });
    let rates = [4, 16, 64, 256].map(|megabytes| {
        let work = Work::Paced { load: several(PACED, 3), rate: Rate::Megabytes(megabytes), consumers: 0 };
        Scenario::new(&format!("rate-{megabytes}"), &cells::rate_name(megabytes), Task::Data(work), &PLOTTED)
    });
    let transactions = [1, 4, 16].map(|producers| {
        let (key, name) =
            (format!("transactions-{producers}"), format!("transactions, {}", counted(producers)));
        let scenario = Scenario::new(&key, &name, Task::Transactions { version: 1, producers }, &PLOTTED);
        Scenario { warms_java: producers == 1, ..scenario }
    });
    // kfake keeps all records in memory.
    let limited = |scenario| Scenario { most_bytes: 4 << 30, ..scenario };
    batches.into_iter().chain(rates).chain(transactions).map(limited).collect()
}
