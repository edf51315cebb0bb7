//! A blocking GET without TLS or login, for the metrics and the health of a broker.

use super::console::{http_client, root_cause};
use reqwest::StatusCode;
use std::time::Duration;

const LARGEST_BODY_BYTES: usize = 256 << 20;

/// The status and the body. It may be called from within a runtime, because the request has a thread of its own.
pub(crate) fn get(url: &str, timeout: Duration) -> Result<(StatusCode, String), String> {
    let request = || {
        let runtime = tokio::runtime::Builder::new_current_thread().enable_all().build();
        runtime.map_err(|error| error.to_string())?.block_on(fetch(url, timeout))
    };
    std::thread::scope(|scope| {
        scope.spawn(request).join().unwrap_or_else(|panic| std::panic::resume_unwind(panic))
    })
}

async fn fetch(url: &str, timeout: Duration) -> Result<(StatusCode, String), String> {
    let client = http_client(None, timeout).map_err(|failure| failure.to_string())?;
    let mut response = client.get(url).send().await.map_err(|error| root_cause(&error))?;
    let mut body = Vec::new();
    while let Some(chunk) = response.chunk().await.map_err(|error| root_cause(&error))? {
        if body.len() + chunk.len() > LARGEST_BODY_BYTES {
            return Err(format!("the response is larger than {} MiB", LARGEST_BODY_BYTES >> 20));
        }
        body.extend_from_slice(&chunk);
    }
    Ok((response.status(), String::from_utf8_lossy(&body).into_owned()))
}
