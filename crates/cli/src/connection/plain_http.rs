//! A blocking GET without TLS or login, for the health of a broker.

use super::console::{http_client, read_body, root_cause};
use reqwest::StatusCode;
use std::time::Duration;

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
    let response = client.get(url).send().await.map_err(|error| root_cause(&error))?;
    let status = response.status();
    let body = read_body(response).await.map_err(|error| root_cause(&error))?;
    Ok((status, String::from_utf8_lossy(&body.ok_or("the response is too large")?).into_owned()))
}
