//! From types to text, byte for byte as Java's `Schema.toString(referencedSchemas, false)`.

use super::model::{Field, Header, Kind, Name, Primitive, Type, TypeId, Types};
use super::parse::too_deep;
use super::syntax::{KeyOrder, separate, write_key, write_string};
use crate::error::SchemaError;
use crate::limits::{MAX_DEPTH, MAX_SCHEMA_BYTES};
use std::collections::BTreeSet;

/// A type is defined where it is first used. So the result can be deeper and longer than the text that was parsed, and
/// must pass the limits again.
pub(super) fn text(types: &Types) -> Result<String, SchemaError> {
    let mut printer = Printer::run(types, KeyOrder::Original);
    if printer.is_too_deep {
        return Err(too_deep());
    }
    if printer.out.len() > MAX_SCHEMA_BYTES {
        return Err(SchemaError::TooLarge(format!(
            "the schema has {} bytes when printed, but the limit is {MAX_SCHEMA_BYTES}; move parts of it \
             into references",
            printer.out.len()
        )));
    }
    printer.out.shrink_to_fit();
    Ok(printer.out)
}

/// The text with sorted properties, aliases, and keys of defaults. [`text`] must have succeeded.
pub(super) fn normalized_text(types: &Types) -> String {
    Printer::run(types, KeyOrder::Alphabetical).out
}

struct Printer<'a> {
    types: &'a Types,
    order: KeyOrder,
    /// The types that are written by name.
    defined: BTreeSet<&'a Name>,
    out: String,
    is_too_deep: bool,
}

impl<'a> Printer<'a> {
    fn run(types: &'a Types, order: KeyOrder) -> Printer<'a> {
        let defined = types.imported.iter().filter_map(|id| types[*id].name()).collect();
        let mut printer = Printer { types, order, defined, out: String::new(), is_too_deep: false };
        printer.any_type(types.root, "", 0);
        printer
    }

    fn any_type(&mut self, id: TypeId, namespace: &str, depth: usize) {
        let printed = &self.types[id];
        match (&printed.kind, printed.name()) {
            _ if depth > MAX_DEPTH => self.is_too_deep = true,
            (_, Some(name)) if !self.defined.insert(name) => {
                write_string(relative(name, namespace), &mut self.out)
            }
            (Kind::Primitive(primitive), _) if printed.properties.0.is_empty() => {
                write_string(primitive.name(), &mut self.out);
            }
            (Kind::Union(branches), _) => {
                self.out.push('[');
                for branch in branches {
                    separate(&mut self.out);
                    self.any_type(*branch, namespace, depth + 1);
                }
                self.out.push(']');
            }
            _ => self.definition(printed, namespace, depth),
        }
    }

    fn definition(&mut self, printed: &'a Type, namespace: &str, depth: usize) {
        let is_error = matches!(&printed.kind, Kind::Record(record) if record.is_error);
        self.out.push('{');
        self.member("type", Some(if is_error { "error" } else { printed.kind.keyword() }));
        if let Some(header) = printed.kind.header() {
            self.header(header, namespace);
        }
        match &printed.kind {
            Kind::Array(inner) | Kind::Map(inner) => {
                write_key(
                    if matches!(printed.kind, Kind::Array(_)) { "items" } else { "values" },
                    &mut self.out,
                );
                self.any_type(*inner, namespace, depth + 1);
            }
            Kind::Record(record) => {
                write_key("fields", &mut self.out);
                self.out.push('[');
                for field in &record.fields {
                    self.field(field, record.header.name.namespace(), depth + 1);
                }
                self.out.push(']');
            }
            Kind::Enum(enumeration) => {
                self.strings("symbols", enumeration.symbols.iter().map(String::as_str));
                self.member("default", enumeration.default.as_deref());
            }
            Kind::Fixed(fixed) => {
                write_key("size", &mut self.out);
                self.out.push_str(&fixed.size.to_string());
            }
            Kind::Primitive(_) | Kind::Union(_) => {}
        }
        printed.properties.write(self.order, &mut self.out);
        if let Some(header) = printed.kind.header() {
            self.aliases(
                header.aliases.iter().map(|alias| relative(alias, header.name.namespace())).collect(),
            );
        }
        self.out.push('}');
    }

    fn header(&mut self, header: &Header, enclosing: &str) {
        self.member("name", Some(header.name.short()));
        self.member("namespace", Some(header.name.namespace()).filter(|namespace| *namespace != enclosing));
        self.member("doc", header.doc.as_deref());
    }

    fn field(&mut self, field: &Field, namespace: &str, depth: usize) {
        separate(&mut self.out);
        self.out.push('{');
        self.member("name", Some(&field.name));
        write_key("type", &mut self.out);
        self.any_type(field.type_id, namespace, depth);
        self.member("doc", field.doc.as_deref());
        if let Some(default) = &field.default {
            write_key("default", &mut self.out);
            default.json.write(self.order, &mut self.out);
        }
        self.member("order", field.order);
        self.aliases(field.aliases.iter().map(String::as_str).collect());
        field.properties.write(self.order, &mut self.out);
        self.out.push('}');
    }

    fn member(&mut self, key: &str, value: Option<&str>) {
        if let Some(value) = value {
            write_key(key, &mut self.out);
            write_string(value, &mut self.out);
        }
    }

    fn aliases(&mut self, mut aliases: Vec<&str>) {
        if self.order == KeyOrder::Alphabetical {
            aliases.sort_unstable();
        }
        if !aliases.is_empty() {
            self.strings("aliases", aliases);
        }
    }

    fn strings<'s>(&mut self, key: &str, strings: impl IntoIterator<Item = &'s str>) {
        write_key(key, &mut self.out);
        self.out.push('[');
        for string in strings {
            separate(&mut self.out);
            write_string(string, &mut self.out);
        }
        self.out.push(']');
    }
}

/// A name as it is written in a namespace. One that looks like a keyword keeps its namespace.
fn relative<'a>(name: &'a Name, namespace: &str) -> &'a str {
    let short = name.short();
    let is_keyword = Primitive::from_name(short).is_some()
        || matches!(short, "record" | "enum" | "array" | "map" | "union" | "fixed");
    if name.namespace() == namespace && !is_keyword { short } else { name.full() }
}
