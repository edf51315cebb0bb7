//! Finds the primary among the servers of the URL, and refuses one that can lose a commit (C-42).

use super::connection::Connection;
use super::error::invalid;
use super::pool::Pool;
use super::sql::Namespace;
use super::status::{Status, ask};
use crate::wal::database::ServerId;
use std::cmp::Reverse;
use std::io::{self, ErrorKind};
use std::sync::{Arc, mpsc};
use std::time::Duration;

/// After one primary has answered, how long the other servers have to show a newer timeline.
const RIVAL_TIMEOUT: Duration = Duration::from_millis(300);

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
