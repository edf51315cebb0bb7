//! Prints a descriptor with resolved names as a .proto file.
//!
//! A map or a group declares a message where its field stands, and message indexes count that message. So the other
//! messages are printed between the fields where the order of the descriptor needs it.

use super::descriptor::{
    EnumProto, FieldProto, FileProto, MessageProto, RangeProto, ServiceProto, camel_case, qualify,
};
use super::layout::{Layout, Section};
use super::literal::Literal;
use super::options::{OptionList, Options, Owner};
use super::scalar::keyword;
use super::tokens::{quote, unescape};
use super::wire::MAX_FIELD_NUMBER;
use crate::error::SchemaError;
use prost_reflect::prost_types::field_descriptor_proto::{Label, Type};
use std::collections::BTreeMap;

/// The order of the imports in a text.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(super) enum ImportOrder {
    AsDeclared,
    Sorted,
}

pub(super) fn print(
    file: &FileProto,
    options: Options<'_>,
    order: ImportOrder,
) -> Result<String, SchemaError> {
    let mut printer = Printer { out: Layout::default(), options, is_proto3: file.is_proto3() };
    printer.header(file, order);
    let scope = &file.package;
    printer.option_statements(Owner::File, scope, &file.options)?;
    let mut body = Body::new(scope, &file.messages, &[], &file.extensions);
    printer.remaining_types(&mut body, &file.enums)?;
    file.services.iter().try_for_each(|service| printer.service(scope, service))?;
    Ok(printer.out.finish())
}

/// The messages and extensions of a file or a message, and how many of them have been printed.
struct Body<'a> {
    scope: &'a str,
    messages: &'a [MessageProto],
    extensions: &'a [FieldProto],
    /// For each field that declares a message: the index of the message.
    of_fields: BTreeMap<usize, usize>,
    of_extensions: BTreeMap<usize, usize>,
    /// For each message that an extension declares: the index of the extension.
    extension_groups: BTreeMap<usize, usize>,
    next_message: usize,
    next_extension: usize,
}

impl<'a> Body<'a> {
    fn new(
        scope: &'a str,
        messages: &'a [MessageProto],
        fields: &[FieldProto],
        extensions: &'a [FieldProto],
    ) -> Body<'a> {
        let of_extensions = declared_messages(scope, messages, extensions);
        Body {
            scope,
            messages,
            extensions,
            of_fields: declared_messages(scope, messages, fields),
            extension_groups: of_extensions
                .iter()
                .map(|(extension, message)| (*message, *extension))
                .collect(),
            of_extensions,
            next_message: 0,
            next_extension: 0,
        }
    }
}

/// Pairs maps and groups with their messages, as far as both are in the same order.
fn declared_messages(
    scope: &str,
    messages: &[MessageProto],
    fields: &[FieldProto],
) -> BTreeMap<usize, usize> {
    let indexes: BTreeMap<&str, usize> =
        messages.iter().zip(0..).map(|(message, index)| (&*message.name, index)).collect();
    let mut pairs = BTreeMap::new();
    let mut next = 0;
    for (field_index, field) in fields.iter().enumerate() {
        let Some((outer, name)) = field.type_name.rsplit_once('.') else { continue };
        if outer.trim_start_matches('.') == scope
            && let Some(&index) = indexes.get(name).filter(|index| **index >= next)
            && (field.field_type() == Type::Group || is_map(field, &messages[index]))
        {
            pairs.insert(field_index, index);
            next = index + 1;
        }
    }
    pairs
}

/// Whether `map<K, V>` declares exactly this field and this message.
fn is_map(field: &FieldProto, entry: &MessageProto) -> bool {
    let is_plain = |(field, name): (&FieldProto, &str)| {
        field.name == name
            && field.options.is_empty()
            && field.default_value.is_none()
            && field.field_type() != Type::Group
    };
    field.label() == Label::Repeated
        && field.extendee.is_empty()
        && entry.name == camel_case(&format!("_{}", field.name)) + "Entry"
        && entry.is_map_entry()
        && entry.fields.iter().zip(["key", "value"]).all(is_plain)
        && entry.messages.is_empty()
        && entry.enums.is_empty()
        && entry.extensions.is_empty()
}

struct Printer<'a> {
    out: Layout,
    options: Options<'a>,
    is_proto3: bool,
}

