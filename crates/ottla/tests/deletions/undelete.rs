//! `ottla topic undelete`.

use crate::compatibility::fixture::Medium;
use crate::compatibility::program::HISTORY;
use crate::compatibility::script::Player;
use crate::compatibility::session::Session;
use crate::compatibility::wait_for;
use crate::deletions::Brokers;
use serde_json::{Value, json};

/// The topic `a-orders` has transactions, an open one too, and groups of all types.
fn with_orders(medium: Medium) -> (Brokers, Player) {
    let brokers = Brokers::new(medium, &[HISTORY]);
    let mut player = Player::new("a");
    for section in ["idle", "bulk", "state"] {
        player.play(section, &mut brokers.leader(), Some(&mut Session::log_in(brokers.entrance())));
    }
    (brokers, player)
}

#[test]
fn after_kills_every_answer_is_as_before_the_deletion_and_clients_continue() {
    let (mut brokers, mut player) = with_orders(Medium::Folder);
    let before = player.play("read", &mut brokers.leader(), None);
    brokers.run("topic delete a-orders");
    brokers.restart(&[HISTORY]);
    assert_eq!(brokers.run("topic undelete a-orders"), "topic a-orders undeleted\n");
    assert_eq!(player.play("read", &mut brokers.leader(), None), before);
    brokers.restart(&[HISTORY]);
    assert_eq!(player.play("read", &mut brokers.leader(), None), before);
    player.play("continue", &mut brokers.leader(), None);
}

#[test]
fn a_replica_undeletes_and_so_does_the_successor_of_a_killed_leader() {
    let (mut brokers, mut player) = with_orders(Medium::Bucket);
    let before = player.play("read", &mut brokers.leader(), None);
    let id = brokers.json("topic describe a-orders")[0]["id"].take();
    let partitions = json!([{"partition": 0, "fetchOffset": 1, "partitionMaxBytes": 100_000}]);
    let fetch = json!({"maxBytes": 100_000, "topics": [{"topicId": id, "partitions": partitions}]});
    let mut replica = Session::log_in(brokers.entrance());
    let records = replica.call("Fetch", 13, &fetch);
    brokers.run("topic delete a-orders");
    wait_for("an unknown id", || {
        replica.call("Fetch", 13, &fetch)["responses"][0]["partitions"][0]["errorCode"] == 100
    });
    assert_eq!(replica.call("CreateTopics", 7, &undeletion("a-orders", &id))["topics"][0]["errorCode"], 0);
    assert_eq!(replica.call("Fetch", 13, &fetch), records);

    brokers.run("topic delete a-orders");
    brokers.servers.remove(0);
    wait_for("the takeover", || brokers.entrance().metric("ottla_is_leader") == Some(1.0));
    brokers.run("topic undelete a-orders");
    assert_eq!(player.play("read", &mut brokers.leader(), None), before);
    player.play("continue", &mut brokers.leader(), None);
}

fn undeletion(name: &str, id: &Value) -> Value {
    let configs = json!([{"name": "ottla.undelete.id", "value": id}]);
    json!({"topics": [{"name": name, "numPartitions": -1, "replicationFactor": -1, "configs": configs}]})
}

#[test]
fn no_command_page_or_metric_shows_a_deleted_topic() {
    let (brokers, _) = with_orders(Medium::Folder);
    let id = brokers.json("topic describe a-orders")[0]["id"].take();
    let commands = [
        "topic list",
        "cluster log-dirs",
        "group offsets a-offsets",
        "group offsets a-share",
        "txn describe a-open",
    ];
    let pages = ["/metrics", "/topics", "/transactions", "/transaction?id=a-open", "/group?id=a-offsets"];
    let texts = || {
        let pages = pages.map(|path| brokers.entrance().request("GET", path).1);
        [commands.map(|line| brokers.json(line).to_string()), pages].concat()
    };
    texts().iter().for_each(|text| assert!(text.contains("a-orders"), "{text}"));
    brokers.run("topic delete a-orders");
    for text in texts() {
        assert!(!text.contains("a-orders") && !text.contains(id.as_str().unwrap()), "{text}");
    }
}

