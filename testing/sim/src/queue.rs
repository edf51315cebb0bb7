//! Share consumers of all topics that keep their records. They accept, release, reject or forget what they receive.

use crate::client::{Care, Client, PATIENCE};
use crate::fetch::Cursor;
use crate::lock::hold;
use crate::place::{DEAD_LETTERS, IN, LOG, OUT, Place, TOPICS};
use crate::plan::{LOCK_DURATION, ms};
use crate::random::Random;
use crate::records::take;
use crate::world::{World, rest};
use ottla_checker::Outcome;
use ottla_checker::queue::{Delivery, Verdict};
use ottla_wire::messages::alter_configs_request::{AlterConfigsResource, AlterableConfig};
use ottla_wire::messages::create_topics_request::CreatableTopicConfig;
use ottla_wire::messages::share_acknowledge_request::{
    AcknowledgePartition, AcknowledgeTopic, AcknowledgementBatch,
};
use ottla_wire::messages::share_fetch_request::{FetchPartition, FetchTopic};
use ottla_wire::messages::share_fetch_response::PartitionData;
use ottla_wire::messages::{
    AlterConfigsRequest, ShareAcknowledgeRequest, ShareFetchRequest, ShareGroupHeartbeatRequest,
    fetch_response,
};
use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;
use tokio::time::Instant;

const GROUP: &str = "queue";
/// The resource type of a group's configuration.
const GROUP_RESOURCE: i8 = 32;
/// How long the last consumer waits for more records, in milliseconds. It covers locks and retries of dead letters.
const QUIET: u64 = 12_000;

pub(crate) fn dead_letter_configs() -> Vec<CreatableTopicConfig> {
    vec![CreatableTopicConfig {
        name: "errors.deadletterqueue.group.enable".into(),
        value: Some("true".into()),
        ..Default::default()
    }]
}

pub(crate) async fn configure(world: &Arc<World>, random: &mut Random) {
    if world.plan.crew.share_consumers == 0 {
        return;
    }
    let configs = [
        ("share.auto.offset.reset", "earliest"),
        ("share.isolation.level", "read_committed"),
        ("errors.deadletterqueue.topic.name", TOPICS[DEAD_LETTERS]),
        ("errors.deadletterqueue.copy.record.enable", "true"),
    ];
    let configs = configs
        .map(|(name, value)| AlterableConfig {
            name: name.into(),
            value: Some(value.into()),
            ..Default::default()
        })
        .into();
    let resources = vec![AlterConfigsResource {
        resource_type: GROUP_RESOURCE,
        resource_name: GROUP.into(),
        configs,
        ..Default::default()
    }];
    let mut client = Client::new(world, "queue-admin".to_owned(), random.fork());
    let request = AlterConfigsRequest { resources, ..Default::default() };
    if client.settle(&request, 2, Care::Strict, Instant::now() + ms(60_000)).await.is_err() {
        world.find("the share group cannot be configured".to_owned());
    }
}

pub(crate) async fn run(world: Arc<World>, number: u64, mut random: Random) {
    let mut consumer = ShareConsumer::new(Client::new(&world, format!("q{number}"), random.fork()));
    for _ in 0..3 * world.plan.crew.ops {
        rest(&mut random, 200).await;
        for (place, offsets) in consumer.fetch().await {
            match random.within(0..20) {
                0 => continue,
                1 => consumer.end_session(),
                2 | 3 => rest(&mut random, 2 * LOCK_DURATION).await,
                _ => rest(&mut random, 300).await,
            }
            consumer
                .acknowledge(
                    place,
                    offsets,
                    &[Verdict::Accept, Verdict::Accept, Verdict::Release, Verdict::Release, Verdict::Reject],
                )
                .await;
        }
    }
}

