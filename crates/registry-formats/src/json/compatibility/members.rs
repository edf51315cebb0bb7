//! The subschemas that apply to a property or an element.

use super::listed::ListedValue;
use super::subschema::{Budget, Subschema};
use super::writer::Writer;
use crate::json::graph::{Count, NOTHING, Types};
use crate::json::pattern::Pattern;
use serde_json::Value;
use std::collections::BTreeSet;

/// The most combinations of patterns that are compared for the properties without a declared name.
const MAX_ALTERNATIVES: usize = 256;

/// `additionalProperties` or `unevaluatedProperties`: `schema` applies to the properties that none of `owners` has a
/// name or a pattern for.
pub(super) struct OtherProperties<'a> {
    pub(super) keyword: &'static str,
    pub(super) owners: Vec<Subschema<'a>>,
    pub(super) schema: Subschema<'a>,
}

impl<'a> OtherProperties<'a> {
    /// The rule of a subschema. `in_place` gives it and the subschemas that evaluate properties for it.
    pub(super) fn of(schema: Subschema<'a>, in_place: impl FnOnce() -> Vec<Subschema<'a>>) -> Option<Self> {
        if let Some(id) = schema.node().additional_properties {
            return Some(Self {
                keyword: "additionalProperties",
                owners: vec![schema],
                schema: schema.at(id),
            });
        }
        let id = schema.node().unevaluated_properties?;
        let owners = in_place();
        let evaluates_all = |owner: &Subschema<'a>| {
            *owner != schema
                && owner.node().additional_properties.or(owner.node().unevaluated_properties).is_some()
        };
        (!owners.iter().any(evaluates_all)).then(|| Self {
            keyword: "unevaluatedProperties",
            owners,
            schema: schema.at(id),
        })
    }

    pub(super) fn patterns(&self) -> impl Iterator<Item = (&'a Pattern, Subschema<'a>)> {
        self.owners.iter().flat_map(|owner| patterns_of(*owner))
    }

    /// None if that is unknown.
    pub(super) fn applies_to(&self, name: &str, budget: &Budget) -> Option<bool> {
        budget.pay(self.owners.len() * (1 + name.len() / 64)).then_some(())?;
        if self.owners.iter().any(|owner| owner.node().properties.contains_key(name)) {
            return Some(false);
        }
        let mut applies = Some(true);
        for (pattern, _) in self.patterns() {
            match budget.matches(pattern, name) {
                Some(true) => return Some(false),
                Some(false) => {}
                None => applies = None,
            }
        }
        applies
    }
}

pub(super) fn patterns_of(schema: Subschema<'_>) -> impl Iterator<Item = (&Pattern, Subschema<'_>)> {
    schema.node().pattern_properties.iter().map(move |(pattern, id)| (&**pattern, schema.at(*id)))
}

/// The properties that the writer can write.
pub(super) struct WriterProperties<'w, 'a> {
    writer: &'w Writer<'a>,
    others: Vec<OtherProperties<'a>>,
    budget: &'w Budget,
}

impl<'w, 'a> WriterProperties<'w, 'a> {
    pub(super) fn new(writer: &'w Writer<'a>, budget: &'w Budget) -> Self {
        budget.pay(writer.parts.len());
        let of =
            |part: &Subschema<'a>| OtherProperties::of(*part, || possible_evaluators(*part, writer, budget));
        WriterProperties { writer, others: writer.parts.iter().filter_map(of).collect(), budget }
    }

    /// The names that some subschema of the writer declares.
    pub(super) fn names(&self) -> BTreeSet<&'a str> {
        let owners = self.writer.parts.iter().chain(self.others.iter().flat_map(|other| &other.owners));
        let owners = owners.take_while(|owner| self.budget.pay(owner.node().weight));
        owners.flat_map(|owner| owner.node().properties.keys()).map(String::as_str).collect()
    }

    /// Subschemas that the property with this name matches.
    pub(super) fn schemas_for(&self, name: &str) -> Vec<Subschema<'a>> {
        let budget = self.budget;
        let mut schemas = Vec::new();
        for part in self.writer.parts.iter().take_while(|_| budget.pay(1 + name.len() / 64)) {
            schemas.extend(part.node().properties.get(name).map(|id| part.at(*id)));
            let matching =
                patterns_of(*part).filter(|(pattern, _)| budget.matches(pattern, name) == Some(true));
            schemas.extend(matching.map(|(_, schema)| schema));
            if part
                .node()
                .property_names
                .is_some_and(|id| name_matches(name, part.at(id), budget) == Some(false))
            {
                schemas.push(part.at(NOTHING));
            }
        }
        let others = self.others.iter().filter(|other| other.applies_to(name, budget) == Some(true));
        schemas.extend(others.map(|other| other.schema));
        schemas
    }

    pub(super) fn forbids(&self, name: &str) -> bool {
        allow_nothing(&self.schemas_for(name))
    }

    /// Lists of subschemas for a property that is not among [`Self::names`]; it matches all of one list. Its name
    /// matches `matching`, and no pattern for which `is_ruled_out` holds.
    pub(super) fn alternatives(
        &self,
        matching: Option<&Pattern>,
        is_ruled_out: impl Fn(&Pattern) -> bool,
    ) -> Vec<Vec<Subschema<'a>>> {
        let pay = |pattern: &Pattern| self.budget.pay(1 + pattern.text.len() / 64);
        let patterns = self.writer.parts.iter().flat_map(|part| patterns_of(*part));
        let certain = patterns
            .take_while(|(pattern, _)| pay(pattern))
            .filter(|(pattern, _)| Some(*pattern) == matching);
        let mut alternatives = vec![certain.map(|(_, schema)| schema).collect::<Vec<_>>()];
        for other in self.others.iter().take_while(|other| self.budget.pay(other.owners.len())) {
            let possible = other.patterns().filter(|(pattern, _)| pay(pattern) && !is_ruled_out(pattern));
            let options: Vec<_> = possible.map(|(_, schema)| schema).chain([other.schema]).collect();
            let count = alternatives.len() * options.len();
            if count <= MAX_ALTERNATIVES && self.budget.pay(count * (1 + alternatives[0].len())) {
                let extend = |list: &Vec<_>| {
                    options.iter().map(|option| [list, &[*option][..]].concat()).collect::<Vec<_>>()
                };
                alternatives = alternatives.iter().flat_map(extend).collect();
            }
        }
        alternatives
    }

    /// All names that the writer can write, if it can list them.
    pub(super) fn closed_names(&self) -> Option<Vec<&'a str>> {
        let is_closed = self.alternatives(None, |_| false).iter().all(|schemas| allow_nothing(schemas));
        is_closed.then(|| self.names().into_iter().filter(|name| !self.forbids(name)).collect())
    }
}

