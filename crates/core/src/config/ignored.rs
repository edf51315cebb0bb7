//! Broker keys that change nothing in this broker. They are accepted and named, so that the files and tools of Kafka
//! work. Only a value that would weaken security if it were ignored is refused.

use super::check::{ConfigError, Kind};
use super::kafka_keys::{KafkaKey, UpdateMode};
use super::key::BrokerKey;
use super::topic_key::NO_EFFECT;

/// A key that names a Java class which decides who may connect, or what a client may do.
struct PlugIn {
    key: &'static str,
    /// The values that mean what this broker does. Empty if another table defines the key.
    built_in: &'static [&'static str],
    advice: &'static str,
}

const PLUG_INS: [PlugIn; 8] = [
    PlugIn {
        key: "alter.config.policy.class.name",
        built_in: &[""],
        advice: "remove the key, and restrict ALTER_CONFIGS with ACLs",
    },
    PlugIn { key: "authorizer.class.name", built_in: &[], advice: "express its rules as ACLs" },
    PlugIn {
        key: "create.topic.policy.class.name",
        built_in: &[""],
        advice: "remove the key, and restrict CREATE with ACLs",
    },
    PlugIn {
        key: "principal.builder.class",
        built_in: &["", "org.apache.kafka.common.security.authenticator.DefaultKafkaPrincipalBuilder"],
        advice: "map principals with ssl.principal.mapping.rules or sasl.oauthbearer.sub.claim.name",
    },
    PlugIn {
        key: "sasl.oauthbearer.jwt.validator.class",
        built_in: &[
            "",
            "org.apache.kafka.common.security.oauthbearer.DefaultJwtValidator",
            "org.apache.kafka.common.security.oauthbearer.BrokerJwtValidator",
        ],
        advice: "configure token validation with the other sasl.oauthbearer keys",
    },
    PlugIn {
        key: "sasl.server.callback.handler.class",
        built_in: &[],
        advice: "use SCRAM, ottla.sasl.plain.users.location or sasl.oauthbearer.jwks.endpoint.url",
    },
    PlugIn {
        key: "ssl.engine.factory.class",
        built_in: &["", "org.apache.kafka.common.security.ssl.DefaultSslEngineFactory"],
        advice: "provide the keys and certificates with ssl.keystore.location and ssl.truststore.location",
    },
    PlugIn {
        key: "ssl.trustmanager.algorithm",
        built_in: &["PKIX", "SunX509", "X509", "X.509", "SunPKIX"],
        advice: "put the trusted certificates in ssl.truststore.location",
    },
];

/// How the keys of controllers, replication, internal topics and the JVM begin. None protects the data or connections
/// of clients, so any name and value are accepted at start.
const INTERNAL_PREFIXES: &[&str] = &[
    "auto.leader.",
    "broker.",
    "controlled.shutdown.",
    "controller.",
    "early.start.listeners",
    "group.coordinator.",
    "inter.broker.",
    "kraft.",
    "leader.imbalance.",
    "listener.name.controller.",
    "log.flush.",
    "metadata.",
    "metric.reporters",
    "metrics.",
    "offsets.topic.",
    "process.roles",
    "queued.max.requests",
    "replica.",
    "sasl.mechanism.controller.",
    "sasl.mechanism.inter.broker.",
    "security.inter.broker.",
    "share.coordinator.",
    "socket.listen.",
    "socket.receive.",
    "socket.send.",
    "transaction.state.log.",
];

/// Keys that Kafka 4.4 ignores too: those of Kafka 2 and 3, of other distributions, and of common plug-ins. One that
/// ends with a dot stands for all that begin with it.
const FOREIGN_KEYS: &[&str] = &[
    "advertised.host.name",
    "advertised.port",
    "auto.include.jmx.reporter",
    "client.quota.callback.",
    "confluent.",
    "control.plane.listener.name",
    "cruise.control.",
    "eligible.leader.replicas.enable",
    "group.share.enable",
    "group.share.max.groups",
    "host.name",
    "kafka.csv.metrics.",
    "kafka.rest.",
    "ldap.",
    "log.cleanup.interval.mins",
    "log.message.downconversion.enable",
    "log.message.format.version",
    "log.message.timestamp.difference.max.ms",
    "migration.metadata.min.batch.size",
    "offsets.commit.required.acks",
    "password.encoder.cipher.algorithm",
    "password.encoder.iterations",
    "password.encoder.key.length",
    "password.encoder.keyfactory.algorithm",
    "password.encoder.old.secret",
    "port",
    "prometheus.metrics.reporter.",
    "quota.consumer.default",
    "quota.producer.default",
    "reserved.broker.max.id",
    "rlmm.config.",
    "rsm.config.",
    "strimzi.",
    "zookeeper.",
];

/// A key of Kafka as this broker has it if it does not implement it.
pub(super) fn without_effect(key: &KafkaKey) -> BrokerKey {
    let plug_in = PLUG_INS.iter().find(|plug_in| plug_in.key == key.name);
    BrokerKey {
        name: key.name,
        kind: plug_in.map_or(key.kind, |plug_in| Kind::OneOf(plug_in.built_in)),
        default: key.default.unwrap_or_default(),
        dynamic: key.mode != UpdateMode::ReadOnly,
        has_effect: false,
        doc: NO_EFFECT,
    }
}

/// Adds what to do to the refusal of a plug-in.
pub(super) fn with_advice(key: &BrokerKey, error: ConfigError) -> ConfigError {
    match (PLUG_INS.iter().find(|plug_in| plug_in.key == key.name), error) {
        (Some(PlugIn { advice, .. }), ConfigError::BadValue { name, value, expected }) => {
            let why = "Ottla cannot run Java classes, and ignoring this one would weaken security";
            ConfigError::BadValue { name, value, expected: format!("{expected}. {why}: {advice}") }
        }
        (_, error) => error,
    }
}

/// The entry of the foreign keys that covers this name.
pub(super) fn foreign_key(name: &str) -> Option<&'static str> {
    let covers = |key: &&str| name == *key || (key.ends_with('.') && name.starts_with(key));
    FOREIGN_KEYS.iter().copied().find(covers)
}

/// Whether a name belongs to a part of Kafka that this broker does not have, or to another version or distribution.
/// Some keys with such a name have an effect nevertheless.
pub fn is_of_absent_part(name: &str) -> bool {
    foreign_key(name).is_some() || INTERNAL_PREFIXES.iter().any(|prefix| name.starts_with(prefix))
}
