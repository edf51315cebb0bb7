//! The messages and enums of a schema and of its imports, with all names resolved.

use super::descriptor::qualify;
use super::scalar::{keyword, wire_type_of};
use super::wire::{Fault, RawValue, Reader};
use prost::encoding::WireType;
use prost_reflect::prost_types::field_descriptor_proto::{Label, Type};
use std::collections::BTreeMap;
use std::ops::Range;

#[derive(Debug, Default)]
pub(super) struct Types {
    /// Those of the schema itself come first, each before its nested ones.
    pub(super) messages: Vec<MessageType>,
    pub(super) enums: Vec<EnumType>,
    /// By full name.
    pub(super) symbols: BTreeMap<String, Symbol>,
    /// The messages at the top level of the schema, in the order of their message indexes.
    pub(super) top_level: Vec<usize>,
    pub(super) package: String,
}

/// What a full name stands for.
#[derive(Clone, Copy, Debug)]
pub(super) struct Symbol {
    /// 0 for the schema itself.
    pub(super) file: usize,
    pub(super) kind: SymbolKind,
}

#[derive(Clone, Copy, Debug)]
pub(super) enum SymbolKind {
    Message(usize),
    Enum(usize),
    Extension,
}

#[derive(Debug, Default)]
pub(super) struct MessageType {
    pub(super) full_name: String,
    pub(super) is_imported: bool,
    /// If so, the first field is the key and the second is the value.
    pub(super) is_map_entry: bool,
    /// In the order of the file, then the extensions.
    pub(super) fields: Vec<Field>,
    pub(super) oneofs: Vec<String>,
    pub(super) nested: Vec<usize>,
    pub(super) reserved: NumberSet,
    pub(super) extension_numbers: NumberSet,
    /// Indexes of `fields`. Of several fields with one number or name, only the first is listed.
    pub(super) by_number: Vec<usize>,
    pub(super) by_name: Vec<usize>,
    pub(super) required: Vec<usize>,
}

#[derive(Debug)]
pub(super) struct Field {
    /// An extension has its full name in brackets.
    pub(super) name: String,
    pub(super) json_name: String,
    pub(super) number: u32,
    pub(super) label: Label,
    pub(super) field_type: Type,
    /// The index of its message or enum; 0 for other types.
    pub(super) target: usize,
    pub(super) oneof: Option<usize>,
    /// Whether a reader can distinguish a zero value from an absent one.
    pub(super) has_presence: bool,
    pub(super) is_packed: bool,
    pub(super) needs_utf8: bool,
}

#[derive(Debug)]
pub(super) struct EnumType {
    pub(super) full_name: String,
    /// Whether readers reject numbers that have no constant, as they do in proto2.
    pub(super) is_closed: bool,
    /// Sorted by number. Aliases follow the first name.
    constants: Vec<(i32, String)>,
    by_name: Vec<usize>,
}

/// Ranges of numbers, sorted and without overlaps.
#[derive(Debug, Default)]
pub(super) struct NumberSet(Vec<Range<i64>>);

/// The values of a message with the indexes of their fields, sorted by that index.
pub(super) type FieldValues<'a> = Vec<(usize, RawValue<'a>)>;

impl Types {
    /// Looks a name up from the innermost scope outwards, and returns the first symbol that `accepts` takes.
    pub(super) fn resolve(
        &self,
        mut scope: &str,
        name: &str,
        accepts: impl Fn(Symbol) -> bool,
    ) -> Option<(&str, Symbol)> {
        let find = |full_name: &str| {
            let (full_name, symbol) = self.symbols.get_key_value(full_name)?;
            accepts(*symbol).then_some((full_name.as_str(), *symbol))
        };
        if let Some(full_name) = name.strip_prefix('.') {
            return find(full_name);
        }
        loop {
            let found = find(&qualify(scope, name));
            if found.is_some() || scope.is_empty() {
                return found;
            }
            scope = scope.rsplit_once('.').map_or("", |(outer, _)| outer);
        }
    }

