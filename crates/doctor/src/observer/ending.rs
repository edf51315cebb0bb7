//! Applies the rules to the end of a transaction.

use super::{Observer, find, of_input};
use crate::event::{Ending, InputPosition, Partition};
use crate::handover::Commit;
use crate::story::InputRow;
use crate::symptom::Symptom;
use std::sync::Arc;

impl Observer {
    /// The transaction of this id has ended. `position` says where a committed offset lies in its partition.
    pub fn ended(
        &mut self,
        now: i64,
        transactional_id: &str,
        ending: Ending,
        position: &dyn Fn(Partition, i64) -> InputPosition,
    ) {
        let Some(producer) = self.producers.get_mut(transactional_id) else { return };
        if !producer.end(now, ending) {
            return;
        }
        if ending != Ending::Commit {
            self.aborts += 1;
            producer.last_abort = self.aborts;
        }
        let transactional_id = &Arc::clone(&producer.transactional_id);
        let Some((transaction, owner)) = producer.last_transaction_and_owner() else { return };
        if ending != Ending::Commit {
            for row in &transaction.inputs {
                find(&mut self.inputs, row.partition, &row.group).into_iter().for_each(|input| input.abort());
            }
            return transaction.shrink();
        }

        // If the input list is full, a partition that was left out of it may have advanced.
        let advances =
            !transaction.has_room_for_input() || transaction.inputs.iter().any(|row| Some(row.to) > row.from);
        let mut is_caught_up = true;
        for InputRow { group, partition, to: offset, .. } in &transaction.inputs {
            self.symptoms.extend(self.restarts.committed(group, *partition, *offset));
            let Some(input) = find(&mut self.inputs, *partition, group) else { continue };
            let position = match position(*partition, *offset) {
                InputPosition::AtLastRecord { .. } if owner.has_caught_up => InputPosition::Behind,
                position => position,
            };
            owner.has_caught_up |= position == InputPosition::CaughtUp;
            is_caught_up &= position == InputPosition::CaughtUp;
            // A cluster membership change moves partitions, so another node may have served the rewind.
            let has_stayed = self.disturbances.cluster_change.is_none_or(|time| time < input.committed_at);
            let would_see_rewind = has_stayed && (self.sees_all_fetches || input.sees_fetches);
            let commit = Commit { now, transactional_id, transaction, owner, advances };
            for evidence in input.commit(commit, *offset, position, would_see_rewind).iter().flatten() {
                let clients = vec![owner.client.clone()];
                self.symptoms.push(Symptom { clients, ..of_input(input, *partition, *evidence) });
            }
        }
        owner.committed_at = now;
        let group = transaction.inputs.first().map(|row| &row.group);
        self.commits.add(now, group, is_caught_up);
        if let Some(evidence) = group.and_then(|_| owner.waits.judge_commit(now)) {
            self.symptoms.push(Symptom {
                evidence,
                group: group.cloned(),
                transactional_id: Some(Arc::clone(transactional_id)),
                partition: None,
                clients: vec![owner.client.clone()],
            });
        }
        transaction.shrink();
    }
}
