//! From text to types. A new schema is accepted if Java Avro 1.12 accepts it without validation of defaults.

use super::fault::{excerpt, quoted};
use super::link::{Linker, field_place};
use super::logical;
use super::model::{
    Enum, Field, FieldDefault, Fixed, Header, Kind, Name, NameIndex, Primitive, Record, Type, TypeId, Types,
};
use super::syntax::{self, Json, Members};
use crate::error::SchemaError;
use crate::language::{Source, Strictness};
use crate::limits::MAX_DEPTH;
use std::collections::BTreeSet;

/// Members of a type that are never properties. Java drops those that its kind of type does not use.
const RESERVED: [&str; 10] =
    ["aliases", "doc", "fields", "items", "name", "namespace", "size", "symbols", "type", "values"];
/// Each full name repeats its namespace. All of them together may be this many times as long as their text.
const MAX_NAME_GROWTH: usize = 16;
/// A shorter text counts as this long.
const MIN_TEXT_BYTES: usize = 4096;
/// The largest array of Java, in bytes.
const MAX_FIXED_BYTES: i32 = i32::MAX - 8;

pub(super) fn parse(source: Source<'_>) -> Result<Types, SchemaError> {
    let mut linker = Linker::new();
    for import in source.imports {
        parse_text(&mut linker, import.text, Strictness::Accepted)
            .map_err(|error| prefixed(&format!("reference {}", quoted(import.name)), error))?;
    }
    let root = parse_text(&mut linker, source.text, source.strictness)?;
    Ok(linker.finish(root))
}

fn parse_text(linker: &mut Linker, text: &str, strictness: Strictness) -> Result<TypeId, SchemaError> {
    let json = syntax::read(text, strictness)?;
    linker.begin_text();
    let name_budget_bytes = MAX_NAME_GROWTH * text.len().max(MIN_TEXT_BYTES);
    let mut parser = Parser { linker, strictness, depth: 0, name_budget_bytes, is_error_placed: false };
    let root = parser.any_type(json, "")?;
    linker.end_text(root, strictness).map_err(SchemaError::Invalid)
}

pub(super) fn prefixed(place: &str, error: SchemaError) -> SchemaError {
    match error {
        SchemaError::Invalid(message) => SchemaError::Invalid(format!("{place}: {message}")),
        SchemaError::TooLarge(message) => SchemaError::TooLarge(format!("{place}: {message}")),
        no_room @ SchemaError::NoRoom { .. } => no_room,
    }
}

fn invalid<T>(message: impl Into<String>) -> Result<T, SchemaError> {
    Err(SchemaError::Invalid(message.into()))
}

pub(super) fn too_deep() -> SchemaError {
    SchemaError::TooLarge(format!(
        "records, arrays, maps and unions are nested more than {MAX_DEPTH} levels deep; move inner types into references"
    ))
}

struct Parser<'a> {
    linker: &'a mut Linker,
    strictness: Strictness,
    depth: usize,
    name_budget_bytes: usize,
    /// An error names only the innermost field.
    is_error_placed: bool,
}

