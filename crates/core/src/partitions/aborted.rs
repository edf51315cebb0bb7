//! The aborted transactions of a partition, in the order of their markers.
//!
//! Their first offsets have no order, because a transaction may stay open while millions of others end. So they lie in
//! the leaves of a tree whose nodes know the bounds of both offsets, and a search skips the nodes that cannot match.
//! A clone shares all nodes, and a change copies only the shared nodes on its path.

use ottla_types::record::AbortedTransaction;
use ottla_types::{Offset, debug_check};
use std::sync::Arc;

/// The most transactions in a leaf, and the most children of a branch.
const WIDTH: usize = if cfg!(test) { 4 } else { 64 };
const LOWEST: Offset = Offset(i64::MIN);
const HIGHEST: Offset = Offset(i64::MAX);

#[derive(Clone, Debug, Default)]
pub(super) struct AbortedIndex {
    root: Option<Arc<Node>>,
}

/// All leaves have the same depth, and no node is empty.
#[derive(Clone, Debug)]
struct Node {
    /// The number of transactions below it.
    len: usize,
    bounds: Bounds,
    content: Content,
}

#[derive(Clone, Debug)]
enum Content {
    Leaf(Vec<AbortedTransaction>),
    Branch(Vec<Arc<Node>>),
}

/// Inclusive bounds on the first offsets and the marker offsets of transactions.
#[derive(Clone, Copy, Debug)]
struct Bounds {
    min_first: Offset,
    max_first: Offset,
    min_marker: Offset,
    max_marker: Offset,
}

impl AbortedIndex {
    pub(super) fn len(&self) -> usize {
        self.root.as_ref().map_or(0, |root| root.len)
    }

    pub(super) fn push(&mut self, aborted: AbortedTransaction) {
        let Some(root) = &mut self.root else {
            self.root = Some(Node::new(Content::Leaf(vec![aborted])));
            return;
        };
        if let Some(sibling) = Arc::make_mut(root).push(aborted) {
            *root = Node::new(Content::Branch(vec![Arc::clone(root), sibling]));
        }
    }

    /// The transactions that end at or after `from`, and begin at or before `last`.
    pub(super) fn overlapping(&self, from: Offset, last: Offset) -> Vec<AbortedTransaction> {
        let Some(root) = &self.root else { return Vec::new() };
        let wanted = Bounds { min_marker: from, max_first: last, ..Bounds::ALL };
        let mut found = Vec::new();
        root.visit_leaves(wanted, &mut |leaf| found.extend(leaf.iter().filter(|one| wanted.contains(one))));
        found
    }

    /// The first of [`AbortedIndex::overlapping`].
    pub(super) fn first_overlapping(&self, from: Offset, last: Offset) -> Option<AbortedTransaction> {
        self.root.as_ref()?.find(Bounds { min_marker: from, max_first: last, ..Bounds::ALL })
    }

    /// Removes the transactions that end at or before `last`. With `from`, those that begin before it stay.
    pub(super) fn remove_within(&mut self, from: Option<Offset>, last: Offset) {
        let unwanted = Bounds { min_first: from.unwrap_or(LOWEST), max_marker: last, ..Bounds::ALL };
        let Some(root) = &mut self.root else { return };
        Node::remove(root, unwanted);
        while let Content::Branch(children) = &root.content
            && let [only] = children.as_slice()
        {
            *root = Arc::clone(only);
        }
        self.root.take_if(|root| root.len == 0);
    }

    pub(super) fn into_transactions(self) -> impl Iterator<Item = AbortedTransaction> {
        let mut stack = Vec::from_iter(self.root);
        let next_leaf = move || loop {
            match Arc::unwrap_or_clone(stack.pop()?).content {
                Content::Leaf(leaf) => return Some(leaf),
                Content::Branch(children) => stack.extend(children.into_iter().rev()),
            }
        };
        std::iter::from_fn(next_leaf).flatten()
    }
}

