//! The assignor `simple` (G-103): every partition gets the same number of members, and every member gets work.

use std::collections::BTreeSet;

/// The sorted partitions of each member, given its previous ones. `partitions` is sorted, and neither list is empty.
pub(super) fn assign<T: Ord + Copy>(partitions: &[T], previous: &[&[T]]) -> Vec<Vec<T>> {
    let members_each = previous.len().div_ceil(partitions.len());
    let places = members_each * partitions.len();
    let quota = places / previous.len();
    let mut extras = places % previous.len();
    let mut vacancies = vec![members_each; partitions.len()];
    let mut targets: Vec<BTreeSet<usize>> = Vec::new();
    for had in previous {
        let possible = had
            .iter()
            .filter_map(|at| partitions.binary_search(at).ok())
            .filter(|&index| vacancies[index] > 0);
        let kept: BTreeSet<usize> = possible.take(quota + extras.min(1)).collect();
        extras -= kept.len().saturating_sub(quota);
        kept.iter().for_each(|&index| vacancies[index] -= 1);
        targets.push(kept);
    }
    let mut by_load: BTreeSet<(usize, usize)> = targets.iter().map(BTreeSet::len).zip(0..).collect();
    for (index, count) in vacancies.into_iter().enumerate() {
        let candidates = by_load.iter().filter(|(_, member)| !targets[*member].contains(&index));
        for (load, member) in candidates.take(count).copied().collect::<Vec<_>>() {
            targets[member].insert(index);
            by_load.remove(&(load, member));
            by_load.insert((load + 1, member));
        }
    }
    targets.into_iter().map(|target| target.into_iter().map(|index| partitions[index]).collect()).collect()
}

#[cfg(test)]
mod tests {
    use super::*;
    use proptest::prelude::*;

    proptest! {
        #[test]
        fn g_103_assignments_are_complete_balanced_and_sticky(
            sizes in prop::collection::vec((1..30usize, 1..30usize), 1..8),
        ) {
            let mut targets: Vec<Vec<usize>> = Vec::new();
            for (members, partitions) in sizes {
                let all: Vec<usize> = (0..partitions).collect();
                let next = |old: &[Vec<usize>]| assign(&all, &old.iter().map(Vec::as_slice).collect::<Vec<_>>());
                targets.reverse();
                targets.resize(members, Vec::new());
                targets = next(&targets);
                for partition in &all {
                    let sharing = targets.iter().filter(|target| target.contains(partition)).count();
                    prop_assert_eq!(sharing, members.div_ceil(partitions));
                }
                let least = targets.iter().map(Vec::len).min().unwrap();
                prop_assert!(least > 0 && targets.iter().all(|target| target.len() <= least + 1));
                prop_assert_eq!(&next(&targets), &targets);
            }
        }
    }
}
