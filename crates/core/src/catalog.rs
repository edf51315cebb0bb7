//! Topics: their ids, partition counts and configurations, and the broker's own configuration.
//!
//! ```text
//!   TopicCreated ──▶ exists ───────── TopicDeleted ─────────▶ gone
//!                     │  ▲                                     ▲
//!         TopicHidden ▼  │ TopicUndeleted                      │
//!                    hidden ───────── TopicDeleted ────────────┘
//! ```
//!
//! No other topic gets the id of a topic. Its name is free once it is hidden or gone.

mod broker_configs;
mod command;
mod hidden;
mod judge;
mod protections;
mod replication;

pub use broker_configs::{ANY_BROKER, BrokerConfigs};
pub use command::{
    AlterConfigs, AlterConfigsReply, CatalogCommand, ConfigChange, ConfigOp, ConfigTarget,
    CreateOffsetsTopic, CreateOffsetsTopicReply, CreatePartitions, CreatePartitionsReply, CreateTopics,
    CreateTopicsReply, DeleteTopics, DeleteTopicsReply, NewTopic, TopicError, TopicRef, TopicResult,
    UndeleteTopic, UndeleteTopicReply,
};
pub use hidden::HiddenTopic;
pub use judge::check_name;
pub use replication::Assignments;

use crate::config::{GroupConfig, Protections, Settings, TOPIC_KEYS, TopicSettings};
use crate::memory::config_bytes;
use crate::reach::Reach;
use hidden::HiddenTopics;
use ottla_types::record::{
    BrokerConfigured, CatalogRecord, ClientMetricsConfigured, ClusterCreated, GroupConfigured,
    HiddenTopicRestored, LogRecord, PartitionsAdded, SnapshotUnit, TopicConfigured, TopicCreated,
    TopicDeleted,
};
use ottla_types::{Millis, TopicId, TopicPartition};
use replication::{Replication, split_topic_pairs, topic_pairs};
use std::collections::{BTreeMap, BTreeSet};
use std::ops::Bound;

/// A topic that exists.
#[derive(Clone, Debug, PartialEq)]
pub struct Topic {
    /// Its id.
    pub id: TopicId,
    /// Its name.
    pub name: String,
    /// Number of partitions.
    pub partitions: i32,
    /// The replication factor that a client has declared. It decides only how many nodes are listed as replicas.
    pub replicas: i16,
    /// The brokers that clients have chosen for its partitions.
    pub assignments: Assignments,
    /// The leader epoch that Metadata shows for all its partitions. Only an import raises it.
    pub leader_epoch: i32,
    /// Configuration given for this topic, by Kafka's names.
    pub configs: BTreeMap<String, String>,
    /// The effective configuration, with the broker's defaults.
    pub settings: TopicSettings,
    created: Millis,
}

impl Topic {
    /// True if the topic has a partition of this index.
    pub fn has(&self, partition: i32) -> bool {
        (0..self.partitions).contains(&partition)
    }

    /// The record that raises the leader epoch to this value; none if it is that high already.
    pub fn raised_epoch_record(&self, leader_epoch: i32) -> Option<LogRecord> {
        (leader_epoch > self.leader_epoch).then(|| {
            let configs = topic_pairs(&self.configs, &Replication { leader_epoch, ..self.replication() });
            TopicConfigured { id: self.id, configs }.into()
        })
    }

    fn replication(&self) -> Replication {
        let Topic { replicas, leader_epoch, .. } = *self;
        Replication { replicas, assignments: self.assignments.clone(), leader_epoch }
    }

    fn to_record(&self) -> TopicCreated {
        TopicCreated {
            id: self.id,
            name: self.name.clone(),
            partitions: self.partitions,
            configs: topic_pairs(&self.configs, &self.replication()),
            at: self.created,
        }
    }
}

/// The memory of a topic without its name, configuration and partitions, in bytes.
const TOPIC_BYTES: usize = 1536;
/// How often the name of a topic is in memory.
const NAME_COPIES: usize = 7;
/// The memory of a partition once it has been written to, without the entries of its batches, in bytes.
const PARTITION_BYTES: usize = 1024;

fn partitions_bytes(count: i32) -> usize {
    usize::try_from(count).unwrap_or(0) * PARTITION_BYTES
}

fn topic_bytes(name: &str, partitions: i32, configs: &BTreeMap<String, String>) -> usize {
    TOPIC_BYTES + NAME_COPIES * name.len() + partitions_bytes(partitions) + config_bytes(configs)
}

