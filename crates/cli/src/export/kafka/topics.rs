//! Gives the destination the topics of the source, with their partitions and settings.

use super::Exporter;
use super::journal::{self, Entry, Journal};
use super::leaders::{await_topics, by_name};
use crate::arguments::position::now_ms;
use crate::failure::Failure;
use crate::topic_requests::{self, LiveSettings, NewTopic, Refusal};
use ottla_client::{Client, Isolation, Start, Topic, all_ok};
use ottla_wire::ErrorCode;
use std::collections::BTreeMap;

/// These decide which records a topic has, so the copy gets them even if the source inherits them from its broker.
const PINNED_SETTINGS: [&str; 10] = [
    "cleanup.policy",
    "delete.retention.ms",
    "max.compaction.lag.ms",
    "max.message.bytes",
    "message.timestamp.after.max.ms",
    "message.timestamp.before.max.ms",
    "message.timestamp.type",
    "min.compaction.lag.ms",
    "retention.bytes",
    "retention.ms",
];
/// The beginnings of the keys that have no effect here, and could weaken or slow down the destination.
const LOCAL_SETTINGS: [&str; 7] =
    ["min.insync.", "unclean.", "leader.", "follower.", "remote.", "local.", "flush."];
/// With these, the destination takes every record as it is.
const WHILE_COPYING: [(&str, &str); 3] = [
    ("message.timestamp.type", "CreateTime"),
    ("message.timestamp.after.max.ms", "9223372036854775807"),
    ("message.timestamp.before.max.ms", "9223372036854775807"),
];
/// Kafka's default of `max.message.bytes`, which the producer's batches assume.
const BATCH_LIMIT: i64 = 1_048_588;

#[derive(Clone, Copy, PartialEq, Eq)]
pub(super) enum Phase {
    Copying,
    Finished,
}

/// A topic that both clusters have, with the same partitions.
pub(super) struct TopicPair {
    pub(super) source: Topic,
    pub(super) destination: Topic,
    /// Those of the source.
    settings: LiveSettings,
}

/// An offset for each partition of each topic.
pub(super) type Offsets = BTreeMap<String, BTreeMap<i32, i64>>;

impl TopicPair {
    pub(super) fn has_policy(&self, policy: &str) -> bool {
        self.settings.get("cleanup.policy").is_some_and(|setting| setting.value.contains(policy))
    }

    /// For how many milliseconds the source keeps a tombstone, if it compacts the topic.
    pub(super) fn tombstone_millis(&self) -> Option<i64> {
        self.settings.get("delete.retention.ms").filter(|_| self.has_policy("compact"))?.value.parse().ok()
    }
}

impl Exporter {
    pub(super) async fn selected_topics(&self) -> Result<Vec<Topic>, Failure> {
        let mut topics = self.source.topics().await?;
        topics.retain(|topic| {
            !topic.internal && !topic.name.starts_with(journal::PREFIX) && (self.selects)(&topic.name)
        });
        Ok(topics)
    }

    pub(super) async fn copy_topics(
        &self,
        journal: &mut Journal,
        phase: Phase,
    ) -> Result<Vec<TopicPair>, Failure> {
        let sources = self.selected_topics().await?;
        let mut settings = topic_requests::describe(&self.source, &names(&sources)).await?;
        let mut existing = by_name(self.destination.topics().await?);
        existing.retain(|name, _| settings.contains_key(name));
        self.check_copies(journal, &sources, &existing).await?;
        let described = Vec::from_iter(existing.keys().chain([&journal.name]).map(String::as_str));
        let mut current = topic_requests::describe(&self.destination, &described).await?;
        // Every topic shows all the keys that its cluster knows.
        let known = current.remove(&journal.name).unwrap_or_default();
        let (mut created, mut altered, mut grown) = (Vec::new(), Vec::new(), Vec::new());
        for (Topic { name, partitions, .. }, settings) in sources.iter().zip(settings.values()) {
            let mut config = self.settings_of_copy(settings, &known, phase);
            let count = partitions.len() as i32;
            let Some((copy, current)) = existing.get(name).zip(current.get(name)) else {
                created.push(NewTopic {
                    name: name.clone(),
                    partitions: Some(count),
                    replication_factor: None,
                    config,
                });
                continue;
            };
            config
                .retain(|(key, value)| current.get(key).is_none_or(|old| !old.is_own || old.value != *value));
            if !config.is_empty() {
                altered.push((
                    name.clone(),
                    config.into_iter().map(|(key, value)| (key, Some(value))).collect(),
                ));
            }
            if copy.partitions.len() < partitions.len() {
                grown.push((name.clone(), count));
            }
        }
        topic_requests::create(&self.destination, &created, false).await.check().map_err(explain)?;
        topic_requests::alter(&self.destination, &altered, false).await.check().map_err(explain)?;
        topic_requests::grow(&self.destination, &grown, false).await.check().map_err(explain)?;

        let counts =
            Vec::from_iter(sources.iter().map(|topic| (topic.name.as_str(), topic.partitions.len())));
        let copies = await_topics(&self.destination, &counts).await?;
        let pair = |(source, destination): (Topic, Topic)| TopicPair {
            settings: settings.remove(&source.name).unwrap_or_default(),
            source,
            destination,
        };
        let pairs = Vec::from_iter(sources.into_iter().zip(copies).map(pair));
        let new =
            pairs.iter().filter(|pair| !is_in_journal(journal, &pair.destination)).map(|pair| Entry::Topic {
                name: pair.source.name.clone(),
                source_id: pair.source.id.to_string(),
                destination_id: pair.destination.id.to_string(),
                time: now_ms(),
            });
        journal.append(new.collect()).await?;
        Ok(pairs)
    }

