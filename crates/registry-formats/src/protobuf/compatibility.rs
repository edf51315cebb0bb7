//! Whether a reader can read the data of a writer. Messages are paired by name, and their fields by number.

use super::types::{Field, MessageType, Types};
use crate::language::Incompatibility;
use crate::limits::MAX_INCOMPATIBILITIES;
use prost_reflect::prost_types::field_descriptor_proto::{Label, Type};
use std::collections::{BTreeMap, BTreeSet, VecDeque};

pub(super) fn incompatibilities(reader: &Types, writer: &Types) -> Vec<Incompatibility> {
    let mut comparison =
        Comparison { reader, writer, pending: VecDeque::new(), seen: BTreeSet::new(), reasons: Vec::new() };
    if reader.package != writer.package {
        let message = format!(
            "the reader has the package \"{}\", but the writer has \"{}\"",
            reader.package, writer.package
        );
        comparison.report("PACKAGE_CHANGED", String::new(), message);
    }
    let own = |types| own_messages(types).map(move |message| (local_name(types, message), message));
    // Of several messages with one name, the first counts.
    let read: BTreeMap<_, _> = own(reader).rev().collect();
    for (name, written) in own(writer) {
        match read.get(name) {
            Some(read) => comparison.enqueue(read, written),
            None => {
                let message = format!("the writer has the message {name}, but the reader does not");
                comparison.report("MESSAGE_REMOVED", written.full_name.clone(), message);
            }
        }
    }
    while let Some((read, written)) = comparison.pending.pop_front()
        && comparison.reasons.len() < MAX_INCOMPATIBILITIES
    {
        comparison.compare_fields(read, written);
        comparison.compare_removals_from_oneofs(read, written);
        comparison.compare_moves_into_oneofs(read, written);
    }
    comparison.reasons
}

/// The entry of a map is a part of its field, and has no name that counts.
fn own_messages(types: &Types) -> impl DoubleEndedIterator<Item = &MessageType> {
    types.messages.iter().filter(|message| !message.is_imported && !message.is_map_entry)
}

/// The name without the package of the schema, so that another package is one reason and not one for each message.
fn local_name<'a>(types: &Types, message: &'a MessageType) -> &'a str {
    let start = if message.is_imported || types.package.is_empty() { 0 } else { types.package.len() + 1 };
    &message.full_name[start..]
}

struct Comparison<'a> {
    reader: &'a Types,
    writer: &'a Types,
    /// Messages of the reader and of the writer that are still to be compared.
    pending: VecDeque<(&'a MessageType, &'a MessageType)>,
    seen: BTreeSet<(&'a str, &'a str)>,
    reasons: Vec<Incompatibility>,
}

impl<'a> Comparison<'a> {
    fn report(&mut self, kind: &'static str, path: String, message: String) {
        if self.reasons.len() < MAX_INCOMPATIBILITIES {
            self.reasons.push(Incompatibility { kind, path, message });
        }
    }

    fn enqueue(&mut self, read: &'a MessageType, written: &'a MessageType) {
        if self.seen.insert((&read.full_name, &written.full_name)) {
            self.pending.push_back((read, written));
        }
    }

    fn compare_fields(&mut self, read: &'a MessageType, written: &'a MessageType) {
        for field in fields(read) {
            let number = field.number;
            let counterpart = written.field(number);
            if field.label == Label::Required
                && counterpart.is_none_or(|other| other.label != Label::Required)
            {
                let message = format!("the reader requires field {number}, but the writer does not");
                self.report("REQUIRED_FIELD_ADDED", path(read, field), message);
            }
            if let Some(other) = counterpart
                && let Some(kind) = self.compare_types(field, other)
            {
                let ours = declared_type(self.reader, field);
                let theirs = declared_type(self.writer, other);
                let message = format!("field {number} is {ours} in the reader, but {theirs} in the writer");
                self.report(kind, path(read, field), message);
            }
        }
        for field in fields(written).filter(|field| field.label == Label::Required) {
            if read.field(field.number).is_none() {
                let message =
                    format!("the writer requires field {}, but the reader does not have it", field.number);
                self.report("REQUIRED_FIELD_REMOVED", path(written, field), message);
            }
        }
    }