/// The memory of the configuration of a group or of a subscription, in bytes.
fn named_config_bytes(name: &str, configs: Option<&BTreeMap<String, String>>) -> usize {
    configs
        .filter(|configs| !configs.is_empty())
        .map_or(0, |configs| 2 * (name.len() + config_bytes(configs)))
}

/// The leader epoch of all batches, and of a topic that was not imported.
pub const LEADER_EPOCH: i32 = 0;

/// The configurations of resources of one type, by the name of the resource. None of them is empty.
pub type NamedConfigs = BTreeMap<String, BTreeMap<String, String>>;

/// All topics, and the settings they inherit.
#[derive(Debug)]
pub struct Catalog {
    given: Settings,
    settings: Settings,
    broker_configs: BrokerConfigs,
    /// See [`crate::Shard::assume_protections`]. Volatile.
    assumed_protections: Protections,
    client_metrics: NamedConfigs,
    group_configs: NamedConfigs,
    /// How often topics were created, deleted or extended since the start. Volatile.
    topic_changes: u64,
    topics: BTreeMap<TopicId, Topic>,
    hidden: HiddenTopics,
    by_name: BTreeMap<String, TopicId>,
    /// Topics whose names have a '.' or '_', by [`metric_name`] and name.
    by_metric_name: BTreeSet<(String, String)>,
    cluster_id: Option<String>,
    /// The estimated memory of topics, partitions and configurations.
    bytes: usize,
}

impl Catalog {
    pub(crate) fn new(settings: Settings) -> Catalog {
        Catalog {
            given: settings.clone(),
            settings,
            broker_configs: BrokerConfigs::default(),
            assumed_protections: Protections::new(),
            client_metrics: BTreeMap::new(),
            group_configs: BTreeMap::new(),
            topic_changes: 0,
            topics: BTreeMap::new(),
            hidden: HiddenTopics::default(),
            by_name: BTreeMap::new(),
            by_metric_name: BTreeSet::new(),
            cluster_id: None,
            bytes: 0,
        }
    }

    pub(crate) fn bytes(&self) -> usize {
        self.bytes
    }

    /// The broker's settings in force: given at start, then changed while running.
    pub fn settings(&self) -> &Settings {
        &self.settings
    }

    /// The broker's settings as given at start.
    pub fn given_settings(&self) -> &Settings {
        &self.given
    }

    /// Configuration of the broker that was set while running, by Kafka's names.
    pub fn broker_configs(&self) -> &BrokerConfigs {
        &self.broker_configs
    }

    /// The subscriptions to client metrics (KIP-714).
    pub fn client_metrics(&self) -> &NamedConfigs {
        &self.client_metrics
    }

    /// The configurations that were set for groups.
    pub fn group_configs(&self) -> &NamedConfigs {
        &self.group_configs
    }

