//! The settings that connections read without a command: rules for batches, rights, quotas and limits.

mod batch_rules;
mod early_acks;
mod warnings;

pub(crate) use batch_rules::BatchRule;

use super::live_access::LiveAccess;
use crate::observe::telemetry::Telemetry;
use crate::quota::{ClientQuotas, ConnectionLimits};
use batch_rules::BatchRules;
use early_acks::EarlyAcks;
use ottla_core::Shard;
use ottla_core::catalog::TopicRef;
use ottla_core::config::{ThreadPlan, is_of_absent_part};
use ottla_types::record::{CatalogRecord, LogRecord};
use warnings::Warnings;

/// Settings that connections read without a command.
#[derive(Debug)]
pub(crate) struct LiveSettings {
    /// Fixed at startup, because thread pools are not resized.
    pub(super) threads: ThreadPlan,
    batch_rules: BatchRules,
    connections: ConnectionLimits,
    pub(super) warnings: Warnings,
    access: LiveAccess,
    quotas: ClientQuotas,
    telemetry: Telemetry,
    pub(crate) early_acks: EarlyAcks,
}

impl LiveSettings {
    /// The settings of a shard that was replayed.
    pub(super) fn new(shard: &Shard) -> LiveSettings {
        let settings = LiveSettings {
            threads: shard.catalog().settings().threads(),
            batch_rules: BatchRules::new(shard),
            connections: ConnectionLimits::new(shard.catalog().settings()),
            warnings: Warnings::default(),
            access: LiveAccess::of_shard(shard),
            telemetry: Telemetry::new(shard.catalog()),
            early_acks: EarlyAcks::new(shard),
            quotas: ClientQuotas::new(shard.quotas(), shard.catalog().settings()),
        };
        settings.read_broker(shard);
        let given = shard.catalog().given_settings().all_given().keys();
        // The binary reports the keys skipped here, which appear in nearly every Kafka configuration file.
        settings
            .warnings
            .keys_without_effect(given.map(String::as_str).filter(|name| !is_of_absent_part(name)));
        for topic in shard.catalog().topics() {
            settings.warnings.keys_without_effect(topic.configs.keys().map(String::as_str));
        }
        settings
    }

    /// Takes note of a record that was applied.
    pub(super) fn applied(&self, shard: &Shard, record: &LogRecord) {
        self.access.applied(record);
        if let LogRecord::Quotas(record) = record {
            self.quotas.applied(record);
        }
        if let LogRecord::Transactions(record) = record {
            self.early_acks.applied(record);
        }
        let LogRecord::Catalog(record) = record else { return };
        self.batch_rules.applied(shard, record);
        match record {
            CatalogRecord::TopicCreated(created) => {
                self.warnings.keys_without_effect(created.configs.iter().map(|(name, _)| name.as_str()));
            }
            CatalogRecord::TopicConfigured(configured) => {
                self.warnings.keys_without_effect(configured.configs.iter().map(|(name, _)| name.as_str()));
            }
            CatalogRecord::BrokerConfigured(_) => self.read_broker(shard),
            CatalogRecord::ClientMetricsConfigured(_) => self.telemetry.configure(shard.catalog()),
            CatalogRecord::TopicUndeleted(_)
            | CatalogRecord::ClusterCreated(_)
            | CatalogRecord::TopicHidden(_)
            | CatalogRecord::HiddenTopicRestored(_)
            | CatalogRecord::GroupConfigured(_)
            | CatalogRecord::PartitionsAdded(_)
            | CatalogRecord::TopicDeleted(_) => {}
        }
    }

    /// A topic's rules for batches, or the broker's defaults if the topic does not exist.
    pub(crate) fn batch_rule(&self, topic: &TopicRef) -> BatchRule {
        self.batch_rules.of_topic(topic)
    }

    /// ACLs, users, and the names of topics.
    pub(crate) fn access(&self) -> &LiveAccess {
        &self.access
    }

    /// The client quotas and their usage meters.
    pub(crate) fn quotas(&self) -> &ClientQuotas {
        &self.quotas
    }

    /// The subscriptions to client metrics, and the metrics.
    pub(crate) fn telemetry(&self) -> &Telemetry {
        &self.telemetry
    }

    /// The limits of connections.
    pub(crate) fn connections(&self) -> &ConnectionLimits {
        &self.connections
    }

    fn read_broker(&self, shard: &Shard) {
        self.connections.configure(shard.catalog().settings());
        self.early_acks.configure(shard);
        let in_force = shard.catalog().broker_configs().in_force();
        self.warnings.keys_without_effect(in_force.keys().map(String::as_str));
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::quota::{Admission, OpenCounts};
    use ottla_core::config::Settings;
    use ottla_types::record::BrokerConfigured;
    use std::net::IpAddr;

    #[test]
    fn a_key_without_effect_is_logged_once() {
        let given = [
            ("num.recovery.threads.per.data.dir", "4"),
            ("num.partitions", "3"),
            ("log.preallocate", "true"),
        ];
        let given = given.into_iter().map(|(key, value)| (key.to_owned(), value.to_owned())).collect();
        let mut shard = Shard::new(Settings::from_configs(&given).unwrap());
        let live = LiveSettings::new(&shard);
        let named = || live.warnings.logged_keys.lock().iter().copied().collect::<Vec<_>>();
        assert_eq!(named(), ["log.preallocate", "num.recovery.threads.per.data.dir"]);
        let configs = vec![
            ("background.threads".to_owned(), "7".to_owned()),
            ("max.connections".to_owned(), "9".to_owned()),
        ];
        let record = LogRecord::Catalog(CatalogRecord::BrokerConfigured(BrokerConfigured { configs }));
        let at = ottla_types::LogPosition(4096);
        shard.apply(ottla_core::RecordPosition { position: at, payload: at }, &record);
        live.applied(&shard, &record);
        assert_eq!(named(), ["background.threads", "log.preallocate", "num.recovery.threads.per.data.dir"]);
        let open = OpenCounts { all: 9, of_listener: 9, of_address: 9 };
        let admission = live.connections().admit("PLAINTEXT", IpAddr::from([127, 0, 0, 1]), open);
        assert_eq!(admission, Admission::Rejected("max.connections (9) has been reached".to_owned()));
    }
}
