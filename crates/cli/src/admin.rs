//! The commands that show and change a running cluster.

pub(crate) mod acl;
pub(crate) mod cluster;
mod configs;
pub(crate) mod doctor;
pub(crate) mod group;
pub(crate) mod health;
pub(crate) mod outbox;
pub(crate) mod quota;
pub(crate) mod schema;
pub(crate) mod top;
pub(crate) mod topic;
pub(crate) mod txn;
pub(crate) mod user;
