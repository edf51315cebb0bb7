//! Gives the copy the topics and partitions of the source, and their start offsets and leader epochs.

use super::Importer;
use super::source::{PartitionPair, SourceTopic};
use crate::failure::{Cause, ImportFailure};
use crate::target::Target;
use ottla_core::Shard;
use ottla_core::catalog::{CreatePartitions, CreateTopics, NewTopic, TopicError};
use ottla_types::record::{ImportUpdated, LogStartMoved, TopicDeleted};
use ottla_types::{Offset, TopicId, TopicPartition};
use ottla_wire::ErrorCode;
use ottla_wire::messages::MetadataRequest;
use ottla_wire::messages::metadata_request::MetadataRequestTopic;
use std::collections::BTreeMap;

/// Topics that one command creates. A command has a limit on its partitions.
const TOPICS_AT_ONCE: usize = 100;
/// How far the leader epoch of a copied topic lies above those of the source. Clients ignore Metadata with a lower
/// epoch than they have seen, and the source's epochs continue to rise after the import, while its brokers shut down.
const EPOCH_MARGIN: i32 = 1000;

/// Only an ACL for all topics covers this name.
const UNUSED_TOPIC: &str = "-._a-topic-that-does-not-exist";

/// A topic of the copy.
pub(super) struct CopyTopic {
    pub(super) id: TopicId,
    /// The next offset of each partition.
    ends: Vec<Offset>,
}

impl CopyTopic {
    pub(super) fn end(&self, partition: i32) -> Option<Offset> {
        self.ends.get(usize::try_from(partition).ok()?).copied()
    }
}

pub(super) fn of_copy(shard: &Shard) -> BTreeMap<String, CopyTopic> {
    let topics = shard.catalog().topics().map(|topic| {
        let end = |partition| {
            Some(shard.partitions().get(TopicPartition { topic: topic.id, partition })?.next_offset())
        };
        (topic.name.clone(), CopyTopic { id: topic.id, ends: (0..topic.partitions).map_while(end).collect() })
    });
    topics.collect()
}

/// Removes topics from the copy.
pub(super) async fn remove(
    target: &Target,
    names: &[String],
    state: &mut ImportUpdated,
) -> Result<(), ImportFailure> {
    let known = target.read(of_copy).await?;
    let at = target.wall().await?;
    let mut records = Vec::new();
    for name in names {
        let unknown = || Cause::UnknownTopic { name: name.clone(), known: known.keys().cloned().collect() };
        records.push(TopicDeleted { id: known.get(name).ok_or_else(unknown)?.id, at }.into());
    }
    state.late_topics.retain(|name| !names.contains(name));
    records.push(state.clone().into());
    target.append(records).await
}

impl Importer {
    /// Returns all partitions, as they are afterwards. A finished copy is not changed, and its partitions are limited
    /// to the offsets that the source has too.
    pub(super) async fn copy_topics(&mut self) -> Result<Vec<PartitionPair>, ImportFailure> {
        let topics = self.source.topics().await?;
        if self.is_finished() {
            let mut partitions = self.target.read(move |shard| pairs(shard, &topics)).await?;
            for PartitionPair { source, copy, .. } in &mut partitions {
                let end = copy.end.min(source.end);
                *copy = copy.start.max(source.start).min(end)..end;
            }
            return Ok(partitions);
        }
        let known = self.target.read(of_copy).await?;
        for name in known.keys() {
            if topics.binary_search_by(|source| source.topic.name.cmp(name)).is_err() {
                self.follow_deletion(name).await?;
            }
        }
        if let Some(pattern) = self.source.pattern() {
            if topics.is_empty() {
                return Err(ImportFailure::new(format!("no topic in the source matches {pattern:?}"))
                    .remedy(
                        "--topics is a regular expression that must match the whole name, such as 'orders|shop-.*'.",
                    ));
            }
            if self.state.topics.as_deref() != Some(pattern) {
                self.state.topics = Some(pattern.to_owned());
                self.target.append(vec![self.state.clone().into()]).await?;
            }
        }
        let mut missing = Vec::new();
        for source in &topics {
            match known.get(&source.topic.name) {
                Some(copy) => self.extend_topic(source, copy).await?,
                None => missing.push(source),
            }
        }
        for some in missing.chunks(TOPICS_AT_ONCE) {
            self.create_topics(some).await?;
        }
        let mut partitions = self.target.read(move |shard| pairs(shard, &topics)).await?;
        self.move_starts(&mut partitions).await?;
        self.raise_epochs(&partitions).await?;
        Ok(partitions)
    }

    /// Kafka silently leaves a topic out of the list unless the user may describe it. With a pattern, the user has not
    /// asked for all topics.
    pub(super) async fn note_hidden_topics(&mut self) -> Result<(), ImportFailure> {
        if self.source.pattern().is_some() {
            return Ok(());
        }
        let topics =
            Some(vec![MetadataRequestTopic { name: Some(UNUSED_TOPIC.into()), ..Default::default() }]);
        let request = MetadataRequest { topics, allow_auto_topic_creation: false, ..Default::default() };
        let described = self.source.call(request).await?.topics;
        if described.iter().any(|topic| ErrorCode(topic.error_code) == ErrorCode::TOPIC_AUTHORIZATION_FAILED)
        {
            let why = "the user may not describe all topics; --topics '.*' chooses the visible ones";
            self.report.miss("topics that may be hidden".to_owned(), why);
        }
        Ok(())
    }

