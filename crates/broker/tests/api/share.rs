//! Share groups: fetches that wait, closed connections, and dead-letter topics that cannot be used.

use crate::api::data::{TOPIC, create, fetch_request, only, produce_request, records};
use crate::api::world::{Peer, broker};
use ottla_broker::Server;
use ottla_wire::codec::Compression;
use ottla_wire::messages::alter_configs_request::{AlterConfigsResource, AlterableConfig};
use ottla_wire::messages::share_fetch_request::{AcknowledgementBatch, FetchPartition, FetchTopic};
use ottla_wire::messages::{
    AlterConfigsRequest, MetadataRequest, ShareFetchRequest, ShareGroupHeartbeatRequest,
};
use ottla_wire::{ErrorCode, Uuid};
use std::time::Duration;
use tokio::time::{sleep, timeout};

const ACCEPT: i8 = 1;
const RELEASE: i8 = 2;
const REJECT: i8 = 3;

/// A broker whose group `g` starts at the beginning of the topic, with a window of 100 records.
async fn queue(settings: &[(&str, &str)], dead_letter_topic: &str) -> (Server, Uuid) {
    let server = broker(settings).await;
    let mut peer = Peer::connect(&server).await;
    let topic_id = create(&mut peer, &[]).await;
    configure(&server, dead_letter_topic).await;
    let subscribed_topic_names = Some(vec![TOPIC.into()]);
    peer.call(
        &ShareGroupHeartbeatRequest {
            group_id: "g".into(),
            member_id: "a".into(),
            subscribed_topic_names,
            ..Default::default()
        },
        1,
    )
    .await;
    (server, topic_id)
}

async fn configure(server: &Server, dead_letter_topic: &str) {
    let mut peer = Peer::connect(server).await;
    let configs = [
        ("share.auto.offset.reset", "earliest"),
        ("share.partition.max.record.locks", "100"),
        ("errors.deadletterqueue.topic.name", dead_letter_topic),
    ];
    let configs = configs
        .map(|(name, value)| AlterableConfig {
            name: name.into(),
            value: Some(value.into()),
            ..Default::default()
        })
        .into();
    let resources = vec![AlterConfigsResource {
        resource_type: 32,
        resource_name: "g".into(),
        configs,
        ..Default::default()
    }];
    assert_eq!(
        peer.call(&AlterConfigsRequest { resources, ..Default::default() }, 2).await.responses[0].error_code,
        0
    );
}

async fn produce(server: &Server, count: i64) {
    Peer::connect(server)
        .await
        .call(&produce_request(Uuid::ZERO, 0, records(count, Compression::None)), 12)
        .await;
}

struct Consumer {
    peer: Peer,
    request: ShareFetchRequest,
}

impl Consumer {
    async fn new(server: &Server, topic_id: Uuid, member_id: &str) -> Consumer {
        let topics =
            vec![FetchTopic { topic_id, partitions: vec![FetchPartition::default()], ..Default::default() }];
        let group_id = Some("g".into());
        let member_id = Some(member_id.into());
        let request = ShareFetchRequest {
            group_id,
            member_id,
            max_wait_ms: 600_000,
            min_bytes: 1,
            max_records: 500,
            topics,
            ..Default::default()
        };
        Consumer { peer: Peer::connect(server).await, request }
    }

    /// Sends a fetch, and gives it time to begin its wait.
    async fn park(&mut self) {
        self.peer.tell(&self.request, 2).await;
        self.request.share_session_epoch += 1;
        sleep(Duration::from_millis(20)).await;
    }

    /// The first offset and the delivery count of the response. It must arrive before a default lock expires.
    async fn receive(&mut self) -> (i64, i16) {
        let response =
            timeout(Duration::from_secs(25), self.peer.hear::<ShareFetchRequest>(2)).await.unwrap();
        let range = &response.responses[0].partitions[0].acquired_records[0];
        (range.first_offset, range.delivery_count)
    }

    async fn fetch(&mut self) -> (i64, i16) {
        self.park().await;
        self.receive().await
    }

    /// Acknowledges the first 100 records, and fetches nothing.
    async fn acknowledge(&mut self, kind: i8) {
        let mut request = ShareFetchRequest { max_records: 0, ..self.request.clone() };
        let batch = AcknowledgementBatch {
            last_offset: 99,
            acknowledge_types: vec![kind].into(),
            ..Default::default()
        };
        request.topics[0].partitions[0].acknowledgement_batches.push(batch);
        assert_eq!(self.peer.call(&request, 2).await.responses[0].partitions[0].acknowledge_error_code, 0);
        self.request.share_session_epoch += 1;
    }
}

