//! The pages of the running broker. Each file reads rows from [`crate::shard`] or the trace, and fills a template.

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

use crate::error::HttpError;
use crate::request::PageRequest;
use crate::shard::MAX_ROWS;

/// The first [`MAX_ROWS`] rows, and the number of the others.
fn truncate<T>(mut rows: Vec<T>) -> (Vec<T>, usize) {
    let left_out = rows.len().saturating_sub(MAX_ROWS);
    rows.truncate(MAX_ROWS);
    (rows, left_out)
}

/// The rows from `?skip=` on, the number of those after them, and the query of the next page.
fn paginate<T>(
    request: &PageRequest,
    mut rows: Vec<T>,
) -> Result<(Vec<T>, usize, Option<String>), HttpError> {
    let skip = request.number("skip")?.unwrap_or(0).min(rows.len());
    let (rows, left_out) = truncate(rows.split_off(skip));
    let next = (left_out > 0).then(|| request.query_with("skip", &(skip + rows.len()).to_string()));
    Ok((rows, left_out, next))
}

/// Whether the error code with this name is part of every healthy exchange: the first JoinGroup of a member gets its id
/// this way (KIP-394).
fn is_normal_step(error: &str) -> bool {
    error == ottla_wire::ErrorCode::MEMBER_ID_REQUIRED.name()
}
