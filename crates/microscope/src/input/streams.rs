//! Puts the blocks of a text together: removes the headers of packets, and orders the frames of each connection.

use super::{Block, frames};
use crate::capture::packet::{Segment, segment_of_any_link};
use bytes::Bytes;
use std::collections::BTreeMap;
use std::net::SocketAddr;

/// The most bytes of padding and checksum after a packet.
const LONGEST_TRAILER_BYTES: usize = 32;

/// The bytes of one side of a connection.
#[derive(Default)]
struct Stream {
    bytes: Vec<u8>,
    /// The end of the blocks that were looked at.
    arrived: usize,
    /// The end of the frames that were put in order.
    ordered: usize,
}

/// The payloads of TCP packets.
#[derive(Default)]
struct Payloads {
    blocks: Vec<Block>,
    packets: usize,
    connections: BTreeMap<[SocketAddr; 2], usize>,
    /// The next sequence number, by connection and side.
    next: BTreeMap<(usize, usize), u32>,
}

pub(super) fn join(blocks: &[Block]) -> Bytes {
    match blocks {
        [only] => only.bytes.clone(),
        _ => blocks.iter().flat_map(|block| block.bytes.iter().copied()).collect(),
    }
}

/// The frames of each connection, in the order in which they became complete.
pub(super) fn assemble(blocks: Vec<Block>, notes: &mut Vec<String>) -> Result<Vec<Bytes>, String> {
    let blocks = without_headers(blocks, notes)?;
    let key = |block: &Block| (block.connection, block.side);
    if blocks.windows(2).all(|pair| key(&pair[0]) == key(&pair[1])) {
        return Ok(vec![join(&blocks)]);
    }
    let mut streams: BTreeMap<_, Stream> = BTreeMap::new();
    for block in &blocks {
        streams.entry(key(block)).or_default().bytes.extend_from_slice(&block.bytes);
    }
    let all = streams.len();
    streams.retain(|_, stream| frames::first_length(&stream.bytes).is_some());
    match all - streams.len() {
        0 => {}
        others if others == all => return Err(format!("none of the {all} streams begins with a frame")),
        others => notes.push(format!("skipped {others} of {all} streams, which do not begin with a frame")),
    }
    let mut parts: BTreeMap<usize, Vec<u8>> = BTreeMap::new();
    for block in &blocks {
        let Some(stream) = streams.get_mut(&key(block)) else { continue };
        stream.arrived += block.bytes.len();
        let waiting = &stream.bytes[stream.ordered..stream.arrived];
        let complete = &waiting[..frames::complete_length(waiting)];
        parts.entry(block.connection).or_default().extend_from_slice(complete);
        stream.ordered += complete.len();
    }
    // An incomplete frame ends its part, because it would take the bytes of the next frame.
    let mut ended = Vec::new();
    for ((connection, _), stream) in streams.iter().filter(|(_, stream)| stream.ordered < stream.bytes.len())
    {
        let before = parts.remove(connection).unwrap_or_default();
        ended.push([&before[..], &stream.bytes[stream.ordered..]].concat());
    }
    Ok(parts.into_values().chain(ended).map(Bytes::from).collect())
}

/// The payloads if the blocks are TCP packets, and otherwise the blocks.
fn without_headers(blocks: Vec<Block>, notes: &mut Vec<String>) -> Result<Vec<Block>, String> {
    let mut payloads = Payloads::default();
    let mut others = 0;
    for block in &blocks {
        let mut rest = block.bytes.clone();
        while let Some(segment) = segment_of_any_link(&rest).filter(|_| !frames::are_whole(&rest)) {
            payloads.add(&segment)?;
            let end = segment.payload.as_ptr_range().end.addr().saturating_sub(rest.as_ptr().addr());
            rest = rest.slice(end.clamp(1, rest.len())..);
        }
        others += usize::from(rest.len() > LONGEST_TRAILER_BYTES);
    }
    match (payloads.packets, payloads.blocks.is_empty()) {
        (0, _) => return Ok(blocks),
        (_, true) => return Err("the TCP packets in this input have headers but no data".to_owned()),
        (1, _) => notes.push("removed the headers of 1 TCP packet".to_owned()),
        (packets, _) => notes.push(format!("removed the headers of {packets} TCP packets")),
    }
    if others > 0 {
        notes.push(format!("skipped {others} of {} blocks, which are not TCP packets", blocks.len()));
    }
    Ok(payloads.blocks)
}

impl Payloads {
    fn add(&mut self, segment: &Segment<'_>) -> Result<(), String> {
        self.packets += 1;
        let ends = [segment.from.min(segment.to), segment.from.max(segment.to)];
        let count = self.connections.len();
        let connection = *self.connections.entry(ends).or_insert(count);
        let side = usize::from(segment.from != ends[0]);
        if segment.syn {
            self.next.remove(&(connection, side));
        }
        if segment.payload.is_empty() {
            return Ok(());
        }
        let next = self.next.entry((connection, side)).or_insert(segment.seq);
        let Ok(repeated) = usize::try_from(next.wrapping_sub(segment.seq).cast_signed()) else {
            return Err(format!(
                "data is missing before packet {}; decode a capture file from `tcpdump -w` instead",
                self.packets
            ));
        };
        let new = segment.payload.get(repeated..).unwrap_or_default();
        *next = next.wrapping_add(new.len() as u32);
        self.blocks.push(Block { connection, side, bytes: Bytes::copy_from_slice(new) });
        Ok(())
    }
}
