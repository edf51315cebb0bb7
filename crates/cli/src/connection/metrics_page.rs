//! Downloads the page `/metrics` of a broker.

use std::time::Duration;

const TIMEOUT: Duration = Duration::from_secs(10);
const LARGEST_BODY_BYTES: u64 = 256 << 20;

/// The address of the metrics of a broker that shares this environment, as in its container.
pub(crate) fn address_in_environment() -> Option<String> {
    std::env::var("OTTLA_METRICS").ok()?.parse::<ottla_node::Http>().ok()?.into_address()
}

/// Blocks until the broker at `address` has answered.
pub(crate) fn fetch(address: &str) -> Result<String, String> {
    let url = format!("http://{}/metrics", address.trim_start_matches("http://").trim_end_matches('/'));
    let config = ureq::Agent::config_builder().timeout_global(Some(TIMEOUT)).proxy(None).max_redirects(0);
    let response = config.build().new_agent().get(&url).call();
    match response
        .and_then(|mut response| response.body_mut().with_config().limit(LARGEST_BODY_BYTES).read_to_string())
    {
        Ok(text) if text.contains("\nottla_") => Ok(text),
        Ok(_) => Err(format!("{url} does not serve Ottla metrics; check --http")),
        Err(ureq::Error::StatusCode(401 | 403)) => {
            Err(format!("{url} requires a login; point --http at the broker's --metrics address"))
        }
        Err(error) => Err(format!("cannot read {url}: {error}; check --http")),
    }
}
