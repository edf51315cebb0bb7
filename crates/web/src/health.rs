//! `/health`: the process responds. `/ready`: a request finds memory, the shard responds, and its log
//! accepts records. `/leader`: the node is ready, and is no replica.

use crate::App;
use crate::error::HttpError;
use crate::respond::json;
use axum::extract::State;
use axum::http::StatusCode;
use axum::response::Response;
use ottla_broker::probe_request_path;
use serde::Serialize;
use std::sync::Arc;
use std::sync::atomic::Ordering;
use std::time::Duration;
use tokio::time::timeout;

/// The longest time that the log may take to make its records durable before it counts as stuck.
const LOG_TIMEOUT: Duration = Duration::from_secs(5);

/// How long a request may wait for memory. Clients that stall while holding memory are disconnected after a second.
const MEMORY_TIMEOUT: Duration = Duration::from_millis(2500);

/// The longest time that a scrape waits for [`readiness`]. Metrics are needed most while the log is stuck.
const SCRAPE_WAIT: Duration = Duration::from_millis(250);

#[derive(Serialize)]
struct Status {
    status: &'static str,
}

/// Always 200: a process that responds is alive.
pub(crate) async fn health() -> Response {
    json(&Status { status: "alive" })
}

/// 200 if the broker accepts and serves records, else 503 with the reason.
pub(crate) async fn ready(State(app): State<Arc<App>>) -> Response {
    match readiness(&app).await {
        Ok(()) => json(&Status { status: "ready" }),
        Err(why) => HttpError::new(StatusCode::SERVICE_UNAVAILABLE, why).as_json(),
    }
}

/// As [`ready`], but 503 on a replica.
pub(crate) async fn leader(State(app): State<Arc<App>>) -> Response {
    if app.broker.is_replica() {
        return HttpError::new(StatusCode::SERVICE_UNAVAILABLE, "this node is a replica").as_json();
    }
    ready(State(app)).await
}

/// The response of a spare to `/ready?spare=ok`.
pub(crate) fn spare() -> Response {
    json(&Status { status: "spare" })
}

/// Whether `/ready` is 200. A slow check continues in the background, and the previous result stands in for it.
pub(crate) async fn is_ready_for_scrape(app: &Arc<App>) -> bool {
    let checked = Arc::clone(app);
    let check = tokio::spawn(async move {
        let is_ready = readiness(&checked).await.is_ok();
        checked.was_ready.store(is_ready, Ordering::Relaxed);
    });
    let _ = timeout(SCRAPE_WAIT, check).await;
    app.was_ready.load(Ordering::Relaxed)
}

/// Probes the request path, then waits until the whole log is durable. The error says which stage failed.
pub(crate) async fn readiness(app: &App) -> Result<(), String> {
    if let Some(end) = app.ended.borrow().clone() {
        return Err(end.to_string());
    }
    timeout(MEMORY_TIMEOUT, probe_request_path(&app.broker)).await.map_err(|_| {
        format!(
            "a request could not get memory within {} s; see queued.max.request.bytes and \
             ottla.memory.limit.bytes",
            MEMORY_TIMEOUT.as_secs()
        )
    })??;
    let seconds = LOG_TIMEOUT.as_secs();
    let symptom = match timeout(LOG_TIMEOUT, app.broker.host().settled()).await {
        Ok(Ok(())) => return Ok(()),
        Ok(Err(gone)) => gone.to_string(),
        Err(_) if app.broker.is_replica() => {
            format!("this replica could not catch up with the leader for {seconds} s")
        }
        Err(_) => format!("nothing could be written to the log for {seconds} s"),
    };
    Err(app
        .broker
        .health()
        .fault()
        .map_or_else(|| symptom.clone(), |fault| format!("{symptom}: {}", fault.reason)))
}
