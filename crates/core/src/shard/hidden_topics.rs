//! When a hidden topic is removed with its data. The oldest is always next.

use super::Shard;
use crate::effect::Effects;
use ottla_types::Millis;
use ottla_types::record::TopicDeleted;

impl Shard {
    /// Whether hidden topics are removed before their time, so that deleting topics still frees memory.
    pub fn evicts_hidden_topics(&self) -> bool {
        self.state_bytes().total().saturating_sub(self.evictable_bytes())
            > self.catalog.settings().memory.state / 8 * 7
    }

    pub(super) fn hidden_topics_deadline(&self) -> Option<Millis> {
        let deleted = self.catalog.oldest_hidden()?.deleted.since(self.wall_offset);
        match self.catalog.settings().history {
            // A wall clock that jumps ahead must not end the window.
            Some(window) if !self.evicts_hidden_topics() => {
                Some(self.clock_stepped.map_or(deleted, |stepped| stepped.max(deleted)).after(window))
            }
            _ => Some(Millis(0)),
        }
    }

    /// Removes one topic at most. The deadline stays in the past while others are due.
    pub(super) fn expire_hidden_topic(&self, now: Millis, out: &mut Effects) {
        if self.hidden_topics_deadline().is_some_and(|due| due <= now)
            && let Some(oldest) = self.catalog.oldest_hidden()
        {
            out.append(TopicDeleted { id: oldest.topic.id, at: now });
        }
    }
}
