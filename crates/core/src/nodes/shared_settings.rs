//! The settings that must be equal on all nodes, because a replica enforces them or a successor inherits them.
//!
//! The log stores the accepted *versions* of these settings: normally one, or several during a rolling change. A node
//! may serve and lead if its settings match those stored for its version, or if its version is newer than all of them.

use crate::config::{Kind, Settings, broker_key, list_items, split_outbox_key};
use ottla_types::record::SharedSettings;
use std::collections::{BTreeMap, BTreeSet};
use std::fmt::{self, Display};

/// The key that numbers the versions.
const VERSION_KEY: &str = "ottla.cluster.settings.version";
/// Marks a value as a digest. It is followed by the key id, a colon, and the digest.
const DIGEST_PREFIX: &str = "hmac:";

/// Kafka's keys are shared unless they have one of these prefixes, which describe the machine, its capacity or its
/// certificate. This list must stay stable, because a node is rejected if the values it computes differ from the log's.
const LOCAL_PREFIXES: [&str; 20] = [
    "advertised.listeners",
    "broker.",
    "cluster.id",
    "config.providers",
    "listener.security.protocol.map",
    "listeners",
    "log.cleaner.dedupe.buffer.size",
    "log.dir",
    "max.connection",
    "max.incremental.",
    "node.id",
    "num.io.threads",
    "num.network.threads",
    "queued.max.",
    "replica.selector.class",
    "socket.listen.",
    "ssl.key.",
    "ssl.keystore.",
    "ssl.truststore.password",
    "ssl.truststore.type",
];
/// Ottla's own keys are local to a node unless they have one of these prefixes.
const SHARED_OWN_PREFIXES: [&str; 5] =
    ["ottla.allow.", "ottla.clamp.", "ottla.history.", "ottla.producers.", "ottla.sasl."];

/// The shared settings of a node that differ from their defaults. `listeners` has the name and the protocol of each
/// listener. `digest` hides a secret: it returns the id of its key, a colon, and a keyed digest.
pub fn shared_settings(
    settings: &Settings,
    listeners: &BTreeMap<String, &str>,
    digest: &dyn Fn(&str) -> String,
) -> SharedSettings {
    let defaults = Settings::default();
    let mut values = BTreeMap::new();
    for name in settings.all_given().keys().map(|name| in_milliseconds(name)) {
        let Some(key) = broker_key(name).filter(|key| key.has_effect && is_shared(key.name)) else {
            continue;
        };
        let value_in = |settings: &Settings| {
            // Use a buffer's configured size, because its effective size depends on the node's memory.
            let size = settings.given(name).filter(|_| settings.memory.value(name).is_some());
            let value = size.map(str::to_owned).or_else(|| settings.value(name));
            normal_form(key.name, key.kind, &value.unwrap_or_default())
        };
        let value = value_in(settings);
        let omitted = match name {
            // Stored versions omit this key if it is false, and a node's values must equal theirs.
            "ottla.sasl.close.revoked" => "false".to_owned(),
            _ => value_in(&defaults),
        };
        // For the same reason, an outbox that does not delete counts as one that decides by its table.
        if key.name == "ottla.outbox.NAME.delete" && value == "false" {
            continue;
        }
        // Keep a per-listener key even at its default, because it may override a different value set for all listeners.
        if !name.starts_with("listener.name.") && value == omitted {
            continue;
        }
        // A URL may contain a password, and certificates are too long for a message.
        let is_hidden =
            key.kind == Kind::Password || name.ends_with(".url") || name.ends_with(".certificates");
        let value =
            if is_hidden { format!("{DIGEST_PREFIX}{}", digest(&format!("{name}={value}"))) } else { value };
        values.insert(name.to_owned(), value);
    }
    let listeners: Vec<String> =
        listeners.iter().map(|(name, protocol)| format!("{name}:{protocol}")).collect();
    values.insert("listeners".to_owned(), listeners.join(","));
    SharedSettings { version: settings.cluster_settings_version, values: values.into_iter().collect() }
}

/// Whether a key must be equal on all nodes, because it does not describe one machine.
pub fn is_shared(name: &str) -> bool {
    if let Some((_, rest)) = split_outbox_key(name) {
        return !["url", "password"].contains(&rest);
    }
    let begins_with = |prefixes: &[&str]| prefixes.iter().any(|prefix| name.starts_with(prefix));
    let is_own = name.starts_with("ottla.");
    !name.ends_with(".location")
        && if is_own { begins_with(&SHARED_OWN_PREFIXES) } else { !begins_with(&LOCAL_PREFIXES) }
}

fn in_milliseconds(name: &str) -> &str {
    match name {
        "log.retention.hours" | "log.retention.minutes" => "log.retention.ms",
        "log.roll.hours" => "log.roll.ms",
        _ => name,
    }
}

