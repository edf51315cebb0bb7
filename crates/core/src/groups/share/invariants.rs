//! The invariants of a share group.

use super::ShareGroup;
use ottla_types::debug_check;
use ottla_types::record::RecordState;

impl ShareGroup {
    pub(in crate::groups) fn check_state(&self) {
        let id = &self.id;
        debug_check!(
            self.targets.keys().all(|member_id| self.members.contains_key(member_id)),
            "{id} has a target for a member that has left"
        );
        for (at, partition) in self.partitions.iter() {
            for range in partition.in_flight() {
                let state = range.delivery.state;
                debug_check!(
                    range.first > partition.start()
                        || (range.first == partition.start() && !state.is_complete()),
                    "the start offset of {id} at {at:?} has not passed its complete records"
                );
                debug_check!(
                    state != RecordState::Acquired || range.delivery.count > 0,
                    "{id} has not counted a delivery at {at:?}"
                );
            }
        }
    }
}
