//! What keys say about each other, checked for settings as a whole.

use super::{ConfigError, Process, Settings, TopicSettings, check_broker_config};
use std::collections::BTreeMap;
use std::net::IpAddr;

/// The codes that `ottla.findings.silence` accepts.
pub const FINDING_CODES: &[&str] = &[
    "auto-commit",
    "offset-off-by-one",
    "no-rewind",
    "read-uncommitted",
    "shared-transactional-id",
    "transactional-id-per-transaction",
    "transaction-timeout",
    "slow-transaction-steps",
    "duplicate-processing",
    "unfenced-offsets",
    "offset-beyond-end",
    "uncommitted-partition",
    "refused-commit",
    "poison-record",
    "outbox-stopped",
    "outbox-recovered",
    "outbox-rows-deleted",
    "outbox-unlimited-wal",
    "outbox-ignored-change",
    "outbox-cleanup-fails",
    "outbox-unpublished-rows",
    "outbox-unprotected",
    "outbox-stale-slot",
    "outbox-input-withheld",
];

impl Settings {
    /// Builds the settings from configuration that uses Kafka's key names. Omitted keys get their defaults.
    ///
    /// # Errors
    /// A key is unknown, or a value is not one its key takes.
    pub fn from_configs(given: &BTreeMap<String, String>) -> Result<Settings, ConfigError> {
        for (name, value) in given {
            check_broker_config(name, value)?;
        }
        let settings = Settings::resolve(given.clone(), Process::default());
        settings.check()?;
        Ok(settings)
    }

    /// Checks the constraints between keys.
    pub(crate) fn check(&self) -> Result<(), ConfigError> {
        let contradiction = |name: &str, value: i64, why: String| {
            Err(ConfigError::Contradiction { name: name.to_owned(), value: value.to_string(), why })
        };
        let least = self.group_min_session_timeout;
        let most = self.group_max_session_timeout;
        if least > most {
            let why = format!("group.max.session.timeout.ms is {}, so no member could join a group", most.0);
            return contradiction("group.min.session.timeout.ms", least.0, why);
        }
        let replicas = self.default_replication_factor;
        if replicas > 1 && !self.clamp_replication_factor {
            let why = "there is only one broker, so no topic could be created with this default; set \
                ottla.clamp.replication.factor=true to treat any factor as 1"
                .to_owned();
            return contradiction("default.replication.factor", replicas.into(), why);
        }
        if self.retention_ms() == 0 {
            let name = "log.retention.ms".to_owned();
            let value = "0".to_owned();
            return Err(ConfigError::BadValue { name, value, expected: "-1, or at least 1".to_owned() });
        }
        self.check_connections()?;
        self.check_silences()?;
        self.early_ack_pattern()?;
        self.groups.check()?;
        TopicSettings::resolve(self, &BTreeMap::new()).check()
    }

    fn check_silences(&self) -> Result<(), ConfigError> {
        let name = "ottla.findings.silence";
        let value = self.value(name).unwrap_or_default();
        let is_known =
            |entry: &str| FINDING_CODES.contains(&entry.split(':').next().unwrap_or_default().trim());
        if value.split(',').filter(|entry| !entry.trim().is_empty()).all(is_known) {
            return Ok(());
        }
        let expected =
            format!("a list of CODE or CODE:NAME, where CODE is one of {}", FINDING_CODES.join(", "));
        Err(ConfigError::BadValue { name: name.to_owned(), value, expected })
    }

    fn check_connections(&self) -> Result<(), ConfigError> {
        let name = "connections.max.idle.ms";
        if let Some(value) = self.value(name).filter(|value| value.trim().parse() == Ok(0)) {
            let expected = "-1, or at least 1".to_owned();
            return Err(ConfigError::BadValue { name: name.to_owned(), value, expected });
        }
        let name = "max.connections.per.ip.overrides";
        let value = self.value(name).unwrap_or_default();
        if connections_of_addresses(&value).is_none() {
            let expected =
                "a comma-separated list of address:number, for example 10.0.0.1:20,::1:5".to_owned();
            return Err(ConfigError::BadValue { name: name.to_owned(), value, expected });
        }
        if value.trim().is_empty() && self.value("max.connections.per.ip").as_deref() == Some("0") {
            return Err(ConfigError::Contradiction {
                name: "max.connections.per.ip".to_owned(),
                value: "0".to_owned(),
                why: format!("{name} lists no addresses, so no client could connect"),
            });
        }
        Ok(())
    }
}

/// Parses per-address connection limits from a comma-separated list of `address:number`. Returns `None` if the text is
/// malformed.
pub fn connections_of_addresses(text: &str) -> Option<BTreeMap<IpAddr, usize>> {
    let entries = text.split(',').map(str::trim).filter(|entry| !entry.is_empty());
    let limit = |entry: &str| {
        let (address, most) = entry.rsplit_once(':')?;
        let address: IpAddr = address.trim().parse().ok()?;
        Some((address.to_canonical(), most.trim().parse().ok()?))
    };
    entries.map(limit).collect()
}
