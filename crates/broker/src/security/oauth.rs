//! How a listener judges the tokens of OAUTHBEARER (S-152 to S-161): the rules of its settings, and the keys of those
//! who sign tokens.

mod endpoint;
mod key_source;

use super::crypto::{KeyWait, TokenClaims, TokenVerifier};
use key_source::KeySource;
use ottla_auth::jwt::{self, Accepted, RequiredClaim, TokenRules};
use ottla_core::config::Settings;

const REQUIRED_CLAIM_KEY: &str = "ottla.sasl.oauthbearer.required.claim";

/// How tokens are judged.
#[derive(Debug)]
pub(super) struct TokenJudge {
    rules: TokenRules,
    /// None where tokens without a signature are accepted.
    keys: Option<KeySource>,
}

impl TokenJudge {
    pub(super) fn of(settings: &Settings, listener: &str, is_loopback: bool) -> Result<TokenJudge, String> {
        let value = |key: &str| {
            let value = settings.value_for(listener, Some("oauthbearer"), key).unwrap_or_default();
            value.trim().to_owned()
        };
        let text = |key: &str| Some(value(key)).filter(|text| !text.is_empty());
        let audience = value("sasl.oauthbearer.expected.audience");
        let required_claim = text(REQUIRED_CLAIM_KEY).map(|given| {
            RequiredClaim::parse(&given).ok_or_else(|| {
                format!("{REQUIRED_CLAIM_KEY}: {given:?} is not NAME=VALUE, such as roles=kafka")
            })
        });
        let rules = TokenRules {
            issuer: text("sasl.oauthbearer.expected.issuer"),
            audience: audience
                .split(',')
                .map(str::trim)
                .filter(|one| !one.is_empty())
                .map(str::to_owned)
                .collect(),
            skew: value("sasl.oauthbearer.clock.skew.seconds").parse().unwrap_or_default(),
            subject_claim: value("sasl.oauthbearer.sub.claim.name"),
            scope_claim: value("sasl.oauthbearer.scope.claim.name"),
            required_claim: required_claim.transpose()?,
        };
        let Some(url) = text("sasl.oauthbearer.jwks.endpoint.url") else {
            return unsecured(settings, is_loopback).map(|()| TokenJudge { rules, keys: None });
        };
        let is_open = |key: &str| value(key).eq_ignore_ascii_case("true");
        if rules.issuer.is_none() && !is_open("sasl.oauthbearer.allow.unverified.issuer") {
            return Err("OAUTHBEARER requires sasl.oauthbearer.expected.issuer, or \
                sasl.oauthbearer.allow.unverified.issuer=true to accept tokens from any issuer"
                .to_owned());
        }
        if rules.audience.is_empty() && !is_open("sasl.oauthbearer.allow.unverified.audience") {
            return Err("OAUTHBEARER requires sasl.oauthbearer.expected.audience, or \
                sasl.oauthbearer.allow.unverified.audience=true to accept tokens for any audience"
                .to_owned());
        }
        if rules.required_claim.is_none() && !denies_by_default(settings) {
            return Err(format!(
                "OAUTHBEARER would give access to every client of the identity provider, and providers such as \
                 Entra ID and Google issue tokens for your audience to strangers. Set {REQUIRED_CLAIM_KEY} to a \
                 claim that only your clients have, such as roles=kafka or sub=alice,bob; or use ACLs, with \
                 authorizer.class.name and without allow.everyone.if.no.acl.found"
            ));
        }
        let keys = KeySource::start(&url, &value)?;
        Ok(TokenJudge { rules, keys: Some(keys) })
    }
}

impl TokenVerifier for TokenJudge {
    fn verify(&self, token: &str, now: f64) -> Result<TokenClaims, String> {
        let verified = match &self.keys {
            Some(keys) => jwt::verify(token, &keys.current(), &self.rules, now),
            None => jwt::verify_unsecured(token, &self.rules, now),
        };
        let Accepted { subject, expires, signer } = verified.map_err(|error| error.to_string())?;
        Ok(TokenClaims { subject, expires, signer })
    }

    fn await_key<'a>(&'a self, token: &'a str) -> KeyWait<'a> {
        Box::pin(async move {
            self.check_ready()?;
            match &self.keys {
                Some(keys) if jwt::names_unknown_key(token, &keys.current()) => keys.refresh().await,
                _ => Ok(()),
            }
        })
    }

