//! A listener that is bound, and the reloading of its keys and users.

use super::{AdvertisedAddress, Listener};
use crate::observe::metrics::ListenerMetrics;
use crate::security::crypto::{ListenerTls, TlsError};
use crate::security::protocol::SecurityProtocol;
use ottla_core::config::Settings;
use std::collections::BTreeMap;
use std::sync::Arc;

/// What a listener accepts connections with.
#[derive(Clone, Debug)]
pub struct ServedListener {
    pub(crate) listener: Arc<Listener>,
    pub(crate) tls: Option<Arc<dyn ListenerTls>>,
}

impl ServedListener {
    /// The name of the listener.
    pub fn name(&self) -> &str {
        &self.listener.name
    }

    /// The address that clients connect to.
    pub fn advertised(&self) -> &AdvertisedAddress {
        &self.listener.advertised
    }

    /// How clients connect.
    pub fn protocol(&self) -> SecurityProtocol {
        self.listener.protocol
    }

    /// The metrics of its connections and logins.
    pub fn metrics(&self) -> &ListenerMetrics {
        &self.listener.metrics
    }

    /// When the first of its certificates expires, in seconds since the Unix epoch; none without TLS.
    pub fn certificate_expiry(&self) -> Option<i64> {
        self.tls.as_ref()?.expiry()
    }

    /// Fails with the reason while the listener lacks the keys to judge tokens (S-163).
    pub(crate) fn check_ready(&self) -> Result<(), String> {
        let verifier = self.listener.login.as_ref().and_then(|login| login.tokens.as_ref());
        verifier.map_or(Ok(()), |verifier| verifier.check_ready())
    }

    /// Whether clients can log in here with the SASL mechanism of this name.
    pub fn offers_mechanism(&self, name: &str) -> bool {
        let mut logins = self.listener.login.iter();
        logins.any(|login| login.mechanisms.keys().any(|mechanism| mechanism.name() == name))
    }

    /// Whether this user has a password for PLAIN here.
    pub fn has_plain_user(&self, name: &str) -> bool {
        self.listener.login.as_ref().is_some_and(|login| login.plain_users.current().contains(name))
    }

    /// Whether this user could log in here without a SCRAM credential.
    pub(crate) fn may_have_user(&self, name: &str) -> bool {
        self.tls.as_ref().is_some_and(|tls| tls.names_clients())
            || self.listener.login.as_ref().is_some_and(|login| login.may_have_user(name))
    }

    /// Whether [`ServedListener::reload`] has anything to read.
    pub(crate) fn has_files(&self) -> bool {
        self.tls.is_some() || self.listener.login.as_ref().is_some_and(|login| login.plain_users.has_file())
    }

    /// Reads the users of PLAIN again (S-123), and the certificates if a file has changed or in any case (S-42).
    pub(crate) fn reload(&self, in_any_case: bool) {
        if let Some(tls) = &self.tls {
            tls.reload(in_any_case);
        }
        if let Some(login) = &self.listener.login {
            login.plain_users.reload(self.name());
        }
    }

    /// Loads the keystore and truststore that clients configured before the broker restarted (S-40). `dynamic` is the
    /// broker's dynamic configuration.
    ///
    /// # Errors
    /// The stores cannot be loaded. The broker must not start: the stores of `given` may trust more clients.
    pub fn restore_stores(
        &self,
        given: &Settings,
        dynamic: &BTreeMap<String, String>,
    ) -> Result<(), TlsError> {
        if let Some(tls) = self.tls.as_ref().filter(|tls| dynamic.keys().any(|key| tls.has_store_key(key))) {
            let install = Arc::clone(tls).prepare(given, dynamic)?;
            install();
        }
        Ok(())
    }
}
