//! The rules that look at the harm itself, and the correct applications that come closest to it.

use super::*;

const OTHER_INPUT: Partition = Partition { index: 1, ..INPUT };

impl Run {
    fn assign(&mut self) {
        self.now += 1;
        self.observer.positions_requested(self.now, sender(), "group", [INPUT, OTHER_INPUT].into_iter());
    }

    fn fetch(&mut self, partition: Partition, offset: i64) {
        self.observer.fetched(self.now, sender().address.ip(), partition, offset);
    }
}

#[test]
fn output_for_the_last_record_after_a_restart_proves_that_offsets_are_too_low() {
    let restart = |before, next| {
        after_first_commit(|run| {
            run.commit(9, before);
            run.start("id");
            run.assign();
            run.commit(next, before);
        })
    };
    assert_eq!(restart(OWN_BATCH, 9), [(Code::OffsetOffByOne, Severity::Warning)]);
    assert_eq!(restart(OWN_BATCH, 10), [], "a window has closed");
    assert_eq!(restart(InputPosition::CaughtUp, 9), [], "a timer has written output");
}

#[test]
fn a_former_owner_that_commits_the_same_records_has_duplicated_them() {
    let mut run = Run::new();
    run.member = "";
    run.process(5, Ending::Commit);
    let zombie = run.start("successor");
    run.assign();
    run.process(10, Ending::Commit);
    assert_eq!(run.found(), [(Code::UnfencedOffsets, Severity::Note)]);
    run.id = "id".to_owned();
    run.producer = zombie;
    run.process(8, Ending::Commit);
    assert_eq!(run.found()[0], (Code::DuplicateProcessing, Severity::Warning));
    assert!(run.list()[0].evidence.contains("offsets 5 to 7 of topic-0"));
}

#[test]
fn a_successor_that_repeats_its_position_or_replays_has_duplicated_nothing() {
    for offset in [2, 5] {
        let found = after_first_commit(|run| {
            run.member = "";
            run.start("successor");
            run.assign();
            run.process(offset, Ending::Commit);
        });
        assert_eq!(found, [(Code::UnfencedOffsets, Severity::Note)]);
    }
}

#[test]
fn an_id_that_follows_its_partition_is_not_shared() {
    for (is_handover, expected) in
        [(true, vec![]), (false, vec![(Code::SharedTransactionalId, Severity::Warning)])]
    {
        let found = after_first_commit(|run| {
            for offset in 6..12 {
                if is_handover {
                    run.assign();
                }
                let zombie = run.start("id");
                run.process(offset, Ending::Commit);
                run.refuse(zombie);
            }
        });
        assert_eq!(found, expected);
    }
}

#[test]
fn a_plain_commit_after_a_rewind_is_a_note() {
    let rewinds: [fn(&mut Run); 2] =
        [|run| run.fetch(INPUT, 5), |run| run.observer.set_sees_all_fetches(false)];
    for (rewind, sends_offsets) in rewinds.into_iter().flat_map(|one| [(one, true), (one, false)]) {
        let found = after_first_commit(|run| {
            run.produce();
            if sends_offsets {
                run.send(7);
            }
            run.end(Ending::Abort, InputPosition::Behind);
            rewind(run);
            run.commit_plainly("member", 6);
        });
        assert_eq!(found, [(Code::AutoCommit, Severity::Note)]);
    }
}

#[test]
fn an_offset_beyond_the_end_is_a_warning_unless_a_tool_has_set_it() {
    let beyond = InputPosition::BeyondEnd { end: 30, is_certain: true };
    assert_eq!(
        after_first_commit(|run| run.commit(291, beyond)),
        [(Code::OffsetBeyondEnd, Severity::Warning)]
    );
    for (member, severity) in [("member", Severity::Warning), ("", Severity::Note)] {
        let mut run = Run::new();
        run.observer.plain_position(sender(), Membership { group: "group", member }, INPUT, 291, beyond);
        assert_eq!(run.found(), [(Code::OffsetBeyondEnd, severity)]);
    }
}

#[test]
fn a_partition_is_uncommitted_once_the_group_has_nothing_else_to_do() {
    let note = vec![(Code::UncommittedPartition, Severity::Note)];
    for (position, commits, restarts, expected) in [
        (InputPosition::CaughtUp, 1, true, note.clone()),
        (InputPosition::CaughtUp, 100, false, note),
        (InputPosition::CaughtUp, 99, false, vec![]),
        (InputPosition::Behind, 100, true, vec![]),
    ] {
        let mut run = Run::new();
        run.assign();
        run.fetch(OTHER_INPUT, 0);
        for offset in 1..=commits {
            run.now += 10_000;
            run.commit(offset, position);
        }
        if restarts {
            run.assign();
        }
        run.fetch(OTHER_INPUT, if restarts { 0 } else { 50 });
        assert_eq!(run.found(), expected, "{position:?}, {commits}");
        assert_eq!(run.observer.coverage().groups[0].transactions, commits as u64);
    }
}
