//! Permits for early acknowledgements, and what the loss of the leader and its witness does to them.

use super::world::{Owner, World, at, batch, claim, kind, plain, producing, staging};
use crate::support::{Answer, input};
use ottla_core::Input;
use ottla_core::config::Settings;
use ottla_core::transactions::{
    AddPartitionsToTxn, ConnectionId, EarlyAckTerms, EndError, EndTxn, TransactionCheck, TransactionCommand,
    WitnessCommand,
};
use ottla_types::record::{NodeAddress, Permit, Witness};

pub(super) const ID: &str = "billing";
pub(super) const PERMITS: [Permit; 3] =
    [Permit::AfterFirstStep, Permit::AllStepsAtVersion1, Permit::AllSteps];

/// A producer that the configuration selects.
pub(super) struct Pipeline {
    pub(super) world: World,
    owner: Owner,
    terms: EarlyAckTerms,
    connection: ConnectionId,
    sequence: i32,
}

impl Pipeline {
    /// The leader has a witness, and the producer has committed one transaction with offsets.
    pub(super) fn new(permit: Permit) -> Pipeline {
        let mut world = World::new();
        let owner = world.init(ID, None).unwrap();
        let terms = EarlyAckTerms { permit, repeats_any_transaction: false, is_default: false };
        let mut pipeline = Pipeline { world, owner, terms, connection: ConnectionId(1), sequence: 0 };
        pipeline.appoint(1);
        assert_eq!(pipeline.steps(), [false; 3]);
        pipeline.end(true).unwrap();
        pipeline
    }

    pub(super) fn tell(&mut self, command: WitnessCommand) {
        self.world.step(Input::Transactions(TransactionCommand::Witness(command)));
        self.world.sync();
    }

    pub(super) fn appoint(&mut self, term: u64) {
        let address = NodeAddress { host: "replica".to_owned(), port: 9093 };
        self.tell(WitnessCommand::Appoint(Witness { node_id: 2, address, term, records: 0 }));
    }

    /// The leader and its witness crash, and another leader replays the log.
    pub(super) fn lose_both(&mut self) {
        self.world.restart();
        self.tell(WitnessCommand::Lost);
        self.connection.0 += 1;
    }

    fn is_version_2(&self) -> bool {
        self.terms.permit == Permit::AllSteps
    }

    fn add_partition(&mut self, connection: ConnectionId) {
        let claim = claim(ID, self.owner, TransactionCheck::Add);
        self.world.ask(input(AddPartitionsToTxn { claim, partitions: vec![at(1, 0)], connection }));
    }

    fn write(&mut self) {
        self.world.write_in(ID, self.owner, at(1, 0), self.sequence).unwrap();
        self.sequence += 1;
    }

    /// Adds a partition, writes a record and sends an offset. Returns which replies were early.
    pub(super) fn steps(&mut self) -> [bool; 3] {
        self.add_partition(self.connection);
        let added = self.world.was_early;
        self.write();
        let written = self.world.was_early;
        self.world.ask(staging(ID, self.owner, at(1, 1), 7));
        [added, written, self.world.was_early]
    }

    pub(super) fn end(&mut self, commit: bool) -> Result<(), EndError> {
        let end = EndTxn {
            transactional_id: ID.to_owned(),
            producer_id: self.owner.0,
            producer_epoch: self.owner.1,
            commit,
            bump: self.is_version_2(),
            early_acks: Some(self.terms),
            connection: self.connection,
        };
        let Answer::EndTxn(result) = self.world.ask(input(end)) else { panic!() };
        assert!(!self.world.was_early);
        self.owner = kind(result)?;
        if self.is_version_2() {
            self.sequence = 0;
        }
        Ok(())
    }

    /// What a client does after a refused commit.
    fn recover(&mut self) {
        self.end(false).unwrap();
        if !self.is_version_2() {
            self.owner = self.world.init(ID, Some(self.owner)).unwrap();
            self.sequence = 0;
        }
    }

    /// Both nodes are lost after a commit, and nothing shows whether another transaction had begun.
    fn in_doubt() -> Pipeline {
        let mut pipeline = Pipeline::new(Permit::AllStepsAtVersion1);
        pipeline.lose_both();
        pipeline.world.pass(0);
        pipeline.world.restart_from_snapshot();
        pipeline
    }

    pub(super) fn permit(&self) -> Permit {
        self.world.shard.transactions().permit(ID)
    }
}

#[test]
fn t_301_all_steps_are_early_unless_the_permit_leaves_out_the_first_one() {
    for permit in PERMITS {
        let mut pipeline = Pipeline::new(permit);
        for commit in [true, false, true] {
            assert_eq!(pipeline.steps(), [permit != Permit::AfterFirstStep, true, true]);
            pipeline.end(commit).unwrap();
        }
    }
}

