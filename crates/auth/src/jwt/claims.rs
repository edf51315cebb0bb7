//! The claims of a token (S-160).

use super::json::Json;
use super::{JwtError, KeyFingerprint, RequiredClaim};
use std::collections::{BTreeMap, BTreeSet};

/// The end of the year 9999. A later `exp` is reduced to it, so that a caller can add the lifetime to any clock.
const LATEST_EXPIRY_SECONDS: f64 = 253_402_300_799.0;

/// What the claims of a token must say.
#[derive(Clone, Debug, PartialEq)]
pub struct TokenRules {
    /// The issuer; any without one.
    pub issuer: Option<String>,
    /// The token must name one of these as its audience; any audience if there are none.
    pub audience: Vec<String>,
    /// By how many seconds the clocks may differ.
    pub skew: f64,
    /// The claim with the name of the user.
    pub subject_claim: String,
    /// The claim with the scopes.
    pub scope_claim: String,
    /// The claim that tells the broker's users from the provider's other clients.
    pub required_claim: Option<RequiredClaim>,
}

impl Default for TokenRules {
    fn default() -> TokenRules {
        TokenRules {
            issuer: None,
            audience: Vec::new(),
            skew: 30.0,
            subject_claim: "sub".to_owned(),
            scope_claim: "scope".to_owned(),
            required_claim: None,
        }
    }
}

/// A token that was accepted.
#[derive(Clone, Debug, PartialEq)]
pub struct Accepted {
    /// The name of the user.
    pub subject: String,
    /// When the token ends, in seconds since the Unix epoch.
    pub expires: f64,
    /// The key that signed it; none for an unsecured token.
    pub signer: Option<KeyFingerprint>,
}

type Claims = BTreeMap<String, Json>;

pub(super) fn judge(claims: &Claims, rules: &TokenRules, now: f64) -> Result<Accepted, JwtError> {
    let expires = time(claims, "exp")?.ok_or_else(|| wrong("exp", "is missing"))?;
    if now >= expires + rules.skew {
        return Err(wrong("exp", "is in the past"));
    }
    if time(claims, "nbf")?.is_some_and(|begins| begins > expires.min(now + rules.skew)) {
        return Err(wrong("nbf", "is in the future, or after exp"));
    }
    // An `iat` in the future only shows that the provider's clock is ahead.
    let issued = time(claims, "iat")?.ok_or_else(|| wrong("iat", "is missing"))?;
    if !(0.0..=expires).contains(&issued) {
        return Err(wrong("iat", "is negative, or after exp"));
    }
    if let Some(issuer) = &rules.issuer
        && claims.get("iss").and_then(Json::text) != Some(issuer)
    {
        return Err(wrong("iss", "does not match sasl.oauthbearer.expected.issuer"));
    }
    if !rules.audience.is_empty()
        && !audience(claims).iter().any(|one| rules.audience.iter().any(|of| of == one))
    {
        return Err(wrong("aud", "matches none of sasl.oauthbearer.expected.audience"));
    }
    accept(claims, rules, expires)
}

/// The rules of tokens without a signature: no skew, and neither issuer nor audience (S-152).
pub(super) fn judge_unsecured(claims: &Claims, rules: &TokenRules, now: f64) -> Result<Accepted, JwtError> {
    let expires = time(claims, "exp")?.ok_or_else(|| wrong("exp", "is missing"))?;
    if now >= expires {
        return Err(wrong("exp", "is in the past"));
    }
    if time(claims, "iat")?.is_some_and(|issued| issued > now || issued >= expires) {
        return Err(wrong("iat", "is in the future, or not before exp"));
    }
    accept(claims, rules, expires)
}

/// Applies the rules that hold with and without a signature.
fn accept(claims: &Claims, rules: &TokenRules, expires: f64) -> Result<Accepted, JwtError> {
    check_scope(claims, &rules.scope_claim)?;
    if let Some(required) = &rules.required_claim
        && !required.is_met_by(claims, &rules.scope_claim)
    {
        return Err(wrong(
            required.name(),
            "has none of the values in ottla.sasl.oauthbearer.required.claim",
        ));
    }
    Ok(Accepted {
        subject: subject(claims, rules)?,
        expires: expires.min(LATEST_EXPIRY_SECONDS),
        signer: None,
    })
}

fn subject(claims: &Claims, rules: &TokenRules) -> Result<String, JwtError> {
    let name = claims.get(&rules.subject_claim).and_then(Json::text).unwrap_or_default();
    if trim(name).is_empty() {
        return Err(wrong(&rules.subject_claim, "is not a string with a user name"));
    }
    Ok(trim(name).to_owned())
}

/// Trims as Java does. "admin" followed by a no-break space is another account and must not become "admin".
fn trim(text: &str) -> &str {
    text.trim_matches(|character| character <= ' ')
}

fn audience(claims: &Claims) -> Vec<&str> {
    match claims.get("aud") {
        Some(Json::Text(one)) => vec![one],
        Some(Json::List(list)) => {
            let named = list.iter().filter(|one| **one != Json::Null);
            named.map(Json::text).collect::<Option<_>>().unwrap_or_default()
        }
        _ => Vec::new(),
    }
}

/// Scopes are a text that is not blank, or a list of such texts, each once. A claim of another type counts as missing.
fn check_scope(claims: &Claims, name: &str) -> Result<(), JwtError> {
    let scopes = match claims.get(name) {
        Some(Json::Text(one)) => vec![one.as_str()],
        Some(list @ Json::List(_)) => {
            list.texts().ok_or_else(|| wrong(name, "has a scope that is not a string"))?
        }
        _ => return Ok(()),
    };
    let mut seen = BTreeSet::new();
    if scopes.iter().any(|scope| trim(scope).is_empty() || !seen.insert(trim(scope))) {
        return Err(wrong(name, "has a blank or duplicate scope"));
    }
    Ok(())
}

/// A time in seconds since the Unix epoch; none if the claim is missing or null.
fn time(claims: &Claims, name: &str) -> Result<Option<f64>, JwtError> {
    match claims.get(name) {
        None | Some(Json::Null) => Ok(None),
        Some(Json::Number(seconds)) if seconds.is_finite() => Ok(Some(*seconds)),
        Some(_) => Err(wrong(name, "is not a number of seconds")),
    }
}

fn wrong(claim: &str, what: &'static str) -> JwtError {
    JwtError::Claim(claim.to_owned(), what)
}
