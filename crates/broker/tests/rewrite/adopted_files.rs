//! Verification, backups and salvage of adopted segments, with holes and without.

use crate::rewrite::world::{SEGMENT, World, at, poll};
use bytes::Bytes;
use ottla_salvage::{Folder, Remaining, verify, write_folder};
use ottla_store::testing::{Fault, FaultMedium};
use ottla_store::{Medium, back_up};
use ottla_types::Millis;
use ottla_wire::batch::BatchHeader;
use std::collections::BTreeSet;
use std::sync::Arc;

const INDEX: &str = "index-000000000003";

/// Topic 1 has transactions, and shares its segments with topic 2.
fn filled() -> World {
    let mut world = World::new(&[("ottla.adopt.min.batch.bytes", "0")]);
    (1..=2).for_each(|topic| world.create(topic, &[]));
    let mut owner = world.init();
    for round in 0..16 {
        (0..2).for_each(|sequence| world.produce_in(1, 7500, owner, sequence));
        world.produce(2, 7500).unwrap();
        owner = world.end(owner, round % 3 > 0);
    }
    world.run(5);
    assert_eq!(world.files(INDEX).len(), 1);
    world
}

fn with_holes() -> World {
    let mut world = filled();
    world.delete(2);
    world.run(60);
    assert_eq!(world.files("holes-000000000003").len(), 1);
    world
}

fn folder(world: &World) -> Folder {
    Folder::open(Arc::new(world.medium.clone())).unwrap()
}

pub(crate) fn damaged_files(world: &World) -> Vec<String> {
    let mut files =
        Vec::from_iter(verify(&folder(world)).unwrap().faults.into_iter().map(|fault| fault.location.file));
    files.dedup();
    files
}

/// Asserts that the files are intact, and that topic 1 has these batches and markers.
#[track_caller]
fn assert_holds(world: &World, expected: &[Bytes]) {
    let offsets =
        |all: &[Bytes]| Vec::from_iter(all.iter().map(|one| BatchHeader::parse(one).unwrap().base_offset));
    let found = world.batches(at(1));
    assert_eq!((damaged_files(world), offsets(&found)), (vec![], offsets(expected)));
    assert!(found == expected);
}

fn start_on(medium: FaultMedium) -> World {
    let mut world = World::new(&[]);
    world.medium = medium;
    world.restart(false);
    world
}

/// Also returns the offsets of topic 1 that are reported as lost.
fn salvage(world: &World) -> (World, Vec<(i64, i64)>) {
    let folder = folder(world);
    let mut remaining = Remaining::of(&folder).unwrap();
    let target = tempfile::tempdir().unwrap();
    write_folder(&folder, &remaining, target.path()).unwrap();
    let medium = FaultMedium::new(2);
    for entry in target.path().read_dir().unwrap().map(Result::unwrap) {
        let file = medium.create(entry.file_name().to_str().unwrap()).unwrap();
        file.write_at(&std::fs::read(entry.path()).unwrap(), 0).unwrap();
    }
    (start_on(medium), remaining.lost.remove(&at(1)).unwrap_or_default())
}

#[test]
fn holes_are_no_damage_and_survive_a_backup_and_a_salvage() {
    for world in [filled(), with_holes()] {
        let backup = FaultMedium::new(2);
        back_up(&(Arc::new(world.medium.clone()) as Arc<dyn Medium>), &backup, &mut |_| {}).unwrap();
        for copy in [&world, &start_on(backup), &salvage(&world).0] {
            assert_eq!(damaged_files(copy), [""; 0]);
            assert_eq!(copy.batches(at(1)), world.batches(at(1)));
        }
    }
}

#[test]
fn a_sweep_syncs_its_holes_a_few_at_a_time() {
    let mut world = World::new(&[("ottla.adopt.min.batch.bytes", "0")]);
    (1..=2).for_each(|topic| world.create(topic, &[]));
    // Each segment gets about 40 holes, with at least one whole sector between them.
    for _ in 0..30 {
        // The batches of a round share a group, because each group is padded to a block.
        let mut offers = Vec::new();
        for (topic, bytes) in [(1, 1100), (2, 100)].repeat(8) {
            let mut offer = world.offer(topic, bytes, None);
            assert!(poll(&mut offer).is_none());
            offers.push(offer);
        }
        for offer in offers {
            world.wait(offer).unwrap().unwrap();
        }
    }
    world.run(5);
    world.medium.take_largest_sync();
    world.delete(2);
    world.run(60);
    assert_eq!(world.medium.take_largest_sync().ranges, 16);
}

