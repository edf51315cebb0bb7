//! Asks one server whether it is a primary, and how safe its commits are.

use super::replication::Standby;
use super::sql::{self, Namespace};
use crate::wal::database::ServerId;
use ottla_postgres::{Connection, explain, invalid};
use std::io;

/// What a primary says about itself.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(super) struct Status {
    /// Its place in the URL.
    pub(super) index: usize,
    pub(super) id: ServerId,
    /// Eight hexadecimal digits, which each promotion raises. Empty if the server does not say.
    pub(super) timeline: String,
    pub(super) has_fsync: bool,
    pub(super) unlogged_table: Option<String>,
    /// The roles other than the owner that have rights on the tables, as far as this user can revoke them.
    pub(super) other_roles: Option<String>,
    /// The guard function names the main table without a schema, and `search_path` does not lead there.
    pub(super) has_blind_guard: bool,
    /// The schema of the main table, or else the one in which it would be made.
    pub(super) schema: String,
    pub(super) has_main_table: bool,
    /// `synchronous_standby_names`.
    pub(super) synchronous_names: String,
    /// The connected standbys of any kind.
    pub(super) standbys: i64,
}

/// Fails for a standby. `known_schema` is where this process has found the main table before.
pub(super) fn ask(
    connection: &mut Connection,
    index: usize,
    id: u64,
    known_schema: Option<&str>,
) -> io::Result<Status> {
    let mut query = |sql: &str| {
        let row = connection.query(sql, &[])?.and_then(|mut rows| rows.value.pop());
        row.ok_or_else(|| invalid("this server lacks required PostgreSQL functions"))
    };
    let schemas = query(&sql::find_schema(id))?;
    let found = known_schema.or(schemas.try_get(0).map_err(explain)?);
    let schema = found.or(schemas.try_get(1).map_err(explain)?).unwrap_or("public");
    let row = query(&Namespace::new(id, schema, Standby::Optional).status())?;
    if row.try_get("is_read_only").map_err(explain)? {
        return Err(io::Error::other("it is a standby, or read-only"));
    }
    // Some managed services have no files of PostgreSQL's own log, and refuse this.
    let timeline = connection.query(sql::TIMELINE, &[]).ok().flatten();
    Ok(Status {
        index,
        id: ServerId(row.try_get("id").map_err(explain)?),
        timeline: timeline.and_then(|rows| rows.value.first()?.try_get(0).ok()).unwrap_or_default(),
        has_fsync: row.try_get("has_fsync").map_err(explain)?,
        unlogged_table: row.try_get("unlogged_table").map_err(explain)?,
        other_roles: row.try_get("other_roles").map_err(explain)?,
        has_blind_guard: row.try_get("has_blind_guard").map_err(explain)?,
        schema: schema.to_owned(),
        has_main_table: found.is_some(),
        synchronous_names: row.try_get("synchronous_names").map_err(explain)?,
        standbys: row.try_get("standbys").map_err(explain)?,
    })
}
