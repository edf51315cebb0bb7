//! The JSON of answers. A small answer is written at once. A large one has a reservation, and a task writes it
//! piece by piece for as long as the client reads.

use super::error::ApiError;
use super::memory::{Memory, Pace, Reservation, SMALL_BYTES};
use axum::body::{Body, Bytes};
use axum::response::Response;
use futures_util::stream;
use ottla_broker::registry::{RegisteredSchema, SubjectVersion};
use ottla_registry_formats::Schema;
use ottla_types::registry::SchemaId;
use serde::Serialize;
use serde_json::{Value, json};
use std::borrow::Cow;
use std::io;
use std::sync::Arc;
use tokio::sync::mpsc;
use tokio::time::timeout_at;

/// About the bytes of the names and numbers of an object, as JSON or in memory.
const OBJECT_BYTES: usize = 256;

/// An answer, or an element of one.
pub(super) trait Item: Send + Sync + 'static {
    /// About the length of its text.
    fn text_bytes(&self) -> usize;
    /// About the memory that it does not share with the registry.
    fn own_bytes(&self) -> usize {
        self.text_bytes()
    }
    fn write(&self, out: &mut Vec<u8>);
}

fn write_json(out: &mut Vec<u8>, value: &(impl Serialize + ?Sized)) {
    // Writing strings and numbers to memory cannot fail.
    let _ = serde_json::to_writer(out, value);
}

/// Writes a field and the comma after it.
fn write_field(out: &mut Vec<u8>, name: &str, value: &(impl Serialize + ?Sized)) {
    write_json(out, name);
    out.push(b':');
    write_json(out, value);
    out.push(b',');
}

impl Item for i32 {
    fn text_bytes(&self) -> usize {
        8
    }

    fn write(&self, out: &mut Vec<u8>) {
        write_json(out, self);
    }
}

impl Item for String {
    fn text_bytes(&self) -> usize {
        size_of::<String>() + self.len()
    }

    fn write(&self, out: &mut Vec<u8>) {
        write_json(out, self);
    }
}

/// `{subject, version}`.
#[derive(Serialize)]
pub(super) struct VersionName {
    pub(super) subject: String,
    pub(super) version: i32,
}

impl Item for VersionName {
    fn text_bytes(&self) -> usize {
        size_of::<VersionName>() + self.subject.len()
    }

    fn write(&self, out: &mut Vec<u8>) {
        write_json(out, self);
    }
}

/// The verbose answer to a check of compatibility.
#[derive(Serialize)]
pub(super) struct Verdict {
    pub(super) is_compatible: bool,
    pub(super) messages: Vec<String>,
}

impl Item for Verdict {
    fn text_bytes(&self) -> usize {
        self.messages.iter().map(Item::text_bytes).sum()
    }

    fn write(&self, out: &mut Vec<u8>) {
        write_json(out, self);
    }
}

/// A schema in the form that a request asks for.
pub(super) struct SchemaView {
    pub(super) schema: RegisteredSchema,
    /// With it, the answer is a version of a subject.
    pub(super) version: Option<VersionName>,
    /// With it, the text is a Protobuf descriptor in base64.
    pub(super) parsed: Option<Arc<Schema>>,
    /// The highest id of its context.
    pub(super) max_id: Option<SchemaId>,
}

impl SchemaView {
    pub(super) fn of_schema(schema: RegisteredSchema) -> SchemaView {
        SchemaView { schema, version: None, parsed: None, max_id: None }
    }

    pub(super) fn of_version(SubjectVersion { subject, version, schema, .. }: SubjectVersion) -> SchemaView {
        SchemaView { version: Some(VersionName { subject, version }), ..SchemaView::of_schema(schema) }
    }

    fn text(&self) -> Cow<'_, str> {
        let serialized = self.parsed.as_ref().and_then(|parsed| parsed.serialized());
        serialized.map_or(Cow::Borrowed(&self.schema.body.text), Cow::Owned)
    }
}

impl Item for SchemaView {
    fn text_bytes(&self) -> usize {
        self.own_bytes() + self.schema.body.text.len()
    }

    fn own_bytes(&self) -> usize {
        let body = &self.schema.body;
        let references = body.references.iter().map(|one| OBJECT_BYTES + one.name.len() + one.subject.len());
        let others = [&body.metadata, &body.rule_set].into_iter().flatten().map(String::len);
        OBJECT_BYTES
            + self.version.as_ref().map_or(0, Item::text_bytes)
            + references.chain(others).sum::<usize>()
    }

