//! Converts record formats 0 and 1, from before Kafka 0.11, to format 2 with the same offsets.
//!
//! ```text
//!   message:  offset (8)  size (4)  CRC-32 (4)  format (1)  attributes (1)  [timestamp (8)]  key  value
//! ```
//! A compressed message has further messages as its value. Each outer message becomes one batch, so the result does not
//! depend on where a response begins or ends, and a later run can compare it with the copy.

use bytes::Bytes;
use ottla_wire::batch::{Batch, BatchBuilder, NewRecord, set_log_append_time};
use ottla_wire::codec::{CodecError, Compression, decompress};

const CODEC_BITS: u8 = 0b111;
const LOG_APPEND_TIME: u8 = 1 << 3;
const NO_TIMESTAMP: i64 = -1;
const MAX_DECOMPRESSED_BYTES: usize = 256 << 20;
const MALFORMED: &str = "a message in a legacy format is malformed";

struct Message<'a> {
    offset: i64,
    format: u8,
    attributes: u8,
    timestamp: i64,
    key: Option<&'a [u8]>,
    value: Option<&'a [u8]>,
}

/// Takes the first message of a response as a batch. None if the response ends inside it.
pub(super) fn take_converted(records: &mut Bytes) -> Result<Option<Batch>, String> {
    let mut rest = &records[..];
    let Some(outer) = take_message(&mut rest)? else { return Ok(None) };
    let batch = convert(&outer)?;
    *records = records.slice(records.len() - rest.len()..);
    Ok(Some(batch))
}

fn convert(outer: &Message<'_>) -> Result<Batch, String> {
    let codec =
        Compression::from_number(outer.attributes & CODEC_BITS).ok_or("a message has an unknown codec")?;
    if codec == Compression::None {
        return build(outer, codec, std::slice::from_ref(outer), 0);
    }
    let plain = unpack(outer, codec).map_err(|error| error.to_string())?;
    let mut rest = &plain[..];
    let mut inner = Vec::new();
    while !rest.is_empty() {
        inner.push(take_message(&mut rest)?.ok_or(MALFORMED)?);
    }
    // In format 1 the inner offsets are relative, and the outer one is that of the last record.
    let last = inner.last().ok_or(MALFORMED)?.offset;
    let shift = if outer.format == 0 { 0 } else { outer.offset.checked_sub(last).ok_or(MALFORMED)? };
    build(outer, codec, &inner, shift)
}

fn unpack(outer: &Message<'_>, codec: Compression) -> Result<Vec<u8>, CodecError> {
    const HAS_CONTENT_SIZE: u8 = 1 << 3;
    let packed = outer.value.unwrap_or_default();
    let first_try = decompress(codec, packed, MAX_DECOMPRESSED_BYTES);
    let Some(flags) =
        packed.get(4).filter(|_| first_try.is_err() && codec == Compression::Lz4 && outer.format == 0)
    else {
        return first_try;
    };
    // Format 0 computes the one byte of checksum in the frame's header wrongly (KIP-57). The decoder refuses every
    // other value than the right one before it reads any data, and the message has a checksum of its own.
    let place = if flags & HAS_CONTENT_SIZE == 0 { 6 } else { 14 };
    let mut mended = packed.to_vec();
    let with_checksum = |checksum: u8| {
        *mended.get_mut(place)? = checksum;
        decompress(codec, &mended, MAX_DECOMPRESSED_BYTES).ok()
    };
    (0..=u8::MAX).find_map(with_checksum).map_or(first_try, Ok)
}

fn build(
    outer: &Message<'_>,
    codec: Compression,
    messages: &[Message<'_>],
    shift: i64,
) -> Result<Batch, String> {
    let has_append_time = outer.format > 0 && outer.attributes & LOG_APPEND_TIME != 0;
    let offset_of = |message: &Message<'_>| {
        message.offset.checked_add(shift).filter(|offset| *offset >= 0).ok_or(MALFORMED)
    };
    let base = offset_of(&messages[0])?;
    let mut builder = BatchBuilder::new(codec).base_offset(base);
    let mut next_delta = 0;
    for message in messages {
        let delta = i32::try_from(offset_of(message)? - base)
            .ok()
            .filter(|delta| (next_delta..i32::MAX).contains(delta));
        let delta = delta.ok_or("the offsets in a legacy-format message are out of order")?;
        builder.skip_offsets(delta.abs_diff(next_delta));
        let timestamp = if has_append_time { outer.timestamp } else { message.timestamp };
        builder.push(&NewRecord { timestamp, key: message.key, value: message.value, headers: &[] });
        next_delta = delta + 1;
    }
    let mut bytes = Vec::from(builder.build().map_err(|error| error.to_string())?);
    if has_append_time {
        set_log_append_time(&mut bytes, outer.timestamp);
    }
    Batch::only(&bytes.into()).map_err(|error| error.to_string())
}

