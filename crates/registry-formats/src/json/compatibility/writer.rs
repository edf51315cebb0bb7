//! What is known of a value that the writer can write.

use super::subschema::{Budget, Subschema};
use crate::json::graph::{ANYTHING, Assertions, Count, Types, Union};
use crate::json::number::{Bound, End};
use serde_json::Value;
use std::collections::{BTreeMap, BTreeSet};

/// A union of the writer.
pub(super) type Choice<'a> = (Subschema<'a>, Union);

/// Facts that all hold for the value.
#[derive(Clone, Default, PartialEq, Eq, PartialOrd, Ord)]
pub(super) struct Writer<'a> {
    /// It has one of these types.
    pub(super) types: Types,
    /// It matches these subschemas, which include the parts of their `allOf`.
    pub(super) parts: BTreeSet<Subschema<'a>>,
    /// It does not match these.
    pub(super) excluded: Vec<Subschema<'a>>,
    /// The unions of `parts` whose branch is not known.
    pub(super) choices: Vec<Choice<'a>>,
    /// It has these properties, whether or not they are required.
    pub(super) present: Vec<&'a str>,
    /// The number of branches of the union that was decided last.
    pub(super) last_choice_branches: usize,
}

impl<'a> Writer<'a> {
    pub(super) fn of(schemas: impl IntoIterator<Item = Subschema<'a>>, budget: &Budget) -> Writer<'a> {
        Writer::default().and(schemas, budget)
    }

    /// The values that also match `schemas`.
    pub(super) fn and(
        &self,
        schemas: impl IntoIterator<Item = Subschema<'a>>,
        budget: &Budget,
    ) -> Writer<'a> {
        budget.pay(self.size());
        let mut writer = self.clone();
        let mut pending: Vec<_> = schemas.into_iter().collect();
        while let Some(schema) = pending.pop() {
            if budget.pay(1) && schema.id != ANYTHING && writer.parts.insert(schema) {
                writer.types = writer.types & schema.node().possible_types;
                writer.excluded.extend(schema.node().not.map(|id| schema.at(id)));
                writer.choices.extend(schema.unions().map(|union| (schema, union)));
                pending.extend(schema.all_of());
            }
        }
        writer
    }

    /// The values that also have one of `types`.
    pub(super) fn of_types(&self, types: Types, budget: &Budget) -> Writer<'a> {
        Writer { types: self.types & types, ..self.and([], budget) }
    }

    /// The values for each branch of the union at `index` of `choices`.
    pub(super) fn cases(&self, index: usize, budget: &Budget) -> impl Iterator<Item = Writer<'a>> {
        let (schema, union) = self.choices[index];
        schema.branches(union).enumerate().take_while(|_| !budget.is_spent()).map(
            move |(position, branch)| {
                let mut case = self.and([branch], budget);
                case.choices.remove(index);
                case.last_choice_branches = schema.branches(union).len();
                if union == Union::OneOf {
                    budget.pay(case.last_choice_branches / 16);
                    let others = schema.branches(union).enumerate().filter(|(other, _)| *other != position);
                    case.excluded.extend(others.map(|(_, other)| other));
                }
                case
            },
        )
    }

    /// The steps of copying it.
    pub(super) fn size(&self) -> usize {
        1 + self.parts.len() + (self.excluded.len() + self.choices.len() + self.present.len()) / 16
    }

    pub(super) fn assertions(&self) -> impl Iterator<Item = &'a Assertions> {
        self.parts.iter().map(|part| &part.node().assertions)
    }

    /// The shortest `enum` that the value is in.
    pub(super) fn values(&self) -> Option<&'a BTreeMap<String, Value>> {
        self.assertions()
            .filter_map(|assertions| assertions.values.as_ref())
            .min_by_key(|values| values.len())
    }

    pub(super) fn count(&self, of: fn(&Assertions) -> Count) -> Count {
        self.assertions().map(of).fold(Count::default(), Count::intersection)
    }

    /// The tightest bound of a number.
    pub(super) fn bound(&self, end: End) -> Option<Bound> {
        let bounds = self.assertions().filter_map(|assertions| assertions.bound(end));
        let bound =
            bounds.reduce(|tightest, bound| if bound.implies(tightest, end) { bound } else { tightest })?;
        Some(if self.types.overlaps(Types::FRACTION) { bound.clone() } else { bound.for_integers(end) })
    }

    /// The properties that an object has, some of them more than once.
    pub(super) fn required(&self) -> impl Iterator<Item = &'a str> {
        let required = self.assertions().flat_map(|assertions| &assertions.required);
        required.map(String::as_str).chain(self.present.iter().copied())
    }

    pub(super) fn requires(&self, name: &str) -> bool {
        self.present.contains(&name) || self.assertions().any(|assertions| assertions.required.contains(name))
    }

    pub(super) fn declares(&self, name: &str) -> bool {
        self.parts.iter().any(|part| part.node().properties.contains_key(name))
    }
}
