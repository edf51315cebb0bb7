//! Options in both directions: from names and literals to the fields of a descriptor, and back.
//!
//! A text is printed from the fields, so every spelling of an option gives the same text. An option whose declaration
//! is unknown stays an `uninterpreted_option`.

use super::defaults::{double_text, float_text};
use super::descriptor::{EnumProto, FileProto, MessageProto, UNINTERPRETED_OPTION, qualify};
use super::dialect::PROTO3_DEFAULT;
use super::literal::{Literal, MAX_OPTION_DEPTH};
use super::scalar::{Scalar, write_float, write_integer};
use super::source::{MAX_NAME_BYTES, too_many};
use super::tokens::{excerpt, is_identifier};
use super::types::{Field, MessageType, SymbolKind, Types};
use super::wire::{RawValue, Reader};
use crate::error::SchemaError;
use crate::limits::MAX_SCHEMA_BYTES;
use prost::Message;
use prost_reflect::prost_types::UninterpretedOption;
use prost_reflect::prost_types::field_descriptor_proto::Type;
use prost_reflect::prost_types::uninterpreted_option::NamePart;

/// Names with their values.
pub(super) type OptionList = Vec<(String, Literal)>;

/// The kinds of declarations that have options.
#[derive(Clone, Copy, Debug)]
pub(super) enum Owner {
    File,
    Message,
    Field,
    Oneof,
    ExtensionRange,
    Enum,
    EnumValue,
    Service,
    Method,
}

/// Translates the options of one file.
pub(super) struct Options<'a> {
    /// They include `descriptor.proto`.
    types: &'a Types,
    /// Whether an unknown standard option is refused.
    is_strict: bool,
    /// Whether a custom option has stayed uninterpreted.
    pub(super) has_unknown: bool,
    /// How many more bytes of names and values may be listed.
    budget: usize,
}

