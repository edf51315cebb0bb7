//! Applications that take a new transactional id for each transaction, next to others.

use super::state::{Node, TOPIC};
use super::{SMALL, limit, unrelated_name, used};
use ottla_core::partitions::{Produce, ProduceError};
use ottla_core::transactions::{EndTxn, InitProducerId, TransactionCheck};
use ottla_core::{Effect, Effects, Input};
use ottla_types::record::{LogRecord, PartitionRecord};
use ottla_types::{Millis, ProducerEpoch, ProducerId};

type Owner = (ProducerId, ProducerEpoch);

/// A node with room for about 2,500 ids, which keeps its log.
fn small_node() -> Node {
    let mut node = Node::new(&SMALL);
    node.log = Some(Vec::new());
    let mut node = node.with_topic();
    assert!(node.create_topic("ballast", 9000));
    node
}

fn run_timers(node: &mut Node) {
    while node.shard.deadline().is_some_and(|deadline| deadline <= node.now) {
        let mut effects = Effects::default();
        node.shard.step(node.now, Input::Tick, &mut effects);
        for effect in effects.drain() {
            if let Effect::Append(record) = effect {
                node.apply(&record);
                node.log.as_mut().unwrap().push(record);
            }
        }
    }
}

fn init(node: &mut Node, id: &str) -> Owner {
    let init =
        InitProducerId { transactional_id: Some(id.to_owned()), timeout: Millis(900_000), given: None };
    node.ask(init).unwrap()
}

fn write(node: &mut Node, id: &str, owner: Owner, partitions: i32) -> Result<(), ProduceError> {
    let batches = (0..partitions).map(|partition| node.batch(TOPIC, partition, owner.0, owner.1)).collect();
    let transactional_id = Some(id.to_owned());
    let produce = Produce { is_internal: false, transactional_id, check: TransactionCheck::Add, batches };
    node.ask(produce).into_iter().try_for_each(|result| result.map(drop).map_err(|refusal| refusal.error))
}

fn commit(id: &str, (producer_id, producer_epoch): Owner, bump: bool) -> EndTxn {
    EndTxn {
        transactional_id: id.to_owned(),
        producer_id,
        producer_epoch,
        commit: true,
        bump,
        early_acks: None,
        connection: Default::default(),
    }
}

/// Commits one transaction under a new id, and returns the request that did so.
fn use_once(node: &mut Node, id: &str, partitions: i32, bump: bool) -> EndTxn {
    node.now = node.now.after(Millis(10));
    let owner = init(node, id);
    write(node, id, owner, partitions).unwrap();
    node.ask(commit(id, owner, bump)).unwrap();
    run_timers(node);
    commit(id, owner, bump)
}

/// Runs a Flink job with two subtasks, and returns the commits of its last checkpoint.
fn run_job(node: &mut Node, prefix: &str, checkpoints: usize, bump: bool) -> Vec<EndTxn> {
    let mut last = Vec::new();
    for checkpoint in 1..=checkpoints {
        let ids = (0..2).map(|subtask| format!("{prefix}-{subtask}-{checkpoint}"));
        last = ids.map(|id| use_once(node, &id, 6, bump)).collect();
    }
    last
}

/// A replay by [`Node::apply`] gives the batches other positions in the log.
fn rows_without_batches(node: &Node) -> Vec<LogRecord> {
    let mut rows = node.shard.snapshot();
    rows.retain(|row| !matches!(row, LogRecord::Partitions(PartitionRecord::BatchesRestored(_))));
    rows
}

#[test]
fn t_143_a_flink_job_leaves_room_for_others_and_every_job_can_recover() {
    for bump in [false, true] {
        let mut node = small_node();
        let zombie = init(&mut node, "shop-1");
        let shop = use_once(&mut node, "shop-1", 6, true);
        let stopped = run_job(&mut node, "job-1", 1000, bump);
        let lingering = init(&mut node, "job-1-0-1001");
        write(&mut node, "job-1-0-1001", lingering, 1).unwrap();
        let running = run_job(&mut node, "job-2", 2500, bump);
        assert!(node.shard.transactions().get("job-1-0-1").is_none());
        assert!(used(&node) <= limit(&node) / 4 * 3);

        // This topic needs more than the free quarter.
        assert!(node.create_topic("new", 5000) && node.join_consumer("readers", "member"));
        run_timers(&mut node);
        use_once(&mut node, "newcomer", 6, bump);
        assert_eq!(node.shard.memory_refusals(), 0);

        for commit in stopped.into_iter().chain(running) {
            node.ask(commit).expect("a job commits its last checkpoint again");
        }
        assert!(node.shard.transactions().open().map(|open| open.state().producer_id).eq([lingering.0]));

        assert_eq!(write(&mut node, "shop-1", zombie, 1), Err(ProduceError::StaleEpoch));
        let idle = node.ask(shop).expect("the idle producer keeps its id");
        write(&mut node, "shop-1", idle, 6).unwrap();
        node.ask(commit("shop-1", idle, true)).unwrap();

        let mut replayed = Node::new(&SMALL);
        node.log.take().unwrap().iter().for_each(|record| replayed.apply(record));
        assert!(rows_without_batches(&replayed) == rows_without_batches(&node));
    }
}

#[test]
fn t_143_random_ids_are_forgotten_oldest_first_and_stay_fenced() {
    let mut node = small_node();
    let shop = use_once(&mut node, "shop-1", 1, true);
    let id = |number: u32| format!("shop-{:08x}-4abc-8def-a", number.wrapping_mul(0x9e37_79b9));
    let first = use_once(&mut node, &id(0), 1, false);
    for number in 1..8000 {
        use_once(&mut node, &id(number), 1, false);
    }
    assert!((7000..8000).all(|number| node.shard.transactions().get(&id(number)).is_some()));
    assert!(write(&mut node, &id(0), (first.producer_id, first.producer_epoch), 1).is_err());
    assert!(node.ask(first).is_err());
    assert!(node.ask(shop).is_ok());
}

#[test]
fn t_143_ids_without_a_pattern_leave_room_too() {
    let mut node = Node::new(&SMALL);
    node.log = Some(Vec::new());
    let mut node = node.with_topic();
    for number in 0..30_000 {
        node.now = node.now.after(Millis(10));
        init(&mut node, &unrelated_name(number));
        run_timers(&mut node);
    }
    assert!(node.create_topic("new", 5000));
    assert!((20_000..30_000).all(|number| node.shard.transactions().get(&unrelated_name(number)).is_some()));
}
