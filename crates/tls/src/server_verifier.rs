//! How a client judges the certificate of a broker.

use crate::trust::Trust;
use rustls::client::danger::{ServerCertVerified, ServerCertVerifier};
use rustls::pki_types::{CertificateDer, ServerName, UnixTime};
use rustls::{CertificateError, Error, OtherError};
use std::sync::Arc;

/// What a client checks. [`explain`](crate::explain()) gives the text of its errors.
#[derive(Debug)]
pub enum ServerVerifier {
    /// The chain and the host name.
    ChainAndHost(Trust),
    /// The chain, as Kafka's clients do when `ssl.endpoint.identification.algorithm` is empty.
    Chain(Trust),
    /// Only that the broker has the key of its certificate.
    Unverified,
}

impl ServerCertVerifier for ServerVerifier {
    fn verify_server_cert(
        &self,
        certificate: &CertificateDer<'_>,
        intermediates: &[CertificateDer<'_>],
        name: &ServerName<'_>,
        _ocsp: &[u8],
        now: UnixTime,
    ) -> Result<ServerCertVerified, Error> {
        let verified = match self {
            ServerVerifier::ChainAndHost(trust) => {
                trust.verify_server(Some(name), certificate, intermediates, now)
            }
            ServerVerifier::Chain(trust) => trust.verify_server(None, certificate, intermediates, now),
            ServerVerifier::Unverified => Ok(()),
        };
        verified.map_err(|refusal| CertificateError::Other(OtherError(Arc::new(refusal))))?;
        Ok(ServerCertVerified::assertion())
    }

    crate::signature_checks!();
}
