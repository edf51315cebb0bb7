//! A FileDescriptorProto whose options stay bytes. The types of `prost` drop custom options when they decode.

use super::wire::{RawValue, Reader};
use prost::Message;
use prost_reflect::prost_types::UninterpretedOption;
use prost_reflect::prost_types::field_descriptor_proto::{Label, Type};

/// The field of each message of options that holds the options which are known only by name.
pub(super) const UNINTERPRETED_OPTION: u32 = 999;

#[derive(Clone, Message)]
pub(super) struct FileProto {
    #[prost(string, tag = "1")]
    pub(super) name: String,
    #[prost(string, tag = "2")]
    pub(super) package: String,
    #[prost(string, repeated, tag = "3")]
    pub(super) imports: Vec<String>,
    #[prost(message, repeated, tag = "4")]
    pub(super) messages: Vec<MessageProto>,
    #[prost(message, repeated, tag = "5")]
    pub(super) enums: Vec<EnumProto>,
    #[prost(message, repeated, tag = "6")]
    pub(super) services: Vec<ServiceProto>,
    #[prost(message, repeated, tag = "7")]
    pub(super) extensions: Vec<FieldProto>,
    #[prost(bytes = "vec", tag = "8")]
    pub(super) options: Vec<u8>,
    /// Indexes of `imports`.
    #[prost(int32, repeated, packed = "false", tag = "10")]
    pub(super) public_imports: Vec<i32>,
    #[prost(int32, repeated, packed = "false", tag = "11")]
    pub(super) weak_imports: Vec<i32>,
    /// Empty for proto2.
    #[prost(string, tag = "12")]
    pub(super) syntax: String,
}

#[derive(Clone, Message)]
pub(super) struct MessageProto {
    #[prost(string, tag = "1")]
    pub(super) name: String,
    #[prost(message, repeated, tag = "2")]
    pub(super) fields: Vec<FieldProto>,
    #[prost(message, repeated, tag = "3")]
    pub(super) messages: Vec<MessageProto>,
    #[prost(message, repeated, tag = "4")]
    pub(super) enums: Vec<EnumProto>,
    #[prost(message, repeated, tag = "5")]
    pub(super) extension_ranges: Vec<RangeProto>,
    #[prost(message, repeated, tag = "6")]
    pub(super) extensions: Vec<FieldProto>,
    #[prost(bytes = "vec", tag = "7")]
    pub(super) options: Vec<u8>,
    #[prost(message, repeated, tag = "8")]
    pub(super) oneofs: Vec<OneofProto>,
    #[prost(message, repeated, tag = "9")]
    pub(super) reserved_ranges: Vec<RangeProto>,
    #[prost(string, repeated, tag = "10")]
    pub(super) reserved_names: Vec<String>,
}

#[derive(Clone, Message)]
pub(super) struct FieldProto {
    #[prost(string, tag = "1")]
    pub(super) name: String,
    #[prost(string, tag = "2")]
    pub(super) extendee: String,
    #[prost(int32, tag = "3")]
    pub(super) number: i32,
    #[prost(enumeration = "Label", optional, tag = "4")]
    pub(super) label: Option<i32>,
    #[prost(enumeration = "Type", optional, tag = "5")]
    pub(super) field_type: Option<i32>,
    #[prost(string, tag = "6")]
    pub(super) type_name: String,
    #[prost(string, optional, tag = "7")]
    pub(super) default_value: Option<String>,
    #[prost(bytes = "vec", tag = "8")]
    pub(super) options: Vec<u8>,
    #[prost(int32, optional, tag = "9")]
    pub(super) oneof_index: Option<i32>,
    #[prost(string, optional, tag = "10")]
    pub(super) json_name: Option<String>,
    #[prost(bool, tag = "17")]
    pub(super) proto3_optional: bool,
}

#[derive(Clone, Message)]
pub(super) struct OneofProto {
    #[prost(string, tag = "1")]
    pub(super) name: String,
    #[prost(bytes = "vec", tag = "2")]
    pub(super) options: Vec<u8>,
}

/// The end belongs to the range in an enum, but not in a message.
#[derive(Clone, Message)]
pub(super) struct RangeProto {
    #[prost(int32, required, tag = "1")]
    pub(super) start: i32,
    #[prost(int32, required, tag = "2")]
    pub(super) end: i32,
    #[prost(bytes = "vec", tag = "3")]
    pub(super) options: Vec<u8>,
}

