//! Notes who destroys what. The notes are derived from the records of a command before those are applied, so they have
//! the old values, and a refused command has none.

use super::Shard;
use crate::author::Author;
use crate::catalog::BrokerConfigs;
use crate::config::TOPIC_KEYS;
use crate::effect::Effects;
use crate::offsets::OffsetLookup;
use ottla_types::record::{
    AclRecord, CatalogRecord, ChangeNoted, DelegationTokenRecord, GroupRecord, LogRecord, OffsetRecord,
    PartitionRecord, QuotaRecord, RegistryRecord, TransactionRecord, UserRecord,
};
use ottla_types::{Millis, Offset, TopicId, TopicPartition};
use std::collections::{BTreeMap, BTreeSet};
use std::fmt::Display;

/// Bytes that a note keeps of a name, or of one item of its detail.
const MAX_TEXT_BYTES: usize = 512;
/// Further items of a detail are only counted.
const MAX_ITEMS: usize = 16;

type Configs = BTreeMap<String, String>;

impl Shard {
    /// Puts the notes for the effects from number `first` on before them.
    pub(super) fn note_changes(&self, now: Millis, author: &Author, first: usize, out: &mut Effects) {
        if self.undelete_window().is_none() {
            return;
        }
        let mut changes = Changes { shard: self, details: BTreeMap::new() };
        out.records_from(first).for_each(|record| changes.read(record));
        let notes = changes.details.into_iter().map(|((action, subject), detail)| ChangeNoted {
            at: self.wall(now),
            principal: shortened(&author.principal),
            host: author.host.clone(),
            action: action.to_owned(),
            subject,
            detail: detail.into_text(),
        });
        out.insert_records(first, notes.map(LogRecord::ChangeNoted));
    }
}

#[derive(Default)]
struct Detail {
    items: Vec<String>,
    omitted: usize,
}

impl Detail {
    fn into_text(mut self) -> String {
        self.items.retain(|item| !item.is_empty());
        self.items.extend((self.omitted > 0).then(|| format!("and {} more", self.omitted)));
        self.items.join(", ")
    }
}

/// The destructive changes of one command, by action and subject.
struct Changes<'a> {
    shard: &'a Shard,
    details: BTreeMap<(&'static str, String), Detail>,
}

impl<'a> Changes<'a> {
    fn add(&mut self, action: &'static str, subject: &str, item: impl Display) {
        let detail = self.details.entry((action, shortened(subject))).or_default();
        if detail.items.len() < MAX_ITEMS {
            detail.items.push(shortened(&item.to_string()));
        } else {
            detail.omitted += 1;
        }
    }

