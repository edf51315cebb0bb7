//! Finds the protocols of JoinGroup that all members of a group support.

use bytes::Bytes;
use std::collections::{BTreeMap, BTreeSet};

/// The names in `own` that each of the `others` has too. A client chooses the length of its list, so each list is read
/// only once.
pub(super) fn common_protocols<'a, 'b>(
    own: &'a [(String, Bytes)],
    others: impl Iterator<Item = &'b Vec<(String, Bytes)>>,
) -> BTreeSet<&'a str> {
    let mut supporters: BTreeMap<&str, usize> = own.iter().map(|(name, _)| (name.as_str(), 0)).collect();
    let mut lists = 0;
    for other in others {
        for (name, _) in other {
            // A name that is twice in one list counts once.
            if let Some(count) = supporters.get_mut(name.as_str()).filter(|count| **count == lists) {
                *count += 1;
            }
        }
        lists += 1;
    }
    supporters.into_iter().filter(|(_, count)| *count == lists).map(|(name, _)| name).collect()
}

#[cfg(test)]
mod tests {
    use super::*;

    fn list(numbers: impl IntoIterator<Item = u32>) -> Vec<(String, Bytes)> {
        numbers.into_iter().map(|number| (number.to_string(), Bytes::new())).collect()
    }

    #[test]
    fn a_protocol_is_common_if_every_list_has_it() {
        let own = list([1, 2, 3]);
        assert_eq!(common_protocols(&own, [].iter()), ["1", "2", "3"].into());
        assert_eq!(common_protocols(&own, [list([1, 1, 2]), list([2, 3, 3, 4])].iter()), ["2"].into());
    }

    #[test]
    fn long_lists_are_not_compared_pair_by_pair() {
        let own = list(0..100_000);
        assert_eq!(common_protocols(&own, [list(99_999..200_000)].iter()), ["99999"].into());
    }
}
