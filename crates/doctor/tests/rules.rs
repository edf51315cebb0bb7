//! Each rule with the mistake that it must find, and with the correct applications that look similar.
#![cfg(test)]

#[path = "rules/outcomes.rs"]
mod outcomes;
#[path = "rules/restarts.rs"]
mod restarts;

use ottla_doctor::{
    Code, Ending, Finding, Findings, InputPosition, Membership, Observer, Partition, ProducerKey,
    RETENTION_MS, Sender, Severity, Silences, TopicKey, TransactionalRequest, Update,
};
use std::net::SocketAddr;

const INPUT: Partition = Partition { topic: TopicKey(1), index: 0 };
const OUTPUT: Partition = Partition { topic: TopicKey(2), index: 0 };
const SPLIT_BATCH: InputPosition = InputPosition::AtLastRecord { splits_batch: true, is_log_start: false };
const OWN_BATCH: InputPosition = InputPosition::AtLastRecord { splits_batch: false, is_log_start: false };

/// One application and its broker.
struct Run {
    observer: Observer,
    findings: Findings,
    now: i64,
    id: String,
    member: &'static str,
    producer: ProducerKey,
    /// The findings that would have been logged.
    announced: usize,
}

fn sender() -> Sender<'static> {
    Sender { client_id: "client", address: SocketAddr::from(([10, 0, 0, 1], 1)), library: None }
}

fn request(now: i64, id: &str, producer: ProducerKey) -> TransactionalRequest<'_> {
    TransactionalRequest { now, sender: sender(), transactional_id: id, producer }
}

impl Run {
    fn new() -> Run {
        let mut run = Run {
            observer: Observer::default(),
            findings: Findings::default(),
            now: 0,
            id: String::new(),
            member: "member",
            producer: ProducerKey { id: 0, epoch: 0 },
            announced: 0,
        };
        run.start("id");
        run
    }

    /// Returns the producer that it replaces.
    fn start(&mut self, id: &str) -> ProducerKey {
        let previous = self.producer;
        self.producer = if self.id == id {
            ProducerKey { epoch: previous.epoch + 1, ..previous }
        } else {
            ProducerKey { id: previous.id + 1, epoch: 0 }
        };
        self.id = id.to_owned();
        self.now += 1;
        self.observer.started(&request(self.now, id, self.producer), 60_000);
        previous
    }

    fn produce(&mut self) {
        self.observer.produced(&request(self.now, &self.id, self.producer), [(OUTPUT, 0..5)].into_iter());
    }

    fn send(&mut self, offset: i64) {
        let membership = Membership { group: "group", member: self.member };
        self.observer.offsets_sent(
            &request(self.now, &self.id, self.producer),
            membership,
            [(INPUT, offset)].into_iter(),
        );
    }

    fn end(&mut self, ending: Ending, position: InputPosition) {
        self.now += 1;
        self.observer.ended(self.now, &self.id, ending, &|_, _| position);
    }

    fn commit(&mut self, offset: i64, position: InputPosition) {
        self.produce();
        self.send(offset);
        self.end(Ending::Commit, position);
    }

    fn process(&mut self, offset: i64, ending: Ending) {
        self.produce();
        self.send(offset);
        self.end(ending, InputPosition::Behind);
    }

    fn commit_plainly(&mut self, member: &str, offset: i64) {
        self.observer.offsets_committed(
            sender(),
            Membership { group: "group", member },
            [(INPUT, offset)].into_iter(),
        );
    }

    fn refuse(&mut self, producer: ProducerKey) -> Option<i64> {
        self.observer.refused(&request(self.now, &self.id, producer))
    }

    fn list(&mut self) -> Vec<Finding> {
        for symptom in self.observer.take_symptoms() {
            let update = self.findings.record(self.now, symptom, &|_| Some("topic".into()));
            self.announced += usize::from(matches!(update, Update::New(_)));
        }
        self.findings.list(self.now)
    }

