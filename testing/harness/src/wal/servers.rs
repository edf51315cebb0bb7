//! The nodes must use the primary, and no other server that answers.

use super::case::Case;
use crate::launch::postgres;
use crate::process::ReservedPort;

/// The URL names a server that is down, then the standby, then the primary.
pub(super) fn standby_first(case: &mut Case) -> Result<(), String> {
    let closed = ReservedPort::new()?;
    let ports = [closed.number, case.pair.standby.port.number, case.pair.primary.port.number];
    case.deployment.set_wal(Some(&postgres::url(&ports, "sslmode=disable")));
    case.start()?;
    // It still confirms commits, but a reader would miss them.
    case.pair.standby.sql("SELECT pg_wal_replay_pause()")?;
    case.write_and_verify()?;
    case.restart_leader()?;
    case.write_and_verify()?;
    case.pair.fail_over()?;
    case.write_and_verify()
}

/// The former primary is first in the URL. It keeps its connections and its old rows, and refuses writes.
pub(super) fn demoted_primary(case: &mut Case) -> Result<(), String> {
    // The pair has no third server that could be the standby of the new primary.
    case.trust_storage();
    case.start()?;
    case.pair.primary.set("default_transaction_read_only", "on")?;
    case.pair.standby.set("synchronous_standby_names", "")?;
    case.pair.promote()?;
    case.write_and_verify()?;
    case.restart_leader()?;
    case.write_and_verify()?;
    case.pair.standby.kill();
    case.stop()?;
    case.start()
}

/// The former primary still accepts writes. Neither server has a standby until it becomes one.
pub(super) fn two_primaries(case: &mut Case) -> Result<(), String> {
    case.start()?;
    case.pair.promote()?;
    let writes = case.begin_writes();
    for _ in 0..2 {
        case.expect_hidden(&writes, "with two primaries", |pair| pair.standby.cancel_waits().map(drop))?;
    }
    case.pair.rebuild_standby()?;
    case.finish_writes(writes)?;
    case.stop()?;
    case.start()
}

pub(super) fn pgbouncer(case: &mut Case) -> Result<(), String> {
    // A node that overrides this only once for each connection would not wait for the standby.
    case.pair.primary.sql("ALTER ROLE ottla SET synchronous_commit = off")?;
    let port = ReservedPort::new()?;
    let _pgbouncer = case.pair.start_pgbouncer(port.number)?;
    case.deployment.set_wal(Some(&postgres::url(&[port.number], "sslmode=disable")));
    case.start()?;
    case.restart_leader()?;
    case.write_and_verify()?;
    let writes = case.write_unreplicated_rows()?;
    case.pair.start_standby()?;
    case.finish_writes(writes)?;
    case.stop()?;
    // Another address of the same database is the same log.
    case.deployment.set_wal(Some(&case.pair.url()));
    case.start()
}
