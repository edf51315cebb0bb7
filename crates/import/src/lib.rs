//! Fills a new log with the data of a running Kafka cluster, at the same offsets. It must not know what a flag is, how
//! results are printed, or how a broker serves.
#![forbid(unsafe_code)]

mod failure;
mod kafka;
mod output;
mod target;

pub use failure::{Cause, ImportFailure};
pub use kafka::group_listing::{SourceGroup, list as list_groups, sees_all_groups};
pub use kafka::{
    Contents, ImportOptions, Mode, RegistryApi, RegistryFailure, RegistryRequest, Report, SchemaOrigin,
    TopicRow, Verification, import_kafka,
};
pub use output::{Output, ProgressBar};
