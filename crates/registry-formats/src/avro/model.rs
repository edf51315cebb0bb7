//! The types of a schema and of its imports. They lie in one list and refer to each other by position, so that a
//! recursive type needs no cycle of pointers.

use super::fault::{excerpt, list};
use super::logical::{self, Logical};
use super::syntax::{Json, Members};
use serde_json::Value;
use std::ops::Index;

/// A position in [`Types::all`].
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(super) struct TypeId(pub(super) usize);

#[derive(Debug)]
pub(super) struct Types {
    pub(super) all: Vec<Type>,
    pub(super) root: TypeId,
    /// The named types that the imports define.
    pub(super) imported: Vec<TypeId>,
}

#[derive(Debug)]
pub(super) struct Type {
    pub(super) kind: Kind,
    /// The members of its definition that Avro does not reserve.
    pub(super) properties: Members,
    pub(super) logical: Option<Logical>,
    /// Whether its only value takes no bytes.
    pub(super) is_zero_sized: bool,
}

#[derive(Debug)]
pub(super) enum Kind {
    Primitive(Primitive),
    Array(TypeId),
    Map(TypeId),
    Union(Vec<TypeId>),
    Record(Box<Record>),
    Enum(Box<Enum>),
    Fixed(Box<Fixed>),
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Primitive {
    Null,
    Boolean,
    Int,
    Long,
    Float,
    Double,
    Bytes,
    String,
}

/// What all named types have.
#[derive(Debug)]
pub(super) struct Header {
    pub(super) name: Name,
    pub(super) doc: Option<String>,
    pub(super) aliases: Vec<Name>,
}

#[derive(Debug)]
pub(super) struct Record {
    pub(super) header: Header,
    pub(super) is_error: bool,
    pub(super) fields: Vec<Field>,
    pub(super) by_name: NameIndex,
    /// The positions of the fields that take bytes.
    pub(super) sized_fields: Vec<usize>,
}

#[derive(Debug)]
pub(super) struct Field {
    pub(super) name: String,
    pub(super) type_id: TypeId,
    pub(super) doc: Option<String>,
    pub(super) default: Option<Box<FieldDefault>>,
    /// `descending` or `ignore`.
    pub(super) order: Option<&'static str>,
    pub(super) aliases: Vec<String>,
    pub(super) properties: Members,
}

/// A default, to be printed and to be encoded. It need not fit the type of its field.
#[derive(Debug)]
pub(super) struct FieldDefault {
    pub(super) json: Json,
    pub(super) value: Value,
}

#[derive(Debug)]
pub(super) struct Enum {
    pub(super) header: Header,
    pub(super) symbols: Vec<String>,
    pub(super) by_name: NameIndex,
    pub(super) default: Option<String>,
}

#[derive(Debug)]
pub(super) struct Fixed {
    pub(super) header: Header,
    pub(super) size: usize,
}

/// A full name.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(super) struct Name(String);

/// The positions of fields or symbols, in the order of their names.
#[derive(Debug)]
pub(super) struct NameIndex(Vec<usize>);

impl Index<TypeId> for Types {
    type Output = Type;

    fn index(&self, id: TypeId) -> &Type {
        &self.all[id.0]
    }
}

impl Types {
    /// Whether a payload is the bytes of its value without their length. Confluent's serializers write a schema that
    /// is just `bytes` so, unlike Avro's specification.
    pub(super) fn has_bare_bytes(&self) -> bool {
        matches!(self[self.root].kind, Kind::Primitive(Primitive::Bytes))
    }

    /// A type in a few words, for messages.
    pub(super) fn describe(&self, id: TypeId) -> String {
        let described = &self[id];
        let base = match (&described.kind, described.name()) {
            (Kind::Union(branches), _) => {
                format!("union [{}]", list(branches.iter().map(|branch| self[*branch].branch_name())))
            }
            (kind, Some(name)) => format!("{} {}", kind.keyword(), excerpt(name.full())),
            (kind, None) => kind.keyword().to_owned(),
        };
        match described.logical.and_then(|_| logical::name(&described.properties)) {
            Some(logical) => format!("{base} ({logical})"),
            None => base,
        }
    }

    /// The bytes that it has on the heap.
    pub(super) fn memory(&self) -> usize {
        let parts: usize = self.all.iter().map(|each| each.properties.memory() + each.kind.memory()).sum();
        self.all.capacity() * size_of::<Type>() + self.imported.capacity() * size_of::<TypeId>() + parts
    }
}

impl Type {
    pub(super) fn new(kind: Kind) -> Type {
        Type { kind, properties: Members::default(), logical: None, is_zero_sized: false }
    }

    pub(super) fn name(&self) -> Option<&Name> {
        self.kind.header().map(|header| &header.name)
    }

