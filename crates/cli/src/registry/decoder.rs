//! Turns keys and values that name a schema into JSON.
//!
//! Any bytes may look as if they named a schema, and the registry may be down. Then the bytes stay as they are, the
//! number of requests is limited, and each kind of problem is reported once.

mod cache;
mod requests;

use super::client::{ErrorKind, RegistryClient};
use super::locator::{Locator, Need};
use crate::failure::Failure;
use crate::json_text::with_member;
use crate::output::terminal::say;
use cache::{CachedSchema, Lookup, Lookups, SchemaCache};
use ottla_registry_formats::framing::{self, FramedValue, SchemaKey};
use ottla_types::registry::SchemaId;
use requests::{fetch, keys_of_topic};
use serde_json::{Value, json};
use std::collections::BTreeSet;
use std::rc::Rc;
use std::time::{Duration, Instant};

/// How long no request is made after the registry has failed.
const OUTAGE_PAUSE: Duration = Duration::from_secs(30);

/// The key or the value of a record.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum RecordPart {
    Key,
    Value,
}

/// A key or a value whose schema the registry has.
#[derive(Clone, Debug)]
pub(crate) struct DecodedPart {
    /// `SUBJECT:VERSION`, or the id if no subject has the schema.
    pub(crate) label: String,
    /// Subject, version, id and type.
    pub(crate) schema: Value,
    /// JSON text on one line, or why the bytes are no value of the schema.
    pub(crate) json: Result<String, String>,
    /// The same without the names of branches, if it has any. Filters see both.
    pub(crate) plain_json: Option<String>,
}

/// What the schemas say about a record.
#[derive(Clone, Debug, Default)]
pub(crate) struct DecodedRecord {
    pub(crate) key: Option<DecodedPart>,
    pub(crate) value: Option<DecodedPart>,
}

/// Decodes records. It makes its first request when it meets the first schema id.
pub(crate) struct Decoder {
    locator: Locator,
    need: Need,
    state: State,
    schemas: SchemaCache,
    lookups: Lookups,
    reported: BTreeSet<Problem>,
}

enum State {
    NotConnected,
    /// With the time before which no request is made.
    Connected(Rc<RegistryClient>, Instant),
    /// There is no registry, or it refuses the login.
    Off,
}

#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
enum Problem {
    Registry,
    Schema,
    Payload,
    TooManyIds,
}

impl RecordPart {
    pub(crate) fn name(self) -> &'static str {
        match self {
            RecordPart::Key => "key",
            RecordPart::Value => "value",
        }
    }

    /// The header that may name its schema.
    pub(crate) fn header(self) -> &'static str {
        match self {
            RecordPart::Key => framing::KEY_HEADER,
            RecordPart::Value => framing::VALUE_HEADER,
        }
    }
}

impl DecodedRecord {
    pub(crate) fn part(&self, part: RecordPart) -> Option<&DecodedPart> {
        if part == RecordPart::Key { self.key.as_ref() } else { self.value.as_ref() }
    }

    pub(crate) fn json(&self, part: RecordPart) -> Option<&str> {
        self.part(part)?.json.as_deref().ok()
    }

    /// The forms of a part that filters see.
    pub(crate) fn views(&self, part: RecordPart) -> Vec<&[u8]> {
        let plain = self.part(part).and_then(|decoded| decoded.plain_json.as_deref());
        plain.into_iter().chain(self.json(part)).map(str::as_bytes).collect()
    }

    /// The text of a JSON object, with `value_schema`, `value_decoded` or `value_error`, and the same for the key.
    pub(crate) fn add_to(&self, mut text: String) -> String {
        for part in [RecordPart::Key, RecordPart::Value] {
            let Some(decoded) = self.part(part) else { continue };
            let name = part.name();
            text = with_member(text, &format!("{name}_schema"), &decoded.schema.to_string());
            text = match &decoded.json {
                Ok(json) => with_member(text, &format!("{name}_decoded"), json),
                Err(why) => with_member(text, &format!("{name}_error"), &json!(why).to_string()),
            };
        }
        text
    }
}

/// The schema that the bytes or their header appear to name, and the payload.
pub(crate) fn unframe<'a>(bytes: &'a [u8], header: Option<&[u8]>) -> Option<FramedValue<'a>> {
    // Small big-endian numbers begin with five zeros.
    framing::unframe(bytes, header).filter(|framed| !matches!(framed.key, SchemaKey::Id(SchemaId(..=0))))
}

