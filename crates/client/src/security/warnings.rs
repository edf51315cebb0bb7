//! Names the security properties that have no effect, and those that turn a check off.

use super::{JAAS, MECHANISM, Properties, Security, TOKEN_URL, first_given, mechanism_name, tls, value_of};

const PREFIXES: [&str; 5] = ["security.", "ssl.", "sasl.", "enable.ssl.", "enable.sasl."];

pub(super) fn warnings(properties: &Properties) -> Vec<String> {
    let Ok((has_tls, has_sasl)) = Security::protocol(properties) else { return Vec::new() };
    let is_security_key = |key: &&String| {
        let lowered = key.to_ascii_lowercase().replace('_', ".");
        PREFIXES.iter().any(|prefix| lowered.starts_with(prefix))
    };
    let mut warnings = Vec::new();
    for key in properties.keys().filter(is_security_key) {
        let reason = if key == "security.protocol" || value_of(properties, key).trim().is_empty() {
            None
        } else if !has_tls && key.contains("ssl.") {
            Some("security.protocol is neither SSL nor SASL_SSL".to_owned())
        } else if !has_sasl && key.contains("sasl.") {
            Some("security.protocol is neither SASL_SSL nor SASL_PLAINTEXT".to_owned())
        } else {
            why_unused(properties, key)
        };
        warnings.extend(reason.map(|reason| format!("the property {key} has no effect: {reason}")));
    }
    if has_tls && tls::verifies(properties) == Ok(false) {
        warnings.push(format!("{} is false, so any server can impersonate the broker", tls::VERIFICATION));
    }
    warnings
}

fn why_unused(properties: &Properties, key: &str) -> Option<String> {
    let alternatives: &[&'static str] = match key {
        "sasl.username" => &[JAAS, "sasl.username"],
        "sasl.password" => &[JAAS, "sasl.password"],
        JAAS | TOKEN_URL => &[],
        _ if tls::OTHER_KEYS.contains(&key) => return None,
        _ => match [tls::TRUSTSTORE, tls::CHAIN, tls::KEY, MECHANISM]
            .into_iter()
            .find(|keys| keys.contains(&key))
        {
            Some(keys) => keys,
            None => return Some("it is not supported".to_owned()),
        },
    };
    let mechanism = mechanism_name(properties);
    let is_of_login = key.starts_with("sasl.") && !MECHANISM.contains(&key);
    if is_of_login && (key == TOKEN_URL) != (mechanism == "OAUTHBEARER") {
        return Some(format!("the mechanism is {mechanism}"));
    }
    first_given(properties, alternatives)
        .filter(|used| *used != key)
        .map(|used| format!("{used} is also set"))
}
