//! The uniform assignor (G-61, G-62): balanced first, sticky second.
//!
//! Members keep their partitions. Each free partition goes to its least loaded subscriber. Then partitions move from
//! the most loaded members to subscribers that have at least two partitions fewer. With equal subscriptions one round
//! of moves balances the group, and no balanced assignment moves fewer partitions.

use super::{GroupSpec, TopicSpec};
use ottla_types::TopicPartition;
use std::collections::{BTreeSet, BinaryHeap};

/// Bounds the time for groups whose subscriptions form long chains. The next assignment continues the balancing.
const MAX_ROUNDS: usize = 32;

pub(super) fn assign(spec: &GroupSpec<'_>) -> Vec<Vec<TopicPartition>> {
    let mut balancer = Balancer::keeping_previous(spec);
    balancer.assign_free_partitions();
    for _ in 0..MAX_ROUNDS {
        if !balancer.move_partitions() {
            break;
        }
    }
    balancer.targets.iter_mut().for_each(|target| target.sort_unstable());
    balancer.targets
}

struct Balancer<'a> {
    spec: &'a GroupSpec<'a>,
    targets: Vec<Vec<TopicPartition>>,
    /// For each subscription, the load and the index of each of its members.
    loads: Vec<BTreeSet<(usize, usize)>>,
}

impl<'a> Balancer<'a> {
    fn keeping_previous(spec: &'a GroupSpec<'a>) -> Balancer<'a> {
        let mut balancer =
            Balancer { spec, targets: Vec::new(), loads: vec![BTreeSet::new(); spec.subscriptions] };
        for (index, member) in spec.members.iter().enumerate() {
            let mut kept = member.previous.to_vec();
            kept.retain(|at| spec.topics.get(&at.topic).is_some_and(|topic| topic.has_subscriber(member)));
            balancer.loads[member.subscription].insert((kept.len(), index));
            balancer.targets.push(kept);
        }
        balancer
    }

    fn assign_free_partitions(&mut self) {
        let kept: BTreeSet<TopicPartition> = self.targets.iter().flatten().copied().collect();
        let mut topics: Vec<_> = self.spec.topics.iter().collect();
        // Topics with few subscribers come first, so that the others can even out the loads.
        topics.sort_by_cached_key(|(_, topic)| {
            topic.subscriptions.iter().map(|number| self.loads[*number].len()).sum::<usize>()
        });
        for (id, topic) in topics {
            let partitions = (0..topic.partitions).map(|partition| TopicPartition { topic: *id, partition });
            for partition in partitions.filter(|partition| !kept.contains(partition)) {
                if let Some((_, member)) = self.least_loaded(topic) {
                    self.update(member, |target| target.push(partition));
                }
            }
        }
    }

    /// Considers each partition once, always one of the most loaded member. Returns whether any has moved.
    fn move_partitions(&mut self) -> bool {
        let lowest_load = self.targets.iter().map(Vec::len).min().unwrap_or(0);
        // The load of a member, its index, and how many of its partitions are still to be considered.
        let donors =
            self.targets.iter().enumerate().map(|(member, target)| (target.len(), member, target.len()));
        let mut donors: BinaryHeap<_> = donors.collect();
        let mut has_moved = false;
        while let Some((_, donor, remaining)) = donors.pop().filter(|(load, ..)| *load >= lowest_load + 2) {
            let Some(index) = remaining.checked_sub(1) else { continue };
            let partition = self.targets[donor][index];
            if let Some((load, receiver)) = self.least_loaded(&self.spec.topics[&partition.topic])
                && load + 2 <= self.targets[donor].len()
            {
                self.update(donor, |target| target.swap_remove(index));
                self.update(receiver, |target| target.push(partition));
                has_moved = true;
            }
            donors.push((self.targets[donor].len(), donor, index));
        }
        has_moved
    }

    /// The load and the index of the subscriber with the fewest partitions.
    fn least_loaded(&self, topic: &TopicSpec) -> Option<(usize, usize)> {
        topic.subscriptions.iter().filter_map(|number| self.loads[*number].first()).min().copied()
    }

    fn update<T>(&mut self, member: usize, change: impl FnOnce(&mut Vec<TopicPartition>) -> T) {
        let loads = &mut self.loads[self.spec.members[member].subscription];
        let target = &mut self.targets[member];
        loads.remove(&(target.len(), member));
        change(target);
        loads.insert((target.len(), member));
    }
}
