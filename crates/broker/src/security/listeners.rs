//! The listeners that the broker's configuration describes (S-10 to S-14): names, protocols, addresses, and how their
//! clients authenticate.

use super::authorizer::Authorizer;
use super::login::{LivePlainUsers, LoginOptions, SaslMechanism, USER_FILE_KEY};
use super::oauth::TokenJudge;
use super::protocol::SecurityProtocol;
use super::tls::{Tls, TlsError};
use crate::observe::metrics::ListenerMetrics;
use ottla_auth::jaas::{JaasConfig, JaasError, LoginModule};
use ottla_auth::plain::PlainUsers;
use ottla_core::config::Settings;
use ottla_wire::Text;
use std::collections::{BTreeMap, BTreeSet};
use std::fmt;
use std::net::SocketAddr;
use std::sync::Arc;
use std::time::Duration;
use thiserror::Error;

/// Operators set log levels by this name, so it does not follow the path of the module.
const LOGGER: &str = "ottla_broker::listeners";

/// Why the listeners of a configuration are refused.
#[derive(Debug, Error)]
pub enum ListenerError {
    /// An entry of a list of listeners is not `NAME://host:port`.
    #[error("{key}: '{entry}' is not NAME://host:port")]
    Entry {
        /// The key.
        key: &'static str,
        /// The entry.
        entry: String,
    },
    /// Two listeners have the same name, or the same port.
    #[error("listeners: {0}")]
    Clash(String),
    /// A listener has no security protocol, or one that does not exist.
    #[error("listener.security.protocol.map: {0}")]
    Protocol(String),
    /// An advertised address cannot be used by clients, or belongs to no listener.
    #[error("advertised.listeners: {0}")]
    Advertised(String),
    /// The mechanisms of a listener with SASL.
    #[error("listener {listener}: {why}")]
    Mechanisms {
        /// The listener.
        listener: String,
        /// What is wrong.
        why: String,
    },
    /// The users of PLAIN.
    #[error("listener {listener}, sasl.jaas.config: {source}")]
    Jaas {
        /// The listener.
        listener: String,
        /// What is wrong.
        source: JaasError,
    },
    /// The keys and certificates of a listener.
    #[error(transparent)]
    Tls(#[from] TlsError),
    /// Every client of a listener off loopback would be a super user (S-16).
    #[error(
        "listener {0} accepts anonymous clients from the network, and User:ANONYMOUS is in super.users; remove it \
         there, or set ottla.allow.anonymous.super.user=true"
    )]
    AnonymousSuperUser(String),
}

/// A listener as it is configured.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct ListenerConfig {
    /// Its name.
    pub name: String,
    /// How clients connect.
    pub protocol: SecurityProtocol,
    /// The address to listen on, as `host:port`; port 0 takes a free port.
    pub bind: String,
    /// The address that clients connect to, if it is not the one listened on.
    pub advertised: Option<AdvertisedAddress>,
}

/// The address that clients connect to (`advertised.listeners`).
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct AdvertisedAddress {
    /// A host name or an IP address.
    pub host: String,
    /// The port. 0 is for a listener that is not bound yet.
    pub port: u16,
}

impl AdvertisedAddress {
    /// The same host, with the port of the bound address if the port is 0.
    #[must_use]
    pub fn bound_to(self, address: SocketAddr) -> AdvertisedAddress {
        let port = if self.port == 0 { address.port() } else { self.port };
        AdvertisedAddress { port, ..self }
    }
}

impl fmt::Display for AdvertisedAddress {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let AdvertisedAddress { host, port } = self;
        if host.contains(':') { write!(f, "[{host}]:{port}") } else { write!(f, "{host}:{port}") }
    }
}

/// A listener as its clients see it.
#[derive(Clone, Debug)]
pub(crate) struct Listener {
    /// Its name in `listeners`.
    pub(crate) name: Text,
    pub(crate) protocol: SecurityProtocol,
    /// The address that clients of this listener connect to (S-13).
    pub(crate) advertised: AdvertisedAddress,
    /// How clients authenticate with SASL, if they do.
    pub(crate) login: Option<Arc<LoginOptions>>,
    pub(crate) metrics: Arc<ListenerMetrics>,
}

impl Listener {
    /// A listener without encryption and authentication.
    pub(crate) fn plaintext(advertised: AdvertisedAddress) -> Listener {
        let protocol = SecurityProtocol::Plaintext;
        Listener {
            name: Text::from_static(protocol.name()),
            protocol,
            advertised,
            login: None,
            metrics: Arc::default(),
        }
    }
}

/// What a listener accepts connections with.
#[derive(Clone, Debug)]
pub struct ServedListener {
    pub(crate) listener: Arc<Listener>,
    pub(crate) tls: Option<Arc<Tls>>,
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
            tls.install(tls.prepare(given, dynamic)?);
        }
        Ok(())
    }
}

