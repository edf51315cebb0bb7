//! Malicious frames and batches: the sender gets an error or loses the connection, and other clients are not affected.

use crate::faults::binary::{LONG, Ottla, data};
use crate::faults::work;
use bytes::Bytes;
use ottla_client::{Client, Node};
use ottla_wire::batch::{BatchBuilder, HEADER_SIZE, NewRecord, seal};
use ottla_wire::codec::{Compression, compress};
use ottla_wire::messages::ProduceRequest;
use ottla_wire::messages::produce_request::{PartitionProduceData, TopicProduceData};
use ottla_wire::{ErrorCode, Records};
use std::time::Duration;
use tokio::io::{AsyncReadExt, AsyncWriteExt};
use tokio::net::TcpStream;
use tokio::time::timeout;

/// A frame with its length.
fn framed(body: &[u8]) -> Vec<u8> {
    [&(body.len() as i32).to_be_bytes()[..], body].concat()
}

/// A request header with client id `x`, and what follows it.
fn request(key: i16, version: i16, flexible: bool, rest: &[u8]) -> Vec<u8> {
    let mut body = [key.to_be_bytes(), version.to_be_bytes()].concat();
    body.extend([0, 0, 0, 1, 0, 1, b'x']);
    if flexible {
        body.push(0);
    }
    body.extend(rest);
    framed(&body)
}

/// Frames that no client sends.
fn frames() -> Vec<(&'static str, Vec<u8>)> {
    let mut tags = vec![0, 3, 0, 12, 0, 0, 0, 1, 0, 1, b'x'];
    let without_tags = tags.clone();
    tags.extend([0xff, 0xff, 0xff, 0xff, 0x0f]);
    vec![
        ("length -1", vec![0xff; 4]),
        ("length 0", vec![0; 4]),
        ("length 2^31-1", vec![0x7f, 0xff, 0xff, 0xff]),
        ("one byte above the largest request", ((100 << 20) + 1i32).to_be_bytes().to_vec()),
        ("a header that is cut", framed(&[0, 3, 0])),
        ("2^32-1 tagged fields in the header", framed(&tags)),
        ("a tagged field that is longer than the frame", {
            framed(&[&without_tags[..], &[1, 0, 0xff, 0xff, 0xff, 0xff, 0x07]].concat())
        }),
        ("a length of eleven bytes", request(3, 12, true, &[0xff; 11])),
        ("2^31-1 topics", request(3, 8, false, &[0x7f, 0xff, 0xff, 0xff])),
        ("2^32-2 topics", request(3, 12, true, &[0xff, 0xff, 0xff, 0xff, 0x0f])),
        ("a string beyond the end", request(3, 8, false, &[0, 0, 0, 1, 0x7f, 0xff, b'a'])),
        ("a negative string length", request(3, 8, false, &[0, 0, 0, 1, 0xff, 0xfe, b'a'])),
        ("no such API", request(999, 0, false, &[])),
    ]
}

#[tokio::test]
async fn frames_that_lie_cost_their_sender_the_connection_and_nothing_else() {
    let (_folder, data) = data();
    let ottla = Ottla::start(&data);
    let client = work::client(&ottla.address, LONG).await.unwrap();
    client.topics().await.unwrap();
    let before = ottla.resident();
    for (what, frame) in frames() {
        for _ in 0..20 {
            let mut peer = TcpStream::connect(&ottla.address).await.unwrap();
            peer.write_all(&frame).await.unwrap();
            // Closed or reset; a response would mean that the frame was accepted.
            let read = timeout(LONG, peer.read(&mut [0])).await.unwrap();
            assert!(matches!(read, Ok(0) | Err(_)), "{what} got an answer");
        }
    }
    client.topics().await.unwrap();
    let grown = ottla.resident().saturating_sub(before);
    assert!(grown < 32 << 20, "{grown} bytes");
    assert!(!ottla.said().contains("panicked"), "{}", ottla.said());
}

/// Sends a batch as it is.
async fn produce(client: &Client, batch: Bytes) -> ErrorCode {
    let partition =
        PartitionProduceData { index: 0, records: Some(Records::from(batch)), ..Default::default() };
    let topic_id = client.ready_topic("t", true).await.unwrap().id;
    let topic = TopicProduceData {
        name: "t".into(),
        topic_id,
        partition_data: vec![partition],
        ..Default::default()
    };
    let request =
        ProduceRequest { acks: -1, timeout_ms: 1000, topic_data: vec![topic], ..Default::default() };
    let answer = client.call(Node::Any, request).await.unwrap();
    ErrorCode(answer.responses[0].partition_responses[0].error_code)
}

