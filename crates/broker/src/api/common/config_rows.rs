//! Configuration as clients see it: each key with its value, the source of the value, and its synonyms.

use crate::context::Context;
use crate::observe::loggers::Loggers;
use crate::security::authorizer::{Resource, Rights};
use ottla_core::Shard;
use ottla_core::config::{
    BrokerKey, CLIENT_METRICS_KEYS, Kind, Settings, TOPIC_KEYS, TopicKey, broker_key, broker_keys,
    group_keys, kafka_key,
};
use ottla_types::acl::Operation;
use ottla_types::spare::SPARES;
use ottla_wire::{ErrorCode, Text};
use std::collections::BTreeMap;

/// Resource types of configuration, as in KIP-133.
pub(crate) const TOPIC: i8 = 2;
pub(crate) const BROKER: i8 = 4;
pub(crate) const BROKER_LOGGER: i8 = 8;
pub(crate) const CLIENT_METRICS: i8 = 16;
pub(crate) const GROUP: i8 = 32;
pub(crate) const OUTBOX: i8 = ottla_outbox::status::RESOURCE_TYPE;

/// Checks the name of a resource that is not a topic. The error is a text for the client.
pub(crate) fn check_name(ctx: &Context, resource_type: i8, name: &str) -> Result<(), String> {
    match resource_type {
        BROKER if name.is_empty() => Ok(()),
        // The dynamic configuration of brokers is the same for all nodes. That of an absent node can still be deleted.
        BROKER if name.parse().is_ok_and(|id: i32| id >= 0) && ctx.role.is_in_cluster() => Ok(()),
        BROKER | BROKER_LOGGER if name.parse() != Ok(ctx.node_id) => {
            Err(format!("this is broker {}, not '{name}'", ctx.node_id))
        }
        CLIENT_METRICS if name.is_empty() => Err("a client metrics subscription requires a name".to_owned()),
        GROUP if name.is_empty() => Err("a group configuration requires a group id".to_owned()),
        _ => Ok(()),
    }
}

/// The message for a resource type without configuration.
pub(crate) fn unknown_type(resource_type: i8) -> String {
    format!(
        "resource type {resource_type} is not 2 (topic), 4 (broker), 8 (logger), 16 (client metrics) or 32 (group)"
    )
}

/// The error code if the client may not do the operation on what the configuration belongs to (S-336, S-337).
pub(crate) fn denied(
    rights: &Rights<'_>,
    operation: Operation,
    resource_type: i8,
    name: &str,
) -> Option<ErrorCode> {
    let (resource, code) = match resource_type {
        TOPIC => (Resource::Topic(name), ErrorCode::TOPIC_AUTHORIZATION_FAILED),
        GROUP => (Resource::Group(name), ErrorCode::GROUP_AUTHORIZATION_FAILED),
        BROKER | BROKER_LOGGER | CLIENT_METRICS => {
            (Resource::Cluster, ErrorCode::CLUSTER_AUTHORIZATION_FAILED)
        }
        OUTBOX | SPARES => {
            let operation =
                if operation == Operation::DescribeConfigs { Operation::Describe } else { Operation::Alter };
            return denied(rights, operation, BROKER, name);
        }
        // The API refuses the type, or checks the topics of an erasure itself.
        _ => return None,
    };
    (!rights.allows(operation, resource)).then_some(code)
}

/// The source of a value, by Kafka's numbers.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
#[repr(i8)]
pub(crate) enum Source {
    /// Set for the topic.
    Topic = 1,
    /// Set for the broker while it runs.
    DynamicBroker = 2,
    /// Set for all brokers while they run.
    DynamicDefault = 3,
    /// Given to the broker at its start.
    Static = 4,
    /// The default.
    Default = 5,
    /// The level of a logger.
    Logger = 6,
    /// Set for a subscription to client metrics.
    ClientMetrics = 7,
    /// Set for the group.
    Group = 8,
}

/// A value that is in force, or would be if those before it were not set.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) struct Synonym {
    pub(crate) name: Text,
    pub(crate) value: String,
    pub(crate) source: Source,
}

/// A key with its value and its properties.
#[derive(Clone, Debug)]
pub(crate) struct Row {
    pub(crate) name: Text,
    pub(crate) value: Option<String>,
    pub(crate) read_only: bool,
    pub(crate) kind: Kind,
    /// The number of its type in DescribeConfigs.
    pub(crate) wire_type: i8,
    pub(crate) doc: &'static str,
    /// The value in force, and after it those that would be if it were not set.
    pub(crate) synonyms: Vec<Synonym>,
}

