//! Which branch of a union a value in its shown form belongs to. Decoding and encoding both ask here, so they agree.
//!
//! A value belongs to the first branch that would show it in exactly this way. A value of a later branch that looks
//! the same is wrapped: `{"Closed": {"id": 1}}`. An object counts as a wrapper only where its content needs one, so
//! `{"string": "x"}` is still a map in a union of a string and a map.

use super::fault::Fault;
use super::logical::Logical;
use super::model::{Kind, Primitive, Type, TypeId, Types};
use super::scalar;
use super::walk::{Event, Visitor, walk};
use crate::exact;
use crate::limits::{MAX_DEPTH, MAX_VALUE_NODES};
use serde_json::Value;
use std::collections::BTreeMap;

/// The most values that are tried for one payload.
const MAX_STEPS: usize = 4 * MAX_VALUE_NODES;
/// This many bytes of text count as one step.
pub(super) const BYTES_PER_STEP: usize = 64;

#[derive(Clone, Copy, PartialEq, Eq)]
pub(super) struct Branch {
    pub(super) index: usize,
    pub(super) is_wrapped: bool,
}

pub(super) struct Chooser<'a> {
    types: &'a Types,
    /// The results for objects and arrays, by their address. Without them, a tree of records that look alike would
    /// take exponential time.
    chosen: BTreeMap<(*const Value, TypeId), Option<Branch>>,
    steps: usize,
    depth: usize,
}

impl<'a> Chooser<'a> {
    pub(super) fn new(types: &'a Types) -> Chooser<'a> {
        Chooser { types, chosen: BTreeMap::new(), steps: 0, depth: 0 }
    }

    /// Call it before a value whose parts were examined is dropped.
    pub(super) fn forget(&mut self) {
        self.chosen.clear();
    }

    /// Whether a value of the branch at `index` would be taken for another one without a wrapper. The value may move
    /// afterwards, but its parts must not.
    pub(super) fn needs_wrapper(&mut self, branches: &[TypeId], index: usize, value: &Value) -> bool {
        let is_taken = |chooser: &mut Self| {
            if chooser.wrapped_branch(branches, value)?.is_some() {
                return Ok(true);
            }
            chooser.bare_branch(&branches[..index], value).map(|earlier| earlier.is_some())
        };
        // A wrapper that was not needed is still understood.
        is_taken(self)
            .unwrap_or_else(|_: Fault| branches[..index].iter().any(|id| may_take(&self.types[*id], value)))
    }

    /// The branch of the union `id` that shows a value in this way.
    pub(super) fn choose(
        &mut self,
        id: TypeId,
        branches: &[TypeId],
        value: &Value,
    ) -> Result<Option<Branch>, Fault> {
        let key = (std::ptr::from_ref(value), id);
        if let Some(known) = self.chosen.get(&key) {
            return Ok(*known);
        }
        let branch = match self.wrapped_branch(branches, value)? {
            Some(index) => Some(Branch { index, is_wrapped: true }),
            None => self.bare_branch(branches, value)?.map(|index| Branch { index, is_wrapped: false }),
        };
        if value.is_object() || value.is_array() {
            self.chosen.insert(key, branch);
        }
        Ok(branch)
    }

    fn wrapped_branch(&mut self, branches: &[TypeId], value: &Value) -> Result<Option<usize>, Fault> {
        let Some((name, content)) = wrapper(value) else { return Ok(None) };
        let Some(index) = branches.iter().position(|id| self.types[*id].branch_name() == name) else {
            return Ok(None);
        };
        let is_needed = self.deeper(|chooser| {
            Ok(chooser.fits(branches[index], content)?
                && (chooser.bare_branch(&branches[..index], content)?.is_some()
                    || chooser.wrapped_branch(branches, content)?.is_some()))
        })?;
        Ok(is_needed.then_some(index))
    }

    fn bare_branch(&mut self, branches: &[TypeId], value: &Value) -> Result<Option<usize>, Fault> {
        self.steps += branches.len() / 16;
        for (index, id) in branches.iter().enumerate() {
            if may_take(&self.types[*id], value) && self.fits(*id, value)? {
                return Ok(Some(index));
            }
        }
        Ok(None)
    }

    /// Whether some value of this type is shown exactly so.
    pub(super) fn fits(&mut self, id: TypeId, value: &Value) -> Result<bool, Fault> {
        self.steps += 1 + value.as_str().map_or(0, str::len) / BYTES_PER_STEP;
        if self.steps > MAX_STEPS {
            return Err(too_much_work(MAX_STEPS));
        }
        let types = self.types;
        match (&types[id].kind, value) {
            _ if exact::long_number(value).is_some() => Ok(false),
            (Kind::Union(branches), _) => Ok(self.choose(id, branches, value)?.is_some()),
            (Kind::Record(record), Value::Object(members)) => {
                let has_field = |name: &String| record.position(name).is_some();
                if members.len() != record.fields.len() || !members.keys().all(has_field) {
                    return Ok(false);
                }
                self.all_fit(record.fields.iter().map(|field| (field.type_id, &members[&field.name])))
            }
            (Kind::Array(inner), Value::Array(items)) => {
                self.all_fit(items.iter().map(|item| (*inner, item)))
            }
            (Kind::Map(inner), Value::Object(entries)) => {
                self.all_fit(entries.values().map(|entry| (*inner, entry)))
            }
            (Kind::Record(_) | Kind::Array(_) | Kind::Map(_), _) => Ok(false),
            _ => Ok(self.scalar_fits(id, value)),
        }
    }

    fn all_fit<'v>(&mut self, parts: impl Iterator<Item = (TypeId, &'v Value)>) -> Result<bool, Fault> {
        self.deeper(|chooser| {
            for (id, value) in parts {
                if !chooser.fits(id, value)? {
                    return Ok(false);
                }
            }
            Ok(true)
        })
    }

    /// Wrappers can double the depth of a value.
    fn deeper(&mut self, work: impl FnOnce(&mut Self) -> Result<bool, Fault>) -> Result<bool, Fault> {
        if self.depth > 2 * MAX_DEPTH {
            return Err(Fault::too_deep());
        }
        self.depth += 1;
        let result = work(self);
        self.depth -= 1;
        result
    }

    fn scalar_fits(&mut self, id: TypeId, value: &Value) -> bool {
        let of = &self.types[id];
        let mut bytes = Vec::new();
        if scalar::write(of, of.logical, value, &mut bytes).is_err() {
            self.steps += 4;
            return false;
        }
        if of.logical.is_none() && !value.is_number() {
            return true;
        }
        // A short number can stand for a long decimal, whose conversion is slow.
        self.steps += bytes.len().pow(2) / (16 * BYTES_PER_STEP);
        let mut shown = ShownScalar { logical: of.logical, value: Value::Null };
        walk(self.types, id, &bytes, &mut shown).is_ok() && shown.value == *value
    }
}

