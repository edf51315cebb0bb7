//! The catalog's judgements: what may be created, changed and deleted.

use super::{
    AlterConfigs, AlterConfigsReply, BrokerConfigs, Catalog, CatalogCommand, ConfigChange, ConfigOp,
    ConfigTarget, CreatePartitions, CreatePartitionsReply, CreateTopics, CreateTopicsReply, DeleteTopics,
    DeleteTopicsReply, NewTopic, OFFSETS_TOPIC, Replication, TopicError, TopicRef, TopicResult,
    UndeleteTopic, UndeleteTopicReply, is_internal, metric_name, named_config_bytes, pairs, partitions_bytes,
    split_topic_pairs, topic_bytes, topic_pairs,
};
use crate::config::{self, ConfigError, TopicSettings};
use crate::effect::Effects;
use crate::memory::{Growth, NoMemory, config_bytes};
use ottla_types::Millis;
use ottla_types::record::{
    CatalogRecord, ClientMetricsConfigured, GroupConfigured, LogRecord, PartitionsAdded, TopicConfigured,
    TopicCreated, TopicDeleted, TopicHidden, TopicUndeleted,
};
use std::collections::{BTreeMap, BTreeSet};

/// Kafka's bound on the length of a topic name.
const MAX_NAME: usize = 249;
/// A higher partition count for one topic is assumed to be a mistake.
const MAX_PARTITIONS: i32 = 100_000;

/// Counts the partitions that one request creates, so that its step stays short.
#[derive(Default)]
struct NewPartitions(i32);

impl NewPartitions {
    /// Admits `count` more partitions that take `bytes` of memory.
    fn admit(&mut self, count: i32, bytes: usize, out: &mut Effects) -> Result<(), TopicError> {
        if count > MAX_PARTITIONS - self.0 {
            return Err(TopicError::TooManyPartitions(MAX_PARTITIONS));
        }
        take_room(Growth::New, bytes, out)?;
        self.0 += count;
        Ok(())
    }
}

impl Catalog {
    /// Validates a command and replies to it. `hidden_at` is the current wall time if deleted topics are kept.
    pub(crate) fn step(
        &mut self,
        now: Millis,
        hidden_at: Option<Millis>,
        command: CatalogCommand,
        out: &mut Effects,
    ) {
        match command {
            CatalogCommand::CreateTopics(command, ticket) => {
                let reply = self.create_topics(now, &command, out);
                out.reply(ticket, reply);
            }
            CatalogCommand::CreateOffsetsTopic(command, ticket) => {
                if !self.by_name.contains_key(OFFSETS_TOPIC) {
                    let configs = vec![("cleanup.policy".to_owned(), "compact".to_owned())];
                    let name = OFFSETS_TOPIC.to_owned();
                    let partitions = self.settings.offsets_partitions;
                    out.append(TopicCreated { id: command.0, name, partitions, configs, at: now });
                }
                out.reply(ticket, ());
            }
            CatalogCommand::DeleteTopics(command, ticket) => {
                let reply = self.delete_topics(now, hidden_at, &command, out);
                out.reply(ticket, reply);
            }
            CatalogCommand::UndeleteTopic(command, ticket) => {
                let reply = self.undelete_topic(command, out);
                out.reply(ticket, reply);
            }
            CatalogCommand::CreatePartitions(command, ticket) => {
                let reply = self.create_partitions(&command, out);
                out.reply(ticket, reply);
            }
            CatalogCommand::AlterConfigs(command, ticket) => {
                let reply = self.alter_configs(&command, out);
                out.reply(ticket, reply);
            }
        }
    }

    fn create_topics(&self, now: Millis, ask: &CreateTopics, out: &mut Effects) -> CreateTopicsReply {
        let twice = names_given_twice(ask.topics.iter().map(|topic| topic.name.as_str()));
        let mut results = Vec::with_capacity(ask.topics.len());
        // The metric names of the topics accepted so far in this request.
        let mut metric_names = BTreeMap::new();
        let mut partitions = NewPartitions::default();
        for topic in &ask.topics {
            if twice.contains(&topic.name) {
                results.push(Err(TopicError::BadRequest(format!("topic '{}' is named twice", topic.name))));
                continue;
            }
            let metric_name = metric_name(&topic.name);
            let other = metric_name.as_ref().and_then(|name| metric_names.get(name).copied());
            let judged = match other.or_else(|| self.colliding(&topic.name)) {
                Some(other) if other != topic.name => Err(collision(&topic.name, other)),
                _ => self.judge_new(now, topic),
            };
            let judged = judged.and_then(|created| {
                let (configs, ..) = split_topic_pairs(&created.configs);
                let bytes = topic_bytes(&created.name, created.partitions, &configs);
                partitions.admit(created.partitions, bytes, out).map(|()| created)
            });
            if let (Ok(_), Some(metric_name)) = (&judged, metric_name) {
                metric_names.insert(metric_name, topic.name.as_str());
            }
            if let (Ok(created), false) = (&judged, ask.validate_only) {
                out.append(created.clone());
            }
            results.push(judged.map(|created| TopicResult {
                name: created.name,
                id: created.id,
                partitions: created.partitions,
                replicas: self.replication_factor(topic),
            }));
        }
        results
    }