impl Row {
    /// A key whose value has one source.
    pub(crate) fn single(name: &str, kind: Kind, value: &str, source: Source) -> Row {
        let value = kind.normal_form(value);
        let synonyms = vec![Synonym { name: name.into(), value: value.clone(), source }];
        Row {
            name: name.into(),
            value: Some(value),
            read_only: source == Source::Static,
            kind,
            wire_type: kind.wire_type(),
            doc: "",
            synonyms,
        }
    }

    pub(crate) fn source(&self) -> Source {
        self.synonyms.first().map_or(Source::Default, |synonym| synonym.source)
    }
}

/// The keys of a subscription to client metrics that has this configuration.
pub(crate) fn client_metrics(own: Option<&BTreeMap<String, String>>) -> Vec<Row> {
    let row = |key: &BrokerKey| {
        let value = own.and_then(|own| own.get(key.name));
        let mut row =
            Row::single(key.name, key.kind, value.map_or(key.default, |value| value), Source::ClientMetrics);
        row.synonyms.retain(|_| value.is_some());
        Row { doc: key.doc, ..row }
    };
    CLIENT_METRICS_KEYS.iter().map(row).collect()
}

/// A row for each logger.
pub(crate) fn loggers(loggers: &Loggers) -> Vec<Row> {
    let levels = loggers.levels().into_iter();
    levels
        .map(|(name, level)| {
            Row::single(&name, Kind::Text, &level.to_string().to_uppercase(), Source::Logger)
        })
        .collect()
}

/// The layers of the broker's configuration.
#[derive(Clone, Debug)]
pub(crate) struct Layers {
    now: Settings,
    given: Settings,
    of_brokers: BTreeMap<String, String>,
    cluster_default: BTreeMap<String, String>,
}

impl Layers {
    pub(crate) fn of(shard: &Shard) -> Layers {
        let catalog = shard.catalog();
        Layers {
            now: catalog.settings().clone(),
            given: catalog.static_settings(),
            of_brokers: catalog.broker_configs().of_brokers(),
            cluster_default: catalog.broker_configs().cluster_default().clone(),
        }
    }

    /// All keys of a topic that has this configuration.
    pub(crate) fn topic(&self, own: &BTreeMap<String, String>) -> Vec<Row> {
        let shown = TOPIC_KEYS.iter().filter(|key| key.is_of_kafka() || own.contains_key(key.name));
        shown.map(|key| self.topic_row(key, own.get(key.name))).collect()
    }

    fn topic_row(&self, key: &'static TopicKey, own: Option<&String>) -> Row {
        let mut synonyms = Vec::new();
        if let Some(value) = own {
            synonyms.push(Synonym {
                name: Text::from_static(key.name),
                value: key.kind.normal_form(value),
                source: Source::Topic,
            });
        }
        if let Some(broker_key) = key.broker_key {
            synonyms.append(&mut self.broker_synonyms(broker_key, key.default));
        }
        let inherited = || key.broker_key.and_then(|broker_key| self.now.value(broker_key));
        let value = own.cloned().or_else(inherited).unwrap_or_else(|| key.default.to_owned());
        Row {
            name: Text::from_static(key.name),
            value: Some(key.kind.normal_form(&value)),
            read_only: false,
            kind: key.kind,
            wire_type: key.kind.wire_type(),
            doc: key.doc,
            synonyms,
        }
    }

    /// All keys of a group that has this configuration (G-15).
    pub(crate) fn group(&self, own: Option<&BTreeMap<String, String>>) -> Vec<Row> {
        let row = |key: BrokerKey| {
            let name = key.name;
            let default =
                broker_key(&format!("group.{}", name.replace("assignor.name", "assignors"))).unwrap_or(key);
            let kind = key.kind;
            let wire_type = key.kind.wire_type();
            let mut row =
                Row { name: name.into(), read_only: false, kind, wire_type, ..self.broker_row(&default) };
            if row.value.is_none() {
                // Unlike the broker's own keys, those of a group show an empty default.
                row.value = Some(String::new());
                row.synonyms.push(Synonym {
                    name: default.name.into(),
                    value: String::new(),
                    source: Source::Default,
                });
            }
            if let Some(value) = own.and_then(|own| own.get(name)) {
                let value = kind.normal_form(value);
                row.value = Some(value.clone());
                row.synonyms.insert(0, Synonym { name: name.into(), value, source: Source::Group });
            }
            row
        };
        group_keys().map(row).collect()
    }

    /// All keys of the broker, and what is set under other names. Kafka's internal keys are shown only if they are set.
    pub(crate) fn broker(&self) -> Vec<Row> {
        let is_shown = |key: &&BrokerKey| {
            self.now.given(key.name).is_some() || !kafka_key(key.name).is_some_and(|key| key.is_internal)
        };
        let others = self.now.all_given().keys().filter_map(|name| self.other_row(name));
        broker_keys().iter().filter(is_shown).map(|key| self.broker_row(key)).chain(others).collect()
    }

