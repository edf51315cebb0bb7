//! Declared topics: their partitions and their settings.

mod settings;

use super::diff::{Action, Change, Diff, Kind};
use super::target::Target;
use super::yaml::{Declared, Place, Table, declare};
use crate::failure::Failure;
use crate::output::out::counted;
use crate::topic_requests::{self, LiveSettings, NewTopic, Refusal, SettingChanges};
use ottla_core::config::TOPIC_KEYS;
use ottla_wire::ErrorCode;
use ottla_wire::messages::MetadataResponse;
use serde::Deserialize;
use serde_json::{Value, json};
use serde_saphyr::Spanned;
use std::collections::BTreeMap;
use std::str::FromStr;

/// The endings of the topics that Kafka Streams creates for itself.
const STREAMS_ENDINGS: [&str; 4] =
    ["-changelog", "-repartition", "-subscription-registration-topic", "-subscription-response-topic"];

#[derive(Deserialize)]
#[serde(deny_unknown_fields)]
pub(super) struct TopicEntry {
    name: String,
    /// The numbers are read as text, because templates often quote them.
    partitions: Option<Spanned<String>>,
    replication_factor: Option<Spanned<String>>,
    config: Option<Table>,
}

pub(super) struct Topic {
    partitions: Option<i32>,
    replication_factor: Option<i16>,
    /// The values have no units.
    config: BTreeMap<String, Declared<String>>,
}

pub(super) type DeclaredTopics = BTreeMap<String, Declared<Topic>>;

impl TopicEntry {
    pub(super) fn declare(self, place: Place, all: &mut DeclaredTopics) -> Result<(), Failure> {
        let partitions = self.partitions.map(|text| count(&place, &text)).transpose()?;
        let replication_factor = self.replication_factor.map(|text| count(&place, &text)).transpose()?;
        let config = self.config.unwrap_or_default().0.into_iter().map(|(key, value)| {
            let setting = Declared {
                place: place.at(&key),
                value: ottla_admin::units::without_unit(&key.value, &value),
            };
            (key.value, setting)
        });
        let value = Topic { partitions, replication_factor, config: config.collect() };
        let what = format!("topic {:?}", self.name);
        declare(all, self.name, &what, Declared { place, value })
    }
}

fn count<T: FromStr + PartialOrd + Default>(entry: &Place, text: &Spanned<String>) -> Result<T, Failure> {
    let count = text.value.parse().ok().filter(|count| *count > T::default());
    count.ok_or_else(|| entry.at(text).error(format!("{:?} is not a count of at least 1", text.value)))
}

#[derive(Default)]
pub(super) struct TopicPlan {
    created: Vec<NewTopic>,
    altered: Vec<(String, SettingChanges)>,
    grown: Vec<(String, i32)>,
    deleted: Vec<String>,
}

impl TopicPlan {
    pub(super) async fn new(
        target: &Target,
        metadata: &MetadataResponse,
        declared: &DeclaredTopics,
        diff: &mut Diff,
    ) -> Result<TopicPlan, Failure> {
        let live = partition_counts(metadata);
        let existing =
            Vec::from_iter(declared.keys().map(String::as_str).filter(|name| live.contains_key(name)));
        let settings = topic_requests::describe(target, &existing).await?;
        let mut plan = TopicPlan::default();
        for (name, topic) in declared {
            match live.get(name.as_str()).zip(settings.get(name)) {
                Some((partitions, settings)) => {
                    plan.compare_partitions(name, topic, *partitions, diff)?;
                    plan.compare_settings(name, &topic.value, settings, diff);
                }
                None => plan.create(name, &topic.value, diff),
            }
        }
        for name in
            live.into_keys().filter(|name| !declared.contains_key(*name) && !is_managed_elsewhere(name))
        {
            let removal = Change::new(Action::Delete, format!("topic {name}"), "");
            if diff.prune(Kind::Topics, removal.with_danger(Some("deletes its records"))) {
                plan.deleted.push(name.to_owned());
            }
        }
        plan.send_changes(target, true).await.map_err(|refusal| explain(declared, refusal))?;
        Ok(plan)
    }

    fn create(&mut self, name: &str, topic: &Topic, diff: &mut Diff) {
        let config =
            Vec::from_iter(topic.config.iter().map(|(key, setting)| (key.clone(), setting.value.clone())));
        let partitions = topic.partitions.map(|count| counted(count as usize, "partition"));
        let details =
            partitions.into_iter().chain(config.iter().map(|(key, value)| format!("{key}={value}")));
        diff.add(Change::new(Action::Create, format!("topic {name}"), Vec::from_iter(details).join(", ")));
        let Topic { partitions, replication_factor, .. } = *topic;
        self.created.push(NewTopic { name: name.to_owned(), partitions, replication_factor, config });
    }