impl<'a> Options<'a> {
    pub(super) fn new(types: &'a Types, is_strict: bool) -> Options<'a> {
        Options { types, is_strict, has_unknown: false, budget: MAX_SCHEMA_BYTES }
    }

    /// Turns the uninterpreted options of a file into fields.
    pub(super) fn interpret_file(&mut self, file: &mut FileProto) -> Result<(), SchemaError> {
        let scope = &file.package;
        self.interpret(Owner::File, scope, &mut file.options)?;
        for extension in &mut file.extensions {
            self.interpret(Owner::Field, scope, &mut extension.options)?;
        }
        for service in &mut file.services {
            self.interpret(Owner::Service, scope, &mut service.options)?;
            for method in &mut service.methods {
                self.interpret(Owner::Method, scope, &mut method.options)?;
            }
        }
        file.enums.iter_mut().try_for_each(|enumeration| self.interpret_enum(scope, enumeration))?;
        file.messages.iter_mut().try_for_each(|message| self.interpret_message(scope, message))
    }

    fn interpret_message(&mut self, scope: &str, message: &mut MessageProto) -> Result<(), SchemaError> {
        let scope = &qualify(scope, &message.name);
        self.interpret(Owner::Message, scope, &mut message.options)?;
        for field in message.fields.iter_mut().chain(&mut message.extensions) {
            self.interpret(Owner::Field, scope, &mut field.options)?;
        }
        for oneof in &mut message.oneofs {
            self.interpret(Owner::Oneof, scope, &mut oneof.options)?;
        }
        for range in &mut message.extension_ranges {
            self.interpret(Owner::ExtensionRange, scope, &mut range.options)?;
        }
        message.enums.iter_mut().try_for_each(|enumeration| self.interpret_enum(scope, enumeration))?;
        message.messages.iter_mut().try_for_each(|nested| self.interpret_message(scope, nested))
    }

    fn interpret_enum(&mut self, scope: &str, enumeration: &mut EnumProto) -> Result<(), SchemaError> {
        self.interpret(Owner::Enum, scope, &mut enumeration.options)?;
        let mut values = enumeration.values.iter_mut();
        values.try_for_each(|value| self.interpret(Owner::EnumValue, scope, &mut value.options))
    }

    fn interpret(&mut self, owner: Owner, scope: &str, options: &mut Vec<u8>) -> Result<(), SchemaError> {
        let mut fields = Vec::new();
        let mut reader = Reader::new(options);
        while let Some((number, raw)) = reader.field().map_err(|why| malformed(scope, why))? {
            if number != UNINTERPRETED_OPTION {
                raw.write_field(number, &mut fields);
                continue;
            }
            let (parts, values) = self.read_uninterpreted(scope, raw)?;
            let write = |value| self.write_path(self.message_for(owner)?, scope, &parts, value);
            match values.iter().map(write).collect::<Option<Vec<_>>>() {
                Some(bytes) => fields.extend(bytes.concat()),
                None if parts[0].name_part == PROTO3_DEFAULT => {
                    if self.is_strict {
                        return Err(malformed(scope, "a field cannot have a default in proto3; remove it"));
                    }
                }
                None if self.is_strict && !parts[0].is_extension => {
                    let name = excerpt(&option_name(&parts));
                    let why =
                        format!("the option {name} is unknown or has an invalid value; correct or remove it");
                    return Err(malformed(scope, &why));
                }
                None => {
                    self.has_unknown = true;
                    raw.write_field(number, &mut fields);
                }
            }
        }
        *options = fields;
        Ok(())
    }

    /// The parts of the name, which are at least one, and the values.
    fn read_uninterpreted(
        &mut self,
        scope: &str,
        raw: RawValue<'_>,
    ) -> Result<(Vec<NamePart>, Vec<Literal>), SchemaError> {
        let option = UninterpretedOption::decode(raw.content()).unwrap_or_default();
        if !is_valid_name(&option.name) {
            return Err(malformed(scope, "an option has no valid name"));
        }
        let name = option_name(&option.name);
        let values = Literal::values_of(&option, &mut self.budget).ok_or_else(|| {
            let why = format!("is malformed, too long, or has more than {MAX_OPTION_DEPTH} levels");
            malformed(scope, &format!("the value of the option {} {why}", excerpt(&name)))
        })?;
        self.spend(name.len().saturating_mul(values.len()))?;
        Ok((option.name, values))
    }

    fn spend(&mut self, bytes: usize) -> Result<(), SchemaError> {
        self.budget =
            self.budget.checked_sub(bytes).ok_or_else(|| too_many(MAX_SCHEMA_BYTES, "bytes of options"))?;
        Ok(())
    }

    fn message_for(&self, owner: Owner) -> Option<&'a MessageType> {
        self.types.message_named(&format!("google.protobuf.{owner:?}Options"))
    }

    /// The field for an option such as `(a).b.c = 1`. None if a name is unknown or the value does not fit.
    fn write_path(
        &self,
        options: &'a MessageType,
        scope: &str,
        parts: &[NamePart],
        value: &Literal,
    ) -> Option<Vec<u8>> {
        let mut message = Some(options);
        let mut path = Vec::new();
        for part in parts {
            let field = self.find_field(message?, scope, &part.name_part, part.is_extension)?;
            message = self.types.message_of(field);
            path.push(field);
        }
        let (last, outer) = path.split_last().filter(|_| path[0].number != UNINTERPRETED_OPTION)?;
        let mut bytes = Vec::new();
        self.write_value(last, value, scope, parts.len(), &mut bytes)?;
        for field in outer.iter().rev() {
            let content = std::mem::take(&mut bytes);
            write_message(field, &content, &mut bytes);
        }
        Some(bytes)
    }