    fn judge_new(&self, now: Millis, topic: &NewTopic) -> Result<TopicCreated, TopicError> {
        check_name(&topic.name)?;
        if is_internal(&topic.name) || self.by_name.contains_key(&topic.name) {
            return Err(TopicError::Exists(topic.name.clone()));
        }
        let partitions = self.judge_partitions(topic)?;
        let configs = judge_configs(&self.settings, &topic.configs)?;
        TopicSettings::resolve(&self.settings, &configs).check()?;
        Ok(TopicCreated {
            id: topic.id,
            name: topic.name.clone(),
            partitions,
            configs: topic_pairs(&configs, &Replication::new(self.replication_factor(topic))),
            at: now,
        })
    }

    fn replication_factor(&self, topic: &NewTopic) -> i16 {
        match topic.replication_factor {
            _ if !topic.assignments.is_empty() => 1,
            -1 => self.settings.default_replication_factor,
            given => given,
        }
    }

    fn judge_partitions(&self, topic: &NewTopic) -> Result<i32, TopicError> {
        if !topic.assignments.is_empty() {
            return self.judge_assignments(topic);
        }
        let replicas = self.replication_factor(topic);
        if replicas < 1 || (replicas > 1 && !self.settings.clamp_replication_factor) {
            return Err(TopicError::BadReplicationFactor(replicas));
        }
        match topic.partitions {
            -1 => Ok(self.settings.num_partitions),
            n if (1..=MAX_PARTITIONS).contains(&n) => Ok(n),
            n => Err(TopicError::BadPartitions(format!(
                "number of partitions is {n}; it must be between 1 and {MAX_PARTITIONS}"
            ))),
        }
    }

    fn judge_assignments(&self, topic: &NewTopic) -> Result<i32, TopicError> {
        if topic.partitions != -1 || topic.replication_factor != -1 {
            let why =
                "specify either a manual assignment or the partition count and replication factor, not both";
            return Err(TopicError::BadRequest(why.to_owned()));
        }
        let node = self.settings.node_id;
        let mut sorted: Vec<_> = topic.assignments.iter().collect();
        sorted.sort_by_key(|(partition, _)| *partition);
        for (expected, (partition, brokers)) in (0..).zip(sorted) {
            if *partition != expected {
                let why = format!("partitions must be numbered from 0 without gaps; {expected} is missing");
                return Err(TopicError::BadAssignment(why));
            }
            if brokers.as_slice() != [node] {
                let why =
                    format!("partition {partition} must be assigned to live brokers, with no duplicates");
                return Err(TopicError::BadAssignment(why));
            }
        }
        i32::try_from(topic.assignments.len())
            .map_err(|_| TopicError::BadPartitions("too many partitions".to_owned()))
    }

    fn delete_topics(
        &self,
        now: Millis,
        hidden_at: Option<Millis>,
        ask: &DeleteTopics,
        out: &mut Effects,
    ) -> DeleteTopicsReply {
        let mut gone = BTreeSet::new();
        let mut results = Vec::with_capacity(ask.topics.len());
        for topic in &ask.topics {
            let judged = self.judge_deletion(topic);
            if let Ok(result) = &judged
                && gone.insert(result.id)
            {
                // An internal topic is only a copy that the broker can write again, so there is no need to keep it.
                match hidden_at.filter(|_| !is_internal(&result.name)) {
                    Some(at) => out.append(TopicHidden { id: result.id, at }),
                    None => out.append(TopicDeleted { id: result.id, at: now }),
                }
            }
            results.push(judged);
        }
        results
    }

    fn undelete_topic(&self, command: UndeleteTopic, out: &mut Effects) -> UndeleteTopicReply {
        let UndeleteTopic { id, old_name, name } = command;
        let repeated = self.topic(id).filter(|topic| topic.name == name);
        let hidden = self.hidden_topic(id).map(|hidden| &hidden.topic).filter(|topic| topic.name == old_name);
        let topic = repeated.or(hidden).ok_or(TopicError::UnknownId(id))?;
        if repeated.is_none() {
            check_name(&name)?;
            if is_internal(&name) || self.by_name.contains_key(&name) {
                return Err(TopicError::Exists(name));
            }
            if let Some(other) = self.colliding(&name) {
                return Err(collision(&name, other));
            }
            out.append(TopicUndeleted { id, name: name.clone() });
        }
        Ok(TopicResult { name, id, partitions: topic.partitions, replicas: topic.replicas })
    }