impl ListenerConfig {
    /// The listeners that the settings describe. Without `listeners` there is one, PLAINTEXT, at `default_bind`.
    ///
    /// # Errors
    /// The settings are not legal.
    pub fn all(settings: &Settings, default_bind: &str) -> Result<Vec<ListenerConfig>, ListenerError> {
        let text = |key: &str| settings.value(key).unwrap_or_default();
        let protocols = protocols(&text("listener.security.protocol.map"))?;
        let listeners = text("listeners");
        let given = if ottla_core::config::list_items(&listeners).next().is_none() {
            vec![("PLAINTEXT".to_owned(), default_bind.to_owned())]
        } else {
            entries("listeners", &listeners)?
        };
        check_distinct(&given)?;
        let mut advertised = advertised(&text("advertised.listeners"), &given)?;
        let config = |(name, bind): (String, String)| {
            let unknown = || ListenerError::Protocol(format!("the listener {name} has no entry"));
            let protocol = *protocols.get(&name).ok_or_else(unknown)?;
            let named = || host_name(&bind).filter(|_| protocol.has_tls() && !listeners.trim().is_empty());
            let advertised = advertised.remove(&name).or_else(named);
            Ok(ListenerConfig { name, protocol, bind, advertised })
        };
        given.into_iter().map(config).collect()
    }

    /// The listener, once it is bound to an address.
    ///
    /// # Errors
    /// The settings of TLS or SASL are not legal, or a file cannot be read.
    pub fn serve(&self, settings: &Settings, bound: SocketAddr) -> Result<ServedListener, ListenerError> {
        let is_loopback = bound.ip().to_canonical().is_loopback();
        let login =
            self.protocol.has_sasl().then(|| self.login_options(settings, is_loopback)).transpose()?;
        let tls =
            self.protocol.has_tls().then(|| Tls::load(settings, &self.name, self.protocol)).transpose()?;
        if !is_loopback {
            self.check_exposure(settings, login.as_ref())?;
        }
        let listener = Listener {
            name: Text::from(self.name.as_str()),
            protocol: self.protocol,
            advertised: self.advertised(bound),
            login: login.map(Arc::new),
            metrics: Arc::default(),
        };
        Ok(ServedListener { listener: Arc::new(listener), tls: tls.map(Arc::new) })
    }

    /// Checks a listener that other machines can reach (S-16, S-123).
    fn check_exposure(&self, settings: &Settings, login: Option<&LoginOptions>) -> Result<(), ListenerError> {
        let listener = &self.name;
        let is = |key: &str, expected: &str| {
            settings
                .value_for(listener, None, key)
                .is_some_and(|value| value.trim().eq_ignore_ascii_case(expected))
        };
        let authenticates = login.is_some() || (self.protocol.has_tls() && is("ssl.client.auth", "required"));
        if !authenticates
            && Authorizer::of(settings).anonymous_is_super_user()
            && !is("ottla.allow.anonymous.super.user", "true")
        {
            return Err(ListenerError::AnonymousSuperUser(listener.clone()));
        }
        let sends_secret = |mechanism: &SaslMechanism| !matches!(mechanism, SaslMechanism::Scram(_));
        match login {
            _ if self.protocol.has_tls() => {}
            None => {
                tracing::warn!(target: LOGGER, listener, "this listener neither encrypts nor authenticates its clients")
            }
            Some(login) if login.mechanisms.keys().any(sends_secret) => {
                tracing::warn!(target: LOGGER, listener, "passwords or tokens cross the network in clear text; use SASL_SSL");
            }
            Some(_) => {}
        }
        Ok(())
    }

    /// The address that clients connect to: the configured one, else the address that is listened on. For a wildcard
    /// address it is `localhost`, since no other name is known.
    fn advertised(&self, bound: SocketAddr) -> AdvertisedAddress {
        if let Some(given) = &self.advertised {
            return given.clone().bound_to(bound);
        }
        let host = match bound.ip() {
            ip if ip.is_unspecified() => {
                tracing::warn!(
                    target: LOGGER,
                    listener = self.name,
                    "clients receive the address localhost, so those of other machines and containers cannot connect; \
                     set --advertise or advertised.listeners"
                );
                "localhost".to_owned()
            }
            ip => ip.to_string(),
        };
        AdvertisedAddress { host, port: bound.port() }
    }