/// None if the bytes end inside the message.
fn take_message<'a>(bytes: &mut &'a [u8]) -> Result<Option<Message<'a>>, String> {
    let mut rest = *bytes;
    let (Some(offset), Some(size)) =
        (take(&mut rest).map(i64::from_be_bytes), take(&mut rest).map(i32::from_be_bytes))
    else {
        return Ok(None);
    };
    let Some(mut body) = rest.split_off(..usize::try_from(size).map_err(|_| MALFORMED)?) else {
        return Ok(None);
    };
    let stated = take(&mut body).map(u32::from_be_bytes).ok_or(MALFORMED)?;
    let mut crc = flate2::Crc::new();
    crc.update(body);
    if crc.sum() != stated {
        return Err(format!("checksum {:08x}, the message says {stated:08x}", crc.sum()));
    }
    *bytes = rest;
    Ok(Some(parse(offset, body).ok_or(MALFORMED)?))
}

fn parse(offset: i64, mut body: &[u8]) -> Option<Message<'_>> {
    let [format, attributes] = take(&mut body)?;
    let timestamp = match format {
        0 => NO_TIMESTAMP,
        1 => i64::from_be_bytes(take(&mut body)?),
        _ => return None,
    };
    let key = take_nullable(&mut body)?;
    let value = take_nullable(&mut body)?;
    body.is_empty().then_some(Message { offset, format, attributes, timestamp, key, value })
}

fn take<const N: usize>(bytes: &mut &[u8]) -> Option<[u8; N]> {
    bytes.split_off(..N)?.try_into().ok()
}

fn take_nullable<'a>(bytes: &mut &'a [u8]) -> Option<Option<&'a [u8]>> {
    match usize::try_from(i32::from_be_bytes(take(bytes)?)) {
        Ok(len) => bytes.split_off(..len).map(Some),
        Err(_) => Some(None),
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use ottla_wire::codec::compress;

    fn message(offset: i64, format: u8, attributes: u8, timestamp: i64, value: &[u8]) -> Vec<u8> {
        let mut body = vec![format, attributes];
        body.extend(timestamp.to_be_bytes().into_iter().filter(|_| format > 0));
        body.extend([(-1_i32).to_be_bytes(), (value.len() as i32).to_be_bytes()].as_flattened());
        body.extend(value);
        let mut crc = flate2::Crc::new();
        crc.update(&body);
        [&offset.to_be_bytes()[..], &(body.len() as i32 + 4).to_be_bytes(), &crc.sum().to_be_bytes(), &body]
            .concat()
    }

    /// The offset and the timestamp of each record.
    fn converted(message: Vec<u8>) -> Vec<(i64, i64)> {
        let batch = take_converted(&mut message.into()).unwrap().unwrap();
        batch.check_crc().unwrap();
        let header = batch.header();
        let records = batch.records(1000).unwrap();
        let records =
            records.iter().map(Result::unwrap).inspect(|record| assert_eq!(record.value, Some(&b"v"[..])));
        records
            .map(|one| {
                (header.base_offset + i64::from(one.offset_delta), header.timestamp(one.timestamp_delta))
            })
            .collect()
    }

    #[test]
    fn offsets_with_gaps_and_both_kinds_of_timestamp_are_kept() {
        assert_eq!(converted(message(7, 0, 0, 0, b"v")), [(7, -1)]);
        for codec in [Compression::Gzip, Compression::Snappy, Compression::Lz4] {
            let pack = |format, first, last| {
                compress(
                    codec,
                    &[message(first, format, 0, 10, b"v"), message(last, format, 0, 5, b"v")].concat(),
                )
                .unwrap()
            };
            assert_eq!(converted(message(43, 1, codec.number(), 10, &pack(1, 1, 4))), [(40, 10), (43, 5)]);
            let attributes = codec.number() | LOG_APPEND_TIME;
            assert_eq!(converted(message(43, 1, attributes, 99, &pack(1, 1, 4))), [(40, 99), (43, 99)]);
            let mut packed = pack(0, 40, 43);
            packed[6] ^= u8::from(codec == Compression::Lz4);
            assert_eq!(converted(message(43, 0, codec.number(), 0, &packed)), [(40, -1), (43, -1)]);
        }
    }

    #[test]
    fn a_cut_message_waits_for_the_next_response_and_a_damaged_one_is_refused() {
        let whole = message(7, 1, 0, 0, b"v");
        for at in 12..whole.len() {
            assert!(take_converted(&mut whole[..at].to_vec().into()).unwrap().is_none());
            let mut damaged = whole.clone();
            damaged[at] ^= 1;
            assert!(take_converted(&mut damaged.into()).is_err());
        }
    }
}