/// Accepts all remaining records, except the first ones, whose locks have to expire. Then completes the history.
pub(crate) async fn drain(world: &Arc<World>, random: &mut Random) {
    if world.plan.crew.share_consumers == 0 {
        return;
    }
    let mut consumer = ShareConsumer::new(Client::new(world, "queue-drain".to_owned(), random.fork()));
    let committed = read_all(&mut consumer.client, world.places()).await;
    consumer.fetch().await;
    let begun = world.now();
    let mut last_news = world.now();
    while world.now() < (last_news + QUIET).min(begun + 100 * QUIET) {
        rest(random, 200).await;
        for (place, offsets) in consumer.fetch().await {
            consumer.acknowledge(place, offsets, &[Verdict::Accept]).await;
            last_news = world.now();
        }
    }
    let places = (0..world.plan.partitions).map(|partition| Place { topic: DEAD_LETTERS, partition });
    let dead_letters = read_all(&mut consumer.client, places.collect()).await;
    let mut history = hold(&world.queue);
    history.committed = committed;
    history.dead_letters = dead_letters;
    // The history counts microseconds, and the broker rounds to milliseconds.
    history.delivery_limit = world.plan.delivery_limit;
    history.lock_duration = 1000 * (LOCK_DURATION - 2);
}

/// The keys of all committed records.
async fn read_all(client: &mut Client, places: Vec<Place>) -> BTreeSet<String> {
    let mut names = BTreeSet::new();
    for place in places {
        let mut cursor = Cursor::new(true, false).at_start([place]);
        for _ in 0..10_000 {
            let fetched = cursor.fetch(client, 0).await.unwrap_or_default();
            names.extend(fetched.given.into_iter().map(|record| record.name));
            if fetched.ends.iter().any(|(_, _, stable)| cursor.next[&place] >= *stable) {
                break;
            }
        }
    }
    names
}

/// Acquired offsets. Those with a record have its name, and the index of the delivery in its history.
type LockedOffsets = Vec<(i64, Option<(String, usize)>)>;

/// A consumer that takes a new member id for each share session.
struct ShareConsumer {
    client: Client,
    id: String,
    /// The epoch of the next request; 0 without a session.
    epoch: i32,
}

impl ShareConsumer {
    fn new(client: Client) -> ShareConsumer {
        ShareConsumer { client, id: String::new(), epoch: 0 }
    }

    fn end_session(&mut self) {
        self.client.hang_up();
        self.epoch = 0;
    }

    /// Subscribes. It fetches from all partitions whatever its assignment, so that members compete.
    async fn join(&mut self) -> bool {
        self.id = format!("{}-{}", self.client.name, self.client.world.fresh());
        let subscribed_topic_names = Some([IN, OUT, LOG].map(|topic| TOPICS[topic].into()).into());
        let request = ShareGroupHeartbeatRequest {
            group_id: GROUP.into(),
            member_id: self.id.as_str().into(),
            subscribed_topic_names,
            ..Default::default()
        };
        self.client.ask(&request, 1, Care::Ghost, PATIENCE).await.is_ok()
    }

    async fn fetch(&mut self) -> Vec<(Place, LockedOffsets)> {
        if self.epoch == 0 && !self.join().await {
            return Vec::new();
        }
        let world = Arc::clone(&self.client.world);
        let request = self.fetch_request();
        let requested = world.stamp();
        let response = self.client.ask(&request, 2, Care::Late, PATIENCE).await;
        let Some(response) = response.ok().filter(|response| response.error_code == 0) else {
            self.end_session();
            return Vec::new();
        };
        self.epoch += 1;
        let received = world.places().into_iter().filter_map(|place| {
            let topic =
                response.responses.iter().find(|topic| topic.topic_id == world.topic_id(place.topic))?;
            let row = topic
                .partitions
                .iter()
                .find(|row| row.partition_index == place.partition && !row.acquired_records.is_empty())?;
            Some((place, note_deliveries(&world, place, row, requested)))
        });
        received.collect()
    }

