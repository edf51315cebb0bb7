//! A map from names to values that finds a name, or all prefixes of a name, in one walk from the root.
//!
//! A step of the walk reads one byte of the name. Nodes are in one vector, so no operation is recursive, however deeply
//! prefixes are nested.

/// A radix tree with byte strings as keys.
#[derive(Clone, Debug)]
pub(super) struct RadixTree<V> {
    /// The first node is the root, with the empty key.
    nodes: Vec<Node<V>>,
    /// The number of nodes with a value.
    len: usize,
}

#[derive(Clone, Debug)]
struct Node<V> {
    /// The whole key. It is a prefix of the keys of all descendants.
    key: Box<[u8]>,
    value: Option<V>,
    /// For each child, the byte that follows `key` and the position in the vector.
    children: Vec<(u8, usize)>,
}

impl<V> Node<V> {
    fn new(key: &[u8]) -> Node<V> {
        Node { key: key.into(), value: None, children: Vec::new() }
    }

    /// The only child whose key can be a prefix of `name`.
    fn child(&self, name: &[u8]) -> Option<usize> {
        let next = name.get(self.key.len())?;
        self.children.iter().find(|(byte, _)| byte == next).map(|(_, child)| *child)
    }
}

impl<V> Default for RadixTree<V> {
    fn default() -> RadixTree<V> {
        RadixTree { nodes: vec![Node::new(&[])], len: 0 }
    }
}

impl<V: Default> RadixTree<V> {
    pub(super) fn is_empty(&self) -> bool {
        self.len == 0
    }

    pub(super) fn get(&self, name: &[u8]) -> Option<&V> {
        self.path(name).last().filter(|node| *node.key == *name)?.value.as_ref()
    }

    /// The entries whose keys are prefixes of `name`, shortest first, each with the length of its key.
    pub(super) fn prefixes<'a>(&'a self, name: &'a [u8]) -> impl Iterator<Item = (usize, &'a V)> {
        let entries = self.path(name).filter_map(|node| Some((&node.key, node.value.as_ref()?)));
        entries.take_while(|(key, _)| name.starts_with(key)).map(|(key, value)| (key.len(), value))
    }

    /// All entries, in no particular order.
    pub(super) fn iter(&self) -> impl Iterator<Item = (&[u8], &V)> {
        self.nodes.iter().filter_map(|node| Some((&*node.key, node.value.as_ref()?)))
    }

    /// Changes the value of a key, which starts as the default. The entry is removed if `change` returns false.
    pub(super) fn update(&mut self, key: &[u8], change: impl FnOnce(&mut V) -> bool) {
        let at = self.find_or_add(key);
        let slot = &mut self.nodes[at].value;
        self.len -= usize::from(slot.is_some());
        if change(slot.get_or_insert_default()) {
            self.len += 1;
        } else {
            *slot = None;
        }
        // An entry needs at most two nodes. Nodes of removed entries are freed when they are the majority.
        if self.nodes.len() > 4 * self.len + 1 {
            self.rebuild();
        }
    }

    /// The nodes that can be prefixes of `name`. Only the bytes at which the tree branches are compared.
    fn path<'a>(&'a self, name: &[u8]) -> impl Iterator<Item = &'a Node<V>> {
        std::iter::successors(self.nodes.first(), move |node| self.nodes.get(node.child(name)?))
    }

    fn find_or_add(&mut self, key: &[u8]) -> usize {
        let mut at = 0;
        while let Some(&next) = key.get(self.nodes[at].key.len()) {
            let end = self.nodes.len();
            let Some(child) = self.nodes[at].child(key) else {
                self.nodes[at].children.push((next, end));
                self.nodes.push(Node::new(key));
                return end;
            };
            let compared = self.nodes[at].key.len();
            let child_key = &self.nodes[child].key;
            let pairs = child_key[compared..].iter().zip(&key[compared..]);
            let common = compared + pairs.take_while(|(a, b)| a == b).count();
            if let Some(&differing) = child_key.get(common) {
                let branch = Node { children: vec![(differing, end)], ..Node::new(&key[..common]) };
                let moved = std::mem::replace(&mut self.nodes[child], branch);
                self.nodes.push(moved);
            }
            at = child;
        }
        at
    }

    fn rebuild(&mut self) {
        let old = std::mem::replace(&mut self.nodes, vec![Node::new(&[])]);
        for node in old.into_iter().filter(|node| node.value.is_some()) {
            let at = self.find_or_add(&node.key);
            self.nodes[at].value = node.value;
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use proptest::collection::vec;
    use proptest::prelude::*;
    use std::collections::BTreeMap;

    proptest! {
        #[test]
        fn the_tree_answers_like_a_map_and_frees_its_nodes(
            changes in vec((vec(0u8..3, 0..6), any::<bool>()), 0..60),
        ) {
            let mut tree = RadixTree::<u32>::default();
            let mut map = BTreeMap::<&[u8], u32>::new();
            for (key, keep) in &changes {
                tree.update(key, |count| {
                    *count += 1;
                    *keep
                });
                *map.entry(key).or_default() += 1;
                map.retain(|other, _| *keep || other != key);
            }
            prop_assert_eq!(&tree.iter().map(|(key, count)| (key, *count)).collect::<BTreeMap<_, _>>(), &map);
            for (name, _) in &changes {
                prop_assert_eq!(tree.get(name), map.get(&name[..]));
                let prefixes = map.iter().filter(|(key, _)| name.starts_with(key));
                prop_assert!(tree.prefixes(name).eq(prefixes.map(|(key, count)| (key.len(), count))));
            }
            map.keys().for_each(|key| tree.update(key, |_| false));
            prop_assert!(tree.is_empty() && tree.nodes.len() == 1);
        }
    }
}
