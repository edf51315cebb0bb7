//! HTTP requests for the tests that are not about its bytes.
#![expect(clippy::unwrap_used, reason = "a step that fails ends its test")]

use std::fmt::Display;
use std::time::Duration;

/// Only a failing test waits this long.
const PATIENCE: Duration = Duration::from_secs(180);

#[derive(Debug)]
pub(crate) struct Page {
    pub(crate) status: u16,
    pub(crate) body: String,
}

/// Fails if the connection is refused or cut.
pub(crate) fn request(
    method: &str,
    url: &str,
    headers: &[(&str, &str)],
    body: &str,
) -> Result<Page, ureq::Error> {
    let config = ureq::Agent::config_builder().http_status_as_error(false).max_redirects(0).proxy(None);
    let agent = config.timeout_global(Some(PATIENCE)).build().new_agent();
    let request = ureq::http::Request::builder().method(method).uri(url);
    let request = headers.iter().fold(request, |request, (name, value)| request.header(*name, *value));
    let mut response = match (method, body) {
        ("GET" | "DELETE", "") => agent.run(request.body(())?),
        _ => agent.run(request.body(body)?),
    }?;
    let body = response.body_mut().with_config().read_to_vec()?;
    Ok(Page { status: response.status().as_u16(), body: String::from_utf8_lossy(&body).into_owned() })
}

pub(crate) fn get(address: impl Display, path: &str) -> Page {
    request("GET", &format!("http://{address}{path}"), &[], "").unwrap()
}
