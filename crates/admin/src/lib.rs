//! What the commands and the console share, so that they accept, refuse and show the same: the Kafka requests that
//! administer ACLs, users, quotas and configurations, the parsers of times, durations, sizes and conditions, the
//! conventions of dead letters, and the diff of two schemas.
//!
//! This crate must not know how a request is sent, or how a result is shown.
#![forbid(unsafe_code)]

pub mod acls;
pub mod configs;
pub mod dead_letter;
pub mod filter;
pub mod outboxes;
pub mod quotas;
pub mod redriven;
pub mod schema_diff;
pub mod times;
pub mod units;
pub mod users;
