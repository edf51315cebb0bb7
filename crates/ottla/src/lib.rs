//! A Kafka-compatible event broker to embed: in memory for a test, or on a folder. It starts in milliseconds, and runs
//! the same code as the `ottla` binary.
//!
//! This crate exports the public parts of Ottla. It must not know how the broker decides, stores or encodes.
//!
//! ```
//! use ottla::{ApiKey, Broker, ErrorCode, Fault, FaultAction};
//! use std::time::Duration;
//!
//! let mut broker = Broker::in_memory().start()?;
//! broker.create_topic("orders", 3)?;
//! let servers = broker.bootstrap(); // for any Kafka client
//!
//! // The next commit succeeds, but its response is lost. Two Produce requests fail.
//! broker.faults().add(Fault::new(ApiKey::END_TXN, FaultAction::DropResponse));
//! broker.faults().add(Fault::new(ApiKey::PRODUCE, FaultAction::Error(ErrorCode::NOT_ENOUGH_REPLICAS)).times(2));
//!
//! broker.restart()?; // a crash
//! broker.advance_clock(Duration::from_secs(3600))?; // open transactions time out
//! assert!(broker.records("orders")?.is_empty());
//! # Ok::<(), Box<dyn std::error::Error>>(())
//! ```
//!
//! # Features
//!
//! A test needs none of them: use `default-features = false`.
//!
//! | feature | adds |
//! | --- | --- |
//! | `tls` | listeners with TLS, and OAUTHBEARER; PLAIN, SCRAM and ACLs are always present |
//! | `http` | the console, metrics and health checks |
//! | `registry` | the schema registry; it includes `http` |
//! | `postgres` | the newest part of the log of a cluster in PostgreSQL; it includes `s3` |
//! | `outbox` | relaying outbox tables from PostgreSQL; it includes `tls` |
//! | `s3` | the log, or its archive, in a bucket of S3, Google Cloud Storage or Azure; it includes `tls` |
//! | `tap` | a proxy that reports every frame |
//! | `cli` (default) | all of these, configuration files, and the binary |
#![forbid(unsafe_code)]

#[cfg(feature = "tap")]
pub mod tap;

pub use ottla_broker::{Fault, FaultAction, Faults, Record};
pub use ottla_doctor::{Client as FindingClient, Code as FindingCode, Finding, OffsetRange, Severity};
pub use ottla_node::{
    BadConfig, Broker, BrokerFailure, Builder, Config, Durability, Http, LogConfig, RegistryAddress,
    StartError, Storage, TestError,
};
pub use ottla_wire::{ApiKey, ErrorCode};
