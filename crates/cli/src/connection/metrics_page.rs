//! Downloads the page `/metrics` of a broker.

use super::plain_http;
use reqwest::StatusCode;
use std::time::Duration;

const TIMEOUT: Duration = Duration::from_secs(10);

/// The address of the metrics of a broker that shares this environment, as in its container.
pub(crate) fn address_in_environment() -> Option<String> {
    std::env::var("OTTLA_METRICS").ok()?.parse::<ottla_node::Http>().ok()?.into_address()
}

/// Blocks until the broker at `address` has answered.
pub(crate) fn fetch(address: &str) -> Result<String, String> {
    let url = format!("http://{}/metrics", address.trim_start_matches("http://").trim_end_matches('/'));
    let (status, text) = plain_http::get(&url, TIMEOUT)
        .map_err(|error| format!("cannot read {url}: {error}; check --http"))?;
    match status {
        StatusCode::OK if text.contains("\nottla_") => Ok(text),
        StatusCode::OK => Err(format!("{url} does not serve Ottla metrics; check --http")),
        StatusCode::UNAUTHORIZED | StatusCode::FORBIDDEN => {
            Err(format!("{url} requires a login; point --http at the broker's --metrics address"))
        }
        _ => Err(format!("cannot read {url}: the status is {status}; check --http")),
    }
}
