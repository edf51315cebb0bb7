//! The cost of many partitions.

use crate::figures::{MEGABYTES, REQUESTS, RESIDENT};
use crate::goal::Goal;
use crate::scenario::{Case, Scenario};
use crate::sides::Side::{KafkaCache, OttlaOs};
use crate::work::{Load, Work};

const FEW: &str = "1 KiB to 10 partitions";
const MANY: &str = "1 KiB to 200 of 10,000 partitions";

fn load(active: u32, partitions: u32) -> Load {
    Load { producers: 4, in_flight: 16, partitions, active, ..Load::SINGLE }
}

pub(super) fn many() -> Scenario {
    const VERY_MANY: &str = "1 KiB to 2,000 of 100,000 partitions";
    const PRODUCERS: &str = "16 KiB batches, 50 producers";
    Scenario {
        name: "partitions-many",
        title: "Rate, memory and restart with up to 100,000 partitions, and 50 producers",
        method: "With 1 KiB, a request is one record to one partition, from four producers with 16 requests in flight \
                 each. The memory is read at the end of the load. Then the broker is killed, and the start lasts from \
                 exec to the first answer.",
        cases: vec![
            Case::new(FEW, Work::ProduceAndRestart(load(10, 10)), &[OttlaOs]),
            Case::new(MANY, Work::ProduceAndRestart(load(200, 10_000)), &[OttlaOs]),
            Case::new(VERY_MANY, Work::ProduceAndRestart(load(2000, 100_000)), &[OttlaOs]),
            Case::new(PRODUCERS, Work::Sustained(Load::DEFAULT.times(50)), &[OttlaOs, KafkaCache]),
        ],
        goals: vec![
            Goal::new(REQUESTS, MANY, OttlaOs).by_case(FEW, OttlaOs).at_least(0.95),
            Goal::new(REQUESTS, VERY_MANY, OttlaOs).by_case(FEW, OttlaOs).at_least(0.7),
            Goal::new(RESIDENT, VERY_MANY, OttlaOs).at_most(1536.0),
            Goal::new(MEGABYTES, PRODUCERS, OttlaOs).by(KafkaCache).at_least(2.0),
        ],
        ..Scenario::long()
    }
}
