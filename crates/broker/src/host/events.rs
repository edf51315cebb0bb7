//! The lines of the broker's log that say what happened to topics, groups, transactions and old records.

use crate::BatchCeiling;
use crate::observe::log_limit::LogLimit;
use ottla_core::Shard;
use ottla_core::catalog::{BrokerConfigs, Topic};
use ottla_store::Log;
use ottla_types::record::{
    CatalogRecord, GroupRecord, LogRecord, LogStartMoved, PartitionRecord, Permit, RewindRecord,
    TransactionRecord,
};
use std::time::Instant;
use tracing::{info, warn};

const TARGET: &str = "ottla::events";

/// Events that clients can trigger frequently are rate-limited, with a separate limit for each type.
#[derive(Debug, Default)]
pub(super) struct EventLog {
    /// Whether the current records come from a timer rather than a request.
    pub(super) is_timer: bool,
    aborts: LogLimit,
    timeouts: LogLimit,
    revocations: LogLimit,
    rebalances: LogLimit,
    retention: LogLimit,
    unread_retention: LogLimit,
    no_memory: LogLimit,
    size_limits: LogLimit,
    memory_refusals: u64,
}

impl EventLog {
    /// Logs a record before it is applied to the shard.
    pub(super) fn log(&self, shard: &Shard, record: &LogRecord) {
        match record {
            LogRecord::Catalog(record) => log_catalog(shard, record),
            LogRecord::Groups(record) => self.log_group(record),
            LogRecord::Partitions(PartitionRecord::LogStartMoved(moved)) if self.is_timer => {
                self.log_retention(shard, moved)
            }
            LogRecord::Transactions(TransactionRecord::PermitChanged(changed))
                if matches!(changed.permit, Permit::Revoked | Permit::InDoubt(_)) =>
            {
                let transactional_id = &changed.transactional_id;
                limited(&self.revocations, |suppressed| {
                    warn!(target: TARGET, transactional_id, suppressed, "the leader and its witness were lost, and with them perhaps steps that were acknowledged early; the next commit of this producer will fail");
                });
            }
            LogRecord::Rewinds(RewindRecord::RewindChanged(changed)) => {
                let group = &changed.group_id;
                limited(&self.rebalances, |suppressed| match changed.awaited_members {
                    Some(members) => {
                        info!(target: TARGET, group, members, suppressed, "rewinding a group, because a transaction of it has failed")
                    }
                    None => info!(target: TARGET, group, suppressed, "the rewind of a group has ended"),
                });
            }
            LogRecord::Transactions(TransactionRecord::TransactionEnded(ended)) if !ended.marker.commit => {
                let transactional_id = &ended.state.transactional_id;
                let partitions = ended.partitions.len();
                let timeout_ms = ended.state.timeout.0;
                if self.is_timer && shard.transactions().permit(transactional_id) != Permit::Revoked {
                    limited(&self.timeouts, |suppressed| {
                        warn!(target: TARGET, transactional_id, partitions, timeout_ms, suppressed, "transaction timed out and was aborted");
                    });
                } else {
                    limited(&self.aborts, |suppressed| {
                        info!(target: TARGET, transactional_id, partitions, suppressed, "transaction aborted");
                    });
                }
            }
            _ => {}
        }
    }

    /// Warns of each size limit for batches that cannot be honored. Call this at the start.
    pub(super) fn check_size_limits(&self, shard: &Shard, log: &Log) {
        self.check_size_limit(shard, log, None);
        shard.catalog().topics().for_each(|topic| self.check_size_limit(shard, log, Some(topic)));
    }

    /// The same for what a record has configured, after it has been applied.
    pub(super) fn check_configured(&self, shard: &Shard, log: &Log, record: &CatalogRecord) {
        let id = match record {
            CatalogRecord::TopicCreated(created) => created.id,
            CatalogRecord::TopicConfigured(configured) => configured.id,
            CatalogRecord::BrokerConfigured(_) => return self.check_size_limit(shard, log, None),
            _ => return,
        };
        shard
            .catalog()
            .topic(id)
            .into_iter()
            .for_each(|topic| self.check_size_limit(shard, log, Some(topic)));
    }

    /// Without a topic, checks the broker's default.
    fn check_size_limit(&self, shard: &Shard, log: &Log, topic: Option<&Topic>) {
        let settings = shard.catalog().settings();
        let (key, value) = match topic {
            Some(topic) => ("max.message.bytes", topic.configs.get("max.message.bytes").cloned()),
            None => ("message.max.bytes", settings.value("message.max.bytes")),
        };
        let Some(value) = value else { return };
        let ceiling = BatchCeiling::new(settings.io.max_request_bytes, Some(log.reader().largest_record()));
        if let Some(warning) = ceiling.warning(key, &value) {
            let topic = topic.map(|topic| topic.name.as_str());
            limited(&self.size_limits, |suppressed| warn!(target: TARGET, topic, suppressed, "{warning}"));
        }
    }

