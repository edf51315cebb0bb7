//! Every kind of recovery fences the clients that remember the lost part of the log (C-51).

use crate::storage::world::{Serving, World, wait_until};
use ottla_client::BlockingConnection;
use ottla_test_support::s3::Objects;
use ottla_wire::batch::{BatchBuilder, NewRecord};
use ottla_wire::codec::Compression;
use ottla_wire::messages::add_partitions_to_txn_request::AddPartitionsToTxnTopic;
use ottla_wire::messages::produce_request::{PartitionProduceData, TopicProduceData};
use ottla_wire::messages::{
    AddPartitionsToTxnRequest, ConsumerGroupHeartbeatRequest, EndTxnRequest, InitProducerIdRequest,
    ProduceRequest,
};
use ottla_wire::{ErrorCode, Request};
use serde_json::Value;
use std::net::SocketAddr;
use std::time::{Duration, UNIX_EPOCH};

const FOLDER: &str = "--data data";
const ARCHIVED: &str = "--data data --archive --bucket s3://events/log";
const CLUSTER: &str = "--bucket s3://events/log";

/// A running broker, as its clients see it.
struct Broker<'a> {
    world: &'a World,
    serving: Serving,
}

/// A producer at transaction version 1, as librdkafka is.
struct Producer {
    transactional_id: Option<&'static str>,
    id: i64,
    epoch: i16,
    sequence: i32,
}

impl Broker<'_> {
    fn start<'a>(world: &'a World, place: &str) -> Broker<'a> {
        Broker { world, serving: world.serve(&format!("{place} --registry 127.0.0.1:0")) }
    }

    fn call<R: Request>(&self, request: &R, version: i16) -> R::Response {
        let address: SocketAddr = self.serving.address.parse().unwrap();
        BlockingConnection::open(address, "test", Duration::from_secs(60))
            .unwrap()
            .call(request, version)
            .unwrap()
    }

    fn ask(&self, line: &str) -> String {
        self.world.out(&format!("{line} -b {}", self.serving.address), "")
    }

    fn init(&self, transactional_id: Option<&'static str>) -> Producer {
        let request = InitProducerIdRequest {
            transactional_id: transactional_id.map(Into::into),
            transaction_timeout_ms: 600_000,
            ..Default::default()
        };
        let response = self.call(&request, 4);
        assert_eq!(response.error_code, 0);
        Producer { transactional_id, id: response.producer_id, epoch: response.producer_epoch, sequence: 0 }
    }

    fn begin(&self, producer: &Producer, topic: &str) {
        let topic =
            AddPartitionsToTxnTopic { name: topic.into(), partitions: vec![0].into(), ..Default::default() };
        let request = AddPartitionsToTxnRequest {
            v3_and_below_transactional_id: producer.transactional_id.unwrap().into(),
            v3_and_below_producer_id: producer.id,
            v3_and_below_producer_epoch: producer.epoch,
            v3_and_below_topics: vec![topic],
            ..Default::default()
        };
        self.call(&request, 3);
    }

    /// The record must be acknowledged.
    fn send(&self, producer: &mut Producer, topic: &str, value: &str) {
        let mut batch = BatchBuilder::new(Compression::None)
            .producer(producer.id, producer.epoch, producer.sequence)
            .transactional(producer.transactional_id.is_some());
        let timestamp = UNIX_EPOCH.elapsed().unwrap().as_millis() as i64;
        batch.push(&NewRecord { timestamp, key: None, value: Some(value.as_bytes()), headers: &[] });
        producer.sequence += 1;
        let partition =
            PartitionProduceData { records: Some(batch.build().unwrap().into()), ..Default::default() };
        let topic =
            TopicProduceData { name: topic.into(), partition_data: vec![partition], ..Default::default() };
        let request = ProduceRequest {
            transactional_id: producer.transactional_id.map(Into::into),
            acks: -1,
            timeout_ms: 30_000,
            topic_data: vec![topic],
            ..Default::default()
        };
        assert_eq!(self.call(&request, 9).responses[0].partition_responses[0].error_code, 0, "{value}");
    }

    fn commit(&self, producer: &Producer) -> ErrorCode {
        let request = EndTxnRequest {
            transactional_id: producer.transactional_id.unwrap().into(),
            producer_id: producer.id,
            producer_epoch: producer.epoch,
            committed: true,
            ..Default::default()
        };
        ErrorCode(self.call(&request, 3).error_code)
    }

    /// Joins with epoch 0. Returns the error and the member's epoch.
    fn heartbeat(&self, member_epoch: i32) -> (ErrorCode, i32) {
        let request = ConsumerGroupHeartbeatRequest {
            group_id: "group".into(),
            member_id: "member".into(),
            member_epoch,
            rebalance_timeout_ms: 60_000,
            subscribed_topic_names: Some(vec!["plain".into()]),
            topic_partitions: Some(Vec::new()),
            ..Default::default()
        };
        let response = self.call(&request, 1);
        (ErrorCode(response.error_code), response.member_epoch)
    }

    /// Registers a schema that no other subject has, and returns its id.
    fn register(&self, subject: &str) -> i64 {
        let name = subject.rsplit(':').next().unwrap();
        std::fs::write(
            self.world.path("s.avsc"),
            format!(r#"{{"type": "fixed", "name": "{name}", "size": 1}}"#),
        )
        .unwrap();
        let line =
            format!("schema register {subject} s.avsc --registry {} -o json", self.serving.registry_url());
        serde_json::from_str::<Value>(&self.world.out(&line, "")).unwrap()["id"].as_i64().unwrap()
    }

    fn records(&self, topic: &str) -> String {
        self.ask(&format!("consume {topic} --exit-at-end -i read_committed"))
    }

    /// Opens a transaction with the records A and B.
    fn fill(&self) -> Producer {
        self.ask("topic create plain transactions --partitions 1");
        self.register("kept");
        let mut producer = self.init(Some("open"));
        self.begin(&producer, "transactions");
        self.send(&mut producer, "transactions", "A");
        self.send(&mut producer, "transactions", "B");
        producer
    }
}

