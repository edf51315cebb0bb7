//! What the commands and the console share, so that they accept, refuse and show the same: the Kafka requests that
//! administer ACLs, users, quotas and configurations, the filter language for records, and the diff of two schemas.
//!
//! This crate must not know how a request is sent, or how a result is shown.
#![forbid(unsafe_code)]

pub mod acls;
pub mod configs;
pub mod filter;
pub mod quotas;
pub mod schema_diff;
pub mod times;
pub mod users;
