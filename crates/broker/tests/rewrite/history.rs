//! With `ottla.history.ms`, each instant of the window can be restored, and storage is freed after it.

use crate::rewrite::adopted_files::damaged_files;
use crate::rewrite::erasure::values_in_files;
use crate::rewrite::world::{SEGMENT, World, at, options, poll};
use ottla_broker::host::{self, PastState, RestorePoint, Timeline, TimelineError};
use ottla_core::partitions::DeleteRecords;
use ottla_core::transactions::InitProducerId;
use ottla_core::{Attributed, Author};
use ottla_store::testing::{Fault, FaultMedium};
use ottla_store::{HistoryReader, Medium, back_up};
use ottla_types::{Millis, Offset};
use std::sync::Arc;

const GONE: u8 = 201;
const KEPT: u8 = 202;
const KEY: &str = "ottla.history.ms";
/// In seconds, which are steps of the world.
const WINDOW: usize = 320;
/// What the guide allows for an erasure: a pass, the window, and an eighth of it.
const UNTIL_ERASED: usize = 60 + WINDOW + WINDOW / 8;
const DAY: Millis = Millis(86_400_000);

/// Both topics have 45 batches, which share runs and segments.
fn filled() -> World {
    let mut world = World::new(&[(KEY, &format!("{WINDOW}000")), ("log.retention.ms", "-1")]);
    world.create(GONE, &[]);
    world.create(KEPT, &[]);
    for (topic, bytes) in [(GONE, 300), (KEPT, 3000)].repeat(45) {
        world.produce(topic, bytes).unwrap();
    }
    assert!(!world.files("run-").is_empty());
    world
}

fn wall(world: &World) -> Millis {
    world.driven.shard().wall(world.now)
}

/// The instant after everything that has happened so far.
fn present(world: &World) -> RestorePoint {
    RestorePoint { time: wall(world).after(Millis(1)), position: None }
}

fn history_of(world: &World) -> HistoryReader {
    HistoryReader::of_folder(Arc::new(world.medium.clone())).unwrap()
}

fn restore(world: &World, point: RestorePoint) -> Result<World, TimelineError> {
    let history = history_of(world);
    let position = Timeline { history: &history, now: wall(world) }.position_of(point)?;
    let mut copy = World::new(&[]);
    copy.medium = FaultMedium::new(2);
    PastState::replay(&history, position)?.restore(Arc::new(copy.medium.clone()), point.time)?;
    copy.restart(true);
    Ok(copy)
}

fn restored_batches(world: &World, point: RestorePoint) -> usize {
    restore(world, point).unwrap().batches(at(GONE)).len()
}

/// Deletes the records of [`GONE`], and lets a pass release their storage. Returns the instant before that.
fn make_mistake(world: &mut World) -> RestorePoint {
    let before = present(world);
    world.delete_before(GONE, 45);
    world.run(60);
    before
}

#[test]
fn deleted_records_stay_for_the_window_and_are_erased_after_it() {
    let mut world = filled();
    let batches = world.batches(at(GONE));
    let before = make_mistake(&mut world);
    world.run(WINDOW - 61);
    assert_eq!(restore(&world, before).unwrap().batches(at(GONE)), batches);
    world.run(UNTIL_ERASED - WINDOW);
    assert!(matches!(restore(&world, before), Err(TimelineError::Outside(_))));
    assert_eq!(values_in_files(&world, GONE), [0; 0]);
    assert!(world.files("snapshot-").len() <= 20, "{:?}", world.files(""));
    world.check();
}

#[test]
fn restarts_within_the_window_do_not_postpone_the_erasure() {
    let mut world = filled();
    let before = make_mistake(&mut world);
    for life in 1..=UNTIL_ERASED / 60 + 1 {
        world.restart(true);
        world.run(60);
        assert!(life > 4 || restored_batches(&world, before) == 45);
    }
    assert_eq!(values_in_files(&world, GONE), [0; 0]);
    world.check();
}

#[test]
fn adopted_batches_are_erased_only_after_the_window() {
    // With 0, every dead batch becomes a hole. Otherwise these segments are evacuated.
    for min_bytes in ["0", "4000"] {
        erase_adopted_batches(min_bytes);
    }
}

#[test]
fn a_past_state_does_not_use_an_index_that_was_rebuilt_without_its_batches() {
    let mut world = World::new(&[(KEY, &format!("{WINDOW}000")), ("ottla.adopt.min.batch.bytes", "0")]);
    [GONE, KEPT].into_iter().for_each(|topic| world.create(topic, &[]));
    for topic in [GONE, KEPT].repeat(45) {
        world.produce(topic, 7000).unwrap();
    }
    let batches = world.batches(at(GONE));
    let before = make_mistake(&mut world);
    world.medium.remove("index-000000000003").unwrap();
    world.restart(false);
    world.run(10);
    assert_eq!(world.files("index-000000000003").len(), 1);
    let mut copy = restore(&world, before).unwrap();
    copy.run(10);
    assert_eq!(copy.batches(at(GONE)), batches);
}

