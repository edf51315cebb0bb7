//! Builds a response with very many large rows without holding the rows: each few of them are encoded and compressed.
//!
//! It serves responses that consist of a throttle time and one array, as those of DescribeConfigs and CreateTopics do.

use crate::api::Outcome;
use crate::context::Context;
use crate::net::{PackedChunk, PackedResponse};
use crate::work::SMALL_ANSWER;
use bytes::Bytes;
use ottla_wire::frame::{self, Frame};
use ottla_wire::{ApiKey, At, Reader, Response, Writer};

/// Bytes of the length prefix of a frame.
const PREFIX_BYTES: usize = 4;
/// Bytes of the throttle time.
const THROTTLE_BYTES: usize = 4;
const ROWS: At = At("response", "rows");

/// Rows cannot be encoded or compressed, or are more than a frame can hold.
type PackError = Box<dyn std::error::Error + Send + Sync>;

/// The first rows of a response, encoded and compressed.
#[derive(Debug, Default)]
pub(crate) struct PackedRows {
    count: usize,
    chunks: Vec<PackedChunk>,
}

/// Collects the rows of a response.
pub(crate) struct RowPacker<'a, T, R> {
    ctx: &'a Context,
    version: i16,
    /// Makes the response that has these rows.
    response: fn(Vec<R>) -> T,
    packed: Result<PackedRows, PackError>,
    rows: Vec<R>,
    /// The memory of `rows`.
    row_bytes: usize,
}

impl<'a, T: Response, R> RowPacker<'a, T, R> {
    pub(crate) fn new(ctx: &'a Context, version: i16, response: fn(Vec<R>) -> T) -> Self {
        RowPacker {
            ctx,
            version,
            response,
            packed: Ok(PackedRows::default()),
            rows: Vec::new(),
            row_bytes: 0,
        }
    }

    /// Adds a row. `heap_bytes` is the memory that it owns in addition to its own size.
    pub(crate) async fn push(&mut self, row: R, heap_bytes: fn(&R) -> usize) {
        self.row_bytes += size_of::<R>() + heap_bytes(&row);
        self.rows.push(row);
        if self.row_bytes <= SMALL_ANSWER {
            return;
        }
        self.ctx.work.reserve(2 * std::mem::take(&mut self.row_bytes)).await;
        match self.pack() {
            Ok(bytes) => self.ctx.work.charge(bytes).await,
            Err(error) => self.packed = Err(error),
        }
        tokio::task::yield_now().await;
    }

    /// Encodes and compresses the rows that wait. Returns the bytes that they take.
    fn pack(&mut self) -> Result<usize, PackError> {
        let response = (self.response)(std::mem::take(&mut self.rows));
        let Ok(packed) = &mut self.packed else { return Ok(0) };
        if let Some(metrics) = self.ctx.metrics().api(T::KEY) {
            response.error_codes(&mut |code| metrics.error(code));
        }
        let is_flexible = T::FLEXIBLE.contains(self.version);
        let (count, rest) =
            split_count(response.to_bytes(self.version)?.slice(THROTTLE_BYTES..), is_flexible)?;
        // In a flexible version, an empty tagged section follows the rows.
        let chunk = PackedChunk::new(&rest[..rest.len() - usize::from(is_flexible)])?;
        let bytes = chunk.packed_bytes();
        packed.count += count;
        packed.chunks.push(chunk);
        Ok(bytes)
    }

    /// The response with all rows and this throttle time.
    pub(crate) fn finish(self, throttle_time_ms: i32) -> Outcome<T> {
        let mut response = (self.response)(self.rows);
        response.set_throttle_time(throttle_time_ms);
        match self.packed {
            Ok(packed) if packed.count == 0 => Outcome::Send(response),
            Ok(packed) => Outcome::Packed(response, Box::new(packed)),
            Err(error) => Outcome::Close(format!("cannot encode the response: {error}")),
        }
    }
}

impl PackedRows {
    /// The frame of a response, with these rows in front of its own.
    pub(crate) fn put_into(
        self,
        own: &Frame,
        key: ApiKey,
        version: i16,
    ) -> Result<PackedResponse, PackError> {
        let is_flexible = key.info().is_some_and(|info| info.response_flexible.contains(version));
        let own = own.to_bytes().slice(PREFIX_BYTES..);
        let (_, body) = frame::read_response_header(&own, key, version)?;
        let count_at = own.len() - body.remaining() + THROTTLE_BYTES;
        let (own_count, tail) = split_count(own.slice(count_at..), is_flexible)?;
        let mut head = Writer::new();
        head.raw(&own[..count_at]);
        head.count(is_flexible, self.count + own_count, &ROWS)?;
        let mut packed = PackedResponse { head: head.into_bytes(), middle: self.chunks, tail };
        let length = i32::try_from(packed.plain_bytes()).map_err(|_| "it is larger than 2 GiB")?;
        packed.head = [&length.to_be_bytes()[..], &packed.head].concat().into();
        Ok(packed)
    }
}

/// The count at the beginning of an encoded array, and the bytes after it.
fn split_count(array: Bytes, is_flexible: bool) -> Result<(usize, Bytes), PackError> {
    let mut reader = Reader::new(array);
    Ok((reader.count(is_flexible, 1, &ROWS)?, reader.rest()))
}