    fn found(&mut self) -> Vec<(Code, Severity)> {
        self.list().iter().map(|finding| (finding.code, finding.severity)).collect()
    }
}

/// What these steps cause after a first transaction that has committed offset 5.
fn after_first_commit(steps: impl FnOnce(&mut Run)) -> Vec<(Code, Severity)> {
    let mut run = Run::new();
    run.process(5, Ending::Commit);
    steps(&mut run);
    run.found()
}

#[test]
fn a_plain_commit_is_a_warning_when_it_runs_ahead_of_a_transaction() {
    let during = after_first_commit(|run| {
        run.produce();
        run.commit_plainly("member", 10);
    });
    let after_abort = after_first_commit(|run| {
        run.process(10, Ending::Abort);
        run.commit_plainly("member", 10);
    });
    let before = after_first_commit(|run| {
        run.commit_plainly("member", 10);
        run.process(10, Ending::Commit);
    });
    assert_eq!([during, after_abort, before], [[(Code::AutoCommit, Severity::Warning)]; 3]);
}

#[test]
fn committing_records_without_output_plainly_is_only_a_note() {
    let found = after_first_commit(|run| {
        run.commit_plainly("member", 10);
        run.process(15, Ending::Commit);
    });
    assert_eq!(found, [(Code::AutoCommit, Severity::Note)]);
}

#[test]
fn a_plain_commit_of_the_same_offset_of_another_member_or_of_an_administrator_is_harmless() {
    for (member, offset) in [("member", 5), ("member", 2), ("successor", 10), ("", 10)] {
        let found = after_first_commit(|run| {
            run.produce();
            run.commit_plainly(member, offset);
        });
        assert_eq!(found, [], "{member:?} at {offset}");
    }
}

#[test]
fn three_commits_that_split_the_last_batch_look_off_by_one() {
    let mut run = Run::new();
    [4, 9].into_iter().for_each(|offset| run.commit(offset, SPLIT_BATCH));
    assert_eq!(run.found(), []);
    run.commit(14, SPLIT_BATCH);
    assert_eq!(run.found(), [(Code::OffsetOffByOne, Severity::Note)]);
}

#[test]
fn single_records_look_off_by_one_if_the_first_commit_made_no_progress() {
    let mut run = Run::new();
    run.commit(0, InputPosition::AtLastRecord { splits_batch: false, is_log_start: true });
    [1, 2].into_iter().for_each(|offset| run.commit(offset, OWN_BATCH));
    assert_eq!(run.found(), [(Code::OffsetOffByOne, Severity::Note)]);
}

#[test]
fn a_consumer_that_is_one_record_behind_its_producer_is_not_off_by_one() {
    let under_load = after_first_commit(|run| (1..1000).for_each(|step| run.commit(step * 20, OWN_BATCH)));
    let in_step = after_first_commit(|run| (6..14).for_each(|offset| run.commit(offset, OWN_BATCH)));
    let paused_partition = after_first_commit(|run| (0..1000).for_each(|_| run.commit(9, SPLIT_BATCH)));
    let caught_up_once = after_first_commit(|run| {
        run.commit(10, InputPosition::CaughtUp);
        (3..1000).for_each(|step| run.commit(step * 5, SPLIT_BATCH));
    });
    assert_eq!([under_load, in_step, paused_partition, caught_up_once], [[]; 4]);
}

#[test]
fn a_commit_past_aborted_records_names_them() {
    let mut run = Run::new();
    run.process(5, Ending::Commit);
    run.process(10, Ending::Abort);
    run.observer.fetched(run.now, sender().address.ip(), INPUT, 10);
    run.process(15, Ending::Abort);
    run.process(20, Ending::Commit);
    assert_eq!(run.found(), [(Code::NoRewind, Severity::Note)]);
    assert!(run.list()[0].evidence.contains("offsets 5 to 14 of topic-0"), "{:?}", run.list());
}