fn erase_adopted_batches(min_bytes: &str) {
    let mut world = World::new(&[(KEY, &format!("{WINDOW}000")), ("ottla.adopt.min.batch.bytes", min_bytes)]);
    [GONE, KEPT].into_iter().for_each(|topic| world.create(topic, &[]));
    for topic in [GONE, KEPT].repeat(45) {
        world.produce(topic, 7000).unwrap();
    }
    let batches = world.batches(at(GONE));
    let before = make_mistake(&mut world);
    for life in 1..=UNTIL_ERASED / 60 + 2 {
        world.restart(true);
        world.run(60);
        if life == 4 {
            let mut copy = restore(&world, before).unwrap();
            copy.run(60);
            assert_eq!(copy.batches(at(GONE)), batches);
        }
    }
    assert_eq!(values_in_files(&world, GONE), [0; 0]);
    let now = present(&world);
    world.run(2);
    let copy = restore(&world, now).unwrap();
    assert!((min_bytes != "0" || !copy.files("holes-").is_empty()) && damaged_files(&copy).is_empty());
    assert_eq!(copy.batches(at(KEPT)), world.batches(at(KEPT)));
}

#[test]
fn a_long_stop_and_a_clock_that_jumps_ahead_do_not_end_the_history() {
    let mut world = filled();
    let before = make_mistake(&mut world);
    world.now = world.now.after(DAY);
    world.restart(true);
    world.run(60);
    world.driven.set_wall_offset(world.now, DAY);
    world.run(60);
    assert_eq!(restored_batches(&world, before), 45);
    assert_eq!(restored_batches(&world, RestorePoint { time: before.time.after(DAY), position: None }), 0);
}

#[test]
fn a_time_that_the_clock_has_shown_twice_needs_a_position() {
    let mut world = filled();
    let twice = present(&world);
    world.produce(GONE, 300).unwrap();
    world.driven.set_wall_offset(world.now, Millis(-30_000));
    world.produce(GONE, 300).unwrap();
    world.run(60);
    let Err(TimelineError::Ambiguous(positions)) = restore(&world, twice) else { panic!("one was chosen") };
    let at_position = |position: u64| RestorePoint { position: Some(position), ..twice };
    assert_eq!(
        Vec::from_iter(positions.iter().map(|one| restored_batches(&world, at_position(*one)))),
        [45, 47]
    );
    assert!(matches!(restore(&world, at_position(positions[0] + 1)), Err(TimelineError::WrongPosition)));
}

#[test]
fn each_change_of_one_millisecond_has_an_instant_of_its_own() {
    let mut world = filled();
    let host = world.driven.host().clone();
    for offset in [10, 20] {
        let author = Some(Author { principal: "User:ann".to_owned(), host: "::1".to_owned() });
        let command = DeleteRecords { partitions: vec![(at(GONE), Offset(offset))] };
        assert!(poll(&mut Box::pin(host.submit(Attributed { author, command }))).is_none());
    }
    world.run(2);
    let mut points = Vec::new();
    let timeline = Timeline { history: &history_of(&world), now: world.now };
    timeline.changes(Millis(0), &mut |point, _| points.push(point)).unwrap();
    assert_eq!(points[0], RestorePoint { position: None, ..points[1] });
    assert_eq!(Vec::from_iter(points.iter().map(|point| restored_batches(&world, *point))), [45, 35]);
}

#[test]
fn the_copy_aborts_what_was_open_and_reuses_no_producer_id() {
    let mut world = filled();
    let owner = world.init();
    world.produce_in(GONE, 100, owner, 0);
    let open = present(&world);
    world.produce_in(GONE, 555, owner, 1);
    world.end(owner, true);
    world.restart(false);
    let init = || InitProducerId { transactional_id: None, timeout: Millis(0), given: None };
    let later = world.submit(init()).unwrap().0;

    let mut copy = restore(&world, open).unwrap();
    let partition = copy.driven.shard().partitions().get(at(GONE)).unwrap();
    assert_eq!((partition.last_stable(), partition.next_offset()), (Offset(47), Offset(47)));
    assert_eq!(partition.aborted_between(Offset(0), Offset(46))[0].first_offset, Offset(45));
    assert!(copy.submit(init()).unwrap().0 > later);
    assert_eq!(values_in_files(&copy, GONE), [100, 300]);
}

