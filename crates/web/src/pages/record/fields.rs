//! Which bytes of an Avro or Protobuf key or value belong to which field, in the grid and the tree of frames.

use crate::decoder::{PayloadFields, RecordPart};
use crate::reference::frame_view::{ByteCell, FrameView, MAX_BYTES, MAX_NODES, NodeRow, byte_rows};
use ottla_registry_formats::framing::SchemaKey;
use ottla_registry_formats::{FieldSpan, SpanRole};
use serde::Serialize;

/// The most characters of the path, the type and the meaning of a span.
const MAX_CHARS: usize = 300;

/// The spans of a key or a value.
#[derive(Serialize)]
pub(super) struct FieldView {
    spans: Vec<SpanRow>,
    left_out: usize,
    #[serde(skip)]
    pub(super) view: FrameView,
}

/// Bytes with one meaning.
#[derive(Serialize)]
struct SpanRow {
    /// The first byte in the key or the value; none for bytes in a header.
    at: Option<usize>,
    size: usize,
    path: String,
    #[serde(rename = "type")]
    type_name: String,
    role: Role,
    meaning: String,
}

/// What bytes are to a key or a value.
#[derive(Clone, Copy, PartialEq, Eq, Serialize)]
#[serde(rename_all = "snake_case")]
pub(super) enum Role {
    Prefix,
    Tag,
    Length,
    Value,
    Unreadable,
}

impl Role {
    pub(super) const ALL: [Role; 5] = [Role::Prefix, Role::Tag, Role::Length, Role::Value, Role::Unreadable];

    /// The CSS class of its colour.
    pub(super) fn class(self) -> &'static str {
        match self {
            Role::Prefix => "header",
            Role::Tag => "record",
            Role::Length => "batch",
            Role::Value => "body",
            Role::Unreadable => "tags",
        }
    }

    pub(super) fn name(self) -> &'static str {
        match self {
            Role::Prefix => "prefix",
            Role::Tag => "tag or branch",
            Role::Length => "length or count",
            Role::Value => "value",
            Role::Unreadable => "unreadable",
        }
    }
}

impl FieldView {
    pub(super) fn new(part: RecordPart, bytes: &[u8], fields: PayloadFields) -> FieldView {
        let PayloadFields { key, payload_bytes, spans } = fields;
        let mut rows = if payload_bytes < bytes.len() { prefix(key) } else { Vec::new() };
        let left_out = (rows.len() + spans.len()).saturating_sub(MAX_NODES);
        let place = |span: &FieldSpan| (span.bytes.start + bytes.len()).checked_sub(payload_bytes);
        rows.extend(spans.iter().take(spans.len() - left_out).map(|span| SpanRow::new(place(span), span)));
        let cells = cells(bytes, &rows);
        let view = FrameView {
            id: part.name().to_owned(),
            bytes_left_out: bytes.len() - cells.len(),
            rows: byte_rows(cells),
            nodes: rows.iter().enumerate().map(|(node, row)| row.node(node)).collect(),
            nodes_left_out: left_out,
            faults: Vec::new(),
        };
        FieldView { spans: rows, left_out, view }
    }
}

/// The first bytes, as far as spans cover them.
fn cells(bytes: &[u8], rows: &[SpanRow]) -> Vec<ByteCell> {
    let cells = rows.iter().enumerate().flat_map(|(node, row)| {
        let places = row.at.map_or(0..0, |at| at..at + row.size);
        places.map_while(move |at| {
            Some(ByteCell { at, hex: format!("{:02x}", bytes.get(at)?), class: row.role.class(), node })
        })
    });
    cells.take(MAX_BYTES).collect()
}

fn prefix(key: SchemaKey) -> Vec<SpanRow> {
    let row = |at, size, path: &str, type_name: &str, meaning: String| SpanRow {
        at: Some(at),
        size,
        path: path.to_owned(),
        type_name: type_name.to_owned(),
        role: Role::Prefix,
        meaning,
    };
    match key {
        SchemaKey::Id(id) => vec![
            row(0, 1, "(magic byte)", "int8", "0: an id follows".to_owned()),
            row(1, 4, "(schema id)", "int32", id.to_string()),
        ],
        SchemaKey::Guid(guid) => vec![
            row(0, 1, "(magic byte)", "int8", "1: a GUID follows".to_owned()),
            row(1, 16, "(schema GUID)", "uuid", guid.to_string()),
        ],
    }
}

impl SpanRow {
    fn new(at: Option<usize>, span: &FieldSpan) -> SpanRow {
        let shorten = |text: &str| text.chars().take(MAX_CHARS).collect();
        SpanRow {
            at,
            size: span.bytes.len(),
            path: shorten(&span.path),
            type_name: shorten(&span.type_name),
            role: match span.role {
                SpanRole::Tag => Role::Tag,
                SpanRole::Length => Role::Length,
                SpanRole::Value => Role::Value,
                SpanRole::Unreadable => Role::Unreadable,
            },
            meaning: shorten(&span.meaning),
        }
    }

    fn node(&self, node: usize) -> NodeRow {
        let size = self.size;
        let span = |at| Some((u32::try_from(at).ok()?, u32::try_from(size).ok()?));
        NodeRow {
            node,
            label: if self.path.is_empty() { "(root)".to_owned() } else { self.path.clone() },
            ty: self.type_name.clone(),
            value: self.meaning.clone(),
            position: self
                .at
                .map_or_else(|| format!("[header, {size}B]"), |at| format!("[0x{at:04x}, {size}B]")),
            about: self.role.name().to_owned(),
            class: self.role.class(),
            span: self.at.filter(|_| size > 0).and_then(span),
            has_note: self.role == Role::Unreadable,
        }
    }
}
