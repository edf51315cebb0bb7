//! Reads the pages of a broker's console, with the TLS and the login that the command has for Kafka's protocol.

use crate::failure::Failure;
use ottla_client::{Properties, Security};
use reqwest::header::WWW_AUTHENTICATE;
use reqwest::{RequestBuilder, Response, StatusCode, Url};
use rustls::ClientConfig;
use serde_json::Value;
use std::error::Error;
use std::net::IpAddr;
use std::time::Duration;

const LARGEST_BODY_BYTES: usize = 256 << 20;
/// Part of the challenge of Ottla's console. Another server at the address must not receive the password.
const REALM: &str = "realm=\"Ottla\"";

/// The console of one broker.
pub(crate) struct Console {
    client: reqwest::Client,
    root: Url,
    security: Security,
    /// False if a password would cross the network unencrypted, and the user has not asked for that.
    may_log_in: bool,
}

impl Console {
    /// `address` is HOST:PORT, which has TLS if the properties have it, or a URL.
    pub(crate) fn new(address: &str, properties: &Properties, timeout: Duration) -> Result<Console, Failure> {
        let (has_tls, _) = Security::protocol(properties)?;
        let has_scheme = address.contains("://");
        let scheme = if has_tls { "https" } else { "http" };
        let root = if has_scheme { address.to_owned() } else { format!("{scheme}://{address}") };
        let root = Url::parse(&root).ok().filter(|url| ["http", "https"].contains(&url.scheme()));
        let root =
            root.ok_or_else(|| Failure::usage(format!("--http {address}: expected HOST:PORT or a URL")))?;
        Ok(Console {
            client: http_client((root.scheme() == "https").then_some(properties), timeout)?,
            security: Security::from_properties(properties)?,
            may_log_in: has_scheme || has_tls || is_loopback(&root),
            root,
        })
    }

    pub(crate) fn root(&self) -> &Url {
        &self.root
    }

    /// The JSON of a page.
    pub(crate) async fn get(&self, page: &str, query: &[(&str, &str)]) -> Result<Value, Failure> {
        let mut url = self.url(&format!("/api/v1{page}"));
        url.query_pairs_mut().extend_pairs(query);
        let (status, body) = self.fetch(url).await?;
        let document: Option<Value> = body.and_then(|body| serde_json::from_slice(&body).ok());
        match (document, status) {
            (Some(document), StatusCode::OK) => Ok(document),
            (Some(document), _) if status != StatusCode::NOT_FOUND && document["error"].is_string() => Err(
                Failure::new(format!("{}: {}", self.root, document["error"].as_str().unwrap_or_default())),
            ),
            _ => Err(Failure::new(format!("{} has no page {page} ({status})", self.root))
                .remedy("Point --http at the console of an Ottla broker of the same version.")),
        }
    }

    /// A page for programs that is not JSON.
    pub(crate) async fn text(&self, path: &str) -> Result<String, Failure> {
        let url = self.url(path);
        match self.fetch(url.clone()).await? {
            (StatusCode::OK, Some(body)) => Ok(String::from_utf8_lossy(&body).into_owned()),
            (status @ (StatusCode::UNAUTHORIZED | StatusCode::FORBIDDEN), _) => Err(Failure::new(format!(
                "{url} requires a login and permission ({status}); from another machine, a login needs TLS"
            ))),
            (status, _) => Err(Failure::new(format!("cannot read {url}: the status is {status}"))),
        }
    }

    fn url(&self, path: &str) -> Url {
        let mut url = self.root.clone();
        url.set_path(&format!("{}{path}", self.root.path().trim_end_matches('/')));
        url
    }

    /// Logs in if the console asks for that. Returns no body if it is too large.
    async fn fetch(&self, url: Url) -> Result<(StatusCode, Option<Vec<u8>>), Failure> {
        let mut response = self.send(self.client.get(url.clone())).await?;
        if asks_for_login(&response) {
            response = self.send(self.with_login(self.client.get(url))?).await?;
        }
        Ok((response.status(), read_body(response).await.map_err(|error| self.unreadable(&error))?))
    }

