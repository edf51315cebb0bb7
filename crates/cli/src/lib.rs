//! The commands of the `ottla` binary. It must not know how the broker decides, stores or encodes.
//!
//! Exit status: 0 done, 1 failed (one sentence on standard error says what, where and what to do), 2 wrong usage, 3 for
//! faults that `ottla decode` or `ottla schema check` found, or for differences in `ottla apply --dry-run`.
//! `ottla log` has its own: 0 undamaged, 1 damaged, 2
//! unreadable.
#![forbid(unsafe_code)]

mod admin;
mod arguments;
mod commands;
mod connection;
mod declarations;
mod demo;
mod export;
mod failure;
mod import;
mod json_text;
mod output;
mod protocol;
mod records;
mod registry;
mod serve;
mod signals;
mod storage;
mod topic_requests;

pub use commands::main;
