//! Members that only take and release partitions. They revoke slowly, and try to commit what they have released.

use crate::client::{Care, Client, PATIENCE};
use crate::heartbeater::Heartbeater;
use crate::member::instance;
use crate::place::{IN, TOPICS};
use crate::plan::{SESSION, ms};
use crate::random::Random;
use crate::world::{World, rest};
use ottla_wire::messages::OffsetCommitRequest;
use ottla_wire::messages::offset_commit_request::{OffsetCommitRequestPartition, OffsetCommitRequestTopic};
use std::sync::Arc;
use tokio::time::sleep;

const GROUP: &str = "owners";

/// Joins and leaves, and at last disappears without leaving.
pub(crate) async fn run(world: Arc<World>, number: u64, mut random: Random) {
    let mut client = Client::new(&world, format!("o{number}"), random.fork());
    let mut member = Heartbeater::new(GROUP, instance("o", number, &mut random), world.plan.protocols[0]);
    let mut released: Option<(String, i32, i32)> = None;
    for _ in 0..4 * world.plan.crew.ops {
        rest(&mut random, 400).await;
        member.beat(&mut client).await;
        if let Some((_, epoch, partition)) =
            released.take_if(|(id, epoch, _)| *id == member.id && *epoch < member.epoch)
        {
            commit_stale(&mut client, &member, epoch, partition).await;
        }
        match random.within(0..20) {
            0 => member.leave(&mut client).await,
            1..8 => {
                released = member
                    .revoke()
                    .pop()
                    .map(|partition| (member.id.clone(), member.epoch, partition))
                    .or(released)
            }
            _ => {}
        }
    }
}

/// The epoch at which a member released a partition can never commit it again (G-81).
async fn commit_stale(client: &mut Client, member: &Heartbeater, epoch: i32, partition_index: i32) {
    let partitions = vec![OffsetCommitRequestPartition { partition_index, ..Default::default() }];
    let request = OffsetCommitRequest {
        group_id: member.group.as_str().into(),
        member_id: member.id.as_str().into(),
        generation_id_or_member_epoch: epoch,
        topics: vec![OffsetCommitRequestTopic { name: TOPICS[IN].into(), partitions, ..Default::default() }],
        ..Default::default()
    };
    let Ok(response) = client.ask(&request, 9, Care::Late, PATIENCE).await else { return };
    if response.topics.iter().flat_map(|topic| &topic.partitions).any(|row| row.error_code == 0) {
        client.world.find(format!(
            "stale-commit: {} committed partition {partition_index} with epoch {epoch}",
            member.id
        ));
    }
}

/// When all other members are silent, a new one gets all partitions (G-181, G-182).
pub(crate) async fn converge(world: &Arc<World>, random: &mut Random) {
    if world.plan.crew.owners == 0 {
        return;
    }
    let mut client = Client::new(world, "last-owner".to_owned(), random.fork());
    let mut member = Heartbeater::new(GROUP, None, world.plan.protocols[0]);
    for _ in 0..30 {
        member.beat(&mut client).await;
        member.revoke();
        if member.owned.len() == world.plan.partitions as usize {
            return;
        }
        sleep(ms(SESSION / 6)).await;
    }
    world.find(format!(
        "not-stable: the only live member owns {:?} after five session timeouts",
        member.owned.keys()
    ));
}
