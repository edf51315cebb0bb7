//! HTTP of a node that has no state to serve from: it replays the log, waits for the bucket, joins its cluster, or is a
//! spare. It is alive but not ready, and its metrics are those of the process.

use crate::draining::{DRAIN_LIMIT, Draining};
use crate::error::HttpError;
use crate::{health, metrics, registry, server};
use axum::Router;
use axum::extract::{Request, State};
use axum::http::{StatusCode, Uri};
use axum::routing::get;
use ottla_broker::NodeHealth;
use std::io;
use std::thread::JoinHandle;
use std::time::Duration;
use tokio::net::TcpListener;
use tokio::sync::oneshot;
use tokio::task::JoinSet;
use tokio::time::{sleep, timeout};

const WHY: &str = "the node is replaying the log, waiting for the bucket, or joining its cluster; check its \
    log output to see which";

const WHY_SPARE: &str = "this node is a spare: it is ready to take over, and serves nothing until then; use the \
    address that it shares with the leader";

/// Answers on a thread of its own until it is dropped.
#[derive(Debug)]
pub struct Standby {
    /// `None` once the server has stopped.
    running: Option<(oneshot::Sender<()>, JoinHandle<()>)>,
}

impl Standby {
    /// Begins to accept after `delay`; until then, connections wait for the node. The listeners must not block.
    /// `registry` is the one that serves only the schema registry.
    ///
    /// # Errors
    /// The system refuses a thread or a socket.
    pub fn start(
        listeners: Vec<std::net::TcpListener>,
        registry: Option<std::net::TcpListener>,
        delay: Duration,
        health: NodeHealth,
    ) -> io::Result<Standby> {
        let listeners = listeners.into_iter().map(|listener| (listener, routes as fn(NodeHealth) -> Router));
        let listeners =
            listeners.chain(registry.map(|listener| (listener, registry_routes as fn(NodeHealth) -> Router)));
        let (stop, stopped) = oneshot::channel();
        let serve = move || -> io::Result<()> {
            tokio::runtime::Builder::new_current_thread().enable_all().build()?.block_on(async {
                let mut tasks = JoinSet::new();
                let draining = Draining::default();
                for (listener, routes) in listeners {
                    let listener = TcpListener::from_std(listener)?;
                    let draining = draining.clone();
                    let router = routes(health.clone());
                    tasks.spawn(async move {
                        tokio::select! {
                            () = sleep(delay) => server::accept_all(listener, None, draining.clone(), move || router.clone()).await,
                            () = draining.has_begun() => {}
                        }
                    });
                }
                // Nothing is ever sent: dropping the sender is the stop signal.
                let _ = stopped.await;
                draining.begin();
                let _ = timeout(DRAIN_LIMIT, tasks.join_all()).await;
                Ok(())
            })
        };
        let thread = std::thread::Builder::new().name("ottla-standby".to_owned()).spawn(move || {
            if let Err(error) = serve() {
                tracing::warn!(%error, "HTTP is not served until the node has started");
            }
        })?;
        Ok(Standby { running: Some((stop, thread)) })
    }
}

impl Drop for Standby {
    fn drop(&mut self) {
        if let Some((stop, thread)) = self.running.take() {
            drop(stop);
            // A panic was reported when it happened.
            let _ = thread.join();
        }
    }
}

fn routes(health: NodeHealth) -> Router {
    let not_ready = async |State(health): State<NodeHealth>, request: Request| {
        if health.is_spare() && asks_for_spare(request.uri()) {
            return health::spare();
        }
        let why = reason(&health);
        match registry::has_prefix(request.uri().path()) {
            true => registry::not_ready(request, &why).await,
            false => HttpError::new(StatusCode::SERVICE_UNAVAILABLE, why).as_json(),
        }
    };
    Router::new()
        .route("/health", get(health::health).options(health::health))
        .route("/metrics", get(metrics::standby))
        .fallback(not_ready)
        .with_state(health)
}

fn registry_routes(health: NodeHealth) -> Router {
    let not_ready = async |State(health): State<NodeHealth>, request: Request| {
        registry::not_ready(request, &reason(&health)).await
    };
    Router::new().fallback(not_ready).with_state(health)
}

fn asks_for_spare(uri: &Uri) -> bool {
    uri.path() == "/ready" && uri.query().is_some_and(|query| query.split('&').any(|pair| pair == "spare=ok"))
}

fn reason(health: &NodeHealth) -> String {
    if health.is_spare() {
        return WHY_SPARE.to_owned();
    }
    health.fault().map_or_else(|| WHY.to_owned(), |fault| format!("the node is on standby: {}", fault.reason))
}
