//! Permits for early acknowledgements, and what a crash does to them.

use super::world::{Owner, World, at, batch, kind, plain, producing, staging};
use crate::support::{Answer, input};
use ottla_core::Input;
use ottla_core::config::Settings;
use ottla_core::transactions::{
    Announcement, EndError, EndTxn, TransactionCheck, TransactionClaim, TransactionCommand,
};
use ottla_types::record::Permit;

const ID: &str = "billing";

/// A producer that the configuration selects.
struct Pipeline {
    world: World,
    owner: Owner,
    is_version_2: bool,
    sequence: i32,
}

impl Pipeline {
    /// It has committed one transaction with offsets.
    fn new(is_version_2: bool) -> Pipeline {
        let mut world = World::new();
        let owner = world.init(ID, None).unwrap();
        let mut pipeline = Pipeline { world, owner, is_version_2, sequence: 0 };
        assert_eq!(pipeline.steps(), [false; 3]);
        pipeline.end(true).unwrap();
        pipeline
    }

    /// Adds a partition, writes a record and sends an offset. Returns which replies were early.
    fn steps(&mut self) -> [bool; 3] {
        assert_eq!(self.world.add(ID, self.owner, &[at(1, 0)]), [Ok(())]);
        let added = self.world.was_early;
        self.world.write_in(ID, self.owner, at(1, 0), self.sequence).unwrap();
        self.sequence += 1;
        let written = self.world.was_early;
        self.world.ask(staging(ID, self.owner, at(1, 1), 7));
        [added, written, self.world.was_early]
    }

    fn end(&mut self, commit: bool) -> Result<(), EndError> {
        let end = EndTxn {
            transactional_id: ID.to_owned(),
            producer_id: self.owner.0,
            producer_epoch: self.owner.1,
            commit,
            bump: self.is_version_2,
            wants_early_acks: true,
        };
        let Answer::EndTxn(result) = self.world.ask(input(end)) else { panic!() };
        assert!(!self.world.was_early);
        self.owner = kind(result)?;
        if self.is_version_2 {
            self.sequence = 0;
        }
        Ok(())
    }

    /// What a client does after a refused commit.
    fn recover(&mut self) {
        self.end(false).unwrap();
        if !self.is_version_2 {
            self.owner = self.world.init(ID, Some(self.owner)).unwrap();
            self.sequence = 0;
        }
    }

    fn announce(&mut self, tag: u64, is_complete: bool) -> Announcement {
        let claim = TransactionClaim {
            transactional_id: ID.to_owned(),
            producer_id: self.owner.0,
            producer_epoch: self.owner.1,
            check: TransactionCheck::Add,
        };
        let announcement = self.world.shard.transactions().announcement_for(&claim, tag).unwrap();
        let command = TransactionCommand::Announced { announcement: announcement.clone(), is_complete };
        self.world.step(Input::Transactions(command));
        announcement
    }

    /// The leader has crashed after two announced commits, and has lost all of a third transaction.
    fn in_doubt() -> (Pipeline, [Announcement; 3]) {
        let mut pipeline = Pipeline::new(false);
        let mut before = 0;
        let announcements = [1, 2, 3].map(|tag| {
            before = pipeline.world.log.len();
            let announcement = pipeline.announce(tag, true);
            pipeline.steps();
            pipeline.end(true).unwrap();
            announcement
        });
        pipeline.world.log.truncate(before);
        pipeline.world.restart();
        pipeline.world.pass(0);
        pipeline.world.restart_from_snapshot();
        assert_eq!(pipeline.end(true), Err(EndError::InDoubt));
        (pipeline, announcements)
    }

    fn permit(&self) -> Permit {
        self.world.shard.transactions().permit(ID)
    }
}

#[test]
fn t_301_all_steps_are_early_except_the_first_one_at_version_1() {
    for is_version_2 in [false, true] {
        let mut pipeline = Pipeline::new(is_version_2);
        for commit in [true, false, true] {
            assert_eq!(pipeline.steps(), [is_version_2, true, true]);
            pipeline.end(commit).unwrap();
        }
    }
}

#[test]
fn t_301_a_refusal_and_a_batch_outside_the_transaction_wait() {
    let Pipeline { mut world, owner, .. } = Pipeline::new(true);
    assert!(world.write_in(ID, owner, at(1, 0), 5).is_err() && !world.was_early);
    let mixed = [(at(1, 0), batch(owner, 0, 1, true)), (at(1, 1), plain(1))];
    assert!(world.produce(Some(ID), TransactionCheck::Add, &mixed).iter().all(Result::is_ok));
    assert!(!world.was_early);
}