    /// Metadata also leaves out a topic that the user may not see, so only a question by name proves a deletion.
    async fn follow_deletion(&mut self, name: &str) -> Result<(), ImportFailure> {
        if !self.source.is_chosen(name)? {
            return Err(ImportFailure::new(format!(
                "the copy has topic {name:?}, which --topics does not match"
            ))
            .remedy(format!("Widen the pattern, or remove the topic from the copy with --recopy {name}.")));
        }
        match self.source.client.topic(name, false).await {
            Err(error) if error.is(ErrorCode::UNKNOWN_TOPIC_OR_PARTITION) => {
                (self.output.say)(&format!(
                    "topic {name:?} was deleted in the source, so it is removed from the copy"
                ));
                remove(&self.target, &[name.to_owned()], &mut self.state).await
            }
            found => Ok(found.map(drop)?),
        }
    }

    async fn extend_topic(&self, source: &SourceTopic, copy: &CopyTopic) -> Result<(), ImportFailure> {
        let name = &source.topic.name;
        if !source.topic.id.is_zero() && source.topic.id.0 != copy.id.0 {
            return Err(ImportFailure::new(format!(
                "topic {name:?} has a different id than its copy: it was deleted and re-created"
            ))
            .remedy(format!("Run again with --recopy {name}.")));
        }
        let partitions = source.offsets.len() as i32;
        if source.offsets.len() > copy.ends.len() {
            let command = CreatePartitions { topics: vec![(name.clone(), partitions)], validate_only: false };
            self.target.submit(command).await?.pop().transpose().map_err(|error| refused(name, &error))?;
        }
        Ok(())
    }

    async fn create_topics(&mut self, sources: &[&SourceTopic]) -> Result<(), ImportFailure> {
        let names: Vec<_> = sources.iter().map(|source| source.topic.name.clone()).collect();
        let mut configs = self.topic_configs(&names).await?;
        let now = self.target.wall().await?;
        let mut topics = Vec::new();
        for SourceTopic { topic, offsets } in sources {
            // A topic without a configuration has just been created or deleted. The next pass finds out which.
            let Some(configs) = configs.remove(&topic.name) else { continue };
            let mut id = TopicId(topic.id.0);
            if topic.id.is_zero() {
                getrandom::fill(&mut id.0)
                    .map_err(|error| ImportFailure::new(format!("cannot get random bytes: {error}")))?;
            }
            let replicas = topic.partitions.values().map(|partition| partition.replicas.len()).min();
            self.created.insert(id, now);
            topics.push(NewTopic {
                name: topic.name.clone(),
                id,
                partitions: offsets.len() as i32,
                replication_factor: replicas.unwrap_or(1).max(1) as i16,
                assignments: Vec::new(),
                configs: configs.into_iter().map(|(key, value)| (key, Some(value))).collect(),
            });
        }
        let results =
            self.target.submit(CreateTopics { topics: topics.clone(), validate_only: false }).await?;
        topics
            .iter()
            .zip(results)
            .try_for_each(|(topic, result)| result.map(drop).map_err(|error| refused(&topic.name, &error)))
    }

    async fn raise_epochs(&self, partitions: &[PartitionPair]) -> Result<(), ImportFailure> {
        // A source before Kafka 2.1 reports no epochs.
        let mut highest = BTreeMap::<TopicId, i32>::new();
        for pair in partitions {
            let epoch = highest.entry(pair.at.topic).or_default();
            *epoch = pair.leader_epoch.max(*epoch);
        }
        let records = self.target.read(move |shard| {
            let record = |(id, epoch): (TopicId, i32)| {
                shard.catalog().topic(id)?.raised_epoch_record(epoch.saturating_add(EPOCH_MARGIN))
            };
            highest.into_iter().filter_map(record).collect()
        });
        self.target.append(records.await?).await
    }

    async fn move_starts(&self, partitions: &mut [PartitionPair]) -> Result<(), ImportFailure> {
        let mut records = Vec::new();
        for pair in partitions {
            if pair.source.end < pair.copy.end {
                let how =
                    format!("it ends at offset {}, but the copy ends at {}", pair.source.end, pair.copy.end);
                return Err(pair.diverged(&how));
            }
            if pair.source.start > pair.copy.start {
                records
                    .push(LogStartMoved { partition: pair.at, log_start: Offset(pair.source.start) }.into());
                pair.copy = pair.source.start..pair.copy.end.max(pair.source.start);
            }
        }
        self.target.append(records).await
    }
}

fn pairs(shard: &Shard, topics: &[SourceTopic]) -> Vec<PartitionPair> {
    let pair = |source: &SourceTopic, index: i32| {
        let topic = shard.catalog().topic_named(&source.topic.name)?;
        let at = TopicPartition { topic: topic.id, partition: index };
        let copy = shard.partitions().get(at)?;
        let partition = source.topic.partitions.get(&index)?;
        Some(PartitionPair {
            topic: source.topic.clone(),
            at,
            leader: partition.leader,
            leader_epoch: partition.leader_epoch,
            source: source.offsets.get(&index)?.clone(),
            copy: copy.log_start().0..copy.next_offset().0,
            tombstone_millis: topic.settings.compact.then_some(topic.settings.delete_retention.0),
        })
    };
    topics
        .iter()
        .flat_map(|source| source.offsets.keys().filter_map(move |index| pair(source, *index)))
        .collect()
}

fn refused(name: &str, error: &TopicError) -> ImportFailure {
    ImportFailure::new(format!("topic {name:?} cannot be copied: {error}"))
        .remedy("Change the limit with --set, or exclude the topic with --topics.")
}