#[test]
fn t_301_a_refusal_and_a_batch_outside_the_transaction_wait() {
    let Pipeline { mut world, owner, .. } = Pipeline::new(Permit::AllSteps);
    assert!(world.write_in(ID, owner, at(1, 0), 5).is_err() && !world.was_early);
    let mixed = [(at(1, 0), batch(owner, 0, 1, true)), (at(1, 1), plain(1))];
    assert!(world.produce(Some(ID), TransactionCheck::Add, &mixed).iter().all(Result::is_ok));
    assert!(!world.was_early);
}

#[test]
fn t_300_a_commit_without_offsets_a_changed_setting_and_a_new_producer_end_the_permit() {
    let mut pipeline = Pipeline::new(Permit::AllSteps);
    pipeline.world.write_in(ID, pipeline.owner, at(1, 0), 0).unwrap();
    pipeline.end(true).unwrap();
    assert_eq!(pipeline.steps(), [false; 3]);

    let mut pipeline = Pipeline::new(Permit::AllSteps);
    pipeline.steps();
    pipeline.world.end(ID, pipeline.owner, true, true).unwrap();
    assert_eq!(pipeline.permit(), Permit::None);

    let mut pipeline = Pipeline::new(Permit::AllSteps);
    pipeline.owner = pipeline.world.init(ID, None).unwrap();
    assert_eq!(pipeline.steps(), [false; 3]);
}

#[test]
fn t_300_a_producer_that_has_committed_without_offsets_earns_no_permit_unless_it_can_repeat_anything() {
    for repeats_any_transaction in [false, true] {
        let mut pipeline = Pipeline::new(Permit::AllSteps);
        pipeline.terms.repeats_any_transaction = repeats_any_transaction;
        pipeline.write();
        pipeline.end(true).unwrap();
        pipeline.tell(WitnessCommand::Stop);
        pipeline.world.restart_from_snapshot();
        pipeline.appoint(2);
        pipeline.owner = pipeline.world.init(ID, Some(pipeline.owner)).unwrap();
        pipeline.steps();
        pipeline.end(true).unwrap();
        assert_eq!(pipeline.permit().is_granted(), repeats_any_transaction);

        pipeline.owner = pipeline.world.init(ID, None).unwrap();
        pipeline.steps();
        pipeline.end(true).unwrap();
        assert!(pipeline.permit().is_granted(), "a new producer is judged by its own commits");
    }
}

#[test]
fn t_300_offsets_that_name_no_member_earn_no_permit_if_their_group_has_members() {
    let mut pipeline = Pipeline::new(Permit::AllSteps);
    pipeline.world.join("consumer");
    pipeline.steps();
    pipeline.end(true).unwrap();
    assert_eq!(pipeline.steps(), [false; 3]);
}

#[test]
fn t_300_a_cheap_topic_overrides_only_the_default_of_kafka_streams() {
    for is_default in [false, true] {
        let mut pipeline = Pipeline::new(Permit::AllSteps);
        pipeline.terms.is_default = is_default;
        pipeline.world.create_topic(2, 1, &[("ottla.write.path", "cheap")]);
        pipeline.steps();
        pipeline.world.write_in(ID, pipeline.owner, at(2, 0), 0).unwrap();
        pipeline.end(true).unwrap();
        assert_eq!(pipeline.permit().is_granted(), !is_default);
    }
}

#[test]
fn t_300_a_pattern_must_be_a_small_regular_expression() {
    let check = |value: &str| {
        let given = [("ottla.transactions.early.ack.pattern".to_owned(), value.to_owned())];
        Settings::from_configs(&given.into()).map(drop).map_err(|error| error.to_string())
    };
    let names = Vec::from_iter((0..100).map(|number| format!("billing-service-{number}-.*"))).join("|");
    assert_eq!(["", ".*", &names].map(check), [Ok(()), Ok(()), Ok(())]);
    for bad in ["*", "billing-(", &"a{1000}".repeat(20)] {
        assert!(check(bad).unwrap_err().contains("such as billing-.*"), "{bad}");
    }
}

