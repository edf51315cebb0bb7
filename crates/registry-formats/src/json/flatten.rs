//! Writes the graph as one document of draft 2020-12 for the validator.
//!
//! Each subschema is an entry of `$defs` behind its [guard](super::meter), so the document is shallow. Its root has one
//! property, an *entry*, for each subschema: `{"7": value}` validates the value against subschema 7.

use super::graph::{Assertions, Count, Graph, NOTHING, Node, NodeId, Types, Union};
use super::meter::GUARD_KEYWORD;
use super::number::End;
use serde_json::{Map, Value, json};
use std::collections::BTreeMap;

type Keywords = Map<String, Value>;

/// The crate `jsonschema` compiles a `$ref` that is nested deeper than this from a list.
const NESTED_REFERENCES: usize = 8;

/// A compiled `$ref` owns its target if that was compiled before, so dropping a long chain of them overflows the stack.
/// The entries therefore stand behind [`NESTED_REFERENCES`] references, each before its subschemas. The validator then
/// compiles them in this order, and owns all of them in one list.
pub(super) fn flatten(graph: &Graph) -> Value {
    let mut definitions = Keywords::new();
    let mut entries = Keywords::new();
    for id in parents_first(graph) {
        let node = &graph[id];
        entries.insert(id.to_string(), use_of(graph, id));
        if !is_inline(node) {
            let then = Value::Object(keywords(graph, node));
            definitions
                .insert(id.to_string(), object([("if", json!({ GUARD_KEYWORD: id })), ("then", then)]));
        }
    }
    let mut root = object([("properties", Value::Object(entries))]);
    for level in 0..NESTED_REFERENCES {
        definitions.insert(format!("entries{level}"), root);
        root = json!({ "$ref": format!("#/$defs/entries{level}") });
    }
    root["$defs"] = Value::Object(definitions);
    root
}

/// The subschemas that the root uses. Except in a cycle, each stands before those that it uses.
fn parents_first(graph: &Graph) -> Vec<NodeId> {
    enum Step {
        Enter(NodeId),
        Leave(NodeId),
    }
    let mut order = Vec::new();
    let mut is_visited = vec![false; graph.nodes.len()];
    let mut steps = vec![Step::Enter(graph.root)];
    while let Some(step) = steps.pop() {
        match step {
            Step::Enter(id) if is_visited[id] => {}
            Step::Enter(id) => {
                is_visited[id] = true;
                steps.push(Step::Leave(id));
                steps.extend(graph[id].children().map(|(_, child)| Step::Enter(child)));
            }
            Step::Leave(id) => order.push(id),
        }
    }
    order.reverse();
    order
}

/// The subschema and the keyword, if `schema_path` is the place of the error of a union.
pub(super) fn failed_union(graph: &Graph, schema_path: &str) -> Option<(NodeId, Union)> {
    let rest = schema_path.strip_prefix("/$defs/")?.strip_suffix("/else")?;
    let (id, index) = rest.split_once("/then/allOf/")?;
    let id: NodeId = id.parse().ok()?;
    let node = graph.nodes.get(id)?;
    let mut unions = Union::ALL.into_iter().filter(|union| !node.branches(*union).is_empty());
    Some((id, unions.nth(index.parse().ok()?)?))
}

fn object<const N: usize>(keywords: [(&str, Value); N]) -> Value {
    keywords.into_iter().collect()
}

/// Whether a subschema takes a short, constant time, so that the guard of its parent pays for it.
fn is_inline(node: &Node) -> bool {
    let assertions = &node.assertions;
    node.weight == 1
        && assertions.length == Count::default()
        && assertions.multiple_of.is_none()
        && !assertions.unique_items
}

fn use_of(graph: &Graph, id: NodeId) -> Value {
    let node = &graph[id];
    if id == NOTHING {
        Value::Bool(false)
    } else if !is_inline(node) {
        json!({ "$ref": format!("#/$defs/{id}") })
    } else if node.assertions == Assertions::default() {
        Value::Bool(true)
    } else {
        Value::Object(assertion_keywords(&node.assertions))
    }
}

