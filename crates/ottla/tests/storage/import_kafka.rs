//! `ottla import kafka` with Ottla as the source. `cargo xtask import` has Apache Kafka as the source.

mod epochs;
mod old_sources;
mod refusals;
mod relay;
mod switch;

use crate::storage::world::{Serving, World, finish, terminate, wait_until};
use ottla_client::{Client, Node, Producer, ProducerOptions, Record};
use ottla_wire::messages::EndTxnRequest;
use relay::Relay;
use serde_json::{Value, json};
use std::io::{BufRead, BufReader};
use std::time::Duration;

struct Move {
    world: World,
    source: Serving,
    /// The flags of the copy.
    place: &'static str,
}

impl Move {
    fn new(source_flags: &str, place: &'static str) -> Move {
        let world = World::new();
        let source = world.serve(source_flags);
        Move { world, source, place }
    }

    /// Clients reach the source only through the relay.
    fn relayed(source_flags: &str) -> (Move, Relay) {
        let relay = Relay::new();
        let flags = format!("{source_flags} --set advertised.listeners=PLAINTEXT://{}", relay.address());
        let mut step = Move::new(&flags, "--data copy");
        relay.forward_to(std::mem::replace(&mut step.source.address, relay.address()));
        (step, relay)
    }

    fn on(&self, broker: &Serving, line: &str, input: &str) -> String {
        self.world.out(&format!("{line} -b {}", broker.address), input)
    }

    fn on_source(&self, line: &str, input: &str) -> String {
        self.on(&self.source, line, input)
    }

    fn line(&self, flags: &str) -> String {
        format!("import kafka {} {} --json {flags}", self.source.address, self.place).trim().to_owned()
    }

    fn import(&self, flags: &str) -> Value {
        serde_json::from_str(&self.world.out(&self.line(flags), "")).unwrap()
    }

    /// The report for people.
    fn text(&self, flags: &str) -> String {
        self.world.out(&self.line(flags).replace(" --json", ""), "")
    }

    #[track_caller]
    fn refuses(&self, flags: &str, why: &str) {
        let message = self.world.err(&self.line(flags), 1);
        assert!(message.contains(why), "{message}");
    }

    fn finish(&self) -> Serving {
        assert_eq!(self.import("--finish --verify all")["finished"], true);
        self.world.serve(self.place)
    }

    /// Returns the number of committed records.
    fn assert_same_records(&self, copy: &Serving, topic: &str) -> usize {
        let counts = ["read_uncommitted", "read_committed"].map(|level| {
            let [source, copy] = [&self.source, copy].map(|broker| {
                let records = self.on(broker, &format!("consume {topic} -e --json --isolation {level}"), "");
                let mut lines: Vec<_> = records.lines().map(str::to_owned).collect();
                lines.sort();
                lines
            });
            assert!(source == copy, "{level}: {} records became {}", source.len(), copy.len());
            copy.len()
        });
        self.assert_same(copy, &format!("topic offsets {topic}"));
        counts[1]
    }

    fn assert_same(&self, copy: &Serving, line: &str) {
        assert_eq!(self.on(copy, line, ""), self.on_source(line, ""), "{line}");
    }
}

async fn producer(broker: &Serving, id: &str) -> Producer {
    let transaction_timeout = Duration::from_secs(900);
    let options =
        ProducerOptions { transactional_id: Some(id.to_owned()), transaction_timeout, ..Default::default() };
    Producer::start(Client::connect(&broker.address).await.unwrap(), options).await.unwrap()
}

async fn begin_with(producer: &mut Producer, value: &'static str) {
    let record = Record { key: Some(value.into()), value: Some(value.into()), ..Default::default() };
    producer.begin().await.unwrap();
    producer.send("t", Some(0), vec![record]).await.unwrap();
}

#[tokio::test]
async fn records_transactions_and_positions_keep_their_offsets() {
    for place in
        ["--data copy", "--bucket s3://events/copy", "--data copy --bucket s3://events/copy --archive"]
    {
        let step = Move::new("--memory", place);
        step.on_source("topic create t --partitions 2 --config message.timestamp.type=LogAppendTime", "");
        step.on_source("produce t --partition 0 --compression zstd --header a=b", "0\n1\n2\n3\n");
        step.on_source("topic delete-records t --partition 0 --before 2", "");
        let mut first = producer(&step.source, "first").await;
        let mut second = producer(&step.source, "second").await;
        begin_with(&mut first, "aborted").await;
        begin_with(&mut second, "committed").await;
        step.import("");
        assert!(step.world.err(&format!("serve {place}"), 1).contains("unfinished import"));
        let (id, epoch) = second.identity();
        second.commit().await.unwrap();
        first.abort().await.unwrap();
        step.on_source("topic alter t --partitions 3", "");
        step.on_source("produce t --partition 2", "late\n");
        step.on_source("consume t -e --group readers", "");
        let copy = step.finish();
        assert_eq!(step.assert_same_records(&copy, "t"), 4);
        step.assert_same(&copy, "group offsets readers");

        let client = Client::connect(&copy.address).await.unwrap();
        let repeated = EndTxnRequest {
            transactional_id: "second".into(),
            producer_id: id.0,
            producer_epoch: epoch.0,
            committed: true,
            ..Default::default()
        };
        assert_eq!(client.call(Node::Any, repeated).await.unwrap().error_code, 0);
        assert!(producer(&copy, "new").await.identity().0.0 > id.0 + 1_000_000);
    }
}