    /// The settings in force for a group, which need not exist.
    pub fn group_config(&self, group_id: &str) -> GroupConfig<'_> {
        self.settings.groups.of_group(self.group_configs.get(group_id))
    }

    pub(crate) fn topic_changes(&self) -> u64 {
        self.topic_changes
    }

    /// All topics, by id.
    pub fn topics(&self) -> impl Iterator<Item = &Topic> {
        self.topics.values()
    }

    /// All topics, by name.
    pub fn topics_by_name(&self) -> impl Iterator<Item = &Topic> {
        self.by_name.values().filter_map(|id| self.topics.get(id))
    }

    /// The topics whose name is `first` or a later one, by name.
    pub fn topics_by_name_from(&self, first: &str) -> impl Iterator<Item = &Topic> {
        let ids = self.by_name.range::<str, _>((Bound::Included(first), Bound::Unbounded));
        ids.filter_map(|(_, id)| self.topics.get(id))
    }

    /// The topic of this id.
    pub fn topic(&self, id: TopicId) -> Option<&Topic> {
        self.topics.get(&id)
    }

    /// The topic of this name.
    pub fn topic_named(&self, name: &str) -> Option<&Topic> {
        self.by_name.get(name).and_then(|id| self.topics.get(id))
    }

    /// The topic of this name or id.
    pub fn topic_by(&self, topic: &TopicRef) -> Option<&Topic> {
        match topic {
            TopicRef::Name(name) => self.topic_named(name),
            TopicRef::Id(id) => self.topic(*id),
        }
    }

    /// The partition of this topic name and index, if it exists.
    pub fn partition_named(&self, name: &str, partition: i32) -> Option<TopicPartition> {
        let topic = self.topic_named(name)?;
        topic.has(partition).then_some(TopicPartition { topic: topic.id, partition })
    }

    /// Sorted partitions as topics with their indexes. Topics that do not exist are left out.
    pub fn by_topic(&self, sorted: &[TopicPartition]) -> impl Iterator<Item = (&Topic, Vec<i32>)> {
        let chunks = sorted.chunk_by(|a, b| a.topic == b.topic);
        chunks.filter_map(|chunk| {
            Some((self.topic(chunk[0].topic)?, chunk.iter().map(|at| at.partition).collect()))
        })
    }

    /// The cluster id, once the log has one.
    pub fn cluster_id(&self) -> Option<&str> {
        self.cluster_id.as_deref()
    }

    pub(crate) fn apply(&mut self, record: &CatalogRecord, reach: &Reach) {
        match record {
            CatalogRecord::ClusterCreated(created) => self.cluster_id = Some(created.cluster_id.clone()),
            CatalogRecord::TopicCreated(created) => {
                if reach.covers(|| SnapshotUnit::Topic(created.id)) {
                    self.apply_created(created);
                }
            }
            CatalogRecord::TopicDeleted(deleted) => self.apply_deleted(deleted),
            CatalogRecord::TopicHidden(hidden) => self.apply_hidden(hidden),
            CatalogRecord::TopicUndeleted(undeleted) => self.apply_undeleted(undeleted),
            CatalogRecord::HiddenTopicRestored(row) => self.restore_hidden(row),
            CatalogRecord::PartitionsAdded(added) => self.apply_partitions(added),
            CatalogRecord::TopicConfigured(configured) => self.apply_topic_configs(configured),
            CatalogRecord::BrokerConfigured(configured) => self.apply_broker_configs(configured),
            CatalogRecord::GroupConfigured(configured) => {
                replace_configs(
                    &mut self.group_configs,
                    &configured.group_id,
                    &configured.configs,
                    &mut self.bytes,
                );
            }
            CatalogRecord::ClientMetricsConfigured(configured) => {
                replace_configs(
                    &mut self.client_metrics,
                    &configured.name,
                    &configured.configs,
                    &mut self.bytes,
                );
            }
        }
    }

    /// A topic whose name is the same as this one but for '.' and '_'.
    fn colliding(&self, name: &str) -> Option<&str> {
        let metric_name = metric_name(name)?;
        let from = (metric_name.clone(), String::new());
        self.by_metric_name
            .range(from..)
            .next()
            .filter(|(of, _)| *of == metric_name)
            .map(|(_, other)| &other[..])
    }

    fn apply_created(&mut self, created: &TopicCreated) {
        let topic = self.new_topic(created);
        self.insert(topic);
    }

    /// Makes a topic, and counts its memory.
    fn new_topic(&mut self, created: &TopicCreated) -> Topic {
        let (configs, Replication { replicas, assignments, leader_epoch }) =
            split_topic_pairs(&created.configs);
        let settings = TopicSettings::resolve(&self.settings, &configs);
        self.bytes += topic_bytes(&created.name, created.partitions, &configs) + assignments.bytes();
        Topic {
            id: created.id,
            name: created.name.clone(),
            partitions: created.partitions,
            replicas,
            assignments,
            leader_epoch,
            configs,
            settings,
            created: created.at,
        }
    }

    fn insert(&mut self, topic: Topic) {
        self.topic_changes += 1;
        self.by_name.insert(topic.name.clone(), topic.id);
        if let Some(metric_name) = metric_name(&topic.name) {
            self.by_metric_name.insert((metric_name, topic.name.clone()));
        }
        self.topics.insert(topic.id, topic);
    }

    fn remove(&mut self, id: TopicId) -> Option<Topic> {
        self.topic_changes += 1;
        let topic = self.topics.remove(&id)?;
        self.by_name.remove(&topic.name);
        if let Some(metric_name) = metric_name(&topic.name) {
            self.by_metric_name.remove(&(metric_name, topic.name.clone()));
        }
        Some(topic)
    }

    fn apply_deleted(&mut self, deleted: &TopicDeleted) {
        if let Some(topic) = self.hidden.remove(deleted.id).or_else(|| self.remove(deleted.id)) {
            self.bytes -=
                topic_bytes(&topic.name, topic.partitions, &topic.configs) + topic.assignments.bytes();
        }
    }

    fn apply_partitions(&mut self, added: &PartitionsAdded) {
        self.topic_changes += 1;
        if let Some(topic) = self.topics.get_mut(&added.id) {
            self.bytes = self.bytes + partitions_bytes(added.partitions) - partitions_bytes(topic.partitions);
            topic.partitions = added.partitions;
        }
    }

    fn apply_topic_configs(&mut self, configured: &TopicConfigured) {
        if let Some(topic) = self.topics.get_mut(&configured.id) {
            self.bytes -= config_bytes(&topic.configs) + topic.assignments.bytes();
            let (configs, replication) = split_topic_pairs(&configured.configs);
            topic.configs = configs;
            topic.replicas = replication.replicas;
            topic.assignments = replication.assignments;
            topic.leader_epoch = replication.leader_epoch;
            self.bytes += config_bytes(&topic.configs) + topic.assignments.bytes();
            topic.settings = TopicSettings::resolve(&self.settings, &topic.configs);
        }
    }

    fn apply_broker_configs(&mut self, configured: &BrokerConfigured) {
        self.bytes -= self.broker_configs.bytes();
        self.broker_configs = BrokerConfigs::from_record(configured);
        self.bytes += self.broker_configs.bytes();
        self.resolve_settings();
    }

    fn resolve_settings(&mut self) {
        let mut overrides = self.held_protections();
        overrides.extend(self.broker_configs.in_force());
        let before = std::mem::replace(&mut self.settings, self.given.overlaid(&overrides));
        let inherited = |settings: &Settings| -> Vec<_> {
            TOPIC_KEYS.iter().filter_map(|key| settings.value(key.broker_key?)).collect()
        };
        if inherited(&before) == inherited(&self.settings) {
            return;
        }
        // Most topics have one of a few configurations.
        let mut resolved = BTreeMap::new();
        for Topic { configs, settings, .. } in self.topics.values_mut().chain(self.hidden.topics_mut()) {
            let configs = &*configs;
            settings.clone_from(
                resolved.entry(configs).or_insert_with(|| TopicSettings::resolve(&self.settings, configs)),
            );
        }
    }

    /// The topic that follows this one, or the first. It may be hidden.
    pub(crate) fn topic_after(&self, after: Option<TopicId>) -> Option<TopicId> {
        let from = after.map_or(Bound::Unbounded, Bound::Excluded);
        let visible = self.topics.range((from, Bound::Unbounded)).next().map(|(id, _)| *id);
        let hidden = self.hidden_topics(from).next().map(|hidden| hidden.topic.id);
        visible.into_iter().chain(hidden).min()
    }

    pub(crate) fn snapshot_broker(&self, rows: &mut Vec<LogRecord>) {
        let cluster_id = self.cluster_id.clone();
        rows.extend(cluster_id.map(|cluster_id| LogRecord::from(ClusterCreated { cluster_id })));
        if self.broker_configs != BrokerConfigs::default() {
            rows.push(self.broker_configs.to_record().into());
        }
        for (group_id, configs) in &self.group_configs {
            rows.push(GroupConfigured { group_id: group_id.clone(), configs: pairs(configs) }.into());
        }
        for (name, configs) in &self.client_metrics {
            rows.push(ClientMetricsConfigured { name: name.clone(), configs: pairs(configs) }.into());
        }
    }

    pub(crate) fn snapshot_topic(&self, id: TopicId, rows: &mut Vec<LogRecord>) {
        if let Some(topic) = self.topics.get(&id) {
            rows.push(topic.to_record().into());
        } else if let Some(HiddenTopic { topic, deleted }) = self.hidden_topic(id) {
            rows.push(HiddenTopicRestored { topic: topic.to_record(), deleted: *deleted }.into());
        }
    }
}

