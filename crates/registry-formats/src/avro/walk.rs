//! One pass over a payload. Validation, decoding and the explanation share it, so they agree on what is a value.
//!
//! The pass allocates nothing. Unless the visitor asks for them, it skips zero-sized values, of which a schema can
//! have exponentially many. Its work is then in proportion to the payload.

use super::binary::{Input, utf8};
use super::fault::{Fault, Step};
use super::model::{Kind, Primitive, Record, TypeId, Types};
use super::scalar::Scalar;
use crate::limits::{MAX_DEPTH, MAX_VALUE_NODES};

/// What the pass has read.
#[derive(Clone, Copy)]
pub(super) enum Event<'a> {
    Scalar(Scalar<'a>),
    /// The length of a string, of bytes or of a key.
    Length(usize),
    /// The branch of a union.
    Branch(TypeId),
    /// The value of the branch at this position is complete.
    BranchEnd(usize),
    /// The number of items or entries that follow; 0 ends an array or a map.
    Block(u64),
    Key(&'a str),
    /// A record, an array or a map begins.
    Open,
    Close,
    /// A part of the open value begins.
    Enter(Step<'a>),
    Leave(Step<'a>),
}

pub(super) trait Visitor {
    const WANTS_ZERO_SIZED: bool = false;

    /// `of` is the type to which the event belongs. `end` is the position after its bytes. An error ends the pass.
    fn visit(&mut self, event: Event<'_>, of: TypeId, end: usize) -> Result<(), Fault>;
}

struct NoVisitor;

impl Visitor for NoVisitor {
    fn visit(&mut self, _: Event<'_>, _: TypeId, _: usize) -> Result<(), Fault> {
        Ok(())
    }
}

pub(super) fn validate(types: &Types, payload: &[u8]) -> Result<(), Fault> {
    walk_payload(types, payload, &mut NoVisitor)
}

/// Reads the value of a whole payload.
pub(super) fn walk_payload(types: &Types, payload: &[u8], visitor: &mut impl Visitor) -> Result<(), Fault> {
    if types.has_bare_bytes() {
        return visitor.visit(Event::Scalar(Scalar::Bytes(payload)), types.root, payload.len());
    }
    walk(types, types.root, payload, visitor)
}

/// Reads one value, which must fill the payload.
pub(super) fn walk(
    types: &Types,
    id: TypeId,
    payload: &[u8],
    visitor: &mut impl Visitor,
) -> Result<(), Fault> {
    let mut walker = Walker { types, input: Input::new(payload), visitor, zero_sized_items: 0 };
    walker.value(id, 0)?;
    match walker.input.remaining() {
        0 => Ok(()),
        _ => Err(Fault::new(format!(
            "the value ends after {} of {} bytes; it may have been written with a different schema",
            walker.input.position(),
            payload.len()
        ))),
    }
}

struct Walker<'a, V> {
    types: &'a Types,
    input: Input<'a>,
    visitor: &'a mut V,
    zero_sized_items: u64,
}

/// The head of a block of items or entries.
struct Block {
    count: u64,
    /// The position of its end, if the writer has given its size.
    end: Option<usize>,
}

impl<'a, V: Visitor> Walker<'a, V> {
    fn emit(&mut self, event: Event<'_>, of: TypeId) -> Result<(), Fault> {
        self.visitor.visit(event, of, self.input.position())
    }

    fn value(&mut self, id: TypeId, depth: usize) -> Result<(), Fault> {
        let types = self.types;
        let scalar = match &types[id].kind {
            _ if types[id].is_zero_sized && !V::WANTS_ZERO_SIZED => return Ok(()),
            Kind::Record(_) | Kind::Array(_) | Kind::Map(_) if depth == MAX_DEPTH => {
                return Err(Fault::too_deep());
            }
            Kind::Record(record) => return self.record(id, record, depth + 1),
            Kind::Array(inner) | Kind::Map(inner) => return self.collection(id, *inner, depth + 1),
            Kind::Union(branches) => {
                let index = self.input.index(branches.len(), "branch")?;
                let branch = branches[index];
                self.emit(Event::Branch(branch), id)?;
                self.value(branch, depth)?;
                return self.emit(Event::BranchEnd(index), id);
            }
            Kind::Enum(enumeration) => {
                Scalar::Symbol(&enumeration.symbols[self.input.index(enumeration.symbols.len(), "symbol")?])
            }
            Kind::Fixed(fixed) => Scalar::Bytes(self.input.take(fixed.size)?),
            Kind::Primitive(primitive) => self.primitive(id, *primitive)?,
        };
        self.emit(Event::Scalar(scalar), id)
    }

    fn primitive(&mut self, id: TypeId, primitive: Primitive) -> Result<Scalar<'a>, Fault> {
        Ok(match primitive {
            Primitive::Null => Scalar::Null,
            Primitive::Boolean => match self.input.array()? {
                [byte @ (0 | 1)] => Scalar::Boolean(byte == 1),
                [byte] => return Err(Fault::new(format!("a boolean must be the byte 0 or 1, not {byte}"))),
            },
            Primitive::Int => Scalar::Integer(self.input.int()?),
            Primitive::Long => Scalar::Integer(self.input.long()?),
            Primitive::Float => Scalar::Float(f32::from_le_bytes(self.input.array()?)),
            Primitive::Double => Scalar::Double(f64::from_le_bytes(self.input.array()?)),
            Primitive::Bytes => Scalar::Bytes(self.bytes(id)?),
            Primitive::String => Scalar::String(utf8(self.bytes(id)?)?),
        })
    }

    fn bytes(&mut self, id: TypeId) -> Result<&'a [u8], Fault> {
        let length = self.input.length()?;
        self.emit(Event::Length(length), id)?;
        self.input.take(length)
    }

    fn part(&mut self, step: Step<'_>, id: TypeId, depth: usize) -> Result<(), Fault> {
        self.emit(Event::Enter(step), id)?;
        self.value(id, depth).map_err(|fault| fault.at(step))?;
        self.emit(Event::Leave(step), id)
    }

    fn record(&mut self, id: TypeId, record: &Record, depth: usize) -> Result<(), Fault> {
        self.emit(Event::Open, id)?;
        let count = if V::WANTS_ZERO_SIZED { record.fields.len() } else { record.sized_fields.len() };
        for index in 0..count {
            let field = &record.fields[if V::WANTS_ZERO_SIZED { index } else { record.sized_fields[index] }];
            self.part(Step::Field(&field.name), field.type_id, depth)?;
        }
        self.emit(Event::Close, id)
    }

    fn collection(&mut self, id: TypeId, inner: TypeId, depth: usize) -> Result<(), Fault> {
        let is_map = matches!(self.types[id].kind, Kind::Map(_));
        let has_zero_sized_items = !is_map && self.types[inner].is_zero_sized;
        self.emit(Event::Open, id)?;
        let mut index = 0;
        while let Some(block) = self.block(id, has_zero_sized_items)? {
            let count = if has_zero_sized_items && !V::WANTS_ZERO_SIZED { 0 } else { block.count };
            for _ in 0..count {
                let step = if is_map { Step::Key(self.key(id)?) } else { Step::Item(index) };
                self.part(step, inner, depth)?;
                index += 1;
            }
            if block.end.is_some_and(|end| end != self.input.position()) {
                return Err(Fault::new("a block's size does not match its size prefix"));
            }
        }
        self.emit(Event::Close, id)
    }

    fn key(&mut self, map: TypeId) -> Result<&'a str, Fault> {
        let key = utf8(self.bytes(map)?)?;
        self.emit(Event::Key(key), map)?;
        Ok(key)
    }

    /// None at the end of the array or the map.
    fn block(&mut self, id: TypeId, has_zero_sized_items: bool) -> Result<Option<Block>, Fault> {
        let signed_count = self.input.long()?;
        let size = if signed_count < 0 { Some(self.input.length()?) } else { None };
        let count = signed_count.unsigned_abs();
        if has_zero_sized_items {
            self.zero_sized_items += count;
            if self.zero_sized_items > MAX_VALUE_NODES as u64 {
                return Err(Fault::limit(format!(
                    "arrays have more than {MAX_VALUE_NODES} zero-length items"
                )));
            }
        }
        self.emit(Event::Block(count), id)?;
        let end = size.map(|size| self.input.position().saturating_add(size));
        Ok((count > 0).then_some(Block { count, end }))
    }
}