    fn with_login(&self, request: RequestBuilder) -> Result<RequestBuilder, Failure> {
        let needs_login = || Failure::new(format!("{} requires a login", self.root));
        let Some((user, secret)) = self.security.credentials() else {
            return Err(
                needs_login().remedy("Use --sasl-user and --sasl-password-file, or --command-config.")
            );
        };
        if !self.may_log_in {
            return Err(needs_login().remedy(format!(
                "The credentials would cross the network unencrypted: use TLS, or allow this with --http {}.",
                self.root
            )));
        }
        let secret = String::from_utf8_lossy(secret);
        Ok(match user {
            Some(user) => request.basic_auth(user, Some(secret)),
            None => request.bearer_auth(secret.trim()),
        })
    }

    async fn send(&self, request: RequestBuilder) -> Result<Response, Failure> {
        request.send().await.map_err(|error| self.unreadable(&error))
    }

    fn unreadable(&self, error: &reqwest::Error) -> Failure {
        Failure::new(format!("cannot read {}: {}", self.root, root_cause(error)))
            .remedy("Point --http at the console of an Ottla broker.")
    }
}

/// None if the body is too large.
pub(crate) async fn read_body(mut response: Response) -> reqwest::Result<Option<Vec<u8>>> {
    let mut body = Vec::new();
    while let Some(chunk) = response.chunk().await? {
        if body.len() + chunk.len() > LARGEST_BODY_BYTES {
            return Ok(None);
        }
        body.extend_from_slice(&chunk);
    }
    Ok(Some(body))
}

/// Port 9080 of the first of the bootstrap servers. With another Kafka port, that would probably belong to another
/// broker.
pub(crate) fn default_address(brokers: &str) -> Option<String> {
    let first = brokers.split(',').next()?;
    let host = first.strip_suffix(":9092").or((!first.contains(':')).then_some(first))?;
    Some(format!("{host}:9080"))
}

/// A client that uses no proxy and follows no redirect. `tls` has the properties for HTTPS.
pub(crate) fn http_client(tls: Option<&Properties>, timeout: Duration) -> Result<reqwest::Client, Failure> {
    let _ = rustls::crypto::aws_lc_rs::default_provider().install_default();
    let builder = reqwest::Client::builder().no_proxy().redirect(reqwest::redirect::Policy::none());
    let builder = match tls {
        Some(properties) => builder.tls_backend_preconfigured(tls_config(properties)?),
        // The system may have no roots, and none are needed.
        None => builder.tls_certs_only([]),
    };
    // A connection that times out first is known to have carried no request.
    let builder = builder.connect_timeout(timeout / 2).timeout(timeout);
    builder.build().map_err(|error| Failure::new(root_cause(&error)))
}

/// The trust and the certificate of the properties, also if they use no TLS for Kafka's protocol.
fn tls_config(properties: &Properties) -> Result<ClientConfig, Failure> {
    let mut properties = properties.clone();
    properties.insert("security.protocol".to_owned(), "SSL".to_owned());
    let config = Security::tls_from_properties(&properties)?;
    config.as_deref().cloned().ok_or_else(|| Failure::new("TLS is not configured"))
}

pub(crate) fn is_loopback(url: &Url) -> bool {
    let host = url.host_str().unwrap_or_default().trim_matches(['[', ']']);
    host == "localhost" || host.parse::<IpAddr>().is_ok_and(|address| address.is_loopback())
}

/// Whether the server is Ottla, and wants a login.
pub(crate) fn asks_for_login(response: &Response) -> bool {
    let mut challenges = response.headers().get_all(WWW_AUTHENTICATE).iter();
    response.status() == StatusCode::UNAUTHORIZED
        && challenges.any(|challenge| challenge.to_str().is_ok_and(|text| text.contains(REALM)))
}

/// The innermost cause. The outer ones say only that a request failed.
pub(crate) fn root_cause(error: &(dyn Error + 'static)) -> String {
    std::iter::successors(Some(error), |error| (*error).source()).last().unwrap_or(error).to_string()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_password_crosses_the_network_unencrypted_only_on_request() {
        for (address, may_log_in) in [
            ("localhost:9080", true),
            ("[::1]:9080", true),
            ("kafka.example:9080", false),
            ("localhost.example:9080", false),
            ("http://kafka.example:9080", true),
        ] {
            let console = Console::new(address, &Properties::new(), Duration::ZERO).unwrap();
            assert_eq!(console.may_log_in, may_log_in, "{address}");
        }
    }
}
