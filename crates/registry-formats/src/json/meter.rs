//! Bounds the work and the stack of a validation.
//!
//! The crate `jsonschema` has no such limits, but it runs custom keywords. So each subschema is applied only
//! `if` a [`Guard`] can pay for it. When the budget is spent, all guards fail, the validation ends at once, and its
//! result is discarded. A keyword receives only the value, so the budget is a variable of the thread.
//!
//! The unit of work is about the time in which a pattern reads one byte.

use super::graph::{Graph, Node, NodeId, Types, value_weight};
use super::pattern::Pattern;
use jsonschema::{Keyword, ValidationError};
use serde_json::Value;
use std::cell::Cell;
use std::sync::Arc;

/// The name of the guard in a flattened schema. Its value is the number of the subschema.
pub(super) const GUARD_KEYWORD: &str = "guard";
/// The work that every value may cause.
const BASE_WORK: u64 = 1 << 23;
const WORK_PER_PAYLOAD_BYTE: u64 = 64;
const MAX_WORK: u64 = 1 << 27;
/// Patterns get this much in addition. Their price is the worst case, in which the engine's cache of states never
/// helps, and valid strings for an ordinary pattern must not exceed it.
const PATTERN_WORK_PER_PAYLOAD_BYTE: u64 = 512;
const MAX_PATTERN_WORK: u64 = 1 << 29;
const WORK_PER_SUBSCHEMA: u64 = 24;
/// The work for one element, property, name or listed value.
const WORK_PER_ENTRY: u64 = 4;
const MAX_STACK_BYTES: usize = 1 << 20;

thread_local! {
    /// None when the budget is spent.
    static REMAINING_WORK: Cell<Option<u64>> = const { Cell::new(None) };
    static REMAINING_PATTERN_WORK: Cell<u64> = const { Cell::new(0) };
    static STACK_START: Cell<usize> = const { Cell::new(0) };
}

/// Gives this thread the budget for one payload.
pub(super) fn start(payload_bytes: usize) {
    REMAINING_WORK.set(Some(MAX_WORK.min(BASE_WORK + WORK_PER_PAYLOAD_BYTE * payload_bytes as u64)));
    REMAINING_PATTERN_WORK.set(MAX_PATTERN_WORK.min(PATTERN_WORK_PER_PAYLOAD_BYTE * payload_bytes as u64));
    STACK_START.set(stack_position());
}

/// Whether a guard has failed since [`start`].
pub(super) fn is_exhausted() -> bool {
    REMAINING_WORK.get().is_none()
}

pub(super) fn pay(work: u64) -> bool {
    REMAINING_WORK.set(REMAINING_WORK.get().and_then(|remaining| remaining.checked_sub(work)));
    !is_exhausted()
}

fn pay_for_pattern(work: u64) -> bool {
    let covered = work.min(REMAINING_PATTERN_WORK.get());
    REMAINING_PATTERN_WORK.set(REMAINING_PATTERN_WORK.get() - covered);
    pay(work - covered)
}

fn stack_position() -> usize {
    let local = 0_u8;
    std::ptr::from_ref(std::hint::black_box(&local)).addr()
}

/// The keyword that pays for one subschema.
pub(super) struct Guard {
    graph: Arc<Graph>,
    id: NodeId,
    /// The work that does not depend on the value.
    fixed_work: u64,
}

impl Guard {
    pub(super) fn new(graph: Arc<Graph>, id: NodeId) -> Guard {
        let node = &graph[id];
        let mut entries = node.weight as u64;
        // The validator finds a string in an `enum` of strings by its hash.
        if let Some(values) = &node.assertions.values
            && values.values().all(|value| Types::of(value).overlaps(Types::STRING | Types::NULL))
        {
            entries -= values.len() as u64;
        }
        let division = if node.assertions.multiple_of.is_some() { 64 } else { 0 };
        Guard { graph, id, fixed_work: WORK_PER_SUBSCHEMA + WORK_PER_ENTRY * entries + division }
    }
}

impl<'i> Keyword<'i> for Guard {
    fn validate(&self, value: &'i Value) -> Result<(), ValidationError<'i>> {
        if self.is_valid(value) { Ok(()) } else { Err(ValidationError::custom("the budget is spent")) }
    }

    fn is_valid(&self, value: &'i Value) -> bool {
        let admitted = stack_position().abs_diff(STACK_START.get()) <= MAX_STACK_BYTES
            && pay(self.fixed_work)
            && pay_for_value(&self.graph[self.id], value);
        if !admitted {
            REMAINING_WORK.set(None);
        }
        admitted
    }
}

fn pay_for_value(node: &Node, value: &Value) -> bool {
    match value {
        Value::String(text) => {
            pay(text.len() as u64 / 16)
                && node.assertions.pattern.iter().all(|pattern| pay_for_match(pattern, text))
        }
        Value::Array(_) if node.assertions.unique_items => {
            pay(4 * WORK_PER_ENTRY * value_weight(value) as u64)
        }
        Value::Array(elements) => pay(WORK_PER_ENTRY * elements.len() as u64),
        Value::Object(properties) => properties.keys().all(|name| {
            pay(WORK_PER_ENTRY + name.len() as u64 / 16)
                && node.pattern_properties.iter().all(|(pattern, _)| pay_for_match(pattern, name))
        }),
        _ => true,
    }
}

fn pay_for_match(pattern: &Pattern, text: &str) -> bool {
    if !pattern.is_usable() {
        pay(1)
    } else if pattern.backtracks {
        // Only a trial shows the price. The validator then repeats the match.
        pattern.matches(text, pay_for_pattern).is_some()
    } else {
        pay_for_pattern(pattern.linear_work(text))
    }
}