    /// Returns the kind of the incompatibility.
    fn compare_types(&mut self, read: &Field, written: &Field) -> Option<&'static str> {
        let is_map = self.reader.entry_of(read).is_some();
        match (self.reader.message_of(read), self.writer.message_of(written)) {
            (None, None) if encoding(read.field_type) != encoding(written.field_type) => {
                Some("FIELD_SCALAR_KIND_CHANGED")
            }
            // A reader of one number skips a packed list. A reader of a list accepts one number.
            (None, None) => (written.is_numeric() && written.is_repeated() && !read.is_repeated())
                .then_some("FIELD_NUMERIC_LABEL_CHANGED"),
            (Some(ours), Some(theirs))
                if read.field_type == written.field_type
                    && is_map == self.writer.entry_of(written).is_some() =>
            {
                let is_same_type = is_map
                    || ours.full_name == theirs.full_name
                    || (ours.is_imported == theirs.is_imported
                        && local_name(self.reader, ours) == local_name(self.writer, theirs));
                if !is_same_type {
                    return Some("FIELD_NAMED_TYPE_CHANGED");
                }
                self.enqueue(ours, theirs);
                None
            }
            _ => Some("FIELD_KIND_CHANGED"),
        }
    }

    /// A oneof may be renamed or removed as a whole. If it stays, it keeps its fields.
    fn compare_removals_from_oneofs(&mut self, read: &MessageType, written: &MessageType) {
        let by_name: BTreeMap<&String, usize> = read.oneofs.iter().zip(0..).collect();
        let reader_oneof = |field: &Field| read.field(field.number)?.oneof;
        let existing = oneof_members(read);
        for (oneof, members) in oneof_members(written) {
            let name = &written.oneofs[oneof];
            let namesake = by_name.get(name).copied().filter(|index| existing.contains_key(index));
            let Some(counterpart) = namesake.or_else(|| members.iter().find_map(|field| reader_oneof(field)))
            else {
                continue;
            };
            for field in members.iter().filter(|field| reader_oneof(field) != Some(counterpart)) {
                let message = format!(
                    "the writer has field {} in the oneof {name}, but the reader does not",
                    field.number
                );
                self.report("ONEOF_FIELD_REMOVED", path(written, field), message);
            }
        }
    }

    /// The reader keeps one field of a oneof, so the writer must never set two of them.
    fn compare_moves_into_oneofs(&mut self, read: &MessageType, written: &MessageType) {
        for (oneof, members) in oneof_members(read) {
            let origins: Vec<&Field> =
                members.iter().filter_map(|field| written.field(field.number)).collect();
            let Some((first, others)) = origins.split_first() else { continue };
            let Some(other) = others.iter().find(|other| other.oneof.is_none() || other.oneof != first.oneof)
            else {
                continue;
            };
            let kind = if origins.iter().any(|field| field.oneof.is_some()) {
                "FIELD_MOVED_TO_EXISTING_ONEOF"
            } else {
                "MULTIPLE_FIELDS_MOVED_TO_ONEOF"
            };
            let name = &read.oneofs[oneof];
            let numbers = format!("{} and {}", first.number, other.number);
            let message = format!(
                "the reader has the fields {numbers} in the oneof {name}, but the writer may set both"
            );
            self.report(kind, format!("{}.{name}", read.full_name), message);
        }
    }
}

fn fields(message: &MessageType) -> impl Iterator<Item = &Field> {
    message.by_number.iter().map(|index| &message.fields[*index])
}

fn oneof_members(message: &MessageType) -> BTreeMap<usize, Vec<&Field>> {
    let mut members = BTreeMap::<usize, Vec<&Field>>::new();
    for field in fields(message) {
        if let Some(oneof) = field.oneof {
            members.entry(oneof).or_default().push(field);
        }
    }
    members
}

/// One type for all that are written in the same way.
fn encoding(field_type: Type) -> Type {
    match field_type {
        Type::Int32 | Type::Uint32 | Type::Uint64 | Type::Bool | Type::Enum => Type::Int64,
        Type::Sint32 => Type::Sint64,
        Type::Sfixed32 => Type::Fixed32,
        Type::Sfixed64 => Type::Fixed64,
        Type::String => Type::Bytes,
        other => other,
    }
}

fn declared_type(types: &Types, field: &Field) -> String {
    let label = if field.is_repeated() && types.entry_of(field).is_none() { "repeated " } else { "" };
    let group = if field.field_type == Type::Group { "group " } else { "" };
    format!("{label}{group}{}", types.type_name(field))
}

fn path(message: &MessageType, field: &Field) -> String {
    format!("{}.{}", message.full_name, field.name)
}
