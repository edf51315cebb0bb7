//! Many clients on three nodes.

use crate::scenario::{Case, Scenario};
use crate::sides::Side;
use crate::work::{Fleet, FleetLoad, Work};

pub(super) fn fleet() -> Scenario {
    let case =
        |name, load, open_files| Case::new(name, Work::Fleet(Fleet { load, open_files }), &[Side::Bucket]);
    Scenario {
        name: "fleet",
        title: "Thousands of consumers and producers on three nodes",
        method: "The nodes have their default settings, and 20,000 file descriptors unless a case names a low limit. \
                 Groups have four members with one partition each. One group in twenty uses franz-go with its \
                 defaults, and the others send raw frames at the Java client's intervals. Once all hold their \
                 partitions, the leader is killed, and each member must read and commit a new record. At most 2 % of \
                 the groups may rebalance. The producers of a wave connect to the replicas at once, and ask for \
                 Metadata and a producer id without retrying. None may fail while descriptors are free, no replica may \
                 leave, and the leader must still accept clients afterwards.",
        millis: 0,
        rounds: 1,
        cases: vec![
            case("low file limit of 2,048: 800 consumers", FleetLoad::Groups(200), 2048),
            case("low file limit of 512: a wave of 700 producers", FleetLoad::Wave(700), 512),
            case("a wave of 5,000 producers", FleetLoad::Wave(5000), 20_000),
            case("10,000 consumers", FleetLoad::Groups(2500), 20_000),
        ],
    }
}
