//! Reads a Produce request that is larger than `socket.request.max.bytes`, without keeping the batches that do not fit.
//!
//! A client treats a closed connection as a reason to retry, so such a batch would block its partition until it times
//! out. Instead, the request goes on with a [placeholder](crate::limits::placeholder) for each discarded batch, and the
//! client gets MESSAGE_TOO_LARGE for it.

use super::{InboundRequest, PREFIX, ReadError, RequestReader, STALL_STEP_BYTES};
use crate::limits::placeholder;
use bytes::{Buf, BufMut};
use ottla_wire::batch::HEADER_SIZE;
use ottla_wire::messages::ProduceRequest;
use ottla_wire::{ApiKey, Message, Versions};
use tokio::io::AsyncRead;

/// No client sends more, and the first bytes of other protocols, such as HTTP, announce more.
pub(super) const LARGEST_OVERSIZED: usize = 1 << 30;
/// The room that the batches leave to the fields after them, as a fraction of the limit.
const SPARE_FRACTION: usize = 256;
/// The versions whose layout [`Skimmer`] knows. It can't use the decoder, which needs the whole frame in memory.
const VERSIONS: Versions = Versions::new(3, 13);
const _: () = assert!(VERSIONS.max == ProduceRequest::VERSIONS.max, "teach `Skimmer` the new version");

/// Whether a frame begins like a Produce request of a version that [`Skimmer`] can read.
pub(super) fn is_produce(frame: &[u8]) -> bool {
    let Some(mut head) = frame.get(PREFIX..PREFIX + 4) else { return false };
    ApiKey(head.get_i16()) == ApiKey::PRODUCE && VERSIONS.contains(head.get_i16())
}

/// Copies the fields of a request from the reader into a smaller frame.
pub(super) struct Skimmer<'r, R> {
    reader: &'r mut RequestReader<R>,
    /// The announced size of the request.
    size: usize,
    /// The bytes of it that have not been consumed.
    remaining: usize,
    is_flexible: bool,
    frame: Vec<u8>,
}

impl<'r, R: AsyncRead + Unpin> Skimmer<'r, R> {
    /// The reader's buffer must begin with the length prefix.
    pub(super) fn new(reader: &'r mut RequestReader<R>, size: usize) -> Self {
        reader.buffer.advance(PREFIX);
        Skimmer { reader, size, remaining: size, is_flexible: false, frame: Vec::new() }
    }

    pub(super) async fn read(mut self) -> Result<InboundRequest, ReadError> {
        self.number(2).await?;
        let version = self.number(2).await?;
        // The correlation id and the client id.
        self.copy(4).await?;
        self.string().await?;
        self.is_flexible = version >= 9;
        self.tagged_fields().await?;
        // The transactional id, acks and the timeout.
        self.string().await?;
        self.copy(6).await?;
        for _ in 0..self.length(4).await? {
            if version >= 13 {
                self.copy(16).await?
            } else {
                self.string().await?
            }
            for _ in 0..self.length(4).await? {
                self.copy(4).await?;
                self.records().await?;
                self.tagged_fields().await?;
            }
            self.tagged_fields().await?;
        }
        self.copy(self.remaining).await?;
        self.reader.paid = 0;
        self.reader.busy = None;
        let charge = std::mem::take(&mut self.reader.charge);
        Ok(InboundRequest { bytes: self.frame.into(), charge, received: None })
    }

    async fn records(&mut self) -> Result<(), ReadError> {
        let before = self.frame.len();
        let length = self.length(4).await?;
        let most = self.reader.limits.max_request_bytes;
        if length <= HEADER_SIZE || self.frame.len().saturating_add(length) <= most - most / SPARE_FRACTION {
            return self.copy(length).await;
        }
        self.frame.truncate(before);
        if self.is_flexible {
            self.frame.put_u8(HEADER_SIZE as u8 + 1);
        } else {
            self.frame.put_u32(HEADER_SIZE as u32);
        }
        let header = self.frame.len();
        self.copy(HEADER_SIZE).await?;
        placeholder::mark(&mut self.frame[header..]);
        self.consume(length - HEADER_SIZE, false).await
    }

    async fn string(&mut self) -> Result<(), ReadError> {
        let length = self.length(2).await?;
        self.copy(length).await
    }

    async fn tagged_fields(&mut self) -> Result<(), ReadError> {
        if self.is_flexible {
            for _ in 0..self.varint().await? {
                self.varint().await?;
                let length = self.varint().await?;
                self.copy(length).await?;
            }
        }
        Ok(())
    }

    /// The length of a string or an array, which has `width` bytes unless the version is flexible. Null counts as 0.
    async fn length(&mut self, width: usize) -> Result<usize, ReadError> {
        if self.is_flexible {
            return Ok(self.varint().await?.saturating_sub(1));
        }
        let length = self.number(width).await?;
        let is_negative = length >> (8 * width - 1) != 0;
        Ok(if is_negative { 0 } else { length })
    }

    async fn varint(&mut self) -> Result<usize, ReadError> {
        let mut value = 0;
        for shift in (0..32).step_by(7) {
            let byte = self.number(1).await?;
            value |= (byte & 0x7f) << shift;
            if byte < 0x80 {
                return Ok(value);
            }
        }
        Err(self.refusal())
    }

    /// An unsigned big-endian number.
    async fn number(&mut self, width: usize) -> Result<usize, ReadError> {
        self.copy(width).await?;
        Ok((&self.frame[self.frame.len() - width..]).get_uint(width) as usize)
    }

    async fn copy(&mut self, bytes: usize) -> Result<(), ReadError> {
        if self.frame.len().saturating_add(bytes) > self.reader.limits.max_request_bytes {
            return Err(self.refusal());
        }
        self.consume(bytes, true).await
    }

    async fn consume(&mut self, mut bytes: usize, keeps: bool) -> Result<(), ReadError> {
        if bytes > self.remaining {
            return Err(self.refusal());
        }
        while bytes > 0 {
            let step = bytes.min(STALL_STEP_BYTES);
            self.reader.fill(step, self.size).await?;
            if keeps {
                self.reserve(step).await?;
                self.frame.extend_from_slice(&self.reader.buffer[..step]);
            }
            self.reader.buffer.advance(step);
            self.remaining -= step;
            bytes -= step;
        }
        Ok(())
    }

    /// Enlarges the frame in the same steps, and at the same charge, as any large request.
    async fn reserve(&mut self, bytes: usize) -> Result<(), ReadError> {
        let needed = self.frame.len() + bytes;
        if needed > self.reader.paid {
            let most = self.reader.limits.max_request_bytes;
            self.reader.pay_up_to(self.reader.paid.saturating_mul(4).min(most).max(needed)).await?;
        }
        self.frame.reserve_exact(self.reader.paid - self.frame.len());
        Ok(())
    }

    /// The request is malformed, or is too large even without its batches.
    fn refusal(&self) -> ReadError {
        super::over_limit(self.size as i32, self.reader.limits.max_request_bytes)
    }
}