/// The topic with a copy of the committed offsets, for tools that read them there.
pub const OFFSETS_TOPIC: &str = "__consumer_offsets";
/// The name of the offsets topic, and of the topic of transactions' states: Kafka keeps them for itself.
const INTERNAL_TOPICS: [&str; 2] = [OFFSETS_TOPIC, "__transaction_state"];

/// Whether a topic of this name belongs to the broker: no client may create it or write to it.
pub fn is_internal(name: &str) -> bool {
    INTERNAL_TOPICS.contains(&name)
}

/// The name under which Kafka's metrics would show a topic, in which '.' becomes '_'; none if the name has neither.
fn metric_name(name: &str) -> Option<String> {
    name.contains(['.', '_']).then(|| name.replace('.', "_"))
}

fn replace_configs(all: &mut NamedConfigs, name: &str, configs: &[(String, String)], bytes: &mut usize) {
    *bytes -= named_config_bytes(name, all.get(name));
    if configs.is_empty() {
        all.remove(name);
    } else {
        all.insert(name.to_owned(), configs.iter().cloned().collect());
    }
    *bytes += named_config_bytes(name, all.get(name));
}

fn pairs(configs: &BTreeMap<String, String>) -> Vec<(String, String)> {
    configs.iter().map(|(name, value)| (name.clone(), value.clone())).collect()
}
