//! A schema without references and drafts: subschemas that name each other by number, with the meaning of 2020-12.

use super::number::{self, Bound, End};
use super::pattern::Pattern;
use serde_json::{Number, Value};
use std::collections::{BTreeMap, BTreeSet};
use std::ops::{BitAnd, BitOr, Index, Sub};
use std::sync::Arc;

/// The position of a subschema in its graph.
pub(super) type NodeId = usize;
/// The schema `true`, and every schema that has only annotations.
pub(super) const ANYTHING: NodeId = 0;
/// The schema `false`.
pub(super) const NOTHING: NodeId = 1;

#[derive(Debug)]
pub(super) struct Graph {
    pub(super) nodes: Vec<Node>,
    pub(super) root: NodeId,
    /// The sum of the sizes of its distinct patterns.
    pub(super) pattern_states: u64,
}

impl Index<NodeId> for Graph {
    type Output = Node;

    fn index(&self, id: NodeId) -> &Node {
        &self.nodes[id]
    }
}

impl Graph {
    /// The sum of the weights of its subschemas.
    pub(super) fn weight(&self) -> usize {
        self.nodes.iter().map(|node| node.weight).sum()
    }

    pub(super) fn memory(&self) -> usize {
        graph_bytes(self.nodes.len(), self.weight(), self.pattern_states)
    }
}

/// An estimate of the memory of a graph with these measures.
pub(super) fn graph_bytes(nodes: usize, weight: usize, pattern_states: u64) -> usize {
    nodes * size_of::<Node>() + weight * 192 + pattern_states as usize * 128
}

/// A subschema.
#[derive(Debug, Default)]
pub(super) struct Node {
    pub(super) assertions: Assertions,
    pub(super) prefix_items: Vec<NodeId>,
    /// For the elements after `prefix_items`.
    pub(super) items: Option<NodeId>,
    pub(super) unevaluated_items: Option<NodeId>,
    pub(super) contains: Option<NodeId>,
    pub(super) properties: BTreeMap<String, NodeId>,
    /// The required properties that have a `default`.
    pub(super) defaulted: BTreeSet<String>,
    pub(super) pattern_properties: Vec<(Arc<Pattern>, NodeId)>,
    pub(super) additional_properties: Option<NodeId>,
    pub(super) unevaluated_properties: Option<NodeId>,
    pub(super) property_names: Option<NodeId>,
    /// What an object with a property must also match. A list of names is a subschema with `required`.
    pub(super) dependencies: Vec<(String, NodeId)>,
    /// Includes the target of a `$ref` that has other keywords next to it.
    pub(super) all_of: Vec<NodeId>,
    pub(super) any_of: Vec<NodeId>,
    pub(super) one_of: Vec<NodeId>,
    pub(super) not: Option<NodeId>,
    pub(super) condition: Option<Condition>,
    /// The types that remain after `enum`, `allOf`, `anyOf` and `oneOf`.
    pub(super) possible_types: Types,
    /// The number of its subschemas, names and values, in which 64 bytes of text count as one.
    pub(super) weight: usize,
}

/// `if`, `then` and `else`.
#[derive(Clone, Copy, Debug)]
pub(super) struct Condition {
    pub(super) test: NodeId,
    pub(super) then: NodeId,
    pub(super) otherwise: NodeId,
}

/// The keywords that contain no subschema.
#[derive(Debug, Default, PartialEq)]
pub(super) struct Assertions {
    pub(super) types: Types,
    /// `enum` and `const`, by their [`value_key`].
    pub(super) values: Option<BTreeMap<String, Value>>,
    pub(super) minimum: Option<Bound>,
    pub(super) maximum: Option<Bound>,
    pub(super) multiple_of: Option<Number>,
    pub(super) length: Count,
    pub(super) pattern: Option<Arc<Pattern>>,
    pub(super) item_count: Count,
    pub(super) unique_items: bool,
    /// How many elements must match `contains`.
    pub(super) contains_count: Count,
    pub(super) property_count: Count,
    pub(super) required: BTreeSet<String>,
}