#[test]
fn the_offsets_topic_loses_and_regains_the_offsets() {
    let brokers = Brokers::new(Medium::Folder, &[HISTORY, "offsets.topic.num.partitions=1"]);
    brokers.run("topic create t");
    let mut session = brokers.leader();
    let topics = json!([{"name": "t", "partitions": [{"partitionIndex": 0, "committedOffset": 0}]}]);
    session.call("OffsetCommit", 8, &json!({"groupId": "g", "topics": topics}));
    session.call("Metadata", 12, &json!({"topics": [{"name": "__consumer_offsets"}]}));
    let tombstones = || -> Vec<bool> {
        let records = brokers.run("consume __consumer_offsets --exit-at-end -o json");
        records.lines().map(|line| serde_json::from_str::<Value>(line).unwrap()["value"].is_null()).collect()
    };
    wait_for("the offset", || tombstones() == [false]);
    brokers.run("topic delete t");
    wait_for("its tombstone", || tombstones() == [false, true]);
    brokers.run("topic undelete t");
    wait_for("its return", || tombstones() == [false, true, false]);
}

#[test]
fn a_name_that_was_taken_again_needs_another_name_or_an_id() {
    let mut brokers = Brokers::new(Medium::Folder, &[HISTORY]);
    brokers.run("topic create orders -p 3");
    brokers.run("topic delete orders");
    brokers.run("produce orders --file word");
    let id = brokers.json("topic undelete --list")[0]["id"].as_str().unwrap().to_owned();
    brokers.assert_fails("admin", "topic undelete orders", &format!("--id {id}"));
    brokers.assert_fails("admin", "topic undelete order", "Did you mean \"orders\"?");
    brokers.assert_fails("admin", "topic undelete orders --as a/b", "INVALID_TOPIC");
    brokers.assert_fails("admin", &format!("topic undelete other --id {id}"), "has the id");
    brokers.assert_fails("admin", "topic create x -c ottla.undelete.id=no", "takes a topic id");
    brokers.assert_fails(
        "admin",
        &format!("topic create x -p 9 -c ottla.undelete.id={id}"),
        "no other option",
    );
    brokers.run("topic delete orders");
    brokers.assert_fails("admin", "topic undelete orders", "deleted 2 times");
    brokers.run(&format!("topic undelete orders --id {id}"));
    assert_eq!(brokers.run("topic undelete orders --as later"), "topic orders undeleted as later\n");
    assert_eq!(brokers.json("topic describe orders")[0]["id"], id);
    assert_eq!(brokers.run("consume later --exit-at-end"), "admin\n");

    brokers.run("topic delete orders");
    brokers.restart(&["ottla.history.ms=1", "ottla.retention.grace.ms=0"]);
    wait_for("the end of the window", || brokers.json("topic undelete --list") == json!([]));
    brokers.assert_fails("admin", "topic undelete orders", "no deleted topic");
    assert_eq!(
        brokers.leader().call("CreateTopics", 7, &undeletion("x", &id.into()))["topics"][0]["errorCode"],
        100
    );
}

#[test]
fn undeleting_needs_delete_and_create_and_another_name_needs_read() {
    let brokers = Brokers::new(Medium::Folder, &[HISTORY]);
    let allow = |operation: &str, topic: &str| {
        brokers.run(&format!("acl add --principal User:bob --operation {operation} --topic {topic}"));
    };
    let is_denied = |line| brokers.assert_fails("bob", line, "TOPIC_AUTHORIZATION_FAILED");
    brokers.run("user add bob --mechanism SCRAM-SHA-256 --password-file word");
    brokers.run("topic create secret");
    brokers.run("topic delete secret");
    assert_eq!(brokers.run_as("bob", "topic undelete --list -o json").unwrap().trim(), "[]");
    allow("describe", "secret");
    allow("create", "secret");
    allow("all", "own");
    is_denied("topic undelete secret");
    allow("delete", "secret");
    is_denied("topic undelete secret --as own");
    brokers.run_as("bob", "topic undelete secret").unwrap();
    brokers.run("topic delete secret");
    allow("read", "secret");
    is_denied("topic undelete secret --as foreign");
    brokers.run_as("bob", "topic undelete secret --as own").unwrap();
}