    fn judge_deletion(&self, topic: &TopicRef) -> Result<TopicResult, TopicError> {
        if !self.settings.delete_topic_enable {
            return Err(TopicError::DeletionDisabled);
        }
        let found = match topic {
            TopicRef::Name(name) => {
                self.topic_named(name).ok_or_else(|| TopicError::UnknownName(name.clone()))?
            }
            TopicRef::Id(id) => self.topic(*id).ok_or(TopicError::UnknownId(*id))?,
        };
        Ok(TopicResult {
            name: found.name.clone(),
            id: found.id,
            partitions: found.partitions,
            replicas: found.replicas,
        })
    }

    fn create_partitions(&self, ask: &CreatePartitions, out: &mut Effects) -> CreatePartitionsReply {
        let twice = names_given_twice(ask.topics.iter().map(|(name, _)| name.as_str()));
        let mut results = Vec::with_capacity(ask.topics.len());
        let mut partitions = NewPartitions::default();
        for (name, count) in &ask.topics {
            let judged = if twice.contains(name) {
                Err(TopicError::BadRequest(format!("topic '{name}' is named twice")))
            } else {
                self.judge_growth(name, *count).and_then(|result| {
                    let added = count - self.topic(result.id).map_or(0, |topic| topic.partitions);
                    partitions.admit(added, partitions_bytes(added), out).map(|()| result)
                })
            };
            if let (Ok(result), false) = (&judged, ask.validate_only) {
                let added = PartitionsAdded { id: result.id, partitions: *count };
                out.append(added);
            }
            results.push(judged);
        }
        results
    }

    fn judge_growth(&self, name: &str, count: i32) -> Result<TopicResult, TopicError> {
        let topic = self.topic_named(name).ok_or_else(|| TopicError::UnknownName(name.to_owned()))?;
        if count <= topic.partitions || count > MAX_PARTITIONS {
            let have = topic.partitions;
            return Err(TopicError::BadPartitions(format!(
                "topic '{name}' has {have} partitions; the new count must be higher than that and at most \
                 {MAX_PARTITIONS}, not {count}"
            )));
        }
        Ok(TopicResult { name: name.to_owned(), id: topic.id, partitions: count, replicas: topic.replicas })
    }

    fn alter_configs(&self, ask: &AlterConfigs, out: &mut Effects) -> AlterConfigsReply {
        let mut results = Vec::with_capacity(ask.changes.len());
        for change in &ask.changes {
            let judged = self.judge_change(change, out);
            let result = match judged {
                Ok(record) => {
                    if !ask.validate_only {
                        out.append(record);
                    }
                    Ok(())
                }
                Err(error) => Err(error),
            };
            results.push(result);
        }
        results
    }

    fn judge_change(&self, change: &ConfigChange, out: &mut Effects) -> Result<LogRecord, TopicError> {
        let mut admit = |growth, old: usize, new: usize| take_room(growth, new.saturating_sub(old), out);
        match &change.target {
            ConfigTarget::Topic(name) => {
                let topic = self.topic_named(name).ok_or_else(|| TopicError::UnknownName(name.clone()))?;
                let configs = changed(&topic.configs, change, |name, value| {
                    config::check_topic_config(&self.settings, name, value)
                })?;
                TopicSettings::resolve(&self.settings, &configs).check()?;
                admit(Growth::Existing, config_bytes(&topic.configs), config_bytes(&configs))?;
                Ok(LogRecord::Catalog(CatalogRecord::TopicConfigured(TopicConfigured {
                    id: topic.id,
                    configs: topic_pairs(&configs, &topic.replication()),
                })))
            }
            ConfigTarget::Replicas { topic: name, factor, assignments } => {
                let topic = self.topic_named(name).ok_or_else(|| TopicError::UnknownName(name.clone()))?;
                let known = assignments.iter().filter(|(partition, _)| topic.has(*partition));
                let assignments = topic.assignments.with(known.cloned());
                admit(Growth::Existing, topic.assignments.bytes(), assignments.bytes())?;
                let replicas = factor.unwrap_or(topic.replicas);
                let configs = topic_pairs(
                    &topic.configs,
                    &Replication { replicas, assignments, ..topic.replication() },
                );
                Ok(LogRecord::Catalog(CatalogRecord::TopicConfigured(TopicConfigured {
                    id: topic.id,
                    configs,
                })))
            }
            ConfigTarget::ClusterDefault | ConfigTarget::Broker(_) => {
                let after = self.broker_configs_after(change)?;
                admit(Growth::Existing, self.broker_configs.bytes(), after.bytes())?;
                Ok(after.to_record().into())
            }
            ConfigTarget::Group(group_id) => {
                let settings = &self.settings.groups;
                let current = self.group_configs.get(group_id).cloned().unwrap_or_default();
                let configs = changed(&current, change, |name, value| settings.check_key(name, value))?;
                settings.of_group(Some(&configs)).check()?;
                let bytes = |configs| named_config_bytes(group_id, Some(configs));
                admit(Growth::New, bytes(&current), bytes(&configs))?;
                Ok(GroupConfigured { group_id: group_id.clone(), configs: pairs(&configs) }.into())
            }
            ConfigTarget::ClientMetrics(name) => {
                let current = self.client_metrics.get(name).cloned().unwrap_or_default();
                let configs = changed(&current, change, config::check_client_metrics_config)?;
                let bytes = |configs| named_config_bytes(name, Some(configs));
                admit(Growth::New, bytes(&current), bytes(&configs))?;
                Ok(ClientMetricsConfigured { name: name.clone(), configs: pairs(&configs) }.into())
            }
        }
    }