impl Parser<'_> {
    /// Refuses a new schema. An accepted one passes, and the caller does without the faulty part.
    fn refuse_if_new(&self, message: impl FnOnce() -> String) -> Result<(), SchemaError> {
        if self.strictness == Strictness::New { invalid(message()) } else { Ok(()) }
    }

    fn any_type(&mut self, json: Json, namespace: &str) -> Result<TypeId, SchemaError> {
        match json {
            Json::String(name) => self.reference(name, namespace),
            Json::Object(members) => self.definition(members, namespace),
            Json::Array(branches) => {
                let branches = branches.into_iter().map(|branch| self.inner_type(branch, namespace));
                let branches = branches.collect::<Result<_, _>>()?;
                Ok(self.linker.add(Type::new(Kind::Union(branches))))
            }
            Json::Null => invalid("null is not a type; write \"null\" in quotes"),
            other => {
                invalid(format!("{} is not a type; write a name, an object or a list", other.canonical()))
            }
        }
    }

    fn inner_type(&mut self, json: Json, namespace: &str) -> Result<TypeId, SchemaError> {
        if self.depth == MAX_DEPTH {
            return Err(too_deep());
        }
        self.depth += 1;
        let inner = self.any_type(json, namespace);
        self.depth -= 1;
        inner
    }

    fn reference(&mut self, name: String, namespace: &str) -> Result<TypeId, SchemaError> {
        if let Some(primitive) = Primitive::from_name(&name) {
            return Ok(Linker::primitive(primitive));
        }
        self.count_name(&name, namespace)?;
        Ok(self.linker.find(name, namespace))
    }

    fn definition(&mut self, mut members: Members, namespace: &str) -> Result<TypeId, SchemaError> {
        let keyword = keyword(&mut members)?;
        let kind = match keyword.as_str() {
            "record" | "error" => self.record(&mut members, namespace, keyword == "error"),
            "enum" => self.enumeration(&mut members, namespace),
            "fixed" => self.fixed(&mut members, namespace),
            "array" => self.element(&mut members, "items", namespace).map(Kind::Array),
            "map" => self.element(&mut members, "values", namespace).map(Kind::Map),
            other => match Primitive::from_name(other) {
                Some(primitive) => Ok(Kind::Primitive(primitive)),
                None => return self.reference_in_object(keyword, namespace),
            },
        };
        self.define(kind?, members)
    }

    /// Java took `{"type": NAME}` before 1.12.
    fn reference_in_object(&mut self, name: String, namespace: &str) -> Result<TypeId, SchemaError> {
        self.refuse_if_new(|| {
            format!(
                "the \"type\" of an object must be a primitive type, record, error, enum, array, map or \
                 fixed, not {}; to use a named type, write its name without an object around it",
                quoted(&name)
            )
        })?;
        self.reference(name, namespace)
    }

    fn define(&mut self, kind: Kind, mut properties: Members) -> Result<TypeId, SchemaError> {
        properties.0.retain(|(key, _)| !RESERVED.contains(&key.as_str()));
        properties.0.shrink_to_fit();
        let logical = match &kind {
            Kind::Primitive(primitive) => logical::of_primitive(primitive.name(), &properties),
            Kind::Fixed(fixed) => logical::of_fixed(fixed.size, &properties),
            _ => None,
        };
        let new = Type { properties, logical, ..Type::new(kind) };
        self.linker.define(new, self.strictness).map_err(SchemaError::Invalid)
    }

    fn element(&mut self, members: &mut Members, key: &str, namespace: &str) -> Result<TypeId, SchemaError> {
        match members.take(key) {
            Some(json) => self.inner_type(json, namespace),
            None => invalid(format!("\"{key}\" is missing; add it, with the type of the {key}")),
        }
    }

    fn record(
        &mut self,
        members: &mut Members,
        namespace: &str,
        is_error: bool,
    ) -> Result<Kind, SchemaError> {
        let header = self.header(members, namespace)?;
        let list = take_list(members, "fields", &header)?;
        let mut fields = Vec::with_capacity(list.len());
        for json in list {
            let (name, members) = split_field(json, fields.len(), &header)?;
            match self.field(&name, members, header.name.namespace()) {
                Ok(field) => fields.push(field),
                Err(error) => return Err(self.place(error, &header.name, &name)),
            }
        }
        let by_name = NameIndex::new(fields.len(), |position| &fields[position].name)
            .map_err(|name| repeated("field", name, &header))?;
        Ok(Kind::Record(Box::new(Record { header, is_error, fields, by_name, sized_fields: Vec::new() })))
    }

    fn place(&mut self, error: SchemaError, record: &Name, field: &str) -> SchemaError {
        if std::mem::replace(&mut self.is_error_placed, true) {
            error
        } else {
            prefixed(&field_place(record, field), error)
        }
    }

    fn field(&mut self, name: &str, mut members: Members, namespace: &str) -> Result<Field, SchemaError> {
        let Some(json) = members.take("type") else { return invalid("\"type\" is missing; add it") };
        let type_id = self.inner_type(json, namespace)?;
        self.field_of_type(name, type_id, members)
    }

    fn field_of_type(&self, name: &str, type_id: TypeId, mut members: Members) -> Result<Field, SchemaError> {
        self.check_name("name", name)?;
        let doc = members.take_string("doc");
        let default = members.take("default").map(|json| self.default(json, type_id)).transpose()?;
        let order = members.take("order").map_or(Ok(None), |json| self.order(json))?;
        let aliases = distinct(self.aliases(&mut members)?);
        members.0.shrink_to_fit();
        Ok(Field { name: name.to_owned(), type_id, doc, default, order, aliases, properties: members })
    }

    /// A string is the only way to write NaN, so Java turns any string into a number for these two types.
    fn default(&self, mut json: Json, type_id: TypeId) -> Result<Box<FieldDefault>, SchemaError> {
        if let Kind::Primitive(Primitive::Float | Primitive::Double) = self.linker.kind(type_id)
            && let Json::String(text) = &json
        {
            match syntax::parse_double(text) {
                Some(number) => json = Json::Double(number),
                None => self.refuse_if_new(|| {
                    format!(
                        "the default {} is not a number; write a number, \"NaN\" or \"Infinity\"",
                        quoted(text)
                    )
                })?,
            }
        }
        Ok(Box::new(FieldDefault { value: json.to_value(), json }))
    }

    fn order(&self, json: Json) -> Result<Option<&'static str>, SchemaError> {
        match json.into_string().unwrap_or_default().to_uppercase().as_str() {
            "DESCENDING" => return Ok(Some("descending")),
            "IGNORE" => return Ok(Some("ignore")),
            "ASCENDING" => {}
            _ => self.refuse_if_new(|| "\"order\" must be ascending, descending or ignore".to_owned())?,
        }
        Ok(None)
    }

    fn enumeration(&mut self, members: &mut Members, namespace: &str) -> Result<Kind, SchemaError> {
        let header = self.header(members, namespace)?;
        let name = excerpt(header.name.full());
        let Some(symbols) = strings(take_list(members, "symbols", &header)?) else {
            return invalid(format!("a symbol of {name} is not a string; put it in quotes"));
        };
        for symbol in &symbols {
            self.check_name("symbol", symbol).map_err(|error| prefixed(&format!("enum {name}"), error))?;
        }
        let by_name = NameIndex::new(symbols.len(), |position| &symbols[position])
            .map_err(|symbol| repeated("symbol", symbol, &header))?;
        let default = members.take_string("default");
        if let Some(default) = default.as_ref().filter(|default| !symbols.contains(default)) {
            self.refuse_if_new(|| {
                format!("the default {} of {name} must be one of its symbols", quoted(default))
            })?;
        }
        Ok(Kind::Enum(Box::new(Enum { header, symbols, by_name, default })))
    }

    fn fixed(&mut self, members: &mut Members, namespace: &str) -> Result<Kind, SchemaError> {
        let header = self.header(members, namespace)?;
        let size = members.get("size").and_then(Json::as_i32);
        let size = size.filter(|size| *size <= MAX_FIXED_BYTES || self.strictness == Strictness::Accepted);
        match size.and_then(|size| usize::try_from(size).ok()) {
            Some(size) => Ok(Kind::Fixed(Box::new(Fixed { header, size }))),
            None => invalid(format!(
                "{} needs a \"size\": a whole number from 0 to {MAX_FIXED_BYTES}, without quotes",
                excerpt(header.name.full())
            )),
        }
    }

    fn header(&mut self, members: &mut Members, enclosing: &str) -> Result<Header, SchemaError> {
        let Some(spelling) = members.take_string("name") else {
            return invalid("a record, an enum or a fixed needs a \"name\" that is a string");
        };
        let name = self.name(&spelling, members.take_string("namespace").as_deref().unwrap_or(enclosing))?;
        if Primitive::from_name(name.full()).is_some() {
            return invalid(format!(
                "{} is the name of a primitive type; choose another",
                quoted(name.full())
            ));
        }
        let namespace = name.namespace();
        if !namespace.is_empty() && !namespace.split('.').all(is_valid_name) {
            self.refuse_if_new(|| {
                format!(
                    "the namespace {} is not valid; each part between dots {NAME_RULE}",
                    quoted(namespace)
                )
            })?;
        }
        let aliases = self.aliases(members)?;
        let aliases = aliases.iter().map(|alias| self.name(alias, namespace)).collect::<Result<_, _>>()?;
        Ok(Header { name, doc: members.take_string("doc"), aliases: distinct(aliases) })
    }

    fn aliases(&self, members: &mut Members) -> Result<Vec<String>, SchemaError> {
        let aliases = match members.take("aliases") {
            None => Some(Vec::new()),
            Some(Json::Array(aliases)) => strings(aliases),
            Some(_) => None,
        };
        if aliases.is_none() {
            self.refuse_if_new(|| "\"aliases\" must be a list of strings".to_owned())?;
        }
        Ok(aliases.unwrap_or_default())
    }

    fn name(&mut self, spelling: &str, namespace: &str) -> Result<Name, SchemaError> {
        self.count_name(spelling, namespace)?;
        let name = Name::new(spelling, namespace);
        self.check_name("name", name.short())?;
        Ok(name)
    }

    fn count_name(&mut self, spelling: &str, namespace: &str) -> Result<(), SchemaError> {
        let remaining = self.name_budget_bytes.checked_sub(spelling.len() + namespace.len());
        self.name_budget_bytes = remaining.ok_or_else(|| {
            SchemaError::TooLarge(format!(
                "the full names are more than {MAX_NAME_GROWTH} times as long as the schema; shorten the namespace"
            ))
        })?;
        Ok(())
    }

    fn check_name(&self, what: &str, name: &str) -> Result<(), SchemaError> {
        if is_valid_name(name) {
            return Ok(());
        }
        self.refuse_if_new(|| format!("the {what} {} is not valid; it {NAME_RULE}", quoted(name)))
    }
}