#[test]
fn no_broker_starts_on_an_interrupted_copy() {
    let world = filled();
    let history = history_of(&world);
    for step in 1.. {
        let target = FaultMedium::new(step);
        target.fail_at(step, Fault::Crash);
        let outcome =
            PastState::replay(&history, history.end()).unwrap().restore(Arc::new(target.clone()), world.now);
        let target = target.crash();
        let is_empty = target.files().is_empty();
        let started = host::drive(Arc::new(target), options(&world.more), world.now);
        let end = started.map(|copy| copy.shard().partitions().get(at(GONE)).map(|one| one.next_offset()));
        match end {
            Ok(Some(Offset(45))) if outcome.is_ok() => return assert!(step > 10),
            Ok(end) => assert!(outcome.is_err() && (is_empty || end == Some(Offset(45))), "step {step}"),
            Err(error) => assert!(outcome.is_err(), "step {step}: {error}"),
        }
    }
}

#[test]
fn a_command_without_the_settings_keeps_the_history_and_marks_its_changes() {
    let mut world = filled();
    let before = make_mistake(&mut world);
    let mut offline = options(&[].into());
    offline.log.is_offline = true;
    world.medium = world.medium.restart();
    world.driven = host::drive(Arc::new(world.medium.clone()), offline, world.now).unwrap();
    let stopped = present(&world);
    for _ in 0..3 {
        world.produce(GONE, 100).unwrap();
        let host = world.driven.host().clone();
        world.wait(async move { host.snapshot().await.unwrap() });
    }
    world.run(2 * WINDOW);
    assert_eq!([before, stopped].map(|point| restored_batches(&world, point)), [45, 0]);
}

#[test]
fn only_an_explicit_zero_deletes_the_history_and_the_next_one_begins_anew() {
    let mut world = filled();
    let before = make_mistake(&mut world);
    let window = world.more.remove(KEY).unwrap();
    world.restart(true);
    world.run(60);
    assert_eq!(restored_batches(&world, before), 45);

    world.more.insert(KEY.to_owned(), "0".to_owned());
    world.more.insert("ottla.retention.grace.ms".to_owned(), "30000".to_owned());
    world.restart(true);
    world.run(20);
    assert_eq!(restored_batches(&world, before), 45);
    world.run(70);
    assert!(matches!(restore(&world, before), Err(TimelineError::NoHistory)));
    assert_eq!(values_in_files(&world, GONE), [0; 0]);
    assert_eq!((world.files("history-").len(), world.files("snapshot-").len()), (0, 2));

    world.more.insert(KEY.to_owned(), window);
    world.restart(true);
    world.produce(GONE, 100).unwrap();
    let again = present(&world);
    world.produce(GONE, 100).unwrap();
    world.run(3);
    assert!(matches!(restore(&world, before), Err(TimelineError::Outside(_))));
    assert_eq!(restored_batches(&world, again), 1);
}

#[test]
fn a_full_disk_keeps_the_history_and_has_room_after_the_window() {
    let mut world = filled();
    let before = present(&world);
    world.medium.set_spare(6 * SEGMENT);
    let accepted = (0..100).take_while(|_| world.produce(GONE, 7000).is_ok()).count() as i64;
    assert!(accepted < 100);
    world.delete_before(GONE, 45 + accepted);
    world.delete_before(KEPT, 45);
    world.run(60);
    assert_eq!(restored_batches(&world, before), 45);
    world.run(UNTIL_ERASED);
    assert!((0..20).all(|_| world.produce(GONE, 7000).is_ok()));
}

#[test]
fn a_backup_has_the_history() {
    let mut world = filled();
    let before = make_mistake(&mut world);
    let source: Arc<dyn Medium> = Arc::new(std::mem::replace(&mut world.medium, FaultMedium::new(3)));
    back_up(&source, &world.medium, &mut |_| {}).unwrap();
    assert_eq!(restored_batches(&world, before), 45);
}

#[test]
fn damaged_checkpoints_are_passed_over_and_a_damaged_log_is_reported() {
    let mut world = filled();
    let before = make_mistake(&mut world);
    let snapshots = world.files("snapshot-");
    for (name, _) in snapshots[1..snapshots.len() - 2].iter().chain(world.files("history-").last()) {
        world.medium.damage(name, 20, b"damage");
    }
    world.restart(false);
    world.run(60);
    assert_eq!(restored_batches(&world, before), 45);
    world.medium.damage("segment-000000000001", 4100, b"damage");
    assert!(matches!(restore(&world, before), Err(TimelineError::Log(_))));
}
