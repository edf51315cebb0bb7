//! Publishes selected records again: to any topic, or as dead letters back to where they came from.

mod copy;
mod dead_letter;
mod places;
mod repeats;

use super::destination::Destination;
use super::field::{Control, Field};
use super::proposal::{ChangeTable, Premise, Proposal};
use super::publish::produce;
use crate::error::HttpError;
use crate::format::{ByteText, plural, url_encode};
use crate::guard::Form;
use crate::record::preview;
use crate::request::PageRequest;
use crate::shard::topics;
use crate::user::Right;
use copy::RecordCopy;
use futures_util::future::join_all;
use jiff::Timestamp;
use ottla_admin::dead_letter::Origin;
use ottla_admin::redriven::group_of;
use ottla_types::acl::Operation;
use ottla_wire::batch::BatchBuilder;
use ottla_wire::codec::Compression;
use places::Places;
use serde::{Deserialize, Serialize};
use std::collections::BTreeMap;

const SHOWN_RECORDS: usize = 20;
const MAX_TOTAL_BYTES: usize = 32 << 20;
/// The size of a batch, unless the topic has a lower `max.message.bytes`.
const BATCH_BYTES: usize = 256 << 10;

/// Records are immutable, so a confirmation carries only their partitions and offsets.
#[derive(Deserialize, Serialize)]
pub(super) struct Selection {
    pub(super) topic: String,
    records: Places,
    /// None sends dead letters back to their origins.
    to: Option<String>,
    /// Whether `to` is the origin of a selected dead letter.
    names_origin: bool,
    skips_repeats: bool,
}

/// A record with its destination.
struct Delivery {
    source: (i32, i64),
    topic: String,
    partition: i32,
    record: RecordCopy,
    /// Its size in bytes as a batch of its own. It takes less in a batch with others.
    size: usize,
    max_batch_bytes: usize,
}

pub(super) async fn fields(request: &PageRequest) -> Result<Vec<Field>, HttpError> {
    let topic = request.text("topic");
    let records = places::selected(request).await?;
    let first =
        copy::read(&request.app, &topic, &records.iter().copied().take(1).collect(), MAX_TOTAL_BYTES).await?;
    let is_dead_letter = first.values().any(|record| record.origin().is_some());
    let hint = format!(
        "{} selected. Leave empty to send dead letters back to the topics they came from.",
        plural(records.len(), "message")
    );
    let value = if is_dead_letter { String::new() } else { topic };
    let again =
        Field::new("again", "Include dead letters that were already sent back", Control::Checkbox, "");
    let target = Field { value, ..Field::new("to", "Target topic", Control::Line, &hint) };
    Ok([target].into_iter().chain(is_dead_letter.then_some(again)).collect())
}

pub(super) async fn propose(request: &PageRequest, form: &Form) -> Result<Proposal<Selection>, HttpError> {
    let topic = request.text("topic");
    let mut selection = Selection {
        records: places::selected(request).await?,
        to: Some(form.text("to")?.trim().to_owned()).filter(|name| !name.is_empty()),
        names_origin: false,
        skips_repeats: form.text("again").is_err(),
        topic,
    };
    if selection.to.is_some() {
        let records = copy::read(&request.app, &selection.topic, &selection.records, MAX_TOTAL_BYTES).await?;
        selection.names_origin =
            records.values().any(|record| selection.origin_to_return_to(record).is_some());
    }
    let mut remarks = Vec::new();
    if selection.is_redrive() && selection.skips_repeats {
        match repeats::remove(request, &selection.topic, &mut selection.records).await? {
            Some(repeats) if selection.records.is_empty() => return Err(repeats::refusal(&repeats)),
            repeats => remarks.extend(repeats.map(|repeats| format!("{repeats}, which will be skipped"))),
        }
    }
    remarks.push(format!("{} will be sent", plural(selection.records.len(), "message")));
    if selection.records.len() > SHOWN_RECORDS {
        remarks.push(format!("the first {SHOWN_RECORDS} are shown"));
    }
    if selection.is_redrive() && !repeats::may_remember(request, &selection.topic) {
        let group = group_of(&selection.topic);
        remarks.push(format!("without READ permission on the group {group}, a repeat cannot be noticed"));
    }
    let show = |bytes: &Option<Vec<u8>>| {
        bytes.as_deref().map_or_else(|| "(null)".to_owned(), |bytes| preview(&ByteText::new(bytes, 80)))
    };
    let (deliveries, premises) = selection.plan(request).await?;
    let rows = deliveries.into_iter().take(SHOWN_RECORDS).map(
        |Delivery { source, topic, partition, record, .. }| {
            let (from, offset) = source;
            [
                format!("{from} @ {offset}"),
                topic,
                partition.to_string(),
                show(&record.key),
                show(&record.value),
            ]
        },
    );
    let table = ChangeTable::new(["Partition @ offset", "To topic", "To partition", "Key", "Value"], rows);
    Ok(Proposal { change: selection, table, remarks, premises })
}

impl Selection {
    fn is_redrive(&self) -> bool {
        self.to.is_none() || self.names_origin
    }

    /// The origin of a dead letter, unless the user has chosen another target.
    fn origin_to_return_to(&self, record: &RecordCopy) -> Option<Origin> {
        record.origin().filter(|origin| self.to.as_ref().is_none_or(|to| *to == origin.topic))
    }

