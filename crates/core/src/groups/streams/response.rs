//! What a member learns from an accepted heartbeat: statuses, tasks and endpoints (G-154, G-159, G-161).

use super::heartbeat::Change;
use super::member::StreamThread;
use crate::catalog::Catalog;
use crate::groups::command::streams::{EndpointPartitions, StatusCode, StreamsResponse};
use crate::groups::reconcile::without_epochs;

impl Change<'_> {
    pub(super) fn response(&self, catalog: &Catalog) -> StreamsResponse {
        let Change { group, request, old, new, record } = self;
        // A member with an older epoch has missed a response (G-27). So may one that lists other tasks than it has.
        let is_known = old.is_some_and(|old| {
            old.assignment.epoch == request.member_epoch && old.assignment.assigned == new.assignment.assigned
        });
        let tasks = group.task_names(&without_epochs(&new.assignment.assigned));
        let is_known = is_known && request.owned.as_ref().is_none_or(|owned| *owned == tasks);
        let endpoints = || {
            let others =
                group.index.with_endpoint().filter(|id| old.is_none_or(|old| old.metadata.member_id != *id));
            let members = others.filter_map(|id| group.members.get(id)).chain([new]);
            members.filter_map(|member| self.endpoint(member, catalog)).collect()
        };
        StreamsResponse {
            member_epoch: new.assignment.epoch,
            heartbeat_interval: catalog.group_config(&group.id).streams_times().heartbeat_interval,
            statuses: self.statuses(catalog),
            tasks: (!is_known).then_some(tasks),
            endpoints_epoch: record.endpoints_epoch,
            endpoints: (request.endpoints_epoch != record.endpoints_epoch).then(endpoints),
            missing_topics: group.resolution.missing_topics.clone(),
        }
    }

    fn endpoint(&self, member: &StreamThread, catalog: &Catalog) -> Option<EndpointPartitions> {
        let endpoint = member.metadata.endpoint.clone()?;
        let tasks = without_epochs(&member.assignment.assigned);
        let [active, standby] =
            [false, true].map(|is_standby| self.group.input_partitions(&tasks, is_standby, catalog));
        Some(EndpointPartitions { endpoint, active, standby })
    }

    fn statuses(&self, catalog: &Catalog) -> Vec<(StatusCode, String)> {
        let Change { group, request, record, .. } = self;
        let member = &self.new.metadata;
        let mut statuses = Vec::new();
        if member.topology_epoch < group.topology.epoch {
            let detail = format!(
                "the member has topology epoch {}, but the group has {}",
                member.topology_epoch, group.topology.epoch
            );
            statuses.push((StatusCode::StaleTopology, detail));
        }
        if record.epochs.group_epoch > record.epochs.assignment_epoch {
            let detail = "the group is waiting for its initial rebalance delay or its assignment interval";
            statuses.push((StatusCode::AssignmentDelayed, detail.to_owned()));
        }
        statuses.extend(group.resolution.obstacle.clone());
        if let Some(requester) =
            group.shutdown_requester.as_ref().or(request.requests_shutdown.then_some(&request.member_id))
        {
            statuses.push((
                StatusCode::ShutdownApplication,
                format!("member {requester} has requested an application shutdown"),
            ));
        }
        let lacks = |tag: &&str| member.tags.iter().all(|(key, _)| key != tag);
        let missing: Vec<&str> = catalog.group_config(&group.id).rack_tags().filter(lacks).collect();
        if !missing.is_empty() {
            statuses.push((
                StatusCode::MissingClientTags,
                format!("the member is missing the client tags {}", missing.join(", ")),
            ));
        }
        statuses
    }
}