#[test]
fn t_302_t_303_no_prefix_of_a_transaction_commits_after_a_crash() {
    for (permit, has_ticked) in PERMITS.into_iter().flat_map(|permit| [(permit, false), (permit, true)]) {
        for surviving in usize::from(permit != Permit::AllSteps)..=4 {
            let mut pipeline = Pipeline::new(permit);
            let before = pipeline.world.log.len();
            pipeline.steps();
            pipeline.world.log.truncate(before + surviving);
            pipeline.lose_both();
            if has_ticked {
                pipeline.world.pass(0);
                assert_eq!(pipeline.world.shard.transactions().open_count(), 0);
            }
            assert_eq!(pipeline.end(true), Err(EndError::StepsLost));

            pipeline.world.restart_from_snapshot();
            let records = pipeline.world.log.len();
            assert_eq!(pipeline.steps(), [false; 3]);
            assert_eq!(pipeline.end(true), Err(EndError::StepsLost));
            assert_eq!(pipeline.world.log.len(), records, "the steps are discarded");

            pipeline.recover();
            pipeline.appoint(2);
            pipeline.steps();
            pipeline.end(true).unwrap();
            assert!(pipeline.permit().is_granted());
            assert_eq!(pipeline.world.replayed().snapshot(), pipeline.world.shard.snapshot());
        }
    }
}

#[test]
fn t_302_the_retry_of_a_durable_commit_succeeds_after_a_crash() {
    for permit in [Permit::AfterFirstStep, Permit::AllSteps] {
        let mut pipeline = Pipeline::new(permit);
        pipeline.steps();
        let owner = pipeline.owner;
        pipeline.end(true).unwrap();
        pipeline.lose_both();
        pipeline.world.pass(0);
        pipeline.owner = owner;
        assert_eq!(pipeline.end(true), Ok(()));
        // At version 2 that may have been a late copy of the request, and the next transaction may be under way.
        pipeline.steps();
        assert_eq!(pipeline.end(true).is_err(), permit == Permit::AllSteps);
    }
}

#[test]
fn t_302_only_a_new_epoch_ends_the_loss() {
    let mut pipeline = Pipeline::new(Permit::AfterFirstStep);
    pipeline.steps();
    pipeline.lose_both();
    pipeline.end(false).unwrap();
    pipeline.world.pass(60_000);
    pipeline.steps();
    assert_eq!(pipeline.end(true), Err(EndError::StepsLost));
}

#[test]
fn t_304_a_quiet_producer_and_a_clean_stop_lose_nothing() {
    for is_quiet in [false, true] {
        let mut pipeline = Pipeline::new(Permit::AllSteps);
        pipeline.steps();
        if is_quiet {
            pipeline.world.pass(3000);
            pipeline.world.pass(3000);
        } else {
            pipeline.tell(WitnessCommand::Stop);
        }
        pipeline.lose_both();
        pipeline.world.pass(0);
        assert_eq!(pipeline.end(true), Ok(()));
    }
}

#[test]
fn t_301_t_304_a_renewed_permit_counts_once_it_is_durable() {
    let Pipeline { mut world, owner, .. } = Pipeline::new(Permit::AllSteps);
    world.pass(3000);
    world.pass(3000);
    for sequence in 0..2 {
        world.step(producing(
            Some(ID),
            TransactionCheck::Add,
            &[(at(1, 0), batch(owner, sequence, 1, true))],
        ));
        assert!(!world.was_early);
    }
    world.sync();
    world.write_in(ID, owner, at(1, 0), 2).unwrap();
    assert!(world.was_early);
}

#[test]
fn t_307_an_end_that_may_be_about_either_of_two_transactions_claims_no_outcome() {
    let mut pipeline = Pipeline::in_doubt();
    assert_eq!([pipeline.end(true), pipeline.end(false)], [Err(EndError::InDoubt); 2]);

    // These may be late requests of the transaction that has committed.
    pipeline.write();
    pipeline.add_partition(ConnectionId(99));
    assert_eq!(pipeline.end(true), Err(EndError::InDoubt));
}

#[test]
fn t_307_a_step_on_the_same_connection_and_a_new_producer_end_the_doubt() {
    let mut pipeline = Pipeline::in_doubt();
    pipeline.steps();
    assert_eq!(pipeline.end(true), Err(EndError::StepsLost));
    pipeline.connection.0 += 1;
    pipeline.recover();
    pipeline.steps();
    assert_eq!(pipeline.end(true), Ok(()));

    let mut pipeline = Pipeline::in_doubt();
    pipeline.world.init(ID, None).unwrap();
    assert_eq!(pipeline.permit(), Permit::None);
}

#[test]
fn t_309_a_late_step_does_not_turn_the_retry_of_a_commit_into_a_refusal() {
    for permit in [Permit::AfterFirstStep, Permit::AllStepsAtVersion1] {
        let mut pipeline = Pipeline::new(permit);
        pipeline.add_partition(ConnectionId(99));
        pipeline.lose_both();
        pipeline.world.pass(0);
        assert_eq!(pipeline.end(true), Ok(()));
    }
}