#[tokio::test]
async fn g_112_g_114_g_132_a_fetch_wakes_for_new_records_a_release_a_free_window_and_a_closed_connection() {
    let (server, id) = queue(&[], "").await;
    let mut a = Consumer::new(&server, id, "a").await;
    let mut b = Consumer::new(&server, id, "b").await;
    a.park().await;
    produce(&server, 100).await;
    assert_eq!(a.receive().await, (0, 1));
    produce(&server, 1).await;
    b.park().await;
    a.acknowledge(RELEASE).await;
    assert_eq!(b.receive().await, (0, 2));
    a.park().await;
    b.acknowledge(ACCEPT).await;
    assert_eq!(a.receive().await, (100, 1));
    b.park().await;
    a.park().await;
    drop(a);
    assert_eq!(b.receive().await, (100, 2));
    let row = only(b.peer.call(&fetch_request(id, 13, 0), 13).await);
    assert_eq!(
        (row.log_start_offset, ottla_wire::batch::split(&row.records.unwrap().to_bytes()).count()),
        (0, 2)
    );
}

#[tokio::test]
async fn g_114_a_fetch_wakes_when_a_lock_expires() {
    let (server, id) = queue(
        &[("group.share.min.record.lock.duration.ms", "100"), ("group.share.record.lock.duration.ms", "100")],
        "",
    )
    .await;
    let mut a = Consumer::new(&server, id, "a").await;
    produce(&server, 1).await;
    assert_eq!([a.fetch().await, a.fetch().await], [(0, 1), (0, 2)]);
}

#[tokio::test]
async fn g_110_g_116_too_many_sessions_and_unknown_modes_are_refused() {
    let (server, id) = queue(&[("group.share.max.share.sessions", "1")], "").await;
    let Consumer { mut peer, request } = Consumer::new(&server, id, "a").await;
    for (member_id, share_acquire_mode, code) in [
        ("a", 2, ErrorCode::INVALID_REQUEST),
        ("a", 0, ErrorCode::NONE),
        ("b", 0, ErrorCode::SHARE_SESSION_LIMIT_REACHED),
        ("a", 0, ErrorCode::NONE),
    ] {
        let request = ShareFetchRequest {
            member_id: Some(member_id.into()),
            share_acquire_mode,
            max_wait_ms: 0,
            ..request.clone()
        };
        assert_eq!(ErrorCode(peer.call(&request, 2).await.error_code), code);
    }
}

#[tokio::test]
async fn g_145_only_a_topic_that_permits_it_gets_dead_letters() {
    let creates = ("errors.deadletterqueue.auto.create.topics.enable", "true");
    let any_name = ("errors.deadletterqueue.topic.name.prefix", "");
    for (setting, name, ends) in [
        (creates, "dlq.g", &[100, 101][..]),
        (creates, "other", &[101]),
        (any_name, "dlq.g", &[101]),
        (any_name, TOPIC, &[101]),
    ] {
        let (server, mut a) = with_rejected_window(setting, name).await;
        if ends.len() == 1 {
            // The group continues once it no longer has a dead-letter topic.
            sleep(Duration::from_millis(200)).await;
            configure(&server, "").await;
        }
        assert_eq!(a.fetch().await, (100, 1));
        assert_eq!(end_offsets(&mut a.peer).await, ends, "{name}");
    }
}

#[tokio::test]
async fn g_146_dead_letters_wait_until_their_topic_can_be_used() {
    let creates = ("errors.deadletterqueue.auto.create.topics.enable", "true");
    let (server, mut a) = with_rejected_window(creates, "wrong-prefix").await;
    sleep(Duration::from_millis(200)).await;
    configure(&server, "dlq.g").await;
    assert_eq!(a.fetch().await, (100, 1));
    // The first dead letter opens the window, and the others follow it.
    let all_are_written = async {
        while end_offsets(&mut a.peer).await != [100, 101] {
            sleep(Duration::from_millis(10)).await;
        }
    };
    timeout(Duration::from_secs(25), all_are_written).await.unwrap();
}

/// A consumer that has rejected the first 100 of 101 records.
async fn with_rejected_window(setting: (&str, &str), dead_letter_topic: &str) -> (Server, Consumer) {
    let (server, id) = queue(&[setting], dead_letter_topic).await;
    let mut a = Consumer::new(&server, id, "a").await;
    produce(&server, 100).await;
    a.fetch().await;
    produce(&server, 1).await;
    a.acknowledge(REJECT).await;
    (server, a)
}

/// The end of each topic, in the order of their names.
async fn end_offsets(peer: &mut Peer) -> Vec<i64> {
    let mut found = Vec::new();
    for topic in peer.call(&MetadataRequest { topics: None, ..Default::default() }, 12).await.topics {
        found.push(only(peer.call(&fetch_request(topic.topic_id, 13, 0), 13).await).high_watermark);
    }
    found
}
