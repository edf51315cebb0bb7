//! What will behave differently after the switch. Each difference is carried over to the copy, or named in the report.

use super::Importer;
use crate::failure::ImportFailure;
use ottla_core::config::{
    HISTORY, Protections, RETENTION, SECURITY_KEYS, Settings, broker_key, is_protection,
};
use ottla_core::nodes::is_shared;
use ottla_core::partitions::Isolation;
use ottla_types::{Millis, TopicPartition};
use ottla_wire::messages::describe_configs_response::DescribeConfigsResourceResult as Entry;

/// The keys that apply if [`RETENTION`] is not set.
const RETENTION_SYNONYMS: [&str; 2] = ["log.retention.minutes", "log.retention.hours"];
/// Before Kafka 4, this key limits timestamps in both directions, and has no limit by default.
pub(super) const TIMESTAMP_DIFFERENCE: &str = "message.timestamp.difference.max.ms";
const TIMESTAMP_LIMITS: [&str; 2] = ["message.timestamp.after.max.ms", "message.timestamp.before.max.ms"];

/// The two keys that replace [`TIMESTAMP_DIFFERENCE`], with the values that they have in effect. `prefix` is `log.` for
/// a broker.
pub(super) fn timestamp_limits(entries: &[Entry], prefix: &str) -> Vec<(String, String)> {
    let value = |name: &str| entries.iter().find(|entry| &*entry.name == name)?.value.as_deref();
    let Some(difference) = value(&format!("{prefix}{TIMESTAMP_DIFFERENCE}")) else { return Vec::new() };
    let limit = |name: &str| {
        let name = format!("{prefix}{name}");
        let own = value(&name).filter(|own| own.parse() != Ok(i64::MAX));
        (name, own.unwrap_or(difference).to_owned())
    };
    TIMESTAMP_LIMITS.map(limit).into()
}

/// The settings of a source's broker without which the copy would delete more, also in topics that are created later.
/// A history only undoes deletions, and the copy's is a new one.
fn stronger_protections(values: &Protections) -> Protections {
    let mut values = values.clone();
    values.retain(|name, _| {
        (is_protection(name) && name != HISTORY) || RETENTION_SYNONYMS.contains(&name.as_str())
    });
    Settings::default().overlaid(&values).protections_beyond_defaults()
}

impl Importer {
    /// The settings that a broker on the copy has without any of its own.
    pub(super) async fn defaults_of_copy(&self) -> Result<Settings, ImportFailure> {
        self.target
            .read(|shard| {
                let mut stored = shard.catalog().kept_protections();
                stored.extend(shard.catalog().broker_configs().cluster_default().clone());
                Settings::default().overlaid(&stored)
            })
            .await
    }

    /// Compares the configuration of one of the source's brokers with that of the copy. `entries` may be empty.
    pub(super) async fn compare_broker(&mut self, entries: &[Entry]) -> Result<(), ImportFailure> {
        let values = entries
            .iter()
            .filter_map(|entry| Some((entry.name.to_string(), entry.value.as_deref()?.to_owned())));
        let mut values = Protections::from_iter(values);
        values.extend(timestamp_limits(entries, "log."));
        let mut protections = stronger_protections(&values);
        protections
            .extend(self.target.read(|shard| shard.catalog().given_settings().given_protections()).await?);
        self.target.protect(protections.clone()).await?;
        if protections.contains_key(RETENTION) {
            values.retain(|name, _| !RETENTION_SYNONYMS.contains(&name.as_str()));
        }
        self.report.stored_settings = protections;

        let defaults = self.defaults_of_copy().await?;
        values.retain(|name, value| {
            let is_security = SECURITY_KEYS.iter().any(|key| key.name == name);
            let key = broker_key(name)
                .filter(|key| key.name == name && key.has_effect && is_shared(name) && !is_security);
            let own = key.zip(defaults.value(name));
            own.is_some_and(|(key, own)| {
                !value.is_empty() && key.kind.normal_form(value) != key.kind.normal_form(&own)
            })
        });
        self.report.other_settings = values;
        Ok(())
    }

    /// Notes the topics whose oldest records in the copy are past their retention.
    pub(super) async fn note_expired_records(&mut self) -> Result<(), ImportFailure> {
        let times = self.target.read(|shard| {
            let oldest = shard.partitions().iter().filter_map(|(at, partition)| {
                Some((
                    at,
                    partition
                        .sources_from(partition.log_start(), Isolation::Uncommitted)
                        .next()?
                        .max_timestamp(),
                ))
            });
            oldest.collect()
        });
        self.note_expired(times.await?).await
    }

    /// The same, from the timestamps of some batches.
    pub(super) async fn note_expired(
        &mut self,
        times: Vec<(TopicPartition, Millis)>,
    ) -> Result<(), ImportFailure> {
        let now = self.target.wall().await?;
        let names = self.target.read(move |shard| {
            let expired = times.into_iter().filter(|(_, time)| time.0 >= 0).filter_map(|(at, time)| {
                let topic = shard.catalog().topic(at.topic).filter(|topic| topic.settings.delete)?;
                (now.since(time) > topic.settings.retention?).then(|| topic.name.clone())
            });
            Vec::from_iter(expired)
        });
        self.report.expired_topics.extend(names.await?);
        Ok(())
    }
}
