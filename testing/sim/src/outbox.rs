//! Applications write to an outbox while its database restarts, fails over, loses its slot and changes its publication.
//!
//! The topic is compared with the database throughout the run. At the end, the database does something that the relay
//! cannot repair, and the relay must stop.

use crate::database::Outbox;
use crate::database::model::{GROUP, TOPIC, lsn};
use crate::lock::hold;
use crate::plan::ms;
use crate::random::Random;
use crate::world::{World, rest};
use ottla_core::offsets::OffsetLookup;
use ottla_core::partitions::Isolation;
use ottla_outbox::status::State;
use ottla_types::TopicPartition;
use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;
use std::sync::atomic::Ordering::Relaxed;
use tokio::task::JoinSet;
use tokio::time::{sleep, timeout};

const WRITERS: usize = 3;
const TRANSACTIONS_PER_WRITER: usize = 40;
/// How many seconds the relay has to catch up, or to stop, after the last fault.
const FINAL_SECONDS: usize = 120;

/// Runs the applications and the database's faults.
pub(crate) async fn work(world: Arc<World>, mut random: Random) {
    hold(&world.outbox.model).faults = random.pick(&[0, 3, 10]);
    let mut writers = JoinSet::new();
    for number in 0..WRITERS {
        writers.spawn(write(Arc::clone(&world), number, random.fork()));
    }
    let audits = async {
        loop {
            sleep(ms(700)).await;
            audit(&world).await;
        }
    };
    tokio::select! {
        biased;
        _ = writers.join_all() => {}
        () = replicate(&world, random.fork()) => {}
        () = strike(&world, random.fork()) => {}
        () = audits => {}
    }
}

/// Each writer has keys of its own, as if it had locked them.
async fn write(world: Arc<World>, number: usize, mut random: Random) {
    for _ in 0..TRANSACTIONS_PER_WRITER {
        rest(&mut random, 2000).await;
        let mut rows = BTreeMap::new();
        for _ in 0..if random.per_mille(40) { 200 } else { random.within(1..6) } {
            rows.insert(world.outbox.next_row(), format!("{number}-{}", random.within(0..4)));
            rest(&mut random, 10).await;
        }
        hold(&world.outbox.model).insert(rows);
    }
}

pub(crate) async fn replicate(world: &World, mut random: Random) {
    loop {
        let is_stalled = !world.is_calm() && random.per_mille(5);
        rest(&mut random, if is_stalled { 5000 } else { 30 }).await;
        hold(&world.outbox.model).replicate();
    }
}

/// Without deletions, the slot must survive.
pub(crate) async fn strike(world: &World, mut random: Random) {
    let deletes = world.plan.deletes_outbox_rows();
    loop {
        let longest = random.pick(&[1000, 10_000]);
        rest(&mut random, longest).await;
        let model = &mut *hold(&world.outbox.model);
        let fault = random.within(0..6);
        world.say(format_args!(
            "database: fault {fault} with {} of {} commits replicated",
            model.replicated,
            model.wal.len()
        ));
        match fault {
            0 if deletes => {
                model.slot = None;
                model.generation += 1;
            }
            1 if deletes && world.plan.changes_publication() => model.hides_next_commit = true,
            2 | 3 => model.fail_over(model.replicated, fault == 2 || !deletes),
            _ => model.restart(),
        }
    }
}

