//! Reads the keywords that contain no subschema.

use super::graph::{Assertions, Types, value_key};
use super::number::{self, Bound, End};
use serde_json::{Map, Value};
use std::collections::{BTreeMap, BTreeSet};

/// The form that the value of a keyword should have had.
pub(super) type Form = &'static str;

/// Adds one keyword of `schema`. Other keywords change nothing.
pub(super) fn read(
    assertions: &mut Assertions,
    keyword: &str,
    value: &Value,
    schema: &Map<String, Value>,
) -> Result<(), Form> {
    // In draft 4, `exclusiveMinimum` is a flag of `minimum`. Neither form can be mistaken for the other.
    let is_set = |flag: &str| schema.get(flag) == Some(&Value::Bool(true));
    match keyword {
        "type" => assertions.types = types(value).ok_or(TYPE_FORM)?,
        "enum" => restrict_values(assertions, value.as_array().ok_or("an array")?),
        "const" => restrict_values(assertions, std::slice::from_ref(value)),
        "exclusiveMinimum" | "exclusiveMaximum" if value.is_boolean() => {}
        "minimum" => tighten(&mut assertions.minimum, bound(value, is_set("exclusiveMinimum"))?, End::Lower),
        "maximum" => tighten(&mut assertions.maximum, bound(value, is_set("exclusiveMaximum"))?, End::Upper),
        "exclusiveMinimum" => tighten(&mut assertions.minimum, bound(value, true)?, End::Lower),
        "exclusiveMaximum" => tighten(&mut assertions.maximum, bound(value, true)?, End::Upper),
        "multipleOf" => {
            let divisor = value.as_number().filter(|number| number.as_f64() > Some(0.0));
            assertions.multiple_of = Some(number::canonical(divisor.ok_or("a number above 0")?));
        }
        "minLength" => assertions.length.min = count(value)?,
        "maxLength" => assertions.length.max = count(value)?,
        "minItems" => assertions.item_count.min = count(value)?,
        "maxItems" => assertions.item_count.max = count(value)?,
        "minContains" => assertions.contains_count.min = count(value)?,
        "maxContains" => assertions.contains_count.max = count(value)?,
        "minProperties" => assertions.property_count.min = count(value)?,
        "maxProperties" => assertions.property_count.max = count(value)?,
        "uniqueItems" => assertions.unique_items = value.as_bool().ok_or("true or false")?,
        "required" => assertions.required = names(value)?,
        _ => {}
    }
    Ok(())
}

const TYPE_FORM: Form =
    "one of object, array, string, integer, number, boolean or null, or an array of these";

fn types(value: &Value) -> Option<Types> {
    let names = value.as_array().map_or(std::slice::from_ref(value), Vec::as_slice);
    let add = |types: Types, name: &Value| Some(types | Types::from_name(name.as_str()?)?);
    names.iter().try_fold(Types::NONE, add).filter(|types| !types.is_empty())
}

fn restrict_values(assertions: &mut Assertions, values: &[Value]) {
    let mut values: BTreeMap<_, _> = values.iter().map(|value| (value_key(value), value.clone())).collect();
    if let Some(earlier) = &assertions.values {
        values.retain(|key, _| earlier.contains_key(key));
    }
    assertions.values = Some(values);
}

fn bound(value: &Value, exclusive: bool) -> Result<Bound, Form> {
    Ok(Bound { limit: number::canonical(value.as_number().ok_or("a number")?), exclusive })
}

fn tighten(slot: &mut Option<Bound>, bound: Bound, end: End) {
    if slot.as_ref().is_none_or(|earlier| bound.implies(earlier, end)) {
        *slot = Some(bound);
    }
}

fn count(value: &Value) -> Result<u64, Form> {
    let whole =
        || value.as_f64().filter(|count| *count >= 0.0 && count.fract() == 0.0).map(|count| count as u64);
    value.as_u64().or_else(whole).ok_or("a non-negative integer")
}

/// Reads a list of required properties.
pub(super) fn names(value: &Value) -> Result<BTreeSet<String>, Form> {
    let names = value
        .as_array()
        .and_then(|names| names.iter().map(|name| name.as_str().map(str::to_owned)).collect());
    names.ok_or("an array of property names")
}