const NAME_RULE: &str = "must begin with a letter or _, and contain only letters, digits and _";

/// Java takes the letters and digits of all scripts, as far as they are one unit of UTF-16.
fn is_valid_name(name: &str) -> bool {
    let is_letter =
        |character: char| character == '_' || (character.is_alphabetic() && !character.is_numeric());
    let is_digit =
        |character: char| character.is_ascii_digit() || (character > 'ÿ' && character.is_numeric());
    name.starts_with(is_letter)
        && name
            .chars()
            .all(|character| character.len_utf16() == 1 && (is_letter(character) || is_digit(character)))
}

fn keyword(members: &mut Members) -> Result<String, SchemaError> {
    match members.take("type") {
        Some(Json::String(keyword)) => Ok(keyword),
        Some(_) => {
            invalid("the \"type\" of a type must be a string; remove the object around the inner type")
        }
        None => invalid("an object that describes a type needs a \"type\", such as \"record\""),
    }
}

fn take_list(members: &mut Members, key: &str, header: &Header) -> Result<Vec<Json>, SchemaError> {
    match members.take(key) {
        Some(Json::Array(list)) => Ok(list),
        _ => invalid(format!("{} needs a list of \"{key}\"", excerpt(header.name.full()))),
    }
}

/// The name of a field, and its other members.
fn split_field(json: Json, position: usize, record: &Header) -> Result<(String, Members), SchemaError> {
    if let Json::Object(mut members) = json
        && let Some(name) = members.take_string("name")
    {
        return Ok((name, members));
    }
    let record = excerpt(record.name.full());
    invalid(format!(
        "field number {} of {record} must be an object with a \"name\" and a \"type\"",
        position + 1
    ))
}

fn repeated(what: &str, name: &str, header: &Header) -> SchemaError {
    let owner = excerpt(header.name.full());
    SchemaError::Invalid(format!("{owner} has the {what} {} twice; remove or rename one", quoted(name)))
}

fn strings(list: Vec<Json>) -> Option<Vec<String>> {
    list.into_iter().map(Json::into_string).collect()
}

fn distinct<T: Clone + Ord>(mut items: Vec<T>) -> Vec<T> {
    let mut seen = BTreeSet::new();
    items.retain(|item| seen.insert(item.clone()));
    items
}