#[test]
fn a_rewind_a_retry_from_memory_and_a_restart_skip_nothing() {
    let recoveries: [fn(&mut Run); 4] = [
        |run| run.observer.fetched(run.now, sender().address.ip(), INPUT, 5),
        |run| run.process(10, Ending::Commit),
        |run| run.member = "successor",
        // The rewind may have gone to another node.
        |run| run.observer.set_sees_all_fetches(false),
    ];
    for (number, recover) in recoveries.into_iter().enumerate() {
        let found = after_first_commit(|run| {
            run.process(10, Ending::Abort);
            recover(run);
            run.process(15, Ending::Commit);
        });
        assert_eq!(found, [], "recovery {number}");
    }
    let rewinds_before_the_abort = after_first_commit(|run| {
        run.send(10);
        run.observer.fetched(run.now, sender().address.ip(), INPUT, 5);
        run.end(Ending::Abort, InputPosition::Behind);
        run.process(15, Ending::Commit);
    });
    assert_eq!(rewinds_before_the_abort, []);
}

#[test]
fn in_a_cluster_a_missing_rewind_counts_only_while_the_consumer_stays_on_this_node() {
    let skip = |after_abort: fn(&mut Run)| {
        after_first_commit(|run| {
            run.observer.set_sees_all_fetches(false);
            run.observer.fetched(run.now, sender().address.ip(), INPUT, 5);
            run.process(10, Ending::Abort);
            after_abort(run);
            run.process(15, Ending::Commit);
        })
    };
    let stays = skip(|run| run.observer.fetched(run.now, sender().address.ip(), INPUT, 10));
    assert_eq!(stays, [(Code::NoRewind, Severity::Note)]);
    assert_eq!(skip(|_| {}), [], "the partition may have been reassigned");
    let moves_back = skip(|run| {
        run.observer.cluster_changed(run.now);
        run.observer.fetched(run.now, sender().address.ip(), INPUT, 10);
    });
    assert_eq!(moves_back, []);
}

#[test]
fn an_id_is_shared_if_three_fenced_producers_return_within_minutes() {
    for (pause, expected) in
        [(1_000, vec![(Code::SharedTransactionalId, Severity::Warning)]), (200_000, vec![])]
    {
        let mut run = Run::new();
        for _ in 0..3 {
            assert_eq!(run.found(), []);
            run.now += pause;
            let fenced = run.start("id");
            // The retries of one zombie count once.
            (0..5).for_each(|_| assert_eq!(run.refuse(fenced), None));
        }
        assert_eq!(run.found(), expected);
    }
}

#[test]
fn ten_new_ids_in_a_row_are_a_note_unless_each_has_its_own_consumer() {
    for (members, expected) in
        [(["a", "a"], vec![(Code::TransactionalIdPerTransaction, Severity::Note)]), (["a", "b"], vec![])]
    {
        let mut run = Run::new();
        for number in 0..10 {
            assert_eq!(run.found(), []);
            run.member = members[number % 2];
            run.start(&format!("id-{number}"));
            run.process(number as i64 + 1, Ending::Commit);
        }
        assert_eq!(run.found(), expected);
    }
}

#[test]
fn a_pool_of_producers_that_start_together_is_not_a_new_id_per_transaction() {
    let mut run = Run::new();
    let mut pool = Vec::new();
    for number in 0..20 {
        run.start(&format!("id-{number}"));
        pool.push((run.id.clone(), run.producer));
    }
    for (offset, producer) in (1..).zip(pool) {
        (run.id, run.producer) = producer;
        run.process(offset, Ending::Commit);
    }
    assert_eq!(run.found(), []);
}