    fn write(&self, out: &mut Vec<u8>) {
        let RegisteredSchema { id, guid, body, .. } = &self.schema;
        out.push(b'{');
        if let Some(VersionName { subject, version }) = &self.version {
            write_field(out, "subject", subject);
            write_field(out, "version", version);
            write_field(out, "id", &id.0);
        }
        write_field(out, "guid", &guid.to_string());
        write_field(out, "schemaType", body.schema_type.name());
        if !body.references.is_empty() {
            let references = body.references.iter();
            let references: Vec<Value> = references
                .map(|one| json!({"name": one.name, "subject": one.subject, "version": one.version}))
                .collect();
            write_field(out, "references", &references);
        }
        for (name, json) in [("metadata", &body.metadata), ("ruleSet", &body.rule_set)] {
            if let Some(json) = json {
                out.extend_from_slice(format!("\"{name}\":{json},").as_bytes());
            }
        }
        if let Some(max_id) = self.max_id {
            write_field(out, "maxId", &max_id.0);
        }
        out.extend_from_slice(b"\"schema\":");
        write_json(out, &self.text());
        out.push(b'}');
    }
}

/// The text of a schema, without JSON around it.
pub(super) struct BareText(pub(super) SchemaView);

impl Item for BareText {
    fn text_bytes(&self) -> usize {
        self.0.text_bytes()
    }

    fn write(&self, out: &mut Vec<u8>) {
        out.extend_from_slice(self.0.text().as_bytes());
    }
}

/// An answer whose size the registry bounds.
pub(super) fn small(value: &Value) -> Response {
    Response::new(Body::from(value.to_string()))
}

/// An answer with one schema, or about one.
pub(super) async fn one(memory: &Memory, item: impl Item) -> Result<Response, ApiError> {
    let bytes = item.text_bytes();
    // Quotes, line ends and base64 make the text longer.
    let reservation = if bytes > SMALL_BYTES { Some(memory.schemas.reserve(2 * bytes).await?) } else { None };
    let mut text = Vec::with_capacity(bytes + bytes / 4);
    item.write(&mut text);
    Ok(match reservation {
        Some(reservation) => send_in_pieces(std::iter::once(text), reservation),
        None => Response::new(Body::from(text)),
    })
}

/// An answer with an array.
pub(super) async fn list<T: Item>(memory: &Memory, items: Vec<T>) -> Result<Response, ApiError> {
    let is_small = items.iter().map(T::text_bytes).sum::<usize>() <= SMALL_BYTES;
    let largest = items.iter().map(T::text_bytes).max().unwrap_or_default();
    let held = items.iter().map(T::own_bytes).sum::<usize>() + 2 * largest;
    let pieces = array_pieces(items);
    if is_small {
        return Ok(Response::new(Body::from(pieces.collect::<Vec<_>>().concat())));
    }
    Ok(send_in_pieces(pieces, memory.lists.reserve(held).await?))
}

/// The text of an array. A piece ends after the element that fills it.
fn array_pieces<T: Item>(items: Vec<T>) -> impl Iterator<Item = Vec<u8>> {
    let mut items = items.into_iter();
    let mut next_piece = Some(vec![b'[']);
    std::iter::from_fn(move || {
        let mut piece = next_piece.take()?;
        while let Some(item) = items.next() {
            item.write(&mut piece);
            if items.len() > 0 {
                piece.push(b',');
            }
            if piece.len() >= SMALL_BYTES {
                next_piece = Some(Vec::new());
                return Some(piece);
            }
        }
        piece.push(b']');
        Some(piece)
    })
}

/// If the client reads too slowly, the task frees the memory, and the connection is cut without the end of the body.
fn send_in_pieces(
    pieces: impl Iterator<Item = Vec<u8>> + Send + 'static,
    reservation: Reservation,
) -> Response {
    // None marks the end.
    let (sender, mut receiver) = mpsc::channel::<Option<Bytes>>(1);
    tokio::spawn(async move {
        let mut pace = Pace::start();
        for piece in pieces {
            // Copies, so that the connection does not keep a whole piece.
            for chunk in piece.chunks(SMALL_BYTES) {
                let sent = timeout_at(pace.deadline, sender.send(Some(Bytes::copy_from_slice(chunk))));
                sent.await.ok()?.ok()?;
                pace.advance(chunk.len());
            }
        }
        drop(reservation);
        sender.send(None).await.ok()
    });
    Response::new(Body::from_stream(stream::poll_fn(move |context| {
        receiver.poll_recv(context).map(|received| match received {
            Some(chunk) => chunk.map(Ok),
            None => Some(Err(io::Error::from(io::ErrorKind::TimedOut))),
        })
    })))
}
