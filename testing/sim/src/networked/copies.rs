//! A node starts on a copy of the WAL while the cluster runs. It must be refused, and leave the bucket alone (C-45).

use super::clock::BucketTime;
use super::node::process_client;
use crate::plan::ms;
use crate::world::{World, count};
use ottla_broker::host::{DrivenNode, drive_on_bucket};
use ottla_bucket::{MemoryBucket, MemoryDatabase};
use ottla_store::{BucketOptions, OpenError};
use ottla_types::Millis;
use std::sync::Arc;
use tokio::time::{sleep, timeout};

/// The history of the clients, which is read afterwards, shows whether the node has damaged anything.
pub(super) async fn check(
    world: &World,
    bucket: &MemoryBucket,
    time: &Arc<BucketTime>,
    copy: &MemoryDatabase,
    nonce: u64,
) {
    let now = || Millis(1_700_000_000_000 + world.now() as i64);
    let run_process = async || {
        let connection = bucket.connect(|_| {});
        let options = BucketOptions::new(
            process_client(&connection, Some(copy), time, Default::default(), world.plan.seed),
            nonce,
        );
        let mut role = drive_on_bucket(options, world.plan.host(), &now)?;
        while let DrivenNode::Replica(replica) = role {
            sleep(ms(100)).await;
            role = replica.follow(&now)?;
        }
        connection.disconnect_after(0);
        Ok(())
    };
    let until_refused = async {
        loop {
            // As in the binary, a node starts again from a snapshot that was written meanwhile.
            match run_process().await {
                Err(OpenError::Outdated) => sleep(ms(100)).await,
                outcome => return outcome,
            }
        }
    };
    match timeout(ms(30_000), until_refused).await {
        Ok(Err(OpenError::Lost(_) | OpenError::OtherHistory { .. })) => {
            count(&world.figures.refused_copies);
        }
        Ok(Err(error)) => world.find(format!("a node on a copy of the WAL gives the wrong reason: {error}")),
        Ok(Ok(())) => world.find("a node on a copy of the WAL leads".to_owned()),
        Err(_) => world.find("a node on a copy of the WAL keeps following".to_owned()),
    }
}
