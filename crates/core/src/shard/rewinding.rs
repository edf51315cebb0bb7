//! What a [rewind](crate::rewinds) needs from several state machines.

use super::Shard;
use crate::effect::Effects;
use crate::nodes::REWINDS_LEVEL;
use crate::rewinds::{Others, RewindCommand};
use ottla_types::{Millis, ProducerId};

impl Shard {
    /// Whether a transactional producer is from before a recovery, so that all its requests are refused (C-51).
    pub fn is_fenced_by_recovery(&self, producer_id: ProducerId) -> bool {
        self.rewinds.fence(&self.transactions)(producer_id)
    }

    /// The groups to rewind before a producer is refused for something that the broker has lost (T-310). The host is
    /// written as for a member.
    pub fn groups_of_producer(
        &self,
        transactional_id: &str,
        producer_id: ProducerId,
        client_host: &str,
    ) -> Vec<String> {
        self.rewinds.groups_of(transactional_id, producer_id, client_host, &self.groups)
    }

    /// Whether the offsets of a group count as unstable, because only some of its members are back (T-313).
    pub fn withholds_offsets(&self, group_id: &str) -> bool {
        self.rewinds.withholds_offsets(group_id, &self.groups)
    }

    pub(super) fn step_rewinds(&mut self, now: Millis, command: RewindCommand, out: &mut Effects) {
        let wall = self.wall(now);
        let may_record = self.nodes.allows(REWINDS_LEVEL);
        let Shard { catalog, transactions, groups, .. } = self;
        let others = Others { catalog, transactions, groups, wall, may_record };
        self.rewinds.step(now, command, others, out);
    }
}
