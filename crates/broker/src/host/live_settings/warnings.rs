//! Warnings about the configuration. Each is logged once.

use ottla_core::config::key_without_effect;
use ottla_sync::Mutex;
use std::collections::BTreeSet;
use std::sync::atomic::{AtomicBool, Ordering};

/// The warnings that were logged.
#[derive(Debug, Default)]
pub(in crate::host) struct Warnings {
    pub(super) logged_keys: Mutex<BTreeSet<&'static str>>,
    has_logged_producers: AtomicBool,
}

impl Warnings {
    /// Logs that producers are forgotten before they expire, because there are too many.
    pub(in crate::host) fn forgotten_producers(&self) {
        if !self.has_logged_producers.swap(true, Ordering::Relaxed) {
            tracing::warn!(
                "there are more producers than ottla.producers.max: the least recently used are evicted, and \
                 a batch that an evicted producer retries is appended again"
            );
        }
    }

    /// Logs those of these keys that have no effect.
    pub(super) fn keys_without_effect<'a>(&self, names: impl Iterator<Item = &'a str>) {
        let mut keys = names.filter_map(|name| Some((name, key_without_effect(name)?))).peekable();
        if keys.peek().is_none() {
            return;
        }
        let mut logged = self.logged_keys.lock();
        let keys =
            Vec::from_iter(keys.filter(|(_, key)| logged.insert(key)).map(|(name, _)| name)).join(", ");
        if !keys.is_empty() {
            tracing::warn!(
                keys,
                "these settings are accepted for compatibility with Kafka but have no effect"
            );
        }
    }
}