    /// A topic of the destination must be the copy of this very topic, or have never had a record.
    async fn check_copies(
        &self,
        journal: &Journal,
        sources: &[Topic],
        existing: &BTreeMap<String, Topic>,
    ) -> Result<(), Failure> {
        let strangers = existing.values().filter(|copy| !is_in_journal(journal, copy));
        let ends = offsets(&self.destination, strangers, Start::Latest, Isolation::ReadUncommitted).await?;
        for source in sources {
            let name = &source.name;
            let Some(copy) = existing.get(name) else { continue };
            let problem = match ends.get(name) {
                Some(ends) if ends.values().any(|end| *end > 0) => {
                    "has records that this export has not written"
                }
                None if journal.topics()[name].source_id != source.id.to_string() => {
                    "is the copy of a topic that was deleted since"
                }
                _ if copy.partitions.len() > source.partitions.len() => {
                    "has more partitions than the source's"
                }
                _ => continue,
            };
            return Err(unusable_copy(name, problem));
        }
        Ok(())
    }

    fn settings_of_copy(
        &self,
        source: &LiveSettings,
        known: &LiveSettings,
        phase: Phase,
    ) -> Vec<(String, String)> {
        let is_copied = |key: &String, is_own: bool| {
            (is_own || PINNED_SETTINGS.contains(&key.as_str()))
                && known.contains_key(key)
                && !self.skipped_settings.contains(key)
                && !LOCAL_SETTINGS.iter().any(|prefix| key.starts_with(prefix))
        };
        let value = |key: &str, value: &str| match WHILE_COPYING.iter().find(|(name, _)| *name == key) {
            _ if phase == Phase::Finished => value.to_owned(),
            Some((_, lenient)) => (*lenient).to_owned(),
            None if key == "max.message.bytes" => {
                value.parse().unwrap_or(BATCH_LIMIT).max(BATCH_LIMIT).to_string()
            }
            None => value.to_owned(),
        };
        let copied = source.iter().filter(|(key, setting)| is_copied(key, setting.is_own));
        copied.map(|(key, setting)| (key.clone(), value(key, &setting.value))).collect()
    }
}

pub(super) fn unusable_copy(name: &str, problem: &str) -> Failure {
    Failure::new(format!("the destination's topic {name:?} {problem}")).remedy(
        "Delete it there, and the next run copies it from the beginning. Or leave it out with --topics.",
    )
}

fn explain(Refusal { failure, .. }: Refusal) -> Failure {
    let is_of_setting =
        matches!(failure.code(), Some(ErrorCode::INVALID_CONFIG | ErrorCode::POLICY_VIOLATION));
    let failure = failure.within("the destination");
    if is_of_setting { failure.remedy("To leave out a setting, add --skip-config NAME.") } else { failure }
}

fn is_in_journal(journal: &Journal, copy: &Topic) -> bool {
    journal.topics().get(&copy.name).is_some_and(|known| known.destination_id == copy.id.to_string())
}

fn names(topics: &[Topic]) -> Vec<&str> {
    topics.iter().map(|topic| topic.name.as_str()).collect()
}

pub(super) async fn offsets(
    client: &Client,
    topics: impl Iterator<Item = &Topic>,
    start: Start,
    isolation: Isolation,
) -> Result<Offsets, Failure> {
    let partitions = Vec::from_iter(topics.flat_map(Topic::all_partitions));
    let mut offsets = Offsets::new();
    for (at, offset) in all_ok(client.offsets(&partitions, start, isolation).await)? {
        offsets.entry(at.topic.to_string()).or_default().insert(at.partition, offset);
    }
    Ok(offsets)
}
