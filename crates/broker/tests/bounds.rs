//! The memory and the work of requests, whatever they ask and whatever is stored.
//!
//! The broker runs without threads, and the tests count the bytes that it allocates. So no result depends on the speed
//! of the machine.
#![expect(clippy::unwrap_used, reason = "a step that fails ends its test")]

mod every_api;
mod large_answers;
mod requests;
mod state;
mod world;
