//! The kinds of work that a case can measure, as data. `measure` performs them.

use ottla_harness::throttled_volume::FileSystem;

/// What is measured.
#[derive(Clone, Copy)]
pub(crate) enum Work {
    /// Produce raw frames as fast as responses allow, while retention limits the topic to 4 GiB.
    Sustained(Load),
    /// Produce with the Java client.
    Java(JavaLoad),
    /// Produce with idempotent librdkafka, as fast as responses allow.
    Librdkafka {
        record_bytes: u32,
        partitions: u32,
    },
    Transactions(Transactions),
    /// Start a process, which no other case shares.
    Start(Start),
    /// Work on three nodes, while no other side runs.
    Cluster(ClusterWork),
    /// Read old records from a restarted node, while no other side runs.
    Backlog(Backlog, BacklogReader),
    /// Catch up with a producer on three nodes after a pause, while no other side runs.
    CatchUp(Client),
    /// An application from end to end, while no other side runs.
    Pipeline(PipelineWork),
    /// Many clients on three nodes, while no other side runs.
    Fleet(Fleet),
    /// The bytes between the nodes, while no other side runs.
    Traffic(Traffic),
    /// Clients of a broker on a throttled volume, while no other side runs.
    Volume(VolumeWork),
    /// Rows from PostgreSQL to a consumer.
    Outbox,
}

#[derive(Clone, Copy)]
pub(crate) enum VolumeWork {
    /// Produce as fast as responses allow, while a consumer tails and retention deletes.
    Produce { partitions: u32 },
    /// The same at a moderate rate, and optionally beside a trickle of tiny records to another topic.
    Moderate { has_trickle: bool },
    /// Many topics with producers of their own, which together offer this rate.
    Mix { bytes_per_second: u64 },
    /// Delete one of two topics whose batches alternate in the log.
    Delete(FileSystem),
    /// Produce to a volume that has been filled and freed several times, and back it up.
    Aged,
    /// Produce to a cluster while a consumer tails, and count the bytes at its store instead.
    Bucket { nodes: usize, has_wal: bool },
    /// Read a backlog with cold caches.
    ReadAll,
    /// The same for one of its partitions.
    ReadOnePartition,
    /// Read all of it while another topic is produced to and tailed.
    ReadBesideProducer { bytes_per_second: u64 },
}

#[derive(Clone, Copy)]
pub(crate) struct Traffic {
    pub(crate) nodes: usize,
    /// Each node is in a zone of its own.
    pub(crate) has_zones: bool,
    pub(crate) write_path: &'static str,
    pub(crate) max_batch_bytes: u32,
}

#[derive(Clone, Copy)]
pub(crate) struct Fleet {
    pub(crate) load: FleetLoad,
    /// The limit of each node.
    pub(crate) open_files: u32,
}

#[derive(Clone, Copy)]
pub(crate) enum FleetLoad {
    /// This many consumer groups, through a crash of the leader.
    Groups(u32),
    /// This many producers connect to the replicas at once.
    Wave(u32),
}

/// A request to a program of e2e/bench/pipeline.
#[derive(Clone, Copy)]
pub(crate) struct PipelineWork {
    pub(crate) client: Client,
    pub(crate) kind: &'static str,
    /// 0 is no limit.
    pub(crate) records_per_second: u32,
}

impl Work {
    /// The stock client, if the work has one.
    pub(crate) fn client(self) -> Option<Client> {
        match self {
            Work::Java(_) | Work::Transactions(_) => Some(Client::Java),
            Work::Librdkafka { .. } => Some(Client::Librdkafka),
            Work::Pipeline(work) => Some(work.client),
            _ => None,
        }
    }
}

/// Raw frames with records of 1 KiB.
#[derive(Clone, Copy)]
pub(crate) struct Load {
    /// Bytes that a batch has at most, if one record is not larger.
    pub(crate) batch: u32,
    /// Connections, each with a producer id and a partition of its own.
    pub(crate) producers: u32,
    /// Requests of a connection that wait for their responses, at most.
    pub(crate) in_flight: u32,
}

