//! Validates a value, and names the field that is wrong.

use super::flatten::{failed_union, flatten};
use super::graph::{Graph, NodeId, Types, Union, value_key};
use super::meter::{self, GUARD_KEYWORD, Guard};
use super::pattern::engine_options;
use super::text::{excerpt, quote, shorten, unescape_segment};
use crate::error::ValueError;
use jsonschema::ValidationError;
use jsonschema::error::ValidationErrorKind;
use serde_json::{Map, Value};
use std::sync::Arc;

/// The most characters in the path or the message of an error.
const MAX_MESSAGE_CHARACTERS: usize = 300;

#[derive(Debug)]
pub(super) struct Validator {
    graph: Arc<Graph>,
    flattened: jsonschema::Validator,
}

/// The first fault that the validator finds.
struct Violation {
    /// The field, relative to the validated value; each name begins with `.` or `[`.
    path: String,
    message: String,
    /// If a union has failed, the only branch that the field can be meant for, and the field's value.
    branch: Option<(NodeId, Value)>,
}

impl Validator {
    pub(super) fn new(graph: &Arc<Graph>) -> Result<Validator, ValueError> {
        let guarded = Arc::clone(graph);
        let flattened = jsonschema::draft202012::options()
            .offline()
            .with_pattern_options(engine_options())
            .with_keyword(GUARD_KEYWORD, move |_, id, _| {
                let id = id.as_u64().ok_or_else(|| ValidationError::schema("a guard needs a number"))?;
                Ok(Box::new(Guard::new(Arc::clone(&guarded), id as NodeId)))
            })
            .build(&flatten(graph))
            .map_err(|error| {
                ValueError::new(format!("the schema cannot validate values: {}", excerpt(&error.to_string())))
            })?;
        Ok(Validator { graph: Arc::clone(graph), flattened })
    }

    /// An estimate of the memory of the validator of a graph, in bytes.
    pub(super) fn memory(graph: &Graph) -> usize {
        2048 + graph.nodes.len() * 1280 + graph.weight() * 256 + graph.pattern_states as usize * 128
    }

    pub(super) fn validate(&self, value: Value, payload_bytes: usize) -> Result<(), ValueError> {
        meter::start(payload_bytes);
        let violation = self.first_violation(self.graph.root, value);
        if meter::is_exhausted() {
            return Err(ValueError::new(
                "validating the value is too expensive; make it smaller or flatter, or simplify the schema's \
                 references and patterns",
            ));
        }
        let Some(mut violation) = violation else { return Ok(()) };
        // A union says only that it fails. Its branch names the field.
        while let Some((branch, value)) = violation.branch.take() {
            let Some(inner) = self.first_violation(branch, value).filter(|_| !meter::is_exhausted()) else {
                break;
            };
            violation = Violation { path: violation.path + &inner.path, ..inner };
        }
        Err(ValueError {
            path: shorten(violation.path.trim_start_matches('.'), MAX_MESSAGE_CHARACTERS),
            message: shorten(&violation.message, MAX_MESSAGE_CHARACTERS),
        })
    }

    fn first_violation(&self, entry: NodeId, value: Value) -> Option<Violation> {
        let mut wrapper = Value::Object(Map::from_iter([(entry.to_string(), value)]));
        let error = self.flattened.validate(&wrapper).err()?;
        let pointer = error.instance_path().as_str().to_owned();
        let mut path = field_path(&wrapper, &pointer);
        let Some((id, union)) = failed_union(&self.graph, error.schema_path().as_str()) else {
            let message = describe(&error, &mut path);
            return Some(Violation { path, message, branch: None });
        };
        drop(error);
        let value = wrapper.pointer_mut(&pointer).map(Value::take).unwrap_or_default();
        Some(self.union_violation(id, union, value, path))
    }

    fn union_violation(&self, id: NodeId, union: Union, value: Value, path: String) -> Violation {
        let branches = self.graph[id].branches(union);
        let types =
            branches.iter().fold(Types::NONE, |types, branch| types | self.graph[*branch].possible_types);
        let message = match union {
            _ if !types.is_empty() && !types.overlaps(Types::of(&value)) => type_message(types, &value),
            Union::AnyOf => "the value matches no branch of anyOf".to_owned(),
            Union::OneOf => "the value must match exactly one branch of oneOf".to_owned(),
        };
        let mut candidates: Vec<NodeId> = branches.to_vec();
        candidates.retain(|branch| self.graph[*branch].possible_types.overlaps(Types::of(&value)));
        if candidates.len() > 1 {
            candidates.retain(|branch| self.has_tags_of(*branch, &value));
        }
        let branch = if let [branch] = candidates[..] { Some((branch, value)) } else { None };
        Violation { path, message, branch }
    }

    /// Whether no property of `value` differs from a constant that the branch demands.
    fn has_tags_of(&self, branch: NodeId, value: &Value) -> bool {
        let node = &self.graph[branch];
        meter::pay(16 * node.weight as u64)
            && node.properties.iter().all(|(name, id)| {
                let tag = self.graph[*id].assertions.values.as_ref().filter(|values| values.len() == 1);
                tag.zip(value.get(name)).is_none_or(|(tag, given)| match given {
                    Value::Array(_) | Value::Object(_) => true,
                    Value::String(_) => tag.values().any(|constant| constant == given),
                    _ => tag.contains_key(&value_key(given)),
                })
            })
    }
}

/// The path of a field, from a JSON Pointer into the wrapper of the value.
fn field_path(wrapper: &Value, pointer: &str) -> String {
    let mut path = String::new();
    let mut value = wrapper;
    for (depth, segment) in pointer.split('/').skip(1).map(unescape_segment).enumerate() {
        if let (Value::Array(_), Ok(index)) = (value, segment.parse::<usize>()) {
            path.push_str(&format!("[{index}]"));
            value = &value[index];
        } else {
            if depth > 0 {
                push_name(&mut path, &segment);
            }
            value = &value[&segment];
        }
    }
    path
}

fn push_name(path: &mut String, name: &str) {
    let is_plain = |character: char| character.is_alphanumeric() || "_-$@".contains(character);
    if !name.is_empty() && name.chars().all(is_plain) {
        path.extend([".", &excerpt(name)]);
    } else {
        path.extend(["[", &quote(name), "]"]);
    }
}

/// The message for an error, without the value. A property that is missing or not allowed is added to `path`.
fn describe(error: &ValidationError<'_>, path: &mut String) -> String {
    match error.kind() {
        ValidationErrorKind::Required { property } => {
            push_name(path, property.as_str().unwrap_or_default());
            "this required property is missing".to_owned()
        }
        ValidationErrorKind::AdditionalProperties { unexpected }
        | ValidationErrorKind::UnevaluatedProperties { unexpected } => {
            unexpected.iter().take(1).for_each(|name| push_name(path, name));
            "the schema does not allow this property".to_owned()
        }
        ValidationErrorKind::PropertyNames { error } => {
            push_name(path, error.instance().as_str().unwrap_or_default());
            "the name does not match propertyNames".to_owned()
        }
        ValidationErrorKind::UnevaluatedItems { .. } => {
            "an element does not match unevaluatedItems".to_owned()
        }
        ValidationErrorKind::FalseSchema => "the schema allows no value here".to_owned(),
        ValidationErrorKind::Not { .. } => "the value matches the subschema of \"not\"".to_owned(),
        _ => error.masked_with("the value").to_string(),
    }
}

fn type_message(types: Types, value: &Value) -> String {
    format!("the value is of type {}, but must be {}", Types::of(value).describe(), types.describe())
}