/// One way to go back.
struct Recovery {
    /// The flags of the first broker.
    before: &'static str,
    /// The command that makes the folder `copy`. Without one, the bucket loses what is written later.
    copy: Option<&'static str>,
    /// The command that follows the loss of the folder `data`.
    recover: &'static str,
    /// The flags of the later brokers.
    after: &'static str,
}

/// The objects of the bucket, once they have the last record that was sent.
fn objects_with(world: &World, last: &str) -> Objects {
    let has_last = |(key, bytes): (&String, &bytes::Bytes)| {
        key.starts_with("log/") && bytes.windows(last.len()).any(|window| window == last.as_bytes())
    };
    wait_until("the bucket has the last record", || world.store.objects().iter().any(has_last));
    world.store.objects().clone()
}

/// Restores the same copy twice. The producers and the ids of each life are in the lost part for the next.
fn fences_clients(recovery: &Recovery) {
    let world = World::new();
    let mut broker = Broker::start(&world, recovery.before);
    let mut open = broker.fill();
    let (_, member_epoch) = broker.heartbeat(0);
    broker.send(&mut broker.init(None), "plain", "last before the copy");
    let mut said = recovery.copy.map(|line| world.out(line, "")).unwrap_or_default();
    let objects =
        if recovery.copy.is_some() { Objects::new() } else { objects_with(&world, "last before the copy") };
    broker.send(&mut open, "transactions", "C");
    let mut producer_ids = Vec::new();
    let mut schema_ids = Vec::new();
    for life in 0..2 {
        let mut old = broker.init(None);
        broker.send(&mut old, "plain", "lost");
        producer_ids.push(old.id);
        schema_ids.push(broker.register(&format!("lost{life}")));
        let lost_in_context = broker.register(&format!(":.later:lost{life}"));

        drop(broker);
        std::fs::remove_dir_all(world.path("data")).ok();
        world.store.objects().clone_from(&objects);
        said += &world.out(recovery.recover, "");
        broker = Broker::start(&world, recovery.after);

        assert_eq!(broker.commit(&open), ErrorCode::INVALID_PRODUCER_ID_MAPPING);
        assert_eq!(broker.records("transactions"), "");
        assert_eq!(broker.heartbeat(member_epoch).0, ErrorCode::UNKNOWN_MEMBER_ID);
        assert!(broker.heartbeat(0).1 > member_epoch + 1000);
        let mut new = broker.init(None);
        assert!(!producer_ids.contains(&new.id), "{} is among {producer_ids:?}", new.id);
        producer_ids.push(new.id);
        broker.send(&mut new, "plain", "new 1");
        broker.send(&mut new, "plain", "new 2");
        broker.send(&mut old, "plain", "old");
        assert_eq!(broker.records("plain"), "last before the copy\nnew 1\nnew 2\nold\n");
        let id = broker.register(&format!("new{life}"));
        assert!(!schema_ids.contains(&id), "{id} is among {schema_ids:?}");
        schema_ids.push(id);
        assert!(broker.register(&format!(":.later:new{life}")).abs_diff(lost_in_context) > 1);
    }
    let log = broker.serving.log();
    assert!(
        said.contains("1 open transaction, ma") || log.contains("aborted_transactions=1"),
        "{said}\n{log}"
    );

    // Only the first start fences.
    let mut producer = broker.init(Some("open"));
    broker.begin(&producer, "transactions");
    broker.send(&mut producer, "transactions", "D");
    drop(broker);
    let broker = Broker::start(&world, recovery.after);
    assert_eq!(broker.commit(&producer), ErrorCode::NONE);
    assert_eq!(broker.records("transactions"), "D\n");
}

