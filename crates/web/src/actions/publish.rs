//! Publishes one message, as text or encoded with a schema.

use super::destination::Destination;
use super::field::{Control, Field};
use super::input::{lines, optional, pairs, unless_ticked};
use super::proposal::{ChangeTable, Proposal};
use crate::decoder::RecordPart;
use crate::error::HttpError;
use crate::format::from_hex;
use crate::guard::Form;
use crate::kafka::send;
use crate::request::PageRequest;
use crate::user::Right;
use data_encoding::HEXLOWER;
use jiff::Timestamp;
use ottla_broker::LocalUser;
use ottla_broker::registry::{RegistryCode, SubjectVersion, VersionChoice, Visibility};
use ottla_registry_formats::framing::frame;
use ottla_wire::batch::{BatchBuilder, Header, NewRecord};
use ottla_wire::codec::Compression;
use ottla_wire::messages::ProduceRequest;
use ottla_wire::messages::produce_request::{PartitionProduceData, TopicProduceData};
use serde::{Deserialize, Serialize};
use serde_json::Value;

const TIMEOUT_MS: i32 = 30_000;

#[derive(Deserialize, Serialize)]
pub(super) struct NewMessage {
    pub(super) topic: String,
    partition: i32,
    key: Option<Content>,
    value: Option<Content>,
    headers: Vec<(String, String)>,
}

#[derive(Deserialize, Serialize)]
#[serde(untagged)]
enum Content {
    Text(String),
    Encoded { hex: String },
}

impl Content {
    fn to_bytes(&self) -> Result<Vec<u8>, HttpError> {
        match self {
            Content::Text(text) => Ok(text.clone().into_bytes()),
            Content::Encoded { hex } => {
                from_hex(hex).ok_or_else(|| HttpError::bad_request("the form does not contain valid bytes"))
            }
        }
    }
}

pub(super) async fn fields(request: &PageRequest) -> Result<Vec<Field>, HttpError> {
    use Control::{Checkbox, Line, Lines};
    let schema = async |part, name, label| -> Result<Field, HttpError> {
        let hint =
            "Enter SUBJECT or SUBJECT:VERSION to encode the JSON above. Leave empty to send it as text.";
        let value = usual_subject(request, part).await?.unwrap_or_default();
        Ok(Field { value, ..Field::new(name, label, Line, hint) })
    };
    Ok(vec![
        Field::new("key", "Key", Line, "Leave empty for no key."),
        schema(RecordPart::Key, "key_schema", "Key schema").await?,
        Field::new("value", "Value", Lines, ""),
        schema(RecordPart::Value, "value_schema", "Value schema").await?,
        Field::new("tombstone", "Send a tombstone instead", Checkbox, ""),
        Field::new("headers", "Headers", Lines, "One name=value per line."),
        Field::new(
            "partition",
            "Partition",
            Line,
            "Leave empty to partition by key, as Java clients do. A message without a key goes to partition \
             0.",
        ),
    ])
}

pub(super) async fn propose(request: &PageRequest, form: &Form) -> Result<Proposal<NewMessage>, HttpError> {
    let destination = Destination::find(request, &request.text("topic")).await?;
    let count = destination.partitions;
    let key = Some(form.text("key")?.to_owned()).filter(|key| !key.is_empty());
    // Browsers send every line end of a text area as CR LF.
    let value = unless_ticked(form, "tombstone", form.text("value")?.replace("\r\n", "\n"), "")?;
    let (key, shown_key) = content(request, form, RecordPart::Key, key).await?;
    let (value, shown_value) = content(request, form, RecordPart::Value, value).await?;
    let key_bytes = key.as_ref().map(Content::to_bytes).transpose()?;
    let by_key = key_bytes.map_or(0, |key| ottla_client::partition_of(&key, count));
    let partition = optional(form, "partition")?.unwrap_or(by_key);
    if !(0..count).contains(&partition) {
        return Err(HttpError::bad_request(format!(
            "the topic has partitions 0 to {}, not {partition}",
            count - 1
        )));
    }
    let headers = pairs(form, "headers")?;
    let row = [partition.to_string(), shown_key, shown_value, lines(&headers)];
    let message = NewMessage { topic: request.text("topic"), partition, key, value, headers };
    destination.check("the message", message.key.is_some(), &message.batch()?)?;
    let table = ChangeTable::new(["Partition", "Key", "Value", "Headers"], [row]);
    Ok(Proposal::new(message, table).relying_on(destination.premises()))
}

