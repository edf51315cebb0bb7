//! A step must notice a state that no correct sequence of steps leads to. The planted bugs prove the other checks.
#![expect(clippy::unwrap_used, reason = "the default settings are valid")]

use bytes::Bytes;
use ottla_core::config::Settings;
use ottla_core::{Effects, Input, RecordPosition, Shard};
use ottla_types::record::{
    BatchAppended, CommittedOffset, ConsumerGroupUpdated, ConsumerMember, LogRecord, MemberAssignment,
    OffsetsStaged, PartitionRecord, PartitionRestored, TransactionState, TransactionStatus,
    TransactionUpdated,
};
use ottla_types::{
    BatchSummary, LogPosition, Millis, Offset, ProducerEpoch, ProducerId, TimestampType, TopicId,
    TopicPartition,
};
use std::collections::BTreeMap;

const PARTITION: TopicPartition = TopicPartition { topic: TopicId([1; 16]), partition: 0 };
const PRODUCER: ProducerId = ProducerId(7);

fn step_after(records: &[LogRecord]) {
    let mut shard = Shard::new(Settings::from_configs(&BTreeMap::new()).unwrap());
    for record in records {
        shard.apply(RecordPosition { position: LogPosition(0), payload: LogPosition(0) }, record);
    }
    // A state of this size is checked within a few steps.
    for _ in 0..10 {
        shard.step(Millis(0), Input::Durable(LogPosition(0)), &mut Effects::default());
    }
}

#[test]
#[should_panic(expected = "shares its producer id")]
fn two_transactional_ids_with_one_producer_id_are_noticed() {
    let created = |name: &str| {
        let state = TransactionState {
            transactional_id: name.to_owned(),
            producer_id: PRODUCER,
            previous_producer_id: ProducerId::NONE,
            epoch: ProducerEpoch(0),
            last_epoch: ProducerEpoch::NONE,
            timeout: Millis(1000),
            status: TransactionStatus::Empty,
            started: Millis::NONE,
            updated: Millis(0),
        };
        TransactionUpdated { state, partitions: Vec::new(), offset_partitions: Vec::new() }.into()
    };
    step_after(&[created("one"), created("other")]);
}

#[test]
#[should_panic(expected = "a partition has a hanging transaction")]
fn a_transactional_batch_outside_a_transaction_is_noticed() {
    let bounds = PartitionRestored { partition: PARTITION, log_start: Offset(0), next_offset: Offset(0) };
    let summary = BatchSummary {
        size: 100,
        last_offset_delta: 0,
        record_count: 1,
        base_timestamp: Millis(0),
        max_timestamp: Millis(0),
        timestamp_type: TimestampType::CreateTime,
        producer_id: PRODUCER,
        producer_epoch: ProducerEpoch(0),
        base_sequence: 0,
        transactional: true,
        control: false,
    };
    let batch = BatchAppended {
        partition: PARTITION,
        base_offset: Offset(0),
        leader_epoch: 0,
        at: Millis(0),
        summary,
        payload: Bytes::new(),
    };
    step_after(&[LogRecord::Partitions(PartitionRecord::PartitionRestored(bounds)), batch.into()]);
}

#[test]
#[should_panic(expected = "offsets are staged outside an open transaction")]
fn an_offset_that_is_staged_outside_a_transaction_is_noticed() {
    let offset =
        CommittedOffset { offset: Offset(1), leader_epoch: -1, metadata: String::new(), at: Millis(0) };
    let staged = OffsetsStaged {
        group_id: "group".to_owned(),
        producer_id: PRODUCER,
        producer_epoch: ProducerEpoch(0),
        offsets: vec![(PARTITION, offset)],
    };
    step_after(&[staged.into()]);
}

#[test]
#[should_panic(expected = "a partition has two owners")]
fn a_partition_with_two_owners_is_noticed() {
    let ids = ["one", "other"].map(str::to_owned);
    let assignment = MemberAssignment { assigned: vec![(PARTITION, 0)], ..MemberAssignment::default() };
    let updated = ConsumerGroupUpdated {
        group_id: "group".to_owned(),
        members: ids
            .clone()
            .map(|member_id| ConsumerMember { member_id, ..ConsumerMember::default() })
            .into(),
        assignments: ids.map(|member_id| (member_id, assignment.clone())).into(),
        ..ConsumerGroupUpdated::default()
    };
    step_after(&[updated.into()]);
}