#[test]
fn c_51_the_first_start_on_a_restored_backup_fences_clients() {
    let copy = Some("backup copy --data data");
    for recover in ["restore copy data", "restore copy data --promote", "backup data --data copy"] {
        fences_clients(&Recovery { before: FOLDER, copy, recover, after: FOLDER });
    }
}

#[test]
fn t_310_t_311_a_refusal_after_a_recovery_rewinds_at_most_three_times_and_only_a_group_that_the_producer_may_read()
 {
    let world = World::new();
    let place = "--data data --set allow.everyone.if.no.acl.found=true \
                 --set authorizer.class.name=org.apache.kafka.metadata.authorizer.StandardAuthorizer";
    let broker = Broker::start(&world, place);
    let first = broker.fill();
    let second = broker.init(Some("second"));
    world.out("backup copy --data data", "");
    drop(broker);
    world.shell("rm -r data; ottla restore copy data --promote");
    let broker = Broker::start(&world, place);
    let (_, epoch) = broker.heartbeat(0);

    let denial = "--principal User:* --deny --group group --operation read";
    broker.ask(&format!("acl add {denial}"));
    assert_eq!(broker.commit(&first), ErrorCode::INVALID_PRODUCER_ID_MAPPING);
    broker.ask(&format!("acl remove {denial}"));
    assert_eq!(broker.heartbeat(epoch).0, ErrorCode::NONE);

    broker.begin(&second, "transactions");
    assert_eq!(broker.heartbeat(epoch).0, ErrorCode::UNKNOWN_MEMBER_ID);
    let (_, mut epoch) = broker.heartbeat(0);
    let mut rewinds = 1;
    for _ in 0..8 {
        // The previous rewind ends meanwhile.
        std::thread::sleep(std::time::Duration::from_millis(250));
        assert_eq!(broker.commit(&second), ErrorCode::INVALID_PRODUCER_ID_MAPPING);
        if broker.heartbeat(epoch).0 == ErrorCode::UNKNOWN_MEMBER_ID {
            rewinds += 1;
            (_, epoch) = broker.heartbeat(0);
        }
    }
    assert_eq!(rewinds, 3);
}

#[test]
fn c_51_a_restored_instant_fences_clients() {
    fences_clients(&Recovery {
        before: "--data data --set ottla.history.ms=1h",
        copy: Some("restore data copy --until now"),
        recover: "restore copy data",
        after: FOLDER,
    });
}

#[test]
fn c_51_a_restored_bucket_fences_clients() {
    fences_clients(&Recovery {
        before: CLUSTER,
        copy: None,
        recover: "restore s3://events/log data",
        after: FOLDER,
    });
}

#[test]
fn c_51_a_resumed_archive_fences_clients() {
    let recover = "restore s3://events/log data --resume";
    fences_clients(&Recovery { before: ARCHIVED, copy: None, recover, after: ARCHIVED });
}

#[test]
fn c_51_an_imported_backup_fences_clients() {
    let copy = Some("backup copy --data data");
    let recover = "import folder copy --bucket s3://events/log";
    fences_clients(&Recovery { before: FOLDER, copy, recover, after: CLUSTER });
}

#[test]
fn c_51_an_imported_archive_fences_clients() {
    let recover = "import folder s3://events/log --bucket s3://events/new";
    fences_clients(&Recovery { before: ARCHIVED, copy: None, recover, after: "--bucket s3://events/new" });
}

#[test]
fn c_51_a_salvaged_directory_fences_clients() {
    let copy = Some("backup copy --data data");
    fences_clients(&Recovery { before: FOLDER, copy, recover: "log salvage copy --to data", after: FOLDER });
}

#[test]
fn c_47_c_51_a_recovered_wal_fences_clients() {
    let before = "--bucket s3://events/log --wal s3://events/wal";
    fences_clients(&Recovery {
        before,
        copy: None,
        recover: "wal recover --bucket s3://events/log --without-wal",
        after: CLUSTER,
    });
}