impl Assertions {
    pub(super) fn bound(&self, end: End) -> Option<&Bound> {
        match end {
            End::Lower => self.minimum.as_ref(),
            End::Upper => self.maximum.as_ref(),
        }
    }
}

/// A keyword, and the name or the pattern under which a subschema stands in it.
pub(super) type Edge<'a> = (&'static str, &'a str);

impl Node {
    /// The subschemas that apply to the same value.
    pub(super) fn in_place(&self) -> impl Iterator<Item = (Edge<'_>, NodeId)> {
        let lists = [("allOf", &self.all_of), ("anyOf", &self.any_of), ("oneOf", &self.one_of)];
        let condition = self.condition.into_iter().flat_map(|condition| {
            [("if", condition.test), ("then", condition.then), ("else", condition.otherwise)]
        });
        lists
            .into_iter()
            .flat_map(|(keyword, ids)| ids.iter().map(move |id| (keyword, *id)))
            .chain(self.not.map(|id| ("not", id)))
            .chain(condition)
            .map(|(keyword, id)| ((keyword, ""), id))
            .chain(self.dependencies.iter().map(|(name, id)| (("dependentSchemas", name.as_str()), *id)))
    }

    /// The keywords with one subschema for elements, properties or names.
    pub(super) fn single_subschemas(&self) -> impl Iterator<Item = (&'static str, NodeId)> {
        let keywords = [
            ("items", self.items),
            ("unevaluatedItems", self.unevaluated_items),
            ("contains", self.contains),
            ("additionalProperties", self.additional_properties),
            ("unevaluatedProperties", self.unevaluated_properties),
            ("propertyNames", self.property_names),
        ];
        keywords.into_iter().filter_map(|(keyword, id)| Some((keyword, id?)))
    }

    /// All its subschemas.
    pub(super) fn children(&self) -> impl Iterator<Item = (Edge<'_>, NodeId)> {
        let patterns = self.pattern_properties.iter();
        self.in_place()
            .chain(self.single_subschemas().map(|(keyword, id)| ((keyword, ""), id)))
            .chain(self.prefix_items.iter().map(|id| (("prefixItems", ""), *id)))
            .chain(self.properties.iter().map(|(name, id)| (("properties", name.as_str()), *id)))
            .chain(patterns.map(|(pattern, id)| (("patternProperties", pattern.text.as_str()), *id)))
    }

    pub(super) fn branches(&self, union: Union) -> &[NodeId] {
        match union {
            Union::AnyOf => &self.any_of,
            Union::OneOf => &self.one_of,
        }
    }

    /// The value for [`Node::weight`].
    pub(super) fn weigh(&self) -> usize {
        let assertions = &self.assertions;
        let names = self.children().map(|((_, name), _)| name);
        let names = names.chain(assertions.required.iter().map(String::as_str));
        let names = names.chain(assertions.pattern.iter().map(|pattern| pattern.text.as_str()));
        let values = assertions.values.iter().flat_map(BTreeMap::values).map(value_weight);
        1 + names.map(|name| 1 + name.len() / 64).chain(values).sum::<usize>()
    }
}

/// A keyword with alternatives.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(super) enum Union {
    AnyOf,
    OneOf,
}

impl Union {
    pub(super) const ALL: [Union; 2] = [Union::AnyOf, Union::OneOf];

    pub(super) fn keyword(self) -> &'static str {
        match self {
            Union::AnyOf => "anyOf",
            Union::OneOf => "oneOf",
        }
    }
}

/// How many characters, elements or properties a value may have.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) struct Count {
    pub(super) min: u64,
    pub(super) max: u64,
}

impl Default for Count {
    fn default() -> Count {
        Count { min: 0, max: u64::MAX }
    }
}

impl Count {
    pub(super) fn intersection(self, other: Count) -> Count {
        Count { min: self.min.max(other.min), max: self.max.min(other.max) }
    }

    pub(super) fn is_empty(self) -> bool {
        self.min > self.max
    }

