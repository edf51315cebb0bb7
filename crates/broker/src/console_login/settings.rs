//! The keys `ottla.http.…`, and the listeners whose users and certificate the web console takes.

use crate::context::Context;
use crate::security::listeners::ServedListener;
use crate::security::protocol::SecurityProtocol;
use ottla_core::config::{Settings, list_items};
use std::sync::Arc;

const LISTENERS_KEY: &str = "ottla.http.login.listeners";

/// How the console of a secured broker admits users.
#[derive(Clone, Debug)]
pub struct ConsoleSettings {
    /// `ottla.http.anonymous.read`: a user without a login sees everything.
    pub allows_anonymous_read: bool,
    /// `ottla.http.allow.cleartext.login`: credentials may arrive from the network without TLS.
    pub allows_cleartext_login: bool,
    /// `ottla.metrics.require.login`: the address of `--metrics` has the rules of the console.
    pub metrics_need_login: bool,
    /// `ottla.http.host.names`, and the names that the listeners advertise.
    pub host_names: Vec<String>,
    /// `ottla.http.path.prefix`: empty, or a path that begins with a slash and does not end with one.
    pub path_prefix: String,
    /// No listener uses SASL or identifies clients by their certificates.
    pub has_only_anonymous_clients: bool,
    /// The listeners of `ottla.http.login.listeners`.
    pub(super) listeners: Vec<ServedListener>,
    given: Arc<Settings>,
}

impl ConsoleSettings {
    /// The settings of a running broker.
    pub fn of(ctx: &Context) -> ConsoleSettings {
        let given = Arc::clone(&ctx.given_settings);
        let mut host_names = list(&given, "ottla.http.host.names");
        if ctx.is_secured() {
            host_names.extend(ctx.listeners.iter().map(|served| served.advertised().host.clone()));
        }
        let mut settings = ConsoleSettings {
            allows_anonymous_read: is_true(&given, "ottla.http.anonymous.read"),
            allows_cleartext_login: is_true(&given, "ottla.http.allow.cleartext.login"),
            metrics_need_login: is_true(&given, "ottla.metrics.require.login"),
            host_names,
            path_prefix: path_prefix(&given).unwrap_or_default(),
            has_only_anonymous_clients: false,
            listeners: chosen(&given, &ctx.listeners).unwrap_or_default(),
            given,
        };
        settings.has_only_anonymous_clients = !ctx
            .listeners
            .iter()
            .any(|served| served.protocol().has_sasl() || settings.names_clients_by_certificate(served));
        settings
    }

    /// Checks the settings before a start.
    ///
    /// # Errors
    /// `ottla.http.login.listeners` names no listener, or `ottla.http.path.prefix` is not a plain path.
    pub fn check(settings: &Settings, listeners: &[ServedListener]) -> Result<(), String> {
        path_prefix(settings)?;
        chosen(settings, listeners).map(drop)
    }

    /// Whether users can log in with a client certificate.
    pub fn accepts_certificates(&self) -> bool {
        self.listeners.iter().any(|served| self.names_clients_by_certificate(served))
    }

    /// The listener whose keystore and truststore the console uses: the first one that identifies clients by
    /// certificate, preferably not on loopback, or else the first one with TLS.
    pub(super) fn tls_listener(&self) -> Option<&ServedListener> {
        let naming = self.listeners.iter().filter(|served| self.names_clients_by_certificate(served));
        let naming = naming.min_by_key(|served| self.is_local_only(served));
        naming.or_else(|| self.listeners.iter().find(|served| served.protocol().has_tls()))
    }

    /// Whether a client certificate is a login only for requests from this machine.
    pub fn has_local_certificates(&self) -> bool {
        self.tls_listener().is_some_and(|served| self.is_local_only(served))
    }

    /// Whether a listener's users count only for requests from this machine, as they do on its own port (S-17).
    pub(super) fn is_local_only(&self, served: &ServedListener) -> bool {
        served.listener.is_loopback && list(&self.given, LISTENERS_KEY).is_empty()
    }

    pub(super) fn requires_certificate(&self, served: &ServedListener) -> bool {
        self.client_auth(served) == "required"
    }

    pub(super) fn has_unsigned_tokens(&self) -> bool {
        is_true(&self.given, "ottla.sasl.oauthbearer.unsecured")
    }

    fn names_clients_by_certificate(&self, served: &ServedListener) -> bool {
        served.protocol() == SecurityProtocol::Ssl
            && ["required", "requested"].contains(&self.client_auth(served).as_str())
    }

    /// The value of `ssl.client.auth` that is in force on a listener (S-27).
    fn client_auth(&self, served: &ServedListener) -> String {
        let key = "ssl.client.auth";
        let value = match served.protocol() {
            SecurityProtocol::Ssl => self.given.value_for(served.name(), None, key),
            SecurityProtocol::SaslSsl => self.given.given_for(served.name(), key).map(str::to_owned),
            SecurityProtocol::Plaintext | SecurityProtocol::SaslPlaintext => None,
        };
        value.unwrap_or_default().trim().to_lowercase()
    }
}

fn chosen(settings: &Settings, listeners: &[ServedListener]) -> Result<Vec<ServedListener>, String> {
    let names = list(settings, LISTENERS_KEY);
    if names.is_empty() {
        return Ok(listeners.to_vec());
    }
    let find = |name: &String| {
        listeners.iter().find(|served| served.name().eq_ignore_ascii_case(name)).cloned().ok_or_else(|| {
            let known: Vec<_> = listeners.iter().map(ServedListener::name).collect();
            format!("{LISTENERS_KEY}: no listener is named {name:?}; the listeners are {}", known.join(", "))
        })
    };
    names.iter().map(find).collect()
}

/// The prefix is inserted into pages and headers, so it may only contain characters that need no escaping there.
fn path_prefix(settings: &Settings) -> Result<String, String> {
    const KEY: &str = "ottla.http.path.prefix";
    let given = settings.value(KEY).unwrap_or_default();
    let path = given.trim().trim_matches('/');
    let is_plain = |segment: &str| {
        !segment.trim_matches('.').is_empty()
            && segment.bytes().all(|byte| byte.is_ascii_alphanumeric() || b"-_.~".contains(&byte))
    };
    if path.is_empty() {
        Ok(String::new())
    } else if path.split('/').all(is_plain) {
        Ok(format!("/{path}"))
    } else {
        Err(format!(
            "{KEY}: {given:?} is not a plain path; use letters, digits, -, _, . and ~, as in /tools/ottla"
        ))
    }
}

fn list(settings: &Settings, key: &str) -> Vec<String> {
    list_items(&settings.value(key).unwrap_or_default()).map(str::to_owned).collect()
}

fn is_true(settings: &Settings, key: &str) -> bool {
    settings.value(key).is_some_and(|value| value.trim().eq_ignore_ascii_case("true"))
}
