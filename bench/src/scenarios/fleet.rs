//! Many clients on three nodes.

use crate::scenario::{Case, Scenario};
use crate::sides::Side;
use crate::work::{Fleet, FleetLoad, Traffic, Work};

pub(super) fn fleet() -> Scenario {
    let case =
        |name, load, open_files| Case::new(name, Work::Fleet(Fleet { load, open_files }), &[Side::Bucket]);
    let with_wal = |nodes| {
        let traffic = Traffic { nodes, has_zones: false, write_path: "auto", max_batch_bytes: 16 << 10 };
        Case::new(
            format!("traffic of 16 KiB batches on {}", super::counted(nodes as u32, "node")),
            Work::Traffic(traffic),
            &[Side::Wal],
        )
    };
    let in_zones = |write_path| {
        let traffic = Traffic { nodes: 3, has_zones: true, write_path, max_batch_bytes: 1_000_000 };
        Case::new(
            format!("traffic in three zones: {write_path}"),
            Work::Traffic(traffic),
            &[Side::Bucket, Side::Wal],
        )
    };
    Scenario {
        name: "fleet",
        title: "Thousands of consumers and producers, and the traffic between nodes",
        method: "The nodes have their default settings, and 20,000 file descriptors unless a case names a low limit. \
                 Groups have four members with one partition each. One group in twenty uses franz-go with its \
                 defaults, and the others send raw frames at the Java client's intervals. Once all hold their \
                 partitions, the leader is killed, and each member must read and commit a new record. At most 2 % of \
                 the groups may rebalance. The producers of a wave connect to the replicas at once, and ask for \
                 Metadata and a producer id without retrying. None may fail while descriptors are free, no replica may \
                 leave, and the leader must still accept clients afterwards. For the traffic, three producers of \
                 franz-go write 6 MB/s in records of 16 kB, which one group of three reads. With zones, the producers \
                 name theirs in the client id, and the consumers in `client.rack`. A proxy and the clients count the \
                 bytes for 45 seconds, with TLS but without the headers of TCP, and without those to PostgreSQL.",
        millis: 0,
        rounds: 1,
        cases: vec![
            case("low file limit of 2,048: 800 consumers", FleetLoad::Groups(200), 2048),
            case("low file limit of 512: a wave of 700 producers", FleetLoad::Wave(700), 512),
            case("a wave of 5,000 producers", FleetLoad::Wave(5000), 20_000),
            case("10,000 consumers", FleetLoad::Groups(2500), 20_000),
            with_wal(1),
            with_wal(3),
            with_wal(6),
            in_zones("auto"),
            in_zones("fast"),
            in_zones("cheap"),
        ],
    }
}