    /// The name that distinguishes it from the other branches of a union.
    pub(super) fn branch_name(&self) -> &str {
        self.name().map_or(self.kind.keyword(), Name::full)
    }
}

impl Kind {
    pub(super) fn keyword(&self) -> &'static str {
        match self {
            Kind::Primitive(primitive) => primitive.name(),
            Kind::Array(_) => "array",
            Kind::Map(_) => "map",
            Kind::Union(_) => "union",
            Kind::Record(_) => "record",
            Kind::Enum(_) => "enum",
            Kind::Fixed(_) => "fixed",
        }
    }

    pub(super) fn header(&self) -> Option<&Header> {
        match self {
            Kind::Record(record) => Some(&record.header),
            Kind::Enum(enumeration) => Some(&enumeration.header),
            Kind::Fixed(fixed) => Some(&fixed.header),
            Kind::Primitive(_) | Kind::Array(_) | Kind::Map(_) | Kind::Union(_) => None,
        }
    }

    fn memory(&self) -> usize {
        let own = match self {
            Kind::Primitive(_) | Kind::Array(_) | Kind::Map(_) => 0,
            Kind::Union(branches) => branches.capacity() * size_of::<TypeId>(),
            Kind::Record(record) => {
                size_of::<Record>() + record.fields.iter().map(Field::memory).sum::<usize>()
            }
            Kind::Enum(enumeration) => {
                size_of::<Enum>()
                    + strings_memory(&enumeration.symbols)
                    + size_of_val(&*enumeration.by_name.0)
            }
            Kind::Fixed(_) => size_of::<Fixed>(),
        };
        let names = |header: &Header| {
            strings_memory(header.aliases.iter().chain([&header.name]).map(|name| &name.0).chain(&header.doc))
        };
        own + self.header().map_or(0, names)
    }
}

impl Primitive {
    /// In the order of their declaration.
    pub(super) const ALL: [Primitive; 8] = [
        Primitive::Null,
        Primitive::Boolean,
        Primitive::Int,
        Primitive::Long,
        Primitive::Float,
        Primitive::Double,
        Primitive::Bytes,
        Primitive::String,
    ];

    pub(super) fn name(self) -> &'static str {
        ["null", "boolean", "int", "long", "float", "double", "bytes", "string"][self as usize]
    }

    pub(super) fn from_name(name: &str) -> Option<Primitive> {
        Primitive::ALL.into_iter().find(|primitive| primitive.name() == name)
    }
}

impl Record {
    pub(super) fn position(&self, name: &str) -> Option<usize> {
        self.by_name.find(name, |position| &self.fields[position].name)
    }
}

impl Field {
    fn memory(&self) -> usize {
        // A `Value` takes about twice the memory of the `Json` from which it is made.
        let default =
            self.default.as_ref().map_or(0, |default| size_of::<FieldDefault>() + 3 * default.json.memory());
        let strings = strings_memory(self.aliases.iter().chain([&self.name]).chain(&self.doc));
        size_of::<Field>() + 2 * size_of::<usize>() + strings + default + self.properties.memory()
    }
}

impl Enum {
    pub(super) fn position(&self, symbol: &str) -> Option<usize> {
        self.by_name.find(symbol, |position| &self.symbols[position])
    }
}

impl Name {
    /// A name with a dot has its own namespace, and any other has `namespace`. The empty namespace is none.
    pub(super) fn new(name: &str, namespace: &str) -> Name {
        match name.rsplit_once('.').unwrap_or((namespace, name)) {
            ("", short) => Name(short.to_owned()),
            (namespace, short) => Name([namespace, short].join(".")),
        }
    }

    pub(super) fn full(&self) -> &str {
        &self.0
    }

    pub(super) fn namespace(&self) -> &str {
        self.0.rsplit_once('.').map_or("", |(namespace, _)| namespace)
    }

    pub(super) fn short(&self) -> &str {
        self.0.rsplit_once('.').map_or(&self.0, |(_, short)| short)
    }
}

impl NameIndex {
    /// The error is a name that occurs twice.
    pub(super) fn new<'a>(count: usize, name_at: impl Fn(usize) -> &'a str) -> Result<NameIndex, &'a str> {
        let mut positions: Vec<usize> = (0..count).collect();
        positions.sort_unstable_by_key(|position| name_at(*position));
        match positions.windows(2).find(|pair| name_at(pair[0]) == name_at(pair[1])) {
            Some(pair) => Err(name_at(pair[0])),
            None => Ok(NameIndex(positions)),
        }
    }

    fn find<'a>(&self, name: &str, name_at: impl Fn(usize) -> &'a str) -> Option<usize> {
        self.0.binary_search_by(|position| name_at(*position).cmp(name)).ok().map(|index| self.0[index])
    }
}

fn strings_memory<'a>(strings: impl IntoIterator<Item = &'a String>) -> usize {
    strings.into_iter().map(|text| size_of::<String>() + text.capacity()).sum()
}
