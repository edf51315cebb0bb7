//! The entities of client quotas as requests name them.

use crate::quota::QuotaKind;
use ottla_core::quotas::QuotaEntity;
use ottla_wire::Text;
use std::net::IpAddr;

pub(crate) const USER: &str = "user";
pub(crate) const CLIENT_ID: &str = "client-id";
pub(crate) const IP: &str = "ip";

/// The types of an entity's components.
pub(crate) const TYPES: [&str; 3] = [USER, CLIENT_ID, IP];

/// The entity of these components, by type and name.
///
/// # Errors
/// Why it is not an entity.
pub(crate) fn entity<'a>(
    components: impl Iterator<Item = (&'a Text, Option<&'a Text>)>,
) -> Result<QuotaEntity, String> {
    let mut entity = QuotaEntity::new();
    for (type_name, name) in components {
        if !TYPES.contains(&&**type_name) {
            return Err(format!("the entity type must be user, client-id or ip, not '{type_name}'"));
        }
        if name.is_some_and(|name| name.is_empty()) {
            return Err(format!("the {type_name} name is empty"));
        }
        if &**type_name == IP
            && let Some(name) = name
            && name.parse::<IpAddr>().is_err()
        {
            return Err(format!("'{name}' is not an IP address"));
        }
        if entity.insert(String::from(type_name), name.map(String::from)).is_some() {
            return Err(format!("the entity has the type {type_name} twice"));
        }
    }
    if entity.is_empty() {
        return Err("an entity needs a user, a client-id or an ip".to_owned());
    }
    if entity.contains_key(IP) && entity.len() > 1 {
        return Err("an ip cannot be combined with other types in an entity".to_owned());
    }
    Ok(entity)
}

/// The limit of an entity for a key.
///
/// # Errors
/// Why it is not legal.
pub(crate) fn limit(entity: &QuotaEntity, key: &str, value: f64) -> Result<f64, String> {
    let of_ip = entity.contains_key(IP);
    let kind = QuotaKind::of_key(key).filter(|kind| of_ip == (*kind == QuotaKind::ConnectionCreation));
    let Some(kind) = kind else {
        return Err(format!("'{key}' is not a valid quota for this entity type"));
    };
    if !value.is_finite() || value <= 0.0 {
        return Err(format!("the quota {key} must be a number above 0, not {value}"));
    }
    if !kind.is_whole() {
        return Ok(value);
    }
    /// How far a whole number may be from its text.
    const CLOSE: f64 = 1e-6;
    /// 2 to the 63, above the largest byte rate.
    const MOST_BYTES: f64 = 9_223_372_036_854_775_808.0;
    let most = if kind == QuotaKind::ConnectionCreation { f64::from(i32::MAX) } else { MOST_BYTES };
    let whole = value.round();
    if (value - whole).abs() > CLOSE || whole < 1.0 || whole > most {
        return Err(format!("the quota {key} must be a whole number above 0, not {value}"));
    }
    Ok(value)
}