fn keywords(graph: &Graph, node: &Node) -> Keywords {
    let one = |id: NodeId| use_of(graph, id);
    let list = |ids: &[NodeId]| -> Value { ids.iter().copied().map(one).collect() };
    let mut keywords = assertion_keywords(&node.assertions);
    let mut add = |keyword: &str, value: Value| {
        if !value.as_array().is_some_and(Vec::is_empty) && !value.as_object().is_some_and(Map::is_empty) {
            keywords.insert(keyword.to_owned(), value);
        }
    };
    for (keyword, id) in node.single_subschemas().chain(node.not.map(|id| ("not", id))) {
        add(keyword, one(id));
    }
    add("prefixItems", list(&node.prefix_items));
    add("properties", node.properties.iter().map(|(name, id)| (name.as_str(), one(*id))).collect());
    let patterns = node.pattern_properties.iter().filter(|(pattern, _)| pattern.is_usable());
    add("patternProperties", by_key(graph, patterns.map(|(pattern, id)| (pattern.text.as_str(), *id))));
    add("dependentSchemas", by_key(graph, node.dependencies.iter().map(|(name, id)| (name.as_str(), *id))));
    // The error of a bare union would hold all errors of all branches, each with a copy of its value.
    let unions = Union::ALL.into_iter().filter(|union| !node.branches(*union).is_empty()).map(|union| {
        object([
            ("if", object([(union.keyword(), list(node.branches(union)))])),
            ("else", Value::Bool(false)),
        ])
    });
    let condition = node.condition.map(|condition| {
        object([
            ("if", one(condition.test)),
            ("then", one(condition.then)),
            ("else", one(condition.otherwise)),
        ])
    });
    add("allOf", unions.chain(node.all_of.iter().copied().map(one)).chain(condition).collect());
    if node.contains.is_some() {
        keywords.insert("minContains".to_owned(), node.assertions.contains_count.min.into());
    }
    keywords
}

/// An object of subschemas. Those with the same key all apply.
fn by_key<'a>(graph: &Graph, subschemas: impl Iterator<Item = (&'a str, NodeId)>) -> Value {
    let mut groups: BTreeMap<&str, Vec<Value>> = BTreeMap::new();
    for (key, id) in subschemas {
        groups.entry(key).or_default().push(use_of(graph, id));
    }
    groups.into_iter().map(|(key, group)| (key, object([("allOf", Value::Array(group))]))).collect()
}

fn assertion_keywords(assertions: &Assertions) -> Keywords {
    let mut keywords = Keywords::new();
    let mut add =
        |keyword: &str, value: Option<Value>| keywords.extend(value.map(|value| (keyword.to_owned(), value)));
    let types = assertions.types;
    add("type", (types != Types::ALL).then(|| types.split().map(|(name, _)| name).collect()));
    add("enum", assertions.values.as_ref().map(|values| values.values().cloned().collect()));
    for (end, names) in
        [(End::Lower, ["minimum", "exclusiveMinimum"]), (End::Upper, ["maximum", "exclusiveMaximum"])]
    {
        if let Some(bound) = assertions.bound(end) {
            add(names[usize::from(bound.exclusive)], Some(bound.limit.clone().into()));
        }
    }
    add("multipleOf", assertions.multiple_of.clone().map(Value::Number));
    let pattern = assertions.pattern.as_ref().filter(|pattern| pattern.is_usable());
    add("pattern", pattern.map(|pattern| pattern.text.as_str().into()));
    add("uniqueItems", assertions.unique_items.then_some(Value::Bool(true)));
    let required = &assertions.required;
    add("required", (!required.is_empty()).then(|| required.iter().map(String::as_str).collect()));
    for (count, [min, max]) in [
        (assertions.length, ["minLength", "maxLength"]),
        (assertions.item_count, ["minItems", "maxItems"]),
        (assertions.contains_count, ["minContains", "maxContains"]),
        (assertions.property_count, ["minProperties", "maxProperties"]),
    ] {
        add(min, (count.min > 0).then(|| count.min.into()));
        add(max, (count.max < u64::MAX).then(|| count.max.into()));
    }
    keywords
}
