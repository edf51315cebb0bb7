//! Decodes what the filters and the output need of a record, and applies the filters.

use super::filter::RecordFilter;
use crate::failure::Failure;
use crate::registry::decoder::{DecodedPart, DecodedRecord, Decoder, RecordPart, unframe};
use crate::registry::locator::{Locator, Need};
use ottla_client::ConsumedRecord;

const PARTS: [RecordPart; 2] = [RecordPart::Key, RecordPart::Value];

pub(super) struct Selector<'a> {
    filter: &'a RecordFilter,
    decoder: Decoder,
    /// The parts to decode. If empty, the registry is never contacted.
    parts: Vec<RecordPart>,
}

impl<'a> Selector<'a> {
    /// `must_decode` stands for `--decode`. `is_printed` tells which parts the output needs in decoded form.
    pub(super) fn new(
        filter: &'a RecordFilter,
        locator: Locator,
        must_decode: bool,
        is_printed: impl Fn(RecordPart) -> bool,
    ) -> Selector<'a> {
        let is_requested = must_decode || locator.has_url();
        let is_filtered = PARTS.into_iter().any(|part| filter.reads(part));
        let need = match (is_requested, is_filtered) {
            (true, true) => Need::Required,
            (true, false) | (false, true) => Need::Preferred,
            (false, false) => Need::Optional,
        };
        let parts = PARTS.into_iter().filter(|part| filter.reads(*part) || is_printed(*part)).collect();
        Selector { filter, decoder: Decoder::new(locator, need), parts }
    }

    /// None if a filter refuses the record. Fails if the filter might have accepted it with its schema.
    pub(super) async fn select(&mut self, record: &ConsumedRecord) -> Result<Option<DecodedRecord>, Failure> {
        let key = self.decode(record, RecordPart::Key).await?;
        let value = self.decode(record, RecordPart::Value).await?;
        let decoded = DecodedRecord { key, value };
        if self.filter.accepts(record, &decoded) {
            return Ok(Some(decoded));
        }
        let is_unread = |part: &RecordPart| {
            self.filter.reads(*part) && decoded.json(*part).is_none() && appears_to_have_schema(record, *part)
        };
        match PARTS.into_iter().find(is_unread) {
            Some(part) if !self.filter.allow_undecoded => Err(undecoded(record, part)),
            _ => Ok(None),
        }
    }

    async fn decode(
        &mut self,
        record: &ConsumedRecord,
        part: RecordPart,
    ) -> Result<Option<DecodedPart>, Failure> {
        let Some(bytes) = bytes_of(record, part).filter(|_| self.parts.contains(&part)) else {
            return Ok(None);
        };
        self.decoder.decode(&record.topic, part, bytes, schema_header(record, part)).await
    }
}

fn bytes_of(record: &ConsumedRecord, part: RecordPart) -> Option<&[u8]> {
    match part {
        RecordPart::Key => record.key.as_deref(),
        RecordPart::Value => record.value.as_deref(),
    }
}

fn schema_header(record: &ConsumedRecord, part: RecordPart) -> Option<&[u8]> {
    record.headers.iter().rfind(|(name, _)| name == part.header())?.1.as_deref()
}

fn appears_to_have_schema(record: &ConsumedRecord, part: RecordPart) -> bool {
    bytes_of(record, part).and_then(|bytes| unframe(bytes, schema_header(record, part))).is_some()
}

fn undecoded(record: &ConsumedRecord, part: RecordPart) -> Failure {
    let ConsumedRecord { topic, partition, offset, .. } = record;
    let part = part.name();
    Failure::new(format!("the filter cannot decode the {part} at offset {offset} of {topic}[{partition}]")).remedy(
        format!("Name its registry with --registry URL, or add --allow-undecoded to filter such {part}s as plain bytes."),
    )
}