impl Load {
    /// One producer with Kafka's defaults: batches of 16 KiB, five in flight.
    pub(crate) const DEFAULT: Load = Load { batch: 16 << 10, producers: 1, in_flight: 5 };
}

/// A stock client.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(crate) enum Client {
    Java,
    Librdkafka,
}

/// Transactions of the Java client that write records to one partition, commit one offset, and end.
#[derive(Clone, Copy)]
pub(crate) struct Transactions {
    pub(crate) producers: u32,
    pub(crate) records: u32,
}

/// Records that were produced before the measurement.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(crate) struct Backlog {
    pub(crate) partitions: u32,
    pub(crate) shape: Shape,
}

/// How the records of a backlog were written.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(crate) enum Shape {
    /// In batches of 16 KiB.
    Dense,
    /// Few records, each in a request of its own.
    Sparse,
    /// As the changelog of a store of Kafka Streams, with half the bytes.
    Changelog,
}

/// What reads a backlog.
#[derive(Clone, Copy)]
pub(crate) enum BacklogReader {
    /// Each of them reads everything.
    Consumers {
        client: Client,
        count: u32,
    },
    OnePartition,
    TimeLookup,
    /// Kafka Streams, which restores its store.
    Streams,
    /// The objects themselves, without a broker.
    RangedGets,
}

/// What is measured on three nodes.
#[derive(Clone, Copy)]
pub(crate) enum ClusterWork {
    Java {
        load: JavaLoad,
        partitions: u32,
    },
    /// Produce as fast as answers allow.
    Librdkafka {
        /// The producer's `NAME=VALUE`, separated by spaces.
        settings: &'static str,
        partitions: u32,
    },
    Takeover,
    /// The requests to the bucket without a client.
    Idle,
}

/// The setting that makes librdkafka idempotent, as the Java client is by default.
pub(crate) const IDEMPOTENCE: &str = "enable.idempotence=true";

/// A load of e2e/bench/cluster/Load.java.
#[derive(Clone, Copy)]
pub(crate) struct JavaLoad {
    pub(crate) kind: &'static str,
    /// 0 is no limit.
    pub(crate) bytes_per_second: u32,
    /// The producer's `NAME=VALUE`, separated by spaces.
    pub(crate) settings: &'static str,
}

impl JavaLoad {
    pub(crate) const RECORD_BYTES: u32 = 1024;
    /// Records without a wait for their answers.
    pub(crate) const STREAM: JavaLoad = JavaLoad { kind: "stream", bytes_per_second: 0, settings: "" };
    /// One record at a time.
    pub(crate) const ACKNOWLEDGE: JavaLoad = JavaLoad { kind: "acknowledge", ..JavaLoad::STREAM };
    pub(crate) const TRANSACT: JavaLoad =
        JavaLoad { kind: "transact", settings: "transactional.id=bench", ..JavaLoad::STREAM };

    /// The line that asks the program for this load.
    pub(crate) fn request(self, bootstrap: &str, topic: &str, millis: u64) -> String {
        let JavaLoad { kind, bytes_per_second, settings } = self;
        let rate = bytes_per_second / JavaLoad::RECORD_BYTES;
        format!("{kind} {topic} {millis} {rate} bootstrap.servers={bootstrap} {settings}")
    }
}

/// The end of the measured time, and the data with which a broker starts.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Debug)]
pub(crate) enum Start {
    /// Without data, until a record of a new topic is acknowledged.
    FirstRecord,
    /// Without data, until the first answer.
    Empty,
    /// With 10,000 partitions after `kill -9`, until the first answer.
    Partitions,
    /// With 500 MiB of log to replay after `kill -9`, until the first answer.
    FullTail,
}
