//! The pages of the running broker. Each file reads rows from [`crate::shard`] or the trace, and fills a template.

pub(crate) mod abort;
pub(crate) mod acls;
pub(crate) mod clients;
pub(crate) mod config;
pub(crate) mod connections;
pub(crate) mod export;
pub(crate) mod findings;
pub(crate) mod frames;
pub(crate) mod group_config;
pub(crate) mod groups;
pub(crate) mod history;
pub(crate) mod log_levels;
pub(crate) mod login;
pub(crate) mod messages;
pub(crate) mod nodes;
pub(crate) mod outboxes;
pub(crate) mod overview;
pub(crate) mod quotas;
pub(crate) mod record;
pub(crate) mod records;
pub(crate) mod schemas;
pub(crate) mod topics;
pub(crate) mod transactions;
pub(crate) mod users;

/// The most rows of a list that a page shows.
const MAX_ROWS: usize = 1000;

/// The first [`MAX_ROWS`] rows, and the number of the others.
fn truncate<T>(mut rows: Vec<T>) -> (Vec<T>, usize) {
    let left_out = rows.len().saturating_sub(MAX_ROWS);
    rows.truncate(MAX_ROWS);
    (rows, left_out)
}

/// Whether the error code with this name is part of every healthy exchange: the first JoinGroup of a member gets its id
/// this way (KIP-394).
fn is_normal_step(error: &str) -> bool {
    error == ottla_wire::ErrorCode::MEMBER_ID_REQUIRED.name()
}
