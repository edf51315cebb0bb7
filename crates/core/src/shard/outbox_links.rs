//! Makes and changes the links between groups and the databases of [outboxes](crate::outboxes).

use super::Shard;
use crate::catalog::{Topic, TopicRef};
use crate::effect::Effects;
use crate::memory::Growth;
use crate::nodes::OUTBOX_LINKS_LEVEL;
use crate::offsets::{NewOffset, OffsetLookup, TopicOffsets};
use crate::outboxes::{ChangeLink, LinkedInput, OutboxChangeReply, Serving};
use crate::partitions::Partition;
use ottla_types::record::{LogRecord, OutboxLink, OutboxLinkChanged};
use ottla_types::{Millis, Offset, TopicId, TopicPartition};
use std::collections::BTreeMap;

impl Shard {
    /// How consumers get the records of a topic.
    pub fn serving(&self, topic: TopicId) -> Serving {
        if self.outboxes.links().is_empty() {
            return Serving::AtOnce;
        }
        self.catalog.topic(topic).map_or(Serving::AtOnce, |topic| self.outboxes.serving(topic))
    }

    /// Links each group to its topics, and removes the offsets that belong to another outbox or to a deleted topic.
    pub(super) fn link_inputs(
        &self,
        outbox: &str,
        offsets: &mut BTreeMap<String, Vec<TopicOffsets>>,
        out: &mut Effects,
    ) {
        if !self.nodes.allows(OUTBOX_LINKS_LEVEL) {
            return;
        }
        offsets.retain(|group_id, topics| {
            let mut changed = BTreeMap::new();
            topics.retain(|asked| {
                let Some(topic) = self.catalog.topic_by(&asked.topic) else { return false };
                let known = self.outboxes.links().get(&topic.name, group_id).map(|input| &input.link);
                if known.is_some_and(|link| link.outbox != outbox || link.topic_id != topic.id) {
                    return false;
                }
                let is_ahead = asked.offsets.iter().any(|new| new.offset > self.end_of(topic, new.partition));
                if known.is_none_or(|link| is_ahead && link.recovered_ends.is_empty()) {
                    let link = changed.entry(&topic.name).or_insert_with(|| OutboxLink {
                        outbox: outbox.to_owned(),
                        topic_id: topic.id,
                        is_stale: known.is_some_and(|link| link.is_stale),
                        recovered_ends: Vec::new(),
                    });
                    if is_ahead && link.recovered_ends.is_empty() {
                        link.recovered_ends = self.ends_of(topic);
                    }
                }
                true
            });
            for (topic, link) in changed {
                let input = LinkedInput { topic: topic.clone(), group_id: group_id.clone(), link };
                if out.room.take(Growth::Existing, input.bytes()).is_ok() {
                    out.append(input.into_record());
                }
            }
            !topics.is_empty()
        });
    }

    pub(super) fn change_link(
        &mut self,
        now: Millis,
        change: ChangeLink,
        out: &mut Effects,
    ) -> OutboxChangeReply {
        let ChangeLink { from, to, rewind } = change;
        if self.outboxes.links().get(&from.topic, &from.group_id) != Some(&*from) {
            return OutboxChangeReply::Refused;
        }
        if let Some(positions) = rewind {
            let offsets = BTreeMap::from([(from.group_id.clone(), self.rewound_offsets(&from, &positions))]);
            if self.relay_offsets(now, offsets, None, out).is_err() {
                return OutboxChangeReply::Refused;
            }
            if self.groups.member_count(&from.group_id) > 0 {
                self.groups.evict(now, self.wall(now), &from.group_id, &self.catalog, out);
            }
        }
        out.append(OutboxLinkChanged { topic: from.topic, group_id: from.group_id, link: to.map(Box::new) });
        OutboxChangeReply::Done
    }

    fn rewound_offsets(&self, input: &LinkedInput, positions: &BTreeMap<i32, Offset>) -> Vec<TopicOffsets> {
        let Some(topic) = self.catalog.topic_named(&input.topic) else { return Vec::new() };
        let offsets = (0..topic.partitions).filter_map(|partition| {
            let at = TopicPartition { topic: topic.id, partition };
            let has_offset =
                matches!(self.offsets.fetch(&input.group_id, at, false), OffsetLookup::Offset(_));
            let offset = positions.get(&partition).copied().or(has_offset.then_some(Offset(0)))?;
            Some(NewOffset { partition, offset, leader_epoch: -1, metadata: String::new() })
        });
        vec![TopicOffsets { topic: TopicRef::Id(topic.id), offsets: offsets.collect() }]
    }

    /// The records of a recovery. New records get the offsets of the lost ones, so only now can the ends be known.
    pub(super) fn links_after_recovery(&self) -> Vec<LogRecord> {
        let record = |input: &LinkedInput| {
            let topic = self.catalog.topic(input.link.topic_id)?;
            let mut input = input.clone();
            let mut ends = self.ends_of(topic);
            // The positions have not been compared since an earlier recovery.
            if !input.link.recovered_ends.is_empty() {
                ends = ends.iter().zip(&input.link.recovered_ends).map(|(new, old)| *new.min(old)).collect();
            }
            input.link.recovered_ends = ends;
            Some(input.into_record().into())
        };
        self.outboxes.links().iter().filter_map(record).collect()
    }

    fn ends_of(&self, topic: &Topic) -> Vec<Offset> {
        (0..topic.partitions).map(|partition| self.end_of(topic, partition)).collect()
    }

    fn end_of(&self, topic: &Topic, partition: i32) -> Offset {
        self.partitions
            .get(TopicPartition { topic: topic.id, partition })
            .map_or(Offset(0), Partition::next_offset)
    }
}
