//! Which bytes of a payload belong to which field. A value without bytes has no span.

use super::fault::{Fault, excerpt, quoted, summary};
use super::model::{Kind, TypeId, Types};
use super::scalar::{self, Scalar};
use super::walk::{Event, Visitor, walk_payload};
use crate::error::ValueError;
use crate::language::{FieldSpan, SpanRole};
use crate::limits::MAX_SPANS;
use serde_json::Value;

/// Each span has a copy of its path. A longer path loses its start.
const MAX_PATH_BYTES: usize = 500;
/// The most bytes of a value that its meaning shows.
const MAX_SHOWN_BYTES: usize = 32;

pub(super) fn explain(types: &Types, payload: &[u8]) -> Vec<FieldSpan> {
    let mut explainer = Explainer { types, spans: Vec::new(), path: String::new(), outer: Vec::new() };
    let Err(fault) = walk_payload(types, payload, &mut explainer) else { return explainer.spans };
    let role = if fault.is_limit() && explainer.is_full() { SpanRole::Value } else { SpanRole::Unreadable };
    let error = ValueError::from(fault);
    let mut start = explainer.end();
    // If the payload ends early, no byte remains to carry the error, so the last span takes it.
    if start == payload.len() {
        let Some(last) = explainer.spans.last_mut() else { return Vec::new() };
        start = last.bytes.start;
        explainer.spans.pop();
    }
    let path = if role == SpanRole::Value { String::new() } else { error.path };
    let bytes = start..payload.len();
    explainer.spans.push(FieldSpan { bytes, path, type_name: String::new(), role, meaning: error.message });
    explainer.spans
}

struct Explainer<'a> {
    types: &'a Types,
    spans: Vec<FieldSpan>,
    path: String,
    /// The lengths of the paths of the enclosing values.
    outer: Vec<usize>,
}

impl Explainer<'_> {
    fn end(&self) -> usize {
        self.spans.last().map_or(0, |span| span.bytes.end)
    }

    /// One span is reserved for the remaining bytes.
    fn is_full(&self) -> bool {
        self.spans.len() + 1 == MAX_SPANS
    }

    fn short_path(&self) -> String {
        let path = self.path.strip_prefix('.').unwrap_or(&self.path);
        match path.len().saturating_sub(MAX_PATH_BYTES) {
            0 => path.to_owned(),
            excess => format!("...{}", &path[path.ceil_char_boundary(excess)..]),
        }
    }

    fn meaning(&self, scalar: Scalar<'_>, of: TypeId) -> String {
        match (scalar, self.types[of].logical) {
            (Scalar::Bytes(bytes), None) => {
                let shown: String =
                    bytes.iter().take(MAX_SHOWN_BYTES).map(|byte| format!("{byte:02x}")).collect();
                if bytes.len() > MAX_SHOWN_BYTES { shown + "..." } else { shown }
            }
            (Scalar::String(text), _) => quoted(text),
            (Scalar::Symbol(symbol), _) => excerpt(symbol),
            (_, logical) => match scalar::to_json(scalar, logical) {
                Ok(Value::String(text)) => excerpt(&text),
                Ok(duration @ Value::Object(_)) => duration.to_string(),
                Ok(value) => summary(&value),
                Err(fault) => ValueError::from(fault).message,
            },
        }
    }
}

impl Visitor for Explainer<'_> {
    fn visit(&mut self, event: Event<'_>, of: TypeId, end: usize) -> Result<(), Fault> {
        let is_map = matches!(self.types[of].kind, Kind::Map(_));
        let (role, meaning) = match event {
            Event::Enter(step) => {
                self.outer.push(self.path.len());
                step.append_to(&mut self.path);
                return Ok(());
            }
            Event::Leave(_) => {
                self.path.truncate(self.outer.pop().unwrap_or(0));
                return Ok(());
            }
            Event::Open | Event::Close | Event::BranchEnd(_) => return Ok(()),
            _ if end == self.end() => return Ok(()),
            _ if self.is_full() => {
                return Err(Fault::limit(format!("not explained: the limit is {MAX_SPANS} spans")));
            }
            Event::Scalar(scalar) => (SpanRole::Value, self.meaning(scalar, of)),
            Event::Key(key) => (SpanRole::Value, format!("key {}", quoted(key))),
            Event::Length(length) if is_map => (SpanRole::Length, format!("key of length {length}")),
            Event::Length(length) => (SpanRole::Length, format!("length {length}")),
            Event::Branch(branch) => {
                (SpanRole::Tag, format!("branch {}", excerpt(self.types[branch].branch_name())))
            }
            Event::Block(0) => (SpanRole::Length, "end".to_owned()),
            Event::Block(count) => (SpanRole::Length, format!("count {count}")),
        };
        let bytes = self.end()..end;
        self.spans.push(FieldSpan {
            bytes,
            path: self.short_path(),
            type_name: self.types.describe(of),
            role,
            meaning,
        });
        Ok(())
    }
}