#[test]
fn a_sweep_waits_for_a_backup_that_needs_its_batches() {
    let mut world = filled();
    let expected = world.batches(at(2));
    let source: Arc<dyn Medium> = Arc::new(world.medium.clone());
    let backup = FaultMedium::new(2);
    let mut doomed = Some(2);
    world.medium.set_being_backed_up(true);
    let mut delete_meanwhile = |_| {
        if let Some(topic) =
            doomed.take_if(|_| backup.files().iter().any(|(name, _)| name.starts_with("segment-")))
        {
            world.delete(topic);
            world.run(60);
        }
    };
    back_up(&source, &backup, &mut delete_meanwhile).unwrap();
    assert_eq!((doomed, world.files("holes-")), (None, vec![]));
    assert_eq!(start_on(backup).batches(at(2)), expected);
    world.medium.set_being_backed_up(false);
    world.run(60);
    assert_eq!(world.files("holes-000000000003").len(), 1);
}

#[test]
fn a_damaged_batch_is_reported_and_is_all_that_a_salvage_loses() {
    for world in [filled(), with_holes()] {
        let mut expected = world.batches(at(1));
        let position = world.position_of(1, 18);
        let segment = Folder::segment_name(position / SEGMENT);
        world.medium.damage(&segment, (position % SEGMENT) as usize + 1000, b"x");
        assert_eq!(damaged_files(&world), [segment]);
        let (copy, lost) = salvage(&world);
        expected.remove(18);
        assert_eq!((copy.batches(at(1)), lost), (expected, vec![(18, 18)]));
    }
}

#[test]
fn a_salvage_finds_the_batches_of_a_damaged_or_missing_index_in_its_segment() {
    for (world, is_missing) in [(filled(), false), (filled(), true), (with_holes(), false)] {
        let expected = world.batches(at(1));
        if is_missing {
            world.medium.remove(INDEX).unwrap()
        } else {
            world.medium.damage(INDEX, 20, b"xx")
        }
        assert_eq!(damaged_files(&world), Vec::from_iter((!is_missing).then_some(INDEX)));
        let (copy, lost) = salvage(&world);
        assert_eq!((copy.batches(at(1)), lost), (expected, vec![]));
    }
}

#[test]
fn a_start_rebuilds_any_missing_indexes_as_they_were() {
    for original in [filled(), with_holes()] {
        let indexes = original.files("index-");
        for missing in [&indexes[2..3], &indexes[1..3], &indexes[..]] {
            let medium = original.medium.fork(1);
            missing.iter().for_each(|(name, _)| medium.remove(name).unwrap());
            let mut world = start_on(medium);
            world.run(20);
            assert_holds(&world, &original.batches(at(1)));
            let mut adopted = world.driven.shard().partitions().adopted_segments();
            assert!(adopted.all(|segment| world.files(&format!("index-{segment:012}")).len() == 1));
        }
    }
}

#[test]
fn a_damaged_length_in_a_segment_without_an_index_costs_one_batch() {
    let mut world = with_holes();
    let mut expected = world.batches(at(1));
    let position = world.position_of(1, 18);
    let segment = position / SEGMENT;
    // This covers the record's length and most of its fields.
    world.medium.damage(&Folder::segment_name(segment), (position % SEGMENT) as usize - 100, &[0xa5; 80]);
    world.medium.remove(&format!("index-{segment:012}")).unwrap();
    world.restart(false);
    world.run(60);
    expected.remove(18);
    assert_holds(&world, &expected);
}

#[test]
fn a_read_returns_the_batches_before_a_damaged_one() {
    let world = with_holes();
    let expected = world.batches(at(1));
    let position = world.position_of(1, 18);
    world.medium.damage(
        &Folder::segment_name(position / SEGMENT),
        (position % SEGMENT) as usize + 1000,
        b"x",
    );
    for (offset, batch) in (0..).zip(&expected) {
        let first = world.read(&world.plan(at(1), offset, 1 << 20)).ok().map(|all| all[0].clone());
        assert_eq!(first.as_ref(), (offset != 18).then_some(batch), "{offset}");
    }
}

