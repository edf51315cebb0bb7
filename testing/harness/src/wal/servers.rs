//! The nodes must use the primary, and no other server that answers.

use super::deployment::Deployment;
use crate::launch::postgres;
use crate::process::ReservedPort;

/// The URL names a server that is down, then the standby, then the primary.
pub(super) fn standby_first(deployment: &mut Deployment) -> Result<(), String> {
    let closed = ReservedPort::new()?;
    let ports = [closed.number, deployment.pair.standby.port.number, deployment.pair.primary.port.number];
    deployment.cluster.set_wal(Some(&postgres::url(&ports, "sslmode=disable")));
    deployment.start()?;
    // It still confirms commits, but a reader would miss them.
    deployment.pair.standby.sql("SELECT pg_wal_replay_pause()")?;
    deployment.write_and_verify()?;
    deployment.restart_leader()?;
    deployment.write_and_verify()?;
    deployment.pair.fail_over()?;
    deployment.write_and_verify()
}

/// The former primary is first in the URL. It keeps its connections and its old rows, and refuses writes.
pub(super) fn demoted_primary(deployment: &mut Deployment) -> Result<(), String> {
    // The pair has no third server that could be the standby of the new primary.
    deployment.trust_storage();
    deployment.start()?;
    deployment.pair.primary.set("default_transaction_read_only", "on")?;
    deployment.pair.standby.set("synchronous_standby_names", "")?;
    deployment.pair.promote()?;
    deployment.write_and_verify()?;
    deployment.restart_leader()?;
    deployment.write_and_verify()?;
    deployment.pair.standby.kill();
    deployment.stop()?;
    deployment.start()
}

/// The former primary still accepts writes. Neither server has a standby until it becomes one.
pub(super) fn two_primaries(deployment: &mut Deployment) -> Result<(), String> {
    deployment.start()?;
    deployment.pair.promote()?;
    let writes = deployment.begin_writes();
    for _ in 0..2 {
        deployment
            .expect_hidden(&writes, "with two primaries", |pair| pair.standby.cancel_waits().map(drop))?;
    }
    deployment.pair.rebuild_standby()?;
    deployment.finish_writes(writes)?;
    deployment.stop()?;
    deployment.start()
}

pub(super) fn pgbouncer(deployment: &mut Deployment) -> Result<(), String> {
    // A node that overrides this only once for each connection would not wait for the standby.
    deployment.pair.primary.sql("ALTER ROLE ottla SET synchronous_commit = off")?;
    let port = ReservedPort::new()?;
    let _pgbouncer = deployment.pair.start_pgbouncer(port.number)?;
    deployment.cluster.set_wal(Some(&postgres::url(&[port.number], "sslmode=disable")));
    deployment.start()?;
    deployment.restart_leader()?;
    deployment.write_and_verify()?;
    let writes = deployment.write_unreplicated_rows()?;
    deployment.pair.start_standby()?;
    deployment.finish_writes(writes)?;
    deployment.stop()?;
    // Another address of the same database is the same log.
    deployment.cluster.set_wal(Some(&deployment.pair.url()));
    deployment.start()
}
