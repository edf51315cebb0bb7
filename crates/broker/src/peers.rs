//! What a node sends to other nodes: their network and requests, and the forwarding of a replica to the leader.
//!
//! The sessions between the nodes are in [`crate::cluster`].

pub(crate) mod forwarding;
pub(crate) mod handover;
pub(crate) mod keyring;
pub(crate) mod network;
pub(crate) mod news;
pub(crate) mod requests;
mod revocable;
pub(crate) mod routing;
pub(crate) mod service;
mod spreading;
pub(crate) mod upload_policy;
pub(crate) mod uploads;
pub(crate) mod window;
pub(crate) mod write_hold;
pub(crate) mod zone_traffic;
