//! DescribeClientQuotas and AlterClientQuotas (KIP-546).

use ottla_wire::messages::alter_client_quotas_request::{EntityData, EntryData, OpData};
use ottla_wire::messages::{
    AlterClientQuotasRequest, DescribeClientQuotasRequest, DescribeClientQuotasResponse,
};
use std::collections::BTreeMap;

/// The entity type of users. Their names have no `User:`.
pub const USER: &str = "user";
/// The entity type of client ids.
pub const CLIENT_ID: &str = "client-id";
/// The entity type of addresses. It cannot be combined with another.
pub const IP: &str = "ip";
/// All entity types, in the order in which they are shown.
pub const ENTITY_TYPES: [&str; 3] = [USER, CLIENT_ID, IP];
/// How Kafka's tools show the default of an entity type.
pub const DEFAULT_NAME: &str = "<default>";

/// The quotas of users and client ids.
const CLIENT_KEYS: [&str; 4] =
    ["producer_byte_rate", "consumer_byte_rate", "request_percentage", "controller_mutation_rate"];
/// The quotas of addresses.
const IP_KEYS: [&str; 1] = ["connection_creation_rate"];

/// Who a quota applies to: a name for each entity type, or none for the default of the type.
pub type Entity = BTreeMap<String, Option<String>>;
/// The limits of an entity, by key.
pub type Limits = BTreeMap<String, f64>;

/// Asks for the quotas of all entities.
pub fn describe_all() -> DescribeClientQuotasRequest {
    DescribeClientQuotasRequest { components: Vec::new(), strict: false, ..Default::default() }
}

/// The quotas of a response.
pub fn read(response: &DescribeClientQuotasResponse) -> BTreeMap<Entity, Limits> {
    let entries = response.entries.iter().flatten().map(|entry| {
        let components = entry.entity.iter();
        let entity =
            components.map(|one| (one.entity_type.to_string(), one.entity_name.as_ref().map(String::from)));
        (entity.collect(), entry.values.iter().map(|one| (one.key.to_string(), one.value)).collect())
    });
    entries.collect()
}

/// Sets the keys that have a limit and removes the others, all or none.
pub fn alter(entity: &Entity, changes: &[(String, Option<f64>)]) -> AlterClientQuotasRequest {
    let components = entity.iter().map(|(entity_type, name)| EntityData {
        entity_type: entity_type.as_str().into(),
        entity_name: name.as_deref().map(Into::into),
        ..Default::default()
    });
    let ops = changes.iter().map(|(key, limit)| OpData {
        key: key.as_str().into(),
        value: limit.unwrap_or_default(),
        remove: limit.is_none(),
        ..Default::default()
    });
    let entry = EntryData { entity: components.collect(), ops: ops.collect(), ..Default::default() };
    AlterClientQuotasRequest { entries: vec![entry], ..Default::default() }
}

/// The keys that an entity can have.
pub fn keys_of(entity: &Entity) -> &'static [&'static str] {
    if entity.contains_key(IP) { &IP_KEYS } else { &CLIENT_KEYS }
}

/// Whether the limit of a key is in bytes a second.
pub fn is_byte_rate(key: &str) -> bool {
    key.ends_with("_byte_rate")
}

/// An entity as a phrase, such as `user "alice" with the default client-id`.
pub fn entity_text(entity: &Entity) -> String {
    let components = entity.iter().rev().map(|(entity_type, name)| match name {
        Some(name) => format!("{entity_type} {name:?}"),
        None => format!("the default {entity_type}"),
    });
    components.collect::<Vec<_>>().join(" with ")
}

/// Why the name of a user or client id probably matches no client, although brokers accept it.
pub fn suspicious_name(entity_type: &str, name: &str) -> Option<String> {
    if name == DEFAULT_NAME {
        return Some(format!("{name:?} would name one specific {entity_type}, not the default"));
    }
    if name.ends_with('*') {
        return Some(format!("the * in the {entity_type} {name:?} is not a wildcard"));
    }
    let user = name.strip_prefix("User:").filter(|_| entity_type == USER)?;
    Some(format!("quotas take a user name without the principal type: {user:?}, not {name:?}"))
}

/// Parses a limit. A byte rate may have a unit, as in `10MiB` or `10 MB/s`.
///
/// # Errors
/// The text is no number above 0.
pub fn parse_limit(key: &str, text: &str) -> Result<f64, String> {
    let amount = text.trim().trim_end_matches("/s");
    let (number, example) = match is_byte_rate(key) {
        true => (crate::units::without_unit("rate.bytes", amount), "1048576 or 10MiB"),
        false => (amount.to_owned(), "50"),
    };
    let limit = number.parse().ok().filter(|limit: &f64| limit.is_finite() && *limit > 0.0);
    limit.ok_or_else(|| format!("{key} must be a number above 0, such as {example}, not {text:?}"))
}
