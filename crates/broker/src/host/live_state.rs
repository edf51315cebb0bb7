//! What connections and background tasks read without a command, and the signals that wake those tasks.
//!
//! The host updates it with every applied record before it acknowledges the change.

use super::cluster_view::ClusterView;
use super::doctor::Doctor;
use super::live_settings::LiveSettings;
use super::recent_changes::RecentChanges;
use ottla_core::Shard;
use ottla_core::catalog::OFFSETS_TOPIC;
use ottla_doctor::Observer;
use ottla_types::Millis;
use ottla_types::record::{CatalogRecord, GroupRecord, LogRecord, TransactionRecord};
use std::sync::atomic::{AtomicI64, Ordering};
use tokio::sync::Notify;

#[derive(Debug)]
pub(crate) struct LiveState {
    pub(super) settings: LiveSettings,
    pub(super) cluster: ClusterView,
    pub(crate) doctor: Doctor,
    pub(crate) recent_changes: RecentChanges,
    /// Notified when records of a share group are due for its dead-letter queue.
    pub(crate) dead_letters_due: Notify,
    /// Notified when `__consumer_offsets` is created.
    pub(crate) offsets_topic_created: Notify,
    now: AtomicI64,
}

impl LiveState {
    /// The state of a shard that was replayed.
    pub(super) fn new(shard: &Shard) -> LiveState {
        let doctor = Doctor::default();
        doctor.configure(shard);
        LiveState {
            settings: LiveSettings::new(shard),
            cluster: ClusterView::new(shard),
            doctor,
            recent_changes: RecentChanges::default(),
            dead_letters_due: Notify::new(),
            offsets_topic_created: Notify::new(),
            now: AtomicI64::new(0),
        }
    }

    /// Takes note of a record that was applied.
    pub(super) fn applied(&self, shard: &Shard, record: &LogRecord) {
        self.settings.applied(shard, record);
        match record {
            LogRecord::Transactions(TransactionRecord::TransactionEnded(ended)) => {
                self.doctor.ended(self.now(), self.settings.access(), shard, ended);
            }
            LogRecord::ChangeNoted(note) => self.recent_changes.add(note),
            LogRecord::Nodes(_) => {
                self.doctor.nodes_changed(self.now(), shard);
                self.cluster.update(shard.nodes());
            }
            LogRecord::Groups(GroupRecord::DeliveriesUpdated(updated)) => {
                let mut ranges = updated.partitions.iter().flat_map(|one| &one.ranges);
                if ranges.any(|range| range.delivery.state.is_archiving()) {
                    self.dead_letters_due.notify_one();
                }
            }
            LogRecord::Catalog(CatalogRecord::TopicCreated(created)) if created.name == OFFSETS_TOPIC => {
                self.offsets_topic_created.notify_one();
            }
            LogRecord::Catalog(CatalogRecord::TopicUndeleted(_)) => self.dead_letters_due.notify_one(),
            LogRecord::Catalog(CatalogRecord::BrokerConfigured(_)) => self.doctor.configure(shard),
            _ => {}
        }
    }

    /// Reports an event to the rules that find mistakes of applications.
    pub(crate) fn observe<T>(&self, event: impl FnOnce(&mut Observer) -> T) -> T {
        self.doctor.observe(self.now(), self.settings.access(), event)
    }

    /// Wall time when the machine last ran: at most a minute ago.
    pub(crate) fn now(&self) -> Millis {
        Millis(self.now.load(Ordering::Relaxed))
    }

    pub(super) fn ran_at(&self, now: Millis) {
        self.now.store(now.0, Ordering::Relaxed);
    }
}
