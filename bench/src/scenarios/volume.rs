//! What a record costs on a cloud's default volume, whose limits the disk of a test machine hides.

use crate::scenario::{Case, Scenario};
use crate::sides::Side::{Bucket, KafkaCache, OttlaDisk};
use crate::work::{VolumeWork, Work};
use ottla_harness::throttled_volume::FileSystem;

const METHOD: &str = "The data lies in ext4 on a loop device that is limited to 125 MB/s and 3,000 operations per \
    second in each direction, including the kernel's writeback. That needs root and version 1 of the cgroup controller \
    blkio. Without them, nothing is throttled, the bytes are those that Linux attributes to the broker, and the report \
    has no operations. A Java producer at default settings writes records of 1,000 bytes, and a Java consumer tails. \
    The load is 20 times `--megabytes`, of which retention keeps a fifth. Its traffic is counted until the broker is \
    idle. A backlog is twice `--megabytes` in 50 partitions. Before librdkafka reads it, the broker restarts and its \
    files are evicted from the page cache. The mix has 25 topics of 12 partitions with Zipf rates and two retentions. Each \
    has a Java or a librdkafka producer; half use lz4, two thirds have keys, two use transactions, and one topic is \
    compacted. Retention is checked every five minutes, as by default, so only the default size of the load \
    includes that. Its rate is that of the producers, and its latency that of a group that tails. Small commits \
    are single records of a further producer, beside the moderate load or the mix. A deletion removes `--megabytes`, \
    with cold caches. An aged volume has been filled to four fifths three times, by two topics with different \
    retentions. Bytes are those of the records' values.";

pub(super) fn volume() -> Scenario {
    let cases = [
        ("produce to 12 partitions", VolumeWork::Produce { partitions: 12 }),
        ("produce to 200 partitions", VolumeWork::Produce { partitions: 200 }),
        ("moderate: 20 MB/s", VolumeWork::Moderate { has_trickle: false }),
        ("moderate: beside a trickle", VolumeWork::Moderate { has_trickle: true }),
        ("mix: 12 MB/s", VolumeWork::Mix { bytes_per_second: 12_000_000 }),
        ("mix: as fast as possible", VolumeWork::Mix { bytes_per_second: 125_000_000 }),
        ("delete one of two topics: ext4", VolumeWork::Delete(FileSystem::Ext4)),
        ("delete one of two topics: XFS", VolumeWork::Delete(FileSystem::Xfs)),
        ("delete one of two topics: btrfs", VolumeWork::Delete(FileSystem::Btrfs)),
        ("aged volume", VolumeWork::Aged),
        ("backlog: all partitions", VolumeWork::ReadAll),
        ("backlog: one partition", VolumeWork::ReadOnePartition),
        (
            "backlog: beside a producer of 30 MB/s",
            VolumeWork::ReadBesideProducer { bytes_per_second: 30_000_000 },
        ),
    ];
    Scenario {
        name: "volume",
        title: "Stock clients on a throttled volume, and the bytes that reach it",
        method: METHOD,
        millis: 0,
        rounds: 1,
        cases: cases.map(|(name, work)| Case::new(name, Work::Volume(work), &[KafkaCache, OttlaDisk])).into(),
    }
}

pub(super) fn bucket_bytes() -> Scenario {
    let case = |name, nodes, has_wal| {
        Case::new(name, Work::Volume(VolumeWork::Bucket { nodes, has_wal }), &[Bucket])
    };
    Scenario {
        name: "bucket-bytes",
        title: "The bytes that a cluster sends to its store and reads from it",
        method: "The clients are those of `volume`. After a warm-up that fills the tail, they write `--megabytes` to 12 \
                 partitions. The store is in memory, takes 5 ms per request, and counts the bytes of all bodies. The \
                 WAL is a second bucket of the same store, so its bytes are included.",
        millis: 0,
        rounds: 1,
        cases: vec![case("one node", 1, false), case("three nodes", 3, false), case("with a WAL", 3, true)],
    }
}
