//! Publishes selected records again: to any topic, or as dead letters back to where they came from.

mod copy;
mod dead_letter;

use super::field::{ChangeTable, Control, Field};
use super::publish::produce;
use crate::error::HttpError;
use crate::format::{ByteText, plural, url_encode};
use crate::guard::Form;
use crate::record::preview;
use crate::request::PageRequest;
use crate::shard::topics::{self, TopicDetail};
use crate::user::Right;
use axum::http::StatusCode;
use copy::RecordCopy;
use dead_letter::Origin;
use jiff::Timestamp;
use ottla_types::acl::Operation;
use ottla_wire::batch::BatchBuilder;
use ottla_wire::codec::Compression;
use serde::{Deserialize, Serialize};
use std::collections::{BTreeMap, BTreeSet};

/// As many as one page of a search shows.
const MAX_RECORDS: usize = 500;
const MAX_TOTAL_BYTES: usize = 32 << 20;
/// A batch takes further records up to this size, which is far below the usual `max.message.bytes`.
const BATCH_BYTES: usize = 64 << 10;

/// Records never change, so a confirmation carries only their places.
#[derive(Deserialize, Serialize)]
pub(super) struct Selection {
    pub(super) topic: String,
    id: String,
    /// The partition and the offset of each.
    records: BTreeSet<(i32, i64)>,
    /// None sends dead letters back to their origins.
    to: Option<String>,
}

/// A record with its destination.
struct Delivery {
    source: (i32, i64),
    topic: String,
    partition: i32,
    record: RecordCopy,
}

pub(super) async fn fields(request: &PageRequest) -> Result<Vec<Field>, HttpError> {
    let topic = request.text("topic");
    let records = selected_records(request)?;
    let first =
        copy::read(&request.app, &topic, &records.iter().copied().take(1).collect(), MAX_TOTAL_BYTES).await?;
    let is_dead_letter = first.values().any(|record| Origin::of(record).is_some());
    let hint = format!(
        "{} selected. Leave empty to send dead letters back to the topics they came from.",
        plural(records.len(), "message")
    );
    let value = if is_dead_letter { String::new() } else { topic };
    Ok(vec![Field { value, ..Field::new("to", "Target topic", Control::Line, &hint) }])
}

pub(super) async fn propose(
    request: &PageRequest,
    form: &Form,
) -> Result<(Selection, ChangeTable), HttpError> {
    let topic = request.text("topic");
    let to = Some(form.text("to")?.trim().to_owned()).filter(|name| !name.is_empty());
    let selection =
        Selection { id: find(request, &topic).await?.id, topic, records: selected_records(request)?, to };
    let show = |bytes: &Option<Vec<u8>>| {
        bytes.as_deref().map_or_else(|| "(null)".to_owned(), |bytes| preview(&ByteText::new(bytes, 80)))
    };
    let rows =
        selection.plan(request).await?.into_iter().map(|Delivery { source, topic, partition, record }| {
            let (from, offset) = source;
            [
                format!("{from} @ {offset}"),
                topic,
                partition.to_string(),
                show(&record.key),
                show(&record.value),
            ]
        });
    Ok((
        selection,
        ChangeTable::new(["Partition @ offset", "To topic", "To partition", "Key", "Value"], rows),
    ))
}

fn selected_records(request: &PageRequest) -> Result<BTreeSet<(i32, i64)>, HttpError> {
    let parse = |text: &str| {
        let place = text
            .split_once('-')
            .and_then(|(partition, offset)| partition.parse().ok().zip(offset.parse().ok()));
        place.ok_or_else(|| {
            HttpError::bad_request(format!("the record {text:?} is not in the form PARTITION-OFFSET"))
        })
    };
    let records: BTreeSet<_> = request.query_params("record").map(parse).collect::<Result<_, _>>()?;
    if records.is_empty() {
        return Err(HttpError::bad_request("no message is selected: go back and select at least one"));
    }
    Ok(records)
}

async fn find(request: &PageRequest, topic: &str) -> Result<TopicDetail, HttpError> {
    topics::find(&request.app.broker, topic.to_owned()).await?.ok_or_else(|| HttpError::no_topic(topic))
}

