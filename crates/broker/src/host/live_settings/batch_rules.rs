//! The requirements of each topic on a batch. A connection checks them before it submits the batch.

use ottla_core::Shard;
use ottla_core::catalog::TopicRef;
use ottla_core::config::{SchemaValidation, TopicCompression, TopicSettings, WritePath};
use ottla_sync::RwLock;
use ottla_types::record::CatalogRecord;
use ottla_types::{Millis, TimestampType, TopicId};
use ottla_wire::codec::{Compression, Level};
use std::collections::BTreeMap;

/// A topic's rules for the contents of a batch.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) struct BatchRule {
    /// The largest batch, in bytes.
    pub(crate) max_bytes: i64,
    /// The maximum decompressed size of a batch's records, in bytes.
    pub(crate) max_decompressed: usize,
    /// The codec that batches are stored with; none to keep that of the producer.
    pub(crate) compression: Option<(Compression, Level)>,
    /// Every record needs a key.
    pub(crate) needs_keys: bool,
    /// How far before and after the broker's clock a timestamp may be; none where the broker sets it.
    pub(crate) time_bounds: Option<(Millis, Millis)>,
    /// The schema validation to apply to records.
    pub(crate) validation: SchemaValidation,
    pub(crate) write_path: WritePath,
}

impl BatchRule {
    fn of(settings: &TopicSettings) -> BatchRule {
        let level = |level: Option<u32>| Level(level.and_then(|level| i32::try_from(level).ok()));
        BatchRule {
            max_bytes: settings.max_message_bytes,
            max_decompressed: usize::try_from(settings.max_decompressed_bytes).unwrap_or(0),
            compression: match settings.compression {
                TopicCompression::Producer => None,
                TopicCompression::Uncompressed => Some((Compression::None, Level::default())),
                TopicCompression::Gzip(of) => Some((Compression::Gzip, level(of))),
                TopicCompression::Snappy => Some((Compression::Snappy, Level::default())),
                TopicCompression::Lz4 => Some((Compression::Lz4, Level::default())),
                TopicCompression::Zstd(of) => Some((Compression::Zstd, Level(Some(of)))),
            },
            needs_keys: settings.compact,
            time_bounds: (settings.timestamp_type == TimestampType::CreateTime)
                .then_some((settings.timestamp_before_max, settings.timestamp_after_max)),
            validation: settings.validation,
            write_path: settings.write_path,
        }
    }
}

/// The rules of all topics.
#[derive(Debug)]
pub(super) struct BatchRules(RwLock<Rules>);

impl BatchRules {
    pub(super) fn new(shard: &Shard) -> BatchRules {
        BatchRules(RwLock::new(Rules::of(shard)))
    }

    /// Takes note of a record that was applied.
    pub(super) fn applied(&self, shard: &Shard, record: &CatalogRecord) {
        let rules = || self.0.write();
        match record {
            CatalogRecord::TopicCreated(created) => rules().put(shard, created.id),
            CatalogRecord::TopicConfigured(configured) => rules().put(shard, configured.id),
            CatalogRecord::TopicDeleted(deleted) => rules().remove(deleted.id),
            CatalogRecord::TopicHidden(hidden) => rules().remove(hidden.id),
            CatalogRecord::TopicUndeleted(undeleted) => rules().put(shard, undeleted.id),
            CatalogRecord::BrokerConfigured(_) => *rules() = Rules::of(shard),
            CatalogRecord::ClientMetricsConfigured(_)
            | CatalogRecord::ClusterCreated(_)
            | CatalogRecord::HiddenTopicRestored(_)
            | CatalogRecord::GroupConfigured(_)
            | CatalogRecord::PartitionsAdded(_) => {}
        }
    }

    pub(super) fn of_topic(&self, topic: &TopicRef) -> BatchRule {
        let rules = self.0.read();
        if rules.by_name.is_empty() {
            return rules.default;
        }
        let own = match topic {
            TopicRef::Name(name) => rules.by_name.get(name),
            TopicRef::Id(id) => rules.names.get(id).and_then(|name| rules.by_name.get(name)),
        };
        own.copied().unwrap_or(rules.default)
    }
}

/// The default rule, and the rules of the topics that override it.
#[derive(Debug)]
struct Rules {
    default: BatchRule,
    by_name: BTreeMap<String, BatchRule>,
    names: BTreeMap<TopicId, String>,
}

impl Rules {
    fn of(shard: &Shard) -> Rules {
        let default = TopicSettings::of_broker(shard.catalog().settings());
        let mut rules =
            Rules { default: BatchRule::of(&default), by_name: BTreeMap::new(), names: BTreeMap::new() };
        for topic in shard.catalog().topics() {
            rules.put(shard, topic.id);
        }
        rules
    }

    fn put(&mut self, shard: &Shard, id: TopicId) {
        self.remove(id);
        let Some(topic) = shard.catalog().topic(id) else { return };
        let rule = BatchRule::of(&topic.settings);
        if rule != self.default {
            self.names.insert(id, topic.name.clone());
            self.by_name.insert(topic.name.clone(), rule);
        }
    }

    fn remove(&mut self, id: TopicId) {
        if let Some(name) = self.names.remove(&id) {
            self.by_name.remove(&name);
        }
    }
}
