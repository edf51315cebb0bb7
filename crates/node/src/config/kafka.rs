//! What lets the configuration of a single node of Apache Kafka start Ottla unchanged.

use super::{FlagKey, providers};
use ottla_core::config::{broker_key, is_of_absent_part, list_items};
use std::collections::BTreeMap;
use std::fs;

/// The keys that name the data folder.
pub(super) const LOG_DIRS: [&str; 2] = ["log.dir", "log.dirs"];

/// What may stand between the prefix of a listener and a key.
pub(super) const MECHANISM_PREFIXES: [&str; 5] =
    ["", "plain.", "scram-sha-256.", "scram-sha-512.", "oauthbearer."];

/// Classes of Kafka 2 and 3, each with the value that means the same in Kafka 4.
const RENAMED_CLASSES: [(&str, &str); 4] = [
    ("kafka.security.auth.SimpleAclAuthorizer", STANDARD_AUTHORIZER),
    ("kafka.security.authorizer.AclAuthorizer", STANDARD_AUTHORIZER),
    ("org.apache.kafka.coordinator.group.assignor.RangeAssignor", "range"),
    ("org.apache.kafka.coordinator.group.assignor.UniformAssignor", "uniform"),
];
const STANDARD_AUTHORIZER: &str = "org.apache.kafka.metadata.authorizer.StandardAuthorizer";

pub(super) fn is_known(name: &str) -> bool {
    broker_key(current_name(name, "")).is_some()
        || LOG_DIRS.contains(&name)
        || FlagKey::of_key(name).is_some()
        || name.starts_with(providers::PREFIX)
        || is_of_absent_part(name)
}

/// The name that Kafka 4 prefers for a key.
pub(super) fn current_name<'a>(name: &'a str, value: &str) -> &'a str {
    match name {
        // With -1, Kafka chooses the id.
        "broker.id" if value.trim() != "-1" => "node.id",
        "delegation.token.master.key" => "delegation.token.secret.key",
        _ => name,
    }
}

/// The value as this broker takes it, if Kafka takes it in another form too.
pub(super) fn current_value(name: &str, value: String) -> String {
    let each = |map: &dyn Fn(&str) -> String| Vec::from_iter(list_items(&value).map(map)).join(",");
    let renamed = |class: &str| {
        RENAMED_CLASSES.iter().find(|(old, _)| *old == class).map_or(class, |(_, new)| new).to_owned()
    };
    let is_obsolete = |version: &&str| ["TLSv1", "TLSv1.1", "TLSv1.0"].contains(version);
    match split_listener(name).1 {
        "authorizer.class.name" | "group.consumer.assignors" if value.contains('.') => each(&renamed),
        "advertised.listeners" if value.contains("://:") => {
            each(&|entry| entry.replace("://:", &format!("://{}:", host_name())))
        }
        // Current versions of Java do not offer these either.
        "ssl.enabled.protocols" if !list_items(&value).all(|version| is_obsolete(&version)) => {
            Vec::from_iter(list_items(&value).filter(|version| !is_obsolete(version))).join(",")
        }
        _ => value,
    }
}

/// The canonical name of this machine, which Kafka advertises for an empty host.
fn host_name() -> String {
    let name = std::env::var("HOSTNAME").or_else(|_| fs::read_to_string("/proc/sys/kernel/hostname"));
    let name = name.as_deref().map(str::trim).ok().filter(|name| !name.is_empty()).unwrap_or("localhost");
    canonical_name(&fs::read_to_string("/etc/hosts").unwrap_or_default(), name).to_owned()
}

/// The first name in the line of `hosts` that has this name.
fn canonical_name<'a>(hosts: &'a str, name: &'a str) -> &'a str {
    let names = |line: &'a str| line.split('#').next().unwrap_or_default().split_whitespace().skip(1);
    let line = hosts.lines().find(|line| names(line).any(|other| other == name));
    line.and_then(|line| names(line).next()).unwrap_or(name)
}

/// The prefix `listener.name.<listener>.`, which may be empty, and the rest of a name.
pub(super) fn split_listener(name: &str) -> (&str, &str) {
    let rest = name.strip_prefix("listener.name.").and_then(|rest| rest.split_once('.'));
    name.split_at(rest.map_or(0, |(_, key)| name.len() - key.len()))
}