#[test]
fn t_300_a_commit_without_offsets_a_changed_setting_and_a_new_producer_end_the_permit() {
    let mut pipeline = Pipeline::new(true);
    pipeline.world.write_in(ID, pipeline.owner, at(1, 0), 0).unwrap();
    pipeline.end(true).unwrap();
    assert_eq!(pipeline.steps(), [false; 3]);

    let mut pipeline = Pipeline::new(true);
    pipeline.steps();
    pipeline.world.end(ID, pipeline.owner, true, true).unwrap();
    assert_eq!(pipeline.permit(), Permit::None);

    let mut pipeline = Pipeline::new(true);
    pipeline.owner = pipeline.world.init(ID, None).unwrap();
    assert_eq!(pipeline.steps(), [false; 3]);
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
    for (is_version_2, has_ticked) in [(false, false), (false, true), (true, false), (true, true)] {
        for surviving in usize::from(!is_version_2)..=4 {
            let mut pipeline = Pipeline::new(is_version_2);
            let before = pipeline.world.log.len();
            pipeline.steps();
            pipeline.world.log.truncate(before + surviving);
            pipeline.world.restart();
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
            pipeline.steps();
            pipeline.end(true).unwrap();
            assert!(pipeline.permit().is_granted());
            assert_eq!(pipeline.world.replayed().snapshot(), pipeline.world.shard.snapshot());
        }
    }
}

#[test]
fn t_302_the_retry_of_a_durable_commit_succeeds_after_a_crash() {
    for is_version_2 in [false, true] {
        let mut pipeline = Pipeline::new(is_version_2);
        pipeline.steps();
        let owner = pipeline.owner;
        pipeline.end(true).unwrap();
        pipeline.world.restart();
        pipeline.world.pass(0);
        pipeline.owner = owner;
        assert_eq!(pipeline.end(true), Ok(()));
        // At version 2 that may have been a late copy of the request, and the next transaction may be under way.
        pipeline.steps();
        assert_eq!(pipeline.end(true).is_err(), is_version_2);
    }
}

#[test]
fn t_302_only_a_new_epoch_ends_the_loss() {
    let mut pipeline = Pipeline::new(false);
    pipeline.steps();
    pipeline.world.restart();
    pipeline.end(false).unwrap();
    pipeline.world.pass(60_000);
    pipeline.steps();
    assert_eq!(pipeline.end(true), Err(EndError::StepsLost));
}

#[test]
fn t_304_a_quiet_producer_and_a_clean_stop_lose_nothing() {
    for is_quiet in [false, true] {
        let mut pipeline = Pipeline::new(true);
        pipeline.steps();
        if is_quiet {
            pipeline.world.pass(3000);
            pipeline.world.pass(3000);
        } else {
            pipeline.world.step(Input::Transactions(TransactionCommand::WithdrawPermits));
        }
        pipeline.world.restart();
        pipeline.world.pass(0);
        assert_eq!(pipeline.end(true), Ok(()));
    }
}

#[test]
fn t_301_t_304_a_renewed_permit_counts_once_it_is_durable() {
    let Pipeline { mut world, owner, .. } = Pipeline::new(true);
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
fn t_306_the_first_step_is_early_if_all_who_heard_of_the_previous_transaction_have_heard_of_this_one() {
    let mut pipeline = Pipeline::new(false);
    for (tag, is_complete, is_early) in
        [(1, true, false), (2, true, true), (3, false, false), (4, true, true)]
    {
        pipeline.announce(tag, is_complete);
        assert_eq!(pipeline.steps(), [is_early, true, true]);
        pipeline.end(true).unwrap();
        assert_eq!(pipeline.permit(), Permit::Announced(tag));
    }
    pipeline.announce(5, true);
    pipeline.steps();
    pipeline.end(false).unwrap();
    assert_eq!(pipeline.steps(), [false, true, true]);
    pipeline.end(true).unwrap();
    assert_eq!(pipeline.permit(), Permit::AfterFirstStep);
}

#[test]
fn t_307_the_last_announcement_that_a_node_recalls_tells_a_retry_from_a_lost_transaction() {
    for (index, expected) in
        [Err(EndError::InDoubt), Ok(()), Err(EndError::StepsLost)].into_iter().enumerate()
    {
        let (mut pipeline, announcements) = Pipeline::in_doubt();
        pipeline.world.step(Input::Transactions(TransactionCommand::Recalled(announcements[index].clone())));
        assert_eq!(pipeline.end(true), expected);
    }
}

#[test]
fn t_307_a_step_an_abort_and_a_new_producer_end_the_doubt() {
    let (mut pipeline, [_, committed, _]) = Pipeline::in_doubt();
    pipeline.steps();
    pipeline.world.step(Input::Transactions(TransactionCommand::Recalled(committed)));
    assert_eq!(pipeline.end(true), Err(EndError::StepsLost));

    let (mut pipeline, _) = Pipeline::in_doubt();
    pipeline.end(false).unwrap();
    assert_eq!(pipeline.permit(), Permit::Revoked);

    let (mut pipeline, _) = Pipeline::in_doubt();
    pipeline.world.init(ID, None).unwrap();
    assert_eq!(pipeline.permit(), Permit::None);
}