impl Printer<'_> {
    fn header(&mut self, file: &FileProto, order: ImportOrder) {
        let syntax = if self.is_proto3 { "proto3" } else { "proto2" };
        self.out.statement(Section::Header, &format!("syntax = \"{syntax}\""));
        if !file.package.is_empty() {
            self.out.statement(Section::Header, &format!("package {}", file.package));
        }
        let mut imports: Vec<(&String, i32)> = file.imports.iter().zip(0..).collect();
        if order == ImportOrder::Sorted {
            imports.sort();
        }
        for (path, index) in imports {
            let kinds = [(&file.public_imports, "public "), (&file.weak_imports, "weak ")];
            let kind = kinds
                .iter()
                .find(|(list, _)| list.binary_search(&index).is_ok())
                .map_or("", |(_, kind)| kind);
            self.out.statement(Section::Imports, &format!("import {kind}{}", quote(path.as_bytes())));
        }
    }

    fn option_statements(&mut self, owner: Owner, scope: &str, options: &[u8]) -> Result<(), SchemaError> {
        self.out.option_statements(&self.options.list(owner, scope, options)?);
        Ok(())
    }

    /// Messages come before enums, because kafkajs's client takes the first declaration of a file as its message.
    fn remaining_types(&mut self, body: &mut Body<'_>, enums: &[EnumProto]) -> Result<(), SchemaError> {
        self.messages_before(body, body.messages.len())?;
        enums.iter().try_for_each(|enumeration| self.enumeration(body.scope, enumeration))?;
        self.extensions_before(body, body.extensions.len())
    }

    fn messages_before(&mut self, body: &mut Body<'_>, end: usize) -> Result<(), SchemaError> {
        while body.next_message < end {
            let index = body.next_message;
            body.next_message += 1;
            match body.extension_groups.get(&index) {
                Some(&extension) => self.extensions_before(body, extension + 1)?,
                None => {
                    let message = &body.messages[index];
                    self.message(Section::Types, &format!("message {}", message.name), body.scope, message)?;
                }
            }
        }
        Ok(())
    }

    fn extensions_before(&mut self, body: &mut Body<'_>, end: usize) -> Result<(), SchemaError> {
        let extensions = body.extensions.get(body.next_extension..end).unwrap_or_default();
        for block in extensions.chunk_by(|left, right| left.extendee == right.extendee) {
            self.out.open(Section::Extends, &format!("extend {}", block[0].extendee));
            for extension in block {
                let group = body.of_extensions.get(&body.next_extension).map(|index| &body.messages[*index]);
                self.field(body.scope, extension, group)?;
                body.next_extension += 1;
            }
            self.out.close();
        }
        Ok(())
    }

    fn message(
        &mut self,
        section: Section,
        header: &str,
        scope: &str,
        message: &MessageProto,
    ) -> Result<(), SchemaError> {
        let scope = &qualify(scope, &message.name);
        self.out.open(section, header);
        let ranges = message.reserved_ranges.iter().map(field_range);
        self.reserved(ranges.collect(), &message.reserved_names);
        self.option_statements(Owner::Message, scope, &message.options)?;
        let mut body = Body::new(scope, &message.messages, &message.fields, &message.extensions);
        self.fields(&mut body, message)?;
        for range in &message.extension_ranges {
            let options =
                self.out.bracketed(&self.options.list(Owner::ExtensionRange, scope, &range.options)?);
            let numbers = field_range(range);
            self.out.statement(Section::ExtensionRanges, &format!("extensions {numbers}{options}"));
        }
        self.remaining_types(&mut body, &message.enums)?;
        self.out.close();
        Ok(())
    }

    /// A oneof stands where its first field does.
    fn fields(&mut self, body: &mut Body<'_>, message: &MessageProto) -> Result<(), SchemaError> {
        let mut oneofs = BTreeMap::<usize, Vec<usize>>::new();
        for (index, field) in message.fields.iter().enumerate() {
            if let Some(oneof) = field.declared_oneof() {
                oneofs.entry(oneof).or_default().push(index);
            }
        }
        for (index, field) in message.fields.iter().enumerate() {
            let oneof = field.declared_oneof();
            let Some(members) = oneof.map_or(Some(vec![index]), |oneof| oneofs.remove(&oneof)) else {
                continue;
            };
            if let Some(&first) = members.iter().find_map(|member| body.of_fields.get(member)) {
                self.messages_before(body, first)?;
            }
            if let Some(oneof) = oneof.map(|oneof| &message.oneofs[oneof]) {
                self.out.open(Section::Oneofs, &format!("oneof {}", oneof.name));
                self.option_statements(Owner::Oneof, body.scope, &oneof.options)?;
            }
            for member in members {
                let declared = body.of_fields.get(&member).copied();
                if declared.is_some_and(|index| index != body.next_message) {
                    let why = format!("the groups of {} are not in the order of their fields", body.scope);
                    return Err(SchemaError::Invalid(why));
                }
                body.next_message += usize::from(declared.is_some());
                self.field(body.scope, &message.fields[member], declared.map(|index| &body.messages[index]))?;
            }
            if oneof.is_some() {
                self.out.close();
            }
        }
        Ok(())
    }

    /// `declared` is the entry of a map or the message of a group.
    fn field(
        &mut self,
        scope: &str,
        field: &FieldProto,
        declared: Option<&MessageProto>,
    ) -> Result<(), SchemaError> {
        let label = match field.label() {
            Label::Repeated => "repeated ",
            Label::Required => "required ",
            Label::Optional if field.declared_oneof().is_some() => "",
            Label::Optional if self.is_proto3 && !field.proto3_optional => "",
            Label::Optional => "optional ",
        };
        let mut options = field_settings(field);
        options.extend(self.options.list(Owner::Field, scope, &field.options)?);
        let rest = format!("= {}{}", field.number, self.out.bracketed(&options));
        let name = &field.name;
        let statement = match (declared, field.field_type()) {
            (Some(group), Type::Group) => {
                return self.message(
                    Section::Members,
                    &format!("{label}group {} {rest}", group.name),
                    scope,
                    group,
                );
            }
            (None, Type::Group) => {
                let why = format!("the group {} needs a message of its own next to it", qualify(scope, name));
                return Err(SchemaError::Invalid(why));
            }
            (Some(entry), _) => {
                format!("map<{}, {}> {name} {rest}", type_name(&entry.fields[0]), type_name(&entry.fields[1]))
            }
            (None, _) => format!("{label}{} {name} {rest}", type_name(field)),
        };
        self.out.statement(Section::Members, &statement);
        Ok(())
    }

    fn reserved(&mut self, ranges: Vec<String>, names: &[String]) {
        for list in [ranges, names.iter().map(|name| quote(name.as_bytes())).collect()] {
            if !list.is_empty() {
                self.out.statement(Section::Reserved, &format!("reserved {}", list.join(", ")));
            }
        }
    }

    fn enumeration(&mut self, scope: &str, enumeration: &EnumProto) -> Result<(), SchemaError> {
        self.out.open(Section::Types, &format!("enum {}", enumeration.name));
        let range = |range: &RangeProto| range_text(range.start, range.end.into(), range.end == i32::MAX);
        self.reserved(enumeration.reserved_ranges.iter().map(range).collect(), &enumeration.reserved_names);
        self.option_statements(Owner::Enum, scope, &enumeration.options)?;
        for value in &enumeration.values {
            let options = self.out.bracketed(&self.options.list(Owner::EnumValue, scope, &value.options)?);
            self.out.statement(Section::Members, &format!("{} = {}{options}", value.name, value.number));
        }
        self.out.close();
        Ok(())
    }

    fn service(&mut self, scope: &str, service: &ServiceProto) -> Result<(), SchemaError> {
        self.out.open(Section::Services, &format!("service {}", service.name));
        self.option_statements(Owner::Service, scope, &service.options)?;
        for method in &service.methods {
            let stream = |is_stream| if is_stream { "stream " } else { "" };
            let input = format!("{}{}", stream(method.client_streaming), method.input_type);
            let output = format!("{}{}", stream(method.server_streaming), method.output_type);
            let header = format!("rpc {} ({input}) returns ({output})", method.name);
            let options = self.options.list(Owner::Method, scope, &method.options)?;
            if options.is_empty() {
                self.out.statement(Section::Members, &header);
            } else {
                self.out.open(Section::Members, &header);
                self.out.option_statements(&options);
                self.out.close();
            }
        }
        self.out.close();
        Ok(())
    }
}

/// `default` and `json_name`, which look like options but are fields of the descriptor.
fn field_settings(field: &FieldProto) -> OptionList {
    let mut settings = OptionList::new();
    if let Some(default) = &field.default_value {
        let value = match field.field_type() {
            Type::String => Literal::Text(default.clone().into_bytes()),
            Type::Bytes => Literal::Text(unescape(default)),
            Type::Float | Type::Double => Literal::float(default.clone()),
            _ => Literal::Word(default.clone()),
        };
        settings.push(("default".to_owned(), value));
    }
    if field.json_name() != camel_case(&field.name) {
        settings.push(("json_name".to_owned(), Literal::Text(field.json_name().into())));
    }
    settings
}

fn type_name(field: &FieldProto) -> String {
    if field.type_name.is_empty() { keyword(field.field_type()) } else { field.type_name.clone() }
}

fn field_range(range: &RangeProto) -> String {
    let last = i64::from(range.end) - 1;
    range_text(range.start, last, last >= MAX_FIELD_NUMBER.into())
}

fn range_text(first: i32, last: i64, is_max: bool) -> String {
    if is_max {
        format!("{first} to max")
    } else if i64::from(first) == last {
        first.to_string()
    } else {
        format!("{first} to {last}")
    }
}