struct ShownScalar {
    logical: Option<Logical>,
    value: Value,
}

impl Visitor for ShownScalar {
    fn visit(&mut self, event: Event<'_>, _: TypeId, _: usize) -> Result<(), Fault> {
        if let Event::Scalar(scalar) = event {
            self.value = scalar::to_json(scalar, self.logical)?;
        }
        Ok(())
    }
}

/// The name and the content, if a value has the form of a wrapper.
pub(super) fn wrapper(value: &Value) -> Option<(&str, &Value)> {
    let (name, content) = value.as_object().filter(|members| members.len() == 1)?.iter().next()?;
    Some((name, content))
}

/// Whether a type has values with this type of JSON.
pub(super) fn may_take(of: &Type, value: &Value) -> bool {
    use Primitive::{Boolean, Bytes, Double, Float, Int, Long, Null, String};
    if value.is_number() || exact::long_number(value).is_some() {
        return matches!(of.kind, Kind::Primitive(Int | Long | Float | Double))
            || matches!(of.logical, Some(Logical::Decimal { .. } | Logical::BigDecimal));
    }
    match (value, &of.kind) {
        (Value::Null, Kind::Primitive(Null))
        | (Value::Bool(_), Kind::Primitive(Boolean))
        | (Value::String(_), Kind::Primitive(String | Bytes) | Kind::Enum(_) | Kind::Fixed(_))
        | (Value::Array(_), Kind::Array(_))
        | (Value::Object(_), Kind::Record(_) | Kind::Map(_)) => true,
        (Value::String(text), Kind::Primitive(Float | Double)) => {
            matches!(&**text, "NaN" | "Infinity" | "-Infinity")
        }
        (Value::String(_), _) => matches!(of.logical, Some(Logical::Time(_))),
        (Value::Object(_), _) => of.logical == Some(Logical::Duration),
        _ => false,
    }
}

pub(super) fn too_much_work(limit: usize) -> Fault {
    Fault::limit(format!(
        "the value, its defaults and the branches that it could match have more than {limit} parts; send \
         less data, or wrap union values as {{\"TYPE\": VALUE}}"
    ))
}
