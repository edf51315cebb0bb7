//! A row that the primary shows may be missing on the standby, or on the disk.

use super::case::{Case, expect_failure, expect_refusal};
use super::commands::restore;
use super::guide;
use super::requests::LIMIT;
use super::tables::TABLES;
use crate::launch::postgres;
use crate::process;

pub(super) const LOSS: &str = "has lost acknowledged writes";

pub(super) fn stopped_standby(case: &mut Case) -> Result<(), String> {
    case.start()?;
    let writes = case.write_unreplicated_rows()?;
    case.pair.restart_primary()?;
    case.expect_hidden(&writes, "after a restart of the primary", |_| Ok(()))?;
    case.cancel_waits(&writes, "after a restart of the primary and cancelled waits")?;
    case.pair.start_standby()?;
    case.finish_writes(writes)
}

/// Nodes that start or take over can read rows that a failover then takes back. That is no loss.
pub(super) fn unreplicated_rows(case: &mut Case) -> Result<(), String> {
    case.start()?;
    let writes = case.write_unreplicated_rows()?;
    case.deployment.nodes[2].spawn()?;
    case.cancel_waits(&writes, "after the restart of a replica")?;
    case.deployment.nodes[0].spawn()?;
    for _ in 0..3 {
        case.cancel_waits(&writes, "after the restart of the leader")?;
    }
    case.pair.fail_over()?;
    case.finish_writes(writes)?;
    case.stop()?;
    case.start()
}

/// The setting is cleared under running nodes, while the standby still follows.
pub(super) fn asynchronous_standby(case: &mut Case) -> Result<(), String> {
    const REFUSAL: &str = "does not wait for a standby";
    case.start()?;
    case.pair.primary.set("synchronous_standby_names", "")?;
    let writes = case.begin_writes();
    process::wait_until(LIMIT, "the reason in a node's log", || {
        case.expect_hidden(&writes, "without a synchronous standby", |_| Ok(()))?;
        Ok(case.deployment.nodes.iter().any(|node| node.output().contains(REFUSAL)))
    })?;
    case.pair.primary.set("synchronous_standby_names", "standby")?;
    case.finish_writes(writes)?;
    case.stop()?;

    case.pair.primary.set("synchronous_standby_names", "")?;
    expect_refusal(&mut case.deployment.nodes[0], REFUSAL)?;
    restore(case, "copy", &[])?;
    case.deployment.set_wal(Some(&format!("{}&ottla_replication=none", case.pair.url())));
    expect_refusal(&mut case.deployment.nodes[0], "is for a single server")?;
    let only_server = [case.pair.primary.port.number];
    case.deployment.set_wal(Some(&postgres::url(&only_server, "sslmode=disable&ottla_replication=none")));
    case.start()
}

/// The nodes are told, wrongly, that the storage is replicated.
pub(super) fn asynchronous_failover(case: &mut Case) -> Result<(), String> {
    case.trust_storage();
    case.start()?;
    case.await_bundles()?;
    let early_objects = case.objects()?;
    case.write_and_verify()?;
    let replicated = case.acknowledged.len();
    case.pair.primary.set("synchronous_standby_names", "")?;
    case.pair.standby.kill();
    case.write_and_verify()?;
    case.await_bundles()?;
    case.pair.fail_over()?;
    case.deployment.nodes.iter_mut().try_for_each(|node| expect_failure(node, LOSS))?;
    restore(case, "all", &[])?;
    // If the bucket had been unavailable, the new primary would have more of the log than the bundles.
    for key in case.objects()?.difference(&early_objects).filter(|key| key.starts_with("bundle/")) {
        case.delete_object(key)?;
    }
    case.acknowledged.truncate(replicated);
    restore(case, "rest", &[])?;
    expect_refusal(&mut case.deployment.nodes[0], LOSS)?;
    guide::follow(case, guide::OUTDATED_DATABASE)?;
    case.start()
}

pub(super) fn unsafe_server(case: &mut Case) -> Result<(), String> {
    let refuse_without_fsync = |case: &mut Case| {
        case.pair.primary.set("fsync", "off")?;
        expect_refusal(&mut case.deployment.nodes[0], "fsync")?;
        case.pair.primary.set("fsync", "on")
    };
    refuse_without_fsync(case)?;
    case.start()?;
    case.stop()?;
    refuse_without_fsync(case)?;
    let tables = case.pair.primary.sql(&format!("SELECT oid::regclass FROM {TABLES}"))?;
    // Without any table, the one empty name fails.
    for table in tables.split('\n') {
        case.pair.primary.sql(&format!("ALTER TABLE {table} SET UNLOGGED"))?;
        expect_refusal(&mut case.deployment.nodes[0], "unlogged").map_err(|why| format!("{table}: {why}"))?;
        case.pair.primary.sql(&format!("ALTER TABLE {table} SET LOGGED"))?;
    }
    case.start()
}

/// The default of the server changes under open sessions, and that of the role before new ones.
pub(super) fn synchronous_commit(case: &mut Case) -> Result<(), String> {
    case.start()?;
    case.pair.primary.set("synchronous_commit", "off")?;
    let writes = case.write_without_standby()?;
    case.pair.start_standby()?;
    case.finish_writes(writes)?;
    case.stop()?;
    case.pair.primary.set("synchronous_commit", "on")?;
    case.pair.primary.sql("ALTER ROLE ottla SET synchronous_commit = off")?;
    case.start()?;
    let writes = case.write_without_standby()?;
    case.pair.fail_over()?;
    case.finish_writes(writes)
}
