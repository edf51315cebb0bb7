//! Splits the server's bytes into messages, in bounded memory.
//!
//! Any user of the database can cause a message of a gigabyte, so an oversized one is truncated and not refused.

use crate::transport::Socket;
use bytes::{Buf, BufMut, Bytes, BytesMut};
use postgres_protocol::message::backend::Header;
use std::io;
use tokio::io::{AsyncReadExt, ReadHalf};

const HEADER_BYTES: usize = 5;
/// The most bytes of one read, which the caller handles without yielding.
const READ_BYTES: usize = 256 << 10;
/// What is kept of an oversized message. It usually includes the id of a row.
const TRUNCATED_BYTES: usize = 16 << 10;

pub(super) struct Frame {
    pub(super) tag: u8,
    pub(super) body: Bytes,
    pub(super) is_truncated: bool,
}

pub(super) struct FrameReader {
    socket: ReadHalf<Box<dyn Socket>>,
    buffer: BytesMut,
    max_bytes: usize,
    /// The bytes of a truncated message that have yet to be discarded.
    excess_bytes: usize,
}

impl FrameReader {
    pub(super) fn new(socket: ReadHalf<Box<dyn Socket>>, max_bytes: usize) -> FrameReader {
        FrameReader {
            socket,
            buffer: BytesMut::new(),
            max_bytes: max_bytes.max(TRUNCATED_BYTES),
            excess_bytes: 0,
        }
    }

    /// The next message, if it has been received.
    pub(super) fn buffered(&mut self) -> io::Result<Option<Frame>> {
        let discarded = self.excess_bytes.min(self.buffer.len());
        self.buffer.advance(discarded);
        self.excess_bytes -= discarded;
        let Some(header) = Header::parse(&self.buffer)? else { return Ok(None) };
        // The length counts itself, and `parse` has refused a smaller one.
        let length = header.len() as usize - size_of::<i32>();
        let kept = if length > self.max_bytes { TRUNCATED_BYTES } else { length };
        if self.buffer.len() < HEADER_BYTES + kept {
            return Ok(None);
        }
        self.buffer.advance(HEADER_BYTES);
        let body = self.buffer.split_to(kept).freeze();
        if kept > READ_BYTES {
            // Otherwise the buffer would keep the size of its largest message.
            self.buffer = BytesMut::from(&self.buffer[..]);
        }
        self.excess_bytes = length - kept;
        Ok(Some(Frame { tag: header.tag(), body, is_truncated: kept < length }))
    }

    /// Reads from the socket once. Cancelling this call loses nothing.
    pub(super) async fn fill(&mut self) -> io::Result<()> {
        if self.buffer.capacity() - self.buffer.len() < READ_BYTES / 4 {
            self.buffer.reserve(READ_BYTES);
        }
        match self.socket.read_buf(&mut (&mut self.buffer).limit(READ_BYTES)).await? {
            0 => Err(io::Error::new(io::ErrorKind::UnexpectedEof, "the server closed the connection")),
            _ => Ok(()),
        }
    }

    pub(super) async fn next(&mut self) -> io::Result<Frame> {
        loop {
            match self.buffered()? {
                Some(frame) => return Ok(frame),
                None => self.fill().await?,
            }
        }
    }
}