#[test]
fn c_47_a_recovery_gives_up_the_wal_only_on_request() {
    let world = World::new();
    let stores = "--bucket s3://events/log --wal s3://events/wal";
    let node = world.serve(stores);
    world.out(&format!("produce t -b {}", node.address), "acknowledged\n");
    drop(node);
    assert!(world.err("wal recover --bucket s3://events/log", 2).contains("--without-wal"));
    let node = world.serve(stores);
    assert_eq!(world.out(&format!("consume t -e -b {}", node.address), ""), "acknowledged\n");
}

#[test]
fn c_51_the_backup_of_an_older_version_fences_clients() {
    let world = World::new();
    let open = Broker::start(&world, FOLDER).fill();
    world.out("backup copy --data data", "");
    world.shell("rm copy/copied copy/this-is-a-backup");
    assert_eq!(Broker::start(&world, "--data copy").commit(&open), ErrorCode::INVALID_PRODUCER_ID_MAPPING);
}

#[test]
fn c_51_an_interrupted_import_of_a_backup_is_completed() {
    let world = World::new();
    let open = Broker::start(&world, FOLDER).fill();
    world.out("backup copy --data data", "");
    for _ in 0..2 {
        world.store.objects().retain(|key, _| !key.ends_with("/identity"));
        world.out("import folder copy --bucket s3://events/log", "");
    }
    assert_eq!(Broker::start(&world, CLUSTER).commit(&open), ErrorCode::INVALID_PRODUCER_ID_MAPPING);
}

#[test]
fn c_51_a_planned_move_fences_no_client() {
    let world = World::new();
    let broker = Broker::start(&world, FOLDER);
    let open = broker.fill();
    let (_, member_epoch) = broker.heartbeat(0);
    broker.serving.stop();
    world.out("import folder data --bucket s3://events/log", "");
    let broker = Broker::start(&world, CLUSTER);
    assert_eq!(broker.commit(&open), ErrorCode::NONE);
    assert_eq!(broker.heartbeat(member_epoch).0, ErrorCode::NONE);
    assert_eq!(broker.records("transactions"), "A\nB\n");
    assert_eq!(broker.register("next"), 2);
}

/// Runs `put_back` after a broker has gone further than the copy that `cp` made.
fn keeps_ids_apart(put_back: &str) {
    let world = World::new();
    let broker = Broker::start(&world, FOLDER);
    broker.ask("topic create plain --partitions 1");
    broker.serving.stop();
    world.shell("cp -a data copy");
    let broker = Broker::start(&world, FOLDER);
    let mut old = broker.init(None);
    broker.send(&mut old, "plain", "lost");
    let lost_schema = broker.register("lost");
    broker.serving.stop();

    world.shell(put_back);
    let broker = Broker::start(&world, FOLDER);
    let mut new = broker.init(None);
    broker.send(&mut new, "plain", "new 1");
    broker.send(&mut new, "plain", "new 2");
    broker.send(&mut old, "plain", "old");
    assert_eq!(broker.records("plain"), "new 1\nnew 2\nold\n");
    assert_ne!(broker.register("new"), lost_schema);
}

#[test]
fn c_51_a_copy_from_another_program_is_recognized() {
    keeps_ids_apart("rm -r data; mv copy data");
    keeps_ids_apart("rm data/closed-*; cp -a copy/. data");
}

#[test]
fn c_51_a_rollback_that_leaves_no_trace_still_gets_new_producer_ids() {
    let world = World::new();
    Broker::start(&world, FOLDER).serving.stop();
    // Without this file, a copy looks as a snapshot of the file system does.
    world.shell("cp -a data copy; rm copy/born-*");
    let lost = Broker::start(&world, FOLDER).init(None);
    assert_ne!(Broker::start(&world, "--data copy").init(None).id, lost.id);
}

#[test]
fn c_51_the_operator_says_whether_a_copy_with_transactions_was_moved() {
    let world = World::new();
    let broker = Broker::start(&world, FOLDER);
    let open = broker.fill();
    broker.serving.stop();
    world.shell("cp -a data moved; cp -a data earlier");
    assert!(world.refusal("--data moved").contains("--moved`"));
    assert!(
        world.err(&format!("import folder moved {CLUSTER}"), 1).contains("`ottla promote moved --moved`")
    );

    world.out("promote moved --moved", "");
    let broker = Broker::start(&world, "--data moved");
    assert_eq!(broker.commit(&open), ErrorCode::NONE);
    assert_eq!(broker.register("next"), 2);

    world.out("promote earlier", "");
    assert_eq!(Broker::start(&world, "--data earlier").commit(&open), ErrorCode::INVALID_PRODUCER_ID_MAPPING);
}
