//! Decodes what the filters and the output need of a record, and applies the filters.

use super::filter::RecordFilter;
use crate::failure::Failure;
use crate::registry::decoder::{DecodedPart, DecodedRecord, Decoder, RecordPart};
use ottla_client::ConsumedRecord;

pub(super) struct Selector<'a> {
    pub(super) filter: &'a RecordFilter,
    pub(super) decoder: Decoder,
    /// The parts to decode. If empty, the registry is never contacted.
    pub(super) parts: Vec<RecordPart>,
}

impl Selector<'_> {
    /// None if a filter refuses the record.
    pub(super) async fn select(&mut self, record: &ConsumedRecord) -> Result<Option<DecodedRecord>, Failure> {
        let key = self.decode(record, RecordPart::Key, record.key.as_deref()).await?;
        let value = self.decode(record, RecordPart::Value, record.value.as_deref()).await?;
        Ok(Some(DecodedRecord { key, value }).filter(|decoded| self.filter.accepts(record, decoded)))
    }

    async fn decode(
        &mut self,
        record: &ConsumedRecord,
        part: RecordPart,
        bytes: Option<&[u8]>,
    ) -> Result<Option<DecodedPart>, Failure> {
        let Some(bytes) = bytes.filter(|_| self.parts.contains(&part)) else { return Ok(None) };
        let header = record.headers.iter().rfind(|(name, _)| name == part.header());
        self.decoder.decode(&record.topic, part, bytes, header.and_then(|(_, value)| value.as_deref())).await
    }
}