/// Normalizes a value so that equivalent spellings compare equal.
fn normal_form(name: &str, kind: Kind, value: &str) -> String {
    let sorted = |separator: &str| {
        let items = value.split(separator).map(str::trim).filter(|item| !item.is_empty());
        Vec::from_iter(items.collect::<BTreeSet<_>>()).join(separator)
    };
    let text = value.trim();
    match kind {
        _ if name == "super.users" => sorted(";"),
        // Order matters here, because the first assignor is the default.
        Kind::List(_) if name.ends_with(".assignors") => list_items(value).collect::<Vec<_>>().join(","),
        Kind::List(_) => sorted(","),
        Kind::Boolean | Kind::OneOfAnyCase(_) => text.to_ascii_lowercase(),
        Kind::Password => value.to_owned(),
        Kind::Int(..) | Kind::Long(..) | Kind::NonZero(..) => {
            text.parse::<i64>().map_or_else(|_| text.to_owned(), |number| number.to_string())
        }
        Kind::Double(..) => text.parse::<f64>().map_or_else(|_| text.to_owned(), |number| number.to_string()),
        _ => text.to_owned(),
    }
}

/// A key that has different values on a node and in its cluster. None stands for the default.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Difference {
    key: String,
    of_node: Option<String>,
    of_cluster: Option<String>,
}

impl Display for Difference {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let show = |value: &Option<String>| match value {
            None => "the default".to_owned(),
            Some(value) if value.starts_with(DIGEST_PREFIX) => "a hidden value".to_owned(),
            Some(value) => format!("{value:?}"),
        };
        write!(
            f,
            "{} ({} on the node, {} in the cluster)",
            self.key,
            show(&self.of_node),
            show(&self.of_cluster)
        )
    }
}

/// Why a node may neither serve nor lead.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum SettingsMismatch {
    /// The cluster has different values for the node's settings version.
    Values {
        /// Never empty.
        differences: Vec<Difference>,
        /// The newest version of the cluster.
        newest: i32,
    },
    /// The cluster has gone on to a newer version.
    Outdated {
        /// The version of the node.
        version: i32,
        /// The newest version of the cluster.
        newest: i32,
    },
}

impl Display for SettingsMismatch {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            SettingsMismatch::Values { differences, newest } => {
                let differences: Vec<String> = differences.iter().map(ToString::to_string).collect();
                write!(
                    f,
                    "the node's settings differ from the cluster's in {}; use the cluster's values or, to \
                     change them cluster-wide, restart each node with the new values and {VERSION_KEY}={}",
                    differences.join(", "),
                    i64::from(*newest) + 1
                )
            }
            SettingsMismatch::Outdated { version, newest } => write!(
                f,
                "{VERSION_KEY} is {version} on the node and {newest} in the cluster; start the node with the \
                 cluster's current settings"
            ),
        }
    }
}

/// Checks a node against the accepted versions, which are in ascending order.
///
/// # Errors
/// The node may neither serve nor lead.
pub fn check_settings(accepted: &[SharedSettings], node: &SharedSettings) -> Result<(), SettingsMismatch> {
    let Some(newest) = accepted.last().map(|newest| newest.version).filter(|newest| *newest >= node.version)
    else {
        return Ok(());
    };
    let same_version = accepted.iter().find(|one| one.version == node.version);
    let cluster = same_version.ok_or(SettingsMismatch::Outdated { version: node.version, newest })?;
    let differences = differences(node, cluster);
    if differences.is_empty() { Ok(()) } else { Err(SettingsMismatch::Values { differences, newest }) }
}

fn differences(node: &SharedSettings, cluster: &SharedSettings) -> Vec<Difference> {
    let keys: BTreeSet<&String> = node.values.iter().chain(&cluster.values).map(|(key, _)| key).collect();
    let difference = |key: &String| {
        let value_in = |settings: &SharedSettings| {
            settings.values.iter().find(|(name, _)| name == key).map(|(_, value)| value.clone())
        };
        Difference { key: key.clone(), of_node: value_in(node), of_cluster: value_in(cluster) }
    };
    keys.into_iter()
        .map(difference)
        .filter(|one| one.of_node != one.of_cluster && !has_other_key(one))
        .collect()
}

/// Digests cannot be compared after the secret of the cluster was replaced. The next leader records new ones.
fn has_other_key(difference: &Difference) -> bool {
    let key_id = |value: &Option<String>| {
        Some(value.as_ref()?.strip_prefix(DIGEST_PREFIX)?.split_once(':')?.0.to_owned())
    };
    key_id(&difference.of_node)
        .zip(key_id(&difference.of_cluster))
        .is_some_and(|(node, cluster)| node != cluster)
}