impl Node {
    fn new(content: Content) -> Arc<Node> {
        let mut node = Node { len: 0, bounds: Bounds::NONE, content };
        node.refresh();
        Arc::new(node)
    }

    fn width(&self) -> usize {
        match &self.content {
            Content::Leaf(leaf) => leaf.len(),
            Content::Branch(children) => children.len(),
        }
    }

    /// A full node stays as it is, and returns a new sibling that holds the transaction.
    fn push(&mut self, aborted: AbortedTransaction) -> Option<Arc<Node>> {
        let is_full = self.width() == WIDTH;
        match &mut self.content {
            Content::Leaf(_) if is_full => return Some(Node::new(Content::Leaf(vec![aborted]))),
            Content::Leaf(leaf) => {
                // Doubling could take more memory than the partition is charged for.
                if leaf.len() == leaf.capacity() {
                    leaf.reserve_exact((leaf.len() / 2).clamp(1, WIDTH - leaf.len()));
                }
                leaf.push(aborted);
            }
            Content::Branch(children) => {
                match children.last_mut().and_then(|last| Arc::make_mut(last).push(aborted)) {
                    Some(child) if is_full => return Some(Node::new(Content::Branch(vec![child]))),
                    child => children.extend(child),
                }
            }
        }
        self.len += 1;
        self.bounds = self.bounds.union(Bounds::of(&aborted));
        None
    }

    fn find(&self, wanted: Bounds) -> Option<AbortedTransaction> {
        match &self.content {
            _ if !self.bounds.intersects(wanted) => None,
            Content::Leaf(leaf) => leaf.iter().find(|one| wanted.contains(one)).copied(),
            Content::Branch(children) => children.iter().find_map(|child| child.find(wanted)),
        }
    }

    fn visit_leaves(&self, wanted: Bounds, visit: &mut impl FnMut(&[AbortedTransaction])) {
        match &self.content {
            _ if !self.bounds.intersects(wanted) => {}
            Content::Leaf(leaf) => visit(leaf),
            Content::Branch(children) => children.iter().for_each(|child| child.visit_leaves(wanted, visit)),
        }
    }

    /// The caller drops the node if this leaves it empty.
    fn remove(node: &mut Arc<Node>, unwanted: Bounds) {
        if !node.bounds.intersects(unwanted) {
            return;
        }
        let node = Arc::make_mut(node);
        match &mut node.content {
            Content::Leaf(leaf) => leaf.retain(|one| !unwanted.contains(one)),
            Content::Branch(children) => children.iter_mut().for_each(|child| Node::remove(child, unwanted)),
        }
        node.refresh();
    }

    /// After a change of the content: merges small children, returns unused memory, and computes length and bounds.
    fn refresh(&mut self) {
        match &mut self.content {
            Content::Leaf(leaf) => {
                leaf.shrink_to_fit();
                self.len = leaf.len();
                self.bounds = leaf.iter().map(Bounds::of).fold(Bounds::NONE, Bounds::union);
            }
            Content::Branch(children) => {
                children.retain(|child| child.len > 0);
                children.dedup_by(|next, child| Node::absorb(child, next));
                children.shrink_to_fit();
                self.len = children.iter().map(|child| child.len).sum();
                self.bounds = children.iter().map(|child| child.bounds).fold(Bounds::NONE, Bounds::union);
            }
        }
        debug_check!(self.width() <= WIDTH);
    }

    /// Appends the content of the next sibling, if it fits.
    fn absorb(node: &mut Arc<Node>, next: &Node) -> bool {
        if node.width() + next.width() > WIDTH {
            return false;
        }
        let node = Arc::make_mut(node);
        match (&mut node.content, &next.content) {
            (Content::Leaf(leaf), Content::Leaf(more)) => leaf.extend_from_slice(more),
            (Content::Branch(children), Content::Branch(more)) => children.extend_from_slice(more),
            _ => return false,
        }
        node.refresh();
        true
    }
}

