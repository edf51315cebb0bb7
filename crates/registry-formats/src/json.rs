//! JSON Schema, drafts 4 to 2020-12.
//!
//! A schema and its imports become one graph, in which references are resolved and the drafts do not differ.
//! Compatibility is decided on the graph. The crate `jsonschema` validates values against the graph, written out as one
//! document, so it never resolves a user's `$ref`.
//!
//! ```text
//!   text           JSON text: its limits, how it is printed, and excerpts for messages
//!   number         exact comparison and division of JSON numbers
//!   pattern        regular expressions, and the work that they cause
//!   graph          a schema without references and drafts
//!   draft          the drafts and their keywords
//!   documents      a schema and its imports, and the target of a reference in them
//!   meta_schemas   the drafts' own schemas, which a `$ref` may name
//!   assertions     reads the keywords that contain no subschema
//!   expansion      checks the subschemas that apply to one value
//!   compile        builds the graph
//!   meter          bounds the work and the stack of a validation
//!   flatten        writes the graph as one document for the validator
//!   validate       validates a value, and names the field that is wrong
//!   compatibility  whether a reader accepts all values of a writer
//! ```

mod assertions;
mod compatibility;
mod compile;
mod documents;
mod draft;
mod expansion;
mod flatten;
mod graph;
mod meta_schemas;
mod meter;
mod number;
mod pattern;
mod text;
mod validate;

use crate::error::{SchemaError, ValueError};
use crate::language::{DecodedValue, Incompatibility, Language, Source};
use crate::limits::MAX_VALUE_NODES;
use documents::Documents;
use graph::Graph;
use serde_json::Value;
use std::any::Any;
use std::sync::{Arc, OnceLock};
use validate::Validator;

#[derive(Debug)]
struct JsonSchema {
    text: String,
    title: Option<String>,
    graph: Arc<Graph>,
    /// Built for the first value, because most schemas of a registry never validate one.
    validator: OnceLock<Result<Validator, ValueError>>,
}

/// `max_bytes` is the memory that its graph may take.
pub(crate) fn parse(source: Source<'_>, max_bytes: usize) -> Result<Box<dyn Language>, SchemaError> {
    let mut remaining_nodes = MAX_VALUE_NODES;
    let mut read = |import: Option<&str>, text: &str| {
        text::read(text.as_bytes(), &mut remaining_nodes).map_err(|error| error.of_schema(import))
    };
    let root = read(None, source.text)?;
    let mut imports = Vec::with_capacity(source.imports.len());
    for import in source.imports {
        imports.push((import.name, read(Some(import.name), import.text)?));
    }
    meta_schemas::add_referenced(&root, &mut imports);
    let graph = compile::compile(&Documents::new(&root, &imports)?, source.strictness, max_bytes)?;
    Ok(Box::new(JsonSchema {
        text: text::compact(source.text, &root),
        title: root.get("title").and_then(Value::as_str).map(str::to_owned),
        graph: Arc::new(graph),
        validator: OnceLock::new(),
    }))
}

impl Language for JsonSchema {
    fn text(&self) -> String {
        self.text.clone()
    }

    fn normalized_text(&self) -> String {
        text::sorted(&self.text)
    }

    fn name(&self) -> Option<String> {
        self.title.clone()
    }

    fn field_names(&self) -> Vec<&str> {
        self.graph[self.graph.root].properties.keys().map(String::as_str).collect()
    }

    fn incompatibilities(&self, writer: &dyn Any) -> Vec<Incompatibility> {
        let Some(writer) = writer.downcast_ref::<JsonSchema>() else {
            let message = "the reader is a JSON Schema, but the writer is not".to_owned();
            return vec![Incompatibility { kind: "SCHEMA_TYPE_CHANGED", path: String::new(), message }];
        };
        compatibility::incompatibilities(&self.graph, &writer.graph)
    }

    fn decode(&self, payload: &[u8]) -> Result<Value, ValueError> {
        let mut remaining_nodes = MAX_VALUE_NODES;
        text::read(payload, &mut remaining_nodes)
            .map_err(|error| ValueError::new(format!("the value {error}")))
    }

    fn decode_text(&self, payload: &[u8]) -> Result<DecodedValue, ValueError> {
        Ok(DecodedValue { text: text::as_written(payload)?, plain_text: None })
    }

    fn validate(&self, payload: &[u8]) -> Result<(), ValueError> {
        let value = self.decode(payload)?;
        let validator = self.validator.get_or_init(|| Validator::new(&self.graph));
        validator.as_ref().map_err(ValueError::clone)?.validate(value, payload.len())
    }

    fn encode(&self, value: &Value, _message: Option<&str>) -> Result<Vec<u8>, ValueError> {
        let payload = value.to_string().into_bytes();
        self.validate(&payload)?;
        Ok(payload)
    }

    fn encode_text(&self, text: &str, _message: Option<&str>) -> Result<Vec<u8>, ValueError> {
        let payload = text::as_written(text.as_bytes())?.into_bytes();
        self.validate(&payload)?;
        Ok(payload)
    }

    /// The flattened document exists only while the validator is built, and takes about as much.
    fn preparation_bytes(&self) -> usize {
        if self.validator.get().is_some() { 0 } else { 2 * Validator::memory(&self.graph) }
    }

    fn prepare(&self) {
        self.validator.get_or_init(|| Validator::new(&self.graph));
    }

    /// Includes the validator from the start, so that the figure in a cache stays right.
    fn memory(&self) -> usize {
        let title = self.title.as_ref().map_or(0, String::len);
        size_of::<Self>() + self.text.len() + title + self.graph.memory() + Validator::memory(&self.graph)
    }
}
