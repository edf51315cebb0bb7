//! Judges the certificates of clients (S-26, S-34).

use crate::observe::log_limit::LogLimit;
use crate::observe::loggers::AUDIT_TARGET;
use crate::security::crypto::ClientCertificate;
use ottla_auth::distinguished_name::subject_name;
use ottla_auth::mapping_rules::MappingRules;
use ottla_tls::Trust;
use rustls::pki_types::{CertificateDer, UnixTime};
use rustls::server::danger::{ClientCertVerified, ClientCertVerifier};
use rustls::{CertificateError, DistinguishedName, Error};
use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering};
use std::time::{Duration, Instant};

/// Whether clients present a certificate (`ssl.client.auth`).
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Required {
    /// It is not asked for.
    No,
    /// It is asked for, and a client may have none.
    IfSent,
    /// A client without one is refused.
    Yes,
}

/// The name that the rules give to the subject of a certificate in DER (S-50, S-54, S-57).
pub(super) fn client_name(rules: &MappingRules, certificate: &[u8]) -> Result<String, String> {
    let subject = subject_name(certificate).map_err(|error| error.to_string())?;
    match rules.apply(&subject) {
        Ok(Some(name)) if !name.is_empty() => Ok(name),
        Ok(_) => Err(format!("no rule in ssl.principal.mapping.rules maps {subject:?} to a name")),
        Err(error) => Err(format!("{error}: {subject:?}")),
    }
}

/// Accepts a client that the truststore vouches for and that the rules give a name. It logs why it refuses one.
#[derive(Debug)]
pub(super) struct ClientVerifier {
    /// Differs for each truststore that this process has loaded.
    pub(super) id: u64,
    trust: Trust,
    required: Required,
    mapping_rules: Option<Arc<MappingRules>>,
    refusals: LogLimit,
}

impl ClientVerifier {
    pub(super) fn new(
        trust: Trust,
        required: Required,
        mapping_rules: Option<Arc<MappingRules>>,
    ) -> ClientVerifier {
        static NEXT_ID: AtomicU64 = AtomicU64::new(0);
        let id = NEXT_ID.fetch_add(1, Ordering::Relaxed);
        ClientVerifier { id, trust, required, mapping_rules, refusals: LogLimit::default() }
    }

    /// Verifies the certificate of an open connection, once for each truststore. It uses the time of the handshake, so
    /// that a reload does not disconnect a client whose certificate has merely expired since.
    pub(super) fn trusts(&self, certificate: &ClientCertificate) -> bool {
        if certificate.trusted_by.load(Ordering::Relaxed) == self.id {
            return true;
        }
        let chain: Vec<_> = certificate.chain.iter().map(|der| CertificateDer::from(&der[..])).collect();
        let Some((own, intermediates)) = chain.split_first() else { return false };
        let presented = UnixTime::since_unix_epoch(Duration::from_secs(certificate.presented_seconds));
        let is_trusted = self.verify_client_cert(own, intermediates, presented).is_ok();
        if is_trusted {
            certificate.trusted_by.store(self.id, Ordering::Relaxed);
        }
        is_trusted
    }

    fn refuse(&self, reason: &str, kind: CertificateError) -> Error {
        if let Some(suppressed) = self.refusals.admit(Instant::now()) {
            tracing::info!(target: AUDIT_TARGET, reason, suppressed, "certificate refused");
        }
        kind.into()
    }
}

impl ClientCertVerifier for ClientVerifier {
    fn client_auth_mandatory(&self) -> bool {
        self.required == Required::Yes
    }

    fn root_hint_subjects(&self) -> &[DistinguishedName] {
        self.trust.subjects()
    }

    fn verify_client_cert(
        &self,
        certificate: &CertificateDer<'_>,
        intermediates: &[CertificateDer<'_>],
        now: UnixTime,
    ) -> Result<ClientCertVerified, Error> {
        if let Err(refusal) = self.trust.verify_client(certificate, intermediates, now) {
            return Err(self.refuse(&refusal.to_string(), refusal.kind()));
        }
        if let Some(Err(reason)) = self.mapping_rules.as_ref().map(|rules| client_name(rules, certificate)) {
            // rustls sends the alert access_denied for this error (S-54).
            return Err(self.refuse(&reason, CertificateError::ApplicationVerificationFailure));
        }
        Ok(ClientCertVerified::assertion())
    }

    ottla_tls::signature_checks!();
}
