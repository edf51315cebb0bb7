//! The sides of a comparison: brokers, each with a promise about what it acknowledges.

use serde::{Deserialize, Serialize};

/// A broker in one configuration. Its name is the same in `--sides`, in the results and in the report.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Debug, clap::ValueEnum, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub(crate) enum Side {
    /// Ottla with its defaults: it acknowledges after fdatasync
    OttlaDisk,
    /// Ottla with --durability os: it acknowledges from the page cache
    OttlaOs,
    /// Apache Kafka with its defaults: it acknowledges from the page cache
    KafkaCache,
    /// Ottla in memory
    OttlaMemory,
    /// One node of Ottla on versitygw, with 30 ms added to each request
    OttlaBucket,
    /// Three nodes of Ottla, PostgreSQL with a synchronous standby, and versitygw with 50 ms added to each request
    OttlaCluster,
    /// Three nodes of Ottla in three zones, without a WAL, on versitygw with 50 ms added to each request
    OttlaNoWal,
    /// Three nodes of Ottla on a store in memory that takes 50 ms per request
    Bucket,
    /// The same with early acknowledgements
    BucketEarly,
    /// Those nodes and that store, and PostgreSQL with a synchronous standby
    Wal,
    /// The same with early acknowledgements
    WalEarly,
    /// One Ottla with --durability os, behind a proxy that delays only EndTxn, by 55 ms
    Limit,
    /// Three nodes of Apache Kafka with three replicas: it acknowledges from their page caches
    KafkaCluster,
    /// The build of Ottla that --other names, synced
    OtherDisk,
    /// The build of Ottla that --other names, from the page cache
    OtherOs,
    /// The build of Ottla that --other names, as bucket
    OtherBucket,
    /// The build of Ottla that --other names, as bucket-early
    OtherBucketEarly,
    /// The build of Ottla that --other names, as wal-early
    OtherWalEarly,
    /// kfake, the broker for tests of franz-go, in memory
    Kfake,
    /// Tuned Debezium on Kafka Connect, at least once, producing to ottla-disk
    Debezium,
}

impl Side {
    /// The first line of its documentation.
    pub(crate) fn description(self) -> String {
        let value = clap::ValueEnum::to_possible_value(&self);
        value.and_then(|value| value.get_help().map(ToString::to_string)).unwrap_or_default()
    }

    pub(crate) fn is_kafka(self) -> bool {
        matches!(self, Side::KafkaCache | Side::KafkaCluster)
    }

    pub(crate) fn is_other(self) -> bool {
        matches!(
            self,
            Side::OtherDisk
                | Side::OtherOs
                | Side::OtherBucket
                | Side::OtherBucketEarly
                | Side::OtherWalEarly
        )
    }

    /// The same promise by the build that --other names.
    pub(crate) fn other(self) -> Option<Side> {
        match self {
            Side::OttlaDisk => Some(Side::OtherDisk),
            Side::OttlaOs => Some(Side::OtherOs),
            Side::Bucket => Some(Side::OtherBucket),
            Side::BucketEarly => Some(Side::OtherBucketEarly),
            Side::WalEarly => Some(Side::OtherWalEarly),
            _ => None,
        }
    }

    /// Whether it leaves pages for the system to write later.
    pub(crate) fn leaves_dirty_pages(self) -> bool {
        matches!(self, Side::OttlaOs | Side::OtherOs | Side::KafkaCache | Side::Limit)
    }
}

impl std::fmt::Display for Side {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        clap::ValueEnum::to_possible_value(self).map_or(Ok(()), |value| f.write_str(value.get_name()))
    }
}
