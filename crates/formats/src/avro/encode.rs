//! From JSON to a payload.
//!
//! JSON without wrappers does not say which branch of a union it means, and `{"string": "x"}` may be a wrapper or a
//! map. So the first attempt takes only what `decode` gives, which makes the two calls inverse. The second takes all
//! other forms, and prefers wrappers.

use super::binary::{write_bytes, write_size};
use super::decode::decode_as;
use super::fault::{Fault, Step, excerpt, list};
use super::logical::Logical;
use super::model::{Field, Kind, Primitive, Record, Type, TypeId, Types};
use super::scalar;
use crate::limits::{MAX_DEPTH, MAX_VALUE_NODES};
use serde_json::{Map, Value};

/// The most values that one attempt writes or tries. Defaults and unions can multiply them.
const MAX_STEPS: usize = 2 * MAX_VALUE_NODES;
/// This many bytes of text count as one step.
const BYTES_PER_STEP: usize = 64;
/// A failed branch costs this many steps, for its message.
const STEPS_PER_FAILURE: usize = 4;

/// The forms of JSON that are taken.
#[derive(Clone, Copy, PartialEq, Eq)]
enum Form {
    /// Only what `decode` gives.
    Exact,
    /// Also wrappers, missing fields with defaults, and the underlying values of logical types.
    Lenient,
    /// A default in a schema: underlying values, and no wrappers.
    Default,
}

pub(super) fn encode(types: &Types, value: &Value) -> Result<Vec<u8>, Fault> {
    let attempt = |form| {
        let mut encoder = Encoder { types, out: Vec::new(), steps: 0, depth: 0 };
        encoder.value(types.root, value, form).map(|()| encoder.out)
    };
    attempt(Form::Exact).or_else(|fault| if fault.is_limit() { Err(fault) } else { attempt(Form::Lenient) })
}

struct Encoder<'a> {
    types: &'a Types,
    out: Vec<u8>,
    steps: usize,
    depth: usize,
}

/// One way to write a value of a union.
struct Choice<'v> {
    index: usize,
    value: &'v Value,
    form: Form,
}

impl Encoder<'_> {
    fn value(&mut self, id: TypeId, value: &Value, form: Form) -> Result<(), Fault> {
        self.steps += 1 + value.as_str().map_or(0, str::len) / BYTES_PER_STEP;
        if self.steps > MAX_STEPS {
            return Err(too_much_work());
        }
        let types = self.types;
        match (&types[id].kind, value) {
            (Kind::Union(branches), _) => self.union(id, branches, value, form),
            (Kind::Record(record), Value::Object(members)) => self.record(record, members, form),
            (Kind::Array(inner), Value::Array(items)) => self.array(*inner, items, form),
            (Kind::Map(inner), Value::Object(entries)) => self.map(*inner, entries, form),
            (Kind::Record(_) | Kind::Map(_), _) => Err(Fault::expected("an object", value)),
            (Kind::Array(_), _) => Err(Fault::expected("an array", value)),
            _ => self.scalar(id, value, form),
        }
    }

    fn part(&mut self, step: Step<'_>, id: TypeId, value: &Value, form: Form) -> Result<(), Fault> {
        if self.depth == MAX_DEPTH {
            return Err(Fault::too_deep());
        }
        self.depth += 1;
        let result = self.value(id, value, form);
        self.depth -= 1;
        result.map_err(|fault| fault.at(step))
    }

    fn scalar(&mut self, id: TypeId, value: &Value, form: Form) -> Result<(), Fault> {
        let of = &self.types[id];
        let start = self.out.len();
        if form == Form::Default && scalar::write(of, None, value, &mut self.out).is_ok() {
            return Ok(());
        }
        scalar::write(of, of.logical, value, &mut self.out)?;
        if of.logical.is_some() {
            // A short number can stand for a long decimal, whose conversion is slow.
            self.steps += (self.out.len() - start).pow(2) / (16 * BYTES_PER_STEP);
        }
        let is_unambiguous = of.logical.is_none() && !value.is_number();
        if form != Form::Exact || is_unambiguous || decode_as(self.types, id, &self.out[start..])? == *value {
            return Ok(());
        }
        Err(Fault::expected("the form in which such a value is shown", value))
    }

    fn record(&mut self, record: &Record, members: &Map<String, Value>, form: Form) -> Result<(), Fault> {
        self.check_fields(record, members, form)?;
        for field in &record.fields {
            let step = Step::Field(&field.name);
            match (members.get(&field.name), &field.default) {
                (Some(value), _) => self.part(step, field.type_id, value, form)?,
                (None, Some(default)) => {
                    self.part(step, field.type_id, &default.value, Form::Default).map_err(|fault| {
                        fault.with_note(" in the default of the schema; give the field a value")
                    })?
                }
                (None, None) => return Err(missing(field)),
            }
        }
        Ok(())
    }

    /// Runs before any field is written, so that the wrong branch of a union fails early.
    fn check_fields(
        &mut self,
        record: &Record,
        members: &Map<String, Value>,
        form: Form,
    ) -> Result<(), Fault> {
        if form != Form::Default
            && let Some(key) = members.keys().find(|key| record.position(key).is_none())
        {
            let name = excerpt(record.header.name.full());
            let fields = list(record.fields.iter().map(|field| &field.name));
            return Err(Fault::new(format!("{name} has no such field; it has {fields}")).at(Step::Field(key)));
        }
        self.steps += record.fields.len() / 16;
        let is_required = |field: &&Field| form == Form::Exact || field.default.is_none();
        match record.fields.iter().filter(is_required).find(|field| !members.contains_key(&field.name)) {
            Some(field) => Err(missing(field)),
            None => Ok(()),
        }
    }

    fn array(&mut self, inner: TypeId, items: &[Value], form: Form) -> Result<(), Fault> {
        self.begin_block(items.len());
        for (index, item) in (0..).zip(items) {
            self.part(Step::Item(index), inner, item, form)?;
        }
        self.out.push(0);
        Ok(())
    }

    fn map(&mut self, inner: TypeId, entries: &Map<String, Value>, form: Form) -> Result<(), Fault> {
        self.begin_block(entries.len());
        for (key, value) in entries {
            self.steps += key.len() / BYTES_PER_STEP;
            write_bytes(key.as_bytes(), &mut self.out);
            self.part(Step::Key(key), inner, value, form)?;
        }
        self.out.push(0);
        Ok(())
    }

    fn begin_block(&mut self, count: usize) {
        if count > 0 {
            write_size(count, &mut self.out);
        }
    }

    fn union(&mut self, id: TypeId, branches: &[TypeId], value: &Value, form: Form) -> Result<(), Fault> {
        self.steps += branches.len() / 16;
        let start = self.out.len();
        let choices = choices(self.types, branches, value, form);
        let mut deepest: Option<Fault> = None;
        for choice in &choices {
            write_size(choice.index, &mut self.out);
            match self.value(branches[choice.index], choice.value, choice.form) {
                Ok(()) => return Ok(()),
                Err(fault) if fault.is_limit() => return Err(fault),
                Err(fault) => {
                    self.out.truncate(start);
                    self.steps += STEPS_PER_FAILURE;
                    if choice.form == form
                        && deepest.as_ref().is_none_or(|other| fault.depth() > other.depth())
                    {
                        deepest = Some(fault);
                    }
                }
            }
        }
        Err(deepest.unwrap_or_else(|| {
            Fault::expected(&format!("a value of the {}", self.types.describe(id)), value)
        }))
    }
}

