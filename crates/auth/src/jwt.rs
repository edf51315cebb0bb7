//! Signed tokens: JSON Web Tokens in the compact form (RFC 7515, RFC 7519), judged by Kafka's rules (S-157 to S-160).
//!
//! A key fits a token only if it was made for the algorithm that the token names. Keys of symmetric algorithms are
//! never used, and keys or addresses of keys in the header of a token are not looked at (S-158).

mod claims;
mod json;
mod keys;
mod required_claim;

pub use claims::{Accepted, TokenRules};
pub use keys::{KeyFingerprint, KeySet, KeySetError};
pub use required_claim::RequiredClaim;

use base64::Engine;
use base64::engine::{DecodePaddingMode, GeneralPurpose, GeneralPurposeConfig};
use json::Json;
use keys::Algorithm;
use std::collections::BTreeMap;
use thiserror::Error;

/// RFC 7515 has no padding, but some providers write it.
const BASE64: GeneralPurpose = GeneralPurpose::new(
    &base64::alphabet::URL_SAFE,
    GeneralPurposeConfig::new().with_decode_padding_mode(DecodePaddingMode::Indifferent),
);
/// The longest token, in characters.
const MOST_CHARACTERS: usize = 64 << 10;
/// The longest id of a key, in characters (S-159).
const MOST_KEY_ID: usize = 1000;

/// Why a token is refused. The text is for the broker's log: it holds no part of a token but names of keys and
/// algorithms. The client learns none of it (S-109).
#[derive(Clone, Debug, PartialEq, Eq, Error)]
pub enum JwtError {
    /// The token is not three parts in base64url, of which two are JSON objects.
    #[error("it is not a signed token: {0}")]
    Malformed(&'static str),
    /// The header asks for something that is not served.
    #[error("its header has {0}")]
    Header(&'static str),
    /// The algorithm is not one of RS, PS and ES with 256, 384 or 512, nor EdDSA.
    #[error(
        "its algorithm {0:?} is not accepted; configure the provider to sign with RS256, PS256, ES256 or Ed25519"
    )]
    Algorithm(String),
    /// The key set has no key of this id. A newer key set may have one.
    #[error("there is no key {0:?}")]
    UnknownKey(String),
    /// No key is for the algorithm.
    #[error(
        "no key matches its algorithm {0}; a key with an alg in the key set verifies only that algorithm"
    )]
    NoKey(&'static str),
    /// The signature does not fit.
    #[error("its signature is invalid")]
    Signature,
    /// A claim is missing, has a wrong type or an unexpected value.
    #[error("its claim {0} {1}")]
    Claim(String, &'static str),
}

/// Judges a signed token at this time, in seconds since the Unix epoch.
///
/// # Errors
/// Why the token is refused.
pub fn verify(token: &str, keys: &KeySet, rules: &TokenRules, now: f64) -> Result<Accepted, JwtError> {
    let parts = Parts::of(token)?;
    if parts.signature.is_empty() {
        return Err(JwtError::Signature);
    }
    let algorithm = parts.algorithm()?;
    let id = match parts.header.get("kid") {
        None | Some(Json::Null) => None,
        Some(Json::Text(id)) if id.len() <= MOST_KEY_ID => Some(id.as_str()),
        Some(_) => return Err(JwtError::Header("a kid that is not a string of at most 1000 characters")),
    };
    let candidates: Vec<_> = keys.with_id(id).collect();
    if let Some(id) = id
        && candidates.is_empty()
    {
        return Err(JwtError::UnknownKey(id.to_owned()));
    }
    let mut fitting = candidates.into_iter().filter(|key| key.is_for(algorithm)).peekable();
    if fitting.peek().is_none() {
        return Err(JwtError::NoKey(algorithm.name()));
    }
    let signer = fitting.find(|key| key.verifies(algorithm, parts.signed.as_bytes(), &parts.signature));
    let signer = Some(signer.ok_or(JwtError::Signature)?.fingerprint);
    Ok(Accepted { signer, ..claims::judge(&parts.claims, rules, now)? })
}

/// Whether a token names a key that the set lacks, so that a newer set could change the verdict.
pub fn names_unknown_key(token: &str, keys: &KeySet) -> bool {
    let Ok(parts) = Parts::of(token) else { return false };
    let id = parts.header.get("kid").and_then(Json::text);
    id.is_some() && keys.with_id(id).next().is_none()
}

/// Judges a token without a signature at this time, in seconds since the Unix epoch (S-152). Anyone can make such
/// tokens: they are for tests.
///
/// # Errors
/// Why the token is refused.
pub fn verify_unsecured(token: &str, rules: &TokenRules, now: f64) -> Result<Accepted, JwtError> {
    let parts = Parts::of(token)?;
    if parts.header.get("alg") != Some(&Json::Text("none".to_owned())) || !parts.signature.is_empty() {
        return Err(JwtError::Header("an algorithm or a signature, which unsecured tokens must not have"));
    }
    claims::judge_unsecured(&parts.claims, rules, now)
}

/// The parts of a token.
struct Parts<'a> {
    header: BTreeMap<String, Json>,
    claims: BTreeMap<String, Json>,
    /// The text that is signed.
    signed: &'a str,
    signature: Vec<u8>,
}

