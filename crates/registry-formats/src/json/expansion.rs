//! Checks the subschemas that apply to one value: through references they may form a cycle, a long chain, or a tree of
//! exponential size. The same pass sets the weight and the possible types of each subschema.

use super::graph::{Node, NodeId, Types, Union};
use super::number;
use crate::limits::MAX_DEPTH;

/// The most subschemas that apply to one value, each counted as often as it is reached.
pub(super) const MAX_EXPANSION: usize = 1 << 20;

/// The longest chain below a subschema with `unevaluatedProperties` or `unevaluatedItems`. The validator compiles
/// these keywords with much stack.
pub(super) const MAX_UNEVALUATED_DEPTH: usize = 16;

/// What is wrong with a subschema.
pub(super) enum Fault {
    Cycle(NodeId),
    Depth(NodeId),
    UnevaluatedDepth(NodeId),
    Size(NodeId),
}

#[derive(Clone, Copy)]
enum State {
    Unvisited,
    InProgress,
    Complete(Expansion),
}

/// A subschema with all that it applies to the same value.
#[derive(Clone, Copy)]
struct Expansion {
    height: usize,
    subschemas: usize,
    weight: usize,
}

pub(super) fn check(nodes: &mut [Node]) -> Result<(), Fault> {
    let mut states = vec![State::Unvisited; nodes.len()];
    // For each `unevaluated` keyword, the validator collects the names of its whole expansion.
    let mut collected = 0_usize;
    for id in 0..nodes.len() {
        let expansion = expand(nodes, &mut states, id, 0)?;
        if nodes[id].unevaluated_properties.or(nodes[id].unevaluated_items).is_some() {
            if expansion.height > MAX_UNEVALUATED_DEPTH {
                return Err(Fault::UnevaluatedDepth(id));
            }
            collected = collected.saturating_add(expansion.weight);
        }
        if collected > MAX_EXPANSION {
            return Err(Fault::Size(id));
        }
    }
    Ok(())
}

fn expand(nodes: &mut [Node], states: &mut [State], id: NodeId, depth: usize) -> Result<Expansion, Fault> {
    match states[id] {
        State::Complete(expansion) => return Ok(expansion),
        State::InProgress => return Err(Fault::Cycle(id)),
        State::Unvisited if depth > MAX_DEPTH => return Err(Fault::Depth(id)),
        State::Unvisited => states[id] = State::InProgress,
    }
    nodes[id].weight = nodes[id].weigh();
    let mut expansion = Expansion { height: 0, subschemas: 1, weight: nodes[id].weight };
    let children: Vec<NodeId> = nodes[id].in_place().map(|(_, child)| child).collect();
    for child in children {
        let child = expand(nodes, states, child, depth + 1)?;
        expansion.height = expansion.height.max(child.height + 1);
        expansion.subschemas = expansion.subschemas.saturating_add(child.subschemas);
        expansion.weight = expansion.weight.saturating_add(child.weight);
    }
    if expansion.height > MAX_DEPTH {
        return Err(Fault::Depth(id));
    }
    if expansion.subschemas > MAX_EXPANSION {
        return Err(Fault::Size(id));
    }
    nodes[id].possible_types = possible_types(nodes, &nodes[id]);
    states[id] = State::Complete(expansion);
    Ok(expansion)
}

fn possible_types(nodes: &[Node], node: &Node) -> Types {
    let mut types =
        node.all_of.iter().fold(node.assertions.types, |types, id| types & nodes[*id].possible_types);
    if let Some(values) = &node.assertions.values {
        types = types & values.values().fold(Types::NONE, |types, value| types | Types::of(value));
    }
    if node.assertions.multiple_of.as_ref().is_some_and(number::is_integer) {
        types = types - Types::FRACTION;
    }
    for branches in Union::ALL.map(|union| node.branches(union)).into_iter().filter(|list| !list.is_empty()) {
        types = types & branches.iter().fold(Types::NONE, |types, id| types | nodes[*id].possible_types);
    }
    types
}
