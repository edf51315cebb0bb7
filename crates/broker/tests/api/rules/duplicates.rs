//! Batches that have the sequence numbers of another one, at transaction version 1.

use super::produce::codes;
use crate::api::data::{TOPIC, create, produce_request};
use crate::api::transactions::{Owner, add, end, owner};
use crate::api::world::{Peer, broker};
use ottla_broker::Server;
use ottla_wire::batch::{BatchBuilder, NewRecord};
use ottla_wire::codec::Compression;
use ottla_wire::messages::ProduceRequest;
use ottla_wire::{ErrorCode, Uuid};

const NOW: i64 = 1_700_000_000_000;
const REFUSED: (ErrorCode, i64) = (ErrorCode::UNKNOWN_PRODUCER_ID, -1);

struct Producer {
    peer: Peer,
    owner: Owner,
    server: Server,
}

impl Producer {
    async fn new(configs: &[(&str, &str)]) -> Producer {
        let server = broker(&[]).await;
        let mut peer = Peer::connect(&server).await;
        create(&mut peer, configs).await;
        let owner = owner(&mut peer, "t").await;
        let mut producer = Producer { peer, owner, server };
        producer.begin().await;
        producer
    }

    async fn begin(&mut self) {
        assert_eq!(add(&mut self.peer, "t", self.owner, &[(TOPIC, 0)], 3).await, [ErrorCode::NONE]);
    }

    async fn abort_and_begin(&mut self) {
        assert_eq!(end(&mut self.peer, "t", self.owner, false, 3).await.0, ErrorCode::NONE);
        self.begin().await;
    }

    async fn send(&mut self, sequence: i32, value: &str) -> (ErrorCode, i64) {
        self.send_encoded(sequence, value, Compression::None, NOW).await
    }

    async fn send_encoded(
        &mut self,
        sequence: i32,
        value: &str,
        codec: Compression,
        time: i64,
    ) -> (ErrorCode, i64) {
        let request = self.request(sequence, value, codec, time);
        codes(&mut self.peer, &request, 9).await[0]
    }

    /// Sends batches on a new connection without waiting for an answer in between.
    async fn send_elsewhere(&self, batches: &[(i32, &str)]) -> Vec<ErrorCode> {
        let mut peer = Peer::connect(&self.server).await;
        for (sequence, value) in batches {
            peer.tell(&self.request(*sequence, value, Compression::None, NOW), 9).await;
        }
        let mut codes = Vec::new();
        for _ in batches {
            let response = peer.hear::<ProduceRequest>(9).await;
            codes.push(ErrorCode(response.responses[0].partition_responses[0].error_code));
        }
        codes
    }

    fn request(&self, sequence: i32, value: &str, codec: Compression, time: i64) -> ProduceRequest {
        let mut builder =
            BatchBuilder::new(codec).producer(self.owner.0, self.owner.1, sequence).transactional(true);
        for timestamp in [NOW, time] {
            builder.push(&NewRecord { timestamp, key: None, value: Some(value.as_bytes()), headers: &[] });
        }
        let mut request = produce_request(Uuid::ZERO, 0, builder.build().unwrap());
        request.transactional_id = Some("t".into());
        request
    }
}

#[tokio::test]
async fn t_59_a_batch_of_the_aborted_transaction_is_no_original_even_with_the_same_bytes() {
    let mut producer = Producer::new(&[]).await;
    assert_eq!(producer.send(0, "aborted").await, (ErrorCode::NONE, 0));
    producer.abort_and_begin().await;
    assert_eq!(producer.send(0, "next").await, REFUSED);
    assert_eq!(producer.send(0, "aborted").await, REFUSED);
    assert_eq!(producer.send(2, "next").await, (ErrorCode::NONE, 3));
    assert_eq!(producer.send(0, "aborted").await, REFUSED, "also once the next transaction has records");
}

#[tokio::test]
async fn t_59_a_late_batch_that_entered_the_next_transaction_is_no_original() {
    let mut producer = Producer::new(&[]).await;
    producer.abort_and_begin().await;
    assert_eq!(producer.send(0, "late").await, (ErrorCode::NONE, 1));
    assert_eq!(producer.send(0, "next").await, REFUSED);
}

#[tokio::test]
async fn t_59_a_late_batch_behind_a_false_duplicate_is_not_appended() {
    let mut producer = Producer::new(&[]).await;
    producer.abort_and_begin().await;
    assert_eq!(producer.send(0, "next").await, (ErrorCode::NONE, 1));
    let codes = producer.send_elsewhere(&[(0, "late"), (2, "late too")]).await;
    assert_eq!(codes, [ErrorCode::UNKNOWN_PRODUCER_ID, ErrorCode::KAFKA_STORAGE_ERROR]);
    assert_eq!(producer.send(2, "next too").await, (ErrorCode::NONE, 3));
}

#[tokio::test]
async fn t_41_t_59_a_retry_is_a_duplicate_however_it_is_encoded_and_stored() {
    for configs in [&[][..], &[("compression.type", "lz4")], &[("message.timestamp.type", "LogAppendTime")]] {
        let mut producer = Producer::new(configs).await;
        for sequence in [0, 2] {
            assert_eq!(producer.send(sequence, &format!("at {sequence}")).await.0, ErrorCode::NONE);
        }
        for codec in Compression::ALL {
            for time in [NOW, NOW + 5000] {
                assert_eq!(producer.send_encoded(0, "at 0", codec, time).await, (ErrorCode::NONE, 0));
                assert_eq!(producer.send_encoded(2, "at 2", codec, time).await, (ErrorCode::NONE, 2));
                assert_eq!(producer.send_encoded(2, "at 0", codec, time).await, REFUSED);
            }
        }
        assert_eq!(producer.send(2, "at 2").await, (ErrorCode::NONE, 2));
        assert_eq!(producer.send(4, "behind a true retry").await, (ErrorCode::NONE, 4));
    }
}
