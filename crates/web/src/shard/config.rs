//! Configuration keys from the tables of the core, and their values in a running broker. No secret leaves this module.

use ottla_broker::Context;
use ottla_broker::host::HostError;
use ottla_core::catalog::Catalog;
use ottla_core::config::{
    BrokerKey, CLIENT_METRICS_KEYS, Kind, TOPIC_KEYS, TopicKey, broker_key, broker_keys, group_keys,
};
use serde::Serialize;

const DEFAULT: &str = "default";
const STARTUP: &str = "startup";

/// The keys of one kind of resource.
#[derive(Serialize)]
pub(crate) struct KeySection {
    pub(crate) scope: &'static str,
    pub(crate) keys: Vec<KeyRow>,
}

#[derive(Serialize)]
pub(crate) struct KeyRow {
    pub(crate) name: String,
    /// Empty for none.
    pub(crate) default: &'static str,
    pub(crate) range: String,
    pub(crate) meaning: &'static str,
    pub(crate) needs_restart: bool,
    pub(crate) has_effect: bool,
    pub(crate) is_secret: bool,
    /// The effective value; none for a secret and for a key without a value.
    pub(crate) value: Option<String>,
    /// `default`, `startup`, `dynamic` or `topic`.
    pub(crate) source: &'static str,
}

/// All keys, without values.
pub(crate) fn reference() -> Vec<KeySection> {
    sections(None)
}

/// All keys with their values. Those of topics and groups have the value that applies unless one sets its own.
pub(crate) async fn of_broker(broker: &Context) -> Result<Vec<KeySection>, HostError> {
    broker.host().read(|shard, _| sections(Some(shard.catalog()))).await
}

/// The value that a topic has for a key unless it sets its own.
pub(crate) async fn topic_default(broker: &Context, name: String) -> Result<Option<String>, HostError> {
    let Some(key) = TOPIC_KEYS.iter().find(|key| key.name == name) else { return Ok(None) };
    broker.host().read(move |shard, _| KeyRow::of_topic_key(key, Some(shard.catalog())).value).await
}

/// Empty for a key without a value.
pub(crate) fn value_in<'a>(keys: &'a [KeyRow], name: &str) -> &'a str {
    keys.iter().find(|key| key.name == name).and_then(|key| key.value.as_deref()).unwrap_or_default()
}

/// The keys of a topic; none if no topic has the name.
pub(crate) async fn of_topic(broker: &Context, name: String) -> Result<Option<Vec<KeyRow>>, HostError> {
    let read = broker.host().read(move |shard, _| {
        let own = &shard.catalog().topic_named(&name)?.configs;
        let rows = TOPIC_KEYS.iter().map(|key| KeyRow::of_topic_key(key, Some(shard.catalog())));
        let overridden = |row: KeyRow| match own.get(&row.name) {
            Some(value) => KeyRow { value: Some(value.clone()), source: "topic", ..row },
            None => row,
        };
        Some(rows.map(overridden).collect())
    });
    read.await
}

fn sections(catalog: Option<&Catalog>) -> Vec<KeySection> {
    let mut broker: Vec<_> = broker_keys().iter().map(|key| KeyRow::new(key, key.name, catalog)).collect();
    // Keys with the prefix of a listener.
    for name in catalog.iter().flat_map(|catalog| catalog.settings().all_given().keys()) {
        let key = broker_key(name).filter(|key| key.name != name);
        broker.extend(key.map(|key| KeyRow { name: name.clone(), ..KeyRow::new(&key, name, catalog) }));
    }
    let dynamic = |key, inherits: &str| KeyRow::new(&BrokerKey { dynamic: true, ..key }, inherits, catalog);
    let all = [
        ("Broker", broker),
        ("Topic", TOPIC_KEYS.iter().map(|key| KeyRow::of_topic_key(key, catalog)).collect()),
        ("Group", group_keys().map(|key| dynamic(key, &format!("group.{}", key.name))).collect()),
        ("Telemetry", CLIENT_METRICS_KEYS.iter().map(|key| dynamic(*key, "")).collect()),
    ];
    all.into_iter().map(|(scope, keys)| KeySection { scope, keys }).collect()
}

impl KeyRow {
    /// `setting` is the broker's key that gives the value; empty if there is none.
    fn new(key: &BrokerKey, setting: &str, catalog: Option<&Catalog>) -> KeyRow {
        let is_secret = key.kind == Kind::Password;
        let value =
            |catalog: &Catalog| catalog.settings().value(setting).unwrap_or_else(|| key.default.to_owned());
        KeyRow {
            name: key.name.to_owned(),
            default: key.default,
            range: range(key.kind),
            meaning: key.doc,
            needs_restart: !key.dynamic,
            has_effect: key.has_effect,
            is_secret,
            value: catalog.filter(|_| !is_secret).map(value).filter(|value| !value.is_empty()),
            source: catalog.map_or(DEFAULT, |catalog| source(catalog, setting)),
        }
    }

    fn of_topic_key(key: &TopicKey, catalog: Option<&Catalog>) -> KeyRow {
        let TopicKey { name, kind, default, broker_key, has_effect, doc } = *key;
        let key = BrokerKey { name, kind, default, dynamic: true, has_effect, doc };
        KeyRow::new(&key, broker_key.unwrap_or_default(), catalog)
    }

    pub(crate) fn is_default(&self) -> bool {
        self.source == DEFAULT
    }
}

fn source(catalog: &Catalog, name: &str) -> &'static str {
    let given = catalog.given_settings();
    let in_coarser_unit =
        |unit| name.strip_suffix(".ms").and_then(|stem| given.given(&format!("{stem}.{unit}")));
    if catalog.broker_configs().in_force().contains_key(name) {
        "dynamic"
    } else if catalog.held_protections().contains_key(name)
        || given.given(name).or_else(|| ["minutes", "hours"].into_iter().find_map(in_coarser_unit)).is_some()
    {
        STARTUP
    } else {
        DEFAULT
    }
}

fn range(kind: Kind) -> String {
    match kind {
        Kind::Boolean => "true or false".to_owned(),
        Kind::Int(i32::MIN, i32::MAX) | Kind::Long(i64::MIN, i64::MAX) => "an integer".to_owned(),
        Kind::Long(low, i64::MAX) => format!("{low} or more"),
        Kind::Int(low, high) => format!("{low} to {high}"),
        Kind::Long(low, high) => format!("{low} to {high}"),
        Kind::NonZero(low, high) => format!("{low} to {high}, but not 0"),
        Kind::Double(f64::NEG_INFINITY, f64::INFINITY) => "a number".to_owned(),
        Kind::Double(low, high) => format!("{low:?} to {high:?}"),
        Kind::Text => "text".to_owned(),
        Kind::Password => "secret text".to_owned(),
        Kind::OneOf(words) | Kind::OneOfAnyCase(words) => format!("one of {}", words.join(", ")),
        Kind::List([]) => "a list".to_owned(),
        Kind::List(words) => format!("a list of {}", words.join(", ")),
        Kind::Replicas => "* or a list of partition:broker".to_owned(),
    }
}