/// The branches that may take a value, the best first.
fn choices<'v>(types: &Types, branches: &[TypeId], value: &'v Value, form: Form) -> Vec<Choice<'v>> {
    let branches = || branches.iter().map(|branch| &types[*branch]).enumerate();
    let bare = |form| {
        branches().filter(|(_, branch)| may_take(branch, value)).map(move |(index, _)| Choice {
            index,
            value,
            form,
        })
    };
    let mut choices = Vec::new();
    match value {
        _ if form != Form::Lenient => {}
        Value::Object(members) if members.len() == 1 => {
            for (name, value) in members {
                let by_full_name = branches().find(|(_, branch)| branch.branch_name() == name);
                let by_short_name =
                    || branches().find(|(_, branch)| branch.name().is_some_and(|own| own.short() == name));
                choices.extend(by_full_name.or_else(by_short_name).map(|(index, _)| Choice {
                    index,
                    value,
                    form,
                }));
            }
        }
        // A branch that keeps the value as it is comes first: a long before a float.
        Value::Number(_) | Value::String(_) => choices.extend(bare(Form::Exact)),
        _ => {}
    }
    choices.extend(bare(form));
    choices
}

/// Whether a type has values with this type of JSON.
fn may_take(of: &Type, value: &Value) -> bool {
    use Primitive::{Boolean, Bytes, Double, Float, Int, Long, Null, String};
    match (value, &of.kind) {
        (Value::Null, Kind::Primitive(Null))
        | (Value::Bool(_), Kind::Primitive(Boolean))
        | (Value::Number(_), Kind::Primitive(Int | Long | Float | Double))
        | (Value::String(_), Kind::Primitive(String | Bytes) | Kind::Enum(_) | Kind::Fixed(_))
        | (Value::Array(_), Kind::Array(_))
        | (Value::Object(_), Kind::Record(_) | Kind::Map(_)) => true,
        (Value::String(text), Kind::Primitive(Float | Double)) => {
            matches!(&**text, "NaN" | "Infinity" | "-Infinity")
        }
        (Value::String(_), _) => matches!(of.logical, Some(Logical::Time(_))),
        (Value::Number(_), _) => matches!(of.logical, Some(Logical::Decimal { .. } | Logical::BigDecimal)),
        (Value::Object(_), _) => of.logical == Some(Logical::Duration),
        _ => false,
    }
}

fn missing(field: &Field) -> Fault {
    Fault::new("it is missing and has no default; add it").at(Step::Field(&field.name))
}

fn too_much_work() -> Fault {
    Fault::limit(format!(
        "the value, its defaults and the branches that it may fit have more than {MAX_STEPS} parts; \
         send less, or wrap values of unions as {{\"TYPE\": VALUE}}"
    ))
}
