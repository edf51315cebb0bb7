//! Responses that are kept compressed until they are written.
//!
//! The configurations of many topics repeat the same keys, defaults and documentation, and take a hundred times the
//! memory of the stored state. Compressed, they are about as small as that state.

use bytes::Bytes;
use ottla_wire::codec::{self, CodecError, Compression};

const CODEC: Compression = Compression::Lz4;

/// A part of a response, compressed.
#[derive(Debug)]
pub(crate) struct PackedChunk {
    packed: Box<[u8]>,
    plain_bytes: usize,
}

impl PackedChunk {
    pub(crate) fn new(plain: &[u8]) -> Result<PackedChunk, CodecError> {
        Ok(PackedChunk { packed: codec::compress(CODEC, plain)?.into(), plain_bytes: plain.len() })
    }

    pub(crate) fn plain_bytes(&self) -> usize {
        self.plain_bytes
    }

    pub(crate) fn packed_bytes(&self) -> usize {
        self.packed.len()
    }
}

/// A response whose middle is compressed.
#[derive(Debug)]
pub(crate) struct PackedResponse {
    /// It starts with the length prefix.
    pub(crate) head: Bytes,
    pub(crate) middle: Vec<PackedChunk>,
    pub(crate) tail: Bytes,
}

impl PackedResponse {
    /// The bytes that the client receives.
    pub(crate) fn plain_bytes(&self) -> usize {
        self.head.len() + self.middle.iter().map(PackedChunk::plain_bytes).sum::<usize>() + self.tail.len()
    }

    /// The memory that the response takes while it is written: its chunks, and one of them decompressed.
    pub(crate) fn memory_bytes(&self) -> usize {
        let packed: usize = self.middle.iter().map(PackedChunk::packed_bytes).sum();
        let largest = self.middle.iter().map(PackedChunk::plain_bytes).max().unwrap_or(0);
        self.head.len() + packed + largest + self.tail.len()
    }

    /// The bytes of the response in order. Each chunk is decompressed when the iterator reaches it.
    pub(crate) fn chunks(&self) -> impl Iterator<Item = Result<Bytes, CodecError>> {
        let unpack = |chunk: &PackedChunk| codec::decompress(CODEC, &chunk.packed, chunk.plain_bytes);
        let middle = self.middle.iter().map(move |chunk| unpack(chunk).map(Bytes::from));
        [Ok(self.head.clone())].into_iter().chain(middle).chain([Ok(self.tail.clone())])
    }
}
