//! Who destroyed what, as the log has it.

use crate::compatibility::fixture::Medium;
use crate::compatibility::program::HISTORY;
use crate::compatibility::script::Player;
use crate::compatibility::session::Session;
use crate::deletions::Brokers;
use ottla_disk_format::open_group;
use ottla_disk_format::record::decode;
use ottla_types::record::LogRecord;
use serde_json::json;
use std::collections::BTreeMap;

/// The notes in the order of the log, which must all be of `admin`.
fn notes(brokers: &Brokers) -> Vec<String> {
    let mut notes = BTreeMap::new();
    for bytes in brokers.storage.files().values() {
        let groups = (0..bytes.len()).step_by(4096).filter_map(|start| open_group(&bytes[start..]).ok());
        for entry in groups.flat_map(|group| group.entries()) {
            if let LogRecord::ChangeNoted(note) = decode(entry.bytes).unwrap().record {
                assert_eq!([&note.principal, &note.host], ["User:admin", "127.0.0.1"]);
                notes.insert(entry.position, format!("{}: {}: {}", note.action, note.subject, note.detail));
            }
        }
    }
    notes.into_values().collect()
}

fn destroy(brokers: &Brokers) {
    let mut entrance = Session::log_in(brokers.entrance());
    let mut player = Player::new("a");
    player.play("state", &mut brokers.leader(), None);
    player.play("schemas", &mut entrance, None);
    brokers.run("topic alter a-orders --config retention.ms=60000");
    brokers.run("txn fence a-open");
    brokers.run("group reset a-offsets --topic a-orders --to beginning");
    brokers.run("user add bob --password-file word");
    brokers.run("user delete bob");
    brokers.run("quota delete --user a-user");
    for verb in ["add", "remove"] {
        brokers.run(&format!("acl {verb} --principal User:bob --operation read --topic t"));
    }
    let topics = json!([{"topicName": "a-orders", "partitions": [{"partitionIndex": 0, "startOffset": 4}]}]);
    brokers.leader().call("AlterShareGroupOffsets", 0, &json!({"groupId": "queue", "topics": topics}));
    let topics = json!([{"topicName": "a-orders"}]);
    brokers.leader().call("DeleteShareGroupOffsets", 0, &json!({"groupId": "queue", "topics": topics}));
    entrance.call("DeleteTopics", 5, &json!({"topicNames": ["a-orders", "unknown"]}));
}

const EXPECTED: &str = "\
partition count raised: a-orders: to 3
topic deleted: a-deleted
topic configuration changed: a-orders: max.message.bytes from the default to 500000
broker configuration changed: message.max.bytes: from the default to 2000000
broker configuration changed: message.max.bytes: from 2000000 to 3000000
client metrics configuration changed: a-metrics
group configuration changed: a-share: share.auto.offset.reset from the default to earliest
client quotas changed: user=a-user: producer_byte_rate=1000000
delegation token expired
records deleted: a-orders: partition 0 before 1
abort marker written: a-orders: producer
offsets reset: a-offsets: a-orders-0 to 3, a-orders-1 to 1
offsets deleted: a-offsets: a-orders-1
offsets reset: a-deleted
group deleted: a-deleted
schema settings changed: a-base
schema settings changed: a-short
schema deleted: a-base: version 2
schema settings changed: :.a:
schema deleted: :.a:gone
schema deleted permanently: :.a:gone: version 1
schema settings changed: :.a:
schema settings changed: :.a:kept
topic configuration changed: a-orders: retention.ms from -1 to 60000
transaction aborted: a-open
offsets reset: a-offsets: a-orders-0 from 3 to 1
password deleted: bob
client quotas deleted: user=a-user
ACL deleted: User:bob
offsets reset: queue: a-orders-0 to 4
offsets deleted: queue: a-orders
topic deleted: a-orders";

#[test]
fn each_destructive_change_has_a_note_also_through_a_replica() {
    for medium in [Medium::Folder, Medium::Bucket] {
        let brokers = Brokers::new(medium, &[HISTORY]);
        destroy(&brokers);
        let notes = notes(&brokers);
        assert_eq!(notes.len(), EXPECTED.lines().count(), "{notes:#?}");
        for (note, expected) in notes.iter().zip(EXPECTED.lines()) {
            assert!(note.starts_with(expected), "{medium:?}: {note} is not {expected}");
        }
    }
}

#[test]
fn nothing_is_noted_or_kept_without_history() {
    for medium in [Medium::Folder, Medium::Bucket] {
        let brokers = Brokers::new(medium, &[]);
        destroy(&brokers);
        assert_eq!(notes(&brokers), [""; 0]);
        brokers.assert_fails("admin", "topic undelete a-orders", "ottla.history.ms is not set");
    }
}

#[test]
fn the_progress_of_a_consumer_outside_a_group_is_no_reset() {
    let brokers = Brokers::new(Medium::Folder, &[HISTORY]);
    brokers.run("topic create t");
    let mut session = brokers.leader();
    for offset in [1, 2, 2, 9, 4, 5] {
        let topics = json!([{"name": "t", "partitions": [{"partitionIndex": 0, "committedOffset": offset}]}]);
        session.call("OffsetCommit", 8, &json!({"groupId": "g", "topics": topics}));
    }
    assert_eq!(notes(&brokers), ["offsets reset: g: t-0 to 1", "offsets reset: g: t-0 from 9 to 4"]);
}
