//! Moving the tail of the log into runs: nothing is lost, the tail stays bounded, and space is freed.
#![expect(clippy::unwrap_used, reason = "a step that fails ends its test")]

mod adopted_files;
mod adoption;
mod bound;
mod compaction;
mod containment;
mod erasure;
mod history;
mod kept;
mod race;
mod reads;
mod space;
mod world;
