//! The witness in the log: its appointment, its dismissal, and the recall of its records.

use super::early_acks::{PERMITS, Pipeline};
use ottla_core::transactions::{EndError, WitnessCommand};
use ottla_types::Millis;
use ottla_types::record::{LogRecord, Permit, ProducersExpired, TimeMarked};

/// The number of the first record that the log lacks, if the leader must ask the witness.
fn recall_from(pipeline: &Pipeline) -> Option<usize> {
    pipeline.world.shard.transactions().witness_to_recall().map(|witness| witness.records as usize)
}

/// The records since the appointment, as the witness numbers them.
fn witnessed(pipeline: &Pipeline) -> Vec<LogRecord> {
    let count = pipeline.world.shard.transactions().witness().unwrap().records as usize;
    let log = &pipeline.world.log;
    log[log.len() - count..].iter().map(|(_, record)| record.clone()).collect()
}

/// What a new leader does first.
fn recall(pipeline: &mut Pipeline, held: &[LogRecord]) {
    let Some(first) = recall_from(pipeline) else { return pipeline.tell(WitnessCommand::Lost) };
    for record in held.iter().skip(first) {
        pipeline.world.append(record.clone());
    }
    pipeline.tell(WitnessCommand::Recovered);
}

#[test]
fn t_306_steps_are_early_only_under_a_witness_and_its_dismissal_loses_nothing() {
    let mut pipeline = Pipeline::new(Permit::AllSteps);
    pipeline.tell(WitnessCommand::Dismiss(7));
    assert_eq!(pipeline.steps(), [true; 3], "that was the term of another replica");
    pipeline.tell(WitnessCommand::Dismiss(1));
    assert_eq!(pipeline.steps(), [false; 3]);
    pipeline.end(true).unwrap();
    assert_eq!(pipeline.permit(), Permit::None);

    pipeline.appoint(2);
    assert_eq!(pipeline.steps(), [false, true, true]);
    pipeline.tell(WitnessCommand::Dismiss(2));
    pipeline.lose_both();
    pipeline.world.pass(0);
    assert_eq!(pipeline.end(true), Ok(()));
}

#[test]
fn t_308_the_transaction_commits_wherever_two_crashes_in_a_row_cut_the_log() {
    for permit in PERMITS {
        for (first_cut, second_cut) in
            (0..=4).flat_map(|first| (first..=6).map(move |second| (first, second)))
        {
            let mut pipeline = Pipeline::new(permit);
            let before = pipeline.world.log.len();
            pipeline.steps();
            let held = witnessed(&pipeline);
            let steps: Vec<_> =
                pipeline.world.log[before..].iter().map(|(_, record)| record.clone()).collect();

            pipeline.world.log.truncate(before + first_cut);
            pipeline.world.restart();
            pipeline.world.restart_from_snapshot();
            recall(&mut pipeline, &held);
            pipeline.world.log.truncate(before + second_cut);
            pipeline.world.restart();
            recall(&mut pipeline, &held);

            let recovered = pipeline.world.log[before..].iter().map(|(_, record)| record);
            assert!(recovered.take(steps.len()).eq(&steps));
            pipeline.world.pass(0);
            assert_eq!(pipeline.end(true), Ok(()), "{permit:?} {first_cut} {second_cut}");
        }
    }
}

#[test]
fn t_308_a_later_witness_does_not_vouch_for_the_steps_that_an_earlier_one_has_lost() {
    let mut pipeline = Pipeline::new(Permit::AllSteps);
    let before = pipeline.world.log.len();
    pipeline.steps();
    pipeline.world.log.truncate(before + 2);
    pipeline.lose_both();
    pipeline.appoint(2);
    pipeline.world.restart();
    pipeline.tell(WitnessCommand::Recovered);
    assert_eq!(pipeline.end(true), Err(EndError::StepsLost));
}

#[test]
fn t_308_the_records_that_bypass_the_state_machine_of_the_leader_are_not_counted_on_replay() {
    let mut pipeline = Pipeline::new(Permit::AllSteps);
    let count = witnessed(&pipeline).len();
    pipeline.world.append(ProducersExpired::filler(100).into());
    pipeline.world.append(LogRecord::TimeMarked(TimeMarked { at: Millis(1) }));
    pipeline.world.restart();
    assert_eq!(recall_from(&pipeline), Some(count));
}
