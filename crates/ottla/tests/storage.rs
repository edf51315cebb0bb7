//! The binary on folders, and on a mock of S3 on loopback: the probe, first users, and what remains in files.
#![expect(clippy::unwrap_used, reason = "a step that fails ends its test")]

mod access_control;
mod added_archive;
mod apply;
mod backlog;
mod backup_end;
mod copies;
mod erase;
mod files;
mod folder_import;
mod history;
mod import_kafka;
mod monitoring;
mod places;
mod probe;
mod protection;
mod recoveries;
#[cfg(target_os = "linux")]
mod spares;
mod takeover;
pub(crate) mod world;
