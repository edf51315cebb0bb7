//! Files that declare topics, users, ACLs, quotas, schemas and outboxes, and how a cluster is made to match them.
//!
//! ```text
//!   files ──read──▶ declarations ──compare, and let the broker validate──▶ plan ──confirm──▶ execute
//! ```
//! Each kind of object has a module, which compares its declarations with the cluster, executes the difference, and
//! writes the declarations of what the cluster has. Nothing is remembered between runs, so an interrupted one needs no
//! cleanup.

pub(crate) mod acls;
pub(crate) mod apply;
mod diff;
mod files;
mod grants;
mod grants_topic;
mod outboxes;
mod plan;
mod quotas;
mod registry;
mod schemas;
pub(crate) mod startup;
mod target;
mod topics;
mod users;
pub(crate) mod write;
mod yaml;
