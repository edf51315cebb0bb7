//! The copies of state that connections read without a command: rules for batches, rights, quotas, limits and nodes.
//!
//! The host updates them with every applied record before it acknowledges the change.

mod batch_rules;
mod early_acks;
mod warnings;

pub(crate) use batch_rules::BatchRule;

use super::doctor::Doctor;
use super::former_leaders::FormerLeaders;
use super::live_access::LiveAccess;
use super::node_shares::NodeShares;
use super::recent_changes::RecentChanges;
use crate::observe::telemetry::Telemetry;
use crate::quota::{ClientQuotas, ConnectionLimits};
use batch_rules::BatchRules;
use early_acks::EarlyAcks;
use ottla_core::Shard;
use ottla_core::catalog::{OFFSETS_TOPIC, TopicRef};
use ottla_core::config::{ThreadPlan, is_of_absent_part};
use ottla_doctor::Observer;
use ottla_sync::Mutex;
use ottla_types::Millis;
use ottla_types::record::{CatalogRecord, GroupRecord, LogRecord, Node, TransactionRecord};
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, AtomicI16, AtomicI64, Ordering};
use std::time::Duration;
use tokio::sync::{Notify, watch};
use warnings::Warnings;

/// Settings that connections read without a command.
#[derive(Debug)]
pub(crate) struct LiveSettings {
    /// Fixed at startup, because thread pools are not resized.
    pub(super) threads: ThreadPlan,
    batch_rules: BatchRules,
    connections: ConnectionLimits,
    /// Wall time when the machine last ran.
    now: AtomicI64,
    pub(super) warnings: Warnings,
    access: LiveAccess,
    quotas: ClientQuotas,
    telemetry: Telemetry,
    nodes: watch::Sender<Vec<Node>>,
    /// The live nodes, plus the absent nodes that still have a place.
    placed_nodes: Mutex<Arc<[Node]>>,
    pub(crate) shares: NodeShares,
    is_draining: AtomicBool,
    pub(crate) former_leaders: FormerLeaders,
    pub(crate) doctor: Doctor,
    pub(crate) early_acks: EarlyAcks,
    pub(crate) recent_changes: RecentChanges,
    level: AtomicI16,
    /// Notified when records of a share group are due for its dead-letter queue.
    pub(crate) dead_letters_due: Notify,
    /// Notified when `__consumer_offsets` is created.
    pub(crate) offsets_topic_created: Notify,
}

