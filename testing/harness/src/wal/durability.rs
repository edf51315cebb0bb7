//! A row that the primary shows may be missing on the standby, or on the disk.

use super::commands::restore;
use super::deployment::{Deployment, expect_failure, expect_refusal};
use super::guide;
use super::requests::LIMIT;
use super::tables::TABLES;
use crate::launch::postgres;
use crate::process;

pub(super) const LOSS: &str = "has lost acknowledged writes";

pub(super) fn stopped_standby(deployment: &mut Deployment) -> Result<(), String> {
    deployment.start()?;
    let writes = deployment.write_unreplicated_rows()?;
    deployment.pair.restart_primary()?;
    deployment.expect_hidden(&writes, "after a restart of the primary", |_| Ok(()))?;
    deployment.cancel_waits(&writes, "after a restart of the primary and cancelled waits")?;
    deployment.pair.start_standby()?;
    deployment.finish_writes(writes)
}

/// Nodes that start or take over can read rows that a failover then takes back. That is no loss.
pub(super) fn unreplicated_rows(deployment: &mut Deployment) -> Result<(), String> {
    deployment.start()?;
    let writes = deployment.write_unreplicated_rows()?;
    deployment.cluster.nodes[2].spawn()?;
    deployment.cancel_waits(&writes, "after the restart of a replica")?;
    deployment.cluster.nodes[0].spawn()?;
    for _ in 0..3 {
        deployment.cancel_waits(&writes, "after the restart of the leader")?;
    }
    deployment.pair.fail_over()?;
    deployment.finish_writes(writes)?;
    deployment.stop()?;
    deployment.start()
}

/// The setting is cleared under running nodes, while the standby still follows.
pub(super) fn asynchronous_standby(deployment: &mut Deployment) -> Result<(), String> {
    const REFUSAL: &str = "does not wait for a standby";
    deployment.start()?;
    deployment.pair.primary.set("synchronous_standby_names", "")?;
    let writes = deployment.begin_writes();
    process::wait_until(LIMIT, "the reason in a node's log", || {
        deployment.expect_hidden(&writes, "without a synchronous standby", |_| Ok(()))?;
        Ok(deployment.cluster.nodes.iter().any(|node| node.output().contains(REFUSAL)))
    })?;
    deployment.pair.primary.set("synchronous_standby_names", "standby")?;
    deployment.finish_writes(writes)?;
    deployment.stop()?;

    deployment.pair.primary.set("synchronous_standby_names", "")?;
    expect_refusal(&mut deployment.cluster.nodes[0], REFUSAL)?;
    restore(deployment, "copy", &[])?;
    deployment.cluster.set_wal(Some(&format!("{}&ottla_replication=none", deployment.pair.url())));
    expect_refusal(&mut deployment.cluster.nodes[0], "is for a single server")?;
    let only_server = [deployment.pair.primary.port.number];
    deployment.cluster.set_wal(Some(&postgres::url(&only_server, "sslmode=disable&ottla_replication=none")));
    deployment.start()
}

/// The nodes are told, wrongly, that the storage is replicated.
pub(super) fn asynchronous_failover(deployment: &mut Deployment) -> Result<(), String> {
    deployment.trust_storage();
    deployment.start()?;
    deployment.await_bundles()?;
    let early_objects = deployment.objects()?;
    deployment.write_and_verify()?;
    let replicated = deployment.acknowledged.len();
    deployment.pair.primary.set("synchronous_standby_names", "")?;
    deployment.pair.standby.kill();
    deployment.write_and_verify()?;
    deployment.await_bundles()?;
    deployment.pair.fail_over()?;
    deployment.cluster.nodes.iter_mut().try_for_each(|node| expect_failure(node, LOSS))?;
    restore(deployment, "all", &[])?;
    // If the bucket had been unavailable, the new primary would have more of the log than the bundles.
    for key in deployment.objects()?.difference(&early_objects).filter(|key| key.starts_with("bundle/")) {
        deployment.delete_object(key)?;
    }
    deployment.acknowledged.truncate(replicated);
    restore(deployment, "rest", &[])?;
    expect_refusal(&mut deployment.cluster.nodes[0], LOSS)?;
    guide::follow(deployment, guide::OUTDATED_DATABASE)?;
    deployment.start()
}

pub(super) fn unsafe_server(deployment: &mut Deployment) -> Result<(), String> {
    let refuse_without_fsync = |deployment: &mut Deployment| {
        deployment.pair.primary.set("fsync", "off")?;
        expect_refusal(&mut deployment.cluster.nodes[0], "fsync")?;
        deployment.pair.primary.set("fsync", "on")
    };
    refuse_without_fsync(deployment)?;
    deployment.start()?;
    deployment.stop()?;
    refuse_without_fsync(deployment)?;
    let tables = deployment.pair.primary.sql(&format!("SELECT oid::regclass FROM {TABLES}"))?;
    // Without any table, the one empty name fails.
    for table in tables.split('\n') {
        deployment.pair.primary.sql(&format!("ALTER TABLE {table} SET UNLOGGED"))?;
        expect_refusal(&mut deployment.cluster.nodes[0], "unlogged")
            .map_err(|why| format!("{table}: {why}"))?;
        deployment.pair.primary.sql(&format!("ALTER TABLE {table} SET LOGGED"))?;
    }
    deployment.start()
}

/// The default of the server changes under open sessions, and that of the role before new ones.
pub(super) fn synchronous_commit(deployment: &mut Deployment) -> Result<(), String> {
    deployment.start()?;
    deployment.pair.primary.set("synchronous_commit", "off")?;
    let writes = deployment.write_without_standby()?;
    deployment.pair.start_standby()?;
    deployment.finish_writes(writes)?;
    deployment.stop()?;
    deployment.pair.primary.set("synchronous_commit", "on")?;
    deployment.pair.primary.sql("ALTER ROLE ottla SET synchronous_commit = off")?;
    deployment.start()?;
    let writes = deployment.write_without_standby()?;
    deployment.pair.fail_over()?;
    deployment.finish_writes(writes)
}
