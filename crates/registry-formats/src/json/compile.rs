//! Builds the graph from the documents.
//!
//! A keyword whose value has the wrong form is an error in a new schema. In an accepted schema and in an import it has
//! no meaning, and is left out.

use super::assertions::{self, Form};
use super::documents::{Documents, Place};
use super::draft::Draft;
use super::expansion::{self, Fault, MAX_EXPANSION, MAX_UNEVALUATED_DEPTH};
use super::graph::{
    ANYTHING, Assertions, Condition, Count, Graph, NOTHING, Node, NodeId, Types, graph_bytes,
};
use super::pattern::{MAX_PATTERN_STATES, Pattern};
use super::text::quote;
use crate::error::SchemaError;
use crate::language::Strictness;
use crate::limits::{MAX_DEPTH, MAX_VALUE_NODES};
use serde_json::{Map, Value};
use std::collections::BTreeMap;
use std::sync::Arc;

/// The most subschemas in a graph. One that has only annotations or only a `$ref` does not count.
const MAX_SUBSCHEMAS: usize = 50_000;
/// The most subschemas of any kind.
const MAX_PLACES: usize = 4 * MAX_SUBSCHEMAS;
const CYCLE: &str = "$ref leads back to this subschema without entering a property or an element, so \
    validation would never end; move the $ref into \"properties\" or \"items\"";

pub(super) fn compile(
    documents: &Documents<'_>,
    strictness: Strictness,
    max_bytes: usize,
) -> Result<Graph, SchemaError> {
    let nothing =
        Node { assertions: Assertions { types: Types::NONE, ..Assertions::default() }, ..Node::default() };
    let mut compiler = Compiler {
        documents,
        strictness,
        nodes: vec![Node::default(), nothing],
        places: vec![documents.root(); 2],
        ids: BTreeMap::new(),
        pending: Vec::new(),
        patterns: BTreeMap::new(),
        pattern_states: 0,
        weight: 0,
        max_bytes,
    };
    let root = compiler.id_of(documents.root())?;
    if strictness == Strictness::New {
        for definition in &documents.definitions {
            compiler.id_of(*definition)?;
        }
    }
    // References can make a subschema part of another's `enum`, so the size of the text does not bound the graph.
    while let Some(id) = compiler.pending.pop() {
        compiler.nodes[id] = compiler.read(compiler.places[id])?;
        compiler.weight += compiler.nodes[id].weigh();
        compiler.check_room(0)?;
        if compiler.weight > 2 * MAX_VALUE_NODES {
            return Err(SchemaError::TooLarge(
                "the schema lists too many names and values; split it".to_owned(),
            ));
        }
    }
    expansion::check(&mut compiler.nodes).map_err(|fault| compiler.explain(&fault))?;
    compiler.nodes.shrink_to_fit();
    Ok(Graph { nodes: compiler.nodes, root, pattern_states: compiler.pattern_states })
}

struct Compiler<'d, 'a> {
    documents: &'d Documents<'a>,
    strictness: Strictness,
    nodes: Vec<Node>,
    /// The origin of each node.
    places: Vec<Place<'a>>,
    ids: BTreeMap<*const Value, NodeId>,
    /// The nodes that have a number and no content yet.
    pending: Vec<NodeId>,
    patterns: BTreeMap<&'a str, Arc<Pattern>>,
    pattern_states: u64,
    /// The sum of the weights of the nodes that have their content.
    weight: usize,
    max_bytes: usize,
}

/// Why a keyword is not added to its node.
enum KeywordError {
    Form(Form),
    Schema(SchemaError),
}

impl From<Form> for KeywordError {
    fn from(form: Form) -> KeywordError {
        KeywordError::Form(form)
    }
}

impl From<SchemaError> for KeywordError {
    fn from(error: SchemaError) -> KeywordError {
        KeywordError::Schema(error)
    }
}

