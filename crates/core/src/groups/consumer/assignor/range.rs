//! The range assignor (G-63): each subscriber of a topic gets consecutive partitions of it. Topics with the same
//! partition count and subscribers are divided alike, so their records can be joined.

use super::GroupSpec;
use ottla_types::TopicPartition;

pub(super) fn assign(spec: &GroupSpec<'_>) -> Vec<Vec<TopicPartition>> {
    let mut targets = vec![Vec::new(); spec.members.len()];
    for (id, topic) in &spec.topics {
        let subscribers =
            targets.iter_mut().zip(&spec.members).filter(|(_, member)| topic.has_subscriber(member));
        let subscribers: Vec<_> = subscribers.map(|(target, _)| target).collect();
        let mut partitions = (0..topic.partitions).map(|partition| TopicPartition { topic: *id, partition });
        for (remaining_members, target) in (1..=subscribers.len()).rev().zip(subscribers) {
            let share = partitions.len().div_ceil(remaining_members);
            target.extend(partitions.by_ref().take(share));
        }
    }
    targets
}
