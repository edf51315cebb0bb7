//! The goals of each section, with their values for one build of Ottla.

use super::sections::{SMALL_BATCHES, Scenario, Section};
use super::tasks::Task;
use crate::Spread;
use crate::data::cells;
use crate::data::figures::{Figure, Figures, P50, P99};
use crate::data::sides::Side::{
    self, KafkaCache, KafkaFlush, OtherDisk, OtherOs, OttlaDisk, OttlaOs, Sink, SinkTransactions,
};
use crate::goal::Bound::{self, AtLeast, AtMost};
use crate::goal::{self, Goal};

/// The rows of the section's table of goals. A goal without figures is "not measured".
pub(super) fn rows(section: Section, figures: &Figures) -> String {
    let goals = |synced, cached| -> Vec<Goal> {
        let of = |scenario: &Scenario| Evaluation { figures, scenario, synced, cached }.goals(section);
        section.scenarios().iter().flat_map(of).collect()
    };
    goal::comparison_rows(&goals(OttlaDisk, OttlaOs), &goals(OtherDisk, OtherOs))
}

/// What a goal compares, its bound, and its value.
type Criterion = (&'static str, Bound, Option<Spread>);

/// The figures of one load, and the two sides of the build that is evaluated.
struct Evaluation<'a> {
    figures: &'a Figures,
    scenario: &'a Scenario,
    synced: Side,
    cached: Side,
}

impl Evaluation<'_> {
    fn goals(&self, section: Section) -> Vec<Goal> {
        let own = |name| self.of(self.synced, Figure::Named(name));
        let (name, criteria) = match section {
            Section::Large => ("large", self.large()),
            Section::Readback => {
                ("readback", vec![("read from the disk / raw scan", AtLeast(0.8), own("by_scan"))])
            }
            Section::Idle => ("idle", self.idle()),
            Section::P99 => ("p99", self.p99()),
            Section::Partitions => ("partitions", self.partitions()),
            Section::Consumers => ("consumers", self.consumers()),
            Section::Commands => {
                let produce = ("time of `ottla produce` / kcat", AtMost(1.5), own("produce_by_kcat"));
                (
                    "commands",
                    vec![produce, ("time of `ottla consume` / kcat", AtMost(1.5), own("consume_by_kcat"))],
                )
            }
            Section::Plots => return Vec::new(),
        };
        let goal = |(what, bound, value)| Goal {
            name,
            what: format!("{}: {what}", self.scenario.name),
            bound,
            value,
        };
        criteria.into_iter().map(goal).collect()
    }

    fn of(&self, side: Side, figure: Figure) -> Option<Spread> {
        self.figures.of(&self.scenario.name, side, figure)
    }

    fn ratio(&self, side: Side, by: Side, figure: Figure) -> Option<Spread> {
        self.figures.ratio((&self.scenario.name, side), (&self.scenario.name, by), figure)
    }

    fn large(&self) -> Vec<Criterion> {
        let written = |most| {
            ("bytes written / bytes produced", AtMost(most), self.of(self.synced, Figure::WrittenPerByte))
        };
        if self.scenario.key == SMALL_BATCHES {
            return vec![written(2.1)];
        }
        let rate = |side, by| self.ratio(side, by, Figure::Megabytes);
        vec![
            ("synced / synced sink", AtLeast(0.75), rate(self.synced, Sink)),
            ("page cache / Kafka page cache", AtLeast(1.3), rate(self.cached, KafkaCache)),
            ("synced / Kafka page cache", AtLeast(1.0), rate(self.synced, KafkaCache)),
            ("page cache / synced", AtLeast(1.0), rate(self.cached, self.synced)),
            ("broker CPU, synced, s/GB", AtMost(0.6), self.of(self.synced, Figure::CpuPerGigabyte)),
            written(1.15),
        ]
    }

    fn idle(&self) -> Vec<Criterion> {
        if matches!(self.scenario.task, Task::Transactions { .. }) {
            return vec![(
                "rate / limit",
                AtLeast(0.85),
                self.ratio(self.synced, SinkTransactions, Figure::Requests),
            )];
        }
        vec![
            ("p50 / synced sink", AtMost(1.15), self.ratio(self.synced, Sink, P50)),
            ("p99 / synced sink", AtMost(2.0), self.ratio(self.synced, Sink, P99)),
        ]
    }

    fn p99(&self) -> Vec<Criterion> {
        let pooled = |side, by| {
            let p99 = |side| self.figures.pooled_p99(&self.scenario.name, side);
            let (_, least, most) = self.ratio(side, by, P99)?;
            Some((p99(side)? / p99(by)?, least, most))
        };
        let comparisons = [
            ("p99, synced / synced sink", 2.0, self.synced, Sink),
            ("p99, synced / Kafka flushed", 0.33, self.synced, KafkaFlush),
            ("p99, page cache / Kafka page cache", 0.33, self.cached, KafkaCache),
        ];
        let present = comparisons.into_iter().filter(|(.., by)| self.scenario.sides.contains(by));
        present.map(|(what, most, side, by)| (what, AtMost(most), pooled(side, by))).collect()
    }

    fn partitions(&self) -> Vec<Criterion> {
        let by_few = |least| {
            let ratio = self.figures.ratio(
                (&self.scenario.name, self.cached),
                (cells::FEW, self.cached),
                Figure::Requests,
            );
            ("rate / rate with 10, page cache", AtLeast(least), ratio)
        };
        match &self.scenario.task {
            Task::Restart(load) if load.partitions == 10_000 => vec![by_few(0.95)],
            Task::Restart(load) if load.partitions == 100_000 => {
                vec![
                    by_few(0.7),
                    ("resident memory, MiB", AtMost(1536.0), self.of(self.cached, Figure::Named("resident"))),
                ]
            }
            Task::Restart(_) => Vec::new(),
            _ => vec![(
                "page cache / Kafka page cache",
                AtLeast(2.0),
                self.ratio(self.cached, KafkaCache, Figure::Megabytes),
            )],
        }
    }

    fn consumers(&self) -> Vec<Criterion> {
        vec![
            ("rate / Kafka", AtLeast(2.0), self.ratio(self.synced, KafkaCache, Figure::Megabytes)),
            (
                "broker CPU per GB / Kafka",
                AtMost(0.5),
                self.ratio(self.synced, KafkaCache, Figure::CpuPerGigabyte),
            ),
        ]
    }
}
