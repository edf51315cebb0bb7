//! The body of a request: read within the budget, and then taken apart. A field that is null counts as absent. An
//! unknown field is ignored, unless it seems to be a setting.

use super::error::ApiError;
use super::memory::{Budget, MAX_BODY_BYTES, Pace, Reservation, SMALL_BYTES};
use axum::body::{Body, BodyDataStream, Bytes, HttpBody};
use axum::http::{HeaderMap, StatusCode, header};
use futures_util::StreamExt;
use ottla_broker::registry::{Contract, Registration, RegistryCode, SchemaBody, SubjectConfig};
use ottla_types::registry::{Compatibility, Mode, SchemaGuid, SchemaId, SchemaReference, SchemaType};
use serde_json::Value;
use std::fmt::Display;
use tokio::task::spawn_blocking;
use tokio::time::timeout_at;

/// The most names and values in the JSON of a body. Each takes about 100 bytes of memory.
const MAX_JSON_TOKENS: usize = 50_000;
/// The most bytes that are read and dropped, so that the client of a refused request gets to read the answer.
const MAX_DISCARDED_BYTES: usize = 128 << 20;
/// How the names of Confluent's settings begin. One that Ottla lacks is refused, because ignoring it could leave data
/// unencrypted.
const SETTING_PREFIXES: [&str; 6] = ["compat", "normali", "alias", "default", "override", "validat"];
const CONFIG_FIELDS: [&str; 10] = [
    "compatibility",
    "compatibilityLevel",
    "normalize",
    "alias",
    "compatibilityGroup",
    "defaultMetadata",
    "overrideMetadata",
    "defaultRuleSet",
    "overrideRuleSet",
    "validateFields",
];

/// A body that may not have been read to its end.
pub(super) struct RequestBody {
    /// None after the end, or after a failure.
    stream: Option<BodyDataStream>,
    declared_bytes: Option<usize>,
    /// The client sends nothing before the first read.
    awaits_continue: bool,
}

impl RequestBody {
    pub(super) fn new(headers: &HeaderMap, body: Body) -> RequestBody {
        RequestBody {
            declared_bytes: body
                .size_hint()
                .exact()
                .map(|bytes| usize::try_from(bytes).unwrap_or(usize::MAX)),
            awaits_continue: headers.contains_key(header::EXPECT),
            stream: (!body.is_end_stream()).then(|| body.into_data_stream()),
        }
    }

    /// The body as JSON; null if it is empty. A large one has a reservation.
    pub(super) async fn read_json(
        &mut self,
        budget: &Budget,
    ) -> Result<(Value, Option<Reservation>), ApiError> {
        let mut bytes = Vec::new();
        if self.read_up_to(SMALL_BYTES, &mut bytes).await? {
            return Ok((parse(&bytes)?, None));
        }
        let expected_bytes = self.declared_bytes.unwrap_or(MAX_BODY_BYTES);
        if expected_bytes > MAX_BODY_BYTES {
            return Err(too_large());
        }
        let reservation = budget.reserve(expected_bytes).await?;
        bytes.reserve_exact(expected_bytes.saturating_sub(bytes.len()));
        if !self.read_up_to(MAX_BODY_BYTES, &mut bytes).await? {
            return Err(too_large());
        }
        let parsed = spawn_blocking(move || Ok((parse(&bytes)?, Some(reservation)))).await;
        parsed
            .map_err(|ended| ApiError::of(RegistryCode::Store, format!("the body was not read: {ended}")))?
    }

    /// Whether the body has ended within the limit.
    async fn read_up_to(&mut self, limit: usize, bytes: &mut Vec<u8>) -> Result<bool, ApiError> {
        let mut pace = Pace::start();
        while self.declared_bytes.unwrap_or(bytes.len()) <= limit {
            let Some(chunk) = self.next_chunk(&mut pace).await? else { return Ok(true) };
            bytes.extend_from_slice(&chunk);
        }
        Ok(false)
    }

    async fn next_chunk(&mut self, pace: &mut Pace) -> Result<Option<Bytes>, ApiError> {
        let Some(mut stream) = self.stream.take() else { return Ok(None) };
        self.awaits_continue = false;
        let late =
            |_| ApiError::http(StatusCode::REQUEST_TIMEOUT, "the body is arriving too slowly; try again");
        let Some(chunk) = timeout_at(pace.deadline, stream.next()).await.map_err(late)? else {
            return Ok(None);
        };
        let chunk =
            chunk.map_err(|error| ApiError::bad_request(format!("the body cannot be read: {error}")))?;
        pace.advance(chunk.len());
        self.stream = Some(stream);
        Ok(Some(chunk))
    }