#[test]
fn a_timeout_is_reported_when_its_producer_returns_and_is_a_note_if_the_broker_was_slow() {
    for (is_slow, severity) in [(false, Severity::Warning), (true, Severity::Note)] {
        let mut run = Run::new();
        run.produce();
        run.now += 61_000;
        run.end(Ending::Timeout(60_000), InputPosition::Behind);
        assert_eq!(run.found(), [], "the producer may have crashed");
        if is_slow {
            run.observer.disturbed(run.now);
        }
        assert_eq!(run.refuse(run.producer), Some(60_000));
        assert_eq!(run.found(), [(Code::TransactionTimeout, severity)]);
    }
}

#[test]
fn one_timeout_of_a_working_producer_is_a_warning_only_if_its_consumer_was_alive() {
    let time_out = |run: &mut Run, heartbeat_after| {
        run.produce();
        run.observer.heartbeat(run.now + heartbeat_after, "member");
        run.now += 61_000;
        run.end(Ending::Timeout(60_000), InputPosition::Behind);
        run.refuse(run.producer);
        run.start("id");
    };
    let alive = after_first_commit(|run| time_out(run, 50_000));
    let twice_in_a_row = after_first_commit(|run| (0..2).for_each(|_| time_out(run, 0)));
    assert_eq!([alive, twice_in_a_row], [[(Code::TransactionTimeout, Severity::Warning)]; 2]);
    let frozen_twice = after_first_commit(|run| {
        time_out(run, 1_000);
        run.process(10, Ending::Commit);
        time_out(run, 60_500);
    });
    assert_eq!(frozen_twice, [(Code::TransactionTimeout, Severity::Note)]);
}

#[test]
fn zombies_of_separate_outages_do_not_add_up_to_a_shared_id() {
    let mut run = Run::new();
    for _ in 0..5 {
        let zombie = run.start("id");
        run.refuse(zombie);
        run.observer.cluster_changed(run.now);
    }
    assert_eq!(run.found(), []);
}

#[test]
fn the_story_keeps_the_cause_of_each_end_and_forgets_old_transactions() {
    let mut run = Run::new();
    (1..100).for_each(|offset| run.process(offset, Ending::Commit));
    run.process(100, Ending::UnexplainedAbort);
    run.end(Ending::Abort, InputPosition::Behind);
    run.process(100, Ending::UnexplainedAbort);
    run.observer.claimed(run.now, "id", true);
    // The response to a request from before the abort.
    run.produce();
    run.start("id");
    run.process(100, Ending::Timeout(60_000));
    run.end(Ending::Abort, InputPosition::Behind);
    let story = run.observer.story("id", &|_| Some("topic".into()));
    let outcomes: Vec<_> = story.iter().map(|transaction| transaction.outcome.as_str()).collect();
    assert_eq!((&outcomes[..4], story.len()), (&["timed-out", "fenced", "aborted", "committed"][..], 8));
    assert_eq!(
        (story[3].consumed[0].from, story[3].consumed[0].to, story[3].produced[0].records),
        (Some(98), 99, 5)
    );
}

#[test]
fn a_finding_is_announced_once_and_expires_an_hour_after_its_last_occurrence() {
    let mut run = Run::new();
    run.process(5, Ending::Commit);
    run.produce();
    for offset in [10, 15, 20] {
        run.now += RETENTION_MS - 1;
        run.commit_plainly("member", offset);
        assert_eq!(run.list().len(), 1);
    }
    assert_eq!((run.list()[0].count, run.announced), (3, 1));
    run.now += RETENTION_MS;
    assert_eq!(run.found(), []);
}

#[test]
fn a_silence_needs_the_code_and_one_of_the_names() {
    for (list, is_silent) in [
        ("auto-commit", true),
        ("no-rewind, auto-commit:group", true),
        ("auto-commit:cli*", true),
        ("auto-commit:cli", false),
        ("no-rewind:group", false),
        ("", false),
    ] {
        let found = after_first_commit(|run| {
            run.findings.silence(Silences::parse(list).unwrap());
            run.commit_plainly("member", 10);
        });
        assert_eq!(found.is_empty(), is_silent, "{list}");
    }
    assert!(Silences::parse("autocommit").unwrap_err().contains("auto-commit, offset-off-by-one"));
}