impl LiveSettings {
    /// The settings of a shard that was replayed.
    pub(super) fn new(shard: &Shard) -> LiveSettings {
        let join_delay =
            Duration::from_millis(shard.catalog().settings().cluster_join_delay.0.unsigned_abs());
        let settings = LiveSettings {
            threads: shard.catalog().settings().threads(),
            batch_rules: BatchRules::new(shard),
            connections: ConnectionLimits::new(shard.catalog().settings()),
            now: AtomicI64::new(0),
            warnings: Warnings::default(),
            dead_letters_due: Notify::new(),
            offsets_topic_created: Notify::new(),
            access: LiveAccess::of_shard(shard),
            telemetry: Telemetry::new(shard.catalog()),
            nodes: watch::Sender::new(shard.nodes().live().cloned().collect()),
            placed_nodes: Mutex::new(shard.nodes().placed().cloned().collect()),
            shares: NodeShares::new(shard.nodes().live().map(|node| node.id), join_delay),
            is_draining: AtomicBool::new(false),
            former_leaders: FormerLeaders::new(shard.nodes()),
            doctor: Doctor::default(),
            early_acks: EarlyAcks::new(shard),
            recent_changes: RecentChanges::default(),
            level: shard.nodes().level().into(),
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

    /// Whether this node is sending its clients elsewhere, because it is about to stop.
    pub(crate) fn is_draining(&self) -> bool {
        self.is_draining.load(Ordering::Relaxed)
    }

    pub(crate) fn begin_draining(&self) {
        self.is_draining.store(true, Ordering::Relaxed);
    }

    /// Takes note of a record that was applied.
    pub(super) fn applied(&self, shard: &Shard, record: &LogRecord) {
        self.access.applied(record);
        if let LogRecord::Quotas(record) = record {
            self.quotas.applied(record);
        }
        if let LogRecord::Transactions(TransactionRecord::TransactionEnded(ended)) = record {
            self.doctor.ended(self.now(), &self.access, shard, ended);
        }
        if let LogRecord::Transactions(record) = record {
            self.early_acks.applied(record);
        }
        if let LogRecord::ChangeNoted(note) = record {
            self.recent_changes.add(note);
        }
        if let LogRecord::Nodes(_) = record {
            self.doctor.nodes_changed(self.now(), shard);
            self.level.store(shard.nodes().level(), Ordering::Relaxed);
            self.former_leaders.note_change(&self.nodes.borrow(), shard.nodes());
            // This comes first, so that no Fetch finds the new node without the time of its arrival.
            self.shares.set_live(shard.nodes().live().map(|node| node.id));
            *self.placed_nodes.lock() = shard.nodes().placed().cloned().collect();
            self.nodes.send_replace(shard.nodes().live().cloned().collect());
        }
        if let LogRecord::Groups(GroupRecord::DeliveriesUpdated(updated)) = record
            && updated
                .partitions
                .iter()
                .flat_map(|one| &one.ranges)
                .any(|range| range.delivery.state.is_archiving())
        {
            self.dead_letters_due.notify_one();
        }
        let LogRecord::Catalog(record) = record else { return };
        self.batch_rules.applied(shard, record);
        match record {
            CatalogRecord::TopicCreated(created) => {
                if created.name == OFFSETS_TOPIC {
                    self.offsets_topic_created.notify_one();
                }
                self.warnings.keys_without_effect(created.configs.iter().map(|(name, _)| name.as_str()));
            }
            CatalogRecord::TopicConfigured(configured) => {
                self.warnings.keys_without_effect(configured.configs.iter().map(|(name, _)| name.as_str()));
            }
            CatalogRecord::BrokerConfigured(_) => self.read_broker(shard),
            CatalogRecord::ClientMetricsConfigured(_) => self.telemetry.configure(shard.catalog()),
            CatalogRecord::TopicUndeleted(_) => self.dead_letters_due.notify_one(),
            CatalogRecord::ClusterCreated(_)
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

    /// Reports an event to the rules that find mistakes of applications.
    pub(crate) fn observe<T>(&self, event: impl FnOnce(&mut Observer) -> T) -> T {
        self.doctor.observe(self.now(), &self.access, event)
    }

    /// The client quotas and their usage meters.
    pub(crate) fn quotas(&self) -> &ClientQuotas {
        &self.quotas
    }

    /// The subscriptions to client metrics, and the metrics.
    pub(crate) fn telemetry(&self) -> &Telemetry {
        &self.telemetry
    }

    /// The live nodes that the log names, by id.
    pub(crate) fn nodes(&self) -> watch::Receiver<Vec<Node>> {
        self.nodes.subscribe()
    }

    /// The live nodes, and the absent ones that no other node has replaced, in the order of their places.
    pub(crate) fn placed_nodes(&self) -> Arc<[Node]> {
        Arc::clone(&self.placed_nodes.lock())
    }

    /// The level of the cluster (C-37).
    pub(crate) fn level(&self) -> i16 {
        self.level.load(Ordering::Relaxed)
    }

    /// The limits of connections.
    pub(crate) fn connections(&self) -> &ConnectionLimits {
        &self.connections
    }

    /// Wall time when the machine last ran: at most a minute ago.
    pub(crate) fn now(&self) -> Millis {
        Millis(self.now.load(Ordering::Relaxed))
    }

    pub(super) fn ran_at(&self, now: Millis) {
        self.now.store(now.0, Ordering::Relaxed);
    }

    fn read_broker(&self, shard: &Shard) {
        self.connections.configure(shard.catalog().settings());
        self.doctor.configure(shard);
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
