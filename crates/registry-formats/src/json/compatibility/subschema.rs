//! A node of either graph, and the budget of work.

use crate::json::graph::{Graph, Node, NodeId, Union};
use crate::json::pattern::Pattern;
use std::cell::Cell;
use std::cmp::Ordering;

/// The most steps of one comparison. A step is about one look-up in a map.
const MAX_STEPS: usize = 5_000_000;
/// The work of a pattern that counts as one step.
const PATTERN_WORK_PER_STEP: u64 = 16;

/// The graph that a subschema belongs to.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub(super) enum Side {
    Reader,
    Writer,
}

#[derive(Clone, Copy)]
pub(super) struct Subschema<'a> {
    graph: &'a Graph,
    side: Side,
    pub(super) id: NodeId,
}

impl<'a> Subschema<'a> {
    pub(super) fn root(graph: &'a Graph, side: Side) -> Subschema<'a> {
        Subschema { graph, side, id: graph.root }
    }

    pub(super) fn node(self) -> &'a Node {
        &self.graph[self.id]
    }

    /// Whether it is part of the reader, and supplies a default if this required property is missing.
    pub(super) fn fills_in(self, name: &str) -> bool {
        self.side == Side::Reader && self.node().defaulted.contains(name)
    }

    /// Another subschema of the same graph.
    pub(super) fn at(self, id: NodeId) -> Subschema<'a> {
        Subschema { id, ..self }
    }

    pub(super) fn all_of(self) -> impl Iterator<Item = Subschema<'a>> {
        self.node().all_of.iter().map(move |id| self.at(*id))
    }

    pub(super) fn branches(self, union: Union) -> impl ExactSizeIterator<Item = Subschema<'a>> {
        self.node().branches(union).iter().map(move |id| self.at(*id))
    }

    /// The keywords with alternatives that it has.
    pub(super) fn unions(self) -> impl Iterator<Item = Union> {
        Union::ALL.into_iter().filter(move |union| !self.node().branches(*union).is_empty())
    }
}

impl PartialEq for Subschema<'_> {
    fn eq(&self, other: &Self) -> bool {
        self.cmp(other).is_eq()
    }
}

impl Eq for Subschema<'_> {}

impl PartialOrd for Subschema<'_> {
    fn partial_cmp(&self, other: &Self) -> Option<Ordering> {
        Some(self.cmp(other))
    }
}

impl Ord for Subschema<'_> {
    fn cmp(&self, other: &Self) -> Ordering {
        (self.side, self.id).cmp(&(other.side, other.id))
    }
}

/// The steps that a comparison has taken. After the last one, functions return any result quickly, and the comparison
/// is a refusal.
#[derive(Default)]
pub(super) struct Budget {
    steps: Cell<usize>,
}

impl Budget {
    /// False if the budget is spent.
    pub(super) fn pay(&self, steps: usize) -> bool {
        self.steps.set(self.steps.get().saturating_add(steps));
        !self.is_spent()
    }

    pub(super) fn is_spent(&self) -> bool {
        self.steps.get() > MAX_STEPS
    }

    /// None if that is unknown.
    pub(super) fn matches(&self, pattern: &Pattern, text: &str) -> Option<bool> {
        pattern.matches(text, |work| {
            self.pay(usize::try_from(work / PATTERN_WORK_PER_STEP).unwrap_or(usize::MAX))
        })
    }
}
