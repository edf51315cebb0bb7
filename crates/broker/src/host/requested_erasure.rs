//! Compacts partitions and erases what that has removed, without the usual delays, for `ottla erase`.
//!
//! Each call does the next step, and is harmless if that step is already under way.

use super::erasure::{ErasureReply, ErasureRequest};
use super::machine::Machine;
use super::{Host, HostError, Message};
use ottla_core::maintenance::CompactionObstacle;
use ottla_types::erasure::ErasureStage;
use ottla_types::{Millis, Offset, TopicPartition};
use std::collections::BTreeSet;
use tokio::sync::oneshot;

impl Host {
    pub(crate) async fn erase(&self, request: ErasureRequest) -> Result<ErasureReply, HostError> {
        let (caller, reply) = oneshot::channel();
        self.send(Message::Erase(Box::new(request), caller))?;
        let reply = reply.await.map_err(|_| HostError::Gone)?;
        // The position in the reply must not be lost in a crash, and the leader may have been deposed.
        self.settled().await?;
        Ok(reply)
    }
}

impl Machine {
    pub(super) fn continue_erasure(&mut self, now: Millis, request: &ErasureRequest) -> ErasureReply {
        let ends = self.partitions_to_erase(request)?;
        if request.validate_only {
            return Ok((ErasureStage::Compacting, false));
        }
        if let Some(progress) = self.continue_compaction(now, &ends, request)? {
            return Ok(progress);
        }
        let window = self.shard.catalog().settings().history.unwrap_or_default();
        if self.log.is_in_memory() {
            return Ok((ErasureStage::Done(window), false));
        }
        // A restore may have shortened the log.
        let known_since = request.since.filter(|since| *since <= self.log.end());
        let since = known_since.unwrap_or(self.log.end());
        if known_since.is_none() || !self.erasure.is_requested(since) {
            for topic in BTreeSet::from_iter(ends.iter().map(|(at, _)| at.topic)) {
                self.rewriter.planner.note_deletion(&self.shard, topic);
            }
            self.erasure.request_now(now, &self.log);
            return Ok((ErasureStage::Erasing(since), true));
        }
        if self.log.freed_milestone() >= Some(since) {
            return Ok((ErasureStage::Done(window), false));
        }
        let Some(erased_at) = self.erasure.end_of_pass_for(since) else {
            return Ok((ErasureStage::Erasing(since), false));
        };
        if self.rewriter.sweep_objects_released_at(erased_at, now, &self.shard, &self.log) {
            self.log.add_milestone(since);
        }
        Ok((ErasureStage::Deleting(since), false))
    }

    fn partitions_to_erase(&self, request: &ErasureRequest) -> Result<Vec<(TopicPartition, Offset)>, String> {
        let settings = self.shard.catalog().settings();
        if !settings.cleaner_enable {
            return Err(
                "compaction is turned off: restart the broker with log.cleaner.enable=true".to_owned()
            );
        }
        if settings.erase_delay.is_none() && !self.log.is_in_memory() {
            return Err(
                "erasure is turned off: restart the broker without ottla.erase.delay.ms=-1".to_owned()
            );
        }
        let resolve = |(name, partition, end): &(String, i32, Offset)| {
            let topic =
                self.shard.catalog().topic_named(name).ok_or(format!("topic {name:?} does not exist"))?;
            if !topic.settings.compact {
                return Err(format!("topic {name:?} is not compacted, so a key cannot be removed from it"));
            }
            Ok((TopicPartition { topic: topic.id, partition: *partition }, *end))
        };
        request.ends.iter().map(resolve).collect()
    }

    /// Returns none once every partition is compacted.
    fn continue_compaction(
        &mut self,
        now: Millis,
        ends: &[(TopicPartition, Offset)],
        request: &ErasureRequest,
    ) -> Result<Option<(ErasureStage, bool)>, String> {
        let mut stage = None;
        let mut has_started = false;
        for (&(at, end), (name, partition, _)) in ends.iter().zip(&request.ends) {
            if self.shard.partitions().get(at).is_none_or(|found| found.is_compacted_before(end)) {
                continue;
            }
            match self.rewriter.planner.compact_now(now, &self.shard, at, end) {
                Ok(is_new) => {
                    has_started |= is_new;
                    stage = Some(ErasureStage::Compacting);
                }
                Err(CompactionObstacle::OpenTransaction) => {
                    stage = stage.or(Some(ErasureStage::AwaitingTransaction))
                }
                Err(CompactionObstacle::MinimumLag) => {
                    return Err(format!(
                        "min.compaction.lag.ms still protects records of {name}[{partition}]: wait for that long, or lower it"
                    ));
                }
                Err(CompactionObstacle::Damage) => {
                    return Err(format!(
                        "{name}[{partition}] cannot be compacted: the broker's log says why"
                    ));
                }
            }
        }
        Ok(stage.map(|stage| (stage, has_started)))
    }
}
