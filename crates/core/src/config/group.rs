//! The settings in force for a group: its own values, within the broker's bounds, or the broker's (G-10 to G-14).

use super::check::{ConfigError, Kind, items};
use super::group_key::{self, DEAD_LETTER_TOPIC, OFFSET_RESET, RACK_TAGS, group_keys};
use super::offset_reset::OffsetReset;
use ottla_types::Millis;
use std::collections::{BTreeMap, BTreeSet};

/// The broker's settings of consumer, share and streams groups.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) struct GroupSettings {
    /// By the name of the group's key.
    numbers: BTreeMap<&'static str, BoundedNumber>,
    rack_tags: String,
    pub(crate) assignors: Vec<String>,
    pub(crate) consumer_max_size: usize,
    pub(crate) share_max_size: usize,
    pub(crate) streams_max_size: usize,
    pub(crate) may_upgrade: bool,
    pub(crate) may_downgrade: bool,
}

/// The broker's value of a key that groups may set, and its bounds.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
struct BoundedNumber {
    value: i32,
    min: i32,
    max: i32,
}

/// The broker's key for a bound of a group's key. `side` is `min` or `max`.
fn bound_key(name: &str, side: &str) -> String {
    let (group_type, rest) = name.split_once('.').unwrap_or_default();
    format!("group.{group_type}.{side}.{}", rest.trim_start_matches("num."))
}

impl GroupSettings {
    /// `text` gives the value in force of a broker key.
    pub(super) fn resolve(text: impl Fn(&str) -> String) -> GroupSettings {
        let numbers = group_keys().filter(|key| matches!(key.kind, Kind::Int(..))).map(|key| {
            let value = text(&format!("group.{}", key.name)).parse().unwrap_or_default();
            let bound = |side, default| text(&bound_key(key.name, side)).parse().unwrap_or(default);
            (key.name, BoundedNumber { value, min: bound("min", 0), max: bound("max", i32::MAX) })
        });
        let size = |name| text(name).parse().unwrap_or(usize::MAX);
        let policy = text("group.consumer.migration.policy").to_ascii_lowercase();
        GroupSettings {
            numbers: numbers.collect(),
            rack_tags: text(&format!("group.{RACK_TAGS}")),
            assignors: items(&text("group.consumer.assignors")).map(str::to_owned).collect(),
            consumer_max_size: size("group.consumer.max.size"),
            share_max_size: size("group.share.max.size"),
            streams_max_size: size("group.streams.max.size"),
            may_upgrade: matches!(&*policy, "bidirectional" | "upgrade"),
            may_downgrade: matches!(&*policy, "bidirectional" | "downgrade"),
        }
    }

    /// The settings of a group with this configuration.
    pub(crate) fn of_group<'a>(&'a self, own: Option<&'a BTreeMap<String, String>>) -> GroupConfig<'a> {
        GroupConfig { broker: self, own }
    }

    /// Checks the broker's own values.
    pub(super) fn check(&self) -> Result<(), ConfigError> {
        if self.assignors.is_empty() {
            return Err(ConfigError::NullValue("group.consumer.assignors".to_owned()));
        }
        for (name, number) in &self.numbers {
            let value = number.value.to_string();
            if let Some(expected) = self.unmet_expectation(name, &value) {
                return Err(ConfigError::BadValue { name: format!("group.{name}"), value, expected });
            }
        }
        self.of_group(None).check()
    }

    /// Checks one key of a group (G-12).
    pub(crate) fn check_key(&self, name: &str, value: &str) -> Result<(), ConfigError> {
        let key = group_key::find(name).ok_or_else(|| ConfigError::UnknownKey(name.to_owned()))?;
        key.kind.check(name, value)?;
        self.unmet_expectation(name, value.trim()).map_or(Ok(()), |expected| {
            Err(ConfigError::BadValue { name: name.to_owned(), value: value.to_owned(), expected })
        })
    }

    fn unmet_expectation(&self, name: &str, value: &str) -> Option<String> {
        if let Some(&BoundedNumber { min, max, .. }) = self.numbers.get(name) {
            let is_within = value.parse().is_ok_and(|value: i32| (min..=max).contains(&value));
            let bounds = bound_key(name, "{min,max}");
            return (!is_within).then(|| format!("a number from {min} to {max} (the broker's {bounds})"));
        }
        let expected = match name {
            OFFSET_RESET if OffsetReset::parse(value).is_none() => {
                "latest, earliest, or by_duration: followed by an ISO 8601 duration such as PT1H"
            }
            DEAD_LETTER_TOPIC if value.starts_with("__") => "a name that does not begin with __",
            RACK_TAGS if items(value).collect::<BTreeSet<_>>().len() < items(value).count() => {
                "a list without duplicates"
            }
            _ => return None,
        };
        Some(expected.to_owned())
    }
}