    /// Logs a warning if the last step rejected new state for lack of memory.
    pub(super) fn log_memory_refusal(&mut self, shard: &Shard) {
        if std::mem::replace(&mut self.memory_refusals, shard.memory_refusals()) == shard.memory_refusals() {
            return;
        }
        limited(&self.no_memory, |suppressed| {
            let limit_bytes = shard.catalog().settings().memory.state;
            let used = shard.state_bytes();
            warn!(target: TARGET, ?used, limit_bytes, suppressed, "new state was rejected: {}", used.cause());
        });
    }

    fn log_retention(&self, shard: &Shard, LogStartMoved { partition: at, log_start }: &LogStartMoved) {
        let Some((topic, old)) = shard.catalog().topic(at.topic).zip(shard.partitions().get(*at)) else {
            return;
        };
        let deleted = old.log_start()..*log_start;
        let retention_ms = topic.settings.retention.map(|time| time.0);
        let retention_bytes = topic.settings.retention_bytes;
        let topic = &topic.name;
        let partition = at.partition;
        let log_start = log_start.0;
        limited(&self.retention, |suppressed| {
            let offsets = log_start - deleted.start.0;
            info!(target: TARGET, topic, partition, offsets, log_start, retention_ms, retention_bytes, suppressed, "retention deleted records");
        });
        for (group, position) in shard.group_positions(*at).filter(|(_, position)| deleted.contains(position))
        {
            limited(&self.unread_retention, |suppressed| {
                let committed = position.0;
                warn!(target: TARGET, topic, partition, group, committed, log_start, suppressed, "retention deleted records that a group has not read");
            });
        }
    }

    fn log_group(&self, record: &GroupRecord) {
        let group = record.group_id();
        let removed = match record {
            GroupRecord::Deleted(_) if self.is_timer => return info!(target: TARGET, group, "group expired"),
            GroupRecord::Deleted(_) => return info!(target: TARGET, group, "group deleted"),
            GroupRecord::ClassicUpdated(updated) => {
                let generation = updated.generation;
                let members = updated.members.len();
                return limited(&self.rebalances, |suppressed| {
                    info!(target: TARGET, group, generation, members, suppressed, "group rebalanced");
                });
            }
            GroupRecord::DeliveriesUpdated(_) => return,
            GroupRecord::ConsumerUpdated(updated) => &updated.removed,
            GroupRecord::ShareUpdated(updated) => &updated.removed,
            GroupRecord::StreamsUpdated(updated) => &updated.removed,
        };
        for member in removed.iter().filter(|_| self.is_timer) {
            limited(
                &self.rebalances,
                |suppressed| info!(target: TARGET, group, member, suppressed, "member timed out"),
            );
        }
    }
}

/// Logs a line if the rate limit allows it. `write` gets the number of lines suppressed before it, if any.
fn limited(limit: &LogLimit, write: impl FnOnce(Option<u64>)) {
    if let Some(suppressed) = limit.admit(Instant::now()) {
        write((suppressed > 0).then_some(suppressed));
    }
}

fn log_catalog(shard: &Shard, record: &CatalogRecord) {
    let name = |id| shard.catalog().stored_topic(id).map(|topic| topic.name.as_str());
    match record {
        CatalogRecord::TopicCreated(new) => {
            info!(target: TARGET, topic = new.name, partitions = new.partitions, "topic created");
        }
        CatalogRecord::TopicDeleted(old) if shard.catalog().hidden_topic(old.id).is_some() => {
            if shard.evicts_hidden_topics() {
                warn!(target: TARGET, topic = name(old.id), "deleted topic removed early to free memory");
            } else {
                info!(target: TARGET, topic = name(old.id), "deleted topic removed");
            }
        }
        CatalogRecord::TopicHidden(old) => info!(target: TARGET, topic = name(old.id), "topic deleted"),
        CatalogRecord::TopicUndeleted(new) => info!(target: TARGET, topic = new.name, "topic undeleted"),
        CatalogRecord::HiddenTopicRestored(_) => {}
        CatalogRecord::TopicDeleted(old) => info!(target: TARGET, topic = name(old.id), "topic deleted"),
        CatalogRecord::PartitionsAdded(new) => {
            info!(target: TARGET, topic = name(new.id), partitions = new.partitions, "partitions added");
        }
        CatalogRecord::TopicConfigured(new) => {
            info!(target: TARGET, topic = name(new.id), configs = ?new.configs, "topic configured");
        }
        CatalogRecord::GroupConfigured(new) => {
            info!(target: TARGET, group = new.group_id, configs = ?new.configs, "group configured");
        }
        CatalogRecord::BrokerConfigured(new) => {
            let old = shard.catalog().broker_configs();
            let new = BrokerConfigs::from_record(new);
            if new.protections() != old.protections() {
                return info!(target: TARGET, settings = ?new.protections(), "stored the data protection settings");
            }
            // The values may be secrets.
            info!(target: TARGET, keys = ?Vec::from_iter(new.in_force().keys()), "broker configured");
        }
        CatalogRecord::ClusterCreated(_) | CatalogRecord::ClientMetricsConfigured(_) => {}
    }
}
