//! The sides of a comparison: brokers, each with a promise about what it acknowledges, and sinks that show the limit.

use serde::{Deserialize, Serialize};

/// A broker in one configuration, or a sink. Its name is the same in `--sides`, in the results and in the report.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Debug, clap::ValueEnum, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub(crate) enum Side {
    /// Ottla with its defaults: it acknowledges after fdatasync
    OttlaDisk,
    /// Apache Kafka with log.flush.interval.messages=1: it flushes each append to each log before it acknowledges
    KafkaFlush,
    /// Ottla with --durability os: it acknowledges from the page cache
    OttlaOs,
    /// Apache Kafka with its defaults: it acknowledges from the page cache
    KafkaCache,
    /// Ottla in memory
    OttlaMemory,
    /// Ottla from the page cache, over TLS
    OttlaTls,
    /// Apache Kafka from the page cache, over TLS
    KafkaTls,
    /// Ottla from the page cache, with SASL and 1,000 ACLs and without encryption
    OttlaSasl,
    /// Ottla, synced, with a history of one minute
    OttlaHistory,
    /// One node of Ottla on versitygw, with 30 ms added to each request
    OttlaBucket,
    /// Three nodes of Ottla, PostgreSQL with a synchronous standby, and versitygw with 50 ms added to each request
    OttlaCluster,
    /// Three nodes of Ottla in three zones, without a WAL, on versitygw with 50 ms added to each request
    OttlaNoWal,
    /// Three nodes of Apache Kafka with three replicas: it acknowledges from their page caches
    KafkaCluster,
    /// Ottla, synced, whose metrics are read before and after each load
    OttlaMetrics,
    /// The build of Ottla that --other names, synced
    OtherDisk,
    /// The build of Ottla that --other names, from the page cache
    OtherOs,
    /// kfake, the broker for tests of franz-go, in memory
    Kfake,
    /// kfake on the disk, with a sync for each write
    KfakeSync,
    /// A sink that compares checksums, and does one direct write and one fdatasync for all that has arrived
    Sink,
    /// A sink that compares checksums and stores nothing; like the synced one it answers Fetch from memory
    SinkDiscard,
    /// A sink that syncs the requests of transactions and sends empty answers
    SinkTransactions,
    /// Apicurio Registry with its default store, a database in memory that is not durable
    Apicurio,
    /// A sink that answers each HTTP request with the same schema
    SinkHttp,
}

impl Side {
    /// The first line of its documentation.
    pub(crate) fn description(self) -> String {
        let value = clap::ValueEnum::to_possible_value(&self);
        value.and_then(|value| value.get_help().map(ToString::to_string)).unwrap_or_default()
    }

    pub(crate) fn is_sink(self) -> bool {
        use Side::{Sink, SinkDiscard, SinkHttp, SinkTransactions};
        matches!(self, Sink | SinkDiscard | SinkTransactions | SinkHttp)
    }

    pub(crate) fn is_kafka(self) -> bool {
        matches!(self, Side::KafkaFlush | Side::KafkaCache | Side::KafkaTls | Side::KafkaCluster)
    }

    pub(crate) fn is_kfake(self) -> bool {
        matches!(self, Side::Kfake | Side::KfakeSync)
    }

    pub(crate) fn is_other(self) -> bool {
        matches!(self, Side::OtherDisk | Side::OtherOs)
    }

    /// The same promise by the build that --other names.
    pub(crate) fn other(self) -> Option<Side> {
        match self {
            Side::OttlaDisk => Some(Side::OtherDisk),
            Side::OttlaOs => Some(Side::OtherOs),
            _ => None,
        }
    }

    /// Whether it leaves pages for the system to write later.
    pub(crate) fn leaves_dirty_pages(self) -> bool {
        use Side::{KafkaCache, KafkaTls, OtherOs, OttlaOs, OttlaSasl, OttlaTls};
        matches!(self, OttlaOs | OtherOs | KafkaCache | OttlaTls | KafkaTls | OttlaSasl)
    }
}

impl std::fmt::Display for Side {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        clap::ValueEnum::to_possible_value(self).map_or(Ok(()), |value| f.write_str(value.get_name()))
    }
}