impl Bounds {
    const ALL: Bounds =
        Bounds { min_first: LOWEST, max_first: HIGHEST, min_marker: LOWEST, max_marker: HIGHEST };
    const NONE: Bounds =
        Bounds { min_first: HIGHEST, max_first: LOWEST, min_marker: HIGHEST, max_marker: LOWEST };

    fn of(aborted: &AbortedTransaction) -> Bounds {
        let AbortedTransaction { first_offset: first, marker_offset: marker, .. } = *aborted;
        Bounds { min_first: first, max_first: first, min_marker: marker, max_marker: marker }
    }

    fn union(self, other: Bounds) -> Bounds {
        Bounds {
            min_first: self.min_first.min(other.min_first),
            max_first: self.max_first.max(other.max_first),
            min_marker: self.min_marker.min(other.min_marker),
            max_marker: self.max_marker.max(other.max_marker),
        }
    }

    fn intersects(self, other: Bounds) -> bool {
        self.min_first.max(other.min_first) <= self.max_first.min(other.max_first)
            && self.min_marker.max(other.min_marker) <= self.max_marker.min(other.max_marker)
    }

    fn contains(self, aborted: &AbortedTransaction) -> bool {
        self.intersects(Bounds::of(aborted))
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use ottla_types::ProducerId;
    use proptest::prelude::*;
    use std::collections::BTreeSet;

    fn aborted(first: i64, marker: i64) -> AbortedTransaction {
        AbortedTransaction {
            producer_id: ProducerId(marker),
            first_offset: Offset(first),
            marker_offset: Offset(marker),
        }
    }

    /// The addresses of the leaves that a search reads.
    fn leaves(index: &AbortedIndex, wanted: Bounds) -> BTreeSet<*const AbortedTransaction> {
        let mut leaves = BTreeSet::new();
        index.root.as_ref().unwrap().visit_leaves(wanted, &mut |leaf| _ = leaves.insert(leaf.as_ptr()));
        leaves
    }

    proptest! {
        #[test]
        fn it_finds_and_removes_what_a_scan_does_and_its_clones_stay(
            rounds in prop::collection::vec(
                (prop::collection::vec(prop_oneof![1..4_i64, 1..400_i64], 0..60), 0..1000_i64, 0..150_i64, 0..6),
                0..20,
            ),
        ) {
            let mut index = AbortedIndex::default();
            let mut list = Vec::new();
            let mut end = 1;
            for (lengths, from, span, kind) in rounds {
                let shared = index.clone();
                let before = list.clone();
                for length in lengths {
                    end += 2;
                    index.push(aborted(end - length, end));
                    list.push(aborted(end - length, end));
                }
                let from = Offset(from % end);
                let last = from.plus(span);
                let found = list.iter().filter(|one| one.marker_offset >= from && one.first_offset <= last);
                prop_assert_eq!(index.overlapping(from, last), found.copied().collect::<Vec<_>>());
                index.remove_within((kind > 0).then_some(from), last);
                list.retain(|one| one.marker_offset > last || (kind > 0 && one.first_offset < from));
                prop_assert_eq!(index.len(), list.len());
                prop_assert_eq!(&index.overlapping(LOWEST, HIGHEST), &list);
                prop_assert!(shared.into_transactions().eq(before));
            }
        }
    }

    #[test]
    fn searches_and_removals_touch_few_leaves_despite_a_long_transaction() {
        let mut index = AbortedIndex::default();
        (1..50_000).for_each(|number| index.push(aborted(2 * number, 2 * number + 1)));
        index.push(aborted(0, 100_000));
        assert_eq!(index.overlapping(Offset(500), Offset(501)), [aborted(500, 501), aborted(0, 100_000)]);
        let wanted = Bounds { min_marker: Offset(500), max_first: Offset(501), ..Bounds::ALL };
        assert_eq!(leaves(&index, wanted).len(), 2);
        // A removal copies each shared leaf that it reads.
        let shared = index.clone();
        index.remove_within(Some(Offset(50_000)), Offset(50_001));
        assert_eq!(leaves(&index, Bounds::ALL).difference(&leaves(&shared, Bounds::ALL)).count(), 1);
    }
}