    pub(super) fn admits(self, count: usize) -> bool {
        (self.min..=self.max).contains(&(count as u64))
    }
}

/// A set of JSON types. The default has all.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(super) struct Types(u8);

impl Default for Types {
    fn default() -> Types {
        Types::ALL
    }
}

impl Types {
    pub(super) const NONE: Types = Types(0);
    pub(super) const NULL: Types = Types(1);
    pub(super) const BOOLEAN: Types = Types(2);
    pub(super) const INTEGER: Types = Types(4);
    /// The numbers that are no integers.
    pub(super) const FRACTION: Types = Types(8);
    pub(super) const NUMBER: Types = Types(4 | 8);
    pub(super) const STRING: Types = Types(16);
    pub(super) const ARRAY: Types = Types(32);
    pub(super) const OBJECT: Types = Types(64);
    pub(super) const ALL: Types = Types(127);
    const NAMES: [(&str, Types); 6] = [
        ("object", Types::OBJECT),
        ("array", Types::ARRAY),
        ("string", Types::STRING),
        ("number", Types::NUMBER),
        ("boolean", Types::BOOLEAN),
        ("null", Types::NULL),
    ];

    pub(super) fn from_name(name: &str) -> Option<Types> {
        let mut names = Types::NAMES.into_iter().chain([("integer", Types::INTEGER)]);
        names.find(|(known, _)| *known == name).map(|(_, types)| types)
    }

    pub(super) fn of(value: &Value) -> Types {
        match value {
            Value::Null => Types::NULL,
            Value::Bool(_) => Types::BOOLEAN,
            Value::Number(number) if number::is_integer(number) => Types::INTEGER,
            Value::Number(_) => Types::FRACTION,
            Value::String(_) => Types::STRING,
            Value::Array(_) => Types::ARRAY,
            Value::Object(_) => Types::OBJECT,
        }
    }

    pub(super) fn is_empty(self) -> bool {
        self == Types::NONE
    }

    pub(super) fn overlaps(self, other: Types) -> bool {
        !(self & other).is_empty()
    }

    /// Each of its types with its name. Integers and other numbers stay together.
    pub(super) fn split(self) -> impl Iterator<Item = (&'static str, Types)> {
        Types::NAMES.into_iter().filter_map(move |(name, types)| match self & types {
            Types::NONE => None,
            Types::INTEGER => Some(("integer", Types::INTEGER)),
            common => Some((name, common)),
        })
    }

    /// Such as `string or null`.
    pub(super) fn describe(self) -> String {
        self.split().map(|(name, _)| name).collect::<Vec<_>>().join(" or ")
    }
}

impl BitAnd for Types {
    type Output = Types;

    fn bitand(self, other: Types) -> Types {
        Types(self.0 & other.0)
    }
}

impl BitOr for Types {
    type Output = Types;

    fn bitor(self, other: Types) -> Types {
        Types(self.0 | other.0)
    }
}

impl Sub for Types {
    type Output = Types;

    fn sub(self, other: Types) -> Types {
        Types(self.0 & !other.0)
    }
}

/// JSON text that is the same for the values that JSON Schema calls equal.
pub(super) fn value_key(value: &Value) -> String {
    fn normalize(value: &mut Value) {
        match value {
            Value::Number(number) => *number = number::canonical(number),
            Value::Array(elements) => elements.iter_mut().for_each(normalize),
            Value::Object(properties) => {
                properties.sort_keys();
                properties.values_mut().for_each(normalize);
            }
            _ => {}
        }
    }
    let mut value = value.clone();
    normalize(&mut value);
    value.to_string()
}

/// The number of the values in a value, in which 64 bytes of text count as one.
pub(super) fn value_weight(value: &Value) -> usize {
    1 + match value {
        Value::String(text) => text.len() / 64,
        Value::Array(elements) => elements.iter().map(value_weight).sum(),
        Value::Object(properties) => {
            properties.iter().map(|(name, value)| 1 + name.len() / 64 + value_weight(value)).sum()
        }
        _ => 0,
    }
}