/// The keys without the listeners of the controller. Serving one could open an unauthenticated port to clients.
pub(super) fn without_controller(
    keys: &BTreeMap<String, String>,
    ignored: &BTreeMap<String, String>,
) -> BTreeMap<String, String> {
    let mut keys = keys.clone();
    // Some images, such as Debezium's, supply the usual name themselves.
    let has_quorum = ignored.keys().any(|key| key.starts_with("controller.quorum."));
    let given = ignored.get("controller.listener.names").map(String::as_str);
    let Some(names) = given.or(has_quorum.then_some("CONTROLLER")) else { return keys };
    let is_controller = |entry: &str| {
        entry
            .split_once(':')
            .is_some_and(|(name, _)| list_items(names).any(|other| other.eq_ignore_ascii_case(name)))
    };
    for key in ["listeners", "advertised.listeners"] {
        if let Some(list) = keys.get_mut(key) {
            *list = list_items(list).filter(|entry| !is_controller(entry)).collect::<Vec<_>>().join(",");
        }
    }
    keys
}

#[cfg(test)]
mod tests {
    use super::super::Config;
    use super::*;

    #[test]
    fn the_controller_of_a_quorum_has_the_usual_name_by_default() {
        let one = |key: &str, value: &str| BTreeMap::from([(key.to_owned(), value.to_owned())]);
        let keys = one("listeners", "PLAINTEXT://:9092,CONTROLLER://:9093");
        let served = without_controller(&keys, &one("controller.quorum.voters", "1@kafka:9093"));
        assert_eq!(served, one("listeners", "PLAINTEXT://:9092"));
        assert_eq!(without_controller(&keys, &BTreeMap::new()), keys);
    }

    #[test]
    fn the_keys_and_classes_of_older_versions_are_taken() {
        let mut config = Config::default();
        for (name, value) in [
            ("broker.id", "-1"),
            ("authorizer.class.name", "kafka.security.authorizer.AclAuthorizer"),
            ("delegation.token.master.key", "secret"),
            ("ssl.enabled.protocols", "TLSv1.2,TLSv1.1,TLSv1"),
            ("log.message.format.version", "2.8"),
            ("zookeeper.connect", "zookeeper:2181"),
            ("confluent.support.metrics.enable", "false"),
            ("transaction.state.log.min.isr", ""),
        ] {
            config.set("test", name, value).unwrap();
        }
        let settings = config.settings().unwrap();
        let values =
            ["node.id", "authorizer.class.name", "delegation.token.secret.key", "ssl.enabled.protocols"];
        assert_eq!(
            values.map(|name| settings.value(name).unwrap()),
            ["1", STANDARD_AUTHORIZER, "secret", "TLSv1.2"]
        );
        assert_eq!(config.ignored.len(), 5);
        assert!(config.set("test", "ssl.enabled.protocols", "TLSv1.1").is_err());
    }

    #[test]
    fn a_misspelled_key_gets_a_suggestion_also_behind_a_prefix() {
        for (name, meant) in [
            ("fetch.max.byte", "fetch.max.bytes"),
            ("listener.name.a.ssl.client.aut", "listener.name.a.ssl.client.auth"),
            ("listener.name.a.plian.sasl.jaas.config", "listener.name.a.plain.sasl.jaas.config"),
            ("ottla.audit.logs", "ottla.audit.log"),
        ] {
            let error = Config::default().set("test", name, "1").unwrap_err().to_string();
            assert!(error.ends_with(&format!("did you mean '{meant}'?")), "{error}");
        }
    }

    #[test]
    fn the_name_of_a_machine_is_the_first_in_its_line_of_hosts() {
        let hosts = "127.0.0.1 localhost # kafka-0\n10.0.0.7\tkafka-0.kafka.svc kafka-0\n";
        assert_eq!(
            [canonical_name(hosts, "kafka-0"), canonical_name(hosts, "a")],
            ["kafka-0.kafka.svc", "a"]
        );
    }
}
