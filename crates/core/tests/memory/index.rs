//! Partitions with many parts, batches and aborted transactions.

use crate::memory::state::{Node, PARTITIONS, TOPIC, name};
use crate::memory::{SMALL, limit, used};
use ottla_test_support::allocations::retained_by;
use ottla_types::record::{
    AbortedRestored, AbortedTransaction, BatchPlace, BatchesRestored, LogRecord, LogStartMoved,
    PartitionRecord, PartsInstalled, RunPart, StoredBatch,
};
use ottla_types::{LogPosition, Millis, Offset, ProducerId, TopicPartition};
use std::ops::Range;

fn last_partition(node: &Node) -> TopicPartition {
    node.shard.partitions().iter().last().unwrap().0
}

/// Puts compacted parts of `span` offsets each in the place of these offsets.
fn install(node: &mut Node, offsets: Range<i64>, span: u16) {
    let part = |base| RunPart {
        run: 1,
        base_offset: Offset(base),
        last_offset: Offset(base + i64::from(span) - 1),
        bytes: 100,
        max_timestamp: node.now,
        appended: Millis::NONE,
        data: 0,
        directory: 0,
        pages: 1,
        clean: true,
        horizon: Millis::NONE,
    };
    let installed = PartsInstalled {
        partition: last_partition(node),
        from: Offset(offsets.start),
        to: Offset(offsets.end - 1),
        parts: offsets.step_by(span.into()).map(part).collect(),
    };
    node.apply(&installed.into());
}

fn abort(node: &mut Node, offsets: Range<i64>) {
    let one = |first| AbortedTransaction {
        producer_id: ProducerId(1),
        first_offset: Offset(first),
        marker_offset: Offset(first + 1),
    };
    let row = AbortedRestored { partition: last_partition(node), aborted: offsets.map(one).collect() };
    node.apply(&LogRecord::Partitions(PartitionRecord::AbortedRestored(row)));
}

fn append(node: &mut Node, offsets: Range<i64>) {
    let batch = |offset: i64| StoredBatch {
        base_offset: Offset(offset),
        last_offset: Offset(offset),
        max_timestamp: node.now,
        appended: Millis::NONE,
        place: BatchPlace::Log { position: LogPosition(offset.unsigned_abs() * 100), size: 100 },
    };
    let row = BatchesRestored { partition: last_partition(node), batches: offsets.map(batch).collect() };
    node.apply(&row.into());
}

fn delete_before(node: &mut Node, offset: i64) {
    let moved = LogStartMoved { partition: last_partition(node), log_start: Offset(offset) };
    node.apply(&LogRecord::Partitions(PartitionRecord::LogStartMoved(moved)));
}

#[test]
fn the_estimate_covers_the_index_after_growth_retention_and_merges() {
    let changes: [fn(&mut Node); 3] = [
        |_| {},
        |node| (1..100).for_each(|step| delete_before(node, step * 1000)),
        |node| (0..1000).for_each(|step| install(node, step * 100..(step + 1) * 100, 100)),
    ];
    for change in changes {
        let (node, bytes) = retained_by(|| {
            let mut node = Node::new(&[]).with_topic();
            install(&mut node, 0..100_000, 1);
            abort(&mut node, 0..100_000);
            change(&mut node);
            node
        });
        assert!((bytes..3 * bytes).contains(&used(&node)), "{bytes} allocated, {} estimated", used(&node));
    }
}

#[test]
fn a_snapshot_piece_copies_no_long_list_and_misses_later_changes() {
    let mut node = Node::new(&[]).with_topic();
    install(&mut node, 0..100_000, 1);
    append(&mut node, 100_000..200_000);
    abort(&mut node, 0..200_000);
    let rows = node.shard.snapshot();
    let (piece, bytes) = retained_by(|| node.shard.capture_piece(None, usize::MAX));
    assert!(bytes < 20_000, "{bytes}");
    delete_before(&mut node, 500);
    install(&mut node, 90_000..110_000, 100);
    append(&mut node, 200_000..201_000);
    abort(&mut node, 200_000..201_000);
    assert!(node.shard.snapshot() != rows);
    assert!(piece.into_rows().eq(rows));
}

#[test]
fn an_index_above_the_limit_refuses_new_state_and_leaves_existing_state_its_quarter() {
    let mut node = Node::new(&SMALL).with_topic();
    let end = node.begin("shop", TOPIC, 1, "readers").unwrap();
    node.ask(end).unwrap();
    install(&mut node, 0..200_000, 1);
    abort(&mut node, 0..200_000);
    let before = used(&node);
    assert!(before > 2 * limit(&node));
    assert!(!node.create_topic("new", 1) && !node.commit("new", TOPIC, 1, 0));
    assert!(node.commit("readers", TOPIC, PARTITIONS, 100));
    let end = node.begin("shop", TOPIC, PARTITIONS - 1, "readers").unwrap();
    node.ask(end).unwrap();
    assert!((0..1000).any(|number| !node.join_classic("readers", &name(number), 50_000)));
    assert!((limit(&node) / 5..limit(&node) / 3).contains(&(used(&node) - before)));
}