    /// The dynamic configuration that the broker would have after a change.
    ///
    /// # Errors
    /// A key or value is not legal, or the result contradicts itself.
    pub fn broker_configs_after(&self, change: &ConfigChange) -> Result<BrokerConfigs, TopicError> {
        let layers = &self.broker_configs;
        let after = match change.target {
            ConfigTarget::Broker(id) => {
                let own = changed(&layers.of_broker(id), change, config::check_dynamic_broker_config)?;
                layers.with_broker(id, own)
            }
            _ => {
                let default =
                    changed(layers.cluster_default(), change, config::check_cluster_default_config)?;
                layers.with_cluster_default(default)
            }
        };
        self.given.overlaid(after.cluster_default()).check()?;
        self.given.overlaid(&after.in_force()).check()?;
        Ok(after)
    }
}

fn changed(
    current: &BTreeMap<String, String>,
    change: &ConfigChange,
    check: impl Fn(&str, &str) -> Result<(), ConfigError>,
) -> Result<BTreeMap<String, String>, TopicError> {
    let mut configs = if change.replace { BTreeMap::new() } else { current.clone() };
    for (name, op) in &change.ops {
        let value = match op {
            ConfigOp::Set(value) => Some(value.clone()),
            ConfigOp::Delete => None,
            ConfigOp::Append(items) => Some(config::list_append(name, configs.get(name), items)?),
            ConfigOp::Subtract(items) => Some(config::list_subtract(name, configs.get(name), items)?),
        };
        match value {
            Some(value) => {
                check(name, &value)?;
                configs.insert(name.clone(), value);
            }
            // As in Kafka, deleting a key that is not set is not an error.
            None => {
                configs.remove(name);
            }
        }
    }
    Ok(configs)
}

fn judge_configs(
    broker: &config::Settings,
    given: &BTreeMap<String, Option<String>>,
) -> Result<BTreeMap<String, String>, TopicError> {
    let mut configs = BTreeMap::new();
    for (name, value) in given {
        let Some(value) = value else {
            return Err(TopicError::BadConfig(ConfigError::NullValue(name.clone())));
        };
        config::check_topic_config(broker, name, value)?;
        configs.insert(name.clone(), value.clone());
    }
    Ok(configs)
}

fn take_room(growth: Growth, bytes: usize, out: &mut Effects) -> Result<(), TopicError> {
    out.room.take(growth, bytes).map_err(|NoMemory| TopicError::NoMemory(out.room.cause()))
}

impl From<ConfigError> for TopicError {
    fn from(error: ConfigError) -> TopicError {
        TopicError::BadConfig(error)
    }
}

/// Kafka does not allow both topics to exist, because their metric names would be identical.
fn collision(name: &str, other: &str) -> TopicError {
    TopicError::BadName(format!(
        "topic '{name}' collides with topic '{other}': the names differ only in '.' and '_'"
    ))
}

fn names_given_twice<'a>(names: impl Iterator<Item = &'a str>) -> BTreeSet<String> {
    let mut seen = BTreeSet::new();
    names.filter(|name| !seen.insert(*name)).map(str::to_owned).collect()
}

/// Checks that a topic may have this name.
///
/// # Errors
/// It is empty, too long, a path of dots, or has other characters than letters, digits, '.', '_' and '-'.
pub fn check_name(name: &str) -> Result<(), TopicError> {
    let why = if name.is_empty() {
        "a topic name must not be empty".to_owned()
    } else if name == "." || name == ".." {
        format!("a topic cannot be named '{name}'")
    } else if name.len() > MAX_NAME {
        format!("a topic name can have at most {MAX_NAME} characters, but this one has {}", name.len())
    } else if let Some(bad) = name.chars().find(|c| !c.is_ascii_alphanumeric() && !"._-".contains(*c)) {
        format!("topic name '{name}' contains {bad:?}; only letters, digits, '.', '_' and '-' are allowed")
    } else {
        return Ok(());
    };
    Err(TopicError::BadName(why))
}
