//! Finds the resets of offsets among OffsetCommit requests, for the audit log and the history.
//!
//! An administrator commits without being a group member. So does a consumer with manually assigned partitions, and the
//! two requests look the same. But such a consumer commits often and only moves forwards. So a commit is logged if it
//! moves an offset backwards, or if it does not continue a series of commits on its connection.

use super::linked_groups::LinkedChange;
use crate::context::Context;
use crate::host::HostError;
use crate::security::audit;
use crate::session::Session;
use ottla_core::offsets::{CommitOffsets, CommitOffsetsReply, OffsetLookup, TopicOffsets};
use ottla_core::{Attributed, Shard};
use ottla_types::TopicPartition;
use ottla_wire::messages::OffsetCommitResponse;

/// The offsets of a commit from outside the group, with those that it replaces.
pub(crate) struct OffsetReset(Vec<TopicMoves>);

/// One move per partition in the request, or none if the topic is unknown.
#[derive(Default)]
struct TopicMoves {
    name: String,
    moves: Vec<Move>,
}

struct Move {
    partition: i32,
    from: Option<i64>,
    to: i64,
}

impl OffsetReset {
    /// Submits a commit with the first poll, unless a database must take it first. Returns its results, or why the
    /// database has not, and the offsets that it has replaced.
    pub(crate) async fn submit(
        ctx: &Context,
        session: &Session,
        mut commit: CommitOffsets,
    ) -> Result<(Result<CommitOffsetsReply, String>, OffsetReset), HostError> {
        let continues_series = session.continues_commits(&commit.member.group_id);
        let author = session.author();
        let make = move |shard: &Shard| {
            let topics =
                commit.topics.iter().map(|topic| TopicMoves::of(shard, &commit.member.group_id, topic));
            let reset = OffsetReset(topics.collect());
            let is_progress = continues_series && reset.moves_forward();
            let linked = if is_progress { None } else { LinkedChange::of_reset(shard, &commit) };
            let postponed = linked.map(|change| {
                let whole = commit.clone();
                commit.topics.clear();
                Box::new((change, whole))
            });
            (Attributed { author: (!is_progress).then_some(author), command: commit }, (reset, postponed))
        };
        let (results, (reset, postponed)) = ctx.host.submit_with(make).await?;
        let Some((change, commit)) = postponed.map(|postponed| *postponed) else {
            return Ok((Ok(results), reset));
        };
        let results = match change.carry_along(ctx).await? {
            Ok(()) => Ok(ctx.host.submit(session.attributed(commit)).await?),
            Err(why) => Err(why),
        };
        Ok((results, reset))
    }

    fn moves_forward(&self) -> bool {
        self.0.iter().flat_map(|topic| &topic.moves).all(|one| one.from <= Some(one.to))
    }

    /// Logs the offsets that the response confirms, unless they are just a consumer's normal progress.
    pub(crate) fn log(mut self, session: &Session, group_id: &str, response: &OffsetCommitResponse) {
        for (topic, answer) in self.0.iter_mut().zip(&response.topics) {
            let mut codes = answer.partitions.iter().map(|partition| partition.error_code);
            topic.moves.retain(|_| codes.next() == Some(0));
        }
        if self.0.iter().all(|topic| topic.moves.is_empty()) {
            return;
        }
        let is_progress = session.continues_commits(group_id) && self.moves_forward();
        session.note_commit(group_id);
        if is_progress {
            return;
        }
        for TopicMoves { name, moves } in self.0 {
            let parts = moves.into_iter().map(|Move { partition, from, to }| match from {
                Some(from) => (partition, format!("from {from} to {to}")),
                None => (partition, format!("to {to}")),
            });
            audit::partition_changes(
                session.caller(),
                "offsets set from outside the group",
                group_id,
                &name,
                parts,
            );
        }
    }
}

impl TopicMoves {
    fn of(shard: &Shard, group_id: &str, asked: &TopicOffsets) -> TopicMoves {
        let Some(topic) = shard.catalog().topic_by(&asked.topic) else { return TopicMoves::default() };
        let moves = asked.offsets.iter().map(|new| {
            let place = TopicPartition { topic: topic.id, partition: new.partition };
            let from = match shard.offsets().fetch(group_id, place, false) {
                OffsetLookup::Offset(committed) => Some(committed.offset.0),
                OffsetLookup::None | OffsetLookup::Unstable => None,
            };
            Move { partition: new.partition, from, to: new.offset.0 }
        });
        TopicMoves { name: topic.name.clone(), moves: moves.collect() }
    }
}