    fn name(&self, topic: TopicId) -> &'a str {
        self.shard.catalog.stored_topic(topic).map_or("", |topic| &topic.name)
    }

    fn read(&mut self, record: &LogRecord) {
        match record {
            LogRecord::Catalog(record) => self.read_catalog(record),
            LogRecord::Groups(record) => self.read_group(record),
            LogRecord::Offsets(record) => self.read_offsets(record),
            LogRecord::Registry(record) => self.read_registry(record),
            LogRecord::Partitions(PartitionRecord::LogStartMoved(moved)) => {
                let TopicPartition { topic, partition } = moved.partition;
                self.add(
                    "records deleted",
                    self.name(topic),
                    format_args!("partition {partition} before {}", moved.log_start.0),
                );
            }
            LogRecord::Partitions(PartitionRecord::MarkerAppended(appended)) => {
                let TopicPartition { topic, partition } = appended.partition;
                let action =
                    if appended.marker.commit { "commit marker written" } else { "abort marker written" };
                let producer = appended.marker.producer_id.0;
                self.add(
                    action,
                    self.name(topic),
                    format_args!("producer {producer} in partition {partition}"),
                );
            }
            LogRecord::Transactions(TransactionRecord::TransactionEnded(ended)) if !ended.marker.commit => {
                self.add("transaction aborted", &ended.state.transactional_id, "");
            }
            _ => self.read_access(record),
        }
    }

    fn read_catalog(&mut self, record: &CatalogRecord) {
        let catalog = &self.shard.catalog;
        match record {
            CatalogRecord::TopicDeleted(deleted) => self.add("topic deleted", self.name(deleted.id), ""),
            CatalogRecord::TopicHidden(hidden) => self.add("topic deleted", self.name(hidden.id), ""),
            CatalogRecord::TopicUndeleted(undeleted) => {
                self.add("topic undeleted", self.name(undeleted.id), format_args!("as {}", undeleted.name));
            }
            CatalogRecord::PartitionsAdded(added) => {
                self.add(
                    "partition count raised",
                    self.name(added.id),
                    format_args!("to {}", added.partitions),
                );
            }
            CatalogRecord::TopicConfigured(new) => {
                let old = catalog.topic(new.id).map(|topic| &topic.configs);
                self.add_configs("topic configuration changed", self.name(new.id), old, &new.configs);
            }
            CatalogRecord::GroupConfigured(new) => {
                let old = catalog.group_configs().get(&new.group_id);
                self.add_configs("group configuration changed", &new.group_id, old, &new.configs);
            }
            CatalogRecord::ClientMetricsConfigured(new) => {
                let old = catalog.client_metrics().get(&new.name);
                self.add_configs("client metrics configuration changed", &new.name, old, &new.configs);
            }
            CatalogRecord::BrokerConfigured(new) => {
                let old = catalog.broker_configs().in_force();
                for (key, change) in differences(&old, &BrokerConfigs::from_record(new).in_force()) {
                    // Values other than the defaults of topics may be secrets.
                    let is_public = TOPIC_KEYS.iter().any(|known| known.broker_key == Some(key));
                    self.add("broker configuration changed", key, if is_public { &change } else { "" });
                }
            }
            _ => {}
        }
    }

    fn add_configs(
        &mut self,
        action: &'static str,
        subject: &str,
        old: Option<&Configs>,
        new: &[(String, String)],
    ) {
        // Such a pair is no configuration: it holds the replication factor.
        let new = new.iter().filter(|(key, _)| !key.starts_with('~')).cloned().collect();
        for (key, change) in differences(old.unwrap_or(&Configs::new()), &new) {
            self.add(action, subject, format_args!("{key} {change}"));
        }
    }

    fn read_group(&mut self, record: &GroupRecord) {
        let group_id = record.group_id();
        match record {
            GroupRecord::Deleted(_) => self.add("group deleted", group_id, ""),
            GroupRecord::ShareUpdated(updated) => {
                let group = self.shard.groups.share(group_id);
                for (at, start) in &updated.initialized {
                    let old = group.and_then(|group| Some(group.partitions().get(*at)?.start()));
                    self.add_reset(group_id, *at, old, *start);
                }
                for topic in &updated.deleted {
                    self.add("offsets deleted", group_id, self.name(*topic));
                }
            }
            _ => {}
        }
    }

    fn read_offsets(&mut self, record: &OffsetRecord) {
        match record {
            OffsetRecord::OffsetsCommitted(committed) => {
                for (at, new) in &committed.offsets {
                    let old = match self.shard.offsets.fetch(&committed.group_id, *at, false) {
                        OffsetLookup::Offset(old) => Some(old.offset),
                        OffsetLookup::None | OffsetLookup::Unstable => None,
                    };
                    if old != Some(new.offset) {
                        self.add_reset(&committed.group_id, *at, old, new.offset);
                    }
                }
            }
            OffsetRecord::OffsetsDeleted(deleted) => {
                for TopicPartition { topic, partition } in &deleted.partitions {
                    let topic = self.name(*topic);
                    self.add("offsets deleted", &deleted.group_id, format_args!("{topic}-{partition}"));
                }
            }
            _ => {}
        }
    }

    fn add_reset(&mut self, group_id: &str, at: TopicPartition, old: Option<Offset>, new: Offset) {
        let topic = self.name(at.topic);
        let from = old.map(|old| format!(" from {}", old.0)).unwrap_or_default();
        self.add("offsets reset", group_id, format_args!("{topic}-{}{from} to {}", at.partition, new.0));
    }

    fn read_access(&mut self, record: &LogRecord) {
        match record {
            LogRecord::Acls(AclRecord::AclsChanged(changed)) => {
                changed.removed.iter().for_each(|acl| self.add("ACL deleted", &acl.principal, acl));
            }
            LogRecord::Users(UserRecord::ScramChanged(changed)) => {
                for (user, mechanism) in &changed.removed {
                    self.add("password deleted", user, mechanism.name());
                }
                for new in &changed.stored {
                    if self.shard.users.credential(&new.user, new.mechanism).is_some() {
                        self.add("password replaced", &new.user, new.mechanism.name());
                    }
                }
            }
            LogRecord::Quotas(QuotaRecord::QuotasChanged(changed)) => {
                let names = changed.entity.iter();
                let names =
                    names.map(|(kind, name)| format!("{kind}={}", name.as_deref().unwrap_or("(default)")));
                let entity = names.collect::<Vec<_>>().join(" ");
                if changed.limits.is_empty() {
                    self.add("client quotas deleted", &entity, "");
                }
                for (key, bits) in &changed.limits {
                    self.add(
                        "client quotas changed",
                        &entity,
                        format_args!("{key}={}", f64::from_bits(*bits)),
                    );
                }
            }
            LogRecord::DelegationTokens(DelegationTokenRecord::Removed(removed)) => {
                removed.ids.iter().for_each(|id| self.add("delegation token expired", id, ""));
            }
            _ => {}
        }
    }

    fn read_registry(&mut self, record: &RegistryRecord) {
        match record {
            RegistryRecord::VersionsDeleted(deleted) if deleted.first == deleted.last => {
                self.add("schema deleted", &deleted.subject, format_args!("version {}", deleted.first));
            }
            RegistryRecord::VersionsDeleted(deleted) => {
                self.add("schema deleted", &deleted.subject, "all versions")
            }
            RegistryRecord::VersionsRemoved(removed) => {
                for number in &removed.versions {
                    self.add(
                        "schema deleted permanently",
                        &removed.subject,
                        format_args!("version {number}"),
                    );
                }
            }
            RegistryRecord::SubjectConfigured(new)
                if new.settings != self.shard.registry.settings(&new.scope) =>
            {
                self.add("schema settings changed", &new.scope, "");
            }
            RegistryRecord::ContractConfigured(new) => {
                self.add("schema settings changed", &new.scope, "contract")
            }
            _ => {}
        }
    }
}

/// Each key whose value differs, with `from OLD to NEW`.
fn differences<'a>(old: &'a Configs, new: &'a Configs) -> impl Iterator<Item = (&'a str, String)> {
    let keys: BTreeSet<&String> = old.keys().chain(new.keys()).collect();
    keys.into_iter().filter(|key| old.get(*key) != new.get(*key)).map(move |key| {
        let value = |configs: &'a Configs| configs.get(key).map_or("the default", String::as_str);
        (key.as_str(), format!("from {} to {}", value(old), value(new)))
    })
}

fn shortened(text: &str) -> String {
    let (kept, rest) = text.split_at(text.floor_char_boundary(MAX_TEXT_BYTES));
    [kept, if rest.is_empty() { "" } else { "..." }].concat()
}