/// A key or a value, and how the confirmation shows it.
async fn content(
    request: &PageRequest,
    form: &Form,
    part: RecordPart,
    text: Option<String>,
) -> Result<(Option<Content>, String), HttpError> {
    let Some(text) = text else { return Ok((None, "(null)".to_owned())) };
    let usual = usual_subject(request, part).await?;
    let chosen =
        form.text(&format!("{}_schema", part.name())).ok().or(usual.as_deref()).unwrap_or_default().trim();
    if chosen.is_empty() {
        let warning = usual.map(|subject| {
            format!("\n\nIt will be sent as text. Consumers that expect {subject} will fail to read it.")
        });
        return Ok((Some(Content::Text(text.clone())), text + &warning.unwrap_or_default()));
    }
    let version = find_version(request, chosen).await?;
    let label = format!("{}:{}", version.subject, version.version);
    let schema = request.app.registry().validator(&version.schema).await?;
    let encode = move || {
        // A key that is a string needs no quotes.
        let is_bare_key = part == RecordPart::Key && !text.trim_start().starts_with(['{', '[', '"']);
        let payload = schema.encode_text(&text, None).or_else(|error| match is_bare_key {
            true => schema.encode_text(&Value::from(text.as_str()).to_string(), None).map_err(|_| error),
            false => Err(error),
        })?;
        schema.decode_text(&payload).map(|decoded| (payload, decoded.text))
    };
    let (payload, shown) = request.app.in_background(encode).await?.map_err(|error| {
        HttpError::bad_request(format!("the {} does not match {label}: {error}", part.name()))
    })?;
    let content = Content::Encoded { hex: HEXLOWER.encode(&frame(version.schema.id, &payload)) };
    Ok((
        Some(content),
        format!("{shown}\n\nIt will be encoded as {} with {label}.", version.schema.body.schema_type),
    ))
}

/// The subject that serializers use for this part of the topic's records, if it exists.
async fn usual_subject(request: &PageRequest, part: RecordPart) -> Result<Option<String>, HttpError> {
    let subject = format!("{}-{}", request.text("topic"), part.name());
    match request.app.registry().version(&subject, VersionChoice::Latest, Visibility::Live).await {
        Ok(_) => Ok(Some(subject)),
        Err(error) if matches!(error.code, RegistryCode::NoSubject | RegistryCode::InvalidSubject) => {
            Ok(None)
        }
        Err(error) => Err(error.into()),
    }
}

async fn find_version(request: &PageRequest, name: &str) -> Result<SubjectVersion, HttpError> {
    let numbered = name.rsplit_once(':').and_then(|(subject, number)| Some((subject, number.parse().ok()?)));
    let (subject, choice) = numbered
        .map_or((name, VersionChoice::Latest), |(subject, number)| (subject, VersionChoice::Number(number)));
    request.require(Right::Subject, subject)?;
    Ok(request.app.registry().version(subject, choice, Visibility::Live).await?)
}

impl NewMessage {
    pub(super) async fn publish(&self, user: &LocalUser) -> Result<(), HttpError> {
        produce(user, &self.topic, self.partition, self.batch()?).await
    }

    fn batch(&self) -> Result<BatchBuilder, HttpError> {
        let headers = self
            .headers
            .iter()
            .map(|(name, value)| Header { key: name.as_bytes(), value: Some(value.as_bytes()) });
        let key = self.key.as_ref().map(Content::to_bytes).transpose()?;
        let value = self.value.as_ref().map(Content::to_bytes).transpose()?;
        let mut batch = BatchBuilder::new(Compression::None);
        batch.push(&NewRecord {
            timestamp: Timestamp::now().as_millisecond(),
            key: key.as_deref(),
            value: value.as_deref(),
            headers: &headers.collect::<Vec<_>>(),
        });
        Ok(batch)
    }
}

pub(super) async fn produce(
    user: &LocalUser,
    topic: &str,
    index: i32,
    batch: BatchBuilder,
) -> Result<(), HttpError> {
    let records = Some(batch.build().map_err(|error| HttpError::bad_request(error.to_string()))?.into());
    let partition_data = vec![PartitionProduceData { index, records, ..Default::default() }];
    let topic_data = vec![TopicProduceData { name: topic.into(), partition_data, ..Default::default() }];
    let request = ProduceRequest { acks: -1, timeout_ms: TIMEOUT_MS, topic_data, ..Default::default() };
    let sent = send(user, request, 12, |response| {
        response.responses.first()?.partition_responses.first()?.error_message.as_ref()
    });
    sent.await.map(drop)
}
