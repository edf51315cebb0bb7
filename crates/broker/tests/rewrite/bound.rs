//! The bound on the tail of the log: it is never exceeded, producers are slowed down before it, and no other request
//! waits.

use crate::rewrite::world::{BOUND, World, at, poll};
use ottla_broker::host::NoRoom;
use ottla_core::transactions::{AddPartitionsToTxn, TransactionCheck, TransactionClaim};
use ottla_store::testing::Fault;
use ottla_types::Millis;

/// Lets the log write but runs no job, as with the slowest possible rewriter.
fn turn(world: &mut World) {
    world.now = world.now.after(Millis(10));
    world.driven.turn(world.now);
    world.driven.write_log();
    world.driven.turn(world.now);
}

#[test]
fn producers_are_muted_above_three_quarters_and_wait_at_the_bound() {
    let mut world = World::new(&[]);
    world.create(1, &[]);
    let mut waiting = None;
    for _ in 0..200 {
        let before = world.tail();
        let mut offer = world.offer(1, 4000, None);
        let _ = poll(&mut offer);
        turn(&mut world);
        assert!(world.tail() <= BOUND, "the tail has {} bytes", world.tail());
        let Some(answer) = poll(&mut offer) else {
            waiting = Some(offer);
            break;
        };
        let mute = world.answered(1, 4000, answer).unwrap();
        assert_eq!(mute > Millis(0), before > BOUND * 3 / 4 && mute > Millis(0), "at {before} bytes");
    }
    let mut waiting = waiting.unwrap();
    assert!(world.tail() > BOUND * 3 / 4);
    // Commands without data are answered all the same, and later data does not overtake.
    let mut later = world.offer(1, 1, None);
    let _ = poll(&mut later);
    let host = world.driven.host().clone();
    let mut look = Box::pin(async move { host.settled().await });
    let _ = poll(&mut look);
    turn(&mut world);
    assert!(poll(&mut look).is_some());
    assert!(poll(&mut waiting).is_none() && poll(&mut later).is_none());
    assert!(world.driven.host().metrics().waited.get() >= 2);
    world.run(20);
    let waiting = poll(&mut waiting).unwrap();
    let later = poll(&mut later).unwrap();
    world.answered(1, 4000, waiting).unwrap();
    world.answered(1, 1, later).unwrap();
    world.check();
}

#[test]
fn mutes_add_up_to_what_the_rewriter_manages() {
    let mut world = World::new(&[]);
    world.create(1, &[]);
    let mut muted = 0;
    for _ in 0..200 {
        let mut offer = world.offer(1, 4000, None);
        let _ = poll(&mut offer);
        world.driven.turn(world.now);
        world.driven.write_log();
        world.driven.turn(world.now);
        let Some(answer) = poll(&mut offer) else { break };
        muted = world.answered(1, 4000, answer).unwrap().0;
    }
    // Twelve batches or so above three quarters, at a hundred mebibytes a second and less.
    assert!((0..5).contains(&muted), "{muted} ms");
    assert!(world.tail() > BOUND * 3 / 4);
}

#[test]
fn a_bound_in_batches_holds_too() {
    let mut world = World::new(&[("ottla.tail.max.batches", "40")]);
    world.create(1, &[]);
    for _ in 0..300 {
        world.produce(1, 10).unwrap();
        let entries = world.driven.shard().partitions().tail_entries();
        assert!(entries <= 40, "{entries} batches");
    }
    world.check();
}

#[test]
fn markers_alone_are_rewritten_and_leave_room_for_producers() {
    let mut world = World::new(&[("ottla.tail.max.batches", "40")]);
    world.create(1, &[]);
    let mut owner = world.init();
    for number in 0..100 {
        let claim = TransactionClaim {
            transactional_id: "id".to_owned(),
            producer_id: owner.0,
            producer_epoch: owner.1,
            check: TransactionCheck::Add,
        };
        assert_eq!(
            world.submit(AddPartitionsToTxn {
                claim,
                connection: Default::default(),
                partitions: vec![at(1)]
            }),
            [Ok(())]
        );
        owner = world.end(owner, number % 2 == 0);
        let entries = world.driven.shard().partitions().tail_entries();
        assert!(entries <= 40, "{entries} markers");
    }
    world.restart(true);
    // `batches` leaves out the markers of the tail, which have no bytes in the log.
    let in_runs = world.batches(at(1)).len() as u64;
    assert_eq!(in_runs + world.driven.shard().partitions().tail_entries(), 100);
    world.produce(1, 10).unwrap();
    world.check();
}

#[test]
fn a_rewriter_that_fails_leaves_nothing_behind_and_is_tried_again() {
    let mut world = World::new(&[]);
    world.create(1, &[]);
    let mut failed = 0;
    let mut refused = false;
    for _ in 0..400 {
        let mut offer = world.offer(1, 4000, None);
        let _ = poll(&mut offer);
        world.now = world.now.after(Millis(100));
        world.driven.turn(world.now);
        world.driven.write_log();
        if failed < 30 && world.driven.has_work() {
            // One of the first calls of a job fails: another one each time.
            failed += 1;
            world.medium.fail_at(world.medium.steps() + failed, Fault::Error);
            let before = world.medium.steps();
            world.driven.work();
            if world.medium.steps() < before + failed {
                break;
            }
        }
        world.driven.work();
        world.driven.turn(world.now);
        assert!(world.tail() <= BOUND);
        match poll(&mut offer) {
            None => {}
            Some(answer) => match world.answered(1, 4000, answer) {
                Ok(_) => {}
                Err(NoRoom) => refused = true,
            },
        }
    }
    assert!(failed > 5 && refused, "{failed} failures");
    world.restart(false);
    world.check();
    assert!(world.files("run-").iter().all(|(name, _)| !name.ends_with(".tmp")));
}

#[test]
fn an_urgent_job_is_shared_and_survives_a_failure_at_any_step() {
    let full_tail = |io_threads| {
        let mut world = World::new(&[("num.io.threads", io_threads)]);
        (1..=4).for_each(|topic| world.create(topic, &[]));
        // Nothing becomes durable, so no job begins before the tail is nearly full.
        let mut offers = Vec::new();
        while world.tail() < BOUND * 4 / 5 {
            assert!(offers.len() < 100, "the tail stays at {} bytes", world.tail());
            let topic = offers.len() as u8 % 4 + 1;
            let mut offer = world.offer(topic, 4000, None);
            assert!(poll(&mut offer).is_none());
            world.driven.turn(world.now);
            offers.push((topic, offer));
        }
        turn(&mut world);
        for (topic, mut offer) in offers {
            world.answered(topic, 4000, poll(&mut offer).unwrap()).unwrap();
        }
        world
    };
    let mut steps = 0;
    for (io_threads, runs) in [("2", 1), ("8", 2)] {
        let mut world = full_tail(io_threads);
        let before = world.medium.steps();
        world.driven.write_runs();
        steps = world.medium.steps() - before;
        assert_eq!(world.files("run").len(), runs);
    }
    for step in 0..steps {
        let mut world = full_tail("8");
        world.medium.fail_at(world.medium.steps() + step, Fault::Error);
        world.driven.write_runs();
        world.run(20);
        assert_eq!(world.files("run").len(), world.driven.shard().partitions().runs().count(), "step {step}");
        world.restart(true);
        world.check();
    }
}