    fn find_field(
        &self,
        message: &'a MessageType,
        scope: &str,
        name: &str,
        is_extension: bool,
    ) -> Option<&'a Field> {
        if is_extension {
            let (full_name, _) =
                self.types.resolve(scope, name, |symbol| matches!(symbol.kind, SymbolKind::Extension))?;
            return message.field_named(&format!("[{full_name}]"));
        }
        // The text format names a group by its message.
        let group = || {
            message.field_named(&name.to_ascii_lowercase()).filter(|field| field.field_type == Type::Group)
        };
        message.field_named(name).or_else(group)
    }

    fn write_value(
        &self,
        field: &Field,
        value: &Literal,
        scope: &str,
        depth: usize,
        out: &mut Vec<u8>,
    ) -> Option<()> {
        match value {
            Literal::Word(word) => self.word_value(field, word)?.write_field(field.number, out),
            Literal::Text(bytes) if matches!(field.field_type, Type::String | Type::Bytes) => {
                RawValue::Bytes(bytes).write_field(field.number, out);
            }
            Literal::Message(entries) if depth <= MAX_OPTION_DEPTH => {
                let message = self.types.message_of(field)?;
                let mut content = Vec::new();
                for (name, value) in entries {
                    let inner = self.find_field(
                        message,
                        scope,
                        name.trim_matches(['[', ']']),
                        name.starts_with('['),
                    )?;
                    self.write_value(inner, value, scope, depth + 1, &mut content)?;
                }
                write_message(field, &content, out);
            }
            _ => return None,
        }
        Some(())
    }

    fn word_value(&self, field: &Field, word: &str) -> Option<RawValue<'static>> {
        match (field.field_type, word) {
            (Type::Bool, "true" | "True" | "t" | "1") => Some(RawValue::Varint(1)),
            (Type::Bool, "false" | "False" | "f" | "0") => Some(RawValue::Varint(0)),
            (Type::Float | Type::Double, _) => Some(write_float(field.field_type, word.parse().ok()?)),
            _ => {
                let constant = self.types.enum_of(field).and_then(|enumeration| enumeration.number_of(word));
                write_integer(field.field_type, constant.map(i128::from).or_else(|| word.parse().ok())?)
            }
        }
    }

    /// The options of one declaration, sorted by name. An undeclared field has no name, and is left out.
    pub(super) fn list(
        &mut self,
        owner: Owner,
        scope: &str,
        options: &[u8],
    ) -> Result<OptionList, SchemaError> {
        let mut list = OptionList::new();
        if options.is_empty() {
            return Ok(list);
        }
        let mut known = Vec::new();
        let mut reader = Reader::new(options);
        while let Some((number, raw)) = reader.field().map_err(|why| malformed(scope, why))? {
            if number == UNINTERPRETED_OPTION {
                let (parts, values) = self.read_uninterpreted(scope, raw)?;
                list.extend(values.into_iter().map(|value| (option_name(&parts), value)));
            } else {
                raw.write_field(number, &mut known);
            }
        }
        if let Some(message) = self.message_for(owner) {
            for (name, value) in self.read_message(message, vec![&known], scope, 0)? {
                let name = match name.strip_prefix('[').and_then(|name| name.strip_suffix(']')) {
                    Some(name) if self.is_shadowed(scope, name) => format!("(.{name})"),
                    Some(name) => format!("({name})"),
                    None => name,
                };
                list.push((name, value));
            }
        }
        list.sort_by(|(left, _), (right, _)| {
            (left.starts_with('('), left).cmp(&(right.starts_with('('), right))
        });
        Ok(list)
    }

    /// Whether protoc would find the first part of a full name in an inner scope.
    fn is_shadowed(&self, scope: &str, full_name: &str) -> bool {
        let first = full_name.split('.').next().unwrap_or_default();
        let ends = scope.match_indices('.').map(|(end, _)| end).chain([scope.len()]);
        ends.filter(|end| *end > 0).any(|end| {
            let inner = qualify(&scope[..end], first);
            let next = self.types.symbols.range(inner.clone()..).next();
            let rest = next.and_then(|(name, _)| name.strip_prefix(&inner));
            rest.is_some_and(|rest| rest.is_empty() || rest.starts_with('.'))
        })
    }

    fn read_message(
        &mut self,
        message: &MessageType,
        parts: Vec<&[u8]>,
        scope: &str,
        depth: usize,
    ) -> Result<OptionList, SchemaError> {
        if depth > MAX_OPTION_DEPTH {
            return Err(too_many(MAX_OPTION_DEPTH, "levels in the value of an option"));
        }
        let mut budget = self.budget / 8;
        let values = message.read_fields(parts, &mut budget).map_err(|why| malformed(scope, why))?;
        let mut entries = OptionList::new();
        for values in values.chunk_by(|left, right| left.0 == right.0) {
            let field = &message.fields[values[0].0];
            let start = entries.len();
            for parts in values.chunks(if field.is_repeated() { 1 } else { values.len() }) {
                let last = parts[parts.len() - 1].1;
                let value = match self.types.message_of(field) {
                    Some(inner) => {
                        let parts = parts.iter().map(|(_, raw)| raw.content()).collect();
                        Literal::Message(self.read_message(inner, parts, scope, depth + 1)?)
                    }
                    // Serializers differ in whether they write such a zero.
                    None if last.is_zero()
                        && !field.is_repeated()
                        && (message.is_map_entry || !field.has_presence) =>
                    {
                        continue;
                    }
                    None => self.scalar_literal(field, last),
                };
                let name = self.text_name(field, depth);
                let bytes =
                    name.len() + 2 * depth + if let Literal::Word(word) = &value { word.len() } else { 0 };
                self.spend(bytes + 4)?;
                entries.push((name, value));
            }
            if self.types.entry_of(field).is_some() {
                entries[start..].sort();
            }
        }
        Ok(entries)
    }

    fn text_name(&self, field: &Field, depth: usize) -> String {
        let is_group = field.field_type == Type::Group && depth > 0 && !field.name.starts_with('[');
        let group = self.types.message_of(field).filter(|_| is_group);
        group.and_then(|group| group.full_name.rsplit('.').next()).unwrap_or(&field.name).to_owned()
    }

    fn scalar_literal(&self, field: &Field, raw: RawValue<'_>) -> Literal {
        Literal::Word(match Scalar::read(field.field_type, raw) {
            Scalar::Signed(number) => {
                let constant = self.types.enum_of(field).and_then(|enumeration| enumeration.name_of(number));
                constant.map_or_else(|| number.to_string(), str::to_owned)
            }
            Scalar::Unsigned(number) => number.to_string(),
            Scalar::Bool(value) => value.to_string(),
            Scalar::Float(number) => return Literal::float(float_text(number)),
            Scalar::Double(number) => return Literal::float(double_text(number)),
            Scalar::Text(bytes) | Scalar::Bytes(bytes) => return Literal::Text(bytes.to_vec()),
        })
    }
}

fn write_message(field: &Field, content: &[u8], out: &mut Vec<u8>) {
    let raw =
        if field.field_type == Type::Group { RawValue::Group(content) } else { RawValue::Bytes(content) };
    raw.write_field(field.number, out);
}

fn is_valid_name(parts: &[NamePart]) -> bool {
    let is_valid = |part: &NamePart| {
        let name = &part.name_part;
        let is_path = || name.strip_prefix('.').unwrap_or(name).split('.').all(is_identifier);
        name.len() <= MAX_NAME_BYTES && if part.is_extension { is_path() } else { is_identifier(name) }
    };
    (1..=MAX_OPTION_DEPTH).contains(&parts.len()) && parts.iter().all(is_valid)
}

fn option_name(parts: &[NamePart]) -> String {
    let part = |part: &NamePart| {
        if part.is_extension { format!("({})", part.name_part) } else { part.name_part.clone() }
    };
    parts.iter().map(part).collect::<Vec<_>>().join(".")
}

fn malformed(scope: &str, why: &str) -> SchemaError {
    SchemaError::Invalid(if scope.is_empty() { why.to_owned() } else { format!("{scope}: {why}") })
}
