//! Writes the dead letters of share groups (KIP-1191, G-145 to G-147).
//!
//! A record stays in the state Archiving until its dead letter is durable, so a crash may repeat a dead letter and
//! cannot lose one. If the dead-letter topic cannot be used, the record waits for it, whereas Kafka skips the record.

use super::topic_io::{self, Appender, Interruption, MAX_DECOMPRESSED};
use crate::context::{Context, random_topic_id};
use crate::observe::log_limit::LogLimit;
use bytes::Bytes;
use ottla_core::Shard;
use ottla_core::catalog::{Catalog, CreateTopics, NewTopic};
use ottla_core::groups::share::{ArchiveDeadLetters, SharePartition};
use ottla_types::record::{Delivery, DeliveryRange, RecordState};
use ottla_types::{Offset, TopicPartition};
use ottla_wire::batch::{Header, NewRecord};
use std::collections::{BTreeMap, BTreeSet};
use std::convert::Infallible;
use std::time::{Duration, Instant};
use tokio::time::timeout;

/// The key with which a topic permits dead letters.
const ENABLE_KEY: &str = "errors.deadletterqueue.group.enable";
/// The most dead letters of one partition that are written together.
const MAX_LETTERS: usize = 500;
/// How often a dead-letter topic that cannot be used is tried again.
const RETRY_INTERVAL: Duration = Duration::from_secs(2);
const HEADER_NAMES: [&str; 6] = [
    "__dlq.errors.topic",
    "__dlq.errors.partition",
    "__dlq.errors.offset",
    "__dlq.errors.group",
    "__dlq.errors.delivery.count",
    "__dlq.errors.message",
];

/// The key and the value of records, by offset.
type Copies = BTreeMap<Offset, [Option<Bytes>; 2]>;

/// The records of one partition that a group is archiving.
struct DeadLetters {
    group_id: String,
    topic: String,
    source: TopicPartition,
    /// The name of the dead-letter topic; empty if the group no longer has one.
    queue: String,
    copies_records: bool,
    offsets: Vec<(Offset, Delivery)>,
}

pub(super) async fn run(ctx: &Context) -> Result<Infallible, Interruption> {
    let warnings = LogLimit::default();
    let mut blocked = BTreeSet::new();
    loop {
        let due = ctx.host.peek(|shard, _, _| due(shard)).await?;
        let was_blocked = std::mem::take(&mut blocked);
        let count = due.len();
        for mut letters in due {
            let key = (letters.group_id.clone(), letters.source);
            if was_blocked.contains(&key) {
                // A topic that takes only some of the letters would get those again with every attempt.
                letters.offsets.truncate(1);
            }
            match letters.write(ctx).await? {
                None => letters.archive(ctx).await?,
                Some(why) => {
                    letters.warn(&warnings, &why);
                    blocked.insert(key);
                }
            }
        }
        let more_are_due = ctx.host.live().dead_letters_due.notified();
        if count == 0 {
            more_are_due.await;
        } else if count == blocked.len() {
            let _ = timeout(RETRY_INTERVAL, more_are_due).await;
        }
    }
}

fn due(shard: &Shard) -> Vec<DeadLetters> {
    let of_groups = shard.groups().share_groups().flat_map(|group| {
        let group_id = group.listing().group_id;
        group
            .partitions()
            .iter()
            .filter_map(move |(at, state)| DeadLetters::of(shard.catalog(), group_id, at, state))
    });
    of_groups.collect()
}

impl DeadLetters {
    fn of(
        catalog: &Catalog,
        group_id: &str,
        source: TopicPartition,
        state: &SharePartition,
    ) -> Option<DeadLetters> {
        let ranges = state.in_flight().filter(|range| range.delivery.state.is_archiving());
        let offsets = ranges.flat_map(|range| {
            (range.first.0..=range.last.0).map(move |offset| (Offset(offset), range.delivery))
        });
        let offsets =
            Some(offsets.take(MAX_LETTERS).collect::<Vec<_>>()).filter(|offsets| !offsets.is_empty())?;
        let config = catalog.group_config(group_id).share();
        Some(DeadLetters {
            group_id: group_id.to_owned(),
            topic: catalog.topic(source.topic)?.name.clone(),
            source,
            queue: config.dead_letter_topic.unwrap_or_default().to_owned(),
            copies_records: config.copies_dead_letters,
            offsets,
        })
    }

    async fn archive(self, ctx: &Context) -> Result<(), Interruption> {
        let DeadLetters { group_id, source, offsets, .. } = self;
        let range = |(offset, delivery)| DeliveryRange { first: offset, last: offset, delivery };
        let ranges = offsets.into_iter().map(range).collect();
        ctx.host.submit(ArchiveDeadLetters { group_id, partition: source, ranges }).await?;
        Ok(())
    }

    fn warn(&self, limit: &LogLimit, why: &str) {
        let Some(suppressed) = limit.admit(Instant::now()) else { return };
        let DeadLetters { group_id, topic, source, queue, offsets, .. } = self;
        tracing::warn!(
            group_id,
            topic,
            partition = source.partition,
            offset = offsets[0].0.0,
            queue,
            suppressed,
            "dead letters were not written: {why}; the group waits until they are, or until you delete its \
             errors.deadletterqueue.topic.name"
        );
    }

