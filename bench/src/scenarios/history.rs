//! The cost of `ottla.history.ms` in speed and in space.

use crate::figures::{CPU_PER_GB, DISK_BY_PRODUCED, MEGABYTES};
use crate::goal::Goal;
use crate::scenario::{Case, Scenario};
use crate::sides::Side::{OttlaDisk, OttlaHistory};
use crate::work::{Load, Work};

pub(super) fn history() -> Scenario {
    let mut cases = Vec::new();
    let mut goals = Vec::new();
    for (name, load) in [
        ("1 MiB batches, 3 producers", Load::LARGE.times(3)),
        ("16 KiB batches, 50 producers", Load::DEFAULT.times(50)),
        ("1 KiB requests, one at a time", Load::SINGLE),
    ] {
        let case = Case::new(name, Work::ProduceAndMeasureDisk(load), &[OttlaDisk, OttlaHistory]);
        cases.push(Case { warm_millis: 0, ..case });
        goals.extend([
            Goal::new(MEGABYTES, name, OttlaHistory).by(OttlaDisk).at_least(0.9),
            Goal::new(CPU_PER_GB, name, OttlaHistory).by(OttlaDisk).at_most(1.1),
            Goal::new(DISK_BY_PRODUCED, name, OttlaHistory).by(OttlaDisk).at_most(2.1),
        ]);
    }
    Scenario {
        name: "history",
        title: "Speed and disk space with a history, against none",
        method: "The window is longer than a measurement, so the history keeps everything. A measurement ends early \
                 after 4 GiB. The disk space is that of all files when the broker has stopped writing.",
        millis: 10_000,
        max_bytes: 4 << 30,
        cases,
        goals,
        ..Scenario::long()
    }
}
