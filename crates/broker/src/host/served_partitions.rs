//! The partitions that consumers read from a replica. The leader sends it only their batches (C-50).

use super::live_settings::LiveSettings;
use ottla_core::catalog::TopicRef;
use ottla_core::config::WritePath;
use ottla_sync::Mutex;
use ottla_types::TopicPartition;
use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;
use std::time::Duration;
use tokio::time::Instant;

/// A partition counts as served for this long after its last Fetch began.
const SERVED_TIME: Duration = Duration::from_secs(30);
/// How soon an expiry or a new `ottla.write.path` takes effect.
const REFRESH_INTERVAL: Duration = Duration::from_secs(1);

/// The partitions whose batches a replica wants. None if it reads the whole log from the bucket instead.
pub(crate) type WantedPartitions = Option<Arc<BTreeSet<TopicPartition>>>;

#[derive(Debug, Default)]
pub(crate) struct ServedPartitions(Mutex<State>);

#[derive(Debug, Default)]
struct State {
    last_fetched: BTreeMap<TopicPartition, Instant>,
    wanted: WantedPartitions,
    /// When `wanted` was computed. None if a partition has been added since.
    refreshed: Option<Instant>,
}

impl ServedPartitions {
    pub(crate) fn note_fetch(&self, partitions: impl Iterator<Item = TopicPartition>) {
        let now = Instant::now();
        let mut state = self.0.lock();
        for partition in partitions {
            if state.last_fetched.insert(partition, now).is_none() {
                state.refreshed = None;
            }
        }
    }

    /// Reading from the bucket causes no cross-zone traffic, so without a WAL a replica asks for batches only if it
    /// serves a `fast` topic, or while early acknowledgements are in use, whose pipelines would wait for a GET at each
    /// stage. It then stops downloading slots, so it wants the batches of all its topics, except `cheap` ones.
    pub(crate) fn wanted(&self, settings: &LiveSettings, has_wal: bool) -> WantedPartitions {
        let now = Instant::now();
        let mut state = self.0.lock();
        if state.refreshed.is_none_or(|time| now - time >= REFRESH_INTERVAL) {
            state.refreshed = Some(now);
            state.last_fetched.retain(|_, time| now - *time < SERVED_TIME);
            let path =
                |partition: &TopicPartition| settings.batch_rule(&TopicRef::Id(partition.topic)).write_path;
            let has_early_acks = settings.early_acks.is_in_use();
            let served = state.last_fetched.keys().copied();
            let is_urgent = |partition| match path(&partition) {
                WritePath::Fast => true,
                WritePath::Auto => has_early_acks,
                WritePath::Cheap => false,
            };
            let wants_any = has_wal || served.clone().any(is_urgent);
            state.wanted =
                wants_any.then(|| Arc::new(served.filter(|one| path(one) != WritePath::Cheap).collect()));
        }
        state.wanted.clone()
    }
}
