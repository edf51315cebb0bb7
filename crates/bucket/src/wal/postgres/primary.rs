//! Finds the primary among the servers of the URL, and refuses one that can lose a commit (C-42).

use super::address::Address;
use super::connection::{Connection, explain};
use super::invalid;
use super::pool::Pool;
use super::sql::{self, Namespace};
use crate::wal::database::ServerId;
use std::cmp::Reverse;
use std::io::{self, ErrorKind};
use std::sync::{Arc, mpsc};
use std::time::Duration;

/// After one primary has answered, how long the other servers have to show a newer timeline.
const RIVAL_TIMEOUT: Duration = Duration::from_millis(300);

/// What a primary says about itself.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(super) struct Status {
    /// Its place in the URL.
    pub(super) index: usize,
    id: ServerId,
    /// Eight hexadecimal digits, which each promotion raises. Empty if the server does not say.
    timeline: String,
    has_fsync: bool,
    unlogged_table: Option<String>,
    /// `synchronous_standby_names`.
    synchronous_names: String,
    /// The connected standbys of any kind.
    standbys: i64,
}

/// Makes the pool use the primary.
pub(super) fn find(pool: &Arc<Pool>, namespace: Namespace) -> io::Result<ServerId> {
    let (status, connection) = ask_all(pool, namespace)?;
    let server = &pool.address.servers[status.index];
    if !status.has_fsync {
        return Err(invalid(format!(
            "{server} has fsync=off, so a crash would lose acknowledged records: set fsync=on"
        )));
    }
    if let Some(table) = &status.unlogged_table {
        return Err(invalid(format!(
            "the table {table} is unlogged, so a crash or a failover would empty it: run ALTER TABLE {table} SET LOGGED"
        )));
    }
    let Status { synchronous_names, standbys, .. } = &status;
    match (pool.set_primary(&status, connection), synchronous_names.is_empty()) {
        (false, _) => {}
        (true, false) => {
            tracing::info!(%server, standbys, ?synchronous_names, "found the primary of the WAL")
        }
        (true, true) => tracing::warn!(
            %server,
            standbys,
            "the primary of the WAL waits for no standby: unless its storage is replicated, as in most managed \
             services, a failover can lose acknowledged records; set synchronous_standby_names"
        ),
    }
    Ok(status.id)
}

/// A demoted primary may still accept writes, so the newest timeline decides.
fn ask_all(pool: &Arc<Pool>, namespace: Namespace) -> io::Result<(Status, Connection)> {
    let (sender, answers) = mpsc::channel();
    for index in 0..pool.address.servers.len() {
        let pool = Arc::clone(pool);
        let sender = sender.clone();
        let thread = std::thread::Builder::new().name("ottla-primary".to_owned());
        thread.spawn(move || drop(sender.send((index, ask(&pool.address, index, namespace)))))?;
    }
    drop(sender);
    let mut primaries = Vec::new();
    let mut failures = Vec::new();
    let mut kind = ErrorKind::Other;
    while let Ok((index, answer)) =
        answers.recv_timeout(if primaries.is_empty() { Duration::MAX } else { RIVAL_TIMEOUT })
    {
        match answer {
            Ok(primary) => primaries.push(primary),
            Err(error) => {
                failures.push(format!("{}: {error}", pool.address.servers[index]));
                if matches!(error.kind(), ErrorKind::PermissionDenied | ErrorKind::InvalidInput) {
                    kind = error.kind();
                }
            }
        }
    }
    let newest =
        primaries.into_iter().max_by_key(|(status, _)| (status.timeline.clone(), Reverse(status.index)));
    newest.ok_or_else(|| io::Error::new(kind, format!("no primary can be used: {}", failures.join("; "))))
}

fn ask(address: &Address, index: usize, namespace: Namespace) -> io::Result<(Status, Connection)> {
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