#[derive(Clone, Message)]
pub(super) struct EnumProto {
    #[prost(string, tag = "1")]
    pub(super) name: String,
    #[prost(message, repeated, tag = "2")]
    pub(super) values: Vec<EnumValueProto>,
    #[prost(bytes = "vec", tag = "3")]
    pub(super) options: Vec<u8>,
    #[prost(message, repeated, tag = "4")]
    pub(super) reserved_ranges: Vec<RangeProto>,
    #[prost(string, repeated, tag = "5")]
    pub(super) reserved_names: Vec<String>,
}

#[derive(Clone, Message)]
pub(super) struct EnumValueProto {
    #[prost(string, tag = "1")]
    pub(super) name: String,
    #[prost(int32, required, tag = "2")]
    pub(super) number: i32,
    #[prost(bytes = "vec", tag = "3")]
    pub(super) options: Vec<u8>,
}

#[derive(Clone, Message)]
pub(super) struct ServiceProto {
    #[prost(string, tag = "1")]
    pub(super) name: String,
    #[prost(message, repeated, tag = "2")]
    pub(super) methods: Vec<MethodProto>,
    #[prost(bytes = "vec", tag = "3")]
    pub(super) options: Vec<u8>,
}

#[derive(Clone, Message)]
pub(super) struct MethodProto {
    #[prost(string, tag = "1")]
    pub(super) name: String,
    #[prost(string, tag = "2")]
    pub(super) input_type: String,
    #[prost(string, tag = "3")]
    pub(super) output_type: String,
    #[prost(bytes = "vec", tag = "4")]
    pub(super) options: Vec<u8>,
    #[prost(bool, tag = "5")]
    pub(super) client_streaming: bool,
    #[prost(bool, tag = "6")]
    pub(super) server_streaming: bool,
}

impl FileProto {
    pub(super) fn is_proto3(&self) -> bool {
        self.syntax == "proto3"
    }

    /// Keeps the imports that `keep` accepts, and corrects the indexes of the public and the weak ones.
    pub(super) fn retain_imports(&mut self, mut keep: impl FnMut(&str) -> bool) {
        let mut new_indexes = Vec::new();
        let mut count = 0;
        self.imports.retain(|name| {
            let is_kept = keep(name);
            new_indexes.push(is_kept.then_some(count));
            count += i32::from(is_kept);
            is_kept
        });
        for list in [&mut self.public_imports, &mut self.weak_imports] {
            *list = list.iter().filter_map(|index| *new_indexes.get(*index as usize)?).collect();
            list.sort_unstable();
            list.dedup();
        }
    }
}

impl MessageProto {
    /// Whether it has the option `map_entry`, and the two fields that a map needs.
    pub(super) fn is_map_entry(&self) -> bool {
        let [key, value] = &self.fields[..] else { return false };
        let is_plain = |field: &FieldProto| field.label() == Label::Optional && field.oneof_index.is_none();
        (key.number, value.number) == (1, 2)
            && is_plain(key)
            && is_plain(value)
            && key.type_name.is_empty()
            && !matches!(key.field_type(), Type::Float | Type::Double | Type::Bytes)
            && flag(&self.options, 7, "map_entry") == Some(true)
    }
}

impl FieldProto {
    /// The oneof that the text declares it in. The oneof of an `optional` field exists only in the descriptor.
    pub(super) fn declared_oneof(&self) -> Option<usize> {
        self.oneof_index.filter(|_| !self.proto3_optional).map(|index| index as usize)
    }
}

/// A standard option of type `bool`, whether it is known by number or only by name.
pub(super) fn flag(options: &[u8], number: u32, name: &str) -> Option<bool> {
    let mut reader = Reader::new(options);
    let mut flag = None;
    while let Ok(Some(field)) = reader.field() {
        match field {
            (found, RawValue::Varint(value)) if found == number => flag = Some(value != 0),
            (UNINTERPRETED_OPTION, RawValue::Bytes(bytes)) => {
                let option = UninterpretedOption::decode(bytes).unwrap_or_default();
                if matches!(&option.name[..], [part] if !part.is_extension && part.name_part == name) {
                    flag = option.identifier_value().parse().ok().or(flag);
                }
            }
            _ => {}
        }
    }
    flag
}

/// `name` in `scope`, which may be empty.
pub(super) fn qualify(scope: &str, name: &str) -> String {
    if scope.is_empty() { name.to_owned() } else { format!("{scope}.{name}") }
}

/// The JSON name of a field that declares none: `user_id` becomes `userId`.
pub(super) fn camel_case(name: &str) -> String {
    let mut camel = String::with_capacity(name.len());
    let mut is_after_underscore = false;
    for character in name.chars() {
        if character != '_' {
            camel.push(if is_after_underscore { character.to_ascii_uppercase() } else { character });
        }
        is_after_underscore = character == '_';
    }
    camel
}