#[test]
fn kills_repeat_and_lose_nothing_while_the_tail_is_rewritten() {
    let step = Move::new("--memory", "--data copy");
    step.on_source("topic create t --partitions 40", "");
    let records: String = (0..400).map(|number| format!("{number}:{number:0200}\n")).collect();
    for _ in 0..8 {
        step.on_source("produce t -K :", &records);
    }
    for round in 0..8 {
        let line = step.line("--rate 200kB --set ottla.tail.max.batches=16");
        let mut child = step.world.command(&line).spawn().unwrap();
        std::thread::sleep(Duration::from_millis(round * 70));
        child.kill().unwrap();
        child.wait().unwrap();
    }
    step.import("--set ottla.tail.max.batches=16 --rate 2MB");
    let mut files = step.world.path("copy").read_dir().unwrap();
    assert!(files.any(|file| file.unwrap().file_name().to_string_lossy().starts_with("run-")));
    let copy = step.finish();
    assert_eq!(step.assert_same_records(&copy, "t"), 3200);
    copy.stop();
    step.world.out("log verify copy", "");
}

#[tokio::test]
async fn finish_names_what_is_in_use_and_force_aborts_it() {
    let step = Move::new("--memory", "--data copy");
    step.on_source("topic create t", "");
    let mut open = producer(&step.source, "forgotten").await;
    begin_with(&mut open, "undecided").await;
    step.on_source("produce t", "plain\n");
    let mut member =
        step.world.command(&format!("consume t --group busy -b {}", step.source.address)).spawn().unwrap();
    wait_until("the member has joined", || step.on_source("group list", "").contains("Stable"));
    step.refuses("--finish", "open transactions: forgotten; active groups: busy");
    let report = step.import("--finish --force");
    member.kill().unwrap();
    member.wait().unwrap();
    assert_eq!(report["aborted_transactions"], json!(["forgotten"]));
    // The member's session outlasts its process.
    step.refuses("--finish", "active groups: busy");
    assert_eq!(step.import("--finish --force")["copied_bytes"], 0);
    step.refuses("", "is already finished");
    let copy = step.world.serve("--data copy");
    assert_eq!(step.on(&copy, "consume t -e --isolation read_committed", ""), "plain\n");
}

#[tokio::test]
async fn a_start_that_overtakes_the_copy_leaves_no_transaction_open() {
    for later in ["", "later\n"] {
        let step = Move::new("--memory", "--data copy");
        step.on_source("topic create t", "");
        let mut open = producer(&step.source, "one").await;
        begin_with(&mut open, "deleted").await;
        step.import("");
        open.commit().await.unwrap();
        step.on_source("topic delete-records t --before 2", "");
        step.on_source("produce t", later);
        let copy = step.finish();
        assert_eq!(step.assert_same_records(&copy, "t"), later.lines().count());
        step.on(&copy, "produce t", "new\n");
        assert_eq!(step.on(&copy, "consume t -e --isolation read_committed", ""), format!("{later}new\n"));
    }
}

#[test]
fn a_truncated_source_and_a_new_topic_id_stop_the_import() {
    let mut step = Move::new("--data source", "--data copy");
    step.on_source("produce t", "0\n");
    step.on_source("produce other", "0\n");
    step.world.out("restore source earlier", "");
    step.on_source("produce t", "lost\n");
    step.import("");
    step.source = step.world.serve("--data earlier");
    step.refuses("", "it ends at offset 1, but the copy ends at 2");
    for _ in 0..2 {
        step.on_source("produce t", "anew\n");
        step.refuses("--finish", "a different batch at offset 1");
    }
    step.import("--recopy t");
    step.on_source("topic delete other", "");
    step.on_source("produce other", "second life\n");
    step.refuses("", "--recopy other");
    step.import("--recopy other");
    let copy = step.finish();
    assert_eq!((step.assert_same_records(&copy, "t"), step.assert_same_records(&copy, "other")), (3, 1));
    copy.stop();
    step.world.out("log verify copy", "");
}

