//! Finds the primary among the servers of the URL, and refuses one that can lose a commit (C-42).

use super::pool::{Lane, Pool};
use super::replication::{PARAMETER, Standby};
use super::sql::Namespace;
use super::status::{Status, ask};
use ottla_postgres::{Connection, explain, invalid};
use std::cmp::Reverse;
use std::io::{self, ErrorKind};
use std::sync::{Arc, mpsc};
use std::time::Duration;

/// After one primary has answered, how long the other servers have to show a newer timeline.
const RIVAL_TIMEOUT: Duration = Duration::from_millis(300);

/// A primary that has answered.
struct Answer {
    status: Status,
    connection: Connection,
    is_new_connection: bool,
}

/// Makes the pool use the primary. `known_schema` is where this process has found the main table before.
pub(super) fn find(pool: &Arc<Pool>, id: u64, known_schema: Option<&str>) -> io::Result<Status> {
    let Answer { status, connection, is_new_connection } = ask_all(pool, id, known_schema)?;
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
    if status.synchronous_names.is_empty() && pool.standby == Standby::Required {
        return Err(invalid(format!(
            "{server} does not wait for a standby, so a failover would lose acknowledged records: set \
             synchronous_standby_names there, or add a parameter to --wal: {PARAMETER}=storage if its disk is \
             replicated synchronously, as with RDS Multi-AZ, or {PARAMETER}=none if it is the only server"
        )));
    }
    if pool.set_primary(&status, connection, is_new_connection) {
        let Status { synchronous_names, standbys, .. } = &status;
        tracing::info!(%server, standbys, ?synchronous_names, "found the WAL primary");
    }
    if status.has_main_table {
        pool.with(Lane::Others, |connection| mend(connection, &status, &pool.namespace(id, &status.schema)))?;
    }
    Ok(status)
}

/// Revokes the privileges of other roles, and repairs what a change of `search_path` has done under a version that
/// names no schema.
fn mend(connection: &mut Connection, status: &Status, namespace: &Namespace) -> io::Result<()> {
    if let Some(roles) = &status.other_roles {
        connection.script(&namespace.make_private())?;
        tracing::warn!(
            ?roles,
            "revoked the privileges of other roles on the WAL tables, which hold records and credentials"
        );
    }
    if status.has_blind_guard {
        connection.script(&namespace.define_guard())?.replicated()?;
    }
    for row in connection.query(&namespace.stray_tables(), &[])?.map(|rows| rows.value).unwrap_or_default() {
        let (schema, table): (&str, &str) =
            (row.try_get(0).map_err(explain)?, row.try_get(1).map_err(explain)?);
        if let Some(span) = namespace.span_of_table(table) {
            connection.script(&namespace.adopt(status.id, schema, span))?.replicated()?;
            tracing::warn!(table, from = ?schema, to = ?status.schema, "moved a WAL table that was in another schema");
        }
    }
    Ok(())
}

/// A server may refuse new connections while the open ones work: it has reached a limit, or the password has changed.
fn ask_one(pool: &Pool, index: usize, id: u64, known_schema: Option<&str>) -> io::Result<Answer> {
    let (mut connection, is_new_connection) =
        match Connection::open(&pool.address, &pool.address.servers[index]) {
            Ok(connection) => (connection, true),
            // After a timeout, an open connection would only time out too.
            Err(error) if error.kind() == ErrorKind::TimedOut => return Err(error),
            Err(error) => (pool.take_idle(index).ok_or(error)?, false),
        };
    Ok(Answer { status: ask(&mut connection, index, id, known_schema)?, connection, is_new_connection })
}

/// A demoted primary may still accept writes, so the newest timeline decides.
fn ask_all(pool: &Arc<Pool>, id: u64, known_schema: Option<&str>) -> io::Result<Answer> {
    let (sender, answers) = mpsc::channel();
    for index in 0..pool.address.servers.len() {
        let pool = Arc::clone(pool);
        let sender = sender.clone();
        let schema = known_schema.map(str::to_owned);
        let thread = std::thread::Builder::new().name("ottla-primary".to_owned());
        thread.spawn(move || drop(sender.send((index, ask_one(&pool, index, id, schema.as_deref())))))?;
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
    let newest = primaries
        .into_iter()
        .max_by_key(|Answer { status, .. }| (status.timeline.clone(), Reverse(status.index)));
    newest.ok_or_else(|| io::Error::new(kind, format!("no usable primary: {}", failures.join("; "))))
}
