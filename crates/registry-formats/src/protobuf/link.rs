//! Resolves the names in a set of files. The descriptors get full names, and their types are collected.

use super::defaults::canonical_default;
use super::descriptor::{
    EnumProto, FieldProto, FileProto, MessageProto, RangeProto, camel_case, flag, qualify,
};
use super::imports::FileSet;
use super::source::{MAX_NAME_BYTES, long_name, too_many};
use super::tokens::{excerpt, is_identifier};
use super::types::{EnumType, Field, MessageType, NumberSet, Symbol, SymbolKind, Types};
use super::wire::MAX_FIELD_NUMBER;
use crate::error::SchemaError;
use crate::language::Strictness;
use prost_reflect::prost_types::field_descriptor_proto::{Label, Type};
use std::collections::BTreeSet;

/// The most bytes of all full names. Each repeats its package, so they can far exceed the text.
const MAX_TOTAL_NAME_BYTES: usize = 32 << 20;
/// The most parts of a package. A look-up tries each.
const MAX_PACKAGE_PARTS: usize = 32;

pub(super) fn link(set: &mut FileSet, strictness: Strictness) -> Result<Types, SchemaError> {
    let mut linker = Linker {
        types: Types { package: set.files[0].package.clone(), ..Types::default() },
        visible: &set.visible,
        missing: &set.missing,
        is_new: strictness == Strictness::New,
        file: 0,
        is_proto3: false,
        next_message: 0,
        name_bytes: 0,
    };
    for (index, file) in set.files.iter().enumerate() {
        linker.enter(index, file);
        linker.declare_file(file)?;
    }
    for (index, file) in set.files.iter_mut().enumerate() {
        linker.enter(index, file);
        linker.link_file(file)?;
    }
    linker.types.messages.iter_mut().for_each(MessageType::index_fields);
    Ok(linker.types)
}

struct Linker<'a> {
    types: Types,
    visible: &'a BTreeSet<usize>,
    missing: &'a BTreeSet<String>,
    is_new: bool,
    /// The index of the current file.
    file: usize,
    is_proto3: bool,
    /// Both passes visit the messages in the same order.
    next_message: usize,
    name_bytes: usize,
}

