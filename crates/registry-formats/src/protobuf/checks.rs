//! The rules of protoc that a new schema must follow. A file that breaks one has a meaning, but clients cannot load it.

use super::descriptor::{EnumProto, FieldProto, FileProto, MessageProto, flag, qualify};
use super::types::NumberSet;
use std::collections::{BTreeMap, BTreeSet};
use std::ops::Range;

/// The field numbers that Protobuf keeps for itself.
const RESERVED_BY_PROTOBUF: Range<i32> = 19_000..20_000;

/// Checks a file whose names are resolved. The error says what is wrong.
pub(super) fn check(file: &FileProto) -> Result<(), String> {
    let scope = &file.package;
    let services = file.services.iter().map(|service| &service.name);
    check_unique(scope, declared_names(&file.messages, &file.enums, &file.extensions).chain(services))?;
    for service in &file.services {
        check_unique(&qualify(scope, &service.name), service.methods.iter().map(|method| &method.name))?;
    }
    file.enums.iter().try_for_each(|enumeration| check_enum(scope, enumeration, file.is_proto3()))?;
    file.messages.iter().try_for_each(|message| check_message(scope, message, file.is_proto3()))
}

/// The constants of an enum belong to the scope around it.
fn declared_names<'a>(
    messages: &'a [MessageProto],
    enums: &'a [EnumProto],
    extensions: &'a [FieldProto],
) -> impl Iterator<Item = &'a String> {
    let constants = enums.iter().flat_map(|enumeration| &enumeration.values).map(|value| &value.name);
    let names = messages.iter().map(|message| &message.name);
    let names = names.chain(enums.iter().map(|enumeration| &enumeration.name));
    names.chain(constants).chain(extensions.iter().map(|extension| &extension.name))
}

fn check_unique<'a>(scope: &str, mut names: impl Iterator<Item = &'a String>) -> Result<(), String> {
    let mut seen = BTreeSet::new();
    match names.find(|name| !seen.insert(*name)) {
        Some(name) => Err(format!("{} is declared twice; rename one", qualify(scope, name))),
        None => Ok(()),
    }
}

fn check_message(scope: &str, message: &MessageProto, is_proto3: bool) -> Result<(), String> {
    let scope = &qualify(scope, &message.name);
    let fields = message.fields.iter().map(|field| &field.name);
    let oneofs = message.oneofs.iter().map(|oneof| &oneof.name);
    let names = declared_names(&message.messages, &message.enums, &message.extensions);
    check_unique(scope, names.chain(fields).chain(oneofs))?;
    check_fields(scope, message, is_proto3)?;
    message.enums.iter().try_for_each(|enumeration| check_enum(scope, enumeration, is_proto3))?;
    message.messages.iter().try_for_each(|nested| check_message(scope, nested, is_proto3))
}

fn check_fields(scope: &str, message: &MessageProto, is_proto3: bool) -> Result<(), String> {
    let ranges = message.reserved_ranges.iter().chain(&message.extension_ranges);
    if ranges.clone().any(|range| range.start >= range.end) {
        return Err(format!("a range of numbers in {scope} ends before it starts"));
    }
    let reserved = NumberSet::new(ranges.map(|range| range.start.into()..range.end.into()));
    let reserved_names: BTreeSet<_> = message.reserved_names.iter().collect();
    let mut numbers = BTreeMap::new();
    let mut json_names = BTreeMap::new();
    for field in &message.fields {
        let FieldProto { name, number, .. } = field;
        if let Some(other) = numbers.insert(number, name) {
            return Err(format!(
                "{scope}: the fields {other} and {name} have the number {number}; change one"
            ));
        } else if reserved.contains(*number) || RESERVED_BY_PROTOBUF.contains(number) {
            return Err(format!("{scope}.{name} has the reserved number {number}; choose another"));
        } else if reserved_names.contains(name) {
            return Err(format!("{scope}.{name} has a reserved name; choose another"));
        } else if is_proto3 && let Some(other) = json_names.insert(field.json_name(), name) {
            return Err(format!(
                "{scope}: the fields {other} and {name} have the same JSON name; rename one"
            ));
        }
    }
    Ok(())
}

fn check_enum(scope: &str, enumeration: &EnumProto, is_proto3: bool) -> Result<(), String> {
    let scope = qualify(scope, &enumeration.name);
    let first =
        enumeration.values.first().ok_or_else(|| format!("the enum {scope} needs at least one constant"))?;
    if is_proto3 && first.number != 0 {
        return Err(format!("the first constant of the enum {scope} must be 0 in proto3"));
    }
    let ranges = enumeration.reserved_ranges.iter();
    let reserved = NumberSet::new(ranges.map(|range| range.start.into()..i64::from(range.end) + 1));
    let reserved_names: BTreeSet<_> = enumeration.reserved_names.iter().collect();
    let allows_aliases = flag(&enumeration.options, 2, "allow_alias") == Some(true);
    let mut numbers = BTreeMap::new();
    for value in &enumeration.values {
        let name = &value.name;
        if reserved.contains(value.number) || reserved_names.contains(name) {
            return Err(format!(
                "{scope}: the constant {name} has a reserved name or number; choose another"
            ));
        } else if !allows_aliases && let Some(other) = numbers.insert(value.number, name) {
            return Err(format!(
                "{scope}: {other} and {name} have the same number; change one, or set allow_alias"
            ));
        }
    }
    Ok(())
}
