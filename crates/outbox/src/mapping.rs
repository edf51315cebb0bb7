//! Maps the columns of a row to a record, as Debezium's outbox event router does.

use crate::config::OutboxConfig;
use crate::database::Table;
use crate::event::{Record, Row};
use crate::format::{ColumnType, Format};
use bytes::Bytes;
use std::sync::Arc;

/// Ids stay in memory until their rows are deleted.
const MAX_ID_BYTES: usize = 1024;

/// A column of the rows that follow.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Column {
    /// Its name.
    pub name: String,
    /// Its type.
    pub kind: ColumnType,
}

/// The mapping for one version of the table. Rows in the slot have the columns of the time when they were inserted.
#[derive(Debug)]
pub struct RowMapping {
    config: Arc<OutboxConfig>,
    id: Option<usize>,
    /// An error if a column is missing.
    layout: Result<Layout, String>,
}

#[derive(Debug)]
struct Layout {
    route: Option<usize>,
    key: Option<Field>,
    value: Field,
    /// Rows from before a header's column was added lack that header.
    headers: Vec<(usize, Field)>,
}

#[derive(Debug)]
struct Field {
    index: usize,
    kind: ColumnType,
    format: Format,
    envelope: String,
}

impl RowMapping {
    /// `columns` are those of the rows, in order.
    pub fn new(config: &Arc<OutboxConfig>, table: &Table, columns: &[Column]) -> RowMapping {
        RowMapping {
            config: Arc::clone(config),
            id: columns.iter().position(|column| column.name == config.id_column),
            layout: Layout::new(config, table, columns),
        }
    }

    /// Maps the text of each column. A row that was too large to receive has `is_truncated`, and only its first values.
    pub fn row(&self, values: &[Option<&str>], is_truncated: bool) -> Row {
        let id = self.id.and_then(|index| value_at(values, index));
        let record = match (&self.layout, id) {
            _ if is_truncated => Err("it is larger than socket.request.max.bytes".to_owned()),
            (Err(why), _) => Err(why.clone()),
            (_, None) => Err(format!("its column {:?} is null", self.config.id_column)),
            (_, Some(id)) if id.len() > MAX_ID_BYTES => {
                Err(format!("its id is longer than {MAX_ID_BYTES} bytes"))
            }
            (Ok(layout), Some(_)) => layout.record(&self.config, values),
        };
        let id = id.unwrap_or_default();
        Row { id: id[..id.floor_char_boundary(MAX_ID_BYTES)].to_owned(), record }
    }
}

fn value_at<'a>(values: &[Option<&'a str>], index: usize) -> Option<&'a str> {
    values.get(index).copied().flatten()
}

impl Layout {
    fn new(config: &OutboxConfig, table: &Table, columns: &[Column]) -> Result<Layout, String> {
        let index = |name: &String| {
            let index = columns.iter().position(|column| column.name == *name);
            index.ok_or_else(|| format!("the table had no column {name:?} when it was inserted"))
        };
        let field = |name: &String, format| {
            index(name).map(|index| {
                let kind = columns[index].kind;
                Field { index, kind, format, envelope: kind.envelope(!table.not_null_columns.contains(name)) }
            })
        };
        index(&config.id_column)?;
        let headers = config.headers.iter().enumerate();
        Ok(Layout {
            route: config.route_column.as_ref().map(index).transpose()?,
            key: config.key_column.as_ref().map(|name| field(name, config.key_format)).transpose()?,
            value: field(&config.value_column, config.value_format)?,
            headers: headers
                .filter_map(|(number, one)| Some((number, field(&one.column, Format::Raw).ok()?)))
                .collect(),
        })
    }

    fn record(&self, config: &OutboxConfig, values: &[Option<&str>]) -> Result<Record, String> {
        let topic = match self.route {
            Some(index) => {
                config.topic.replace("{}", value_at(values, index).ok_or("its route column is null")?)
            }
            None => config.topic.clone(),
        };
        let is_empty = value_at(values, self.value.index)
            .is_none_or(|text| text.is_empty() || (self.value.kind == ColumnType::Bytes && text == "\\x"));
        Ok(Record {
            topic,
            key: self.key.as_ref().and_then(|key| key.serialize(values)),
            value: if config.has_tombstones && is_empty { None } else { self.value.serialize(values) },
            headers: self.headers.iter().map(|(number, field)| (*number, field.serialize(values))).collect(),
        })
    }
}

impl Field {
    fn serialize(&self, values: &[Option<&str>]) -> Option<Bytes> {
        let text = value_at(values, self.index);
        let (before, after) = match self.format {
            Format::Raw => return text.map(|text| self.kind.raw(text).into()),
            Format::Registry if text.is_none() || self.kind == ColumnType::Json => {
                return text.map(|text| self.kind.raw(text).into());
            }
            Format::Json | Format::Registry => ("", ""),
            Format::JsonWithSchema => (self.envelope.as_str(), "}"),
        };
        let mut bytes = before.as_bytes().to_vec();
        self.kind.put_json(text, &mut bytes);
        bytes.extend(after.as_bytes());
        Some(bytes.into())
    }
}
