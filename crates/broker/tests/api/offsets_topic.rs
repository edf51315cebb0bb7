//! `__consumer_offsets` follows the committed offsets.

use crate::api::configs::set_topic_named;
use crate::api::data::{TOPIC, create, fetch_request, only};
use crate::api::topic_names::{delete, metadata};
use crate::api::world::{Peer, broker};
use ottla_broker::{Context, Server};
use ottla_wire::Message;
use ottla_wire::batch::Batch;
use ottla_wire::messages::offset_commit_request::{OffsetCommitRequestPartition, OffsetCommitRequestTopic};
use ottla_wire::messages::{DeleteGroupsRequest, FetchRequest, OffsetCommitRequest, OffsetCommitValue};
use tokio::net::TcpListener;

const OFFSETS: &str = "__consumer_offsets";

async fn commit(peer: &mut Peer, committed_offset: i64) {
    commit_in(peer, "g", committed_offset, "").await;
}

async fn commit_in(peer: &mut Peer, group: &str, committed_offset: i64, metadata: &str) {
    let committed_metadata = Some(metadata.into());
    let partitions =
        vec![OffsetCommitRequestPartition { committed_offset, committed_metadata, ..Default::default() }];
    let topics = vec![OffsetCommitRequestTopic { name: TOPIC.into(), partitions, ..Default::default() }];
    peer.call(&OffsetCommitRequest { group_id: group.into(), topics, ..Default::default() }, 8).await;
}

/// Waits for the record at an offset, and returns the committed offset in it; none for a tombstone.
async fn record_at(peer: &mut Peer, offset: i64) -> Option<i64> {
    record_of(peer, "g", offset).await
}

/// The same for any group whose id has one letter.
async fn record_of(peer: &mut Peer, group: &str, offset: i64) -> Option<i64> {
    let id = metadata(peer, OFFSETS).await.topic_id;
    let row =
        only(peer.call(&FetchRequest { max_wait_ms: 60_000, ..fetch_request(id, 13, offset) }, 13).await);
    let records = Batch::only(&row.records.unwrap().to_bytes()).unwrap().records(1000).unwrap();
    let record = records.iter().next().unwrap().unwrap();
    assert_eq!(record.key.unwrap(), format!("\0\x01\0\x01{group}\0\x06events\0\0\0\0").as_bytes());
    Some(OffsetCommitValue::from_versioned_bytes(&records.body().slice_ref(record.value?)).unwrap().1.offset)
}

#[tokio::test]
async fn it_begins_with_the_current_offsets_and_follows_commits_and_deletions() {
    let server = broker(&[("offsets.topic.num.partitions", "1")]).await;
    let mut peer = Peer::connect(&server).await;
    create(&mut peer, &[]).await;
    commit(&mut peer, 5).await;
    assert_eq!(record_at(&mut peer, 0).await, Some(5));
    commit(&mut peer, 6).await;
    assert_eq!(record_at(&mut peer, 1).await, Some(6));
    delete(&mut peer, OFFSETS).await;
    assert_eq!(record_at(&mut peer, 0).await, Some(6));

    // A new writer learns from the topic which keys need a tombstone, and repeats no record.
    let context = Context::clone(server.context());
    drop(server);
    let server = Server::bind(TcpListener::bind("127.0.0.1:0").await.unwrap(), context).unwrap();
    let mut peer = Peer::connect(&server).await;
    peer.call(&DeleteGroupsRequest { groups_names: vec!["g".into()], ..Default::default() }, 2).await;
    assert_eq!(record_at(&mut peer, 1).await, None);
}

#[tokio::test]
async fn a_refused_record_is_written_when_the_topic_accepts_it() {
    let server = broker(&[("offsets.topic.num.partitions", "1")]).await;
    let mut peer = Peer::connect(&server).await;
    create(&mut peer, &[]).await;
    metadata(&mut peer, OFFSETS).await;
    set_topic_named(&mut peer, OFFSETS, "max.message.bytes", "1000").await;
    // A record of "g" shows that the writer has handled the earlier commit of "h", and has repeated no record.
    for offset in 0..2 {
        commit_in(&mut peer, "h", 70 + offset, &"m".repeat(2000)).await;
        commit(&mut peer, offset).await;
        assert_eq!(record_at(&mut peer, offset).await, Some(offset));
    }
    set_topic_named(&mut peer, OFFSETS, "max.message.bytes", "10000").await;
    assert_eq!(record_of(&mut peer, "h", 2).await, Some(71));
}
