//! The keys and certificates of a listener with TLS (S-20 to S-42).
//!
//! They are read at start, when their files change, and when a client changes their configuration. A set that cannot be
//! used leaves the previous one in force.

mod certificates;
mod files;
mod verifier;

use super::crypto::{
    ClientCertificate, DuplexStream, Handshake, InstallStores, ListenerTls, TlsConnection, TlsError,
};
use super::password_encoder;
use super::protocol::SecurityProtocol;
use crate::observe::loggers::AUDIT_TARGET;
use certificates::ChainSummary;
use files::{FileStamp, TlsFiles};
use ottla_auth::mapping_rules::MappingRules;
use ottla_core::config::{Settings, listener_of_store_key};
use ottla_sync::{RwLock, RwLockReadGuard, RwLockWriteGuard};
use ottla_tls::Identity;
use rustls::pki_types::UnixTime;
use rustls::version::{TLS12, TLS13};
use rustls::{ServerConfig, SupportedProtocolVersion};
use std::collections::BTreeMap;
use std::io;
use std::sync::Arc;
use std::sync::atomic::AtomicU64;
use tokio_rustls::TlsAcceptor;
use verifier::{ClientVerifier, Required};

/// The TLS of one listener.
#[derive(Debug)]
pub(super) struct Tls {
    policy: TlsPolicy,
    stores: RwLock<TlsStores>,
}

/// The settings of a listener that do not change while the broker runs.
#[derive(Debug)]
struct TlsPolicy {
    listener: String,
    required: Required,
    versions: Vec<&'static SupportedProtocolVersion>,
    /// None on a listener with SASL, where the login names the client (S-27).
    mapping_rules: Option<Arc<MappingRules>>,
}

/// A keystore and a truststore that were loaded.
#[derive(Debug)]
struct TlsStores {
    files: TlsFiles,
    stamp: FileStamp,
    chain: ChainSummary,
    config: Arc<ServerConfig>,
    /// None if clients are not asked for a certificate.
    verifier: Option<Arc<ClientVerifier>>,
    /// How many stores were in force before these.
    generation: u64,
}

impl Tls {
    pub(super) fn load(
        settings: &Settings,
        listener: &str,
        protocol: SecurityProtocol,
    ) -> Result<Tls, TlsError> {
        let key = "ssl.principal.mapping.rules";
        let mapping_rules = MappingRules::parse(&settings.value_for(listener, None, key).unwrap_or_default())
            .map_err(|error| TlsError { listener: listener.to_owned(), why: format!("{key}: {error}") })?;
        let policy = TlsPolicy::of(settings, listener, protocol, mapping_rules);
        for pattern in policy.mapping_rules.iter().flat_map(|rules| rules.patterns_matching_twice()) {
            tracing::warn!(
                listener,
                "{key}: the pattern {pattern:?} also matches the empty string at the end of a name, so its \
                 replacement is written twice. Start it with ^ to match only once"
            );
        }
        let stores = policy.load(policy.files(settings)?)?;
        policy.warn_of(&stores.chain, None);
        Ok(Tls { policy, stores: RwLock::new(stores) })
    }

    async fn negotiate(&self, socket: Box<dyn DuplexStream>) -> io::Result<TlsConnection> {
        let (config, verifier) = {
            let stores = self.read();
            (Arc::clone(&stores.config), stores.verifier.clone())
        };
        let stream = TlsAcceptor::from(config).accept(socket).await?;
        let certificate = match (stream.get_ref().1.peer_certificates(), verifier) {
            (Some(chain @ [own, ..]), Some(verifier)) => {
                let name = self.policy.mapping_rules.as_ref().map(|rules| verifier::client_name(rules, own));
                Some(Arc::new(ClientCertificate {
                    name: name.transpose().map_err(io::Error::other)?,
                    chain: chain.iter().map(|certificate| certificate.to_vec()).collect(),
                    presented_seconds: UnixTime::now().as_secs(),
                    trusted_by: AtomicU64::new(verifier.id),
                }))
            }
            _ => None,
        };
        Ok(TlsConnection { stream: Box::new(stream), certificate })
    }

    fn replace(&self, current: &mut TlsStores, new: TlsStores) {
        self.policy.warn_of(&new.chain, Some(&current.chain));
        tracing::info!(target: AUDIT_TARGET, listener = self.policy.listener, files = ?new.files, "certificates loaded");
        *current = TlsStores { generation: current.generation + 1, ..new };
    }

    fn read(&self) -> RwLockReadGuard<'_, TlsStores> {
        self.stores.read()
    }

    fn write(&self) -> RwLockWriteGuard<'_, TlsStores> {
        self.stores.write()
    }
}

