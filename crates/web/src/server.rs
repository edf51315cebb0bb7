//! Accepts HTTP connections, within limits. A port serves both HTTP and HTTPS: the first byte tells them apart.

use crate::draining::Draining;
use crate::history::INTERVAL;
use crate::routes::monitoring_routes;
use crate::{App, Peer, registry, routes};
use axum::Router;
use axum::http::{HeaderValue, Request, header};
use hyper::body::Incoming;
use hyper::server::conn::http1;
use hyper::service::{Service, service_fn};
use hyper_util::rt::{TokioIo, TokioTimer};
use hyper_util::service::TowerToHyperService;
use ottla_broker::{ConsoleTls, PeerStream};
use rustix::process::{Resource, getrlimit};
use std::io;
use std::net::SocketAddr;
use std::pin::pin;
use std::sync::Arc;
use std::time::{Duration, Instant};
use tokio::net::{TcpListener, TcpStream};
use tokio::sync::{Notify, Semaphore};
use tokio::task::JoinSet;
use tokio::time::{sleep, timeout};

/// The most open connections of one address; a further one waits until another is closed.
const MAX_CONNECTIONS: usize = 1024;
/// The same for a process that may open fewer than [`MANY_FILES`]. The broker leaves that many descriptors to HTTP.
const MAX_CONNECTIONS_WITH_FEW_FILES: usize = 256;
const MANY_FILES: u64 = 32768;
/// The most bytes that a connection buffers in each direction, and so the longest head of a request.
const MAX_BUFFER_BYTES: usize = 80 << 10;
/// The longest time for a client to send the head of a request, from the end of the one before.
const HEAD_TIMEOUT: Duration = Duration::from_secs(30);
/// The pause after a failed accept, for example when file descriptors have run out.
const ACCEPT_PAUSE: Duration = Duration::from_millis(100);
/// The first byte of a TLS connection. No method of HTTP begins with it.
const TLS_HANDSHAKE: u8 = 22;

/// The running HTTP server. Dropping it closes the listeners and all connections.
#[derive(Debug)]
pub struct Web {
    app: Arc<App>,
    tasks: JoinSet<()>,
    draining: Draining,
}

impl Web {
    /// Serves everything on `console`, and metrics and health on `metrics`, on the tokio runtime of the caller.
    ///
    /// # Errors
    /// A listener has no address.
    pub fn start(console: Option<TcpListener>, metrics: Option<TcpListener>, app: App) -> io::Result<Web> {
        let app = Arc::new(app);
        let tls = app.authenticator.tls.clone();
        let mut tasks = JoinSet::new();
        let draining = Draining::default();
        if let Some(listener) = metrics {
            let address = listener.local_addr()?;
            let app = Arc::clone(&app);
            tasks.spawn(accept_all(listener, tls.clone(), draining.clone(), move || {
                monitoring_routes(&app, address)
            }));
        }
        if let Some(listener) = console {
            app.warn_of_exposure();
            tasks.spawn(sample_regularly(Arc::clone(&app), draining.clone()));
            let app = Arc::clone(&app);
            tasks.spawn(accept_all(listener, tls, draining.clone(), move || routes(Arc::clone(&app))));
        }
        Ok(Web { app, tasks, draining })
    }

    /// Also serves the schema registry, alone, on this listener.
    pub fn serve_registry(&mut self, listener: TcpListener) {
        let app = Arc::clone(&self.app);
        let tls = app.authenticator.tls.clone();
        self.tasks.spawn(accept_all(listener, tls, self.draining.clone(), move || {
            registry::routes_at_own_address(&app)
        }));
    }

    /// Stops accepting, and closes each connection after its response. Those that remain after `limit` are cut.
    pub async fn drain(self, limit: Duration) {
        self.draining.begin();
        let mut tasks = self.tasks;
        let _ = timeout(limit, async { while tasks.join_next().await.is_some() {} }).await;
    }
}

/// The connections that an address may have.
#[derive(Clone)]
struct Slots {
    free: Arc<Semaphore>,
    total: usize,
}

impl Slots {
    fn new() -> Slots {
        let has_many_files = getrlimit(Resource::Nofile).current.is_none_or(|files| files >= MANY_FILES);
        let total = if has_many_files { MAX_CONNECTIONS } else { MAX_CONNECTIONS_WITH_FEW_FILES };
        Slots { free: Arc::new(Semaphore::new(total)), total }
    }

