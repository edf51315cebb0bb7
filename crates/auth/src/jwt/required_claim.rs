//! A claim that a token must have (S-162). Issuer and audience do not identify the broker's users, because some
//! providers issue tokens for any audience to all of their clients.

use super::json::Json;
use std::collections::BTreeMap;

/// The name of a claim, and the values of which a token needs one.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct RequiredClaim {
    name: String,
    values: Vec<String>,
}

impl RequiredClaim {
    /// Parses `NAME=VALUE,VALUE`. None if the name or all values are missing.
    pub fn parse(text: &str) -> Option<RequiredClaim> {
        let (name, values) = text.split_once('=')?;
        let name = name.trim().to_owned();
        let values: Vec<String> =
            values.split(',').map(str::trim).filter(|value| !value.is_empty()).map(str::to_owned).collect();
        (!name.is_empty() && !values.is_empty()).then_some(RequiredClaim { name, values })
    }

    pub(super) fn name(&self) -> &str {
        &self.name
    }

    pub(super) fn is_met_by(&self, claims: &BTreeMap<String, Json>, scope_claim: &str) -> bool {
        let is_allowed = |value: &str| self.values.iter().any(|allowed| allowed == value);
        match find(claims, &self.name) {
            // Only scopes are separated by spaces (RFC 8693). A user may be able to choose the words of another claim.
            Some(Json::Text(scopes)) if self.name == scope_claim => scopes.split(' ').any(is_allowed),
            Some(Json::Text(value)) => is_allowed(value),
            Some(Json::List(values)) => values.iter().filter_map(Json::text).any(is_allowed),
            _ => false,
        }
    }
}

/// A name with dots is a path through nested objects, unless a claim has exactly that name.
fn find<'a>(mut members: &'a BTreeMap<String, Json>, mut path: &str) -> Option<&'a Json> {
    loop {
        if let Some(claim) = members.get(path) {
            return Some(claim);
        }
        let (first, rest) = path.split_once('.')?;
        let Json::Object(inner) = members.get(first)? else { return None };
        members = inner;
        path = rest;
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn s_162_a_claim_has_a_required_value_as_a_whole_in_a_list_or_among_its_scopes() {
        let text =
            br#"{"sub":"a b","scope":"read write","roles":["x",1,"y"],"realm":{"roles":["z"]},"a.b":"c"}"#;
        let Some(Json::Object(claims)) = Json::parse(text) else { panic!() };
        let is_met = |text| RequiredClaim::parse(text).unwrap().is_met_by(&claims, "scope");
        for text in ["sub=c, a b", "scope=write", "roles=y", "realm.roles=z", "a.b=c"] {
            assert!(is_met(text), "{text}");
        }
        for text in ["sub=a", "scope=writ", "roles=z", "roles=1", "realm=z", "sub.x=a b", "other=x"] {
            assert!(!is_met(text), "{text}");
        }
        assert_eq!(["roles", "roles=", "roles= ,", "=x"].map(RequiredClaim::parse), [None, None, None, None]);
    }
}
