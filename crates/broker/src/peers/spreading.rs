//! Spreads the partitions of a topic over nodes, so that a node that joins or leaves moves only its own share.
//!
//! The result depends on nothing but its arguments, so all nodes agree on it without storing it. It replays a fixed
//! history: the nodes join in the order of their places, and then the absent ones leave. After each step, the shares of
//! the nodes differ by at most one partition.

use ottla_types::{SplitMix64, TopicId};

/// A node that partitions are spread over when it is live.
#[derive(Clone, Copy, Debug)]
pub(super) struct Member {
    /// The place determines the share, so a node that replaces another gets exactly the same partitions.
    pub(super) place: u64,
    pub(super) id: i32,
    pub(super) is_live: bool,
}

/// The partitions of one member.
struct Share {
    member: Member,
    partitions: Vec<u32>,
}

/// The id of the node for each partition; -1 if none is live. `members` are in the order of their places.
pub(super) fn leaders(members: &[Member], topic: TopicId, partitions: u32) -> Vec<i32> {
    let mut leaders = vec![-1; partitions as usize];
    let mut live = members.iter().filter(|member| member.is_live);
    match (live.next(), live.next()) {
        (None, _) => {}
        (Some(only), None) => leaders.fill(only.id),
        (Some(_), Some(_)) => {
            for share in shares(members, topic, partitions) {
                share.partitions.iter().for_each(|partition| leaders[*partition as usize] = share.member.id);
            }
        }
    }
    leaders
}

/// The shares of the live members, of which there is at least one.
fn shares(members: &[Member], topic: TopicId, partitions: u32) -> Vec<Share> {
    let words = topic.0.as_chunks().0.iter();
    let seed = words.fold(0, |seed, word| SplitMix64::mix(seed ^ u64::from_le_bytes(*word)));
    let seed_of = |member: Member| SplitMix64::mix(seed ^ member.place);

    let mut shares = vec![Share { member: members[0], partitions: (0..partitions).collect() }];
    for member in &members[1..] {
        let taken = take_share(&mut shares, partitions, seed_of(*member));
        shares.push(Share { member: *member, partitions: taken });
    }
    let (mut live, absent): (Vec<_>, Vec<_>) = shares.into_iter().partition(|share| share.member.is_live);
    for share in absent {
        hand_over(share.partitions, &mut live, seed_of(share.member));
    }
    live
}

/// Takes the partitions for a joining node from the largest shares.
fn take_share(shares: &mut [Share], partitions: u32, seed: u64) -> Vec<u32> {
    let nodes = shares.len() as u64 + 1;
    // Pseudo-random rounding also spreads topics that have fewer partitions than there are nodes.
    let count = (u64::from(partitions) + seed % nodes) / nodes;
    let mut kept: Vec<usize> = shares.iter().map(|share| share.partitions.len()).collect();
    for _ in 0..count {
        let largest = (0..kept.len()).max_by_key(|index| (kept[*index], rank(!seed, *index as u64)));
        largest.into_iter().for_each(|index| kept[index] -= 1);
    }
    let mut taken = Vec::new();
    for (share, kept) in shares.iter_mut().zip(kept).filter(|(share, kept)| *kept < share.partitions.len()) {
        share.partitions.select_nth_unstable_by_key(kept, |partition| rank(seed, (*partition).into()));
        taken.extend(share.partitions.drain(kept..));
    }
    taken
}

/// Gives each partition of an absent node to the smallest share.
fn hand_over(mut partitions: Vec<u32>, live: &mut [Share], seed: u64) {
    // The order left by `select_nth_unstable_by_key` may differ between Rust versions.
    partitions.sort_unstable();
    for partition in partitions {
        let key = |share: &&mut Share| (share.partitions.len(), rank(seed, share.member.place));
        live.iter_mut().min_by_key(key).into_iter().for_each(|share| share.partitions.push(partition));
    }
}

/// A pseudo-random order without ties.
fn rank(seed: u64, item: u64) -> u64 {
    SplitMix64::mix(seed ^ item)
}

#[cfg(test)]
mod tests {
    use super::*;

    /// Nodes 1 to `count`, of which some are absent.
    fn spread(count: i32, absent: &[i32], topic: u8, partitions: u32) -> Vec<i32> {
        let member = |(id, place)| Member { place, id, is_live: !absent.contains(&id) };
        let members: Vec<_> = (1..=count).zip(1..).map(member).collect();
        leaders(&members, TopicId([topic; 16]), partitions)
    }

    fn topics() -> impl Iterator<Item = (u8, u32)> {
        (0..=255).zip((1..=12).chain([50, 101]).cycle())
    }

    fn moves(before: &[i32], after: &[i32]) -> Vec<(i32, i32)> {
        before.iter().zip(after).filter(|(from, to)| from != to).map(|(from, to)| (*from, *to)).collect()
    }

    #[test]
    fn shares_differ_by_one_at_most_also_with_absent_nodes() {
        for (count, absent) in
            (3..=9).flat_map(|count| [&[][..], &[2], &[1, 3]].map(|absent| (count, absent)))
        {
            for (topic, partitions) in topics() {
                let leaders = spread(count, absent, topic, partitions);
                let share = |id: i32| leaders.iter().filter(|leader| **leader == id).count();
                let shares: Vec<_> = (1..=count).filter(|id| !absent.contains(id)).map(share).collect();
                assert_eq!(shares.iter().sum::<usize>(), partitions as usize);
                assert!(shares.iter().max().unwrap() - shares.iter().min().unwrap() <= 1, "{shares:?}");
            }
        }
    }

    #[test]
    fn a_node_that_joins_or_leaves_moves_only_its_own_partitions() {
        for count in 2..=9 {
            for (topic, partitions) in topics() {
                let all = spread(count, &[], topic, partitions);
                let joined = moves(&spread(count - 1, &[], topic, partitions), &all);
                assert!(joined.iter().all(|(_, to)| *to == count), "{joined:?}");
                for id in 1..=count {
                    let left = moves(&all, &spread(count, &[id], topic, partitions));
                    assert!(left.iter().all(|(from, _)| *from == id), "{left:?}");
                }
            }
        }
    }

    #[test]
    fn a_node_in_the_place_of_another_gets_exactly_its_partitions() {
        for (topic, partitions) in topics() {
            let members = [(1, 1), (2, 77), (3, 3)].map(|(place, id)| Member { place, id, is_live: true });
            let after = leaders(&members, TopicId([topic; 16]), partitions);
            let moved = moves(&spread(3, &[], topic, partitions), &after);
            assert!(moved.iter().all(|pair| *pair == (2, 77)) && !after.contains(&2), "{moved:?}");
        }
    }
}
