//! The rules for types, listed values, numbers, strings and counts. None of them needs another goal.

use super::listed::ListedValue;
use super::subschema::{Budget, Subschema};
use super::writer::Writer;
use crate::json::graph::{Assertions, Count, Types};
use crate::json::number::{Bound, End, is_multiple};
use crate::json::text::{excerpt, quote};
use serde_json::{Number, Value};

/// A keyword of the reader that refuses values of the writer.
pub(super) struct Difference {
    pub(super) kind: &'static str,
    /// The keyword, as a JSON Pointer from the subschema without the first slash.
    pub(super) keyword: String,
    pub(super) message: String,
}

impl Difference {
    pub(super) fn new(
        kind: &'static str,
        keyword: impl Into<String>,
        message: impl Into<String>,
    ) -> Difference {
        Difference { kind, keyword: keyword.into(), message: message.into() }
    }
}

/// The keywords of a count, each with the kinds for a new and for a tighter limit.
pub(super) struct CountKeywords {
    min: [&'static str; 3],
    max: [&'static str; 3],
}

const LENGTH: CountKeywords = CountKeywords {
    min: ["minLength", "MIN_LENGTH_ADDED", "MIN_LENGTH_INCREASED"],
    max: ["maxLength", "MAX_LENGTH_ADDED", "MAX_LENGTH_DECREASED"],
};
pub(super) const ITEMS: CountKeywords = CountKeywords {
    min: ["minItems", "MIN_ITEMS_ADDED", "MIN_ITEMS_INCREASED"],
    max: ["maxItems", "MAX_ITEMS_ADDED", "MAX_ITEMS_DECREASED"],
};
pub(super) const PROPERTIES: CountKeywords = CountKeywords {
    min: ["minProperties", "MIN_PROPERTIES_ADDED", "MIN_PROPERTIES_INCREASED"],
    max: ["maxProperties", "MAX_PROPERTIES_ADDED", "MAX_PROPERTIES_DECREASED"],
};

/// Whether the writer has a list of values, and the reader accepts each.
pub(super) fn accepts_listed_values(reader: Subschema<'_>, writer: &Writer<'_>, budget: &Budget) -> bool {
    let is_safe = |value: ListedValue<'_>| {
        value.matches(reader, budget) == Some(true) || !value.may_be_written_by(writer, budget)
    };
    if let Some(values) = writer.values() {
        return values.iter().all(|(key, value)| !budget.is_spent() && is_safe(ListedValue { key, value }));
    }
    let constants = [("null", Value::Null), ("true", Value::Bool(true)), ("false", Value::Bool(false))];
    (writer.types - Types::NULL - Types::BOOLEAN).is_empty()
        && constants.iter().all(|(key, value)| is_safe(ListedValue { key, value }))
}

pub(super) fn compare_types(reader: Types, writer: Types) -> Option<Difference> {
    let missing = writer - reader;
    if missing.is_empty() {
        return None;
    }
    let kind = if reader.overlaps(writer) || reader.is_empty() { "TYPE_NARROWED" } else { "TYPE_CHANGED" };
    let accepted =
        if reader.is_empty() { "no value".to_owned() } else { format!("only {}", reader.describe()) };
    let missing = missing.describe();
    let message = format!(
        "the writer can write {missing}, but the reader accepts {accepted}; make the reader accept both"
    );
    Some(Difference::new(kind, "type", message))
}

/// Compares the reader's `enum` or `const`.
pub(super) fn compare_values(
    reader: &Assertions,
    writer: &Writer<'_>,
    budget: &Budget,
) -> Option<Difference> {
    let accepted = reader.values.as_ref()?;
    let Some(written) = writer.values() else {
        let message = "the reader accepts only the values of an enum or a const, but the writer can write \
            others; remove the list from the reader";
        return Some(Difference::new("ENUM_ARRAY_ADDED", "enum", message));
    };
    let values = written.iter().map(|(key, value)| ListedValue { key, value });
    let mut values = values.take_while(|value| budget.pay(1 + value.key.len() / 64));
    let missing =
        values.find(|value| !accepted.contains_key(value.key) && value.may_be_written_by(writer, budget))?;
    let has_new = budget.pay(accepted.len()) && accepted.keys().any(|key| !written.contains_key(key));
    let kind = if has_new { "ENUM_ARRAY_CHANGED" } else { "ENUM_ARRAY_NARROWED" };
    let message = format!(
        "the writer can write {}, but the reader does not list it; add it to the reader's enum",
        excerpt(missing.key)
    );
    Some(Difference::new(kind, "enum", message))
}

pub(super) fn compare_numbers(
    reader: &Assertions,
    writer: &Writer<'_>,
) -> impl Iterator<Item = Difference> + use<> {
    let bound = |end| compare_bound(reader.bound(end)?, writer.bound(end), end);
    let divisor = reader.multiple_of.as_ref().and_then(|divisor| compare_divisor(divisor, writer));
    [bound(End::Lower), bound(End::Upper), divisor].into_iter().flatten()
}

fn compare_bound(reader: &Bound, writer: Option<Bound>, end: End) -> Option<Difference> {
    if writer.as_ref().is_some_and(|bound| bound.implies(reader, end)) {
        return None;
    }
    let names = match (end, reader.exclusive) {
        (End::Lower, false) => ["minimum", "MINIMUM_ADDED", "MINIMUM_INCREASED"],
        (End::Lower, true) => ["exclusiveMinimum", "EXCLUSIVE_MINIMUM_ADDED", "EXCLUSIVE_MINIMUM_INCREASED"],
        (End::Upper, false) => ["maximum", "MAXIMUM_ADDED", "MAXIMUM_DECREASED"],
        (End::Upper, true) => ["exclusiveMaximum", "EXCLUSIVE_MAXIMUM_ADDED", "EXCLUSIVE_MAXIMUM_DECREASED"],
    };
    Some(tighter_limit(names, &reader.limit, writer.map(|bound| bound.limit)))
}

fn tighter_limit(
    [keyword, added, tightened]: [&'static str; 3],
    reader: &Number,
    writer: Option<Number>,
) -> Difference {
    match writer {
        Some(writer) => {
            let message = format!(
                "the reader has {keyword} {reader}, but the writer's limit is {writer}; relax the reader's limit"
            );
            Difference::new(tightened, keyword, message)
        }
        None => {
            let message = format!(
                "the reader has {keyword} {reader}, but the writer has no such limit; remove it from the reader"
            );
            Difference::new(added, keyword, message)
        }
    }
}

fn compare_divisor(divisor: &Number, writer: &Writer<'_>) -> Option<Difference> {
    let divisors = || writer.assertions().filter_map(|assertions| assertions.multiple_of.as_ref());
    let one = (!writer.types.overlaps(Types::FRACTION)).then(|| Number::from(1));
    if divisors().any(|own| is_multiple(own, divisor)) || one.is_some_and(|one| is_multiple(&one, divisor)) {
        return None;
    }
    let kind = match divisors().next() {
        None => "MULTIPLE_OF_ADDED",
        Some(own) if is_multiple(divisor, own) => "MULTIPLE_OF_EXPANDED",
        Some(_) => "MULTIPLE_OF_CHANGED",
    };
    let message = format!(
        "the reader accepts only multiples of {divisor}, but the writer can write other numbers; remove \
         multipleOf from the reader, or use a divisor of the writer's value"
    );
    Some(Difference::new(kind, "multipleOf", message))
}

pub(super) fn compare_strings(
    reader: &Assertions,
    writer: &Writer<'_>,
) -> impl Iterator<Item = Difference> + use<> {
    let patterns = || writer.assertions().filter_map(|assertions| assertions.pattern.as_ref());
    let pattern = reader.pattern.as_ref().filter(|pattern| patterns().all(|own| own != *pattern)).map(|pattern| {
        let pattern = quote(&pattern.text);
        let kind = if patterns().next().is_some() { "PATTERN_CHANGED" } else { "PATTERN_ADDED" };
        let message = format!(
            "the reader has the pattern {pattern}, but the writer does not; patterns are compared as text, \
             so remove it from the reader, or put it next to the writer's in an anyOf"
        );
        Difference::new(kind, "pattern", message)
    });
    compare_counts(reader.length, writer.count(|assertions| assertions.length), &LENGTH).chain(pattern)
}

pub(super) fn compare_counts(
    reader: Count,
    writer: Count,
    keywords: &CountKeywords,
) -> impl Iterator<Item = Difference> + use<> {
    let min = (reader.min > writer.min).then(|| {
        tighter_limit(keywords.min, &reader.min.into(), (writer.min > 0).then(|| writer.min.into()))
    });
    let max = (reader.max < writer.max).then(|| {
        tighter_limit(keywords.max, &reader.max.into(), (writer.max < u64::MAX).then(|| writer.max.into()))
    });
    min.into_iter().chain(max)
}
