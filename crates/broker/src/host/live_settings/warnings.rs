//! Warnings about the configuration. Each is logged once.

use ottla_core::config::key_without_effect;
use ottla_sync::Mutex;
use std::collections::BTreeSet;

/// The warnings that were logged.
#[derive(Debug, Default)]
pub(in crate::host) struct Warnings {
    pub(super) logged_keys: Mutex<BTreeSet<&'static str>>,
}

impl Warnings {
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