    /// Writes the first offsets, at least one, and forgets the others. Returns the reason if the topic is unusable.
    async fn write(&mut self, ctx: &Context) -> Result<Option<String>, Interruption> {
        if self.queue.is_empty() {
            return Ok(None);
        }
        let appender = match self.destination(ctx).await? {
            Ok(destination) => Appender::new(ctx, destination),
            Err(why) => return Ok(Some(why.to_owned())),
        };
        let copies = if self.copies_records { self.read_copies(ctx).await? } else { Copies::new() };
        let values: Vec<_> =
            self.offsets.iter().map(|&(offset, delivery)| self.header_values(offset, delivery)).collect();
        let headers: Vec<[Header; 6]> = values
            .iter()
            .map(|values| {
                std::array::from_fn(|at| Header {
                    key: HEADER_NAMES[at].as_bytes(),
                    value: Some(values[at].as_bytes()),
                })
            })
            .collect();
        let timestamp = ctx.host.live().now().0;
        let records = self.offsets.iter().zip(&headers).map(|((offset, _), headers)| {
            let reference = NewRecord { timestamp, key: None, value: None, headers };
            let copy = copies.get(offset).map(|[key, value]| NewRecord {
                key: key.as_deref(),
                value: value.as_deref(),
                ..reference
            });
            copy.filter(|copy| appender.fits(copy)).unwrap_or(reference)
        });
        let records: Vec<NewRecord> = records.collect();
        appender.append(&records).await
    }

    /// Reads the first records. One that is deleted or unreadable has no copy.
    async fn read_copies(&mut self, ctx: &Context) -> Result<Copies, Interruption> {
        let mut copies = Copies::new();
        let mut bytes = 0;
        let mut last = self.offsets[0].0;
        for batch in topic_io::read(ctx, self.source, last).await? {
            last = last.max(Offset(batch.header().last_offset()));
            let Ok(records) = batch.records(MAX_DECOMPRESSED) else { continue };
            for record in records.iter().flatten() {
                let offset = Offset(batch.header().base_offset).plus(record.offset_delta.into());
                if self.offsets.binary_search_by_key(&offset, |(offset, _)| *offset).is_ok() {
                    copies.insert(
                        offset,
                        [record.key, record.value]
                            .map(|part| part.map(|part| records.body().slice_ref(part))),
                    );
                }
            }
            bytes += records.body().len();
            if bytes > MAX_DECOMPRESSED / 8 {
                break;
            }
        }
        self.offsets.retain(|(offset, _)| *offset <= last);
        Ok(copies)
    }

    /// The values of [`HEADER_NAMES`]. The messages are part of the protocol (G-147).
    fn header_values(&self, offset: Offset, delivery: Delivery) -> [String; 6] {
        let message = match delivery.state {
            RecordState::ArchivingRejected => "Offset rejected by client.",
            _ => "Offset delivery count exceeded the threshold.",
        };
        [
            self.topic.clone(),
            self.source.partition.to_string(),
            offset.0.to_string(),
            self.group_id.clone(),
            delivery.count.to_string(),
            message.to_owned(),
        ]
    }

    /// The partition for the dead letters. Creates the topic if the broker is configured to.
    async fn destination(&self, ctx: &Context) -> Result<Result<TopicPartition, &'static str>, Interruption> {
        let find = || {
            let name = self.queue.clone();
            let partition = self.source.partition;
            ctx.host.peek(move |shard, _, _| find_queue(shard.catalog(), &name, partition))
        };
        if let Some(result) = find().await? {
            return Ok(result);
        }
        let configs = [(ENABLE_KEY, "true"), ("message.timestamp.type", "CreateTime")];
        let topic = NewTopic {
            name: self.queue.clone(),
            id: random_topic_id(&ctx.randomness)?,
            partitions: -1,
            replication_factor: -1,
            assignments: Vec::new(),
            configs: configs.map(|(key, value)| (key.to_owned(), Some(value.to_owned()))).into(),
        };
        ctx.host.submit(CreateTopics { topics: vec![topic], validate_only: false }).await?;
        Ok(find()
            .await?
            .unwrap_or(Err("the topic cannot be created with this name and the broker's defaults")))
    }
}

/// The partition of the dead-letter queue, or why the topic cannot be used (G-145).
/// None if the topic should be created.
fn find_queue(
    catalog: &Catalog,
    name: &str,
    source_partition: i32,
) -> Option<Result<TopicPartition, &'static str>> {
    let setting = |key| catalog.settings().value(key).unwrap_or_default();
    let is_true = |text: &String| text.trim().eq_ignore_ascii_case("true");
    if !name.starts_with(setting("errors.deadletterqueue.topic.name.prefix").trim()) {
        return Some(Err(
            "the name does not start with the broker's errors.deadletterqueue.topic.name.prefix",
        ));
    }
    match catalog.topic_named(name) {
        Some(topic) if topic.configs.get(ENABLE_KEY).is_some_and(is_true) => {
            Some(Ok(TopicPartition { topic: topic.id, partition: source_partition % topic.partitions }))
        }
        Some(_) => Some(Err("the topic needs errors.deadletterqueue.group.enable=true")),
        None if is_true(&setting("errors.deadletterqueue.auto.create.topics.enable")) => None,
        None => Some(Err("the topic does not exist")),
    }
}
