//! Verifies the certificates of peers (S-26, S-34). webpki builds and validates the path.

use crate::certificate;
use crate::refusal::{Cause, Refusal};
use crate::restate::{OverOriginals, Restatements, Role};
use crate::store::{Store, StoreError};
use rustls::client::danger::HandshakeSignatureValid;
use rustls::crypto::WebPkiSupportedAlgorithms;
use rustls::pki_types::{CertificateDer, ServerName, SignatureVerificationAlgorithm, TrustAnchor, UnixTime};
use rustls::{DigitallySignedStruct, DistinguishedName, SignatureScheme};
use std::path::Path;
use std::sync::LazyLock;
use webpki::{EndEntityCert, ExtendedKeyUsageValidator, KeyPurposeId, KeyPurposeIdIter, VerifiedPath};
use x509_parser::prelude::X509Certificate;

static ALGORITHMS: LazyLock<WebPkiSupportedAlgorithms> =
    LazyLock::new(|| rustls::crypto::aws_lc_rs::default_provider().signature_verification_algorithms);

/// The certificates that peers are verified with.
#[derive(Debug, Default)]
pub struct Trust {
    /// A peer may present each of these itself.
    certificates: Vec<CertificateDer<'static>>,
    /// Those that may also sign others.
    anchors: Vec<TrustAnchor<'static>>,
    subjects: Vec<DistinguishedName>,
    /// Public CAs check the host names among the alternative names only.
    is_public: bool,
}

#[derive(Clone, Copy)]
enum Peer<'a> {
    Client,
    /// Without a name, any name is accepted.
    Server(Option<&'a ServerName<'a>>),
}

impl Trust {
    /// The certificates of a truststore.
    ///
    /// # Errors
    /// The store is damaged, the password is wrong, or there is no certificate.
    pub fn of_store(store: &Store, password: &str) -> Result<Trust, StoreError> {
        let mut trust = Trust::default();
        for (index, certificate) in store.certificates(password)?.into_iter().enumerate() {
            let damaged = || store.error(format!("certificate {} is damaged; copy it again", index + 1));
            trust.add(certificate).ok_or_else(damaged)?;
        }
        trust.unless_empty(|| {
            store.error(
                "the truststore has no certificate; it must be PKCS12, JKS, DER, or PEM with `BEGIN CERTIFICATE`",
            )
        })
    }

    /// The certificates in the files of a folder.
    ///
    /// # Errors
    /// There is none.
    pub fn of_folder(folder: &Path) -> Result<Trust, StoreError> {
        let certificates = rustls_native_certs::load_certs_from_paths(None, Some(folder)).certs;
        Trust::of_usable(certificates)
            .unless_empty(|| StoreError::new(folder.display(), "the directory contains no PEM certificate"))
    }

    /// The roots of the operating system, or those that `SSL_CERT_FILE` and `SSL_CERT_DIR` name.
    ///
    /// # Errors
    /// There is none.
    pub fn of_system() -> Result<Trust, StoreError> {
        let trust =
            Trust { is_public: true, ..Trust::of_usable(rustls_native_certs::load_native_certs().certs) };
        trust.unless_empty(|| {
            StoreError::new(
                "the system's roots",
                "none were found; specify a truststore, or install ca-certificates",
            )
        })
    }

    /// The subjects of the certificates. A client chooses its certificate by them.
    pub fn subjects(&self) -> &[DistinguishedName] {
        &self.subjects
    }

