//! Asks one server whether it is a primary, and how safe its commits are.

use super::address::Address;
use super::connection::Connection;
use super::error::{explain, invalid};
use super::sql::{self, Namespace};
use crate::wal::database::ServerId;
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
    /// `synchronous_standby_names`.
    pub(super) synchronous_names: String,
    /// The connected standbys of any kind.
    pub(super) standbys: i64,
}

/// Fails for a standby.
pub(super) fn ask(address: &Address, index: usize, namespace: Namespace) -> io::Result<(Status, Connection)> {
    let mut connection = Connection::open(address, &address.servers[index])?;
    let row = connection.query(&namespace.status(), &[])?.and_then(|mut rows| rows.value.pop());
    let row = row.ok_or_else(|| invalid("this server lacks functions of PostgreSQL"))?;
    if row.try_get("is_read_only").map_err(explain)? {
        return Err(io::Error::other("it is a standby, or read-only"));
    }
    // Some managed services have no files of PostgreSQL's own log, and refuse this.
    let timeline = connection.query(sql::TIMELINE, &[]).ok().flatten();
    let status = Status {
        index,
        id: ServerId(row.try_get("id").map_err(explain)?),
        timeline: timeline.and_then(|rows| rows.value.first()?.try_get(0).ok()).unwrap_or_default(),
        has_fsync: row.try_get("has_fsync").map_err(explain)?,
        unlogged_table: row.try_get("unlogged_table").map_err(explain)?,
        synchronous_names: row.try_get("synchronous_names").map_err(explain)?,
        standbys: row.try_get("standbys").map_err(explain)?,
    };
    Ok((status, connection))
}
