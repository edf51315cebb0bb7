//! The decisions of the outbox relay: it decodes PostgreSQL's logical replication, maps rows to records, groups them
//! into transactions, and decides how a relay starts. It must not know sockets, clocks, or how a broker appends.
//!
//! `docs/internals/outbox.md` explains why the result is exact.
#![forbid(unsafe_code)]

mod backlog;
mod config;
mod database;
mod event;
mod format;
pub mod id_list;
mod mapping;
mod pgoutput;
pub mod sql;
pub mod start;
pub mod status;

pub use backlog::{Backlog, Divergence, Transaction};
pub use config::{FirstStart, HeaderColumn, Login, OutboxConfig};
pub use database::{Inspection, ServerHistory, Slot, SlotReport, Snapshot, Table};
pub use event::{Event, InputOffset, Origin, Record, Row};
pub use format::{ColumnType, Format};
pub use mapping::{Column, RowMapping};
pub use pgoutput::{DecodeError, Decoder, HEARTBEAT_PREFIX};