    fn compare_partitions(
        &mut self,
        name: &str,
        topic: &Declared<Topic>,
        live: i32,
        diff: &mut Diff,
    ) -> Result<(), Failure> {
        let wanted = topic.value.partitions.unwrap_or(live);
        if wanted < live {
            let what = format!("topic {name:?} has {live} partitions, which cannot be reduced to {wanted}");
            diff.conflict(topic.place.error(what).remedy(format!("Declare {live}, or use a new topic.")))?;
        } else if wanted > live {
            let growth = Change::new(
                Action::Update,
                format!("topic {name}"),
                format!("partitions {live} -> {wanted}"),
            );
            if diff.admit(growth.with_danger(Some("moves keys to other partitions"))) {
                self.grown.push((name.to_owned(), wanted));
            }
        }
        Ok(())
    }

    fn compare_settings(&mut self, name: &str, topic: &Topic, live: &LiveSettings, diff: &mut Diff) {
        let object = format!("topic {name}");
        let change = |key: &str, new: Option<&str>| {
            let old = live.get(key).map(|old| old.value.as_str());
            Change::setting(&object, key, old, new).with_danger(settings::danger(key, old, new))
        };
        let mut changes = SettingChanges::new();
        for (key, Declared { value, .. }) in &topic.config {
            let is_set =
                live.get(key).is_some_and(|old| old.is_own && settings::are_equal(&old.value, value));
            if !is_set && diff.admit(change(key, Some(value))) {
                changes.push((key.clone(), Some(value.clone())));
            }
        }
        for (key, _) in live.iter().filter(|(key, old)| old.is_own && !topic.config.contains_key(*key)) {
            if diff.prune(Kind::Configs, change(key, None)) {
                changes.push((key.clone(), None));
            }
        }
        if !changes.is_empty() {
            self.altered.push((name.to_owned(), changes));
        }
    }

    async fn send_changes(&self, target: &Target, validate_only: bool) -> Result<(), Refusal> {
        topic_requests::create(target, &self.created, validate_only).await.check()?;
        topic_requests::alter(target, &self.altered, validate_only).await.check()?;
        topic_requests::grow(target, &self.grown, validate_only).await.check()
    }

    pub(super) async fn create_and_update(&self, target: &Target) -> Result<(), Failure> {
        Ok(self.send_changes(target, false).await?)
    }

    pub(super) async fn remove(&self, target: &Target) -> Result<(), Failure> {
        Ok(topic_requests::delete(target, &self.deleted).await.check()?)
    }
}

/// Adds the line of the setting that the broker names, or else that of the topic.
fn explain(declared: &DeclaredTopics, Refusal { topic, failure }: Refusal) -> Failure {
    let Some(topic) = topic.and_then(|name| declared.get(&name)) else { return failure };
    if failure.code() == Some(ErrorCode::TOPIC_ALREADY_EXISTS) {
        return topic.place.blame(failure).remedy("This user needs the Describe permission on it.");
    }
    let named = topic.value.config.iter().filter(|(key, _)| failure.what().contains(key.as_str()));
    match named.max_by_key(|(key, _)| key.len()) {
        Some((key, setting)) if TOPIC_KEYS.iter().all(|known| known.name != key) => {
            setting.place.blame(failure).suggest(key, TOPIC_KEYS.iter().map(|known| known.name))
        }
        Some((_, setting)) => setting.place.blame(failure),
        None => topic.place.blame(failure),
    }
}

fn partition_counts(metadata: &MetadataResponse) -> BTreeMap<&str, i32> {
    let topics = metadata.topics.iter().filter(|topic| !topic.is_internal);
    topics.filter_map(|topic| Some((topic.name.as_deref()?, topic.partitions.len() as i32))).collect()
}

/// Such a topic belongs to the program that has created it, so it is neither pruned nor written to a file.
fn is_managed_elsewhere(name: &str) -> bool {
    name.starts_with('_') || STREAMS_ENDINGS.iter().any(|ending| name.ends_with(ending))
}

pub(super) async fn entries(target: &Target, metadata: &MetadataResponse) -> Result<Vec<Value>, Failure> {
    let mut topics = partition_counts(metadata);
    topics.retain(|name, _| !is_managed_elsewhere(name));
    let settings = topic_requests::describe(target, &Vec::from_iter(topics.keys().copied())).await?;
    let entries = settings.into_iter().map(|(name, settings)| {
        let own = BTreeMap::from_iter(
            settings.into_iter().filter(|(_, one)| one.is_own).map(|(key, one)| (key, one.value)),
        );
        let mut entry = json!({ "name": name, "partitions": topics.get(name.as_str()) });
        if !own.is_empty() {
            entry["config"] = json!(own);
        }
        entry
    });
    Ok(entries.collect())
}
