//! The types of the table in `scenarios`. A scenario has cases, and each case is measured on several sides.

use crate::sides::Side;
use crate::work::Work;

/// Measurements that run together and have one report.
pub(crate) struct Scenario {
    /// The argument of `cargo xtask bench`.
    pub(crate) name: &'static str,
    /// One line for `--list`.
    pub(crate) title: &'static str,
    /// What a reader must know of the method.
    pub(crate) method: &'static str,
    /// The length of a measurement; 0 if the work of each case ends by itself.
    pub(crate) millis: u64,
    /// A round measures each case on each of its sides, and begins with another side than the round before.
    pub(crate) rounds: usize,
    pub(crate) cases: Vec<Case>,
}

/// A piece of work, and the sides that it is measured on.
#[derive(Clone)]
pub(crate) struct Case {
    pub(crate) name: String,
    pub(crate) work: Work,
    pub(crate) sides: Vec<Side>,
    pub(crate) schedule: Schedule,
}

/// When a case runs.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(crate) enum Schedule {
    EveryRound,
    FirstRound,
    /// In every round, but on Apache Kafka only in every third.
    KafkaEveryThirdRound,
    /// Once before the rounds and without a result, so that Java's compiler has done its work.
    WarmUp {
        millis: u64,
    },
}

impl Case {
    pub(crate) fn new(name: impl Into<String>, work: Work, sides: &[Side]) -> Case {
        Case { name: name.into(), work, sides: sides.to_vec(), schedule: Schedule::EveryRound }
    }

    pub(crate) fn warm_up(work: Work, sides: &[Side], millis: u64) -> Case {
        Case { schedule: Schedule::WarmUp { millis }, ..Case::new("warm-up", work, sides) }
    }

    pub(crate) fn is_warm_up(&self) -> bool {
        matches!(self.schedule, Schedule::WarmUp { .. })
    }
}
