//! Whether a subschema accepts a value of an `enum`.
//!
//! A registration cannot wait for a validator to be built. So scalars are decided here, and the answer for an array or
//! an object with rules for its members is unknown.

use super::subschema::{Budget, Subschema};
use super::writer::Writer;
use crate::json::graph::{Node, Types, Union};
use crate::json::number::{End, is_multiple};
use serde_json::Value;
use std::collections::BTreeMap;

/// A value with its [key](crate::json::graph::value_key).
#[derive(Clone, Copy)]
pub(super) struct ListedValue<'v> {
    pub(super) key: &'v str,
    pub(super) value: &'v Value,
}

impl ListedValue<'_> {
    /// False if the writer certainly cannot write it.
    pub(super) fn may_be_written_by(self, writer: &Writer<'_>, budget: &Budget) -> bool {
        writer.types.overlaps(Types::of(self.value))
            && writer.parts.iter().all(|part| self.matches(*part, budget) != Some(false))
            && writer.excluded.iter().all(|excluded| self.matches(*excluded, budget) != Some(true))
    }

    /// None if that is unknown.
    pub(super) fn matches(self, schema: Subschema<'_>, budget: &Budget) -> Option<bool> {
        let node = schema.node();
        if !budget.pay(1 + self.key.len() / 64) {
            return None;
        }
        let is_unlisted = |values: &BTreeMap<String, Value>| !values.contains_key(self.key);
        if !node.possible_types.overlaps(Types::of(self.value))
            || node.assertions.values.as_ref().is_some_and(is_unlisted)
        {
            return Some(false);
        }
        let mut result = self.matches_assertions(node, budget);
        for part in schema.all_of() {
            result = both(result, self.matches(part, budget));
        }
        for union in schema.unions() {
            result = both(result, self.matches_union(schema, union, budget));
        }
        if let Some(id) = node.not {
            result = both(result, self.matches(schema.at(id), budget).map(|matches| !matches));
        }
        if let Some(condition) = node.condition {
            let test = self.matches(schema.at(condition.test), budget);
            let applied = test.map(|test| if test { condition.then } else { condition.otherwise });
            result = both(result, applied.and_then(|id| self.matches(schema.at(id), budget)));
        }
        result
    }

    fn matches_union(self, schema: Subschema<'_>, union: Union, budget: &Budget) -> Option<bool> {
        let mut matching = 0;
        let mut is_known = true;
        for branch in schema.branches(union) {
            match self.matches(branch, budget) {
                Some(true) if union == Union::AnyOf => return Some(true),
                Some(matches) => matching += usize::from(matches),
                None => is_known = false,
            }
        }
        is_known.then_some(matching == 1)
    }

    fn matches_assertions(self, node: &Node, budget: &Budget) -> Option<bool> {
        let assertions = &node.assertions;
        let has_no_members = || node.single_subschemas().next().is_none();
        match self.value {
            Value::Null | Value::Bool(_) => Some(true),
            Value::Number(number) => {
                let admits = |end| assertions.bound(end).is_none_or(|bound| bound.admits(number, end));
                let divides = assertions
                    .multiple_of
                    .iter()
                    .all(|divisor| budget.pay(8) && is_multiple(number, divisor));
                Some(admits(End::Lower) && admits(End::Upper) && divides)
            }
            Value::String(text) => {
                let pattern =
                    assertions.pattern.as_ref().map_or(Some(true), |pattern| budget.matches(pattern, text));
                both(Some(assertions.length.admits(text.chars().count())), pattern)
            }
            Value::Array(elements) => {
                let is_known = has_no_members() && node.prefix_items.is_empty() && !assertions.unique_items;
                both(Some(assertions.item_count.admits(elements.len())), is_known.then_some(true))
            }
            Value::Object(properties) => {
                let is_known = has_no_members()
                    && node.properties.is_empty()
                    && node.pattern_properties.is_empty()
                    && node.dependencies.is_empty()
                    && assertions.required.is_empty();
                both(Some(assertions.property_count.admits(properties.len())), is_known.then_some(true))
            }
        }
    }
}

/// "And" for results that may be unknown.
fn both(left: Option<bool>, right: Option<bool>) -> Option<bool> {
    if left == Some(false) || right == Some(false) { Some(false) } else { left.and(right) }
}