impl<'a> Compiler<'_, 'a> {
    fn is_strict(&self, place: Place<'a>) -> bool {
        self.strictness == Strictness::New && !self.documents.is_imported(place)
    }

    /// Fails if the graph and a further pattern of this size exceed the memory allowance.
    fn check_room(&self, pattern_states: u64) -> Result<(), SchemaError> {
        let bytes = graph_bytes(self.nodes.capacity(), self.weight, self.pattern_states + pattern_states);
        if bytes > self.max_bytes {
            Err(SchemaError::NoRoom { allowed_bytes: self.max_bytes })
        } else {
            Ok(())
        }
    }

    /// The number of a subschema. One that is only a `$ref` has the number of its target.
    fn id_of(&mut self, mut place: Place<'a>) -> Result<NodeId, SchemaError> {
        if self.ids.len() > MAX_PLACES {
            return Err(SchemaError::TooLarge(format!(
                "the schema has more than {MAX_PLACES} subschemas and references; split it"
            )));
        }
        let mut aliases: Vec<*const Value> = Vec::new();
        let id = loop {
            let address = std::ptr::from_ref(place.value);
            if let Some(id) = self.ids.get(&address) {
                break *id;
            }
            if aliases.contains(&address) {
                return Err(self.documents.invalid(place, CYCLE));
            }
            if aliases.len() > MAX_DEPTH {
                return Err(self.too_deep(place, MAX_DEPTH));
            }
            aliases.push(address);
            let schema = match place.value {
                Value::Object(schema) => schema,
                Value::Bool(false) => break NOTHING,
                other if other.is_boolean() || !self.is_strict(place) => break ANYTHING,
                _ => {
                    return Err(self
                        .documents
                        .invalid(place, "a subschema must be an object, true or false"));
                }
            };
            let draft = self.documents.draft(place);
            let keywords = schema.keys().filter(|keyword| draft.validates(keyword)).count();
            match schema.get("$ref").and_then(Value::as_str) {
                Some(reference) if keywords == 1 || draft.ignores_siblings_of_ref() => {
                    place = self.documents.resolve(place, reference)?;
                }
                _ if keywords == 0 => break ANYTHING,
                _ => {
                    self.pending.push(self.nodes.len());
                    break self.add(Node::default(), place)?;
                }
            }
        };
        self.ids.extend(aliases.into_iter().map(|address| (address, id)));
        Ok(id)
    }

    fn add(&mut self, node: Node, place: Place<'a>) -> Result<NodeId, SchemaError> {
        if self.nodes.len() >= MAX_SUBSCHEMAS {
            return Err(SchemaError::TooLarge(format!(
                "the schema has more than {MAX_SUBSCHEMAS} subschemas; define repeated ones once, and use $ref"
            )));
        }
        self.check_room(0)?;
        self.nodes.push(node);
        self.places.push(place);
        Ok(self.nodes.len() - 1)
    }

    fn read(&mut self, place: Place<'a>) -> Result<Node, SchemaError> {
        let mut node = Node::default();
        let Value::Object(schema) = place.value else { return Ok(node) };
        let draft = self.documents.draft(place);
        node.assertions.contains_count.min = 1;
        // Several keywords can fill the same field, and the node must not depend on their order in the text.
        let keywords: BTreeMap<_, _> =
            schema.iter().filter(|(keyword, _)| draft.validates(keyword)).collect();
        for (keyword, value) in keywords {
            let result = assertions::read(&mut node.assertions, keyword, value, schema)
                .map_err(KeywordError::Form)
                .and_then(|()| self.read_keyword(&mut node, place, keyword, value));
            match result {
                Err(KeywordError::Schema(error)) => return Err(error),
                Err(KeywordError::Form(form)) if self.is_strict(place) => {
                    return Err(self.documents.invalid(place, &format!("\"{keyword}\" must be {form}")));
                }
                Ok(()) | Err(KeywordError::Form(_)) => {}
            }
        }
        if node.contains.is_none() {
            node.assertions.contains_count = Count::default();
        }
        let has_default = |name: &&String| place.value["properties"][name.as_str()].get("default").is_some();
        node.defaulted = node.assertions.required.iter().filter(has_default).cloned().collect();
        node.dependencies.sort_by(|left, right| left.0.cmp(&right.0));
        node.pattern_properties.sort_by(|left, right| left.0.text.cmp(&right.0.text));
        Ok(node)
    }

    fn read_keyword(
        &mut self,
        node: &mut Node,
        place: Place<'a>,
        keyword: &str,
        value: &'a Value,
    ) -> Result<(), KeywordError> {
        match keyword {
            "$ref" | "$dynamicRef" | "$recursiveRef" => {
                node.all_of.insert(0, self.target(place, keyword, value)?)
            }
            "allOf" => node.all_of.extend(self.list(place, value)?),
            "anyOf" => node.any_of = self.list(place, value)?,
            "oneOf" => node.one_of = self.list(place, value)?,
            "not" => node.not = Some(self.subschema(place, value)?),
            "if" => {
                let test = self.subschema(place, value)?;
                let then = self.sibling(place, "then")?.unwrap_or(ANYTHING);
                let otherwise = self.sibling(place, "else")?.unwrap_or(ANYTHING);
                node.condition = Some(Condition { test, then, otherwise });
            }
            "pattern" => {
                node.assertions.pattern = Some(self.pattern(place, value.as_str().ok_or("a string")?)?)
            }
            "items" if value.is_array() => {
                if self.documents.draft(place) == Draft::V2020 && self.is_strict(place) {
                    return Err("one schema in draft 2020-12; write a tuple with \"prefixItems\"".into());
                }
                node.prefix_items = self.tuple(place, value)?;
                node.items = self.sibling(place, "additionalItems")?;
            }
            "items" => node.items = Some(self.subschema(place, value)?),
            "prefixItems" => node.prefix_items = self.tuple(place, value)?,
            "contains" => node.contains = Some(self.subschema(place, value)?),
            "unevaluatedItems" => node.unevaluated_items = Some(self.subschema(place, value)?),
            "additionalProperties" => node.additional_properties = Some(self.subschema(place, value)?),
            "unevaluatedProperties" => node.unevaluated_properties = Some(self.subschema(place, value)?),
            "propertyNames" => node.property_names = Some(self.subschema(place, value)?),
            "properties" => {
                for (name, value) in object(value)? {
                    node.properties.insert(name.clone(), self.subschema(place, value)?);
                }
            }
            "patternProperties" => {
                for (pattern, value) in object(value)? {
                    node.pattern_properties
                        .push((self.pattern(place, pattern)?, self.subschema(place, value)?));
                }
            }
            "dependencies" | "dependentRequired" | "dependentSchemas" => {
                // A malformed keyword is left out whole, including the entries before the malformed one.
                let mut dependencies = Vec::new();
                for (name, value) in object(value)? {
                    dependencies.push((name.clone(), self.dependency(place, value)?));
                }
                node.dependencies.extend(dependencies);
            }
            _ => {}
        }
        Ok(())
    }

    fn subschema(&mut self, parent: Place<'a>, value: &'a Value) -> Result<NodeId, SchemaError> {
        self.id_of(self.documents.child(parent, value))
    }

    fn sibling(&mut self, place: Place<'a>, keyword: &str) -> Result<Option<NodeId>, SchemaError> {
        place.value.get(keyword).map(|value| self.subschema(place, value)).transpose()
    }

    fn tuple(&mut self, place: Place<'a>, value: &'a Value) -> Result<Vec<NodeId>, KeywordError> {
        let schemas = value.as_array().ok_or("an array of schemas")?;
        Ok(schemas.iter().map(|value| self.subschema(place, value)).collect::<Result<_, _>>()?)
    }

    fn list(&mut self, place: Place<'a>, value: &'a Value) -> Result<Vec<NodeId>, KeywordError> {
        let ids = self.tuple(place, value)?;
        if ids.is_empty() { Err("an array of at least one schema".into()) } else { Ok(ids) }
    }

    fn dependency(&mut self, place: Place<'a>, value: &'a Value) -> Result<NodeId, KeywordError> {
        if !value.is_array() {
            return Ok(self.subschema(place, value)?);
        }
        let required = assertions::names(value).map_err(|_| "an object of schemas or of arrays of names")?;
        Ok(self.add(
            Node { assertions: Assertions { required, ..Assertions::default() }, ..Node::default() },
            place,
        )?)
    }

    fn target(&mut self, place: Place<'a>, keyword: &str, value: &Value) -> Result<NodeId, KeywordError> {
        let reference = value.as_str().ok_or("a string")?;
        let mut target = self.documents.resolve(place, reference)?;
        if keyword != "$ref" {
            match self.documents.resolve_dynamic(target, reference) {
                Some(dynamic) => target = dynamic,
                None if self.strictness == Strictness::Accepted => {}
                None => {
                    let problem = format!(
                        "several subschemas declare the anchor of {keyword} {}; declare it in the outermost schema \
                         too, or use $ref",
                        quote(reference)
                    );
                    return Err(self.documents.invalid(place, &problem).into());
                }
            }
        }
        Ok(self.id_of(target)?)
    }

    fn pattern(&mut self, place: Place<'a>, text: &'a str) -> Result<Arc<Pattern>, SchemaError> {
        if let Some(pattern) = self.patterns.get(text) {
            return Ok(Arc::clone(pattern));
        }
        let mut pattern = Pattern::new(text);
        if pattern.states > MAX_PATTERN_STATES - self.pattern_states {
            if self.strictness == Strictness::New {
                return Err(SchemaError::TooLarge(format!(
                    "at {}: with {}, the schema's patterns are too large to compile; use fewer patterns, and \
                     use minLength and maxLength instead of large repetition counts",
                    self.documents.locate(place),
                    quote(text)
                )));
            }
            pattern = pattern.disabled();
        }
        self.check_room(pattern.states)?;
        if self.is_strict(place) && !pattern.is_usable() {
            let problem = format!(
                "the pattern {} is not a valid ECMA-262 regular expression, or is too large; correct it",
                quote(text)
            );
            return Err(self.documents.invalid(place, &problem));
        }
        self.pattern_states += pattern.states;
        Ok(Arc::clone(self.patterns.entry(text).or_insert(Arc::new(pattern))))
    }

    fn explain(&self, fault: &Fault) -> SchemaError {
        match *fault {
            Fault::Cycle(id) => self.documents.invalid(self.places[id], CYCLE),
            Fault::Depth(id) => self.too_deep(self.places[id], MAX_DEPTH),
            Fault::UnevaluatedDepth(id) => self.too_deep(self.places[id], MAX_UNEVALUATED_DEPTH),
            Fault::Size(id) => SchemaError::TooLarge(format!(
                "at {}: with its references expanded, the schema applies more than {MAX_EXPANSION} rules to one \
                 value; repeat fewer references in allOf, anyOf and oneOf",
                self.documents.locate(self.places[id])
            )),
        }
    }

    fn too_deep(&self, place: Place<'a>, limit: usize) -> SchemaError {
        SchemaError::TooLarge(format!(
            "at {}: a chain of more than {limit} references and subschemas applies to one value; shorten it",
            self.documents.locate(place)
        ))
    }
}

fn object(value: &Value) -> Result<&Map<String, Value>, Form> {
    value.as_object().ok_or("an object")
}