/// The times of the members of a group.
#[derive(Clone, Copy, Debug)]
pub(crate) struct GroupTimes {
    pub(crate) assignment_interval: Millis,
    pub(crate) heartbeat_interval: Millis,
    pub(crate) session_timeout: Millis,
}

/// How a share group delivers records.
#[derive(Clone, Copy, Debug)]
pub struct ShareConfig<'a> {
    /// How long a member may hold a record (G-124).
    pub lock_duration: Millis,
    /// How often a record is delivered at most (G-123).
    pub delivery_limit: i16,
    /// How many offsets of a partition may be in flight (G-125).
    pub window: i64,
    /// Where a partition without a start offset starts (G-128).
    pub offset_reset: OffsetReset,
    /// Only records of committed transactions are delivered (G-129).
    pub is_read_committed: bool,
    /// Members may extend their locks.
    pub may_renew: bool,
    /// The dead-letter queue (G-145).
    pub dead_letter_topic: Option<&'a str>,
    /// A dead letter has the key and value of its record (G-147).
    pub copies_dead_letters: bool,
}

/// The settings of one group.
#[derive(Clone, Copy, Debug)]
pub struct GroupConfig<'a> {
    broker: &'a GroupSettings,
    own: Option<&'a BTreeMap<String, String>>,
}

impl<'a> GroupConfig<'a> {
    /// The settings of deliveries.
    pub fn share(self) -> ShareConfig<'a> {
        let is = |name, word| self.text(name).is_some_and(|value| value.eq_ignore_ascii_case(word));
        ShareConfig {
            lock_duration: Millis(self.number("share.record.lock.duration.ms")),
            delivery_limit: self.number("share.delivery.count.limit") as i16,
            window: self.number("share.partition.max.record.locks"),
            offset_reset: self.text(OFFSET_RESET).and_then(OffsetReset::parse).unwrap_or(OffsetReset::Latest),
            is_read_committed: is("share.isolation.level", "read_committed"),
            may_renew: !is("share.renew.acknowledge.enable", "false"),
            dead_letter_topic: self.text(DEAD_LETTER_TOPIC).filter(|name| !name.is_empty()),
            copies_dead_letters: is("errors.deadletterqueue.copy.record.enable", "true"),
        }
    }

    pub(crate) fn consumer_times(self) -> GroupTimes {
        self.times([
            "consumer.assignment.interval.ms",
            "consumer.heartbeat.interval.ms",
            "consumer.session.timeout.ms",
        ])
    }

    pub(crate) fn share_times(self) -> GroupTimes {
        self.times([
            "share.assignment.interval.ms",
            "share.heartbeat.interval.ms",
            "share.session.timeout.ms",
        ])
    }

    pub(crate) fn streams_times(self) -> GroupTimes {
        self.times([
            "streams.assignment.interval.ms",
            "streams.heartbeat.interval.ms",
            "streams.session.timeout.ms",
        ])
    }

    pub(crate) fn standby_replicas(self) -> usize {
        self.number("streams.num.standby.replicas") as usize
    }

    pub(crate) fn initial_rebalance_delay(self) -> Millis {
        Millis(self.number("streams.initial.rebalance.delay.ms"))
    }

    pub(crate) fn rack_tags(self) -> impl Iterator<Item = &'a str> {
        items(self.text(RACK_TAGS).unwrap_or(&self.broker.rack_tags))
    }

    /// Checks that members can keep their sessions.
    pub(crate) fn check(self) -> Result<(), ConfigError> {
        let all = [
            ("consumer", self.consumer_times()),
            ("share", self.share_times()),
            ("streams", self.streams_times()),
        ];
        let wrong = all.into_iter().find(|(_, times)| times.session_timeout <= times.heartbeat_interval);
        let Some((group_type, times)) = wrong else { return Ok(()) };
        Err(ConfigError::Contradiction {
            name: format!(
                "{}{group_type}.session.timeout.ms",
                if self.own.is_some() { "" } else { "group." }
            ),
            value: times.session_timeout.0.to_string(),
            why: format!("it must be longer than the heartbeat interval, {} ms", times.heartbeat_interval.0),
        })
    }

    fn times(self, names: [&str; 3]) -> GroupTimes {
        let [assignment_interval, heartbeat_interval, session_timeout] =
            names.map(|name| Millis(self.number(name)));
        GroupTimes { assignment_interval, heartbeat_interval, session_timeout }
    }

    fn text(self, name: &str) -> Option<&'a str> {
        Some(self.own?.get(name)?.trim())
    }

    /// The bounds may have changed since the group's value was stored (G-13).
    fn number(self, name: &str) -> i64 {
        let own = self.text(name).and_then(|text| text.parse().ok());
        let clamp = |broker: &BoundedNumber| own.unwrap_or(broker.value).min(broker.max).max(broker.min);
        self.broker.numbers.get(name).map_or(0, clamp).into()
    }
}
