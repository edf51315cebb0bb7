//! Sources with old versions of the protocol and old record formats, and the round trips for many groups.

use super::Move;
use super::relay::Relay;
use crate::storage::world::{terminate, wait_until};
use bytes::Bytes;
use ottla_client::{Client, GroupOffset, Membership};
use ottla_wire::messages::{FetchRequest, OffsetFetchRequest};
use ottla_wire::{ApiKey, ErrorCode, Records, batch};
use serde_json::json;
use std::sync::Arc;
use std::sync::atomic::{AtomicUsize, Ordering};

fn crc32(bytes: &[u8]) -> u32 {
    let shift = |crc: u32, _| (crc >> 1) ^ if crc & 1 == 1 { 0xedb8_8320 } else { 0 };
    !bytes.iter().fold(!0, |crc, byte| (0..8).fold(crc ^ u32::from(*byte), shift))
}

/// The records before an offset become messages of format 1. `damage` changes their checksums.
fn in_format_1(records: &Bytes, before: i64, damage: u32) -> Bytes {
    let mut converted = Vec::new();
    for batch in batch::split(records).map(Result::unwrap) {
        let header = batch.header();
        if header.base_offset >= before {
            converted.extend(batch.bytes());
            continue;
        }
        for record in batch.records(1 << 20).unwrap().iter().map(Result::unwrap) {
            let mut body = vec![1, 0];
            body.extend(header.timestamp(record.timestamp_delta).to_be_bytes());
            for field in [record.key, record.value] {
                body.extend(field.map_or(-1, |bytes| bytes.len() as i32).to_be_bytes());
                body.extend(field.unwrap_or_default());
            }
            converted.extend((header.base_offset + i64::from(record.offset_delta)).to_be_bytes());
            converted.extend((body.len() as u32 + 4).to_be_bytes());
            converted.extend((crc32(&body) ^ damage).to_be_bytes());
            converted.extend(body);
        }
    }
    converted.into()
}

fn serve_format_1(relay: &Relay, before: i64, damage: u32) {
    relay.edit(move |_: &FetchRequest, response| {
        for partition in response.responses.iter_mut().flat_map(|topic| &mut topic.partitions) {
            let records = partition.records.as_ref().map(Records::to_bytes).unwrap_or_default();
            partition.records = Some(in_format_1(&records, before, damage).into());
        }
    });
}

#[test]
fn the_dry_run_reads_old_records_and_the_copy_has_them_at_the_same_offsets() {
    let (step, relay) = Move::relayed("--memory");
    step.on_source("topic create t --config cleanup.policy=compact", "");
    step.on_source("produce t -K :", "a:0\nb:1\nc:2\n");
    step.on_source("produce t -K :", "d:3\ne:4\n");
    serve_format_1(&relay, 3, 1);
    step.refuses("--dry-run", r#"partition 0 of topic "t" has a damaged batch (checksum "#);
    relay.reset();
    serve_format_1(&relay, 3, 0);
    let text = step.text("--dry-run");
    assert!(
        text.contains("record formats 0 and 1 are converted to 2, at the same offsets, in: t\n"),
        "{text}"
    );
    assert_eq!(step.import("")["converted_topics"], json!(["t"]));
    assert_eq!(step.assert_same_records(&step.finish(), "t"), 5);
}

#[test]
fn schemas_are_read_from_old_and_new_records() {
    let (step, relay) = Move::relayed("--memory");
    for (id, subject) in [(1, "old"), (2, "also-old"), (3, "new")] {
        let key = json!({"keytype": "SCHEMA", "subject": subject, "version": 1});
        let schema = json!({"type": "fixed", "name": "Id", "size": id}).to_string();
        step.on_source("produce _schemas -K |", &format!("{key}|{}\n", json!({"id": id, "schema": schema})));
    }
    serve_format_1(&relay, 2, 0);
    let report = step.import("--finish");
    assert_eq!((&report["contents"]["subjects"], &report["schema_warnings"]), (&json!(3), &json!([])));
}

#[test]
fn the_groups_of_kafka_2_4_are_copied_and_an_active_one_is_named() {
    let (step, relay) = Move::relayed("--memory");
    relay.pose_as_kafka_2_4();
    step.on_source("produce t", "0\n1\n");
    step.on_source("consume t -e --group readers", "");
    step.on_source("produce t", "unread\n");
    let mut member =
        step.world.command(&format!("consume t --group busy -b {}", step.source.address)).spawn().unwrap();
    wait_until("the member has joined", || step.on_source("group list", "").contains("Stable"));
    let refusal = step.world.run(&step.line("--finish"), "");
    terminate(&member);
    member.wait().unwrap();
    assert!(refusal.err.contains("the source has active groups: busy."), "{refusal:?}");
    wait_until("the member has left", || !step.on_source("group list", "").contains("Stable"));
    assert_eq!(step.on(&step.finish(), "consume t -e --group readers", ""), "unread\n");
}

#[test]
fn finish_waits_for_offsets_in_a_transaction_only_if_the_group_reads_a_copied_topic() {
    let (step, relay) = Move::relayed("--memory");
    step.on_source("produce t", "0\n");
    step.on_source("produce other", "0\n");
    step.on_source("consume other -e --group readers", "");
    relay.refuse(ErrorCode::UNSTABLE_OFFSET_COMMIT, |request: &OffsetFetchRequest| request.require_stable);
    step.refuses("--finish --timeout 1", "UNSTABLE_OFFSET_COMMIT");
    assert_eq!(step.import("--finish --topics t --recopy other")["finished"], true);
}

/// At 20 ms each, this many round trips leave more than half of 5 s for the rest.
const MAX_ROUND_TRIPS: usize = 120;

#[tokio::test]
async fn finishing_500_groups_takes_few_round_trips() {
    let (mut step, relay) = Move::relayed("--memory");
    step.on_source("produce t", &"record\n".repeat(500));
    let client = Client::connect(&step.source.address).await.unwrap();
    for offset in 0..500 {
        let position = GroupOffset { topic: "t".to_owned(), partition: 0, offset };
        client.commit_offsets(&Membership::outside(&format!("group-{offset}")), &[position]).await.unwrap();
    }
    for (place, is_old) in [("--data new", false), ("--data old", true)] {
        step.place = place;
        if is_old {
            relay.pose_as_kafka_2_4();
        }
        step.import("");
        relay.reset();
        if is_old {
            // Such a broker takes one group in each request.
            relay.pose_as_kafka_2_4();
            relay.gather(ApiKey::OFFSET_FETCH, 100);
        }
        let reads = Arc::new(AtomicUsize::new(0));
        let counter = Arc::clone(&reads);
        relay.edit(move |request: &OffsetFetchRequest, _| {
            counter.fetch_add(request.groups.len().max(1), Ordering::Relaxed);
        });
        assert_eq!(step.import("--finish")["contents"]["groups"], 500);
        assert_eq!(reads.load(Ordering::Relaxed), 500, "each group is read once");
        let round_trips = relay.reset();
        assert!((1..=MAX_ROUND_TRIPS).contains(&round_trips), "{place}: {round_trips} round trips");
        let copy = step.world.serve(place);
        for group in [0, 99, 100, 499] {
            step.assert_same(&copy, &format!("group offsets group-{group}"));
        }
    }
}
