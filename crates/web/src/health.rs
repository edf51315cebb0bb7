//! `/health`: the process responds. `/ready`: a request finds memory, the shard responds, and its log
//! accepts records.

use crate::App;
use crate::error::HttpError;
use crate::respond::json;
use axum::extract::State;
use axum::http::StatusCode;
use axum::response::Response;
use ottla_broker::probe_request_path;
use serde::Serialize;
use std::sync::Arc;
use std::time::Duration;
use tokio::time::timeout;

/// The longest time that the log may take to make its records durable before it counts as stuck.
const LOG_TIMEOUT: Duration = Duration::from_secs(5);

/// The longest time that a request may wait for memory. Clients that hold memory and stall are cut after a second.
const MEMORY_TIMEOUT: Duration = Duration::from_millis(2500);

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

/// Takes the path of a request, and waits until all records of the log are durable; an error says where that fails.
pub(crate) async fn readiness(app: &App) -> Result<(), String> {
    if let Some(why) = app.failure.borrow().clone() {
        return Err(format!("the log failed, nothing more is acknowledged: {why}"));
    }
    timeout(MEMORY_TIMEOUT, probe_request_path(&app.broker)).await.map_err(|_| {
        format!(
            "a request found no memory within {} s; see queued.max.request.bytes and ottla.memory.limit.bytes",
            MEMORY_TIMEOUT.as_secs()
        )
    })??;
    match timeout(LOG_TIMEOUT, app.broker.host().settled()).await {
        Ok(Ok(())) => Ok(()),
        Ok(Err(gone)) => Err(gone.to_string()),
        Err(_) => Err(format!("the log wrote nothing for {} s", LOG_TIMEOUT.as_secs())),
    }
}
