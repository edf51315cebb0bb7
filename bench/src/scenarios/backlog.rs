//! Stock consumers read a backlog from a bucket, next to the same consumers on a disk and to the store's own limit.

use super::counted;
use crate::figures::{DOWNLOADED, DURATION, GETS, GETS_PER_GB, MEGABYTES};
use crate::goal::Goal;
use crate::scenario::{Case, Scenario};
use crate::sides::Side::{OttlaBucket, OttlaDisk};
use crate::work::{Backlog, BacklogReader, Client, Work};

const STORE: &str = "ranged GETs without a broker";
const ONE_GROUP: &str = "50 partitions, librdkafka";
const TEN_GROUPS: &str = "ten groups together";
const ONE_PARTITION: &str = "one partition of 1000";
const LOOKUP: &str = "timestamp lookup";

pub(super) fn backlog() -> Scenario {
    let ottla = |figure, case: &str| Goal::new(figure, case, OttlaBucket);
    let mut cases = Vec::new();
    let mut goals = Vec::new();
    for (partitions, is_sparse) in [(1, false), (50, false), (1000, false), (6, true)] {
        let work = |reader| Work::Backlog(Backlog { partitions, is_sparse }, reader);
        for (client, name) in [(Client::Librdkafka, "librdkafka"), (Client::Java, "Java")] {
            let work = work(BacklogReader::Consumers { client, count: 1 });
            if is_sparse {
                let name = format!("single records, {name}");
                goals.push(ottla(DURATION, &name).at_most(5.0));
                cases.push(Case::new(name, work, &[OttlaBucket]));
            } else {
                let name = format!("{}, {name}", counted(partitions, "partition"));
                goals.push(ottla(MEGABYTES, &name).by(OttlaDisk));
                goals.push(ottla(MEGABYTES, &name).by_case(STORE, OttlaBucket));
                goals.push(ottla(GETS_PER_GB, &name).at_most(500.0));
                cases.push(Case::new(name, work, &[OttlaDisk, OttlaBucket]));
            }
        }
        // They follow the cases that have written their data.
        let further: &[_] = match partitions {
            1 => &[(STORE, BacklogReader::RangedGets)],
            50 => &[(TEN_GROUPS, BacklogReader::Consumers { client: Client::Librdkafka, count: 10 })],
            1000 => &[(ONE_PARTITION, BacklogReader::OnePartition), (LOOKUP, BacklogReader::TimeLookup)],
            _ => &[],
        };
        cases.extend(further.iter().map(|(name, reader)| Case::new(*name, work(*reader), &[OttlaBucket])));
    }
    goals.push(ottla(GETS, TEN_GROUPS).by_case(ONE_GROUP, OttlaBucket).at_most(2.0));
    goals.push(ottla(DOWNLOADED, ONE_PARTITION).at_most(4.0));
    goals.push(ottla(DURATION, LOOKUP).at_most(3.0));
    Scenario {
        name: "backlog",
        title: "Stock consumers read a backlog from a bucket",
        method: "The data is twice `--megabytes` in batches of 16 KiB, or 20,000 single records of 200 bytes that were \
                 produced one at a time. The node restarts before each \
                 measurement. Consumers have their default fetch settings and assign all partitions. The clock starts \
                 before they connect. The store's limit is that of curl with 16 ranges of 4 MiB in flight. A consumer's \
                 limit is the lower of that and its rate on a disk, so the higher of its two ratios counts.",
        rounds: 1,
        cases,
        goals,
        ..Scenario::SHORT
    }
}
