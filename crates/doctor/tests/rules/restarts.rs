//! A consumer that keeps failing at one record, and the healthy clients that also ask for the same offset again.

use super::{INPUT, Run, sender};
use ottla_doctor::{Code, Ending, Partition, Severity};

const OTHER: Partition = Partition { index: 1, ..INPUT };

impl Run {
    fn look_up(&mut self, offsets: &[(Partition, i64)]) {
        self.observer.positions_received(sender(), "group", offsets.iter().copied());
    }

    /// A consumer starts at these offsets, receives records, and crashes.
    fn crash(&mut self, offsets: &[(Partition, i64)]) {
        self.look_up(offsets);
        for (partition, offset) in offsets {
            self.observer.fetched(self.now, sender().address.ip(), *partition, *offset);
        }
    }
}

#[test]
fn the_record_is_named_that_has_blocked_its_partition_for_the_longest_time() {
    let mut run = Run::new();
    for other in [1, 2, 2] {
        run.crash(&[(INPUT, 17), (OTHER, other)]);
    }
    assert_eq!(run.found(), []);
    run.crash(&[(INPUT, 17), (OTHER, 2)]);
    assert_eq!(run.found(), [(Code::PoisonRecord, Severity::Note)]);
    for _ in 0..3 {
        run.crash(&[(OTHER, 2), (INPUT, 17)]);
    }
    let finding = run.list().remove(0);
    assert_eq!(
        finding.evidence,
        "6 times in a row, the group fetched from offset 17 of topic-0 and then started there again."
    );
    assert!(finding.fix.contains("`ottla group skip --topic=topic --partition=0 --offset=17 -- group`"));
}

#[test]
fn partitions_that_are_equally_suspect_are_counted() {
    let mut run = Run::new();
    (0..4).for_each(|_| run.crash(&[(INPUT, 17), (OTHER, 2)]));
    assert!(run.list()[0].evidence.ends_with("of which 1 did the same."));
}

#[test]
fn only_a_commit_of_another_offset_withdraws_the_finding() {
    for is_transactional in [false, true] {
        let mut run = Run::new();
        (0..4).for_each(|_| run.crash(&[(INPUT, 17)]));
        run.commit_plainly("tool", 17);
        run.process(18, Ending::Abort);
        assert_eq!(run.found(), [(Code::PoisonRecord, Severity::Note)]);
        if is_transactional {
            run.process(18, Ending::Commit)
        } else {
            run.commit_plainly("tool", 18)
        }
        assert_eq!(run.found(), []);
    }
}

#[test]
fn monitors_idle_groups_and_groups_that_advance_or_never_commit_are_not_stuck() {
    let healthy: [fn(&mut Run, i64); 3] = [
        |run, _| run.look_up(&[(INPUT, 17)]),
        |run, round| run.crash(&[(INPUT, round / 3)]),
        |run, _| run.crash(&[(INPUT, -1)]),
    ];
    for round in healthy {
        let mut run = Run::new();
        (0..20).for_each(|number| round(&mut run, number));
        assert_eq!(run.found(), []);
    }
}