#[test]
fn a_copy_that_misses_a_tombstone_says_so_until_it_is_copied_again() {
    let step = Move::new("--memory --set log.cleaner.backoff.ms=20", "--data copy");
    let eager = "--config segment.ms=1 --config delete.retention.ms=1 --config min.cleanable.dirty.ratio=0";
    step.on_source(&format!("topic create t --config cleanup.policy=compact {eager}"), "");
    step.on_source("produce t -K :", "deleted:1\nkept:2\n");
    assert_eq!(step.import("")["late_topics"], json!([]));
    step.on_source("produce t -K : --tombstones", "deleted:\n");
    step.on_source("produce t -K :", "last:3\n");
    wait_until("the tombstone is gone", || step.on_source("consume t -e", "") == "2\n3\n");
    for _ in 0..2 {
        assert_eq!(step.import("--verify all")["late_topics"], json!(["t"]));
    }
    step.refuses("--finish", "may still contain deleted keys");
    assert_eq!(step.import("--recopy t")["late_topics"], json!([]));
    assert_eq!(step.assert_same_records(&step.finish(), "t"), 2);
}

#[test]
fn settings_and_rights_follow_the_source_and_its_retention_is_kept() {
    const RIGHTS: &str = "--set authorizer.class.name=org.apache.kafka.metadata.authorizer.StandardAuthorizer --set super.users=User:ANONYMOUS";
    let step = Move::new(&format!("--memory --set log.retention.hours=-1 {RIGHTS}"), "--data copy");
    step.on_source("user add alice", "secret\n");
    step.on_source("produce t --input json", r#"{"value": "old", "timestamp": 1000}"#);
    step.on_source("cluster config --set message.max.bytes=5000000", "");
    for name in ["kept", "removed"] {
        step.on_source(&format!("acl add --principal User:{name} --producer --topic t"), "");
        step.on_source(&format!("quota set --user {name} producer_byte_rate=1000"), "");
        step.on_source(&format!("group config {name} --set share.auto.offset.reset=earliest"), "");
        step.on_source(&format!("topic create {name}"), "");
    }
    let preview = step.import("--dry-run");
    assert!(!step.world.path("copy").exists());
    assert_eq!(preview["users_without_password"], json!(["alice"]));
    assert_eq!(preview["inherited_configs"], json!(["retention.ms=-1"]));
    assert_eq!(preview["contents"], step.import("")["contents"]);
    step.on_source("acl remove --principal User:removed --producer --topic t", "");
    step.on_source("quota delete --user removed producer_byte_rate", "");
    step.on_source("group config removed --delete share.auto.offset.reset", "");
    step.on_source("topic delete removed", "");
    step.world.out("user add alice --data copy", "new secret\n");
    assert_eq!(step.import("--finish")["users_without_password"], json!([]));
    // Users and ACLs suggest that the source required a login, which this one did not.
    assert!(step.world.refusal(&format!("--data copy {RIGHTS}")).contains("requires authentication"));
    let copy = step.world.serve(&format!("--data copy {RIGHTS} --set ottla.security.off=authentication"));
    assert_eq!(step.assert_same_records(&copy, "t"), 1);
    for line in [
        "topic list",
        "acl list",
        "quota list",
        "group config kept",
        "group config removed",
        "cluster config message.max.bytes",
    ] {
        step.assert_same(&copy, line);
    }
}

#[test]
fn follow_copies_the_chosen_topics_until_a_signal() {
    let step = Move::new("--memory", "--bucket s3://events/copy");
    step.on_source("produce shop-a", "a\n");
    step.on_source("produce my-shop-b", "b\n");
    step.refuses("--topics shop", "no topic in the source matches");
    let mut follower = step.world.command(&step.line("--follow --topics shop-.*")).spawn().unwrap();
    let mut lines = BufReader::new(follower.stderr.as_mut().unwrap()).lines();
    assert!(lines.any(|line| line.unwrap().contains("caught up")));
    step.on_source("produce shop-c", "a-later-record\n");
    wait_until("the new topic is copied", || {
        let objects = step.world.store.objects();
        objects.values().any(|bytes| String::from_utf8_lossy(bytes).contains("a-later-record"))
    });
    terminate(&follower);
    assert_eq!(finish(follower, "").status, Some(0));
    step.refuses("--topics shop-a", "which --topics does not match");
    assert_eq!(step.import("--finish")["contents"]["topics"].as_array().unwrap().len(), 2);
}

#[test]
fn the_data_of_a_broker_and_the_copy_of_another_cluster_are_refused() {
    let mut step = Move::new("--data used", "--data copy");
    step.on_source("produce t", "0\n");
    step.import("");
    step.source = step.world.serve("--memory");
    step.refuses("", "is a copy of cluster");
    step.place = "--data used";
    step.refuses("", "already contains a broker's data");
    for flags in ["--rate 10", "--topics *", "--force", "--set unknown"] {
        step.world.err(&step.line(flags), 2);
    }
}
