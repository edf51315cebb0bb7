//! Deleting a topic makes room on a disk that another program has filled to the last byte.

use crate::room::world::{Setup, World, at, until};
use ottla_core::Shard;
use ottla_store::testing::FaultMedium;
use std::time::Duration;

const FOREVER: &[(&str, &str)] = &[("retention.ms", "-1")];
const SEGMENT: u64 = 512 << 10;

/// Where most batches of the deleted topic are.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Place {
    Tail,
    Adopted,
    Runs,
}

async fn place_of(world: &World, topic: u8) -> Place {
    let look = move |shard: &Shard, _| match shard.partitions().get(at(topic)).unwrap() {
        partition if partition.has_adopted() => Place::Adopted,
        partition if partition.parts().is_empty() => Place::Tail,
        _ => Place::Runs,
    };
    world.host.read(look).await.unwrap()
}

async fn recovers_again_and_again(place: Place, configs: &'static [(&str, &str)]) {
    let medium = FaultMedium::new(3);
    medium.set_capacity(40 * SEGMENT);
    let mut world = World::start_with(medium, Setup { segment_size: SEGMENT, configs, ..Setup::DEFAULT });
    world.create(1, FOREVER).await;
    for (topic, restarts, fills_log) in [(2, false, false), (3, true, false), (4, true, true)] {
        world.medium.set_capacity(40 * SEGMENT);
        // The host trusts its last measurement for 5 ms. If that found the disk nearly full, a flush would move this
        // topic's first batches out of the segment that they share with the deleted one.
        tokio::time::sleep(Duration::from_millis(10)).await;
        world.create(topic, FOREVER).await;
        for _ in 0..200 {
            until("room", async || world.produce(topic, None, 0).await.is_ok()).await;
        }
        assert_eq!(place_of(&world, topic).await, place);
        until("the reserve", async || world.count("reserve") == 1).await;
        // The other program also takes what the last jobs free.
        until("a full disk", async || {
            world.medium.set_spare(0);
            world.produce(topic, None, 0).await.is_err()
        })
        .await;
        while fills_log && world.commit(1, 1).await.is_ok() {
            world.medium.set_spare(0);
        }
        if restarts {
            world = world.restart();
        }
        world.delete(topic).await;
        until("room", async || world.produce(1, None, 0).await.is_ok()).await;
    }
    assert_eq!(world.crash().produce(1, None, 0).await, Ok(3));
}

#[tokio::test]
async fn a_topic_in_the_tail() {
    recovers_again_and_again(Place::Tail, &[]).await;
}

#[tokio::test]
async fn a_topic_in_adopted_segments() {
    let configs = &[
        ("ottla.tail.max.bytes", "1"),
        ("ottla.adopt.min.batch.bytes", "1000"),
        ("ottla.erase.delay.ms", "-1"),
    ];
    recovers_again_and_again(Place::Adopted, configs).await;
}

#[tokio::test]
async fn a_topic_in_runs() {
    recovers_again_and_again(Place::Runs, &[("ottla.tail.max.bytes", "1"), ("ottla.adopt.max.batches", "0")])
        .await;
}

/// The other program gives back `released_bytes` just before the deletion.
async fn recovers_from_shared_segments(configs: &'static [(&str, &str)], released_bytes: u64) {
    let medium = FaultMedium::new(3);
    medium.set_capacity(40 * SEGMENT);
    let world = World::start_with(medium, Setup { segment_size: SEGMENT, configs, ..Setup::DEFAULT });
    world.create(1, FOREVER).await;
    world.create(2, FOREVER).await;
    for number in 0..240 {
        until("room", async || world.produce(number % 2 + 1, None, 0).await.is_ok()).await;
    }
    until("a full disk", async || {
        world.medium.set_spare(0);
        world.produce(2, None, 0).await.is_err()
    })
    .await;
    if released_bytes > 0 {
        world.medium.set_spare(released_bytes);
    }
    world.delete(2).await;
    // Space returns segment by segment, and each copy takes some first. Two segments of new batches must fit.
    for offset in 120..160 {
        until("room", async || world.produce(1, None, 0).await == Ok(offset)).await;
    }
}

#[tokio::test]
async fn a_topic_that_shares_every_segment_with_a_live_one() {
    const ADOPTING: &[(&str, &str)] =
        &[("ottla.tail.max.bytes", "1"), ("ottla.adopt.min.batch.bytes", "1000")];
    for configs in [&[], ADOPTING] {
        recovers_from_shared_segments(configs, 0).await;
    }
}

#[tokio::test]
async fn space_is_freed_while_a_tenth_of_the_disk_is_free_but_no_segment_fits() {
    recovers_from_shared_segments(&[], 1260 << 10).await;
}

#[tokio::test]
async fn freed_segments_do_not_become_spares_while_the_flush_lacks_space() {
    recovers_from_shared_segments(&[], 1460 << 10).await;
}
