//! Readers that wait for more records of a partition, or for the end of the partition.

use ottla_types::TopicPartition;
use ottla_types::record::{CatalogRecord, LogRecord, PartitionRecord, TopicDeleted, TopicHidden};
use std::collections::HashMap;
use std::sync::{Arc, Weak};
use tokio::sync::Notify;

/// A reader's wait: resolves when one of its partitions has more to read.
pub struct Watch(Arc<Notify>);

impl Watch {
    /// Waits until a watched partition advanced since the watch was registered.
    pub async fn advanced(&self) {
        self.0.notified().await;
    }
}

/// The readers that wait for each partition. Dropped watches are cleaned up later.
#[derive(Default)]
pub struct Watchers {
    waiting: HashMap<TopicPartition, WaitList>,
    /// The replicas that wait for the next durable group.
    of_log: WaitList,
    /// The broker stops: no reader waits any more.
    closed: bool,
}

#[derive(Default)]
pub(super) struct WaitList {
    readers: Vec<Weak<Notify>>,
    /// Clean up when the list reaches this length.
    clean_at: usize,
}

impl Watchers {
    /// Registers a wait on partitions; none if the broker stops, and the reader must answer with the records that it
    /// has.
    pub fn watch(&mut self, partitions: impl IntoIterator<Item = TopicPartition>) -> Option<Watch> {
        self.extend(Watch(Arc::new(Notify::new())), partitions)
    }

    /// As [`Watchers::watch`], for more partitions of the same wait.
    pub(crate) fn extend(
        &mut self,
        watch: Watch,
        partitions: impl IntoIterator<Item = TopicPartition>,
    ) -> Option<Watch> {
        if self.closed {
            return None;
        }
        for partition in partitions {
            self.waiting.entry(partition).or_default().add(&watch.0);
        }
        Some(watch)
    }

    /// Registers a wait that ends when more of the log is durable.
    pub(crate) fn watch_log(&mut self) -> Watch {
        let notify = Arc::new(Notify::new());
        self.of_log.add(&notify);
        Watch(notify)
    }

    pub(super) fn log_advanced(&mut self) {
        if !self.of_log.readers.is_empty() {
            std::mem::take(&mut self.of_log).notify();
        }
    }

    /// Ends all waits: the broker stops.
    pub(crate) fn close(&mut self) {
        self.closed = true;
        self.wake_all();
    }

    /// Makes every reader plan again.
    pub(crate) fn wake_all(&mut self) {
        for (_, waiting) in self.waiting.drain() {
            waiting.notify();
        }
    }

    /// Wakes the readers of partitions that a record ends or whose first offset it moves.
    pub(super) fn applied(&mut self, record: &LogRecord) {
        match record {
            LogRecord::Catalog(
                CatalogRecord::TopicDeleted(TopicDeleted { id, .. })
                | CatalogRecord::TopicHidden(TopicHidden { id, .. }),
            ) => {
                for (_, waiting) in self.waiting.extract_if(|at, _| at.topic == *id) {
                    waiting.notify();
                }
            }
            LogRecord::Partitions(PartitionRecord::LogStartMoved(moved)) => self.advanced(moved.partition),
            // These records end no wait.
            LogRecord::Catalog(_)
            | LogRecord::Partitions(_)
            | LogRecord::Transactions(_)
            | LogRecord::Groups(_)
            | LogRecord::Offsets(_)
            | LogRecord::Acls(_)
            | LogRecord::Users(_)
            | LogRecord::Import(_)
            | LogRecord::Rewinds(_)
            | LogRecord::Outboxes(_)
            | LogRecord::ChangeNoted(_)
            | LogRecord::Quotas(_)
            | LogRecord::Nodes(_)
            | LogRecord::Registry(_)
            | LogRecord::DelegationTokens(_)
            | LogRecord::SnapshotReached(_)
            | LogRecord::TimeMarked(_) => {}
        }
    }

    pub(super) fn advanced(&mut self, partition: TopicPartition) {
        self.take(partition).into_iter().for_each(WaitList::notify);
    }

    /// The readers of a partition that has advanced. The caller notifies them.
    pub(super) fn take(&mut self, partition: TopicPartition) -> Option<WaitList> {
        self.waiting.remove(&partition)
    }
}

impl WaitList {
    fn add(&mut self, reader: &Arc<Notify>) {
        if self.readers.len() >= self.clean_at {
            self.readers.retain(|reader| reader.strong_count() > 0);
            self.clean_at = 2 * self.readers.len() + 8;
        }
        self.readers.push(Arc::downgrade(reader));
    }

    pub(super) fn notify(self) {
        for reader in self.readers.iter().filter_map(Weak::upgrade) {
            reader.notify_one();
        }
    }
}
