//! The settings of a broker that decide for how long data is kept. The log remembers them, so that a start without them
//! deletes nothing, and a shorter value takes effect only after a grace period.

use super::Settings;
use super::check::items;
use std::collections::{BTreeMap, BTreeSet};

/// Values by their keys. Retention is always in milliseconds.
pub type Protections = BTreeMap<String, String>;

/// Which values of a key keep more data.
#[derive(Clone, Copy)]
enum Scale {
    /// Larger numbers.
    Number,
    /// Larger numbers, and most of all a negative one, which means no limit.
    Limit,
    /// Fewer items.
    Items,
    /// `false`.
    Switch,
}

/// The key of the time-based retention.
pub const RETENTION: &str = "log.retention.ms";
/// The key of the history's window.
pub const HISTORY: &str = "ottla.history.ms";

const KEYS: [(&str, Scale); 8] = [
    ("log.cleaner.delete.retention.ms", Scale::Number),
    ("log.cleaner.enable", Scale::Switch),
    ("log.cleaner.min.compaction.lag.ms", Scale::Number),
    ("log.cleanup.policy", Scale::Items),
    ("log.retention.bytes", Scale::Limit),
    (RETENTION, Scale::Limit),
    ("offsets.retention.minutes", Scale::Number),
    (HISTORY, Scale::Number),
];

/// Whether the log remembers this key.
pub fn is_protection(name: &str) -> bool {
    KEYS.iter().any(|(known, _)| *known == name)
}

/// Whether `new` could delete data that `old` would keep.
fn protects_less(name: &str, new: &str, old: &str) -> bool {
    let number = |text: &str| text.trim().parse::<i64>().unwrap_or(i64::MAX);
    let limit = |text: &str| u64::try_from(number(text)).unwrap_or(u64::MAX);
    let is_on = |text: &str| text.trim().eq_ignore_ascii_case("true");
    match KEYS.iter().find(|(known, _)| *known == name).map(|(_, scale)| *scale) {
        Some(Scale::Number) => number(new) < number(old),
        Some(Scale::Limit) => limit(new) < limit(old),
        Some(Scale::Items) => !BTreeSet::from_iter(items(new)).is_subset(&BTreeSet::from_iter(items(old))),
        Some(Scale::Switch) => is_on(new) && !is_on(old),
        None => false,
    }
}

impl Settings {
    /// The protections that were given explicitly.
    pub fn given_protections(&self) -> Protections {
        let has_retention =
            ["log.retention.minutes", "log.retention.hours"].iter().any(|name| self.given(name).is_some());
        let names = KEYS.iter().map(|(name, _)| *name);
        let given = names.filter(|name| self.given(name).is_some() || (*name == RETENTION && has_retention));
        given.map(|name| (name.to_owned(), self.protection(name))).collect()
    }

    /// The effective value of one of these keys.
    pub fn protection(&self, name: &str) -> String {
        self.value(name).unwrap_or_default().trim().to_owned()
    }

    /// The effective values of all these keys once every grace period has ended. `self` holds the configured settings,
    /// and `in_force` the settings with the stored values applied.
    pub fn eventual_protections(&self, in_force: &Settings) -> Protections {
        let mut values =
            Protections::from_iter(KEYS.map(|(name, _)| (name.to_owned(), in_force.protection(name))));
        values.extend(self.given_protections());
        values
    }

    /// The first configured key that could delete data that `others` would keep, along with both values.
    pub fn weaker_protection(&self, others: &Protections) -> Option<[String; 3]> {
        self.given_protections().into_iter().find_map(|(name, own)| {
            let other = others.get(&name).filter(|other| protects_less(&name, &own, other))?;
            Some([name, own, other.clone()])
        })
    }

    /// The protections that were given, and keep data that the defaults would delete.
    pub fn protections_beyond_defaults(&self) -> Protections {
        let defaults = Settings::default();
        let mut given = self.given_protections();
        given.retain(|name, own| protects_less(name, &defaults.protection(name), own));
        given
    }

    /// The stored values that override these settings, because the key is either omitted or set to keep less data.
    pub(crate) fn overruled_by(&self, kept: &Protections) -> Protections {
        let given = self.given_protections();
        let overrules = |name: &str, old: &str| match given.get(name) {
            Some(new) => protects_less(name, new, old),
            None => is_protection(name) && self.protection(name) != old,
        };
        let held = kept.iter().filter(|(name, old)| overrules(name, old));
        held.map(|(name, old)| (name.clone(), old.clone())).collect()
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_remembered_value_holds_unless_one_is_given_that_protects_as_much() {
        for (kept, given, holds) in [
            ("log.retention.ms=-1", "", true),
            ("log.retention.ms=1000", "", true),
            ("log.retention.ms=604800000", "", false),
            ("log.retention.ms=-1", "log.retention.hours=9999", true),
            ("log.retention.ms=3600000", "log.retention.hours=1", false),
            ("log.retention.ms=3600000", "log.retention.minutes=-1", false),
            ("log.retention.bytes=-1", "log.retention.bytes=1000000", true),
            ("ottla.history.ms=1000", "ottla.history.ms=0", true),
            ("offsets.retention.minutes=9", "offsets.retention.minutes=10", false),
            ("log.cleanup.policy=compact", "log.cleanup.policy=delete", true),
            ("log.cleanup.policy=compact,delete", "log.cleanup.policy=delete", false),
            ("log.cleaner.enable=false", "log.cleaner.enable=TRUE", true),
            ("log.cleaner.enable=true", "log.cleaner.enable=false", false),
        ] {
            let pairs = |text: &str| {
                Protections::from_iter(
                    text.split_once('=').map(|(name, value)| (name.to_owned(), value.to_owned())),
                )
            };
            let held = Settings::default().overlaid(&pairs(given)).overruled_by(&pairs(kept));
            assert_eq!(held, pairs(if holds { kept } else { "" }), "{kept} and {given}");
        }
    }
}
