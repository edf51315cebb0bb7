//! OffsetFetch 1-10: committed offsets of one group, or of several groups from version 8 on; by topic id in version 10.
//! Consumer groups check the member id and epoch of version 9; classic groups do not (T-184).

mod query;

use super::common::authorization::{GROUP_DENIED, TOPIC_DENIED, TopicChecks, Verdict, take_denied};
use super::common::{diagnosis, rewinds};
use crate::context::Context;
use crate::host::HostError;
use crate::security::authorizer::{Resource, Rights};
use crate::session::Session;
use ottla_types::acl::Operation;
use ottla_wire::messages::offset_fetch_request::{
    OffsetFetchRequestGroup, OffsetFetchRequestTopic, OffsetFetchRequestTopics,
};
use ottla_wire::messages::offset_fetch_response::{
    OffsetFetchResponseGroup, OffsetFetchResponsePartition, OffsetFetchResponseTopic,
    OffsetFetchResponseTopics,
};
use ottla_wire::messages::{OffsetFetchRequest, OffsetFetchResponse};
use ottla_wire::{ErrorCode, Text};
use query::{Query, without};
use std::collections::BTreeMap;

/// Needs DESCRIBE on each group, and on each topic that the request names (S-312, S-313). A request for all topics
/// returns only those that the client may describe.
pub(crate) fn authorize(
    request: &mut OffsetFetchRequest,
    rights: &Rights<'_>,
    version: i16,
) -> Verdict<OffsetFetchResponse> {
    if version < 8 {
        return authorize_the_only(request, rights, version);
    }
    let may_see = |group: &OffsetFetchRequestGroup| {
        rights.allows(Operation::Describe, Resource::Group(&group.group_id))
    };
    let denied_groups = take_denied(&mut request.groups, may_see);
    let mut checks = TopicChecks::new(rights, Operation::Describe);
    let mut denied_topics: BTreeMap<Text, Vec<OffsetFetchRequestTopics>> = BTreeMap::new();
    for group in &mut request.groups {
        let Some(topics) = &mut group.topics else { continue };
        let denied = take_denied(topics, |topic| checks.allows_ref(&topic.name, topic.topic_id));
        if !denied.is_empty() {
            denied_topics.entry(group.group_id.clone()).or_default().extend(denied);
        }
    }
    if denied_groups.is_empty() && denied_topics.is_empty() {
        return Verdict::Allowed;
    }
    Verdict::Partly(Box::new(move |response: &mut OffsetFetchResponse| {
        for group in &mut response.groups {
            let topics = denied_topics.remove(&group.group_id).unwrap_or_default();
            group.topics.extend(topics.into_iter().map(denied_topic));
        }
        response.groups.extend(denied_groups.into_iter().map(|group| OffsetFetchResponseGroup {
            group_id: group.group_id,
            error_code: GROUP_DENIED,
            ..Default::default()
        }));
    }))
}

/// Authorizes a request older than version 8, which has a single group.
fn authorize_the_only(
    request: &mut OffsetFetchRequest,
    rights: &Rights<'_>,
    version: i16,
) -> Verdict<OffsetFetchResponse> {
    let old_row = |topic: OffsetFetchRequestTopic, error_code: i16| {
        let partition = |index| without(index, ErrorCode(error_code));
        old_topic(OffsetFetchResponseTopics {
            partitions: topic.partition_indexes.iter().map(partition).collect(),
            name: topic.name,
            ..Default::default()
        })
    };
    if !rights.allows(Operation::Describe, Resource::Group(&request.group_id)) {
        if version >= 2 {
            return Verdict::Refused(OffsetFetchResponse { error_code: GROUP_DENIED, ..Default::default() });
        }
        let topics = request.topics.take().unwrap_or_default().into_iter();
        let topics = topics.map(|topic| old_row(topic, GROUP_DENIED)).collect();
        return Verdict::Refused(OffsetFetchResponse { topics, ..Default::default() });
    }
    let Some(topics) = &mut request.topics else { return Verdict::Allowed };
    let mut checks = TopicChecks::new(rights, Operation::Describe);
    let denied = take_denied(topics, |topic| checks.allows(&topic.name));
    Verdict::without(denied, move |response: &mut OffsetFetchResponse, denied| {
        response.topics.extend(denied.into_iter().map(|topic| old_row(topic, TOPIC_DENIED)));
    })
}

fn denied_topic(topic: OffsetFetchRequestTopics) -> OffsetFetchResponseTopics {
    let partition = |index| without(index, ErrorCode::TOPIC_AUTHORIZATION_FAILED);
    OffsetFetchResponseTopics {
        partitions: topic.partition_indexes.iter().map(partition).collect(),
        name: topic.name,
        topic_id: topic.topic_id,
        ..Default::default()
    }
}

pub(crate) async fn answer(
    ctx: &Context,
    session: &Session,
    request: OffsetFetchRequest,
    version: i16,
) -> Result<OffsetFetchResponse, HostError> {
    let require_stable = request.require_stable;
    let groups = if version < 8 { vec![the_only(request)] } else { request.groups };
    let query = Query { require_stable, by_id: version >= 10 };
    let rights = ctx.rights(session);
    // A request for all topics returns only those that the client may describe (S-312).
    let is_visible = |topic: &str| rights.probes(Operation::Describe, Resource::Topic(topic));
    let is_of_consumer = matches!(&groups[..], [only] if only.topics.is_some());
    if is_of_consumer && require_stable {
        rewinds::note_reload(ctx, session, &groups[0].group_id).await?;
    }
    let groups = query.read(ctx, groups, is_visible).await?;
    if let Some(group) = groups.first().filter(|_| is_of_consumer) {
        diagnosis::positions_requested(ctx, session, group);
    }
    if version >= 8 {
        return Ok(OffsetFetchResponse { groups, ..Default::default() });
    }
    let topics = groups.into_iter().flat_map(|group| group.topics).map(old_topic);
    Ok(OffsetFetchResponse { topics: topics.collect(), ..Default::default() })
}

/// Converts the single group of an older request to the version 8 format.
fn the_only(request: OffsetFetchRequest) -> OffsetFetchRequestGroup {
    let topics = request.topics.map(|topics| {
        let topics = topics.into_iter().map(|topic| OffsetFetchRequestTopics {
            name: topic.name,
            partition_indexes: topic.partition_indexes,
            ..Default::default()
        });
        topics.collect()
    });
    OffsetFetchRequestGroup { group_id: request.group_id, topics, ..Default::default() }
}

fn old_topic(topic: OffsetFetchResponseTopics) -> OffsetFetchResponseTopic {
    let partitions = topic.partitions.into_iter().map(|partition| OffsetFetchResponsePartition {
        partition_index: partition.partition_index,
        committed_offset: partition.committed_offset,
        committed_leader_epoch: partition.committed_leader_epoch,
        metadata: partition.metadata,
        error_code: partition.error_code,
        ..Default::default()
    });
    OffsetFetchResponseTopic { name: topic.name, partitions: partitions.collect(), ..Default::default() }
}