    pub(super) fn message_named(&self, full_name: &str) -> Option<&MessageType> {
        match self.symbols.get(full_name)?.kind {
            SymbolKind::Message(index) => Some(&self.messages[index]),
            _ => None,
        }
    }

    /// The type of a field that is a message or a group.
    pub(super) fn message_of(&self, field: &Field) -> Option<&MessageType> {
        matches!(field.field_type, Type::Message | Type::Group).then(|| &self.messages[field.target])
    }

    pub(super) fn enum_of(&self, field: &Field) -> Option<&EnumType> {
        (field.field_type == Type::Enum).then(|| &self.enums[field.target])
    }

    /// The type of the entries of a field that is a map.
    pub(super) fn entry_of(&self, field: &Field) -> Option<&MessageType> {
        self.message_of(field).filter(|message| message.is_map_entry && field.is_repeated())
    }

    /// The type of one value of a field, as a .proto file names it.
    pub(super) fn type_name(&self, field: &Field) -> String {
        let plain = |field: &Field| match (self.message_of(field), self.enum_of(field)) {
            (Some(message), _) => message.full_name.clone(),
            (_, Some(enumeration)) => enumeration.full_name.clone(),
            _ => keyword(field.field_type),
        };
        match self.entry_of(field) {
            Some(entry) => format!("map<{}, {}>", plain(&entry.fields[0]), plain(&entry.fields[1])),
            None => plain(field),
        }
    }

    /// An estimate in bytes.
    pub(super) fn memory(&self) -> usize {
        // What an allocation costs beyond its content.
        const OVERHEAD: usize = 24;
        let text = |text: &String| text.len() + OVERHEAD;
        let field = |field: &Field| size_of::<Field>() + 24 + text(&field.name) + text(&field.json_name);
        let message = |message: &MessageType| {
            let ranges = message.reserved.0.len() + message.extension_numbers.0.len();
            let names: usize = message.oneofs.iter().chain([&message.full_name]).map(text).sum();
            2 * size_of::<MessageType>()
                + names
                + 16 * ranges
                + message.fields.iter().map(field).sum::<usize>()
        };
        let enumeration = |enumeration: &EnumType| {
            let constants: usize = enumeration.constants.iter().map(|(_, name)| 40 + text(name)).sum();
            2 * size_of::<EnumType>() + text(&enumeration.full_name) + constants
        };
        self.messages.iter().map(message).sum::<usize>()
            + self.enums.iter().map(enumeration).sum::<usize>()
            + self.symbols.keys().map(|name| 96 + text(name)).sum::<usize>()
    }
}

impl MessageType {
    /// Fills the lists for look-ups, once all fields are there.
    pub(super) fn index_fields(&mut self) {
        self.fields.shrink_to_fit();
        let fields = &self.fields;
        self.by_number = sorted_indexes(fields.len(), |index| fields[index].number);
        self.by_name = sorted_indexes(fields.len(), |index| &fields[index].name);
        self.required = self.by_number.clone();
        self.required.retain(|index| fields[*index].label == Label::Required);
        self.required.shrink_to_fit();
    }

    pub(super) fn index_of(&self, number: u32) -> Option<usize> {
        let position = self.by_number.binary_search_by_key(&number, |index| self.fields[*index].number);
        position.ok().map(|position| self.by_number[position])
    }

    pub(super) fn field(&self, number: u32) -> Option<&Field> {
        self.index_of(number).map(|index| &self.fields[index])
    }

    pub(super) fn field_named(&self, name: &str) -> Option<&Field> {
        let position = self.by_name.binary_search_by_key(&name, |index| &self.fields[*index].name);
        position.ok().map(|position| &self.fields[self.by_name[position]])
    }

