//! The real planner and the real partitions, with a model of the host that moves no bytes.
#![expect(clippy::unwrap_used, reason = "a step that fails ends its test")]
#![expect(clippy::disallowed_macros, reason = "the test of a month prints its figures")]

mod adoption;
mod backlog;
mod host;
mod month;
mod reads;
mod rules;
mod segments;
mod store;