impl<'a> Parts<'a> {
    fn of(token: &'a str) -> Result<Parts<'a>, JwtError> {
        if token.len() > MOST_CHARACTERS {
            return Err(JwtError::Malformed("more than 64 KiB"));
        }
        let split: Vec<&str> = token.split('.').collect();
        let [header, claims, signature] = split[..] else {
            return Err(JwtError::Malformed("not three parts"));
        };
        let bytes = |part| BASE64.decode(part).map_err(|_| JwtError::Malformed("not base64url"));
        let object = |part| match Json::parse(&bytes(part)?) {
            Some(Json::Object(members)) => Ok(members),
            _ => Err(JwtError::Malformed("not a JSON object, or one with a duplicate member")),
        };
        let signed = &token[..header.len() + 1 + claims.len()];
        let parts =
            Parts { header: object(header)?, claims: object(claims)?, signed, signature: bytes(signature)? };
        if parts.header.get("crit").is_some_and(|names| ![Json::Null, Json::List(Vec::new())].contains(names))
        {
            return Err(JwtError::Header("crit, but no extensions are supported"));
        }
        Ok(parts)
    }

    fn algorithm(&self) -> Result<Algorithm, JwtError> {
        match self.header.get("alg") {
            Some(Json::Text(name)) => {
                Algorithm::of_name(name).ok_or_else(|| JwtError::Algorithm(name.chars().take(32).collect()))
            }
            _ => Err(JwtError::Header("no alg")),
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    /// Key sets and tokens that PyJWT made: `keys`, and `tokens` by what is special about them.
    const VECTORS: &str = include_str!("jwt/vectors.json");
    /// A time between `iat` and `exp` of the tokens.
    const NOW: f64 = 1_700_001_000.0;

    fn rules() -> TokenRules {
        TokenRules {
            issuer: Some("https://issuer.example".to_owned()),
            audience: vec!["kafka".to_owned()],
            skew: 30.0,
            ..TokenRules::default()
        }
    }

    struct World {
        keys: KeySet,
        tokens: serde_json::Value,
    }

    impl World {
        fn new() -> World {
            let vectors: serde_json::Value = serde_json::from_str(VECTORS).unwrap();
            let keys = serde_json::json!({ "keys": vectors["keys"] }).to_string();
            World { keys: KeySet::parse(keys.as_bytes()).unwrap(), tokens: vectors["tokens"].clone() }
        }

        fn token(&self, name: &str) -> &str {
            self.tokens[name].as_str().unwrap()
        }

        fn judge(&self, name: &str, rules: &TokenRules, now: f64) -> Result<Accepted, JwtError> {
            verify(self.token(name), &self.keys, rules, now)
        }
    }

    #[test]
    fn s_158_the_asymmetric_algorithms_are_served_and_no_other() {
        let world = World::new();
        for name in [
            "RS256", "RS384", "RS512", "PS256", "PS384", "PS512", "ES256", "ES384", "ES512", "EdDSA",
            "no kid",
        ] {
            let accepted = world.judge(name, &rules(), NOW).unwrap();
            assert_eq!((&*accepted.subject, accepted.expires), ("alice", 1_700_003_600.0), "{name}");
        }
        assert_eq!(world.judge("HS256", &rules(), NOW), Err(JwtError::Algorithm("HS256".to_owned())));
        assert_eq!(world.judge("none", &rules(), NOW), Err(JwtError::Signature));
        // An RSA key below 2048 bits is not in the set.
        assert_eq!(world.judge("small", &rules(), NOW), Err(JwtError::UnknownKey("small".to_owned())));
    }

    #[test]
    fn s_158_a_key_is_for_its_algorithm_and_use_only() {
        let world = World::new();
        let vectors: serde_json::Value = serde_json::from_str(VECTORS).unwrap();
        let with = |name: &str, value: serde_json::Value| {
            let mut key = vectors["keys"][0].clone();
            key[name] = value;
            let set = KeySet::parse(
                serde_json::json!({ "keys": [key, vectors["keys"][1]] }).to_string().as_bytes(),
            )
            .unwrap();
            verify(world.token("RS512"), &set, &rules(), NOW).map(|accepted| accepted.subject)
        };
        assert_eq!(with("alg", "RS512".into()), Ok("alice".to_owned()));
        assert_eq!(with("alg", "RS256".into()), Err(JwtError::NoKey("RS512")));
        for (name, value) in [("use", "enc"), ("alg", "RS256")] {
            assert_eq!(with(name, serde_json::json!([value])), Err(JwtError::UnknownKey("rsa".to_owned())));
        }
        assert_eq!(with("use", "enc".into()), Err(JwtError::UnknownKey("rsa".to_owned())));
        assert_eq!(with("key_ops", serde_json::json!(["sign"])), Err(JwtError::UnknownKey("rsa".to_owned())));
        assert_eq!(with("key_ops", serde_json::json!(["verify"])), Ok("alice".to_owned()));
    }

    #[test]
    fn s_159_a_key_id_names_one_key() {
        let world = World::new();
        assert_eq!(world.judge("unknown kid", &rules(), NOW), Err(JwtError::UnknownKey("none".to_owned())));
        // The key in the header of a token is not looked at.
        assert_eq!(world.judge("own jwk", &rules(), NOW), Err(JwtError::UnknownKey("none".to_owned())));
    }

    #[test]
    fn s_157_three_parts_no_member_twice_no_critical_extension() {
        let world = World::new();
        assert!(matches!(world.judge("crit", &rules(), NOW), Err(JwtError::Header(_))));
        for name in ["alg twice", "sub twice"] {
            assert!(matches!(world.judge(name, &rules(), NOW), Err(JwtError::Malformed(_))), "{name}");
        }
        let good = world.token("EdDSA");
        for wrong in
            [good.replacen('.', "..", 1), format!("{good}.x"), format!("{good}==="), format!(" {good}")]
        {
            assert!(verify(&wrong, &world.keys, &rules(), NOW).is_err(), "{wrong}");
        }
        assert!(verify(&"a".repeat(MOST_CHARACTERS + 1), &world.keys, &rules(), NOW).is_err());
    }

    #[test]
    fn no_changed_byte_is_accepted() {
        let world = World::new();
        let good = world.token("ES256");
        for at in 0..good.len() {
            let mut bytes = good.as_bytes().to_vec();
            bytes[at] ^= 1;
            let Ok(changed) = String::from_utf8(bytes) else { continue };
            assert!(verify(&changed, &world.keys, &rules(), NOW).is_err(), "byte {at}");
        }
    }

    #[test]
    fn s_160_claims() {
        let world = World::new();
        let claim = |name: &str| match world.judge(name, &rules(), NOW) {
            Ok(accepted) => accepted.subject,
            Err(JwtError::Claim(claim, _)) => format!("!{claim}"),
            Err(other) => panic!("{name}: {other}"),
        };
        for (name, expected) in [
            ("text aud", "alice"),
            ("fractions", "alice"),
            ("scope list", "alice"),
            ("no exp", "!exp"),
            ("exp is text", "!exp"),
            ("exp is negative", "!exp"),
            ("no iat", "!iat"),
            ("iat after exp", "!iat"),
            ("iat later", "alice"),
            ("nbf later", "!nbf"),
            ("other aud", "!aud"),
            ("no aud", "!aud"),
            ("other iss", "!iss"),
            ("sub is a number", "!sub"),
            ("sub is blank", "!sub"),
            ("scope twice in list", "!scope"),
            ("scope is a number", "alice"),
        ] {
            assert_eq!(claim(name), expected, "{name}");
        }
    }

    fn accept(subject: &str, expires: f64) -> Accepted {
        let text = serde_json::json!({ "sub": subject, "iat": 0, "exp": expires }).to_string();
        let Some(Json::Object(claims)) = Json::parse(text.as_bytes()) else { panic!("{text}") };
        let accepted = claims::judge(&claims, &TokenRules::default(), NOW);
        assert_eq!(accepted, claims::judge_unsecured(&claims, &TokenRules::default(), NOW));
        accepted.unwrap()
    }

    #[test]
    fn s_151_only_ascii_blanks_are_trimmed_from_the_subject() {
        assert_eq!(accept(" admin\t", 2e9).subject, "admin");
        for other in ["admin\u{a0}", "\u{3000}admin"] {
            assert_eq!(accept(other, 2e9).subject, other);
        }
    }

    #[test]
    fn s_151_a_distant_expiry_does_not_overflow_a_clock() {
        assert!(accept("alice", 1e19).expires < 1e12);
    }

    #[test]
    fn s_160_times_have_a_skew() {
        let world = World::new();
        let ends = 1_700_003_600.0;
        assert!(world.judge("EdDSA", &rules(), ends + 29.9).is_ok());
        assert!(world.judge("EdDSA", &rules(), ends + 30.0).is_err());
        assert!(world.judge("nbf later", &rules(), 1_700_003_000.0 - 30.0).is_ok());
        assert!(world.judge("nbf later", &rules(), 1_700_003_000.0 - 30.1).is_err());
    }

    #[test]
    fn s_160_issuer_and_audience_may_be_left_open() {
        let world = World::new();
        let open = TokenRules { issuer: None, audience: Vec::new(), ..rules() };
        for name in ["other aud", "no aud", "other iss"] {
            assert!(world.judge(name, &open, NOW).is_ok(), "{name}");
        }
    }

    #[test]
    fn s_152_tokens_without_a_signature_have_their_own_rules() {
        let world = World::new();
        let judge = |name: &str, now| verify_unsecured(world.token(name), &rules(), now);
        assert_eq!(judge("none", NOW).unwrap().subject, "alice");
        assert!(judge("none", 1_700_003_600.0).is_err(), "there is no skew");
        assert!(judge("none", 1_699_999_999.0).is_err(), "issued later");
        assert!(judge("RS256", NOW).is_err());
    }
}
