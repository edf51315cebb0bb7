//! A streams group. Tasks are shown as the partitions that they read.

use super::{Epochs, GroupDetail, MemberProgress, MemberRow, TopicAssignment, waiting_for};
use crate::user::User;
use ottla_core::catalog::Catalog;
use ottla_core::groups::streams::{StreamThread, StreamsGroup, TopologyResolution};
use ottla_types::record::Task;

pub(super) fn detail(group: &StreamsGroup, user: &User, catalog: &Catalog) -> GroupDetail {
    let listing = group.listing();
    let epochs = group.epochs();
    let members: Vec<_> = group.members().map(|thread| member(thread, group, catalog)).collect();
    let obstacle = TopologyResolution::new(group.topology(), catalog).obstacle.map(|(_, why)| {
        if sees_topology(user, group) {
            format!("its topics, because {why}")
        } else {
            "its topics".to_owned()
        }
    });
    GroupDetail {
        state: listing.state.name(),
        protocol_type: listing.protocol_type.to_owned(),
        epochs: Some(Epochs { group: epochs.group_epoch, assignment: epochs.assignment_epoch }),
        waiting_for: obstacle.or_else(|| waiting_for(listing.state, epochs.assignment_epoch, &members)),
        members,
        ..GroupDetail::default()
    }
}

/// Whether the user may describe every topic of the group's topology.
fn sees_topology(user: &User, group: &StreamsGroup) -> bool {
    group.topology().subtopologies.iter().all(|one| {
        let internal = one.changelogs.iter().chain(&one.repartition_sources).map(|topic| &topic.name);
        one.sources.iter().chain(&one.repartition_sinks).chain(internal).all(|name| user.sees_topic(name))
    })
}

fn member(
    StreamThread { metadata, assignment, target }: &StreamThread,
    group: &StreamsGroup,
    catalog: &Catalog,
) -> MemberRow {
    let inputs = |tasks: &[Task], roles: &[bool]| {
        let topics = roles.iter().flat_map(|is_standby| group.input_partitions(tasks, *is_standby, catalog));
        topics.map(|(topic, partitions)| TopicAssignment { topic, partitions }).collect()
    };
    let [assigned, revoking]: [Vec<Task>; 2] =
        [&assignment.assigned, &assignment.revoking].map(|list| list.iter().map(|(task, _)| *task).collect());
    MemberRow {
        member_id: metadata.member_id.clone(),
        instance_id: metadata.instance_id.clone(),
        client_id: metadata.client_id.clone(),
        client_host: metadata.client_host.clone(),
        assignment: inputs(&assigned, &[false]),
        raw: None,
        progress: Some(MemberProgress {
            epoch: assignment.epoch,
            is_classic: false,
            revoking: inputs(&revoking, &[false, true]),
            target: inputs(target, &[false]),
            standby: inputs(&assigned, &[true]),
        }),
    }
}
