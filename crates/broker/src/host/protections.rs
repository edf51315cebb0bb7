//! Stores the settings that protect data in the log: at once where they protect more, and after a grace period where
//! they protect less. Until then the earlier values are in force, so a start with a wrong value can be taken back.

use ottla_core::Shard;
use ottla_core::config::{HISTORY, Protections, RETENTION, Settings};
use ottla_store::Log;
use ottla_types::Millis;
use ottla_types::record::LogRecord;

const TARGET: &str = "ottla::retention";
/// The minimum window to assume for a history whose setting is not stored.
const ASSUMED_HISTORY: Millis = Millis(24 * 3_600_000);
/// Records this far past the default retention suggest that the broker previously ran with a longer retention.
const OVERDUE_MARGIN: Millis = Millis(24 * 3_600_000);
/// The delay before retrying a record that the log rejected.
const RETRY_PAUSE: Millis = Millis(1000);

#[derive(Debug, Default)]
pub(super) struct ProtectionTimer {
    /// When to next compare the stored settings with the configured ones. `None` once the log is up to date.
    next_look: Option<Millis>,
    grace_end: Millis,
    /// Whether the default retention waits for the end of the grace period.
    defers_default: bool,
}

impl ProtectionTimer {
    /// Call this before anything reads the settings of the shard.
    pub(super) fn start(now: Millis, shard: &mut Shard, log: &Log) -> ProtectionTimer {
        shard.assume_protections(assumed(shard, log));
        let catalog = shard.catalog();
        let given = catalog.given_settings().given_protections();
        let grace = catalog.settings().retention_grace;
        for (key, stored) in catalog.held_protections() {
            match given.get(&key) {
                None => tracing::info!(
                    target: TARGET,
                    key,
                    value = stored,
                    "the key was not set at startup, so it keeps the value stored with the data"
                ),
                Some(new) => tracing::warn!(
                    target: TARGET,
                    key,
                    stored,
                    new,
                    grace_ms = grace.0,
                    "the new settings shorten how long data is kept, and take effect after \
                     ottla.retention.grace.ms; to prevent that, restart without the new value"
                ),
            }
        }
        let defers_default = defer_default_retention(now, shard);
        ProtectionTimer { next_look: Some(now), grace_end: now.after(grace), defers_default }
    }

    pub(super) fn deadline(&self) -> Option<Millis> {
        self.next_look
    }

    /// The record that the log needs now, if any.
    #[inline]
    pub(super) fn consider(&mut self, now: Millis, shard: &Shard) -> Option<LogRecord> {
        self.next_look.filter(|due| *due <= now).and_then(|_| self.look(now, shard))
    }

    fn look(&mut self, now: Millis, shard: &Shard) -> Option<LogRecord> {
        let catalog = shard.catalog();
        let mut given = catalog.given_settings().given_protections();
        let shortened = given.len();
        if now < self.grace_end {
            let held = catalog.held_protections();
            given.retain(|key, _| !held.contains_key(key));
        }
        let mut is_waiting = given.len() < shortened;
        let mut wanted = catalog.kept_protections();
        if self.defers_default && now < self.grace_end {
            wanted.remove(RETENTION);
            is_waiting = true;
        } else if self.defers_default {
            wanted.insert(RETENTION.to_owned(), Settings::default().protection(RETENTION));
        }
        wanted.extend(given);
        wanted.extend(shard.access_control_to_store());
        let record = catalog.protections_record(wanted);
        self.next_look = match record {
            Some(_) => Some(now.after(RETRY_PAUSE)),
            None => is_waiting.then_some(self.grace_end),
        };
        record
    }
}

/// A jump forward shortens the retention of all records, and gets the same grace period.
#[cold]
pub(super) fn warn_of_clock_jump(shard: &Shard, jump: Millis) {
    tracing::warn!(
        target: TARGET,
        jump_seconds = jump.0 / 1000,
        grace_ms = shard.catalog().settings().retention_grace.0,
        "the wall clock has jumped forward, and retention follows it after ottla.retention.grace.ms; if the new \
         time is wrong, correct it before then"
    );
}

/// Older versions did not store the retention. If the records suggest that it was longer than the default, and none was
/// configured at startup, the operator gets the grace period to set it.
fn defer_default_retention(now: Millis, shard: &mut Shard) -> bool {
    let catalog = shard.catalog();
    let mut assumed = catalog.kept_protections();
    if assumed.contains_key(RETENTION) || catalog.given_settings().given_protections().contains_key(RETENTION)
    {
        return false;
    }
    let Some(topic) = shard.topic_past_default_retention(Millis(now.0 - OVERDUE_MARGIN.0)) else {
        return false;
    };
    tracing::warn!(
        target: TARGET,
        topic,
        grace_ms = catalog.settings().retention_grace.0,
        "records older than the default retention will be deleted after ottla.retention.grace.ms; to keep them, \
         restart with a longer log.retention.ms"
    );
    assumed.insert(RETENTION.to_owned(), "-1".to_owned());
    shard.assume_protections(assumed);
    true
}

/// The values that the broker probably ran with before, for keys that are not stored in the log.
fn assumed(shard: &Shard, log: &Log) -> Protections {
    let catalog = shard.catalog();
    let given = catalog.given_settings();
    let defaults = Settings::default();
    let mut assumed = Protections::new();
    if catalog.topics().next().is_some() {
        assumed.extend(
            given.given_protections().into_keys().map(|key| (key.clone(), defaults.protection(&key))),
        );
    }
    if let Some(span) = log.history_span().filter(|_| given.history.is_none()) {
        assumed.insert(HISTORY.to_owned(), span.max(ASSUMED_HISTORY).0.to_string());
    }
    assumed.extend(shard.protections_of_cluster());
    assumed
}