    fn login_options(&self, settings: &Settings, is_loopback: bool) -> Result<LoginOptions, ListenerError> {
        let value = |key: &str| settings.value_for(&self.name, None, key).unwrap_or_default();
        let refused = |why: String| ListenerError::Mechanisms { listener: self.name.clone(), why };
        let mut mechanisms = BTreeMap::new();
        let enabled = value("sasl.enabled.mechanisms");
        for name in enabled.split(',').map(str::trim).filter(|name| !name.is_empty()) {
            if name == "GSSAPI" {
                tracing::warn!(target: LOGGER, listener = self.name, "GSSAPI is not offered, because Ottla has no Kerberos");
                continue;
            }
            let known = SaslMechanism::ALL.into_iter().find(|known| known.name() == name);
            let mechanism = known.ok_or_else(|| {
                let all = SaslMechanism::ALL.map(SaslMechanism::name).join(", ");
                refused(format!("the SASL mechanism {name} is not served; these are: {all}"))
            })?;
            let reauth = settings.value_for(&self.name, Some(name), "connections.max.reauth.ms");
            let reauth = reauth.and_then(|text| text.trim().parse::<u64>().ok()).filter(|millis| *millis > 0);
            mechanisms.insert(mechanism, reauth.map(Duration::from_millis));
        }
        if mechanisms.is_empty() {
            let why = "a listener with SASL needs sasl.enabled.mechanisms other than GSSAPI, for example SCRAM-SHA-512";
            return Err(refused(why.to_owned()));
        }
        let number = |key: &str| value(key).trim().parse::<u64>().unwrap_or(0);
        Ok(LoginOptions {
            plain_users: Arc::new(self.plain_users(settings, &mechanisms)?),
            tokens: self.token_judge(settings, &mechanisms, is_loopback)?,
            mechanisms,
            max_receive: usize::try_from(number("sasl.server.max.receive.size")).unwrap_or(usize::MAX),
            failure_delay: Duration::from_millis(number("connection.failed.authentication.delay.ms")),
            closes_revoked: value("ottla.sasl.close.revoked").trim().eq_ignore_ascii_case("true"),
        })
    }

    fn token_judge(
        &self,
        settings: &Settings,
        mechanisms: &BTreeMap<SaslMechanism, Option<Duration>>,
        is_loopback: bool,
    ) -> Result<Option<Arc<TokenJudge>>, ListenerError> {
        if !mechanisms.contains_key(&SaslMechanism::OauthBearer) {
            return Ok(None);
        }
        let judge = TokenJudge::of(settings, &self.name, is_loopback);
        let judge = judge.map_err(|why| ListenerError::Mechanisms { listener: self.name.clone(), why })?;
        Ok(Some(Arc::new(judge)))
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
            let why = "sasl.jaas.config of the mechanism PLAIN must name PlainLoginModule";
            return Err(ListenerError::Mechanisms { listener: self.name.clone(), why: why.to_owned() });
        }
        Ok(PlainUsers::new(jaas.users()))
    }
}

/// The host of `host:port` if it is a name. Clients of TLS need it, because certificates seldom have addresses.
fn host_name(address: &str) -> Option<AdvertisedAddress> {
    let (host, _) = address.rsplit_once(':').filter(|_| address.parse::<SocketAddr>().is_err())?;
    Some(AdvertisedAddress { host: host.to_owned(), port: 0 })
}

/// The protocol of each listener name.
fn protocols(map: &str) -> Result<BTreeMap<String, SecurityProtocol>, ListenerError> {
    let mut protocols = BTreeMap::new();
    for entry in map.split(',').map(str::trim).filter(|entry| !entry.is_empty()) {
        let wrong = || ListenerError::Protocol(format!("'{entry}' is not NAME:PROTOCOL"));
        let (name, protocol) = entry.split_once(':').ok_or_else(wrong)?;
        let known = SecurityProtocol::ALL.into_iter();
        let protocol = known.clone().find(|known| known.name().eq_ignore_ascii_case(protocol.trim()));
        let protocol = protocol.ok_or_else(|| {
            let all = SecurityProtocol::ALL.map(SecurityProtocol::name).join(", ");
            ListenerError::Protocol(format!("'{entry}': the protocol must be one of {all}"))
        })?;
        protocols.insert(name.trim().to_uppercase(), protocol);
    }
    Ok(protocols)
}

/// The entries of a list of listeners: name and `host:port`. An empty host is the wildcard address.
fn entries(key: &'static str, list: &str) -> Result<Vec<(String, String)>, ListenerError> {
    let mut entries = Vec::new();
    for entry in list.split(',').map(str::trim).filter(|entry| !entry.is_empty()) {
        let wrong = || ListenerError::Entry { key, entry: entry.to_owned() };
        let (name, address) = entry.split_once("://").ok_or_else(wrong)?;
        let (host, port) = address.rsplit_once(':').ok_or_else(wrong)?;
        if name.is_empty() || port.parse::<u16>().is_err() || (host.contains(':') && !host.starts_with('[')) {
            return Err(wrong());
        }
        let host = if host.is_empty() { "0.0.0.0" } else { host };
        entries.push((name.to_uppercase(), format!("{host}:{port}")));
    }
    Ok(entries)
}

