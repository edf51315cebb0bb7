//! Lets the HTTP requests in progress end with a response when a node changes its role.

use crate::error::HttpError;
use axum::http::StatusCode;
use axum::response::Response;
use std::time::Duration;
use tokio::sync::watch;
use tokio::time::sleep;

/// The longest time that open connections delay a change of role. A takeover waits for it.
pub const DRAIN_LIMIT: Duration = Duration::from_millis(300);
/// How long a request may still take. One that waits for a leader may be waiting for this very node.
const ANSWER_LIMIT: Duration = Duration::from_millis(100);

/// Tells the tasks of a server that it is ending.
#[derive(Clone, Debug, Default)]
pub(crate) struct Draining(watch::Sender<bool>);

impl Draining {
    pub(crate) fn begin(&self) {
        self.0.send_replace(true);
    }

    pub(crate) async fn has_begun(&self) {
        // It cannot fail, because `self` is a sender.
        let _ = self.0.subscribe().wait_for(|has_begun| *has_begun).await;
    }

    /// The response to a request that the server can no longer wait for.
    pub(crate) async fn refusal(&self) -> Response {
        self.has_begun().await;
        sleep(ANSWER_LIMIT).await;
        let why = "the node is changing its role in the cluster, and the outcome of this request is unknown; try again";
        HttpError::new(StatusCode::SERVICE_UNAVAILABLE, why).as_json()
    }
}
