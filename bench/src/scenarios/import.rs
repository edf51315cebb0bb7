//! `ottla import kafka` next to a raw consumer and MirrorMaker 2.

use crate::figures::{MEGABYTES, PEAK_MEMORY};
use crate::goal::Goal;
use crate::scenario::{Case, Scenario};
use crate::sides::Side::KafkaCache;
use crate::work::{Copier, Work};

pub(super) fn import() -> Scenario {
    const CONSUMER: &str = "a raw consumer";
    const IMPORT: &str = "ottla import kafka";
    const QUARTER: &str = "the import of a quarter of the data";
    const MIRROR_MAKER: &str = "MirrorMaker 2";
    const FILE: &str = "a plain file, written and synced";
    let case = |name, copier| Case::new(name, Work::Copy(copier), &[KafkaCache]);
    let by = |figure, other| Goal::new(figure, IMPORT, KafkaCache).by_case(other, KafkaCache);
    Scenario {
        name: "import",
        title: "The import from Apache Kafka, compared with a raw consumer and with MirrorMaker 2",
        method: "Apache Kafka has `--megabytes` in its page cache: records of 1 KiB in batches of 16 KiB, in six \
                 partitions. The raw consumer has one connection and the limits of Kafka's consumer. It compares \
                 every checksum and stores nothing. The import writes a folder, and is timed from exec to exit, with \
                 its syncs and its verification. MirrorMaker writes to Ottla with two tasks and batches of 512 KiB, \
                 at least once. Its clock starts when a quarter of the records has arrived, so its start is not \
                 counted. The records of each copy are counted. The peak memory is that of the copying process. \
                 The plain file has the same size and is written through the page cache.",
        cases: vec![
            Case::warm_up(Work::Copy(Copier::RawConsumer), &[KafkaCache], 0),
            case(CONSUMER, Copier::RawConsumer),
            case(IMPORT, Copier::Import { divisor: 1 }),
            case(QUARTER, Copier::Import { divisor: 4 }),
            case(FILE, Copier::PlainFile),
            case(MIRROR_MAKER, Copier::MirrorMaker),
        ],
        goals: vec![
            by(MEGABYTES, CONSUMER).at_least(0.8),
            by(MEGABYTES, MIRROR_MAKER).at_least(3.0),
            by(MEGABYTES, FILE),
            by(PEAK_MEMORY, QUARTER),
            by(PEAK_MEMORY, MIRROR_MAKER),
        ],
        ..Scenario::SHORT
    }
}