/// The offsets of topic 1 that a consumer with read_committed delivers.
fn committed(world: &World) -> Vec<i64> {
    let partition = world.driven.shard().partitions().get(at(1)).unwrap();
    let mut aborted = partition.aborted_between(partition.log_start(), partition.next_offset());
    let mut discarding = BTreeSet::new();
    let mut offsets = Vec::new();
    for batch in world.batches(at(1)) {
        let header = BatchHeader::parse(&batch).unwrap();
        let begun = aborted.extract_if(.., |one| one.first_offset.0 <= header.base_offset);
        discarding.extend(begun.map(|one| one.producer_id.0));
        // The type of a marker is the last byte of its key, and 0 means abort.
        if header.is_control() && batch[69] == 0 {
            discarding.remove(&header.producer_id);
        } else if !header.is_control() && !discarding.contains(&header.producer_id) {
            offsets.push(header.base_offset);
        }
    }
    offsets
}

/// Asserts that a salvage serves exactly the committed records that it does not report as lost.
fn assert_exact(world: &World, mut expected: Vec<i64>, what: &str) -> usize {
    let (copy, lost) = salvage(world);
    expected.retain(|offset| lost.iter().all(|(from, to)| offset < from || offset > to));
    assert_eq!(committed(&copy), expected, "{what}: lost {lost:?}");
    lost.len()
}

/// Writes transactions into topic 1, and aborts every third. Topic 2 fills the segments.
fn with_aborts(configs: &[(&str, &str)]) -> World {
    let mut world = World::new(configs);
    (1..=2).for_each(|topic| world.create(topic, &[]));
    let mut owner = world.init();
    for round in 0..30 {
        world.produce_in(1, 1500, owner, 0);
        // The marker follows a batch of topic 2 in its group.
        let mut offer = world.offer(2, 7500, None);
        assert!(poll(&mut offer).is_none());
        owner = world.end(owner, round % 3 > 0);
        // A hole that covers this batch and the last one also takes the marker between them.
        world.produce(2, 100).unwrap();
    }
    // Moves the last transaction out of the tail.
    (0..40).for_each(|_| _ = world.produce(2, 7500).unwrap());
    world.run(5);
    world
}

#[test]
fn read_committed_stays_exact_when_an_index_takes_abort_markers_with_it() {
    let mut original = with_aborts(&[("ottla.adopt.min.batch.bytes", "0")]);
    original.delete(2);
    original.run(60);
    let mut losses = 0;
    for (index, _) in original.files("index-") {
        let world = start_on(original.medium.fork(1));
        world.medium.damage(&index, 20, b"xx");
        losses += assert_exact(&world, committed(&original), &index);
    }
    assert!(losses > 0);
}

#[test]
fn a_rebuilt_index_has_the_abort_markers_that_holes_have_taken() {
    let mut original = with_aborts(&[("ottla.adopt.min.batch.bytes", "0")]);
    original.delete(2);
    original.run(60);
    let medium = original.medium.fork(1);
    original.files("index-").iter().for_each(|(name, _)| medium.remove(name).unwrap());
    let mut world = start_on(medium);
    world.run(25);
    assert!(world.batches(at(1)).len() < original.batches(at(1)).len(), "no marker was lost");
    assert_eq!((damaged_files(&world), committed(&world)), (vec![], committed(&original)));
    // With the default settings, these holes count as waste, so the segments are evacuated.
    world.run(200);
    assert_eq!(world.driven.shard().partitions().adopted_bytes(), 0);
    assert_eq!((damaged_files(&world), committed(&world)), (vec![], committed(&original)));
}

#[test]
fn read_committed_stays_exact_when_a_run_loses_an_abort_marker() {
    let original = with_aborts(&[("ottla.adopt.min.batch.bytes", "1000000")]);
    let marker = original.batches(at(1)).swap_remove(7);
    let expected = committed(&original);
    assert_eq!((expected.len(), marker[69]), (20, 0));
    for (run, _) in original.files("run-") {
        let contents = original.medium.contents(&run);
        if let Some(position) = contents.windows(marker.len()).position(|bytes| bytes == marker) {
            original.medium.damage(&run, position + 40, b"xx");
        }
    }
    assert_eq!(assert_exact(&original, expected, "a run"), 1);
}