    /// Drops the rest. Most clients read no answer before they have sent everything.
    pub(super) async fn discard(mut self) {
        if self.stream.is_none() || self.awaits_continue {
            return;
        }
        let mut pace = Pace::start();
        let mut discarded = 0;
        while discarded < MAX_DISCARDED_BYTES
            && let Ok(Some(chunk)) = self.next_chunk(&mut pace).await
        {
            discarded += chunk.len();
        }
    }
}

fn too_large() -> ApiError {
    let why =
        format!("the body is larger than {MAX_BODY_BYTES} bytes; move parts of the schema into references");
    ApiError::of(RegistryCode::TooLarge, why)
}

/// Refuses what is not JSON, and with it every type that a form in a browser can send.
pub(super) fn check_media_type(headers: &HeaderMap) -> Result<(), ApiError> {
    let Some(given) = headers.get(header::CONTENT_TYPE) else { return Ok(()) };
    let given = String::from_utf8_lossy(given.as_bytes());
    let essence = given.split([';', ',']).next().unwrap_or_default().trim().to_ascii_lowercase();
    let subtype = essence.strip_prefix("application/").unwrap_or_default();
    if ["json", "octet-stream"].contains(&subtype) || subtype.ends_with("+json") {
        return Ok(());
    }
    let why =
        format!("the body has the content type {given:?}; send JSON with `Content-Type: application/json`");
    Err(ApiError::http(StatusCode::UNSUPPORTED_MEDIA_TYPE, why))
}

fn parse(bytes: &[u8]) -> Result<Value, ApiError> {
    if bytes.is_empty() {
        return Ok(Value::Null);
    }
    if bytes.len() > MAX_JSON_TOKENS && count_tokens(bytes) > MAX_JSON_TOKENS {
        let why = format!(
            "the body has more than {MAX_JSON_TOKENS} names and values; send the schema field as a single \
             string"
        );
        return Err(ApiError::of(RegistryCode::TooLarge, why));
    }
    match serde_json::from_slice(bytes) {
        Ok(object @ Value::Object(_)) => Ok(object),
        Ok(_) => Err(ApiError::bad_request("the body is not a JSON object")),
        Err(error) => Err(ApiError::bad_request(format!("the body is not JSON: {error}"))),
    }
}

/// Counts the punctuation in front of each name and value.
fn count_tokens(json: &[u8]) -> usize {
    let mut count = 0;
    let mut is_in_string = false;
    let mut bytes = json.iter();
    while let Some(byte) = bytes.next() {
        match byte {
            b'"' => is_in_string = !is_in_string,
            b'\\' => _ = bytes.next(),
            b'[' | b'{' | b',' | b':' if !is_in_string => count += 1,
            _ => {}
        }
    }
    count
}

/// The fields of an object, and the code for one that is wrong.
struct Fields<'a> {
    object: &'a Value,
    code: RegistryCode,
}

impl<'a> Fields<'a> {
    fn refusal(&self, why: impl Into<String>) -> ApiError {
        ApiError::of(self.code, why)
    }