impl Selection {
    /// Sends the records in the order of their offsets. Returns the address of the page that shows them.
    pub(super) async fn republish(&self, request: &PageRequest) -> Result<String, HttpError> {
        let mut deliveries = self.plan(request).await?;
        deliveries.sort_by(|a, b| (&a.topic, a.partition).cmp(&(&b.topic, b.partition)));
        let timestamp = Timestamp::now().as_millisecond();
        let mut rest = &deliveries[..];
        while let Some(first) = rest.first() {
            let mut bytes = 0;
            let fits = |one: &&Delivery| {
                bytes += one.record.bytes();
                one.topic == first.topic && one.partition == first.partition && bytes <= BATCH_BYTES
            };
            let count = rest.iter().take_while(fits).count().max(1);
            let mut batch = BatchBuilder::new(Compression::None);
            rest[..count].iter().for_each(|one| one.record.add_to(&mut batch, timestamp));
            let sent = produce(&request.user.local, &first.topic, first.partition, batch).await;
            sent.map_err(|error| interrupted(error, &deliveries[..deliveries.len() - rest.len()]))?;
            rest = &rest[count..];
        }
        Ok(format!(
            "/topics/{}/messages",
            url_encode(deliveries.first().map_or(&self.topic, |first| &first.topic))
        ))
    }

    /// Checks all rights and finds all records, so that nothing is sent unless everything can be.
    async fn plan(&self, request: &PageRequest) -> Result<Vec<Delivery>, HttpError> {
        request.require(Right::Topic(&[Operation::Read]), &self.topic)?;
        if self.records.len() > MAX_RECORDS {
            return Err(HttpError::bad_request(format!(
                "at most {MAX_RECORDS} messages can be republished at once"
            )));
        }
        if find(request, &self.topic).await?.id != self.id {
            let why = format!(
                "topic {:?} was deleted after the confirmation page was shown; nothing was changed",
                self.topic
            );
            return Err(HttpError::new(StatusCode::CONFLICT, why));
        }
        let mut found = copy::read(&request.app, &self.topic, &self.records, MAX_TOTAL_BYTES).await?;
        let mut partition_counts = BTreeMap::new();
        let mut deliveries = Vec::new();
        let mut bytes = 0;
        for source in &self.records {
            let (partition, offset) = *source;
            let place = format!("the record at offset {offset} of partition {partition}");
            let missing = || {
                HttpError::bad_request(format!(
                    "{place} has been deleted, or its transaction has not committed"
                ))
            };
            let record = found.remove(source).ok_or_else(missing)?;
            let (topic, own_partition, record) = match (&self.to, Origin::of(&record)) {
                (Some(to), _) => (to.clone(), (*to == self.topic).then_some(partition), record),
                (None, Some(origin)) => {
                    (origin.topic.clone(), origin.partition, origin.recover(request, record, &place).await?)
                }
                (None, None) => {
                    return Err(HttpError::bad_request(format!(
                        "{place} is not a dead letter; enter a target topic"
                    )));
                }
            };
            if !partition_counts.contains_key(&topic) {
                request.require(Right::Topic(&[Operation::Write]), &topic)?;
                let count = find(request, &topic).await?.partitions.len();
                partition_counts.insert(topic.clone(), i32::try_from(count).unwrap_or(i32::MAX));
            }
            bytes += record.bytes();
            if bytes > MAX_TOTAL_BYTES {
                return Err(copy::too_large(MAX_TOTAL_BYTES));
            }
            let count = partition_counts[&topic];
            let by_key = || {
                record.key.as_ref().map_or(partition % count, |key| ottla_client::partition_of(key, count))
            };
            let partition = own_partition.filter(|own| (0..count).contains(own)).unwrap_or_else(by_key);
            deliveries.push(Delivery { source: *source, topic, partition, record });
        }
        Ok(deliveries)
    }
}

/// Names what was sent before a failure, so that the user does not send it twice.
fn interrupted(error: HttpError, sent: &[Delivery]) -> HttpError {
    if sent.is_empty() {
        return error;
    }
    let places: Vec<_> = sent.iter().map(|one| format!("{} @ {}", one.source.0, one.source.1)).collect();
    HttpError::new(
        error.status,
        format!("{}. Only these were republished: {}", error.error, places.join(", ")),
    )
}
