//! The end of a run with a WAL: a standby that lacks acknowledged slots is promoted, and no node may continue (C-41).

use crate::plan::ms;
use crate::world::World;
use ottla_bucket::MemoryDatabase;
use std::sync::atomic::Ordering::Relaxed;
use tokio::time::sleep;

/// More than a replica of an idle leader is behind.
const LOST_SLOTS: usize = 10;

pub(super) async fn check(world: &World, database: &MemoryDatabase) {
    let refusals = || world.figures.refusals_of_wal.load(Relaxed);
    if refusals() > 0 {
        return world.find("a node has missed a slot, although all failovers were synchronous".to_owned());
    }
    // Only heartbeats are lost, so that the history of the clients stays valid.
    sleep(ms(5000)).await;
    database.fail_over(LOST_SLOTS);
    let last = database.last_key();
    sleep(ms(5000)).await;
    if database.last_key() != last {
        world.find(format!("the log has gone back to {last:?}, and was continued"));
    } else if refusals() == 0 {
        world.find("no node says that the WAL has lost slots".to_owned());
    }
}
