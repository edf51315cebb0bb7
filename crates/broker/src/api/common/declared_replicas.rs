//! Stores manual assignments of replicas. They decide only what Metadata lists.

use crate::context::Context;
use crate::host::HostError;
use ottla_core::catalog::{AlterConfigs, ConfigChange, ConfigTarget, TopicError};
use ottla_wire::Text;

/// What a request has assigned in one topic.
#[derive(Default)]
pub(crate) struct DeclaredReplicas {
    /// Partitions with the ids of their brokers.
    pub(crate) assignments: Vec<(i32, Vec<i32>)>,
    /// Whether the length of the last list becomes the replication factor of the topic.
    pub(crate) sets_factor: bool,
}

/// A single broker has only one possible assignment, and a topic that was deleted meanwhile needs none.
pub(crate) async fn declare_replicas(
    ctx: &Context,
    mut topics: Vec<(&Text, DeclaredReplicas)>,
) -> Result<(), HostError> {
    topics.retain(|(_, declared)| !declared.assignments.is_empty());
    if topics.is_empty() || !ctx.role.is_in_cluster() {
        return Ok(());
    }
    let change = |(name, DeclaredReplicas { assignments, sets_factor }): (&Text, DeclaredReplicas)| {
        let last = assignments.last().filter(|_| sets_factor);
        let factor = last.map(|(_, ids)| i16::try_from(ids.len()).unwrap_or(i16::MAX));
        let target = ConfigTarget::Replicas { topic: String::from(name), factor, assignments };
        ConfigChange { target, replace: false, ops: Vec::new() }
    };
    let changes = topics.into_iter().map(change).collect();
    let results = ctx.host.submit(AlterConfigs { changes, validate_only: false }).await?;
    let mut errors = results.into_iter().filter_map(Result::err);
    if let Some(error) = errors.find(|error| !matches!(error, TopicError::UnknownName(_))) {
        tracing::warn!(%error, "a replica assignment was not stored, so Metadata reports a different one");
    }
    Ok(())
}