    /// Sends the records in the order of their offsets. Returns the address of the page that shows them.
    pub(super) async fn republish(&self, request: &PageRequest) -> Result<String, HttpError> {
        let _turn = request.app.republishing.lock().await;
        let (mut deliveries, _) = self.plan(request).await?;
        // Another redrive may have sent some of them since the review.
        if self.is_redrive()
            && self.skips_repeats
            && let Some(repeats) = repeats::remove(request, &self.topic, &mut self.records.clone()).await?
        {
            return Err(repeats::refusal(&repeats));
        }
        deliveries.sort_by(|a, b| (&a.topic, a.partition).cmp(&(&b.topic, b.partition)));
        let partitions = deliveries.chunk_by(|a, b| (&a.topic, a.partition) == (&b.topic, b.partition));
        let mut sent = Vec::new();
        let mut result = Ok(());
        for (acknowledged, outcome) in
            join_all(Vec::from_iter(partitions.map(|same| deliver(request, same)))).await
        {
            sent.extend(acknowledged);
            result = result.and(outcome);
        }
        if self.is_redrive() && repeats::may_remember(request, &self.topic) {
            let places = sent.iter().map(|one| one.source).collect();
            result = result.and(repeats::remember(request, &self.topic, places).await);
        }
        result.map_err(|error| interrupted(error, &sent))?;
        let target = url_encode(sent.first().map_or(&self.topic, |first| &first.topic));
        let others = sent.chunk_by(|a, b| a.topic == b.topic).skip(1).count();
        Ok(format!("/topics/{target}/messages?sent={}&other_topics={others}", sent.len()))
    }

    pub(super) async fn premises(&self, request: &PageRequest) -> Result<Vec<Premise>, HttpError> {
        Ok(self.plan(request).await?.1)
    }

    /// Checks all rights and finds all records, so that nothing is sent unless everything can be.
    async fn plan(&self, request: &PageRequest) -> Result<(Vec<Delivery>, Vec<Premise>), HttpError> {
        request.require(Right::Topic(&[Operation::Read]), &self.topic)?;
        let source = topics::find(&request.app.broker, self.topic.clone()).await?;
        let source = source.ok_or_else(|| HttpError::no_topic(&self.topic))?;
        let mut found = copy::read(&request.app, &self.topic, &self.records, MAX_TOTAL_BYTES).await?;
        let mut destinations = BTreeMap::new();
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
            let (topic, own_partition, record) = match (&self.to, self.origin_to_return_to(&record)) {
                (Some(to), None) => (to.clone(), (*to == self.topic).then_some(partition), record),
                (_, Some(origin)) => (
                    origin.topic.clone(),
                    origin.partition,
                    dead_letter::recover(request, &origin, record, &place).await?,
                ),
                (None, None) => {
                    return Err(HttpError::bad_request(format!(
                        "{place} is not a dead letter; enter a target topic"
                    )));
                }
            };
            if !destinations.contains_key(&topic) {
                request.require(Right::Topic(&[Operation::Write]), &topic)?;
                destinations.insert(topic.clone(), Destination::find(request, &topic).await?);
            }
            bytes += record.bytes();
            if bytes > MAX_TOTAL_BYTES {
                return Err(copy::too_large(MAX_TOTAL_BYTES));
            }
            let destination = &destinations[&topic];
            let mut batch = BatchBuilder::new(Compression::None);
            record.add_to(&mut batch, 0);
            destination.check(&place, record.key.is_some(), &batch)?;
            let (size, max_batch_bytes) = (batch.size(), destination.max_batch_bytes.min(BATCH_BYTES));
            let count = destination.partitions;
            let by_key = || {
                record.key.as_ref().map_or(partition % count, |key| ottla_client::partition_of(key, count))
            };
            let partition = own_partition.filter(|own| (0..count).contains(own)).unwrap_or_else(by_key);
            deliveries.push(Delivery { source: *source, topic, partition, record, size, max_batch_bytes });
        }
        let source = Premise::topic(&self.topic, &source.id);
        Ok((
            deliveries,
            [source].into_iter().chain(destinations.values().flat_map(Destination::premises)).collect(),
        ))
    }
}

/// Sends the records for one partition, until a batch fails. Returns those that were acknowledged.
async fn deliver<'a>(request: &PageRequest, all: &'a [Delivery]) -> (&'a [Delivery], Result<(), HttpError>) {
    let timestamp = Timestamp::now().as_millisecond();
    let mut sent = 0;
    while let Some(first) = all.get(sent) {
        let mut bytes = 0;
        let fits = |one: &&Delivery| {
            bytes += one.size;
            bytes <= one.max_batch_bytes
        };
        let count = all[sent..].iter().take_while(fits).count().max(1);
        let mut batch = BatchBuilder::new(Compression::None);
        all[sent..sent + count].iter().for_each(|one| one.record.add_to(&mut batch, timestamp));
        if let Err(error) = produce(&request.user.local, &first.topic, first.partition, batch).await {
            return (&all[..sent], Err(error));
        }
        sent += count;
    }
    (all, Ok(()))
}

/// Names what was sent before a failure, so that the user does not send it twice.
fn interrupted(error: HttpError, sent: &[&Delivery]) -> HttpError {
    if sent.is_empty() {
        return error;
    }
    let places: Vec<_> = sent.iter().map(|one| format!("{} @ {}", one.source.0, one.source.1)).collect();
    HttpError::new(
        error.status,
        format!("{}. Only these were republished: {}", error.error, places.join(", ")),
    )
}