impl ListenerTls for Tls {
    fn accept(&self, socket: Box<dyn DuplexStream>) -> Handshake<'_, TlsConnection> {
        let explain = |error| io::Error::other(ottla_tls::explain(&error));
        Box::pin(async move { self.negotiate(socket).await.map_err(explain) })
    }

    fn expiry(&self) -> Option<i64> {
        self.read().chain.expiry
    }

    fn generation(&self) -> u64 {
        self.read().generation
    }

    fn names_clients(&self) -> bool {
        self.policy.required != Required::No && self.policy.mapping_rules.is_some()
    }

    fn trusts(&self, certificate: &ClientCertificate) -> bool {
        self.read().verifier.as_ref().is_some_and(|verifier| verifier.trusts(certificate))
    }

    fn has_store_key(&self, key: &str) -> bool {
        listener_of_store_key(key).is_some_and(|name| name == self.policy.listener.to_lowercase())
    }

    fn prepare(
        self: Arc<Self>,
        given: &Settings,
        dynamic: &BTreeMap<String, String>,
    ) -> Result<InstallStores, TlsError> {
        let mut own = BTreeMap::new();
        for (key, stored) in dynamic.iter().filter(|(key, _)| self.has_store_key(key)) {
            let value = password_encoder::decode(given, key, stored).map_err(|why| self.policy.error(why))?;
            own.insert(key.clone(), value);
        }
        let stores = self.policy.load(self.policy.files(&given.overlaid(&own))?)?;
        Ok(Box::new(move || self.replace(&mut self.write(), stores)))
    }

    fn reload(&self, in_any_case: bool) {
        let (files, previous) = {
            let stores = self.read();
            (stores.files.clone(), stores.generation)
        };
        let stamp = files.stamp();
        if stamp == self.read().stamp && !in_any_case {
            return;
        }
        let loaded = self.policy.load(files);
        let mut current = self.write();
        match loaded {
            // A client has installed other stores while the files were read.
            _ if current.generation != previous => {}
            Ok(stores) => self.replace(&mut current, stores),
            Err(error) => {
                current.stamp = stamp;
                tracing::error!("{error}; the previous keys and certificates remain in effect");
            }
        }
    }
}

impl TlsPolicy {
    fn of(
        settings: &Settings,
        listener: &str,
        protocol: SecurityProtocol,
        mapping_rules: MappingRules,
    ) -> TlsPolicy {
        let value = |key: &str| settings.value_for(listener, None, key).unwrap_or_default();
        let mut required = match value("ssl.client.auth").trim() {
            "required" => Required::Yes,
            "requested" => Required::IfSent,
            _ => Required::No,
        };
        // With SASL the general key has no effect, as in Kafka (S-27).
        if protocol.has_sasl()
            && required != Required::No
            && settings.given_for(listener, "ssl.client.auth").is_none()
        {
            tracing::warn!(
                listener,
                "on a SASL listener, ssl.client.auth only takes effect with the listener prefix"
            );
            required = Required::No;
        }
        let enabled = value("ssl.enabled.protocols");
        let versions = [("TLSv1.2", &TLS12), ("TLSv1.3", &TLS13)]
            .into_iter()
            .filter(|(name, _)| enabled.split(',').any(|enabled| enabled.trim() == *name))
            .map(|(_, version)| version)
            .collect();
        let mapping_rules = (!protocol.has_sasl()).then(|| Arc::new(mapping_rules));
        TlsPolicy { listener: listener.to_owned(), required, versions, mapping_rules }
    }

    fn files(&self, settings: &Settings) -> Result<TlsFiles, TlsError> {
        let value = |key: &str| settings.value_for(&self.listener, None, key).unwrap_or_default();
        TlsFiles::of(&value).map_err(|why| self.error(why))
    }

    fn load(&self, files: TlsFiles) -> Result<TlsStores, TlsError> {
        let stamp = files.stamp();
        let identity = files.identity().map_err(|why| self.error(why))?;
        if let Some(warning) = identity.warning() {
            tracing::warn!(listener = self.listener, "{warning}");
        }
        let chain = ChainSummary::of(identity.chain());
        let verifier = self.verifier(&files).map_err(|why| self.error(why))?;
        let config = server_config(self, verifier.clone(), &identity).map_err(|why| self.error(why))?;
        Ok(TlsStores { files, stamp, chain, config: Arc::new(config), verifier, generation: 0 })
    }

    fn verifier(&self, files: &TlsFiles) -> Result<Option<Arc<ClientVerifier>>, String> {
        if self.required == Required::No {
            return files.check_unused_truststore().map(|()| None);
        }
        Ok(Some(Arc::new(ClientVerifier::new(files.trust()?, self.required, self.mapping_rules.clone()))))
    }

    fn warn_of(&self, chain: &ChainSummary, previous: Option<&ChainSummary>) {
        for warning in chain.warnings(previous, UnixTime::now().as_secs().cast_signed()) {
            tracing::warn!(listener = self.listener, "{warning}");
        }
    }

    fn error(&self, why: String) -> TlsError {
        TlsError { listener: self.listener.clone(), why }
    }
}

fn server_config(
    policy: &TlsPolicy,
    verifier: Option<Arc<ClientVerifier>>,
    identity: &Identity,
) -> Result<ServerConfig, String> {
    let provider = Arc::new(rustls::crypto::aws_lc_rs::default_provider());
    let builder = ServerConfig::builder_with_provider(provider)
        .with_protocol_versions(&policy.versions)
        .map_err(|error| format!("ssl.enabled.protocols: {error}"))?;
    let builder = match verifier {
        Some(verifier) => builder.with_client_cert_verifier(verifier),
        None => builder.with_no_client_auth(),
    };
    Ok(builder.with_cert_resolver(identity.resolver()))
}
