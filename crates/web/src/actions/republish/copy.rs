//! Copies of stored records, with all their bytes.

use crate::App;
use crate::error::HttpError;
use crate::format::size;
use crate::record::{MAX_DECOMPRESSED, http_error, offset_of, unreadable};
use crate::shard::records::{self, RecordQuery, RecordRange};
use ottla_admin::dead_letter::Origin;
use ottla_wire::batch::{BatchBuilder, Header, NewRecord, Record, split};
use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

/// The memory of a header besides its bytes.
const HEADER_BYTES: usize = 48;

pub(super) struct RecordCopy {
    pub(super) key: Option<Vec<u8>>,
    pub(super) value: Option<Vec<u8>>,
    pub(super) headers: Vec<(Vec<u8>, Option<Vec<u8>>)>,
}

/// By partition and offset.
type Copies = BTreeMap<(i32, i64), RecordCopy>;

impl RecordCopy {
    fn of(record: &Record<'_>) -> RecordCopy {
        let headers =
            record.headers.clone().map(|header| (header.key.to_vec(), header.value.map(<[u8]>::to_vec)));
        RecordCopy {
            key: record.key.map(<[u8]>::to_vec),
            value: record.value.map(<[u8]>::to_vec),
            headers: headers.collect(),
        }
    }

    pub(super) fn bytes(&self) -> usize {
        let length = |bytes: &Option<Vec<u8>>| bytes.as_ref().map_or(0, Vec::len);
        let headers = self.headers.iter().map(|(name, value)| HEADER_BYTES + name.len() + length(value));
        length(&self.key) + length(&self.value) + headers.sum::<usize>()
    }

    /// None if it is not a dead letter.
    pub(super) fn origin(&self) -> Option<Origin> {
        Origin::of(self.headers.iter().map(|(name, value)| (&name[..], value.as_deref())))
    }

    pub(super) fn add_to(&self, batch: &mut BatchBuilder, timestamp: i64) {
        let headers: Vec<_> =
            self.headers.iter().map(|(key, value)| Header { key, value: value.as_deref() }).collect();
        batch.push(&NewRecord {
            timestamp,
            key: self.key.as_deref(),
            value: self.value.as_deref(),
            headers: &headers,
        });
    }
}

/// Reads the `wanted` records that a `read_committed` consumer would receive.
pub(super) async fn read(
    app: &App,
    topic: &str,
    wanted: &BTreeSet<(i32, i64)>,
    max_bytes: usize,
) -> Result<Copies, HttpError> {
    let mut copies = Copies::new();
    let mut bytes = 0;
    let shared = Arc::new(wanted.clone());
    for &(partition, offset) in wanted {
        if copies.contains_key(&(partition, offset)) {
            continue;
        }
        let query = RecordQuery { topic: topic.to_owned(), partition, offset, end: None, max_bytes: 1 };
        let range =
            records::read(&app.broker, query).await.map_err(|error| http_error(error, topic, partition))?;
        let wanted = Arc::clone(&shared);
        let found = app.in_background(move || in_first_batch(&range, &wanted)).await??;
        bytes += found.values().map(RecordCopy::bytes).sum::<usize>();
        copies.extend(found);
        if bytes > max_bytes {
            return Err(too_large(max_bytes));
        }
    }
    Ok(copies)
}

fn in_first_batch(range: &RecordRange, wanted: &BTreeSet<(i32, i64)>) -> Result<Copies, HttpError> {
    let mut copies = Copies::new();
    let batch = range.chunks.iter().flat_map(split).next().transpose().map_err(unreadable)?;
    let Some(batch) = batch.filter(|batch| range.is_visible(batch.header())) else { return Ok(copies) };
    for record in batch.records(MAX_DECOMPRESSED).map_err(unreadable)?.iter() {
        let record = record.map_err(unreadable)?;
        let offset = offset_of(batch.header(), &record);
        // The batch may begin with deleted records.
        if offset >= range.start && wanted.contains(&(range.partition, offset)) {
            copies.insert((range.partition, offset), RecordCopy::of(&record));
        }
    }
    Ok(copies)
}

pub(super) fn too_large(max_bytes: usize) -> HttpError {
    HttpError::bad_request(format!(
        "the selected messages total more than {}; select fewer, or use `ottla redrive`",
        size(max_bytes as u64)
    ))
}
