//! Reads the SASL settings of a listener: its mechanisms, its users of PLAIN, and its verifier of tokens.

use super::ListenerConfig;
use super::error::ListenerError;
use crate::security;
use crate::security::crypto::TokenVerifier;
use crate::security::login::{LivePlainUsers, LoginOptions, SaslMechanism, USER_FILE_KEY};
use ottla_auth::jaas::{JaasConfig, LoginModule};
use ottla_auth::plain::PlainUsers;
use ottla_core::config::Settings;
use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::Duration;

impl ListenerConfig {
    pub(super) fn login_options(
        &self,
        settings: &Settings,
        is_loopback: bool,
    ) -> Result<LoginOptions, ListenerError> {
        let value = |key: &str| settings.value_for(&self.name, None, key).unwrap_or_default();
        let refused = |why: String| ListenerError::Mechanisms { listener: self.name.clone(), why };
        let mut mechanisms = BTreeMap::new();
        let enabled = value("sasl.enabled.mechanisms");
        for name in enabled.split(',').map(str::trim).filter(|name| !name.is_empty()) {
            if name == "GSSAPI" {
                tracing::warn!(
                    listener = self.name,
                    "GSSAPI is not offered, because Ottla does not support Kerberos"
                );
                continue;
            }
            let known = SaslMechanism::ALL.into_iter().find(|known| known.name() == name);
            let mechanism = known.ok_or_else(|| {
                let all = SaslMechanism::ALL.map(SaslMechanism::name).join(", ");
                refused(format!(
                    "the SASL mechanism {name} is not supported; the supported mechanisms are {all}"
                ))
            })?;
            let reauth = settings.value_for(&self.name, Some(name), "connections.max.reauth.ms");
            let reauth = reauth.and_then(|text| text.trim().parse::<u64>().ok()).filter(|millis| *millis > 0);
            mechanisms.insert(mechanism, reauth.map(Duration::from_millis));
        }
        if mechanisms.is_empty() {
            let why = "a SASL listener needs a mechanism other than GSSAPI in sasl.enabled.mechanisms, for \
                example SCRAM-SHA-512";
            return Err(refused(why.to_owned()));
        }
        let number = |key: &str| value(key).trim().parse::<u64>().unwrap_or(0);
        Ok(LoginOptions {
            plain_users: Arc::new(self.plain_users(settings, &mechanisms)?),
            tokens: self.token_verifier(settings, &mechanisms, is_loopback)?,
            mechanisms,
            max_receive: usize::try_from(number("sasl.server.max.receive.size")).unwrap_or(usize::MAX),
            failure_delay: Duration::from_millis(number("connection.failed.authentication.delay.ms")),
            ends_with_password: value("ottla.sasl.close.revoked").trim().eq_ignore_ascii_case("true"),
        })
    }

    fn token_verifier(
        &self,
        settings: &Settings,
        mechanisms: &BTreeMap<SaslMechanism, Option<Duration>>,
        is_loopback: bool,
    ) -> Result<Option<Arc<dyn TokenVerifier>>, ListenerError> {
        if !mechanisms.contains_key(&SaslMechanism::OauthBearer) {
            return Ok(None);
        }
        let refused = |why: String| ListenerError::Mechanisms { listener: self.name.clone(), why };
        let crypto = security::crypto().map_err(|missing| refused(missing.to_string()))?;
        crypto.token_verifier(settings, &self.name, is_loopback).map(Some).map_err(refused)
    }

    fn plain_users(
        &self,
        settings: &Settings,
        mechanisms: &BTreeMap<SaslMechanism, Option<Duration>>,
    ) -> Result<LivePlainUsers, ListenerError> {
        if !mechanisms.contains_key(&SaslMechanism::Plain) {
            return Ok(LivePlainUsers::default());
        }
        let location = settings.value_for(&self.name, None, USER_FILE_KEY).unwrap_or_default();
        LivePlainUsers::load(self.jaas_users(settings)?, location.trim())
            .map_err(|why| ListenerError::Mechanisms { listener: self.name.clone(), why })
    }

    fn jaas_users(&self, settings: &Settings) -> Result<PlainUsers, ListenerError> {
        let line = settings.value_for(&self.name, Some("plain"), "sasl.jaas.config").unwrap_or_default();
        if line.trim().is_empty() {
            return Ok(PlainUsers::default());
        }
        let jaas = JaasConfig::parse(&line);
        let jaas = jaas.map_err(|source| ListenerError::Jaas { listener: self.name.clone(), source })?;
        if jaas.module != LoginModule::Plain {
            let why = "sasl.jaas.config for the PLAIN mechanism must use PlainLoginModule";
            return Err(ListenerError::Mechanisms { listener: self.name.clone(), why: why.to_owned() });
        }
        Ok(PlainUsers::new(jaas.users()))
    }
}
