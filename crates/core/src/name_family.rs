//! Recognizes names that one application generates, such as `billing-3-1207` or `reader-` with a UUID.
//!
//! The protocol says neither which application owns a group or a transactional id, nor that it has finished with it. So
//! the names decide who has to give way when memory is short.

use ottla_types::generated_name::{is_fixed, words_of};
use std::collections::BTreeMap;
use std::hash::{DefaultHasher, Hash, Hasher};
use std::ops::Bound;

/// A name is one of many if its family has this many others.
const MANY: usize = 32;
/// The number of names on each side that are compared with a name.
const NEIGHBOURS: usize = 2 * MANY;

/// A hash instead of a part of the name, which may have 32 KiB. Keys are never stored.
pub(crate) type Key = u64;

pub(crate) fn key(value: impl Hash) -> Key {
    let mut hasher = DefaultHasher::new();
    value.hash(&mut hasher);
    hasher.finish()
}

/// The names of a family have the same words before the first generated one, and the same number of words.
pub(crate) fn family_of(name: &str) -> Key {
    let words = words_of(name);
    key((words.clone().take_while(|word| is_fixed(word)).collect::<Vec<_>>(), words.count()))
}

/// Whether the table has many names of the same family. They begin alike, so they are close to `name`.
pub(crate) fn is_one_of_many<V>(name: &str, table: &BTreeMap<String, V>) -> bool {
    let before = table.range::<str, _>((Bound::Unbounded, Bound::Excluded(name))).rev().take(NEIGHBOURS);
    let after = table.range::<str, _>((Bound::Excluded(name), Bound::Unbounded)).take(NEIGHBOURS);
    let family = family_of(name);
    before.chain(after).filter(|(other, _)| family_of(other) == family).take(MANY).count() == MANY
}

#[cfg(test)]
mod tests {
    use super::*;

    const UUID: &str = "3f2a1b4c-9d0e-4abc-8def-0123456789ab";
    const OTHER_UUID: &str = "c0ffee11-dead-4000-beef-aaaaaaaaaaaa";

    #[test]
    fn generated_names_are_one_family_and_other_applications_are_not_in_it() {
        assert_eq!(family_of("billing-0-7"), family_of("billing-12-1207"));
        assert_eq!(family_of(&format!("shop-{UUID}")), family_of(&format!("shop-{OTHER_UUID}")));
        assert_ne!(family_of("billing-0-7"), family_of("shipping-0-7"));
        assert_ne!(family_of(&format!("shop-{UUID}")), family_of("shop-1"));
        assert_ne!(family_of(UUID), family_of("shop1"));
    }
}
