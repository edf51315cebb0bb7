//! The calls of the schema registry on one node. crates/ottla/tests/cluster has those of a cluster.
#![cfg(test)]

mod contracts;
mod deleting;
mod durability;
mod importing;
mod references;
mod registering;
mod settings;
mod world;