/// A valid batch of three records.
fn sound() -> Vec<u8> {
    let mut builder = BatchBuilder::new(Compression::None);
    for value in [b"a", b"b", b"c"] {
        builder.push(&NewRecord { value: Some(value), ..NewRecord::default() });
    }
    builder.build().unwrap().to_vec()
}

/// The same batch with some bytes overwritten and a valid checksum.
fn spoilt(at: usize, bytes: &[u8]) -> Bytes {
    let mut batch = sound();
    batch[at..at + bytes.len()].copy_from_slice(bytes);
    seal(&mut batch).unwrap();
    batch.into()
}

#[tokio::test]
async fn batches_that_lie_are_refused() {
    let (_folder, data) = data();
    let ottla = Ottla::start(&data);
    let client = work::client(&ottla.address, LONG).await.unwrap();
    let count = 57;
    let delta = 23;
    let records = HEADER_SIZE;
    let most = i32::MAX.to_be_bytes();
    let cases = [
        ("a last offset delta below the count", spoilt(delta, &[0, 0, 0, 1])),
        ("a last offset delta of 2^31-1", spoilt(delta, &most)),
        ("a negative last offset delta", spoilt(delta, &[0xff; 4])),
        ("a count of 2^31-1", spoilt(count, &most)),
        ("a count of 2^31-1 and the delta to it", {
            let mut batch = sound();
            batch[count..count + 4].copy_from_slice(&most);
            batch[delta..delta + 4].copy_from_slice(&(i32::MAX - 1).to_be_bytes());
            seal(&mut batch).unwrap();
            batch.into()
        }),
        ("a count of none", spoilt(count, &[0; 4])),
        ("a negative count", spoilt(count, &[0xff; 4])),
        ("a record longer than the batch", spoilt(records, &[0x7e])),
        ("a record of a negative length", spoilt(records, &[0x01])),
        ("a length that never ends", spoilt(records, &[0xff; 6])),
    ];
    for (what, batch) in cases {
        let code = produce(&client, batch).await;
        assert!([ErrorCode::INVALID_RECORD, ErrorCode::CORRUPT_MESSAGE].contains(&code), "{what}: {code:?}");
    }
    assert_eq!(produce(&client, sound().into()).await, ErrorCode::NONE);
    assert_eq!(work::values(&client, "t").await.unwrap(), ["a", "b", "c"]);
}

/// A batch whose records are 160 MiB of zeros once they are decompressed: more than a batch may hold.
fn bomb(codec: Compression) -> Bytes {
    let mut batch = BatchBuilder::new(codec).build().unwrap().to_vec();
    batch.truncate(HEADER_SIZE);
    batch.extend(compress(codec, &vec![0; 160 << 20]).unwrap());
    // One record, so that the header is plausible.
    batch[57..61].copy_from_slice(&1i32.to_be_bytes());
    batch[23..27].copy_from_slice(&0i32.to_be_bytes());
    seal(&mut batch).unwrap();
    batch.into()
}

#[tokio::test]
#[ignore = "decompresses gigabytes: cargo xtask faults"]
async fn decompression_bombs_are_refused_and_cost_little_memory_however_many_come() {
    let (_folder, data) = data();
    let ottla = Ottla::start(&data);
    let client = work::client(&ottla.address, Duration::from_secs(300)).await.unwrap();
    for codec in [Compression::Gzip, Compression::Snappy, Compression::Lz4, Compression::Zstd] {
        let bomb = bomb(codec);
        let peers = (0..4).map(|_| {
            let bomb = bomb.clone();
            let client = client.apart();
            tokio::spawn(async move { produce(&client, bomb).await })
        });
        let peers: Vec<_> = peers.collect();
        for peer in peers {
            let code = peer.await.unwrap();
            let refused =
                [ErrorCode::INVALID_RECORD, ErrorCode::CORRUPT_MESSAGE, ErrorCode::MESSAGE_TOO_LARGE];
            assert!(refused.contains(&code), "{codec:?}: {code:?}");
        }
        println!(
            "{codec:?}: {} bytes become {}; the broker had {} MiB at most",
            bomb.len(),
            160 << 20,
            ottla.peak() >> 20
        );
    }
    assert!(ottla.peak() < 128 << 20, "{} bytes", ottla.peak());
}