pub(super) fn allow_nothing(schemas: &[Subschema<'_>]) -> bool {
    schemas.iter().fold(Types::ALL, |types, schema| types & schema.node().possible_types).is_empty()
}

/// Whether a name matches a subschema of `propertyNames`. None if that is unknown.
pub(super) fn name_matches(name: &str, schema: Subschema<'_>, budget: &Budget) -> Option<bool> {
    let value = Value::from(name);
    ListedValue { key: &value.to_string(), value: &value }.matches(schema, budget)
}

/// A part of the writer, and all subschemas that may evaluate a property or an element for it.
fn possible_evaluators<'a>(part: Subschema<'a>, writer: &Writer<'a>, budget: &Budget) -> Vec<Subschema<'a>> {
    let mut evaluators = BTreeSet::new();
    let mut pending = vec![part];
    while let Some(schema) = pending.pop() {
        let has_failed = || schema != part && writer.excluded.contains(&schema);
        if budget.pay(1 + writer.excluded.len() / 64) && !has_failed() && evaluators.insert(schema) {
            let children = schema.node().in_place().filter(|((keyword, _), _)| *keyword != "not");
            pending.extend(children.map(|(_, id)| schema.at(id)));
        }
    }
    evaluators.into_iter().collect()
}

/// `items` or `unevaluatedItems`: `schema` applies to the elements from `start`.
pub(super) struct OtherItems<'a> {
    pub(super) keyword: &'static str,
    pub(super) start: usize,
    pub(super) schema: Subschema<'a>,
}

impl<'a> OtherItems<'a> {
    /// The rule of a subschema. `in_place` gives it and the subschemas that evaluate elements for it, or none if their
    /// positions are unknown.
    pub(super) fn of(
        schema: Subschema<'a>,
        in_place: impl FnOnce() -> Option<Vec<Subschema<'a>>>,
    ) -> Option<Self> {
        if let Some(id) = schema.node().items {
            return Some(Self {
                keyword: "items",
                start: schema.node().prefix_items.len(),
                schema: schema.at(id),
            });
        }
        let id = schema.node().unevaluated_items?;
        let owners = in_place()?;
        let evaluates_all = |owner: &Subschema<'a>| {
            *owner != schema && owner.node().items.or(owner.node().unevaluated_items).is_some()
        };
        let start = owners.iter().map(|owner| owner.node().prefix_items.len()).max().unwrap_or_default();
        (!owners.iter().any(evaluates_all)).then(|| Self {
            keyword: "unevaluatedItems",
            start,
            schema: schema.at(id),
        })
    }
}

/// The elements that the writer can write.
pub(super) struct WriterItems<'w, 'a> {
    writer: &'w Writer<'a>,
    others: Vec<OtherItems<'a>>,
}

impl<'w, 'a> WriterItems<'w, 'a> {
    pub(super) fn new(writer: &'w Writer<'a>, budget: &Budget) -> Self {
        let evaluators = |part| {
            Some(possible_evaluators(part, writer, budget))
                .filter(|owners| owners.iter().all(|owner| owner.node().contains.is_none()))
        };
        let others = writer.parts.iter().filter_map(|part| OtherItems::of(*part, || evaluators(*part)));
        WriterItems { writer, others: others.collect() }
    }

    /// The position from which all elements have the same subschemas.
    pub(super) fn tuple_length(&self) -> usize {
        let prefixes = self.writer.parts.iter().map(|part| part.node().prefix_items.len());
        prefixes.chain(self.others.iter().map(|other| other.start)).max().unwrap_or_default()
    }

    /// Subschemas that the element at this position matches.
    pub(super) fn schemas_for(&self, index: usize) -> Vec<Subschema<'a>> {
        let prefixes =
            self.writer.parts.iter().filter_map(|part| Some(part.at(*part.node().prefix_items.get(index)?)));
        prefixes
            .chain(self.others.iter().filter(|other| other.start <= index).map(|other| other.schema))
            .collect()
    }

    pub(super) fn count(&self) -> Count {
        let closed = self.others.iter().filter(|other| allow_nothing(&[other.schema]));
        let max = closed.map(|other| other.start as u64).min().unwrap_or(u64::MAX);
        self.writer.count(|assertions| assertions.item_count).intersection(Count { min: 0, max })
    }
}
