//! Subschemas that are the same, wherever they are defined and whatever their annotations say.

use super::subschema::{Budget, Subschema};
use std::cell::RefCell;
use std::collections::BTreeMap;

type Pair<'a> = (Subschema<'a>, Subschema<'a>);

/// The steps for the memory and the look-ups of one pair.
const STEPS_PER_PAIR: usize = 8;

/// The pairs that have been decided.
#[derive(Default)]
pub(super) struct Identities<'a> {
    decided: RefCell<BTreeMap<Pair<'a>, bool>>,
}

impl<'a> Identities<'a> {
    /// Whether both have the same keywords, and so have their subschemas. Decides every pair that it visits.
    pub(super) fn are_same(&self, left: Subschema<'a>, right: Subschema<'a>, budget: &Budget) -> bool {
        if !budget.pay(1) || left.node().weight != right.node().weight {
            return false;
        }
        let mut decided = self.decided.borrow_mut();
        if let Some(same) = decided.get(&(left, right)) {
            return *same;
        }
        let mut parents: BTreeMap<Pair<'a>, Vec<Pair<'a>>> = BTreeMap::new();
        let mut different = Vec::new();
        let mut pending = vec![(left, right)];
        while let Some(pair) = pending.pop() {
            if let Some(same) = decided.get(&pair) {
                different.extend((!same).then_some(pair));
                continue;
            }
            let same = have_same_keywords(pair, budget);
            decided.insert(pair, same);
            if !same {
                different.push(pair);
                continue;
            }
            for ((_, left), (_, right)) in pair.0.node().children().zip(pair.1.node().children()) {
                let child = (pair.0.at(left), pair.1.at(right));
                parents.entry(child).or_default().push(pair);
                pending.push(child);
            }
        }
        while let Some(pair) = different.pop() {
            decided.insert(pair, false);
            different.extend(parents.remove(&pair).unwrap_or_default());
        }
        decided.get(&(left, right)) == Some(&true)
    }
}

fn have_same_keywords(pair: Pair<'_>, budget: &Budget) -> bool {
    let left = pair.0.node();
    let right = pair.1.node();
    budget.pay(STEPS_PER_PAIR)
        && left.weight == right.weight
        && budget.pay(left.weight)
        && left.assertions == right.assertions
        && left.children().map(|(edge, _)| edge).eq(right.children().map(|(edge, _)| edge))
}
