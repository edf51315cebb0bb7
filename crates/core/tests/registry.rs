//! The state machine of the schema registry: the law of replay, and the rules that a caller cannot reach through the
//! broker. crates/broker/tests/registry has the others.
#![cfg(test)]

mod law;
mod rules;
mod world;