    /// Verifies the chain that a client presents.
    ///
    /// # Errors
    /// The client is not to be trusted.
    pub fn verify_client(
        &self,
        leaf: &CertificateDer<'_>,
        issuers: &[CertificateDer<'_>],
        now: UnixTime,
    ) -> Result<(), Refusal> {
        self.verify(Peer::Client, leaf, issuers, now)
    }

    pub(crate) fn verify_server(
        &self,
        name: Option<&ServerName<'_>>,
        leaf: &CertificateDer<'_>,
        issuers: &[CertificateDer<'_>],
        now: UnixTime,
    ) -> Result<(), Refusal> {
        self.verify(Peer::Server(name), leaf, issuers, now)
    }

    fn verify(
        &self,
        peer: Peer<'_>,
        leaf: &CertificateDer<'_>,
        issuers: &[CertificateDer<'_>],
        now: UnixTime,
    ) -> Result<(), Refusal> {
        let parsed = certificate::parse(leaf).ok_or_else(Refusal::malformed)?;
        let cause = match check_key(&parsed, peer) {
            Err(cause) => cause,
            Ok(()) => match self.validate(peer, &parsed, issuers, now) {
                Ok(()) => return Ok(()),
                Err(error) => self.cause_of(error, &parsed, peer),
            },
        };
        Err(Refusal::new(cause, &parsed, issuers, now))
    }

    fn validate(
        &self,
        peer: Peer<'_>,
        leaf: &X509Certificate<'_>,
        issuers: &[CertificateDer<'_>],
        now: UnixTime,
    ) -> Result<(), webpki::Error> {
        let needs_host = matches!(peer, Peer::Server(Some(ServerName::DnsName(_)))) && !self.is_public;
        let host = certificate::host_in_common_name(leaf).filter(|_| needs_host);
        let mut restatements = Restatements::default();
        let copy = restatements.restate(leaf.as_raw(), Role::Leaf { host });
        let issuers: Vec<_> =
            issuers.iter().map(|issuer| restatements.restate(issuer, Role::Issuer)).collect();
        let wrap = |&algorithm| OverOriginals { algorithm, restatements: &restatements };
        let wrapped: Vec<_> = ALGORITHMS.all.iter().map(wrap).collect();
        let algorithms: Vec<_> =
            wrapped.iter().map(|one| one as &dyn SignatureVerificationAlgorithm).collect();
        let copy = EndEntityCert::try_from(&copy)?;
        if self.certificates.iter().any(|trusted| trusted.as_ref() == leaf.as_raw()) {
            // It needs no issuer. webpki checks its dates and its purpose before it looks for one.
            match copy.verify_for_usage(&algorithms, &[], &[], now, peer, None, None) {
                Ok(_) | Err(webpki::Error::UnknownIssuer) => {}
                Err(error) => return Err(error),
            }
        } else {
            copy.verify_for_usage(
                &algorithms,
                &self.anchors,
                &issuers,
                now,
                peer,
                None,
                Some(&check_issuers),
            )?;
        }
        match peer {
            Peer::Server(Some(name)) => copy.verify_is_valid_for_subject_name(name),
            Peer::Server(None) | Peer::Client => Ok(()),
        }
    }

    fn cause_of(&self, error: webpki::Error, leaf: &X509Certificate<'_>, peer: Peer<'_>) -> Cause {
        use webpki::Error::{
            CertNotValidForName, EndEntityUsedAsCa, RequiredEkuNotFoundContext, UnknownIssuer,
        };
        let has_issuer = self.subjects.iter().any(|subject| subject.as_ref() == leaf.issuer().as_raw());
        match (error, peer) {
            (UnknownIssuer | EndEntityUsedAsCa, _) if has_issuer => Cause::TrustedIssuerIsNoCa,
            (UnknownIssuer, _) => Cause::UnknownIssuer { is_public: self.is_public },
            (RequiredEkuNotFoundContext(_), Peer::Client) => Cause::Purpose("clientAuth"),
            (RequiredEkuNotFoundContext(_), Peer::Server(_)) => Cause::Purpose("serverAuth"),
            (CertNotValidForName(_), Peer::Server(Some(name))) => Cause::Host(name.to_owned()),
            (error, _) => Cause::Path(error),
        }
    }

    fn of_usable(certificates: Vec<CertificateDer<'static>>) -> Trust {
        let mut trust = Trust::default();
        for certificate in certificates {
            // One odd root of the system must not prevent connections that do not need it.
            let _ = trust.add(certificate);
        }
        trust
    }

    fn add(&mut self, der: CertificateDer<'static>) -> Option<()> {
        let parsed = certificate::parse(&der)?;
        if certificate::is_trust_anchor(&parsed) {
            self.anchors.push(webpki::anchor_from_trusted_cert(&der).ok()?.to_owned());
        }
        self.subjects.push(parsed.subject().as_raw().to_vec().into());
        self.certificates.push(der);
        Some(())
    }

    fn unless_empty(self, error: impl FnOnce() -> StoreError) -> Result<Trust, StoreError> {
        if self.certificates.is_empty() { Err(error()) } else { Ok(self) }
    }
}

/// A client proves its identity with a signature, so its key must be one for signatures (RFC 8446, section 4.4.2.3).
fn check_key(leaf: &X509Certificate<'_>, peer: Peer<'_>) -> Result<(), Cause> {
    if let Some(key) = certificate::unsupported_key(leaf) {
        return Err(Cause::Key(key));
    }
    let may_sign =
        leaf.key_usage().is_ok_and(|usage| usage.is_none_or(|usage| usage.value.digital_signature()));
    if matches!(peer, Peer::Client) && !may_sign { Err(Cause::KeyUsage) } else { Ok(()) }
}

/// webpki leaves the key usage of intermediate CAs to its caller.
fn check_issuers(path: &VerifiedPath<'_>) -> Result<(), webpki::Error> {
    let may_sign = |issuer: &webpki::Cert<'_>| {
        certificate::parse(&issuer.der()).is_some_and(|issuer| certificate::has_certificate_signing(&issuer))
    };
    if path.intermediate_certificates().all(may_sign) {
        Ok(())
    } else {
        Err(webpki::Error::EndEntityUsedAsCa)
    }
}

/// The extended key usage is absent, or has the purpose of the peer, or `anyExtendedKeyUsage`.
impl ExtendedKeyUsageValidator for Peer<'_> {
    fn validate(&self, purposes: KeyPurposeIdIter<'_, '_>) -> Result<(), webpki::Error> {
        const ANY: KeyPurposeId<'_> = KeyPurposeId::new(&[0x55, 0x1d, 37, 0]);
        const SERVER: KeyPurposeId<'_> = KeyPurposeId::new(&[0x2b, 6, 1, 5, 5, 7, 3, 1]);
        const CLIENT: KeyPurposeId<'_> = KeyPurposeId::new(&[0x2b, 6, 1, 5, 5, 7, 3, 2]);
        let needed = if matches!(self, Peer::Client) { CLIENT } else { SERVER };
        let purposes = purposes.collect::<Result<Vec<_>, _>>()?;
        if purposes.is_empty() || purposes.contains(&needed) || purposes.contains(&ANY) {
            return Ok(());
        }
        let required = match self {
            Peer::Client => webpki::KeyUsage::client_auth(),
            Peer::Server(_) => webpki::KeyUsage::server_auth(),
        };
        let context = webpki::RequiredEkuNotFoundContext { required, present: Vec::new() };
        Err(webpki::Error::RequiredEkuNotFoundContext(context))
    }
}

/// The schemes with which a peer may sign a handshake.
pub fn signature_schemes() -> Vec<SignatureScheme> {
    ALGORITHMS.supported_schemes()
}

/// Verifies the signature of a handshake of TLS 1.2, with every certificate that [`Trust`] accepts.
///
/// # Errors
/// The peer does not have the key of the certificate.
pub fn verify_tls12_signature(
    message: &[u8],
    certificate: &CertificateDer<'_>,
    signature: &DigitallySignedStruct,
) -> Result<HandshakeSignatureValid, rustls::Error> {
    let copy = Restatements::default().restate(certificate, Role::Leaf { host: None });
    rustls::crypto::verify_tls12_signature(message, &copy, signature, &ALGORITHMS)
}

/// The same for TLS 1.3.
///
/// # Errors
/// The peer does not have the key of the certificate.
pub fn verify_tls13_signature(
    message: &[u8],
    certificate: &CertificateDer<'_>,
    signature: &DigitallySignedStruct,
) -> Result<HandshakeSignatureValid, rustls::Error> {
    let copy = Restatements::default().restate(certificate, Role::Leaf { host: None });
    rustls::crypto::verify_tls13_signature(message, &copy, signature, &ALGORITHMS)
}
