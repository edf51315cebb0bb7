//! An outbox's state changes together with its transaction, which no client can touch.
#![expect(clippy::unwrap_used, reason = "a refused command fails its test")]

use crate::nodes::{submit, successor};
use bytes::Bytes;
use ottla_core::Shard;
use ottla_core::config::Settings;
use ottla_core::outboxes::{AdvanceOutbox, ClaimOutbox, OutboxError};
use ottla_core::transactions::{
    AddOffsetsToTxn, ConnectionId, EndTxn, InitProducerId, TransactionCheck, TransactionClaim,
    outbox_transactional_id,
};
use ottla_types::record::OutboxState;
use ottla_types::{Millis, ProducerEpoch, ProducerId, TopicId, TopicPartition};
use std::collections::BTreeMap;

type Producer = (ProducerId, ProducerEpoch);

fn claim(shard: &mut Shard) -> Producer {
    submit(shard, ClaimOutbox { name: "shop".to_owned() }).unwrap()
}

fn commit(producer: Producer, first_id_list: u64) -> AdvanceOutbox {
    AdvanceOutbox {
        name: "shop".to_owned(),
        producer,
        sequences: Vec::new(),
        offsets: BTreeMap::new(),
        id_lists: Vec::new(),
        state: Box::new(OutboxState { first_id_list, ..OutboxState::default() }),
        commits: true,
    }
}

fn stage(shard: &mut Shard, producer: Producer, first_id_list: u64) {
    let id_lists = vec![Bytes::from("a"), Bytes::from("b")];
    submit(shard, AdvanceOutbox { id_lists, commits: false, ..commit(producer, first_id_list) }).unwrap();
}

fn with_open_transaction() -> (Shard, Producer) {
    let mut shard = Shard::new(Settings::default());
    let producer = claim(&mut shard);
    stage(&mut shard, producer, 0);
    (shard, producer)
}

#[test]
fn ids_survive_snapshots_until_they_are_forgotten() {
    let (shard, producer) = with_open_transaction();
    let mut shard = successor(&shard);
    assert!(shard.outboxes().get("shop").is_none());
    let producer = submit(&mut shard, commit(producer, 1)).unwrap();
    let mut shard = successor(&shard);
    assert_eq!(shard.outboxes().get("shop").unwrap().id_lists, ["b"]);
    submit(&mut shard, commit(producer, 2)).unwrap();
    assert_eq!(shard.state_bytes().outboxes, 0);
}

#[test]
fn a_claim_discards_what_was_staged_and_fences_a_late_commit() {
    let (mut shard, producer) = with_open_transaction();
    claim(&mut shard);
    assert_eq!(submit(&mut shard, commit(producer, 0)), Err(OutboxError::Interrupted));
    assert!(shard.outboxes().get("shop").is_none() && shard.state_bytes().outboxes == 0);
}

#[test]
fn a_transaction_that_lacks_a_batch_does_not_commit() {
    let (mut shard, producer) = with_open_transaction();
    let sequences = vec![(TopicPartition { topic: TopicId([1; 16]), partition: 0 }, 0)];
    assert_eq!(
        submit(&mut shard, AdvanceOutbox { sequences, ..commit(producer, 0) }),
        Err(OutboxError::Interrupted)
    );
}

#[test]
fn commits_continue_when_the_epochs_of_a_producer_id_run_out() {
    let (mut shard, first) = with_open_transaction();
    let mut producer = first;
    for number in 1..33_000 {
        producer = submit(&mut shard, commit(producer, 2 * number)).unwrap();
        assert_eq!(shard.outboxes().get("shop").unwrap().state.first_id_list, 2 * number);
        stage(&mut shard, producer, 2 * number);
    }
    assert_ne!(producer.0, first.0);
}

#[test]
fn a_client_cannot_use_the_transactional_id_even_with_its_epoch() {
    let (mut shard, (producer_id, producer_epoch)) = with_open_transaction();
    let before = shard.snapshot();
    let id = || outbox_transactional_id("shop");
    let connection = ConnectionId(0);
    let claim = TransactionClaim {
        transactional_id: id(),
        producer_id,
        producer_epoch,
        check: TransactionCheck::Add,
    };
    submit(&mut shard, AddOffsetsToTxn { claim, group_id: "g".to_owned(), connection }).unwrap_err();
    let end = EndTxn {
        transactional_id: id(),
        producer_id,
        producer_epoch,
        commit: true,
        bump: true,
        early_acks: None,
        connection,
    };
    submit(&mut shard, end).unwrap_err();
    submit(&mut shard, InitProducerId { transactional_id: Some(id()), timeout: Millis(1000), given: None })
        .unwrap_err();
    assert_eq!(shard.snapshot(), before);
}