    fn check_ready(&self) -> Result<(), String> {
        self.keys.as_ref().map_or(Ok(()), KeySource::check_loaded)
    }

    fn has_key(&self, fingerprint: &[u8; 32]) -> bool {
        self.keys.as_ref().is_some_and(|keys| keys.current().contains(fingerprint))
    }
}

/// Whether a user that no ACL names has no permissions.
fn denies_by_default(settings: &Settings) -> bool {
    let value = |key: &str| settings.value(key).unwrap_or_default();
    !value("authorizer.class.name").trim().is_empty()
        && !value("allow.everyone.if.no.acl.found").trim().eq_ignore_ascii_case("true")
}

/// Tokens without a signature prove nothing: they are served only where that is asked for, and to this machine only
/// (S-152).
fn unsecured(settings: &Settings, is_loopback: bool) -> Result<(), String> {
    let asked = settings.value("ottla.sasl.oauthbearer.unsecured").unwrap_or_default();
    if !asked.trim().eq_ignore_ascii_case("true") {
        return Err(
            "OAUTHBEARER requires sasl.oauthbearer.jwks.endpoint.url: an https URL or a file with the \
            token signing keys"
                .to_owned(),
        );
    }
    if !is_loopback {
        return Err("ottla.sasl.oauthbearer.unsecured accepts any name that a client claims, so it is only \
            allowed on loopback listeners"
            .to_owned());
    }
    Ok(())
}

#[cfg(test)]
mod tests {
    use super::*;
    use std::collections::BTreeMap;

    fn judge(given: &[(&str, &str)], is_loopback: bool) -> Result<TokenJudge, String> {
        let given = given.iter().chain(&[(REQUIRED_CLAIM_KEY, "roles=kafka")]);
        let given: BTreeMap<_, _> =
            given.map(|(key, value)| ((*key).to_owned(), (*value).to_owned())).collect();
        TokenJudge::of(&Settings::from_configs(&given).unwrap(), "OUT", is_loopback)
    }

    #[test]
    fn s_152_tokens_without_a_signature_need_a_switch_and_loopback() {
        assert!(judge(&[], true).unwrap_err().contains("jwks.endpoint.url"));
        let switch = [("ottla.sasl.oauthbearer.unsecured", "true")];
        assert!(judge(&switch, false).unwrap_err().contains("loopback"));
        assert!(judge(&switch, true).is_ok());
    }

    #[test]
    fn s_155_issuer_and_audience_are_given_or_given_up() {
        let folder = tempfile::tempdir().unwrap();
        let path = folder.path().join("keys.json");
        std::fs::write(
            &path,
            r#"{"keys":[{"kty":"OKP","crv":"Ed25519","x":"11qYAYKxCrfVS_7TyWQHOg7hcvPapiMlrwIaaPcHURo"}]}"#,
        )
        .unwrap();
        let url = format!("file://{}", path.display());
        let keys = ("listener.name.out.oauthbearer.sasl.oauthbearer.jwks.endpoint.url", url.as_str());
        let issuer = ("sasl.oauthbearer.expected.issuer", "https://issuer.example");
        let audience = ("sasl.oauthbearer.expected.audience", "kafka, other");
        assert!(judge(&[keys, audience], false).unwrap_err().contains("expected.issuer"));
        assert!(judge(&[keys, issuer], false).unwrap_err().contains("expected.audience"));
        assert_eq!(judge(&[keys, issuer, audience], false).unwrap().rules.audience, ["kafka", "other"]);
        let open = [
            keys,
            ("sasl.oauthbearer.allow.unverified.issuer", "true"),
            ("sasl.oauthbearer.allow.unverified.audience", "true"),
        ];
        assert!(judge(&open, false).is_ok());
    }

    #[test]
    fn s_156_keys_come_from_a_file_or_by_https() {
        let with = |url: &str| {
            let open = [
                ("sasl.oauthbearer.jwks.endpoint.url", url),
                ("sasl.oauthbearer.allow.unverified.issuer", "true"),
                ("sasl.oauthbearer.allow.unverified.audience", "true"),
            ];
            judge(&open, true).unwrap_err()
        };
        assert!(with("http://idp.example/keys").contains("https"));
        assert!(with("ftp://localhost/keys").contains("https"));
        assert!(with("file:///no/such/file").contains("/no/such/file"));
    }
}
