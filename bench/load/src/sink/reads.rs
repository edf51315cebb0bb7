//! The answer to Fetch: always the same mebibyte of batches, from memory.

use crate::load::template::{self, BatchShape, Template};
use bytes::{Bytes, BytesMut};
use ottla_wire::messages::FetchResponse;
use ottla_wire::messages::fetch_response::{FetchableTopicResponse, PartitionData};
use ottla_wire::{Text, frame};

const VERSION: i16 = 12;
/// Of records in each answer.
const SIZE: usize = 1 << 20;
const BATCH: usize = 16 << 10;

pub(super) struct Reads {
    records: Bytes,
    /// The bytes of a response before the records, and after them.
    head: Bytes,
    tail: Bytes,
}

impl Reads {
    pub(super) fn new() -> Result<Reads, String> {
        let records = block();
        let (head, tail) = around(&records)?;
        Ok(Reads { records: records.into(), head, tail })
    }

    /// The pieces of a response.
    pub(super) fn answer(&self, correlation: i32) -> [Bytes; 3] {
        let mut head = BytesMut::from(&self.head[..]);
        if let Some(place) = head.get_mut(4..8) {
            place.copy_from_slice(&correlation.to_be_bytes());
        }
        [head.freeze(), self.records.clone(), self.tail.clone()]
    }
}

/// Whole batches of 1 KiB records, and as much of one more as is left.
fn block() -> Vec<u8> {
    let request = Template::new("", 1, &BatchShape::fill(1024, BATCH), -1);
    let mut request = request;
    request.set(0, 0, 0);
    let batch =
        template::batches(request.bytes()).and_then(|found| found.first().map(|batch| batch.to_vec()));
    let batch = batch.unwrap_or_default();
    batch.iter().copied().cycle().take(SIZE).collect()
}

/// An answer's bytes in front of the records and behind them.
fn around(records: &[u8]) -> Result<(Bytes, Bytes), String> {
    let row = PartitionData {
        high_watermark: i64::MAX,
        last_stable_offset: i64::MAX,
        records: Some(Bytes::copy_from_slice(records).into()),
        ..Default::default()
    };
    let topic = FetchableTopicResponse {
        topic: Text::from_static("load"),
        partitions: vec![row],
        ..Default::default()
    };
    let answer = FetchResponse { responses: vec![topic], ..Default::default() };
    let whole = frame::response(0, &answer, VERSION).map_err(|e| e.to_string())?.to_bytes();
    let place = whole.windows(64).position(|part| records.starts_with(part));
    let place = place.ok_or("an answer without its records")?;
    Ok((whole.slice(..place), whole.slice(place + records.len()..)))
}
