//! The types of the table in `scenarios`. A scenario has cases, and each case is measured on several sides.

use crate::goal::Goal;
use crate::sides::Side;
use crate::work::{Background, Work};

/// Broker configuration under Kafka's names.
pub(crate) type Properties = &'static [(&'static str, &'static str)];

/// Measurements that run together and have one report.
pub(crate) struct Scenario {
    /// The argument of `cargo xtask bench`.
    pub(crate) name: &'static str,
    /// One line for `--list`.
    pub(crate) title: &'static str,
    /// What a reader must know of the method.
    pub(crate) method: &'static str,
    /// The length of a measurement, unless its work ends by itself.
    pub(crate) millis: u64,
    /// A round measures each case on each of its sides, and begins with another side than the round before.
    pub(crate) rounds: usize,
    /// Whether Ottla and kfake start anew for each measurement, so that background work does not affect the next one.
    pub(crate) has_fresh_brokers: bool,
    /// A producer ends early after this many bytes.
    pub(crate) max_bytes: u64,
    pub(crate) cases: Vec<Case>,
    pub(crate) goals: Vec<Goal>,
}

impl Scenario {
    /// Short measurements on brokers that run through the whole scenario.
    pub(crate) const SHORT: Scenario = Scenario {
        name: "",
        title: "",
        method: "",
        millis: 1000,
        rounds: 3,
        has_fresh_brokers: false,
        max_bytes: 1 << 30,
        cases: Vec::new(),
        goals: Vec::new(),
    };

    /// Longer measurements, each on a fresh broker.
    pub(crate) fn long() -> Scenario {
        Scenario { millis: 5000, has_fresh_brokers: true, max_bytes: u64::MAX, ..Scenario::SHORT }
    }
}

/// A piece of work, and the sides that it is measured on.
#[derive(Clone)]
pub(crate) struct Case {
    pub(crate) name: String,
    pub(crate) work: Work,
    pub(crate) sides: Vec<Side>,
    pub(crate) schedule: Schedule,
    /// The load runs this long before the clock starts.
    pub(crate) warm_millis: u64,
    /// Further configuration of a fresh Ottla.
    pub(crate) properties: Properties,
}

/// When a case runs.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(crate) enum Schedule {
    EveryRound,
    FirstRound,
    /// In every round, but on Apache Kafka only in every third.
    KafkaEveryThirdRound,
    /// Once before the rounds, to find a rate for later cases.
    Calibration {
        millis: u64,
    },
    /// Once before the rounds and without a result, so that Java's compiler has done its work.
    WarmUp {
        millis: u64,
    },
}

impl Case {
    pub(crate) fn new(name: impl Into<String>, work: Work, sides: &[Side]) -> Case {
        let warm_millis = match work {
            // The first request for each partition costs more.
            Work::Produce(load) if load.partitions >= 100 => 1000,
            Work::Sustained(_) | Work::ProduceAndRestart(_) => 1000,
            Work::During { background: Background::Backlog | Background::Rewrite, .. } => 500,
            _ => 300,
        };
        let schedule = Schedule::EveryRound;
        Case { name: name.into(), work, sides: sides.to_vec(), schedule, warm_millis, properties: &[] }
    }

    pub(crate) fn warm_up(work: Work, sides: &[Side], millis: u64) -> Case {
        Case { schedule: Schedule::WarmUp { millis }, ..Case::new("warm-up", work, sides) }
    }

    pub(crate) fn is_warm_up(&self) -> bool {
        matches!(self.schedule, Schedule::WarmUp { .. })
    }
}