#[test]
fn read_committed_stays_exact_when_the_log_loses_the_end_of_a_transaction() {
    let mut original = World::new(&[]);
    original.create(1, &[]);
    let mut owner = original.init();
    let mut ends = Vec::new();
    for commit in [true, false, true, true] {
        original.produce_in(1, 100, owner, 0);
        ends.push(original.driven.ends().0.0 as usize);
        owner = original.end(owner, commit);
    }
    // A damaged header leaves the entries of a group readable, and the rest of the group destroys them.
    for (length, loses) in [(2, false), (2000, true)] {
        for end in &ends[..3] {
            let world = start_on(original.medium.fork(1));
            world.medium.damage(&Folder::segment_name(0), *end + 4, &vec![0xa5; length]);
            let (copy, lost) = salvage(&world);
            let batches = copy.batches(at(1)).into_iter().map(|batch| BatchHeader::parse(&batch).unwrap());
            let partition = copy.driven.shard().partitions().get(at(1)).unwrap();
            let aborted = partition.aborted_between(partition.log_start(), partition.next_offset());
            let is_aborted = |offset| {
                aborted.iter().any(|one| (one.first_offset.0..one.marker_offset.0).contains(&offset))
            };
            let served: Vec<_> =
                batches.map(|header| header.base_offset).filter(|offset| !is_aborted(*offset)).collect();
            let mut expected = vec![0, 4, 6];
            expected.retain(|offset| lost.iter().all(|(from, to)| offset < from || offset > to));
            assert_eq!((served, !lost.is_empty()), (expected, loses), "{length} bytes at {end}: {lost:?}");
        }
    }
}

#[test]
fn a_damaged_index_fails_only_the_reads_that_need_it_and_is_then_rebuilt() {
    let mut world = filled();
    let expected = world.batches(at(1));
    let segments =
        Vec::from_iter((0..30).step_by(3).map(|offset| (offset, world.position_of(1, offset) / SEGMENT)));
    world.medium.damage(INDEX, 20, b"xx");
    for (offset, segment) in segments {
        let error = world.read(&world.plan(at(1), offset, 1)).err();
        assert_eq!(
            error.map(|error| error.to_string().contains(INDEX)),
            (segment == 3).then_some(true),
            "{offset}"
        );
    }
    // A backup has an earlier state, whose parts the new index might lack.
    world.medium.set_being_backed_up(true);
    world.run(5);
    assert_eq!(damaged_files(&world), [INDEX]);
    world.medium.set_being_backed_up(false);
    world.run(5);
    assert_holds(&world, &expected);
}

#[test]
fn a_power_failure_during_an_evacuation_leaves_no_damage() {
    // With the default settings, its holes count as waste.
    let original = with_holes();
    let expected = original.batches(at(1));
    for step in (1..=240).step_by(3) {
        let mut world = start_on(original.medium.fork(step));
        while world.driven.host().metrics().maintenance.reclaim.written_bytes.get() == 0 {
            assert!(world.now < original.now.after(Millis(100_000)), "nothing is evacuated");
            world.run(1);
        }
        world.medium.fail_at(world.medium.steps() + step, Fault::Crash);
        world.run(20);
        world.restart(true);
        assert_holds(&world, &expected);
    }
}

#[test]
fn a_power_failure_during_a_sweep_leaves_no_damage() {
    let mut original = filled();
    original.delete(2);
    let expected = original.batches(at(1));
    for step in 1..=30 {
        let mut world = start_on(original.medium.fork(step));
        world.more = original.more.clone();
        world.restart(false);
        while world.files("holes-").is_empty() {
            assert!(world.now < original.now, "nothing is swept");
            world.run(1);
        }
        world.medium.fail_at(world.medium.steps() + step, Fault::Crash);
        world.run(10);
        assert!(!world.medium.is_alive());
        world.restart(true);
        assert_eq!((damaged_files(&world), world.batches(at(1))), (vec![], expected.clone()), "{step}");
    }
}