/// Compares the topic and the group with the database. Returns whether they have everything.
async fn audit(world: &World) -> bool {
    let Ok(Some((offset, ids))) = timeout(ms(5000), read(world)).await else { return false };
    let model = hold(&world.outbox.model);
    let mut remaining = BTreeSet::from_iter(ids.iter().map(|(id, _)| *id));
    let mut anomalies = Vec::from_iter((remaining.len() < ids.len()).then_some("a row is published twice"));
    let mut published = 0;
    for commit in model.wal[..model.replicated].iter().filter(|commit| !commit.rows.is_empty()) {
        let count = commit.rows.keys().filter(|id| remaining.remove(id)).count();
        anomalies
            .extend((0 < count && count < commit.rows.len()).then_some("a transaction is partly published"));
        anomalies.extend(
            (count == 0 && commit.offset == offset).then_some("an offset is committed without its rows"),
        );
        published += i64::from(count > 0);
    }
    anomalies.extend((!remaining.is_empty()).then_some("a row is published that the standby does not have"));
    // Rows that the publication has skipped arrive late.
    let mut latest = BTreeMap::new();
    let is_ordered = model.publication > 0 || ids.iter().all(|(id, key)| latest.insert(key, id) < Some(id));
    anomalies.extend((!is_ordered).then_some("the rows of a key are out of order"));
    if let Some(anomaly) = anomalies.first().filter(|_| world.findings().is_empty()) {
        world.find(format!("outbox: {anomaly}"));
    }
    world.figures.outbox_rows.store(ids.len() as u64, Relaxed);
    let is_clean = !world.plan.deletes_outbox_rows() || model.table(model.wal.len()).is_empty();
    Some(published) == model.offset() && offset == model.offset() && is_clean
}

/// The group's offset, and then the id and the key of each committed record.
async fn read(world: &World) -> Option<(Option<i64>, Vec<(u64, Vec<u8>)>)> {
    let leader = hold(&world.outbox.leader).upgrade()?;
    let offset = leader.host().read(|shard, _| {
        let at = TopicPartition { topic: shard.catalog().topic_named(TOPIC)?.id, partition: 0 };
        match shard.offsets().fetch(GROUP, at, false) {
            OffsetLookup::Offset(committed) => Some(committed.offset.0),
            _ => None,
        }
    });
    let offset = offset.await.ok()?;
    let records = leader.records(TOPIC, Isolation::Committed).await.ok()?.into_iter();
    let ids = records.map(|record| {
        Some((str::from_utf8(record.headers.first()?.1.as_ref()?).ok()?.parse().ok()?, record.key?))
    });
    Some((offset, ids.collect::<Option<_>>()?))
}

/// After the last fault: the relay must catch up, and must then notice a database that contradicts it.
pub(crate) async fn finish(world: &World, random: &mut Random) {
    hold(&world.outbox.model).faults = 0;
    let standby = replicate(world, random.fork());
    let checks = async {
        expect(world, "does not catch up", async || {
            audit(world).await && world.outbox.status().state == State::Streaming
        })
        .await;
        world.figures.outbox_recoveries.store(world.outbox.status().recoveries, Relaxed);
        let what = contradict(&world.outbox, random);
        expect(world, what, async || world.outbox.status().state == State::Stopped).await;
    };
    tokio::select! {
        biased;
        () = checks => {}
        () = standby => {}
    }
}

async fn expect(world: &World, failure: &str, holds: impl AsyncFn() -> bool) {
    for _ in 0..FINAL_SECONDS {
        if holds().await {
            return;
        }
        sleep(ms(1000)).await;
    }
    world.find(format!("the outbox {failure}: {:?}", world.outbox.status()));
}

/// Returns what it means if the relay continues.
fn contradict(outbox: &Outbox, random: &mut Random) -> &'static str {
    let row = outbox.next_row();
    let mut model = hold(&outbox.model);
    let end = model.wal.len();
    let before_last_rows = model.wal.iter().rposition(|commit| !commit.rows.is_empty()).unwrap_or(0);
    let failure = match random.within(0..3) {
        0 => {
            model.fail_over(before_last_rows, false);
            "continues after an asynchronous failover"
        }
        1 => {
            model.restore(before_last_rows);
            "continues on a restored database"
        }
        _ => {
            model.slot.iter_mut().for_each(|slot| slot.saved = lsn(end + 1));
            model.restart();
            "continues with a slot that is ahead"
        }
    };
    // The WAL grows past its former end before the relay is back.
    model.hides_next_commit = false;
    while model.wal.len() <= end {
        model.insert(BTreeMap::from([(row, String::new())]));
    }
    failure
}
