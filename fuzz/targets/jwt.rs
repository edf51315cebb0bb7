//! The input as a token, as the header or the claims of a token, and as a key set.

#![no_main]

use base64::Engine;
use base64::engine::general_purpose::URL_SAFE_NO_PAD;
use libfuzzer_sys::fuzz_target;
use ottla_auth::jwt::{KeySet, TokenRules, verify, verify_unsecured};
use ottla_fuzz::auth::JWT_VECTORS;
use serde_json::Value;
use std::sync::LazyLock;

/// A time at which the tokens of the vectors are valid.
const NOW: f64 = 1_700_001_000.0;

static VECTORS: LazyLock<Value> = LazyLock::new(|| serde_json::from_str(JWT_VECTORS).unwrap());
static KEYS: LazyLock<KeySet> = LazyLock::new(|| KeySet::parse(JWT_VECTORS.as_bytes()).unwrap());

fuzz_target!(|data: &[u8]| {
    token(&String::from_utf8_lossy(data));
    let (_, after_header) = vector("RS256").split_once('.').unwrap();
    token(&format!("{}.{after_header}", URL_SAFE_NO_PAD.encode(data)));
    claims(data);
    key_set(data);
});

fn vector(name: &str) -> &'static str {
    VECTORS["tokens"][name].as_str().unwrap()
}

/// The fuzzer has no private key, so only tokens of the vectors can be valid.
fn token(token: &str) {
    if verify(token, &KEYS, &TokenRules::default(), NOW).is_ok() {
        assert!(VECTORS["tokens"].as_object().unwrap().values().any(|known| known == token));
        assert!(verify_unsecured(token, &TokenRules::default(), NOW).is_err());
    }
}

fn claims(data: &[u8]) {
    let token = format!("{}.{}.", URL_SAFE_NO_PAD.encode(r#"{"alg":"none"}"#), URL_SAFE_NO_PAD.encode(data));
    assert!(verify(&token, &KEYS, &TokenRules::default(), NOW).is_err());
    let Ok(accepted) = verify_unsecured(&token, &TokenRules::default(), NOW) else { return };
    let claims: Value = serde_json::from_slice(data).unwrap();
    // Java's `String.trim` also removes control characters.
    assert_eq!(accepted.subject, claims["sub"].as_str().unwrap().trim_matches(|c| c <= ' '));
    assert!(!accepted.subject.is_empty());
    assert!(NOW < accepted.expires && accepted.expires <= claims["exp"].as_f64().unwrap().min(1e12));
}

/// A token is valid only if the set has a key of its type that may verify its algorithm.
fn key_set(data: &[u8]) {
    let Ok(keys) = KeySet::parse(data) else { return };
    let set: Value = serde_json::from_slice(data).unwrap();
    let is_valid = |name| verify(vector(name), &keys, &TokenRules::default(), NOW).is_ok();
    assert!(!["HS256", "none", "small"].into_iter().any(is_valid));
    for (algorithm, key_type) in [("RS256", "RSA"), ("ES256", "EC"), ("EdDSA", "OKP")] {
        let permits = |key: &Value| {
            let restrictions = [("use", "sig"), ("alg", algorithm)];
            key["kty"] == key_type
                && restrictions.iter().all(|(name, value)| key[name].is_null() || key[name] == *value)
        };
        assert!(!is_valid(algorithm) || set["keys"].as_array().unwrap().iter().any(permits));
    }
}
