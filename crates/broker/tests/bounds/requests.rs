//! Builds requests of any API from the tables of the schemas. The name of a field decides which stored thing it names.

use crate::bounds::world::NOW;
use ottla_wire::batch::{BatchBuilder, NewRecord};
use ottla_wire::codec::Compression;
use ottla_wire::tables::{Default as FieldDefault, FieldTable, MessageTable, StructTable, Type};
use ottla_wire::{ApiKey, At, Uuid, Writer};

const AT: &At = &At("test", "");

/// The value of a field that differs from the usual one.
#[derive(Clone, Copy, Debug)]
pub(crate) enum Value {
    Int(i64),
    Text(&'static str),
    /// A text, or bytes, of this length.
    Filler(usize),
    /// The name of the stored thing with the current number.
    Key(fn(usize) -> String),
    /// The current number.
    Number,
    Null,
    /// An array without elements.
    Empty,
}

pub(crate) type Values = &'static [(&'static str, Value)];

/// The names of stored things are long, so that a copy of all of them is large.
pub(crate) fn topic(number: usize) -> String {
    format!("topic-{number:0>200}")
}

pub(crate) fn long_id(number: usize) -> String {
    format!("User:{number:0>1000}")
}

/// The elements of the one array of a request that does not have exactly one.
#[derive(Clone, Copy, Debug)]
pub(crate) enum Shape {
    /// They all name the first stored thing.
    Repeated(usize),
    /// Each names another one.
    Distinct(usize),
    /// As `Distinct`, and the names outside the array are as long as the protocol allows.
    UnderLongNames(usize),
    /// The array is null, which often means everything.
    Null,
}

/// What a request is made from.
#[derive(Clone, Copy)]
pub(crate) struct Recipe<'a> {
    pub(crate) key: ApiKey,
    pub(crate) version: i16,
    pub(crate) values: Values,
    /// The path of an array, such as `.Topics.Partitions`, and its elements.
    pub(crate) array: Option<(&'a str, Shape)>,
    /// The number of the things that fields outside of arrays name.
    pub(crate) number: usize,
    pub(crate) topic_ids: &'a [Uuid],
}

/// Where in a request a value is written.
#[derive(Clone, Copy)]
struct Place<'a> {
    path: &'a str,
    number: usize,
    is_in_array: bool,
}

