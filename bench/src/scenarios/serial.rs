//! What limits a broker on many cores, measured on any number of them.

use crate::figures::SERIAL_SHARES;
use crate::goal::Goal;
use crate::scenario::{Case, Scenario};
use crate::sides::Side::OttlaMetrics;
use crate::work::{Load, Transactions, Work};

pub(super) fn share() -> Scenario {
    let transactions = Transactions { client: None, version: 2, producers: 16, records: 1 };
    let loads = [
        ("small produce", Work::Sustained(Load { in_flight: 5, ..Load::SINGLE }.times(50))),
        ("large produce", Work::Sustained(Load::LARGE.times(3))),
        ("transactions", Work::Transactions(transactions)),
        ("fetch", Work::Fetch { mebibytes: 32, consumers: 16 }),
    ];
    let goals =
        loads.map(|(name, _)| SERIAL_SHARES.map(|share| Goal::new(share, name, OttlaMetrics).at_most(0.1)));
    Scenario {
        name: "serial-share",
        title: "The share of the broker's CPU time under its lock and on each single thread",
        method: "Small produce is 50 producers of 1 KiB with five requests in flight, large produce 3 producers of \
                 1 MiB. Transactions have 16 producers, and 16 consumers fetch the same 32 MiB. A share is the growth \
                 of `ottla_serial_cpu_seconds_total` divided by that of `process_cpu_seconds_total`. A turn of the \
                 state machine counts for the lock and also for the thread that runs it.\n\n\
                 One divided by the largest share is a projection of the cores that a load can keep busy, not a \
                 measurement. It leaves out the disk, contention, and that groups grow with the load.",
        cases: loads.map(|(name, work)| Case::new(name, work, &[OttlaMetrics])).into(),
        goals: goals.concat(),
        ..Scenario::long()
    }
}