    /// Reads the parts of one message as a parser merges them: packed fields are split, and the last field of a oneof
    /// replaces the others. Unknown fields are left out. Each value takes one from `budget`.
    pub(super) fn read_fields<'a>(
        &self,
        parts: impl IntoIterator<Item = &'a [u8]>,
        budget: &mut usize,
    ) -> Result<FieldValues<'a>, Fault> {
        let mut values = FieldValues::new();
        // For each oneof: its last field, and the position of that field's first value.
        let mut cases = BTreeMap::new();
        for part in parts {
            let mut reader = Reader::new(part);
            while let Some((number, raw)) = reader.field()? {
                let Some(index) = self.index_of(number) else { continue };
                let field = &self.fields[index];
                let mut push = |raw| {
                    *budget = budget.checked_sub(1).ok_or("there are too many fields and elements")?;
                    values.push((index, raw));
                    Ok::<_, Fault>(values.len() - 1)
                };
                if field.is_packed_in(raw.wire_type()) {
                    let mut elements = Reader::new(raw.content());
                    while !elements.is_empty() {
                        push(elements.value(number, field.wire_type())?)?;
                    }
                } else if raw.wire_type() == field.wire_type() {
                    let position = push(raw)?;
                    if let Some(oneof) = field.oneof
                        && cases.get(&oneof).is_none_or(|(case, _)| *case != index)
                    {
                        cases.insert(oneof, (index, position));
                    }
                }
            }
        }
        let mut positions = 0..;
        values.retain(|(index, _)| {
            let case = self.fields[*index].oneof.and_then(|oneof| cases.get(&oneof));
            positions.next() >= Some(case.map_or(0, |(_, first)| *first))
        });
        values.sort_by_key(|(index, _)| *index);
        Ok(values)
    }
}

impl Field {
    pub(super) fn is_repeated(&self) -> bool {
        self.label == Label::Repeated
    }

    /// The wire type of one value.
    pub(super) fn wire_type(&self) -> WireType {
        wire_type_of(self.field_type)
    }

    pub(super) fn is_numeric(&self) -> bool {
        !matches!(self.wire_type(), WireType::LengthDelimited | WireType::StartGroup)
    }

    /// Whether a value of this wire type holds packed elements. Readers accept them whatever the schema says.
    pub(super) fn is_packed_in(&self, wire_type: WireType) -> bool {
        wire_type == WireType::LengthDelimited && self.is_repeated() && self.is_numeric()
    }
}

impl EnumType {
    pub(super) fn new(full_name: String, is_closed: bool, mut constants: Vec<(i32, String)>) -> EnumType {
        constants.sort_by_key(|(number, _)| *number);
        let by_name = sorted_indexes(constants.len(), |index| &constants[index].1);
        EnumType { full_name, is_closed, constants, by_name }
    }

    pub(super) fn name_of(&self, number: i64) -> Option<&str> {
        let position = self.constants.partition_point(|(known, _)| i64::from(*known) < number);
        let (known, name) = self.constants.get(position)?;
        (i64::from(*known) == number).then_some(name)
    }

    pub(super) fn number_of(&self, name: &str) -> Option<i32> {
        let position = self.by_name.binary_search_by_key(&name, |index| &self.constants[*index].1);
        position.ok().map(|position| self.constants[self.by_name[position]].0)
    }
}

impl NumberSet {
    pub(super) fn new(ranges: impl Iterator<Item = Range<i64>>) -> NumberSet {
        let mut ranges: Vec<_> = ranges.filter(|range| !range.is_empty()).collect();
        ranges.sort_by_key(|range| range.start);
        ranges.dedup_by(|next, kept| {
            let overlaps = next.start <= kept.end;
            if overlaps {
                kept.end = kept.end.max(next.end);
            }
            overlaps
        });
        NumberSet(ranges)
    }

    pub(super) fn contains(&self, number: impl Into<i64>) -> bool {
        let number = number.into();
        let position = self.0.partition_point(|range| range.end <= number);
        self.0.get(position).is_some_and(|range| range.start <= number)
    }
}

/// The indexes below `count` in the order of their keys, with only the first of equal ones.
fn sorted_indexes<K: Ord>(count: usize, key: impl Fn(usize) -> K) -> Vec<usize> {
    let mut indexes: Vec<usize> = (0..count).collect();
    indexes.sort_by_key(|index| key(*index));
    indexes.dedup_by_key(|index| key(*index));
    indexes
}
