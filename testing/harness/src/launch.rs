//! Starts brokers.

pub mod kafka;
pub(crate) mod secured;
pub(crate) mod store;
