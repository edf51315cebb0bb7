//! Downloads the page `/metrics` of a broker.

use std::time::Duration;

const TIMEOUT: Duration = Duration::from_secs(10);
const LARGEST_BODY_BYTES: u64 = 256 << 20;

/// Blocks until the broker at `address` has answered.
pub(super) fn fetch(address: &str) -> Result<String, String> {
    let url = format!("http://{}/metrics", address.trim_start_matches("http://").trim_end_matches('/'));
    let config = ureq::Agent::config_builder().timeout_global(Some(TIMEOUT)).proxy(None).max_redirects(0);
    let response = config.build().new_agent().get(&url).call();
    match response
        .and_then(|mut response| response.body_mut().with_config().limit(LARGEST_BODY_BYTES).read_to_string())
    {
        Ok(text) if text.contains("\nottla_") => Ok(text),
        Ok(_) => Err(format!("{url} has no metrics of Ottla; check --http")),
        Err(error) => Err(format!("cannot read {url}: {error}; check --http")),
    }
}
