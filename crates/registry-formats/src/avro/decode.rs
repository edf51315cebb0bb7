//! From a payload to JSON for people.

use super::branch::Chooser;
use super::fault::{Fault, Step};
use super::model::{Kind, TypeId, Types};
use super::scalar::{self, Scalar};
use super::walk::{Event, Visitor, walk_payload};
use crate::language::DecodedValue;
use crate::limits::MAX_VALUE_NODES;
use serde_json::{Map, Value};

/// A few bytes can stand for many nodes: zero-sized values, and long names from the schema. A payload may give this
/// many nodes, and [`NODES_PER_BYTE`] more for each of its bytes.
const BASE_NODES: usize = 1 << 16;
const NODES_PER_BYTE: usize = 256;
/// Text that is not in the payload counts as one node for this many bytes.
const BYTES_PER_NODE: usize = 64;

pub(super) fn decode(types: &Types, payload: &[u8]) -> Result<Value, Fault> {
    Ok(build(types, payload, None)?.last)
}

/// With the name of a branch wherever the bare value would be written as another one.
pub(super) fn decode_text(types: &Types, payload: &[u8]) -> Result<DecodedValue, Fault> {
    let Builder { last, has_wrappers, .. } = build(types, payload, Some(Chooser::new(types)))?;
    let plain = has_wrappers.then(|| decode(types, payload)).transpose()?;
    Ok(DecodedValue::new(&last, plain.as_ref()))
}

fn build<'a>(types: &'a Types, payload: &[u8], chooser: Option<Chooser<'a>>) -> Result<Builder<'a>, Fault> {
    let max_nodes =
        payload.len().saturating_mul(NODES_PER_BYTE).saturating_add(BASE_NODES).min(MAX_VALUE_NODES);
    let mut builder = Builder {
        types,
        chooser,
        has_wrappers: false,
        open: Vec::new(),
        last: Value::Null,
        nodes: 0,
        max_nodes,
    };
    walk_payload(types, payload, &mut builder)?;
    Ok(builder)
}

struct Builder<'a> {
    types: &'a Types,
    /// None if no value is wrapped.
    chooser: Option<Chooser<'a>>,
    has_wrappers: bool,
    /// The objects and arrays that have begun, the innermost last.
    open: Vec<Value>,
    /// The value that was completed last.
    last: Value,
    nodes: usize,
    max_nodes: usize,
}

impl Builder<'_> {
    fn wrap_if_needed(&mut self, union: TypeId, index: usize) {
        let Kind::Union(branches) = &self.types[union].kind else { return };
        if self.chooser.as_mut().is_some_and(|chooser| chooser.needs_wrapper(branches, index, &self.last)) {
            let name = self.types[branches[index]].branch_name();
            self.last = Value::Object(Map::from_iter([(name.to_owned(), self.last.take())]));
            self.has_wrappers = true;
            self.nodes += 1 + name.len() / BYTES_PER_NODE;
        }
    }
}

impl Visitor for Builder<'_> {
    const WANTS_ZERO_SIZED: bool = true;

    fn visit(&mut self, event: Event<'_>, of: TypeId, _: usize) -> Result<(), Fault> {
        match event {
            Event::Scalar(scalar) => {
                let logical = self.types[of].logical;
                self.last = scalar::to_json(scalar, logical)?;
                if matches!(scalar, Scalar::Symbol(_)) || logical.is_some() {
                    self.nodes += self.last.as_str().map_or(0, str::len) / BYTES_PER_NODE;
                }
            }
            Event::Open => self.open.push(match &self.types[of].kind {
                Kind::Array(_) => Value::Array(Vec::new()),
                Kind::Record(record) => Value::Object(Map::with_capacity(record.fields.len().min(256))),
                _ => Value::Object(Map::new()),
            }),
            Event::Close => self.last = self.open.pop().unwrap_or_default(),
            Event::Enter(Step::Field(name)) => self.nodes += 1 + name.len() / BYTES_PER_NODE,
            Event::Enter(_) => self.nodes += 1,
            Event::Leave(step) => match (self.open.last_mut(), step) {
                (Some(Value::Object(members)), Step::Field(key) | Step::Key(key)) => {
                    let is_repeated = members.insert(key.to_owned(), self.last.take()).is_some();
                    if is_repeated {
                        self.chooser.iter_mut().for_each(Chooser::forget);
                    }
                }
                (Some(Value::Array(items)), _) => items.push(self.last.take()),
                _ => {}
            },
            Event::BranchEnd(index) => self.wrap_if_needed(of, index),
            Event::Length(_) | Event::Branch(_) | Event::Block(_) | Event::Key(_) => {}
        }
        if self.nodes > self.max_nodes {
            let limit = self.max_nodes;
            return Err(Fault::limit(format!(
                "the value has more than {limit} fields and items, too many to show"
            )));
        }
        Ok(())
    }
}
