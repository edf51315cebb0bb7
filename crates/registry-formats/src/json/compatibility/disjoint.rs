//! Whether a subschema accepts no value of the writer. That finds the one branch of a union that a value can match.

use super::identity::Identities;
use super::listed::ListedValue;
use super::members::{OtherProperties, WriterProperties};
use super::subschema::{Budget, Subschema};
use super::writer::Writer;
use crate::json::graph::Types;
use crate::json::number::End;
use serde_json::Value;
use std::collections::BTreeMap;

/// How many subschemas and properties deep a difference is looked for.
const MAX_SEARCH_DEPTH: usize = 8;

/// The required properties of the writer's objects that have a list of values. They rule out most branches of a large
/// union with one look-up each.
pub(super) struct Tags<'a>(Vec<(&'a str, &'a BTreeMap<String, Value>)>);

impl<'a> Tags<'a> {
    pub(super) fn of(writer: &Writer<'a>, budget: &Budget) -> Tags<'a> {
        let parts = writer
            .parts
            .iter()
            .filter(|part| writer.types == Types::OBJECT && budget.pay(part.node().weight));
        let properties =
            parts.flat_map(|part| part.node().properties.iter().map(|(name, id)| (name, part.at(*id))));
        let tags = properties
            .filter_map(|(name, schema)| Some((&**name, schema.node().assertions.values.as_ref()?)));
        Tags(tags.filter(|(name, _)| budget.pay(writer.size()) && writer.requires(name)).collect())
    }

    /// Whether `schema` lists only other values for one of the tags.
    pub(super) fn exclude(&self, schema: Subschema<'a>, budget: &Budget) -> bool {
        self.0.iter().take_while(|(name, _)| budget.pay(1 + name.len() / 64)).any(|(name, written)| {
            let property = schema.node().properties.get(*name).map(|id| schema.at(*id).node());
            property.and_then(|property| property.assertions.values.as_ref()).is_some_and(|accepted| {
                accepted.keys().all(|key| budget.pay(1 + key.len() / 64) && !written.contains_key(key))
            })
        })
    }
}

/// A search for the reason why no value is in both.
#[derive(Clone, Copy)]
pub(super) struct Separation<'c, 'a> {
    identities: &'c Identities<'a>,
    budget: &'c Budget,
    depth: usize,
    /// How many more properties the search may enter.
    levels: usize,
}

impl<'c, 'a> Separation<'c, 'a> {
    pub(super) fn new(identities: &'c Identities<'a>, budget: &'c Budget) -> Self {
        Separation { identities, budget, depth: 0, levels: 2 }
    }

    /// False if some value may be in both.
    pub(super) fn holds(self, schema: Subschema<'a>, writer: &Writer<'a>) -> bool {
        let node = schema.node();
        let common = node.possible_types & writer.types;
        if !self.budget.pay(1 + writer.parts.len()) || common.is_empty() {
            return common.is_empty();
        }
        if let Some(separate) = self.by_values(schema, writer) {
            return separate;
        }
        if self.depth == MAX_SEARCH_DEPTH {
            return false;
        }
        let inner = Separation { depth: self.depth + 1, ..self };
        let is_same = |left, right: &Subschema<'a>| self.identities.are_same(left, *right, self.budget);
        common.split().all(|(_, types)| inner.within_type(schema, writer, types))
            || schema.all_of().any(|part| inner.holds(part, writer))
            || schema.unions().any(|union| schema.branches(union).all(|branch| inner.holds(branch, writer)))
            || writer.excluded.iter().any(|excluded| is_same(schema, excluded))
            || node.not.is_some_and(|id| writer.parts.iter().any(|part| is_same(schema.at(id), part)))
            || (writer.choices.len() == 1
                && writer.cases(0, self.budget).all(|case| inner.holds(schema, &case)))
    }

    /// The answer if one side lists its values.
    fn by_values(self, schema: Subschema<'a>, writer: &Writer<'a>) -> Option<bool> {
        let lists = schema.node().assertions.values.iter().chain(writer.values());
        let mut values =
            lists.min_by_key(|values| values.len())?.iter().map(|(key, value)| ListedValue { key, value });
        let is_in_both = |value: ListedValue<'_>| {
            value.matches(schema, self.budget) != Some(false) && value.may_be_written_by(writer, self.budget)
        };
        Some(!values.any(is_in_both))
    }

    fn within_type(self, schema: Subschema<'a>, writer: &Writer<'a>, types: Types) -> bool {
        let own = &schema.node().assertions;
        match types {
            Types::STRING => writer.count(|assertions| assertions.length).intersection(own.length).is_empty(),
            Types::ARRAY => {
                writer.count(|assertions| assertions.item_count).intersection(own.item_count).is_empty()
            }
            Types::OBJECT => self.levels > 0 && self.by_property(schema, writer),
            Types::NULL | Types::BOOLEAN => false,
            _ => [(End::Lower, End::Upper), (End::Upper, End::Lower)].into_iter().any(|(end, opposite)| {
                let bounds = writer.bound(end).zip(own.bound(opposite));
                bounds.is_some_and(|(bound, limit)| bound.implies(&limit.complement(), end))
            }),
        }
    }

    /// Whether one side requires a property for which no value suits both.
    fn by_property(self, schema: Subschema<'a>, writer: &Writer<'a>) -> bool {
        let node = schema.node();
        let properties = WriterProperties::new(writer, self.budget);
        let others = node.additional_properties.and_then(|_| OtherProperties::of(schema, Vec::new));
        let names = node.assertions.required.iter().map(String::as_str).chain(writer.required());
        names.take_while(|name| self.budget.pay(4 + name.len() / 64)).any(|name| {
            let other = others.as_ref().filter(|other| other.applies_to(name, self.budget) == Some(true));
            let own = other
                .map(|other| other.schema)
                .or_else(|| node.properties.get(name).map(|id| schema.at(*id)));
            let property = Writer::of(properties.schemas_for(name), self.budget);
            let inner = Separation { levels: self.levels - 1, ..self };
            property.types.is_empty() || own.is_some_and(|own| inner.holds(own, &property))
        })
    }

    /// Whether the writer cannot write the constant that an object of `schema` has in some property.
    pub(super) fn by_tag(self, schema: Subschema<'a>, writer: &Writer<'a>) -> bool {
        let properties = WriterProperties::new(writer, self.budget);
        self.budget.pay(schema.node().weight)
            && schema.node().properties.iter().any(|(name, id)| {
                let tag = schema.at(*id);
                tag.node().assertions.values.is_some()
                    && writer.declares(name)
                    && self.holds(tag, &Writer::of(properties.schemas_for(name), self.budget))
            })
    }
}
