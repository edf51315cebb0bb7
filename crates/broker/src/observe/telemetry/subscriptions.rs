//! Subscriptions to client metrics: which clients push which metrics, and how often.

use ottla_core::catalog::NamedConfigs;
use ottla_core::config::list_items;
use ottla_pattern::JavaPattern;
use ottla_wire::Uuid;
use siphasher::sip::SipHasher13;
use std::collections::{BTreeMap, BTreeSet};
use std::hash::{Hash, Hasher};
use std::net::SocketAddr;
use std::sync::OnceLock;
use std::time::Duration;

/// The push interval without a subscription. Clients learn of new subscriptions this often, so no interval is longer.
const LONGEST_INTERVAL: Duration = Duration::from_secs(300);
/// The prefix that stands for all metrics.
const ALL_METRICS: &str = "*";

/// A client that sends telemetry requests. Everything except the instance id comes from its connection.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct ClientIdentity {
    /// The id that GetTelemetrySubscriptions gave the client.
    pub instance_id: Uuid,
    /// The client id of the request header.
    pub client_id: String,
    /// The name of the client library, from ApiVersions.
    pub software_name: String,
    /// The version of the client library, from ApiVersions.
    pub software_version: String,
    /// The source address of the connection.
    pub address: SocketAddr,
    /// The principal of the connection, as `Type:name`.
    pub principal: String,
}

type Property = fn(&ClientIdentity) -> String;

/// The properties of a client that `match` may name.
const PROPERTIES: [(&str, Property); 6] = [
    ("client_id", |client| client.client_id.clone()),
    ("client_instance_id", |client| client.instance_id.to_string()),
    ("client_software_name", |client| client.software_name.clone()),
    ("client_software_version", |client| client.software_version.clone()),
    ("client_source_address", |client| client.address.ip().to_canonical().to_string()),
    ("client_source_port", |client| client.address.port().to_string()),
];

/// The compiled value of `match`. A client must match every pattern, in Java's dialect.
#[derive(Debug)]
pub(crate) struct ClientSelector(BTreeMap<&'static str, (Property, JavaPattern)>);

impl ClientSelector {
    /// Parses a list of `property=regex`. If a property occurs twice, the last pattern counts. The error is a text for
    /// the client.
    pub(crate) fn parse(list: &str) -> Result<ClientSelector, String> {
        let pattern = |item: &str| {
            let (name, pattern) =
                item.split_once('=').ok_or_else(|| format!("match: '{item}' is not property=regex"))?;
            let Some((name, property)) = PROPERTIES.into_iter().find(|(known, _)| *known == name.trim())
            else {
                let known = PROPERTIES.map(|(name, _)| name).join(", ");
                return Err(format!("match: '{name}' is not one of {known}"));
            };
            let regex =
                JavaPattern::compile(pattern.trim()).map_err(|error| format!("match: '{item}': {error}"))?;
            Ok((name, (property, regex)))
        };
        list_items(list).map(pattern).collect::<Result<_, _>>().map(ClientSelector)
    }

    fn matches(&self, client: &ClientIdentity) -> bool {
        self.0.values().all(|(property, regex)| regex.matches(&property(client)) == Ok(true))
    }
}

#[derive(Debug)]
struct Subscription {
    selector: ClientSelector,
    prefixes: Vec<String>,
    interval: Duration,
}

/// All subscriptions.
#[derive(Debug, Default)]
pub(super) struct Subscriptions {
    configs: NamedConfigs,
    /// The first client that needs them compiles them, because the state machine must not.
    compiled: OnceLock<Vec<Subscription>>,
}

/// The union of the subscriptions that match one client.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) struct ClientSubscription {
    /// A hash of the other fields, so it survives a restart of the broker.
    pub(crate) id: i32,
    pub(crate) prefixes: BTreeSet<String>,
    pub(crate) interval: Duration,
}

impl Subscriptions {
    /// Takes configurations that AlterConfigs has checked.
    pub(super) fn of(all: &NamedConfigs) -> Subscriptions {
        Subscriptions { configs: all.clone(), compiled: OnceLock::new() }
    }

    fn compiled(&self) -> &[Subscription] {
        let compile = |configs: &BTreeMap<String, String>| {
            let value = |key: &str| configs.get(key).map_or("", |value| value.trim());
            Some(Subscription {
                selector: ClientSelector::parse(value("match")).ok()?,
                prefixes: list_items(value("metrics")).map(str::to_owned).collect(),
                interval: value("interval.ms").parse().map_or(LONGEST_INTERVAL, Duration::from_millis),
            })
        };
        self.compiled.get_or_init(|| self.configs.values().filter_map(compile).collect())
    }

    pub(super) fn is_empty(&self) -> bool {
        self.configs.is_empty()
    }

    pub(super) fn of_client(&self, client: &ClientIdentity) -> ClientSubscription {
        let mut prefixes = BTreeSet::new();
        let mut interval = LONGEST_INTERVAL;
        for subscription in
            self.compiled().iter().filter(|subscription| subscription.selector.matches(client))
        {
            prefixes.extend(subscription.prefixes.iter().cloned());
            interval = interval.min(subscription.interval);
        }
        if prefixes.contains(ALL_METRICS) {
            prefixes.retain(|prefix| prefix == ALL_METRICS);
        }
        let mut hasher = SipHasher13::new();
        (&prefixes, interval).hash(&mut hasher);
        ClientSubscription { id: hasher.finish() as i32, prefixes, interval }
    }
}

impl ClientSubscription {
    /// Whether the client was asked for the metric of this name.
    pub(super) fn includes(&self, metric: &str) -> bool {
        self.prefixes.iter().any(|prefix| prefix == ALL_METRICS || metric.starts_with(prefix))
    }
}
