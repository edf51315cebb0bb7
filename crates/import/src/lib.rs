//! Fills a new log with existing data, at the same offsets: from a running Kafka cluster, or from the runs of a bucket
//! whose log is lost. It must not know what a flag is, how results are printed, or how a broker serves.
#![forbid(unsafe_code)]

mod failure;
mod kafka;
mod output;
mod remains;
mod target;

pub use failure::{Cause, ImportFailure};
pub use kafka::{
    Contents, ImportOptions, Mode, RegistryApi, RegistryFailure, RegistryRequest, Report, SchemaOrigin,
    TopicRow, Verification, import_kafka,
};
pub use output::{Output, ProgressBar};
pub use remains::{MissingOffsets, RemainsReport, import_remains};