    /// Whether a connection ends after its response. Idle connections of clients would otherwise keep others waiting.
    fn are_scarce(&self) -> bool {
        self.free.available_permits() < self.total / 4
    }
}

async fn sample_regularly(app: Arc<App>, draining: Draining) {
    let sample = async {
        loop {
            let begun = Instant::now();
            app.sample().await;
            // With very many groups, a sample takes long, so samples are taken less often.
            sleep((20 * begun.elapsed()).clamp(INTERVAL, 12 * INTERVAL)).await;
        }
    };
    tokio::select! {
        () = sample => {}
        () = draining.has_begun() => {}
    }
}

/// Returns when draining has begun and all connections have ended.
pub(crate) async fn accept_all(
    listener: TcpListener,
    tls: Option<Arc<ConsoleTls>>,
    draining: Draining,
    routes: impl Fn() -> Router,
) {
    let slots = Slots::new();
    let mut connections = JoinSet::new();
    let mut router = None;
    loop {
        let accept = async { (Arc::clone(&slots.free).acquire_owned().await, listener.accept().await) };
        let (slot, accepted) = tokio::select! {
            accepted = accept => accepted,
            Some(_) = connections.join_next() => continue,
            () = draining.has_begun() => break,
        };
        match accepted {
            Ok((stream, address)) => {
                let router = router.get_or_insert_with(&routes).clone();
                let tls = tls.clone();
                let slots = slots.clone();
                let draining = draining.clone();
                connections.spawn(async move {
                    if let Err(error) = serve(stream, address, tls.as_deref(), router, slots, draining).await
                    {
                        tracing::debug!(%error, "an HTTP connection ended");
                    }
                    drop(slot);
                });
            }
            Err(error) => {
                tracing::warn!(%error, "cannot accept an HTTP connection");
                sleep(ACCEPT_PAUSE).await;
            }
        }
    }
    while connections.join_next().await.is_some() {}
}

async fn serve(
    stream: TcpStream,
    address: SocketAddr,
    tls: Option<&ConsoleTls>,
    router: Router,
    slots: Slots,
    draining: Draining,
) -> io::Result<()> {
    stream.set_nodelay(true)?;
    let (stream, peer, certificate): (PeerStream, _, _) = match tls {
        Some(tls) if begins_with_tls(&stream).await? => {
            let (stream, certificate) = tls.accept(stream).await?;
            let certificate_name = certificate.as_ref().and_then(|own| own.name()).map(str::to_owned);
            (stream, Peer { address, has_tls: true, certificate_name }, certificate)
        }
        _ => (Box::new(stream), Peer::plain(address), None),
    };
    let router = TowerToHyperService::new(router);
    let requested = Notify::new();
    let requested = &requested;
    let draining = &draining;
    let service = service_fn(move |mut request: Request<Incoming>| {
        requested.notify_one();
        request.extensions_mut().insert(peer.clone());
        let is_trusted = tls.zip(certificate.as_ref()).is_none_or(|(tls, own)| tls.trusts(own));
        let called = is_trusted.then(|| router.call(request));
        let slots = slots.clone();
        async move {
            // An error closes the connection.
            let called =
                called.ok_or_else(|| io::Error::other("the client's certificate is no longer trusted"))?;
            let mut response = tokio::select! {
                Ok(response) = called => response,
                refusal = draining.refusal() => refusal,
            };
            if slots.are_scarce() {
                response.headers_mut().insert(header::CONNECTION, HeaderValue::from_static("close"));
            }
            Ok::<_, io::Error>(response)
        }
    });
    let connection = http1::Builder::new()
        .timer(TokioTimer::new())
        .max_buf_size(MAX_BUFFER_BYTES)
        .header_read_timeout(HEAD_TIMEOUT)
        .serve_connection(TokioIo::new(stream), service);
    let mut connection = pin!(connection);
    // A shutdown would close a new connection whose first request is on its way, and clients do not retry that.
    let may_shut_down = async {
        draining.has_begun().await;
        requested.notified().await;
    };
    tokio::select! {
        biased;
        ended = &mut connection => return ended.map_err(io::Error::other),
        () = may_shut_down => connection.as_mut().graceful_shutdown(),
    }
    connection.await.map_err(io::Error::other)
}

async fn begins_with_tls(stream: &TcpStream) -> io::Result<bool> {
    let mut first = [0];
    timeout(HEAD_TIMEOUT, stream.peek(&mut first)).await??;
    Ok(first == [TLS_HANDSHAKE])
}
