//! The cryptography of a build with the feature `tls`: rustls and AWS-LC.

use super::crypto::{Crypto, ListenerTls, NodeKey, TlsError, TokenVerifier};
use super::oauth::TokenJudge;
use super::password_encoder;
use super::peer_tls::TlsKey;
use super::protocol::SecurityProtocol;
use super::tls::Tls;
use ottla_core::config::Settings;
use std::io;
use std::sync::Arc;

pub(super) struct AwsLc;

impl Crypto for AwsLc {
    fn listener_tls(
        &self,
        settings: &Settings,
        listener: &str,
        protocol: SecurityProtocol,
    ) -> Result<Arc<dyn ListenerTls>, TlsError> {
        Ok(Arc::new(Tls::load(settings, listener, protocol)?))
    }

    fn token_verifier(
        &self,
        settings: &Settings,
        listener: &str,
        is_loopback: bool,
    ) -> Result<Arc<dyn TokenVerifier>, String> {
        Ok(Arc::new(TokenJudge::of(settings, listener, is_loopback)?))
    }

    fn node_key(&self, secret: &[u8; 32]) -> io::Result<Arc<dyn NodeKey>> {
        Ok(Arc::new(TlsKey::new(secret).map_err(io::Error::other)?))
    }

    fn encode_password(&self, given: &Settings, key: &str, value: &str) -> Result<String, String> {
        password_encoder::encode(given, key, value)
    }

    fn decode_password(&self, given: &Settings, key: &str, stored: &str) -> Result<String, String> {
        password_encoder::decode(given, key, stored)
    }
}
