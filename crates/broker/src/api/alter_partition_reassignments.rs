//! AlterPartitionReassignments 0-1: every broker has every partition already, so no data moves (KIP-455). Metadata
//! shows the new replicas at once, and their number becomes the replication factor of the topic.

use super::AnswerError;
use super::common::authorization::Verdict;
use super::common::declared_replicas::{DeclaredReplicas, declare_replicas};
use super::common::partition_lookup;
use crate::context::Context;
use crate::security::authorizer::{Resource, Rights};
use crate::session::Session;
use ottla_types::acl::Operation;
use ottla_wire::messages::alter_partition_reassignments_request::ReassignablePartition;
use ottla_wire::messages::alter_partition_reassignments_response::{
    ReassignablePartitionResponse, ReassignableTopicResponse,
};
use ottla_wire::messages::{AlterPartitionReassignmentsRequest, AlterPartitionReassignmentsResponse};
use ottla_wire::{ErrorCode, Text};
use std::collections::BTreeMap;

/// The most replicas that an error message repeats.
const SHOWN_REPLICAS: usize = 16;

/// Needs ALTER on the cluster (S-345).
pub(crate) fn authorize(
    request: &mut AlterPartitionReassignmentsRequest,
    rights: &Rights<'_>,
    _version: i16,
) -> Verdict<AlterPartitionReassignmentsResponse> {
    let code = ErrorCode::CLUSTER_AUTHORIZATION_FAILED;
    Verdict::when(rights.allows(Operation::Alter, Resource::Cluster), || {
        let responses = request.topics.iter().map(|topic| ReassignableTopicResponse {
            name: topic.name.clone(),
            partitions: topic.partitions.iter().map(|asked| row(asked, code, code.meaning())).collect(),
            ..Default::default()
        });
        AlterPartitionReassignmentsResponse {
            error_code: code.0,
            error_message: Some(Text::from_static(code.meaning())),
            responses: responses.collect(),
            ..Default::default()
        }
    })
}

pub(crate) async fn answer(
    ctx: &Context,
    _session: &Session,
    request: AlterPartitionReassignmentsRequest,
    _version: i16,
) -> Result<AlterPartitionReassignmentsResponse, AnswerError> {
    let named = request
        .topics
        .iter()
        .flat_map(|topic| topic.partitions.iter().map(|asked| (topic.name.clone(), asked.partition_index)));
    let mut found = partition_lookup::find(ctx, named.collect()).await?.into_iter();
    let mut declared = BTreeMap::<_, DeclaredReplicas>::new();
    let responses = request.topics.iter().map(|topic| {
        let partitions = topic.partitions.iter().map(|asked| {
            let (code, why) = judge(ctx, asked, found.next().flatten().is_some());
            if let Some(replicas) = asked.replicas.as_ref().filter(|_| code == ErrorCode::NONE) {
                let of_topic = declared.entry(&topic.name).or_default();
                of_topic.assignments.push((asked.partition_index, replicas.to_vec()));
                of_topic.sets_factor = request.allow_replication_factor_change;
            }
            row(asked, code, &why)
        });
        ReassignableTopicResponse {
            name: topic.name.clone(),
            partitions: partitions.collect(),
            ..Default::default()
        }
    });
    let responses = responses.collect();
    declare_replicas(ctx, declared.into_iter().collect()).await?;
    Ok(AlterPartitionReassignmentsResponse {
        error_message: None,
        responses,
        allow_replication_factor_change: request.allow_replication_factor_change,
        ..Default::default()
    })
}

/// What is wrong with the assignment of one partition.
fn judge(ctx: &Context, asked: &ReassignablePartition, is_known: bool) -> (ErrorCode, String) {
    if !is_known {
        return (ErrorCode::UNKNOWN_TOPIC_OR_PARTITION, "there is no such partition".to_owned());
    }
    match asked.replicas.as_ref().map(|replicas| replicas.to_vec()) {
        None => (ErrorCode::NO_REASSIGNMENT_IN_PROGRESS, "no reassignment is in progress".to_owned()),
        Some(replicas) if ctx.is_assignment(&replicas) => (ErrorCode::NONE, String::new()),
        Some(replicas) => {
            let (shown, rest) = replicas.split_at(replicas.len().min(SHOWN_REPLICAS));
            let more = if rest.is_empty() { "" } else { " and more" };
            let why = format!("replicas must be live brokers with no duplicates, not {shown:?}{more}");
            (ErrorCode::INVALID_REPLICA_ASSIGNMENT, why)
        }
    }
}

fn row(asked: &ReassignablePartition, code: ErrorCode, why: &str) -> ReassignablePartitionResponse {
    ReassignablePartitionResponse {
        partition_index: asked.partition_index,
        error_code: code.0,
        error_message: (!why.is_empty()).then(|| Text::from(why)),
        ..Default::default()
    }
}