    /// None if the field is absent or null. `form` says what `convert` accepts.
    fn get<T>(
        &self,
        name: &str,
        form: impl Display,
        convert: impl FnOnce(&'a Value) -> Option<T>,
    ) -> Result<Option<T>, ApiError> {
        let Some(value) = self.object.get(name).filter(|value| !value.is_null()) else { return Ok(None) };
        convert(value).map(Some).ok_or_else(|| self.refusal(format!("the {name} field must be {form}")))
    }

    fn integer(&self, name: &str) -> Result<Option<i32>, ApiError> {
        self.get(name, "a 32-bit integer", |value| match value {
            Value::String(digits) => digits.parse().ok(),
            _ => value.as_i64()?.try_into().ok(),
        })
    }

    /// The order of names is fixed, because the text is part of a schema's identity.
    fn json(&self, name: &str) -> Result<Option<String>, ApiError> {
        let object = self.get(name, "an object", Value::as_object)?;
        Ok(object.map(|object| {
            let mut value = Value::Object(object.clone());
            value.sort_all_objects();
            value.to_string()
        }))
    }
}

fn one_of(values: &[impl ToString]) -> String {
    format!("one of {}", values.iter().map(ToString::to_string).collect::<Vec<_>>().join(", "))
}

/// A schema to register, to look up or to check.
pub(super) fn registration(body: &Value, normalize: bool) -> Result<Registration, ApiError> {
    let fields = Fields { object: body, code: RegistryCode::InvalidSchema };
    let text = fields.get("schema", "a string; a JSON schema must be quoted and escaped", Value::as_str)?;
    let schema_type =
        fields.get("schemaType", "AVRO, PROTOBUF or JSON", |value| match value.as_str()? {
            "" => Some(SchemaType::default()),
            name => SchemaType::from_name(name),
        })?;
    let references = fields.get("references", "an array", Value::as_array)?;
    let metadata = fields.json("metadata")?;
    let rule_set = fields.json("ruleSet")?;
    // Without a schema, they are meant for that of the latest version.
    let text = text.or((metadata.is_some() || rule_set.is_some()).then_some(""));
    let body = SchemaBody {
        schema_type: schema_type.unwrap_or_default(),
        text: text.ok_or_else(|| fields.refusal("the body must include the schema field"))?.into(),
        references: references.into_iter().flatten().map(reference).collect::<Result<_, _>>()?,
        metadata,
        rule_set,
    };
    // Clients send -1 or 0 for no id and no version.
    Ok(Registration {
        body,
        normalize,
        id: fields.integer("id")?.filter(|id| *id > 0).map(SchemaId),
        version: fields.integer("version")?.filter(|version| *version > 0),
        guid: fields
            .get("guid", "a GUID", |value| match value.as_str()? {
                "" => Some(None),
                text => SchemaGuid::parse(text).map(Some),
            })?
            .flatten(),
    })
}

fn reference(object: &Value) -> Result<SchemaReference, ApiError> {
    let fields = Fields { object, code: RegistryCode::InvalidSchema };
    let missing = || fields.refusal("each reference must include the name, subject and version fields");
    Ok(SchemaReference {
        name: fields.get("name", "a string", Value::as_str)?.ok_or_else(missing)?.to_owned(),
        subject: fields.get("subject", "a string", Value::as_str)?.ok_or_else(missing)?.to_owned(),
        version: fields.integer("version")?.ok_or_else(missing)?,
    })
}

/// A change of a configuration. A client may send back the field `compatibilityLevel` that it has read.
/// A field that asks for something that Ottla would not do.
fn unsupported_setting(body: &Value) -> Option<&str> {
    let is_set = |value: &Value| match value {
        Value::Null | Value::Bool(false) => false,
        Value::String(text) => !text.is_empty(),
        Value::Object(object) => !object.is_empty(),
        _ => true,
    };
    let has_known_field = CONFIG_FIELDS.iter().any(|name| !body[name].is_null());
    let is_setting = |name: &str| {
        let name = name.to_ascii_lowercase();
        !has_known_field || SETTING_PREFIXES.iter().any(|prefix| name.starts_with(prefix))
    };
    let mut given =
        body.as_object()?.iter().filter(|(_, value)| is_set(value)).map(|(name, _)| name.as_str());
    given.find(|name| !CONFIG_FIELDS.contains(name) && is_setting(name))
}

pub(super) fn config(body: &Value) -> Result<SubjectConfig, ApiError> {
    if let Some(name) = unsupported_setting(body) {
        let why = format!(
            "the setting {name:?} is not supported; the supported fields are {}",
            CONFIG_FIELDS.join(", ")
        );
        return Err(ApiError::of(RegistryCode::NotPermitted, why));
    }
    let fields = Fields { object: body, code: RegistryCode::InvalidCompatibility };
    let levels = one_of(Compatibility::ALL);
    let level = |name| fields.get(name, &levels, |value| Compatibility::from_name(value.as_str()?));
    let contract = Contract {
        compatibility_group: fields.get("compatibilityGroup", "a string", Value::as_str)?.map(str::to_owned),
        default_metadata: fields.json("defaultMetadata")?,
        override_metadata: fields.json("overrideMetadata")?,
        default_rule_set: fields.json("defaultRuleSet")?,
        override_rule_set: fields.json("overrideRuleSet")?,
        validate_fields: fields.get("validateFields", "true or false", Value::as_bool)?,
    };
    Ok(SubjectConfig {
        compatibility: level("compatibility")?.or(level("compatibilityLevel")?),
        normalize: fields.get("normalize", "true or false", Value::as_bool)?,
        alias: fields.get("alias", "a string", Value::as_str)?.map(str::to_owned),
        contract,
    })
}

pub(super) fn mode(body: &Value) -> Result<Mode, ApiError> {
    let fields = Fields { object: body, code: RegistryCode::InvalidMode };
    let modes = one_of(Mode::ALL);
    let mode = fields.get("mode", &modes, |value| Mode::from_name(value.as_str()?))?;
    mode.ok_or_else(|| fields.refusal(format!("the body must include the mode field: {modes}")))
}
