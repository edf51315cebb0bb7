//! Downloads the page `/metrics` of a broker.

use super::console::{Console, http_client, read_body, root_cause};
use crate::failure::Failure;
use ottla_client::Properties;
use reqwest::StatusCode;
use std::time::Duration;

const TIMEOUT: Duration = Duration::from_secs(10);

/// The address of the metrics of a broker that shares this environment, as in its container.
pub(crate) fn address_in_environment() -> Option<String> {
    std::env::var("OTTLA_METRICS").ok()?.parse::<ottla_node::Http>().ok()?.into_address()
}

/// The metrics at one address.
pub(crate) struct MetricsPage {
    /// HOST:PORT or a URL.
    address: String,
    anonymous: reqwest::Client,
    /// The same address with the command's TLS and login.
    console: Console,
}

impl MetricsPage {
    pub(crate) fn new(address: &str, properties: &Properties) -> Result<MetricsPage, Failure> {
        Ok(MetricsPage {
            address: address.to_owned(),
            anonymous: http_client(None, TIMEOUT)?,
            console: Console::new(address, properties, TIMEOUT)?,
        })
    }

    pub(crate) fn address(&self) -> &str {
        &self.address
    }

    /// Tries plain HTTP first, because the broker's certificate need not name the address of `--metrics`.
    pub(crate) async fn fetch(&self) -> Result<String, String> {
        let public = if self.address.starts_with("https://") { None } else { self.fetch_if_public().await? };
        let text = match public {
            Some(text) => text,
            None => self.console.text("/metrics").await.map_err(|failure| failure.what().to_owned())?,
        };
        if !text.contains("\nottla_") {
            return Err(format!("{} does not serve Ottla metrics; check --http", self.url()));
        }
        Ok(text)
    }

    /// None if the page requires a login.
    async fn fetch_if_public(&self) -> Result<Option<String>, String> {
        let url = self.url();
        let unreadable = |why: String| format!("cannot read {url}: {why}; check --http");
        let response =
            self.anonymous.get(&url).send().await.map_err(|error| unreadable(root_cause(&error)))?;
        match response.status() {
            StatusCode::OK => {
                match read_body(response).await.map_err(|error| unreadable(root_cause(&error)))? {
                    Some(body) => Ok(Some(String::from_utf8_lossy(&body).into_owned())),
                    None => Err(unreadable("the page is too large".to_owned())),
                }
            }
            StatusCode::UNAUTHORIZED | StatusCode::FORBIDDEN => Ok(None),
            status => Err(unreadable(format!("the status is {status}"))),
        }
    }

    fn url(&self) -> String {
        let scheme = if self.address.contains("://") { "" } else { "http://" };
        format!("{scheme}{}/metrics", self.address.trim_end_matches('/'))
    }
}
