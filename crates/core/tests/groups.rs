//! Groups and offsets, driven through the shard as a host drives it.
#![expect(clippy::unwrap_used, reason = "a test fails by panicking")]

mod consumer_model;
mod consumers;
mod deletion;
mod events;
mod ledger;
mod members;
mod offsets;
mod refused;
mod replay;
mod share;
mod staged;
mod statics;
mod streams;
mod timers;
mod world;
