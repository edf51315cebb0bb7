//! From JSON to a payload.
//!
//! JSON without wrappers does not say which branch of a union it means, and `{"string": "x"}` may be a wrapper or a
//! map. So a value that has exactly the form that decoding gives is written as the value that is shown so. In any
//! other, wrappers are preferred.

use super::binary::{Input, write_bytes, write_size};
use super::branch::{BYTES_PER_STEP, Chooser, may_take, too_much_work, wrapper};
use super::fault::{Fault, Step, excerpt, list};
use super::model::{Field, Kind, Record, TypeId, Types};
use super::scalar;
use crate::exact;
use crate::limits::{MAX_DEPTH, MAX_VALUE_NODES};
use serde_json::{Map, Value};

/// The most values that one attempt writes or tries. Defaults and unions can multiply them.
const MAX_STEPS: usize = 2 * MAX_VALUE_NODES;
/// A failed branch costs this many steps, for its message.
const STEPS_PER_FAILURE: usize = 4;

/// The forms of JSON that are taken.
#[derive(Clone, Copy, PartialEq, Eq)]
enum Form {
    /// What decoding gives. The chooser has found that the value fits.
    Exact,
    /// Also wrappers, missing fields with defaults, and the underlying values of logical types.
    Lenient,
    /// A default in a schema: underlying values, and no wrappers.
    Default,
}

pub(super) fn encode(types: &Types, value: &Value) -> Result<Vec<u8>, Fault> {
    let mut chooser = Chooser::new(types);
    let form = if chooser.fits(types.root, value)? { Form::Exact } else { Form::Lenient };
    let mut encoder = Encoder { types, chooser, out: Vec::new(), steps: 0, depth: 0 };
    encoder.value(types.root, value, form)?;
    if types.has_bare_bytes() {
        let mut input = Input::new(&encoder.out);
        input.length()?;
        let length_bytes = input.position();
        encoder.out.drain(..length_bytes);
    }
    Ok(encoder.out)
}

struct Encoder<'a> {
    types: &'a Types,
    chooser: Chooser<'a>,
    out: Vec<u8>,
    steps: usize,
    depth: usize,
}

/// One way to write a value of a union.
struct Choice<'v> {
    index: usize,
    value: &'v Value,
}

impl Encoder<'_> {
    fn value(&mut self, id: TypeId, value: &Value, form: Form) -> Result<(), Fault> {
        self.steps += 1 + value.as_str().map_or(0, str::len) / BYTES_PER_STEP;
        if self.steps > MAX_STEPS {
            return Err(too_much_work(MAX_STEPS));
        }
        let types = self.types;
        match (&types[id].kind, value) {
            (Kind::Union(branches), _) => self.union(id, branches, value, form),
            (Kind::Record(_) | Kind::Map(_), _) if exact::long_number(value).is_some() => {
                Err(Fault::expected("an object", value))
            }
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
        Ok(())
    }

    fn record(&mut self, record: &Record, members: &Map<String, Value>, form: Form) -> Result<(), Fault> {
        self.check_fields(record, members, form)?;
        for field in &record.fields {
            let step = Step::Field(&field.name);
            match (members.get(&field.name), &field.default) {
                (Some(value), _) => self.part(step, field.type_id, value, form)?,
                (None, Some(default)) => self
                    .part(step, field.type_id, &default.value, Form::Default)
                    .map_err(|fault| fault.with_note(" in the schema's default; give the field a value"))?,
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
        let is_required = |field: &&Field| field.default.is_none();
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
        // A branch that keeps a number as it is comes first: a long before a float.
        let may_be_exact =
            form == Form::Exact || (form == Form::Lenient && !value.is_object() && !value.is_array());
        if may_be_exact && let Some(branch) = self.chooser.choose(id, branches, value)? {
            let content = wrapper(value).filter(|_| branch.is_wrapped).map_or(value, |(_, content)| content);
            write_size(branch.index, &mut self.out);
            return self.value(branches[branch.index], content, Form::Exact);
        }
        let start = self.out.len();
        let choices = choices(self.types, branches, value, form);
        let mut deepest: Option<(usize, Fault)> = None;
        for choice in &choices {
            write_size(choice.index, &mut self.out);
            match self.value(branches[choice.index], choice.value, form) {
                Ok(()) => return Ok(()),
                Err(fault) if fault.is_limit() => return Err(fault),
                Err(fault) => {
                    self.out.truncate(start);
                    self.steps += STEPS_PER_FAILURE;
                    // The content of a wrapper lies one level deeper in the input than its path says.
                    let depth = fault.depth() + usize::from(!std::ptr::eq(choice.value, value));
                    if deepest.as_ref().is_none_or(|(other, _)| depth > *other) {
                        deepest = Some((depth, fault));
                    }
                }
            }
        }
        Err(deepest.map(|(_, fault)| fault).unwrap_or_else(|| {
            Fault::expected(&format!("a value of the {}", self.types.describe(id)), value)
        }))
    }
}

/// The branches that may take a value, the best first.
fn choices<'v>(types: &Types, branches: &[TypeId], value: &'v Value, form: Form) -> Vec<Choice<'v>> {
    let branches = || branches.iter().map(|branch| &types[*branch]).enumerate();
    let wrapped = wrapper(value).filter(|_| form == Form::Lenient).and_then(|(name, content)| {
        let by_full_name = branches().find(|(_, branch)| branch.branch_name() == name);
        let by_short_name =
            || branches().find(|(_, branch)| branch.name().is_some_and(|own| own.short() == name));
        by_full_name.or_else(by_short_name).map(|(index, _)| Choice { index, value: content })
    });
    let bare = branches().filter(|(_, branch)| may_take(branch, value));
    wrapped.into_iter().chain(bare.map(|(index, _)| Choice { index, value })).collect()
}

fn missing(field: &Field) -> Fault {
    Fault::new("it is missing and has no default; add it").at(Step::Field(&field.name))
}
