//! The TLS of the web console: that of a listener, so it follows every reload and every change of the stores.

use super::settings::ConsoleSettings;
use crate::context::Context;
use crate::net::HandshakeThread;
use crate::peers::network::PeerStream;
use crate::security::crypto::{ClientCertificate, ListenerTls, TlsError};
use crate::security::listeners::{ServedListener, load_tls};
use ottla_core::config::Settings;
use std::collections::BTreeMap;
use std::io;
use std::sync::Arc;
use tokio::net::TcpStream;
use tokio::sync::{Mutex, OnceCell};

/// Makes the TLS handshakes of the console.
#[derive(Debug)]
pub struct ConsoleTls {
    ctx: Arc<Context>,
    lender: ServedListener,
    tls: Arc<dyn ListenerTls>,
    /// The listener requires a certificate, and users of other listeners have a password or a token instead.
    needs_optional_certificate: bool,
    /// The copy of `tls` that only requests a certificate, with the generation that it was made from.
    copy: Mutex<Option<(u64, Arc<dyn ListenerTls>)>>,
    thread: OnceCell<HandshakeThread>,
}

impl ConsoleTls {
    /// None if no listener has TLS.
    pub fn new(ctx: &Arc<Context>, settings: &ConsoleSettings) -> Option<ConsoleTls> {
        let lender = settings.tls_listener()?;
        let has_sasl = |served: &ServedListener| served.protocol().has_sasl();
        Some(ConsoleTls {
            ctx: Arc::clone(ctx),
            lender: lender.clone(),
            tls: lender.tls.clone()?,
            needs_optional_certificate: settings.requires_certificate(lender)
                && !has_sasl(lender)
                && settings.listeners.iter().any(has_sasl),
            copy: Mutex::default(),
            thread: OnceCell::new(),
        })
    }

    /// Performs the handshake on a dedicated thread (S-31). Returns the stream and the client's certificate.
    ///
    /// # Errors
    /// The handshake fails or takes too long.
    pub async fn accept(
        &self,
        stream: TcpStream,
    ) -> io::Result<(PeerStream, Option<Arc<ClientCertificate>>)> {
        let thread = self.thread.get_or_try_init(async || HandshakeThread::start(1)).await?;
        let connection =
            thread.handshakes(self.current().await?).accept(stream).await.map_err(io::Error::other)?;
        Ok((connection.stream, connection.certificate))
    }

    /// Whether the current truststore still accepts the certificate of an open connection (S-43).
    pub fn trusts(&self, certificate: &ClientCertificate) -> bool {
        self.tls.trusts(certificate)
    }

    async fn current(&self) -> io::Result<Arc<dyn ListenerTls>> {
        if !self.needs_optional_certificate {
            return Ok(Arc::clone(&self.tls));
        }
        let mut copy = self.copy.lock().await;
        let generation = self.tls.generation();
        if let Some((_, tls)) = copy.as_ref().filter(|(source, _)| *source == generation) {
            return Ok(Arc::clone(tls));
        }
        let dynamic = self.ctx.host.peek(|shard, _, _| shard.catalog().broker_configs().in_force());
        let dynamic = dynamic.await.map_err(io::Error::other)?;
        let lender = self.lender.clone();
        let given = Arc::clone(&self.ctx.given_settings);
        let loaded = tokio::task::spawn_blocking(move || load_copy(&lender, &given, &dynamic)).await?;
        let tls = loaded.unwrap_or_else(|error| {
            tracing::error!("{error}; the console requires a client certificate until the next reload");
            Arc::clone(&self.tls)
        });
        *copy = Some((generation, Arc::clone(&tls)));
        Ok(tls)
    }
}

fn load_copy(
    lender: &ServedListener,
    given: &Settings,
    dynamic: &BTreeMap<String, String>,
) -> Result<Arc<dyn ListenerTls>, TlsError> {
    let key = format!("listener.name.{}.ssl.client.auth", lender.name().to_lowercase());
    let settings = given.overlaid(&[(key, "requested".to_owned())].into());
    let tls = load_tls(&settings, lender.name(), lender.protocol())?;
    ServedListener { tls: Some(Arc::clone(&tls)), ..lender.clone() }.restore_stores(&settings, dynamic)?;
    Ok(tls)
}
