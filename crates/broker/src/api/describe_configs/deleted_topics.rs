//! A DescribeConfigs whose only resource has the type [`DELETED_TOPICS`] lists the topics that can be undeleted.

use crate::context::{Context, to_uuid};
use crate::host::HostError;
use crate::security::authorizer::Resource;
use crate::session::Session;
use crate::work::pieces::Piece;
use ottla_core::Shard;
use ottla_core::catalog::HiddenTopic;
use ottla_core::partitions::Partition;
use ottla_types::acl::Operation;
use ottla_types::undelete::{DELETED_TOPICS, DeletedTopic};
use ottla_types::{Millis, TopicId, TopicPartition};
use ottla_wire::ErrorCode;
use ottla_wire::messages::DescribeConfigsResponse;
use ottla_wire::messages::describe_configs_response::{DescribeConfigsResourceResult, DescribeConfigsResult};
use std::ops::Bound;

/// The memory of a topic in the response, without its name, in bytes.
const ROW_BYTES: usize = 256;
/// A partition counts as the work of finding its size, in bytes.
const PARTITION_BYTES: usize = 32;

pub(super) async fn answer(ctx: &Context, session: &Session) -> Result<DescribeConfigsResponse, HostError> {
    let mut result = DescribeConfigsResult { resource_type: DELETED_TOPICS, ..Default::default() };
    if let Some(window) = ctx.host.read_catalog(|shard, _| shard.undelete_window()).await? {
        result.configs = rows(ctx, session, window).await?;
    } else {
        result.error_code = ErrorCode::POLICY_VIOLATION.0;
        result.error_message = Some("deleted topics are not kept: ottla.history.ms is not set".into());
    }
    Ok(DescribeConfigsResponse { results: vec![result], ..Default::default() })
}

/// A client sees the topics whose name it may describe.
async fn rows(
    ctx: &Context,
    session: &Session,
    window: Millis,
) -> Result<Vec<DescribeConfigsResourceResult>, HostError> {
    let scan = move |shard: &Shard, _: Millis, first: TopicId, piece: &mut Piece<(TopicId, DeletedTopic)>| {
        let next = piece.fill(shard.catalog().hidden_topics(Bound::Included(first)), |piece, hidden| {
            let topic = describe(shard, hidden, window);
            let bytes = ROW_BYTES + 2 * topic.name.len() + PARTITION_BYTES * topic.partitions as usize;
            piece.push((hidden.topic.id, topic), bytes);
        });
        next.map(|hidden| hidden.topic.id)
    };
    let mut topics = ctx.rows().scan(scan).await?;
    let rights = ctx.rights(session);
    topics.retain(|(_, topic)| rights.probes(Operation::Describe, Resource::Topic(&topic.name)));
    let rows = topics.into_iter().map(|(id, topic)| DescribeConfigsResourceResult {
        name: to_uuid(id).to_string().into(),
        value: Some(topic.to_string().into()),
        read_only: true,
        ..Default::default()
    });
    Ok(rows.collect())
}

fn describe(shard: &Shard, HiddenTopic { topic, deleted }: &HiddenTopic, window: Millis) -> DeletedTopic {
    let stored = |partition| shard.partitions().stored(TopicPartition { topic: topic.id, partition });
    DeletedTopic {
        name: topic.name.clone(),
        partitions: topic.partitions,
        bytes: (0..topic.partitions).filter_map(stored).map(Partition::bytes).sum(),
        deleted: *deleted,
        expires: deleted.after(window),
    }
}