/// Checks that names are distinct, and ports too, but for one IPv4 and one IPv6 address on the same port (S-10).
fn check_distinct(listeners: &[(String, String)]) -> Result<(), ListenerError> {
    let mut names = BTreeSet::new();
    let mut ports = BTreeSet::new();
    for (name, address) in listeners {
        if !names.insert(name) {
            return Err(ListenerError::Clash(format!("the name {name} occurs twice")));
        }
        let (host, port) = address.rsplit_once(':').unwrap_or((address, "0"));
        if port != "0" && !ports.insert((port, host.starts_with('['))) {
            return Err(ListenerError::Clash(format!("the port {port} occurs twice")));
        }
    }
    Ok(())
}

/// The advertised address of each listener that has one.
fn advertised(
    list: &str,
    listeners: &[(String, String)],
) -> Result<BTreeMap<String, AdvertisedAddress>, ListenerError> {
    let mut addresses = BTreeMap::new();
    for (name, address) in entries("advertised.listeners", list)? {
        if listeners.iter().all(|(listener, _)| *listener != name) {
            return Err(ListenerError::Advertised(format!("there is no listener {name}")));
        }
        let (host, port) = address.rsplit_once(':').unwrap_or((&address, "0"));
        let host = host.trim_matches(['[', ']']);
        if ["0.0.0.0", "::"].contains(&host) {
            let why =
                format!("clients cannot connect to {host}, give the host name or address that they use");
            return Err(ListenerError::Advertised(why));
        }
        let port = port.parse().unwrap_or(0);
        let address = AdvertisedAddress { host: host.to_owned(), port };
        if addresses.insert(name.clone(), address).is_some() {
            return Err(ListenerError::Advertised(format!("the name {name} occurs twice")));
        }
    }
    Ok(addresses)
}

#[cfg(test)]
mod tests {
    use super::*;

    fn configs(given: &[(&str, &str)]) -> Result<Vec<ListenerConfig>, String> {
        let given = given.iter().map(|(key, value)| ((*key).to_owned(), (*value).to_owned())).collect();
        let settings = Settings::from_configs(&given).unwrap();
        ListenerConfig::all(&settings, "127.0.0.1:9092").map_err(|error| error.to_string())
    }

    #[test]
    fn s_10_s_11_listeners_have_names_protocols_and_addresses() {
        let all = configs(&[
            ("listeners", "plaintext://:9092, OUT://[::1]:9093,IN://0.0.0.0:0"),
            ("listener.security.protocol.map", "PLAINTEXT:PLAINTEXT,OUT:SASL_SSL,IN:SSL"),
        ]);
        let all = all.unwrap();
        let shown: Vec<_> = all.iter().map(|one| (&*one.name, one.protocol.name(), &*one.bind)).collect();
        assert_eq!(
            shown,
            [
                ("PLAINTEXT", "PLAINTEXT", "0.0.0.0:9092"),
                ("OUT", "SASL_SSL", "[::1]:9093"),
                ("IN", "SSL", "0.0.0.0:0"),
            ]
        );
        assert_eq!(configs(&[]).unwrap()[0].bind, "127.0.0.1:9092");
        assert!(configs(&[("listeners", "PLAINTEXT://0.0.0.0:9092,SSL://[::]:9092")]).is_ok());
        for wrong in [
            "PLAINTEXT://:9092,PLAINTEXT://:9093",
            "PLAINTEXT://:9092,SSL://:9092",
            "OTHER://:9092",
            "PLAINTEXT:9092",
            "PLAINTEXT://host",
            "PLAINTEXT://::1:9092",
            "PLAINTEXT://:99999",
        ] {
            assert!(configs(&[("listeners", wrong)]).is_err(), "{wrong}");
        }
    }

    #[test]
    fn s_12_advertised_addresses() {
        let of = |advertised: &str| {
            let given = [("listeners", "PLAINTEXT://:0,SSL://:0"), ("advertised.listeners", advertised)];
            configs(&given).map(|all| all[1].advertised.clone().map(|address| (address.host, address.port)))
        };
        assert_eq!(of("SSL://broker.example:443"), Ok(Some(("broker.example".to_owned(), 443))));
        assert_eq!(of("SSL://[2001:db8::1]:0,PLAINTEXT://a:0"), Ok(Some(("2001:db8::1".to_owned(), 0))));
        assert_eq!(of(""), Ok(None));
        let named = configs(&[("listeners", "SSL://broker.example:1")]).unwrap();
        assert_eq!(named[0].advertised.as_ref().unwrap().host, "broker.example");
        for wrong in ["SSL://0.0.0.0:9", "SSL://[::]:9", "OTHER://a:1", "SSL://a:1,SSL://b:1", "SSL://:9"] {
            assert!(of(wrong).is_err(), "{wrong}");
        }
    }
}
