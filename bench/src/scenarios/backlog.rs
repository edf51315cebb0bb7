//! Stock consumers read a backlog from a bucket, next to the same consumers on a disk and to the store's own limit.

use super::counted;
use crate::scenario::{Case, Scenario};
use crate::sides::Side::{OttlaBucket, OttlaDisk};
use crate::work::{Backlog, BacklogReader, Client, Shape, Work};

const STORE: &str = "ranged GETs without a broker";
const TEN_GROUPS: &str = "ten groups together";
const ONE_PARTITION: &str = "one partition of 1000";
const LOOKUP: &str = "timestamp lookup";
const STREAMS: &str = "Kafka Streams restores a changelog";
const CLIENTS: [(Client, &str); 2] = [(Client::Librdkafka, "librdkafka"), (Client::Java, "Java")];

const METHOD: &str = "The data is twice `--megabytes` in batches of 16 KiB, or 20,000 single records of 200 bytes that \
    were produced one at a time, or a changelog of `--megabytes`. The node restarts before each measurement. Consumers \
    have their default fetch settings and assign all partitions. The clock starts before they connect. The store's \
    limit is that of curl with 16 ranges of 4 MiB in flight. A consumer's limit is the lower of that and its rate on a \
    disk. For a catch-up, the store keeps its objects in memory and computes no checksums. Three nodes receive \
    20 MB/s (or OTTLA_BENCH_CATCH_UP_MB_PER_SECOND) in 50 partitions from a Java producer with large batches. A \
    second Java producer and a tailing consumer, at default settings, pass 200 records per second through another \
    topic. After five minutes, in proportion to `--megabytes`, the consumer \
    reads from the start until each partition has delivered a record that is less than 2 s old. The other \
    clients' latencies meanwhile are compared with those of the last three quarters of the pause.";

pub(super) fn backlog() -> Scenario {
    let mut cases = Vec::new();
    for (partitions, shape) in
        [(1, Shape::Dense), (50, Shape::Dense), (1000, Shape::Dense), (6, Shape::Sparse)]
    {
        let work = |reader| Work::Backlog(Backlog { partitions, shape }, reader);
        for (client, name) in CLIENTS {
            let work = work(BacklogReader::Consumers { client, count: 1 });
            if shape == Shape::Sparse {
                let name = format!("single records, {name}");
                cases.push(Case::new(name, work, &[OttlaBucket]));
            } else {
                let name = format!("{}, {name}", counted(partitions, "partition"));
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
    let changelog = Backlog { partitions: 12, shape: Shape::Changelog };
    cases.push(Case::new(
        STREAMS,
        Work::Backlog(changelog, BacklogReader::Streams),
        &[OttlaDisk, OttlaBucket],
    ));
    for (client, name) in CLIENTS {
        let name = format!("catch-up on three nodes, {name}");
        cases.push(Case::new(name, Work::CatchUp(client), &[OttlaBucket]));
    }
    Scenario {
        name: "backlog",
        title: "Stock consumers read a backlog from a bucket",
        method: METHOD,
        millis: 0,
        rounds: 1,
        cases,
    }
}
