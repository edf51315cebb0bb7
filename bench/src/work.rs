//! The kinds of work that a case can measure, as data. `measure` performs them.

use crate::sides::Side;

/// What is measured.
#[derive(Clone, Copy)]
pub(crate) enum Work {
    /// Produce as fast as answers allow.
    Produce(Load),
    /// The same, while retention limits the topic to 4 GiB.
    Sustained(Load),
    /// The same, then read the resident memory, and restart after `kill -9`.
    ProduceAndRestart(Load),
    /// The same, then measure the disk space.
    ProduceAndMeasureDisk(Load),
    /// Produce at a rate, whatever the answers.
    Paced {
        load: Load,
        rate: Rate,
    },
    /// Produce at a rate during other work.
    During {
        load: Load,
        rate: Rate,
        background: Background,
    },
    /// Produce 50 MiB a second to a topic that keeps 64 MiB.
    Retention,
    /// One record after the other, from the producer to the consumer.
    EndToEnd,
    /// Fetch bytes that were produced before. Each consumer reads all.
    Fetch {
        mebibytes: u64,
        consumers: u32,
    },
    /// Produce large batches, then read them from the disk, and scan a file of the same size.
    Readback,
    /// Produce with the Java client.
    Java(JavaLoad),
    /// Produce with idempotent librdkafka, as fast as responses allow.
    Librdkafka {
        record_bytes: u32,
        partitions: u32,
    },
    /// Copy a topic of Apache Kafka.
    Copy(Copier),
    Transactions(Transactions),
    /// Start a process, which no other case shares.
    Start(Start),
    /// Requests to a schema registry, whose processes no other work shares.
    Registry(RegistryWork),
    /// Work on three nodes, while no other side runs.
    Cluster(ClusterWork),
    /// Read old records from a restarted node, while no other side runs.
    Backlog(Backlog, BacklogReader),
    /// Catch up with a producer on three nodes after a pause, while no other side runs.
    CatchUp(Client),
}

impl Work {
    pub(crate) fn rate(self) -> Option<Rate> {
        match self {
            Work::Paced { rate, .. } | Work::During { rate, .. } => Some(rate),
            _ => None,
        }
    }

    /// The stock client, if the work has one.
    pub(crate) fn client(self) -> Option<Client> {
        match self {
            Work::Java(_) => Some(Client::Java),
            Work::Librdkafka { .. } => Some(Client::Librdkafka),
            Work::Transactions(transactions) => transactions.client,
            _ => None,
        }
    }
}

/// What a producer program sends.
#[derive(Clone, Copy)]
pub(crate) struct Load {
    /// Bytes of a record's value.
    pub(crate) record: u32,
    /// Bytes that a batch has at most, if one record is not larger.
    pub(crate) batch: u32,
    /// Connections, each with a producer id of its own.
    pub(crate) producers: u32,
    /// Requests of a connection that wait for their answers, at most.
    pub(crate) in_flight: u32,
    pub(crate) partitions: u32,
    /// The number of partitions that receive records; 0 means all.
    pub(crate) active: u32,
    /// Partitions that one request writes to.
    pub(crate) each: u32,
}

impl Load {
    /// One producer with Kafka's defaults: batches of 16 KiB, five in flight.
    pub(crate) const DEFAULT: Load =
        Load { record: 1024, batch: 16 << 10, producers: 1, in_flight: 5, partitions: 1, active: 0, each: 1 };
    pub(crate) const LARGE: Load = Load { batch: 1 << 20, in_flight: 4, ..Load::DEFAULT };
    /// A paced client does not wait for answers, so requests accumulate at a slow broker.
    pub(crate) const PACED: Load = Load { in_flight: 1000, ..Load::DEFAULT };
    /// One record in a request, and one request at a time.
    pub(crate) const SINGLE: Load = Load { batch: 1024, in_flight: 1, ..Load::DEFAULT };

    /// Each producer has its own partition.
    pub(crate) fn times(self, producers: u32) -> Load {
        Load { producers, partitions: producers, ..self }
    }
}

/// The speed of a paced load: the requests per second that a side has reached in an earlier case of the scenario,
/// divided by `parts`.
#[derive(Clone, Copy)]
pub(crate) struct Rate {
    pub(crate) parts: u32,
    pub(crate) case: &'static str,
    pub(crate) side: Side,
}

/// Work of a broker that competes with producers. Next to a sink, a thread does similar work on a file.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(crate) enum Background {
    Backlog,
    Rewrite,
    Snapshots,
    Compaction,
}

/// A stock client.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) enum Client {
    Java,
    Librdkafka,
}

/// Transactions that write records to one partition, commit one offset, and end.
#[derive(Clone, Copy)]
pub(crate) struct Transactions {
    /// None for raw frames.
    pub(crate) client: Option<Client>,
    /// The version of the transaction protocol.
    pub(crate) version: u8,
    pub(crate) producers: u32,
    pub(crate) records: u32,
}

/// A program that copies a topic, or that does one half of this work.
#[derive(Clone, Copy)]
pub(crate) enum Copier {
    /// `ottla import kafka`, with the size of the data divided by this number.
    Import {
        divisor: u64,
    },
    MirrorMaker,
    /// Only reads.
    RawConsumer,
    /// Only writes.
    PlainFile,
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
    /// A statement of PostgreSQL, without Ottla.
    Insert,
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

/// What a schema registry does.
#[derive(Clone, Copy)]
pub(crate) enum RegistryWork {
    /// Registrations and look-ups in turn.
    WarmUp,
    Register,
    LookUp,
    /// Start with many versions after `kill -9`.
    Start,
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