impl Linker<'_> {
    fn enter(&mut self, index: usize, file: &FileProto) {
        self.file = index;
        self.is_proto3 = file.is_proto3();
    }

    /// The imports have been accepted before.
    fn is_strict(&self) -> bool {
        self.is_new && self.file == 0
    }

    fn declare_file(&mut self, file: &FileProto) -> Result<(), SchemaError> {
        let package = &file.package;
        if package.len() > MAX_NAME_BYTES {
            return Err(long_name(package));
        } else if package.split('.').count() > MAX_PACKAGE_PARTS {
            return Err(too_many(MAX_PACKAGE_PARTS, "parts in its package name"));
        } else if !package.is_empty() && !package.split('.').all(is_identifier) {
            return Err(invalid(format!("\"{}\" is not a valid package name", excerpt(package))));
        }
        let messages = self.declare_scope(package, &file.messages, &file.enums, &file.extensions)?;
        if self.file == 0 {
            self.types.top_level = messages;
        }
        Ok(())
    }

    /// Returns the indexes of the messages.
    fn declare_scope(
        &mut self,
        scope: &str,
        messages: &[MessageProto],
        enums: &[EnumProto],
        extensions: &[FieldProto],
    ) -> Result<Vec<usize>, SchemaError> {
        for enumeration in enums {
            let full_name =
                self.declare(scope, &enumeration.name, SymbolKind::Enum(self.types.enums.len()))?;
            for value in &enumeration.values {
                self.full_name(scope, &value.name)?;
            }
            let constants =
                enumeration.values.iter().map(|value| (value.number, value.name.clone())).collect();
            self.types.enums.push(EnumType::new(full_name, !self.is_proto3, constants));
        }
        for extension in extensions {
            self.declare(scope, &extension.name, SymbolKind::Extension)?;
        }
        messages.iter().map(|message| self.declare_message(scope, message)).collect()
    }

    fn declare_message(&mut self, scope: &str, message: &MessageProto) -> Result<usize, SchemaError> {
        let index = self.types.messages.len();
        let full_name = self.declare(scope, &message.name, SymbolKind::Message(index))?;
        for oneof in &message.oneofs {
            self.full_name(&full_name, &oneof.name)?;
        }
        let numbers = |ranges: &[RangeProto]| {
            NumberSet::new(ranges.iter().map(|range| range.start.into()..range.end.into()))
        };
        self.types.messages.push(MessageType {
            full_name: full_name.clone(),
            is_imported: self.file != 0,
            is_map_entry: message.is_map_entry(),
            oneofs: message.oneofs.iter().map(|oneof| oneof.name.clone()).collect(),
            reserved: numbers(&message.reserved_ranges),
            extension_numbers: numbers(&message.extension_ranges),
            ..MessageType::default()
        });
        let nested =
            self.declare_scope(&full_name, &message.messages, &message.enums, &message.extensions)?;
        self.types.messages[index].nested = nested;
        Ok(index)
    }

    /// Of several declarations with one name, the first counts.
    fn declare(&mut self, scope: &str, name: &str, kind: SymbolKind) -> Result<String, SchemaError> {
        let full_name = self.full_name(scope, name)?;
        let first = self.types.symbols.entry(full_name.clone()).or_insert(Symbol { file: self.file, kind });
        if self.is_new && first.file == 0 && self.file != 0 {
            return Err(invalid(format!(
                "{full_name} is declared in the schema and in an import; rename one"
            )));
        }
        Ok(full_name)
    }

    fn full_name(&mut self, scope: &str, name: &str) -> Result<String, SchemaError> {
        let full_name = qualify(scope, name);
        if !is_identifier(name) {
            return Err(invalid(format!("\"{}\" is not a valid name", excerpt(&full_name))));
        } else if full_name.len() > MAX_NAME_BYTES {
            return Err(long_name(&full_name));
        }
        self.count_name(&full_name)?;
        Ok(full_name)
    }

    fn count_name(&mut self, name: &str) -> Result<(), SchemaError> {
        self.name_bytes += name.len();
        if self.name_bytes > MAX_TOTAL_NAME_BYTES {
            return Err(too_many(MAX_TOTAL_NAME_BYTES, "bytes of full names"));
        }
        Ok(())
    }

    fn link_file(&mut self, file: &mut FileProto) -> Result<(), SchemaError> {
        for message in &mut file.messages {
            self.link_message(message)?;
        }
        for extension in &mut file.extensions {
            self.link_extension(&file.package, extension)?;
        }
        for service in &mut file.services {
            let service_name = self.full_name(&file.package, &service.name)?;
            for method in &mut service.methods {
                let place = self.full_name(&service_name, &method.name)?;
                self.resolve_message(&place, &mut method.input_type)?;
                self.resolve_message(&place, &mut method.output_type)?;
            }
        }
        Ok(())
    }

    fn link_message(&mut self, message: &mut MessageProto) -> Result<(), SchemaError> {
        let index = self.next_message;
        self.next_message += 1;
        let scope = self.types.messages[index].full_name.clone();
        let mut fields = Vec::with_capacity(message.fields.len());
        for field in &mut message.fields {
            let place = self.full_name(&scope, &field.name)?;
            if field.oneof_index.is_some_and(|oneof| oneof as usize >= message.oneofs.len()) {
                return Err(invalid(format!("{place} belongs to a oneof that is not declared")));
            }
            fields.push(self.link_field(&place, field)?);
        }
        // Extensions from an earlier file may be there already.
        self.types.messages[index].fields.splice(..0, fields);
        for nested in &mut message.messages {
            self.link_message(nested)?;
        }
        message.extensions.iter_mut().try_for_each(|extension| self.link_extension(&scope, extension))
    }

    fn link_extension(&mut self, scope: &str, extension: &mut FieldProto) -> Result<(), SchemaError> {
        let place = self.full_name(scope, &extension.name)?;
        let index = self.resolve_message(&place, &mut extension.extendee)?;
        let field = self.link_field(&place, extension)?;
        let is_strict = self.is_strict();
        let extendee = &mut self.types.messages[index];
        if extendee.extension_numbers.contains(field.number) && !extendee.is_map_entry {
            let name = format!("[{place}]");
            let has_presence = !field.is_repeated();
            extendee.fields.push(Field { json_name: name.clone(), name, oneof: None, has_presence, ..field });
        } else if is_strict {
            let name = &extendee.full_name;
            return Err(invalid(format!(
                "{place}: {name} does not allow an extension with the number {}",
                field.number
            )));
        }
        Ok(())
    }

    fn link_field(&mut self, place: &str, field: &mut FieldProto) -> Result<Field, SchemaError> {
        let number = field.number as u32;
        if !(1..=MAX_FIELD_NUMBER).contains(&number) {
            return Err(invalid(format!("{place} needs a number from 1 to {MAX_FIELD_NUMBER}")));
        }
        let target = self.link_field_type(place, field)?;
        self.link_default(place, field, target)?;
        let label = field.label();
        field.set_label(label);
        let field_type = field.field_type();
        let is_message = matches!(field_type, Type::Message | Type::Group);
        let mut linked = Field {
            name: field.name.clone(),
            json_name: field.json_name.get_or_insert_with(|| camel_case(&field.name)).clone(),
            number,
            label,
            field_type,
            target,
            oneof: field.declared_oneof(),
            has_presence: label != Label::Repeated
                && (!self.is_proto3 || is_message || field.oneof_index.is_some()),
            is_packed: flag(&field.options, 2, "packed").unwrap_or(self.is_proto3),
            needs_utf8: self.is_proto3 && field_type == Type::String,
        };
        linked.is_packed &= linked.is_repeated() && linked.is_numeric();
        Ok(linked)
    }

    /// Returns the index of the message or enum.
    fn link_field_type(&mut self, place: &str, field: &mut FieldProto) -> Result<usize, SchemaError> {
        if field.type_name.is_empty() {
            return match field.field_type.map(Type::try_from) {
                None | Some(Err(_) | Ok(Type::Message | Type::Group | Type::Enum)) => {
                    Err(invalid(format!("{place} has no type")))
                }
                Some(Ok(_)) => Ok(0),
            };
        }
        let (field_type, target) = match self.resolve(place, &mut field.type_name)? {
            SymbolKind::Message(index) if field.field_type() == Type::Group => (Type::Group, index),
            SymbolKind::Message(index) => (Type::Message, index),
            SymbolKind::Enum(index) => (Type::Enum, index),
            SymbolKind::Extension => return Err(invalid(format!("{place} has no type"))),
        };
        field.set_field_type(field_type);
        Ok(target)
    }

    fn link_default(&self, place: &str, field: &mut FieldProto, target: usize) -> Result<(), SchemaError> {
        let Some(text) = field.default_value.take() else { return Ok(()) };
        let field_type = field.field_type();
        field.default_value = canonical_default(field_type, &text)
            .filter(|name| field_type != Type::Enum || self.types.enums[target].number_of(name).is_some());
        if field.default_value.is_none() && self.is_strict() {
            return Err(invalid(format!(
                "{place}: the default {} is not a value of its type",
                excerpt(&text)
            )));
        }
        Ok(())
    }

    fn resolve_message(&mut self, place: &str, name: &mut String) -> Result<usize, SchemaError> {
        match self.resolve(place, name)? {
            SymbolKind::Message(index) => Ok(index),
            _ => Err(invalid(format!("{place} needs a message, and {name} is an enum"))),
        }
    }

    /// Replaces the name of a type with its full name. `place` is the full name of the declaration that uses it.
    fn resolve(&mut self, place: &str, name: &mut String) -> Result<SymbolKind, SchemaError> {
        let scope = place.rsplit_once('.').map_or("", |(scope, _)| scope);
        let is_type = |symbol: Symbol| !matches!(symbol.kind, SymbolKind::Extension);
        let is_visible = |symbol: Symbol| match self.file {
            0 => self.visible.contains(&symbol.file),
            _ => symbol.file != 0,
        };
        let found = self.types.resolve(scope, name, |symbol| is_type(symbol) && is_visible(symbol));
        let found = found.or_else(|| self.types.resolve(scope, name, is_type).filter(|_| !self.is_strict()));
        let Some((full_name, symbol)) = found else {
            let remedy = match self.missing.first() {
                Some(path) => format!("add a reference with the name {}", excerpt(path)),
                None => "declare it, or import its file and add a reference to that file".to_owned(),
            };
            return Err(invalid(format!("{place} uses the unknown type {}; {remedy}", excerpt(name))));
        };
        *name = format!(".{full_name}");
        self.count_name(name)?;
        Ok(symbol.kind)
    }
}

fn invalid(why: String) -> SchemaError {
    SchemaError::Invalid(why)
}