    fn fetch_request(&mut self) -> ShareFetchRequest {
        let Client { world, random, .. } = &mut self.client;
        let topics = world.places().into_iter().filter(|_| self.epoch == 0).map(|place| FetchTopic {
            topic_id: world.topic_id(place.topic),
            partitions: vec![FetchPartition { partition_index: place.partition, ..Default::default() }],
            ..Default::default()
        });
        ShareFetchRequest {
            group_id: Some(GROUP.into()),
            member_id: Some(self.id.as_str().into()),
            share_session_epoch: self.epoch,
            max_wait_ms: random.pick(&[0, 50, 400]),
            min_bytes: random.pick(&[0, 1, 1, 300]),
            max_bytes: random.pick(&[1, 500, 1 << 20]),
            max_records: random.pick(&[1, 3, 20]),
            batch_size: random.pick(&[1, 500]),
            share_acquire_mode: random.pick(&[0, 1]),
            topics: topics.collect(),
            ..Default::default()
        }
    }

    /// Gives each record one of the verdicts, unless the session has ended.
    async fn acknowledge(&mut self, place: Place, offsets: LockedOffsets, verdicts: &[Verdict]) {
        if self.epoch == 0 {
            return;
        }
        let world = Arc::clone(&self.client.world);
        let verdicts: Vec<Verdict> = offsets.iter().map(|_| self.client.random.pick(verdicts)).collect();
        let batches = offsets.iter().zip(&verdicts).map(|((offset, record), verdict)| AcknowledgementBatch {
            first_offset: *offset,
            last_offset: *offset,
            acknowledge_types: vec![if record.is_some() { 1 + *verdict as i8 } else { 0 }].into(),
            ..Default::default()
        });
        let partitions = vec![AcknowledgePartition {
            partition_index: place.partition,
            acknowledgement_batches: batches.collect(),
            ..Default::default()
        }];
        let request = ShareAcknowledgeRequest {
            group_id: Some(GROUP.into()),
            member_id: Some(self.id.as_str().into()),
            share_session_epoch: self.epoch,
            topics: vec![AcknowledgeTopic {
                topic_id: world.topic_id(place.topic),
                partitions,
                ..Default::default()
            }],
            ..Default::default()
        };
        self.epoch += 1;
        let response = self.client.ask(&request, 2, Care::Ghost, PATIENCE).await.ok();
        let outcome = match response.and_then(|mut response| response.responses.pop()?.partitions.pop()) {
            Some(row) if row.error_code == 0 => Outcome::Ok,
            Some(_) => Outcome::Fail,
            None => {
                self.end_session();
                Outcome::Info
            }
        };
        for ((name, index), verdict) in
            offsets.into_iter().zip(verdicts).filter_map(|((_, record), verdict)| Some((record?, verdict)))
        {
            hold(&world.queue).deliveries.entry(name).or_default()[index].acknowledgement =
                Some((verdict, outcome, world.stamp()));
        }
    }
}

fn note_deliveries(world: &World, place: Place, row: &PartitionData, requested: u64) -> LockedOffsets {
    let batches = fetch_response::PartitionData { records: Some(row.records.clone()), ..Default::default() };
    let records =
        take(place, &batches, 0, false).map_err(|why| world.find(format!("a ShareFetch is damaged: {why}")));
    let mut names: BTreeMap<i64, String> =
        records.into_iter().flat_map(|all| all.given).map(|record| (record.offset, record.name)).collect();
    let mut history = hold(&world.queue);
    let mut note = |name: String, count| {
        let deliveries = history.deliveries.entry(name.clone()).or_default();
        deliveries.push(Delivery { requested, count, acknowledgement: None });
        (name, deliveries.len() - 1)
    };
    let offsets = row.acquired_records.iter().flat_map(|range| {
        (range.first_offset..=range.last_offset).map(|offset| (offset, range.delivery_count))
    });
    offsets.map(|(offset, count)| (offset, names.remove(&offset).map(|name| note(name, count)))).collect()
}