impl Decoder {
    pub(crate) fn new(locator: Locator, need: Need) -> Decoder {
        Decoder {
            locator,
            need,
            state: State::NotConnected,
            schemas: SchemaCache::default(),
            lookups: Lookups::default(),
            reported: BTreeSet::new(),
        }
    }

    /// None if the bytes have no known schema. `header` is the last header [`RecordPart::header`] of the record.
    /// Fails only if the registry is required and cannot be used.
    pub(crate) async fn decode(
        &mut self,
        topic: &str,
        part: RecordPart,
        bytes: &[u8],
        header: Option<&[u8]>,
    ) -> Result<Option<DecodedPart>, Failure> {
        let Some(framed) = unframe(bytes, header) else { return Ok(None) };
        let lookup = Lookup { key: framed.key, subject: format!("{topic}-{}", part.name()) };
        let cached = match self.schemas.get(&lookup) {
            Some(cached) => cached,
            None => self.look_up(lookup, topic, part).await?,
        };
        let Some(cached) = cached else { return Ok(None) };
        let usage = cached.usage(topic, part.name());
        let label =
            usage.map_or_else(|| framed.key.to_string(), |(subject, version)| format!("{subject}:{version}"));
        let decoded = cached.schema.decode_text(&framed.payload).map_err(|error| error.to_string());
        let plain_json = decoded.as_ref().ok().and_then(|decoded| decoded.plain_text.clone());
        let json = decoded.map(|decoded| decoded.text);
        if let Err(why) = &json {
            let name = part.name();
            self.report(Problem::Payload, || {
                format!("a {name} in topic {topic:?} does not match its schema {label}: {why}")
            });
        }
        let schema = json!({
            "subject": usage.map(|(subject, _)| subject),
            "version": usage.map(|(_, version)| version),
            "id": cached.id,
            "type": cached.schema.schema_type().name(),
        });
        Ok(Some(DecodedPart { label, schema, json, plain_json }))
    }

    async fn look_up(
        &mut self,
        lookup: Lookup,
        topic: &str,
        part: RecordPart,
    ) -> Result<Option<Rc<CachedSchema>>, Failure> {
        let place =
            format!("a {} in topic {topic:?} appears to use the schema with {}", part.name(), lookup.key);
        let Some(client) = self.client(&place).await? else { return Ok(None) };
        if !self.lookups.allows(&lookup) {
            self.report(Problem::TooManyIds, || {
                format!(
                    "many {}s in topic {topic:?} refer to unknown schemas, so further lookups are limited",
                    part.name()
                )
            });
            return Ok(None);
        }
        match fetch(&client, &lookup).await {
            Ok(schema) => return Ok(self.schemas.insert(lookup, Some(schema))),
            Err(error) if error.code().is_some() => {
                self.lookups.count_miss(&lookup.subject, async || keys_of_topic(&client, topic).await).await;
                self.schemas.insert(lookup, None);
                self.report(Problem::Schema, || format!("{place}: {}", Failure::from(error).what()));
            }
            Err(error) => {
                self.state = match error.kind {
                    ErrorKind::Login => State::Off,
                    _ => State::Connected(client, Instant::now() + OUTAGE_PAUSE),
                };
                self.fail(&place, error.into())?;
            }
        }
        Ok(None)
    }

    /// None while no request may be made.
    async fn client(&mut self, place: &str) -> Result<Option<Rc<RegistryClient>>, Failure> {
        if matches!(self.state, State::NotConnected) {
            self.state = State::Off;
            match self.locator.connect(self.need).await {
                Ok(client) => self.state = State::Connected(Rc::new(client), Instant::now()),
                Err(failure) => self.fail(place, failure)?,
            }
        }
        Ok(match &self.state {
            State::Connected(client, paused_until) if *paused_until <= Instant::now() => {
                Some(Rc::clone(client))
            }
            _ => None,
        })
    }

    fn fail(&mut self, place: &str, failure: Failure) -> Result<(), Failure> {
        if self.need == Need::Required {
            return Err(failure);
        }
        if self.reported.insert(Problem::Registry) {
            say(failure.without_code().within(&format!("{place}, but is not decoded")).to_string());
        }
        Ok(())
    }

    fn report(&mut self, problem: Problem, sentence: impl FnOnce() -> String) {
        if self.reported.insert(problem) {
            say(format!("{}. Such records are not decoded, and are not reported again.", sentence()));
        }
    }
}
