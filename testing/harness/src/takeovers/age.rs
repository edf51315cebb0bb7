//! Compares takeovers on a young bucket with those on one that has many runs and a long history.

use super::three_nodes;
use crate::launch::Node;
use crate::launch::{Delays, Deployment};
use crate::process;
use bytes::Bytes;
use ottla_client::BlockingConnection;
use ottla_wire::Request;
use ottla_wire::batch::{BatchBuilder, NewRecord};
use ottla_wire::codec::Compression;
use ottla_wire::messages::create_topics_request::CreatableTopic;
use ottla_wire::messages::fetch_request::{FetchPartition, FetchTopic};
use ottla_wire::messages::produce_request::{PartitionProduceData, TopicProduceData};
use ottla_wire::messages::{CreateTopicsRequest, FetchRequest, ProduceRequest};
use std::time::{Duration, Instant, UNIX_EPOCH};

const RUNS: usize = 100_000;
const SLOTS: usize = 1_000_000;
const PAGE_DELAY: Duration = Duration::from_millis(200);
const MAX_RATIO: f64 = 1.5;
const ROUNDS: usize = 3;
/// Enough real slots that a snapshot lies between the synthetic ones and the end of the log.
const REAL_SLOTS: usize = 3000;
const LIMIT: Duration = Duration::from_secs(60);
const TOPIC: &str = "events";
/// The prefix of the nodes in the bucket.
const PREFIX: &str = "test";

/// The medians of the times since the leader was killed.
struct Times {
    acknowledgement: Duration,
    read: Duration,
}

pub(super) fn run() -> Result<(), String> {
    let young = measure(false)?;
    let old = measure(true)?;
    let mut is_too_slow = false;
    for (what, young, old) in
        [("acknowledgement", young.acknowledgement, old.acknowledgement), ("read", young.read, old.read)]
    {
        let ratio = old.as_secs_f64() / young.as_secs_f64();
        println!(
            "the first {what} takes {young:.2?} on a young bucket and {old:.2?} on an old one: {ratio:.2} times"
        );
        is_too_slow |= ratio > MAX_RATIO;
    }
    if is_too_slow { Err(format!("a ratio exceeds {MAX_RATIO}")) } else { Ok(()) }
}

fn measure(is_old: bool) -> Result<Times, String> {
    let name = if is_old { "old" } else { "young" };
    let mut deployment = three_nodes(name, Delays { page: PAGE_DELAY, ..Delays::default() })?;
    deployment.nodes.iter_mut().for_each(|node| node.set([("ottla.history.ms", 86_400_000)]));
    deployment.start(0)?;
    let mut connection = connect(&deployment.nodes[0])?;
    create_topic(&mut connection)?;
    let mut offset = 0;
    for _ in 0..REAL_SLOTS {
        offset = produce(&mut connection)?;
    }
    if is_old {
        add_history(&deployment)?;
    }
    // The replicas start late, so they have not seen the records that are read being written.
    (1..deployment.nodes.len()).try_for_each(|index| deployment.start(index).map(drop))?;

    let mut acknowledgements = Vec::new();
    let mut reads = Vec::new();
    for round in 0..ROUNDS {
        let former = deployment.leader()?;
        // The replicas count the leader's silence from its last write.
        produce(&mut connect(&deployment.nodes[former])?)?;
        deployment.nodes[former].kill();
        let begun = Instant::now();
        let survivor = &deployment.nodes[(former + 1) % deployment.nodes.len()];
        let is_acknowledged = || Ok(connect(survivor).and_then(|mut node| produce(&mut node)).is_ok());
        process::wait_until(LIMIT, "the first acknowledgement", is_acknowledged)?;
        acknowledgements.push(begun.elapsed());
        fetch(&mut connect(&deployment.nodes[deployment.leader()?])?, offset - round as i64)?;
        reads.push(begun.elapsed());
        deployment.start(former)?;
    }
    let median = |mut times: Vec<Duration>| {
        times.sort();
        times[times.len() / 2]
    };
    Ok(Times { acknowledgement: median(acknowledgements), read: median(reads) })
}

/// The keys sort before the real runs and slots of the current epoch, as older ones do.
fn add_history(deployment: &Deployment) -> Result<(), String> {
    let mut objects = deployment.memory_store().objects();
    let log = format!("{PREFIX}/log/");
    let newest_slot = objects.keys().rfind(|key| key.starts_with(&log)).ok_or("the bucket has no log")?;
    let epoch = newest_slot.rsplit_once('/').map_or("", |(epoch, _)| epoch).to_owned();
    let slots = (0..SLOTS).map(|number| format!("{epoch}/{:020}-{number:07}", 0));
    let runs = (1..=RUNS).map(|number| format!("{PREFIX}/run/{number:020}"));
    objects.extend(slots.chain(runs).map(|key| (key, Bytes::from_static(b"synthetic"))));
    Ok(())
}

fn connect(node: &Node) -> Result<BlockingConnection, String> {
    BlockingConnection::open(node.address(), "xtask", LIMIT).map_err(|error| error.to_string())
}

fn call<R: Request>(node: &mut BlockingConnection, request: &R, version: i16) -> Result<R::Response, String> {
    node.call(request, version).map_err(|error| error.to_string())
}

fn create_topic(node: &mut BlockingConnection) -> Result<(), String> {
    let topic =
        CreatableTopic { name: TOPIC.into(), num_partitions: 1, replication_factor: 1, ..Default::default() };
    let response = call(node, &CreateTopicsRequest { topics: vec![topic], ..Default::default() }, 5)?;
    match response.topics.first().map(|topic| topic.error_code) {
        Some(0) => Ok(()),
        code => Err(format!("CreateTopics fails with {code:?}")),
    }
}

/// Returns the offset of the record.
fn produce(node: &mut BlockingConnection) -> Result<i64, String> {
    let timestamp = UNIX_EPOCH.elapsed().map_or(0, |time| time.as_millis() as i64);
    let mut batch = BatchBuilder::new(Compression::None);
    batch.push(&NewRecord { timestamp, value: Some(b"value"), ..NewRecord::default() });
    let records = batch.build().map_err(|error| error.to_string())?;
    let partition = PartitionProduceData { records: Some(records.into()), ..Default::default() };
    let topic =
        TopicProduceData { name: TOPIC.into(), partition_data: vec![partition], ..Default::default() };
    let response =
        call(node, &ProduceRequest { acks: -1, topic_data: vec![topic], ..Default::default() }, 9)?;
    match response.responses.first().and_then(|topic| topic.partition_responses.first()) {
        Some(partition) if partition.error_code == 0 => Ok(partition.base_offset),
        other => Err(format!("Produce fails with {other:?}")),
    }
}

fn fetch(node: &mut BlockingConnection, fetch_offset: i64) -> Result<(), String> {
    let partition = FetchPartition { fetch_offset, partition_max_bytes: 1 << 20, ..Default::default() };
    let topic = FetchTopic { topic: TOPIC.into(), partitions: vec![partition], ..Default::default() };
    let max_wait_ms = LIMIT.as_millis() as i32;
    let request = FetchRequest { max_wait_ms, min_bytes: 1, topics: vec![topic], ..Default::default() };
    let response = call(node, &request, 12)?;
    match response.responses.first().and_then(|topic| topic.partitions.first()) {
        Some(partition) if partition.records.as_ref().is_some_and(|records| !records.is_empty()) => Ok(()),
        other => Err(format!("Fetch returns no record: {other:?}")),
    }
}
