//! Compares a finished copy with its source in everything but records and groups. The source is imported once more,
//! into memory, so that both sides have the same form. Nothing tells which side has changed.

use super::Importer;
use crate::failure::ImportFailure;
use crate::target::Target;
use ottla_admin::quotas::entity_text;
use ottla_core::Shard;
use ottla_core::partitions::Isolation;
use ottla_node::Config;
use ottla_types::record::{LogRecord, RegistryRecord};
use ottla_types::{Millis, Offset, TopicPartition};
use std::collections::{BTreeMap, BTreeSet};
use std::mem;

/// Each item is a phrase for the user.
#[derive(Default)]
pub(super) struct Differences {
    /// What would make clients behave differently on the copy.
    pub(super) conflicts: Vec<String>,
    /// The topics and schemas that only the copy has. Its clients create them, and a retired source loses its own.
    pub(super) additions: Vec<String>,
}

/// Values by their descriptions.
type Items = BTreeMap<String, String>;

/// What a log defines.
struct Inventory {
    topics: BTreeMap<String, Items>,
    others: Items,
}

impl Importer {
    pub(super) async fn compare_definitions(
        &mut self,
        in_memory: &Config,
    ) -> Result<Differences, ImportFailure> {
        let source = self.import_into_memory(in_memory).await?.read(inventory).await?;
        let copy = self.target.read(inventory).await?;
        let mut conflicts = unequal(&source.others, &copy.others);
        for (name, items) in &source.topics {
            match copy.topics.get(name) {
                Some(of_copy) => conflicts.extend(unequal(items, of_copy)),
                None => conflicts.push(format!("topic {name:?}")),
            }
        }
        conflicts.extend(self.compare_topic_logs().await?);
        let own_topics = copy.topics.keys().filter(|name| !source.topics.contains_key(*name));
        let mut additions = Vec::from_iter(own_topics.map(|name| format!("topic {name:?}")));
        for record in self.schema_changes().await? {
            match record {
                LogRecord::Registry(RegistryRecord::VersionsRemoved(removed)) => {
                    additions.push(format!("schemas of subject {:?}", removed.subject));
                }
                LogRecord::Registry(RegistryRecord::VersionRegistered(added)) => {
                    conflicts.push(format!("the schemas of subject {:?}", added.subject));
                }
                _ => conflicts.push("the settings or ids of the schema registry".to_owned()),
            }
        }
        conflicts.dedup();
        additions.dedup();
        Ok(Differences { conflicts, additions })
    }

    /// The report learns what the source withholds, and which of its users the real copy lacks.
    async fn import_into_memory(&mut self, config: &Config) -> Result<Target, ImportFailure> {
        let memory = Target::open(config)?;
        let state = memory.begin(&self.source.cluster_id, self.state.topics.clone(), false).await?;
        let copy = mem::replace(&mut self.target, memory);
        let finished = mem::replace(&mut self.state, state);
        let report = mem::take(&mut self.report);
        let outcome = self.copy_catalog().await;
        let mut found = mem::replace(&mut self.report, report);
        self.state = finished;
        let memory = mem::replace(&mut self.target, copy);
        outcome?;
        self.report.left_out.append(&mut found.left_out);
        self.report.missing.append(&mut found.missing);
        self.note_users_without_password(found.users).await?;
        Ok(memory)
    }

    /// Finds the topics that the source has created anew, or from which it has deleted records.
    async fn compare_topic_logs(&self) -> Result<Vec<String>, ImportFailure> {
        let sources = self.source.topics().await?;
        let now = self.target.wall().await?;
        let compare = move |shard: &Shard| {
            let conflicts = sources.iter().filter_map(|source| {
                let name = &source.topic.name;
                let topic = shard.catalog().topic_named(name)?.id;
                if !source.topic.id.is_zero() && source.topic.id.0 != topic.0 {
                    return Some(format!("the id of topic {name:?}"));
                }
                let was_deleted = source.offsets.iter().any(|(&partition, offsets)| {
                    keeps_records_below(
                        shard,
                        TopicPartition { topic, partition },
                        Offset(offsets.start),
                        now,
                    )
                });
                was_deleted.then(|| format!("the deleted records of topic {name:?}"))
            });
            Vec::from_iter(conflicts)
        };
        self.target.read(compare).await
    }
}

/// Whether the first batch of a partition lies below `start`, although retention cannot have deleted it in the source.
fn keeps_records_below(shard: &Shard, at: TopicPartition, start: Offset, now: Millis) -> bool {
    let Some((topic, partition)) = shard.catalog().topic(at.topic).zip(shard.partitions().get(at)) else {
        return false;
    };
    let Some(first) = partition.sources_from(partition.log_start(), Isolation::Uncommitted).next() else {
        return false;
    };
    let settings = &topic.settings;
    let is_expired = settings.retention.is_some_and(|retention| now.since(first.max_timestamp()) > retention);
    let may_have_expired = settings.delete && (is_expired || settings.retention_bytes.is_some());
    partition.log_start() < start && !may_have_expired
}

fn inventory(shard: &Shard) -> Inventory {
    let catalog = shard.catalog();
    let topics = catalog.topics().map(|topic| {
        let owner = format!("topic {:?}", topic.name);
        let mut items = settings_of(&owner, &topic.configs);
        items.insert(format!("the partitions of {owner}"), topic.partitions.to_string());
        (topic.name.clone(), items)
    });
    let mut others = settings_of("the cluster", catalog.broker_configs().cluster_default());
    for (id, configs) in catalog.group_configs() {
        others.extend(settings_of(&format!("group {id:?}"), configs));
    }
    for (name, configs) in catalog.client_metrics() {
        others.extend(settings_of(&format!("metrics subscription {name:?}"), configs));
    }
    for (entity, limits) in shard.quotas().all() {
        others.extend(settings_of(&entity_text(entity), limits));
    }
    others.extend(shard.acls().all().map(|acl| (format!("the ACL {:?}", acl.to_string()), String::new())));
    Inventory { topics: topics.collect(), others }
}

fn settings_of(owner: &str, values: &BTreeMap<String, impl ToString>) -> Items {
    values.iter().map(|(key, value)| (format!("{key} of {owner}"), value.to_string())).collect()
}

fn unequal(one: &Items, other: &Items) -> Vec<String> {
    let all = BTreeSet::from_iter(one.keys().chain(other.keys()));
    all.into_iter().filter(|what| one.get(*what) != other.get(*what)).cloned().collect()
}