impl<'a> Recipe<'a> {
    pub(crate) fn new(key: ApiKey, version: i16, values: Values) -> Recipe<'a> {
        Recipe { key, version, values, array: None, number: 0, topic_ids: &[] }
    }

    pub(crate) fn with(self, path: &'a str, shape: Shape) -> Recipe<'a> {
        Recipe { array: Some((path, shape)), ..self }
    }

    fn table(&self) -> &'static MessageTable {
        self.key.info().unwrap().request.unwrap()
    }

    /// All arrays of the request, each with its path.
    pub(crate) fn arrays(&self) -> Vec<(String, &'static FieldTable)> {
        let mut arrays = Vec::new();
        let mut structs = vec![(String::new(), self.table().root)];
        while let Some((prefix, table)) = structs.pop() {
            for field in table.plain(self.version) {
                let path = format!("{prefix}.{}", field.name);
                if let Type::Struct(inner) | Type::Array(&Type::Struct(inner)) = field.ty {
                    structs.push((path.clone(), inner));
                }
                arrays.extend(matches!(field.ty, Type::Array(_)).then_some((path, field)));
            }
        }
        arrays
    }

    /// The frame with its length prefix.
    pub(crate) fn frame(&self) -> Vec<u8> {
        let mut w = Writer::new();
        w.i16(self.key.0);
        w.i16(self.version);
        w.i32(1);
        w.str(false, "test", AT).unwrap();
        if self.key.info().unwrap().request_header_version(self.version) >= 2 {
            w.uvarint(0);
        }
        self.put_struct(
            &mut w,
            self.table().root,
            Place { path: "", number: self.number, is_in_array: false },
        );
        [&u32::try_from(w.len()).unwrap().to_be_bytes()[..], &w.into_bytes()].concat()
    }

    fn put_struct(&self, w: &mut Writer, table: &StructTable, place: Place<'_>) {
        for field in table.plain(self.version) {
            let path = format!("{}.{}", place.path, field.name);
            self.put(w, field, &field.ty, Place { path: &path, ..place });
        }
        if self.table().flexible.contains(self.version) {
            w.uvarint(0);
        }
    }

    fn put(&self, w: &mut Writer, field: &FieldTable, ty: &Type, place: Place<'_>) {
        let is_compact = field.has_compact_length(self.table(), self.version);
        let is_element = matches!(field.ty, Type::Array(_)) && !matches!(ty, Type::Array(_));
        let value = match self.value(field, place.path) {
            Value::Null | Value::Empty if is_element => Value::Number,
            value => value,
        };
        let integer = match value {
            Value::Int(integer) => integer,
            Value::Number => place.number as i64,
            _ => 0,
        };
        match (ty, value) {
            (Type::Array(element), _) => self.put_array(w, field, element, place),
            (Type::Struct(_), Value::Null) => w.marker(false),
            (Type::Struct(inner), _) => {
                if !is_element && field.nullable.contains(self.version) {
                    w.marker(true);
                }
                self.put_struct(w, inner, place);
            }
            (Type::Bool | Type::Int8, _) => w.i8(integer as i8),
            (Type::Int16 | Type::Uint16, _) => w.i16(integer as i16),
            (Type::Int32 | Type::Uint32, _) => w.i32(integer as i32),
            (Type::Int64, _) => w.i64(integer),
            (Type::Float64, _) => w.f64(integer as f64),
            (Type::Uuid, Value::Null) => w.uuid(Uuid::ZERO),
            (Type::Uuid, _) => w.uuid(self.topic_ids.get(place.number).copied().unwrap_or(Uuid::ZERO)),
            (Type::String, Value::Null) => w.null_text(is_compact),
            (Type::String, _) => w.str(is_compact, &self.text(value, place), AT).unwrap(),
            (Type::Bytes, _) => w.bytes(is_compact, &self.text(value, place).into(), AT).unwrap(),
            (Type::Records, _) => {
                let mut batch = BatchBuilder::new(Compression::None);
                batch.push(&NewRecord { timestamp: NOW.0, key: None, value: None, headers: &[] });
                w.bytes(is_compact, &batch.build().unwrap(), AT).unwrap();
            }
        }
    }

    fn put_array(&self, w: &mut Writer, field: &FieldTable, element: &Type, place: Place<'_>) {
        let is_compact = field.has_compact_length(self.table(), self.version);
        let shape = self.array.filter(|(path, _)| *path == place.path).map(|(_, shape)| shape);
        let leads_to_shape =
            self.array.is_some_and(|(path, _)| path.starts_with(&format!("{}.", place.path)));
        let is_in_array = place.is_in_array || shape.is_some();
        let count = match (shape, self.value(field, place.path)) {
            (Some(Shape::Repeated(count) | Shape::Distinct(count) | Shape::UnderLongNames(count)), _) => {
                count
            }
            (None, _) if leads_to_shape => 1,
            (Some(Shape::Null), _) | (None, Value::Null) => return w.null(is_compact),
            (None, Value::Empty) => 0,
            (None, _) => 1,
        };
        w.count(is_compact, count, AT).unwrap();
        if let Some(Shape::Repeated(_)) = shape {
            // Encoding a million elements one by one would take longer than the broker needs to answer.
            let mut first = Writer::new();
            self.put(&mut first, field, element, Place { number: 0, is_in_array, ..place });
            return w.raw(&first.into_bytes().repeat(count));
        }
        for number in 0..count {
            self.put(w, field, element, Place { number, is_in_array, ..place });
        }
    }

    fn text(&self, value: Value, place: Place<'_>) -> String {
        let has_long_names = matches!(self.array, Some((_, Shape::UnderLongNames(_))));
        match value {
            Value::Key(_) if has_long_names && !place.is_in_array => "n".repeat(32_000),
            Value::Key(name) => name(place.number),
            Value::Text(text) => text.to_owned(),
            Value::Filler(length) => "f".repeat(length),
            _ => place.number.to_string(),
        }
    }

    /// The value that the recipe gives for the end of the path, or else the usual one.
    fn value(&self, field: &FieldTable, path: &str) -> Value {
        let is_named = |name: &str| path.strip_suffix(name).is_some_and(|before| before.ends_with('.'));
        if let Some((_, value)) = self.values.iter().find(|(name, _)| is_named(name)) {
            return *value;
        }
        match field.name {
            "Name"
            | "Topic"
            | "TopicName"
            | "ResourceName"
            | "TopicNames"
            | "SubscribedTopicNames"
            | "SourceTopics" => Value::Key(topic),
            "GroupId" | "GroupIds" | "Groups" | "GroupsNames" | "CoordinatorKeys" | "TransactionalId"
            | "TransactionalIds" | "Principal" => Value::Key(long_id),
            "Partition" | "PartitionIndex" | "Index" | "Partitions" | "PartitionIndexes"
            | "ProducerIdFilters" => Value::Number,
            name if name.starts_with("Include") => Value::Int(1),
            name if name.ends_with("TimeoutMs") => Value::Int(30_000),
            name if name.ends_with("MaxBytes") => Value::Int(1 << 20),
            _ if matches!(field.ty, Type::String | Type::Struct(_))
                && field.nullable.contains(self.version) =>
            {
                Value::Null
            }
            _ => match field.default {
                FieldDefault::Int(integer) => Value::Int(integer),
                _ => Value::Int(0),
            },
        }
    }
}
