//! Finds the groups of the source, and whether the user can see all of them.

use super::source::check;
use ottla_client::{Client, ClientError, Node};
use ottla_core::catalog::OFFSETS_TOPIC;
use ottla_types::acl::Operation;
use ottla_wire::messages::{DescribeGroupsRequest, ListGroupsRequest, MetadataRequest};
use ottla_wire::{ErrorCode, Versions};

const GROUPS_AT_ONCE: usize = 500;
/// Only an ACL for all groups covers this name.
const UNUSED_GROUP: &str = "\u{1f50e} a group that does not exist";
/// The versions of Metadata that report the user's rights on the cluster.
const METADATA_WITH_RIGHTS: Versions = Versions::new(8, 10);

/// A group as its coordinator lists it.
#[derive(Debug)]
pub struct SourceGroup {
    /// Its name.
    pub id: String,
    /// It is a share group.
    pub is_share: bool,
    /// It uses the protocol of KIP-848.
    pub(super) is_consumer: bool,
    /// It is neither empty nor dead.
    pub has_members: bool,
}

/// The groups of each coordinator.
///
/// # Errors
/// A coordinator fails, is absent, or has moved meanwhile.
pub async fn list(client: &Client) -> Result<Vec<(Node, Vec<SourceGroup>)>, ClientError> {
    let before = coordinators(client).await?;
    let mut groups = Vec::new();
    for broker in client.brokers().await? {
        groups.push((broker, list_at(client, broker).await?));
    }
    // No broker lists a group whose coordinator is absent or has moved meanwhile.
    if before.iter().any(|(leader, _)| *leader < 0) || before != coordinators(client).await? {
        check(ErrorCode::COORDINATOR_NOT_AVAILABLE.0, "ListGroups", || "the groups".to_owned())?;
    }
    Ok(groups)
}

async fn list_at(client: &Client, broker: Node) -> Result<Vec<SourceGroup>, ClientError> {
    let mut response = client.call(broker, ListGroupsRequest::default()).await?;
    check(response.error_code, "ListGroups", || "the groups".to_owned())?;
    // Before Kafka 2.6 the list has no states.
    let lacks_states = response.groups.iter().any(|group| group.group_state.is_empty());
    for some in response.groups.chunks_mut(GROUPS_AT_ONCE).filter(|_| lacks_states) {
        let groups = some.iter().map(|group| group.group_id.clone()).collect();
        for described in
            client.call(broker, DescribeGroupsRequest { groups, ..Default::default() }).await?.groups
        {
            if ErrorCode(described.error_code).retriable() {
                check(described.error_code, "DescribeGroups", || {
                    format!("group {:?}", &*described.group_id)
                })?;
            }
            if let Some(group) = some.iter_mut().find(|group| group.group_id == described.group_id) {
                group.group_state = described.group_state;
            }
        }
    }
    let groups = response.groups.into_iter().map(|group| SourceGroup {
        id: group.group_id.to_string(),
        is_share: group.group_type.eq_ignore_ascii_case("share"),
        is_consumer: group.group_type.eq_ignore_ascii_case("consumer"),
        has_members: !["Empty", "Dead"].iter().any(|state| group.group_state.eq_ignore_ascii_case(state)),
    });
    Ok(groups.collect())
}

/// Kafka silently leaves a group out of the list unless the user may describe it, or the cluster.
///
/// # Errors
/// The cluster cannot be reached.
pub async fn sees_all_groups(client: &Client) -> Result<bool, ClientError> {
    let request = MetadataRequest {
        topics: Some(Vec::new()),
        include_cluster_authorized_operations: true,
        ..Default::default()
    };
    let rights = match client.call_within(Node::Any, request, METADATA_WITH_RIGHTS).await {
        Err(ClientError::Unsupported { .. }) => 0,
        response => response?.cluster_authorized_operations,
    };
    if rights & (1 << Operation::Describe.number()) != 0 {
        return Ok(true);
    }
    // Rights are checked before the broker looks whether it is the coordinator.
    let request = DescribeGroupsRequest { groups: vec![UNUSED_GROUP.into()], ..Default::default() };
    let described = client.call(Node::Any, request).await?.groups;
    Ok(described.iter().all(|group| ErrorCode(group.error_code) != ErrorCode::GROUP_AUTHORIZATION_FAILED))
}

/// The leader and its epoch of each partition of the offsets topic, if the user may see it.
async fn coordinators(client: &Client) -> Result<Vec<(i32, i32)>, ClientError> {
    let topic = client.topics().await?.into_iter().find(|topic| topic.name == OFFSETS_TOPIC);
    Ok(topic
        .iter()
        .flat_map(|topic| topic.partitions.values())
        .map(|one| (one.leader, one.leader_epoch))
        .collect())
}
