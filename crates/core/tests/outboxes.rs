//! An outbox's state changes together with its transaction, which no client can touch. Its settings and its links
//! last until it is deleted.
#![expect(clippy::unwrap_used, reason = "a refused command fails its test")]

use crate::nodes::{submit, successor};
use bytes::Bytes;
use ottla_core::Shard;
use ottla_core::catalog::{CreateTopics, NewTopic, TopicRef};
use ottla_core::config::{OutboxSettings, Settings};
use ottla_core::offsets::{NewOffset, OffsetLookup, TopicOffsets};
use ottla_core::outboxes::{
    AdvanceOutbox, ChangeLink, ClaimOutbox, DeclareError, DeclareOutbox, DeclareReply, LinkInputs,
    MAX_DECLARATIONS, OutboxChangeReply, OutboxError, Serving,
};
use ottla_core::transactions::{
    AddOffsetsToTxn, ConnectionId, EndTxn, InitProducerId, TransactionCheck, TransactionClaim,
    outbox_transactional_id,
};
use ottla_types::record::{OutboxLink, OutboxPaused, OutboxPhase, OutboxState};
use ottla_types::{Millis, Offset, ProducerEpoch, ProducerId, TopicId, TopicPartition};
use std::collections::BTreeMap;

const ORDERS: TopicId = TopicId([7; 16]);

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

fn declare(shard: &mut Shard, name: &str, from: Option<&str>, to: &str) -> DeclareReply {
    let settings = |table: &str| OutboxSettings::from([("table".to_owned(), table.to_owned())]);
    submit(shard, DeclareOutbox { name: name.to_owned(), from: from.map(settings), to: settings(to) })
}

fn delete(shard: &mut Shard) {
    let producer = claim(shard);
    let state = Box::new(OutboxState { phase: OutboxPhase::Deleted, ..OutboxState::default() });
    submit(shard, AdvanceOutbox { state, ..commit(producer, 0) }).unwrap();
}

#[test]
fn a_change_of_settings_does_not_bring_back_a_deleted_outbox() {
    let mut shard = Shard::new(Settings::default());
    declare(&mut shard, "shop", None, "a").unwrap();
    assert_eq!(declare(&mut shard, "shop", None, "b"), Err(DeclareError::Outdated));
    declare(&mut shard, "shop", Some("a"), "b").unwrap();
    delete(&mut shard);
    assert_eq!(shard.state_bytes().outboxes, 0);
    assert_eq!(declare(&mut shard, "shop", Some("b"), "c"), Err(DeclareError::Outdated));
    declare(&mut shard, "shop", None, "d").unwrap();
    assert_eq!(successor(&shard).outboxes().declarations().get("shop").unwrap()["table"], "d");
}

#[test]
fn the_number_of_outboxes_is_limited() {
    let mut shard = Shard::new(Settings::default());
    (0..MAX_DECLARATIONS).for_each(|number| declare(&mut shard, &number.to_string(), None, "a").unwrap());
    assert_eq!(declare(&mut shard, "shop", None, "a"), Err(DeclareError::TooMany));
    declare(&mut shard, "0", Some("a"), "b").unwrap();
}

#[test]
fn a_working_copy_pauses_an_outbox_that_has_yet_to_start() {
    let mut shard = Shard::new(Settings::default());
    declare(&mut shard, "shop", None, "a").unwrap();
    assert_eq!(
        shard.outboxes().hold_all(),
        [OutboxPaused { name: "shop".to_owned(), is_paused: true }.into()]
    );
}

/// The group `projection` has this position in an empty topic.
fn with_link(position: i64) -> Shard {
    let mut shard = Shard::new(Settings::default());
    let topic = NewTopic {
        name: "orders".to_owned(),
        id: ORDERS,
        partitions: 1,
        replication_factor: 1,
        assignments: Vec::new(),
        configs: BTreeMap::new(),
    };
    submit(&mut shard, CreateTopics { topics: vec![topic], validate_only: false });
    assert_eq!(shard.serving(ORDERS), Serving::AtOnce);
    let offsets =
        vec![NewOffset { partition: 0, offset: Offset(position), leader_epoch: -1, metadata: String::new() }];
    let offsets = BTreeMap::from([(
        "projection".to_owned(),
        vec![TopicOffsets { topic: TopicRef::Id(ORDERS), offsets }],
    )]);
    submit(&mut shard, LinkInputs { name: "shop".to_owned(), offsets });
    successor(&shard)
}

#[test]
fn a_link_lasts_until_its_outbox_is_deleted() {
    let mut shard = with_link(0);
    assert_eq!(shard.serving(ORDERS), Serving::OnceArchived);
    assert_eq!(["projection", "other"].map(|group| shard.outboxes().links().of_group(group).count()), [1, 0]);
    delete(&mut shard);
    assert_eq!(shard.serving(ORDERS), Serving::AtOnce);
    assert_eq!(
        (shard.outboxes().links().of_group("projection").count(), shard.state_bytes().outboxes),
        (0, 0)
    );
}

#[test]
fn a_position_beyond_the_end_withholds_the_topic_until_the_group_is_rewound() {
    let mut shard = with_link(5);
    assert_eq!(shard.serving(ORDERS), Serving::Withheld);
    let from = Box::new(shard.outboxes().links().get("orders", "projection").unwrap().clone());
    assert_eq!(from.link.recovered_ends, [Offset(0)]);
    let to = Some(OutboxLink { recovered_ends: Vec::new(), ..from.link.clone() });
    let repair = ChangeLink { from, to, rewind: Some(BTreeMap::from([(0, Offset(0))])) };
    assert_eq!(submit(&mut shard, repair.clone()), OutboxChangeReply::Done);
    assert_eq!(shard.serving(ORDERS), Serving::OnceArchived);
    let committed =
        shard.offsets().fetch("projection", TopicPartition { topic: ORDERS, partition: 0 }, false);
    assert!(matches!(committed, OffsetLookup::Offset(one) if one.offset == Offset(0)));
    assert_eq!(submit(&mut shard, repair), OutboxChangeReply::Refused);
}