/// The versions to accept, given the settings of the live nodes (`None` if not known yet). Adds newer versions, and
/// drops those that every node has moved past.
pub(super) fn next_accepted(
    accepted: &[SharedSettings],
    live: &[Option<&SharedSettings>],
) -> Vec<SharedSettings> {
    let mut known: Vec<&SharedSettings> = live.iter().flatten().copied().collect();
    known.sort_by_key(|node| node.version);
    let mut next = accepted.to_vec();
    for node in &known {
        if check_settings(&next, node).is_ok() {
            next.retain(|one| one.version != node.version);
            next.push((*node).clone());
            next.sort_by_key(|one| one.version);
        }
    }
    if let Some(oldest) = known.first().filter(|_| known.len() == live.len()) {
        next.retain(|one| one.version >= oldest.version);
    }
    next
}

#[cfg(test)]
mod tests {
    use super::*;

    fn of(given: &[(&str, &str)], key_id: u8) -> SharedSettings {
        let given = given.iter().map(|(name, value)| ((*name).to_owned(), (*value).to_owned())).collect();
        let listeners = BTreeMap::from([("A".to_owned(), "SSL")]);
        let digest = |text: &str| format!("{key_id}:{}", text.bytes().map(u64::from).sum::<u64>());
        shared_settings(&Settings::default().overlaid(&given), &listeners, &digest)
    }

    #[test]
    fn spelling_defaults_and_the_keys_of_one_machine_make_no_difference() {
        let plain =
            [("super.users", "User:a;User:b"), ("log.retention.ms", "3600000"), ("num.partitions", "3")];
        let other = [
            ("super.users", "User:b; User:a"),
            ("log.retention.hours", "1"),
            ("num.partitions", " +3"),
            ("delete.topic.enable", "TRUE"),
            ("node.id", "7"),
            ("ottla.outbox.shop.delete", "False"),
            ("max.connections", "5"),
            ("num.io.threads", "5"),
            ("ottla.recent.bytes", "5"),
            ("listener.name.a.ssl.keystore.password", "own"),
            ("ssl.truststore.location", "/own"),
        ];
        assert_eq!(of(&plain, 1), of(&other, 1));
    }

    #[test]
    fn each_key_of_security_retention_and_groups_is_named_and_no_secret_is_shown() {
        for (key, value) in [
            ("authorizer.class.name", "org.apache.kafka.metadata.authorizer.StandardAuthorizer"),
            ("allow.everyone.if.no.acl.found", "true"),
            ("listener.name.a.ssl.client.auth", "none"),
            ("ottla.sasl.oauthbearer.unsecured", "true"),
            ("sasl.oauthbearer.jwks.endpoint.url", "https://user:hunter2@keys.example"),
            ("listener.name.a.plain.sasl.jaas.config", "hunter2"),
            ("delegation.token.secret.key", "hunter2"),
            ("log.retention.ms", "1"),
            ("group.consumer.assignors", "range,uniform"),
            ("transaction.max.timeout.ms", "1"),
        ] {
            let cluster = [of(&[(key, value)], 1)];
            let refusal = check_settings(&cluster, &of(&[], 1)).unwrap_err().to_string();
            assert!(refusal.contains(key) && refusal.ends_with("settings.version=1"), "{refusal}");
            assert!(!format!("{refusal} {cluster:?}").contains("hunter2"));
        }
    }

    #[test]
    fn secrets_are_compared_again_after_the_key_of_the_digests_was_replaced() {
        let with = |secret, key_id| of(&[("password.encoder.secret", secret)], key_id);
        assert!(check_settings(&[with("a", 1)], &with("b", 1)).is_err());
        assert!(check_settings(&[with("a", 1)], &of(&[], 2)).is_err());
        assert_eq!(next_accepted(&[with("a", 1)], &[Some(&with("a", 2))]), [with("a", 2)]);
    }

    #[test]
    fn the_old_version_is_accepted_until_every_live_node_is_known_to_have_the_new_one() {
        let old = of(&[], 1);
        let new = of(&[(VERSION_KEY, "1"), ("num.partitions", "3")], 1);
        let both = next_accepted(std::slice::from_ref(&old), &[Some(&new), Some(&old)]);
        assert_eq!(both, [old.clone(), new.clone()]);
        assert_eq!(next_accepted(&both, &[Some(&new), None]), both);
        assert_eq!(next_accepted(&both, &[Some(&old), Some(&of(&[(VERSION_KEY, "1")], 1))]), both);
        let after = next_accepted(&both, &[Some(&new), Some(&new)]);
        assert_eq!(check_settings(&after, &old), Err(SettingsMismatch::Outdated { version: 0, newest: 1 }));
    }
}
