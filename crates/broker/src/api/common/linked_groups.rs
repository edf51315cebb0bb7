//! Carries an operator's change of a group's offsets to the database that has the authority over them.

use crate::context::Context;
use crate::host::HostError;
use crate::outbox_positions::{self, PositionChange, PositionError};
use crate::security::audit::truncate;
use ottla_core::Shard;
use ottla_core::offsets::CommitOffsets;
use ottla_core::outboxes::LinkedInput;
use ottla_outbox::InputOffset;
use ottla_wire::ErrorCode;
use std::collections::{BTreeMap, BTreeSet};

/// The error of a change that the database has not taken.
pub(crate) const NOT_CARRIED: ErrorCode = ErrorCode::POLICY_VIOLATION;

/// A change that must reach the databases of these links first.
pub(crate) struct LinkedChange {
    inputs: Vec<LinkedInput>,
    change: PositionChange,
}

impl LinkedChange {
    /// None if no database is concerned, or if the state machine will refuse the change anyway.
    fn new(
        shard: &Shard,
        group_id: &str,
        change: PositionChange,
        concerns: impl Fn(&str) -> bool,
    ) -> Option<LinkedChange> {
        let outboxes = shard.outboxes();
        let links = outboxes
            .links()
            .of_group(group_id)
            .filter(|input| outboxes.is_in_force(input) && concerns(&input.topic));
        let inputs = Vec::from_iter(links.cloned());
        (!inputs.is_empty() && shard.groups().member_count(group_id) == 0)
            .then_some(LinkedChange { inputs, change })
    }

    /// For a commit from outside the group. Only a consumer names the leader epoch of what it has read.
    pub(crate) fn of_reset(shard: &Shard, commit: &CommitOffsets) -> Option<LinkedChange> {
        let group = &commit.member.group_id;
        shard.outboxes().links().of_group(group).next()?;
        let mut rows = Vec::new();
        for asked in &commit.topics {
            let Some(topic) = shard.catalog().topic_by(&asked.topic) else { continue };
            let resets = asked.offsets.iter().filter(|new| new.leader_epoch < 0 && topic.has(new.partition));
            // A negative offset makes a consumer forget its position.
            let latest = BTreeMap::from_iter(resets.map(|new| (new.partition, new.offset.0.max(0))));
            rows.extend(latest.into_iter().map(|(partition, offset)| InputOffset {
                group: group.clone(),
                topic: topic.name.clone(),
                partition,
                offset,
            }));
        }
        let topics = BTreeSet::from_iter(rows.iter().map(|row| row.topic.clone()));
        LinkedChange::new(shard, group, PositionChange::Set(rows), |topic| topics.contains(topic))
    }

    /// For the deletion of some offsets.
    pub(crate) fn of_deleted_offsets(
        shard: &Shard,
        group_id: &str,
        partitions: BTreeSet<(String, i32)>,
    ) -> Option<LinkedChange> {
        let topics = BTreeSet::from_iter(partitions.iter().map(|(topic, _)| topic.clone()));
        LinkedChange::new(shard, group_id, PositionChange::Delete(partitions), |topic| topics.contains(topic))
            .filter(|_| shard.groups().exists(group_id))
    }

    /// For the deletion of a group.
    pub(crate) fn of_deleted_group(shard: &Shard, group_id: &str) -> Option<LinkedChange> {
        LinkedChange::new(shard, group_id, PositionChange::DeleteAll, |_| true)
            .filter(|_| shard.groups().exists(group_id))
    }

    /// The inner error says why the change must be refused. Most responses have no room for that, so it is logged too.
    pub(crate) async fn carry_along(self, ctx: &Context) -> Result<Result<(), String>, HostError> {
        let carry = async {
            outbox_positions::carry_along(ctx, &self.inputs, &self.change).await?;
            for input in self.inputs.iter().filter(|_| matches!(self.change, PositionChange::DeleteAll)) {
                outbox_positions::change_link(ctx, input, None, None).await?;
            }
            Ok(())
        };
        match Box::pin(carry).await {
            Ok(()) => Ok(Ok(())),
            Err(PositionError::Host(error)) => Err(error),
            Err(error) => {
                let group = truncate(&self.inputs[0].group_id);
                tracing::warn!(group, %error, "a change of offsets was refused, because ottla.offsets cannot be changed");
                Ok(Err(format!(
                    "the group keeps its positions in ottla.offsets, which cannot be changed: {error}"
                )))
            }
        }
    }
}