    /// The row of a key with the prefix of a listener, or of another version or distribution; none for other keys.
    fn other_row(&self, name: &str) -> Option<Row> {
        let general = match broker_key(name) {
            Some(key) if key.name == name => return None,
            Some(key) => self.broker_row(&key),
            // As in Kafka, a value of an unknown type counts as a secret.
            None => Row {
                wire_type: 0,
                synonyms: Vec::new(),
                ..Row::single(name, Kind::Password, "", Source::Static)
            },
        };
        let layers = [
            (self.of_brokers.get(name), Source::DynamicBroker),
            (self.cluster_default.get(name), Source::DynamicDefault),
            (self.given.all_given().get(name), Source::Static),
        ];
        let own = layers
            .into_iter()
            .filter_map(|(value, source)| Some(Synonym { name: name.into(), value: value?.clone(), source }));
        let synonyms = own.chain(general.synonyms).collect();
        let value = self.now.given(name).map(|value| general.kind.normal_form(value));
        Some(Row { name: name.into(), value, synonyms, ..general })
    }

    fn broker_row(&self, key: &BrokerKey) -> Row {
        let definition = kafka_key(key.name);
        let kind =
            definition.filter(|_| key.kind != Kind::Password).map_or(key.kind, |definition| definition.kind);
        Row {
            name: Text::from_static(key.name),
            value: self
                .now
                .given(key.name)
                .or_else(|| default(key.name, key.default))
                .map(|value| kind.normal_form(value)),
            read_only: !key.dynamic,
            kind,
            wire_type: definition.map_or(kind.wire_type(), |definition| definition.wire_type),
            doc: key.doc,
            synonyms: self.broker_synonyms(key.name, key.default),
        }
    }

    /// The keys that have a dynamic default.
    pub(crate) fn cluster_default(&self) -> Vec<Row> {
        let mut rows = self.broker();
        rows.retain_mut(|row| {
            row.synonyms.retain(|synonym| synonym.source == Source::DynamicDefault);
            row.value = self.cluster_default.get(&*row.name).map(|value| row.kind.normal_form(value));
            row.value.is_some()
        });
        rows
    }

    /// What gives a broker key its value, and what would if that were not set. A key with a coarser unit follows. As
    /// Kafka does, only what begins with the key itself is shown: a coarser key alone is not.
    fn broker_synonyms(&self, name: &'static str, key_default: &'static str) -> Vec<Synonym> {
        let coarser = COARSER.iter().find(|(fine, _)| *fine == name).map_or(&[][..], |(_, coarser)| *coarser);
        let names: Vec<&'static str> =
            [name].into_iter().chain(coarser.iter().map(|(name, _)| *name)).collect();
        let mut synonyms = Vec::new();
        let mut push = |name, value: Option<&str>, source| {
            if let Some(value) = value {
                synonyms.push(Synonym { name: Text::from_static(name), value: value.to_owned(), source });
            }
        };
        for name in &names {
            push(name, self.of_brokers.get(*name).map(String::as_str), Source::DynamicBroker);
        }
        for name in &names {
            push(name, self.cluster_default.get(*name).map(String::as_str), Source::DynamicDefault);
        }
        for name in &names {
            push(name, self.given.given(name), Source::Static);
        }
        push(name, default(name, key_default), Source::Default);
        for (name, value) in coarser {
            push(name, Some(value).copied().filter(|text| !text.is_empty()), Source::Default);
        }
        let from = synonyms.iter().position(|synonym| synonym.name == name);
        synonyms.split_off(from.unwrap_or(synonyms.len()))
    }
}

/// Broker keys without a default of their own, each with the keys of a coarser unit and their defaults.
const COARSER: [(&str, &[(&str, &str)]); 4] = [
    ("log.flush.interval.ms", &[("log.flush.scheduler.interval.ms", "9223372036854775807")]),
    ("log.retention.ms", &[("log.retention.minutes", ""), ("log.retention.hours", "168")]),
    ("log.roll.jitter.ms", &[("log.roll.jitter.hours", "0")]),
    ("log.roll.ms", &[("log.roll.hours", "168")]),
];

/// The default that a broker key shows, which may be that of a topic key.
fn default(name: &str, default: &'static str) -> Option<&'static str> {
    let is_empty_in_kafka = || kafka_key(name).is_some_and(|key| key.default == Some(""));
    let unset = (default.is_empty() && !is_empty_in_kafka()) || COARSER.iter().any(|(fine, _)| *fine == name);
    (!unset).then_some(default)
}