#[test]
fn a_flood_of_notes_is_bounded_and_displaces_no_warning() {
    let mut run = Run::new();
    run.process(5, Ending::Abort);
    run.commit_plainly("member", 5);
    for number in 0..2000 {
        run.now += 1;
        let client_id = format!("{number}{}", "é".repeat(10_000));
        run.observer.fetched_aborted(Sender { client_id: &client_id, ..sender() }, OUTPUT, 0..5);
    }
    let findings = run.list();
    assert_eq!((findings.len(), findings[0].code), (500, Code::AutoCommit));
    assert!(findings.iter().all(|finding| finding.clients[0].client_id.len() <= 255));
}

/// The severity of the finding after a refused commit of offset 10, and after what the consumer does next.
fn after_refused_commit(has_seen_offsets: bool, reaction: impl FnOnce(&mut Run)) -> Severity {
    let mut run = Run::new();
    if has_seen_offsets {
        run.send(10);
    }
    run.observer.lost_steps(&request(run.now, &run.id, run.producer), &[]);
    reaction(&mut run);
    let findings = run.list();
    let finding = findings.iter().find(|finding| finding.code == Code::RefusedCommit).unwrap();
    assert_eq!((finding.transactional_id.as_deref(), finding.count), (Some("id"), 1));
    finding.severity
}

#[test]
fn a_refusal_that_has_rewound_a_group_is_a_warning_until_the_group_gets_offsets() {
    let mut run = Run::new();
    let severity =
        |run: &mut Run| run.list().iter().find(|one| one.code == Code::RefusedCommit).unwrap().severity;
    run.observer.lost_steps(&request(run.now, &run.id, run.producer), &["group".to_owned()]);
    run.observer.positions_requested(run.now, sender(), "group", [INPUT].into_iter());
    assert_eq!(severity(&mut run), Severity::Warning, "its producer may be stuck");
    run.process(11, Ending::Commit);
    assert_eq!(severity(&mut run), Severity::Note);
}

#[test]
fn the_offsets_of_another_application_do_not_show_that_a_refused_producer_works_again() {
    let mut run = Run::new();
    run.observer.lost_steps(&request(run.now, "stuck-1", run.producer), &["group".to_owned()]);
    let mut severity_after_offsets_of = |transactional_id: &str| {
        run.id = transactional_id.into();
        run.send(11);
        run.list().iter().find(|one| one.code == Code::RefusedCommit).unwrap().severity
    };
    assert_eq!(severity_after_offsets_of("neighbour-1"), Severity::Warning);
    assert_eq!(severity_after_offsets_of("stuck-2"), Severity::Note);
}

#[test]
fn a_refused_commit_is_a_warning_unless_the_consumer_is_seen_to_rewind() {
    let fetch = |run: &mut Run| run.observer.fetched(run.now, sender().address.ip(), INPUT, 5);
    let look_up =
        |run: &mut Run| run.observer.positions_requested(run.now, sender(), "group", [INPUT].into_iter());
    assert_eq!(after_refused_commit(true, look_up), Severity::Note);
    assert_eq!(after_refused_commit(true, |run| run.process(10, Ending::Commit)), Severity::Note);

    assert_eq!(after_refused_commit(true, |_| ()), Severity::Warning);
    assert_eq!(after_refused_commit(true, fetch), Severity::Warning, "that may be another group");
    assert_eq!(after_refused_commit(false, look_up), Severity::Warning);
    let skip_and_rebalance = |run: &mut Run| {
        run.process(11, Ending::Commit);
        look_up(run);
    };
    assert_eq!(after_refused_commit(true, skip_and_rebalance), Severity::Warning);
}
