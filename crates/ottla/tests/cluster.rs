//! Several nodes on one bucket. A test holds back a node's requests to the bucket to make it lag.
//! e2e/bucket/check.py and `cargo xtask eos --against ottla-bucket` use processes and real stores.
#![cfg(test)]

mod administration;
mod backlog;
mod catching_up;
mod commits;
mod connections;
mod console;
mod data_objects;
mod deleted_users;
mod draining;
mod early_acks;
mod findings;
mod flow;
mod forwarding;
mod health;
mod keys;
mod membership;
mod reading;
mod registry;
mod replicas;
pub(crate) mod requests;
mod settings;
mod slow_bucket;
mod traffic;
mod world;
