//! The address of a key set, and how it is read: from a file, by https, or by http where that is allowed (S-156).

use crate::security::text_file;
use base64::Engine;
use base64::engine::general_purpose::STANDARD;
use hyper_util::client::proxy::matcher::Matcher;
use ottla_tls::Store;
use std::net::IpAddr;
use std::path::{Path, PathBuf};
use std::sync::Arc;
use std::time::Duration;
use ureq::http::Uri;
use ureq::tls::{Certificate, RootCerts, TlsConfig};
use ureq::{Agent, Proxy, ProxyProtocol};

const URL_KEY: &str = "sasl.oauthbearer.jwks.endpoint.url";
const ALLOW_HTTP_KEY: &str = "ottla.sasl.oauthbearer.jwks.allow.http";
/// The longest key set, in bytes.
const MOST_BYTES: u64 = 1 << 20;
/// How long a request for the key set may take.
const TIMEOUT: Duration = Duration::from_secs(10);

/// Where the keys are.
#[derive(Debug)]
pub(super) enum Endpoint {
    File(PathBuf),
    Url(Uri, Agent),
}

impl Endpoint {
    /// `value` gives the settings of the listener.
    ///
    /// # Errors
    /// The address or a setting is not legal. The text has no part of the address, which may contain a password.
    pub(super) fn of(url: &str, value: &dyn Fn(&str) -> String) -> Result<Endpoint, String> {
        if let Some(path) = file_path(url) {
            return Ok(Endpoint::File(PathBuf::from(path)));
        }
        let uri = url.parse::<Uri>().ok().filter(|uri| matches!(uri.scheme_str(), Some("http" | "https")));
        let uri = uri.ok_or_else(|| format!("{URL_KEY} must start with https://, http:// or file:"))?;
        let is_allowed = value(ALLOW_HTTP_KEY).eq_ignore_ascii_case("true");
        if uri.scheme_str() == Some("http") && !is_loopback(&uri) && !is_allowed {
            return Err(format!(
                "{URL_KEY} uses http://, so an attacker on the network path could replace the keys and log \
                 in as any user; use https://, or set {ALLOW_HTTP_KEY}=true if you trust the network"
            ));
        }
        let roots = match value("ottla.sasl.oauthbearer.jwks.ca.location") {
            path if path.is_empty() => RootCerts::WebPki,
            path => RootCerts::from(certificates(&path)?),
        };
        let provider = Arc::new(rustls::crypto::aws_lc_rs::default_provider());
        let tls = TlsConfig::builder().root_certs(roots).unversioned_rustls_crypto_provider(provider).build();
        let config = Agent::config_builder()
            .tls_config(tls)
            .max_redirects(0)
            .proxy(proxy(&uri, &Matcher::from_env())?)
            .timeout_global(Some(TIMEOUT))
            .build();
        Ok(Endpoint::Url(uri, config.new_agent()))
    }

    /// The address for the log: without user, password and query.
    pub(super) fn name(&self) -> String {
        match self {
            Endpoint::File(path) => path.display().to_string(),
            Endpoint::Url(uri, agent) => {
                let authority = uri.authority().and_then(|authority| authority.as_str().rsplit('@').next());
                let proxy = agent.config().proxy();
                let proxy =
                    proxy.map(|proxy| format!(" through the proxy {}:{}", proxy.host(), proxy.port()));
                let scheme = uri.scheme_str().unwrap_or_default();
                format!(
                    "{scheme}://{}{}{}",
                    authority.unwrap_or_default(),
                    uri.path(),
                    proxy.unwrap_or_default()
                )
            }
        }
    }

    /// The text of the key set.
    ///
    /// # Errors
    /// It cannot be read.
    pub(super) fn read(&self) -> Result<Vec<u8>, String> {
        match self {
            Endpoint::File(path) => text_file::read(path).map(String::into_bytes),
            Endpoint::Url(uri, agent) => {
                let mut response = agent.get(uri).call().map_err(|error| error.to_string())?;
                if response.status().as_u16() != 200 {
                    return Err(format!(
                        "the response has status {}, and redirects are not followed",
                        response.status()
                    ));
                }
                let body = response.body_mut().with_config().limit(MOST_BYTES).read_to_vec();
                body.map_err(|error| error.to_string())
            }
        }
    }
}

/// The path of `file:/path`, `file:///path`, `file://localhost/path` or `file:relative`.
fn file_path(url: &str) -> Option<&str> {
    let (_, rest) = url.split_once(':').filter(|(scheme, _)| scheme.eq_ignore_ascii_case("file"))?;
    let on_localhost = rest.strip_prefix("//localhost").filter(|path| path.starts_with('/'));
    on_localhost.or_else(|| rest.strip_prefix("//")).or(Some(rest))
}

fn is_loopback(uri: &Uri) -> bool {
    let host = uri.host().unwrap_or_default().trim_matches(['[', ']']);
    host.eq_ignore_ascii_case("localhost") || host.parse().is_ok_and(|address: IpAddr| address.is_loopback())
}

/// The proxy for an address. The client of buckets reads the variables with the same matcher. Requests to this machine
/// never leave it.
fn proxy(uri: &Uri, variables: &Matcher) -> Result<Option<Proxy>, String> {
    let Some(found) = variables.intercept(uri).filter(|_| !is_loopback(uri)) else { return Ok(None) };
    let illegal = || {
        format!(
            "the proxy for {URL_KEY} must use http:// or https://; alternatively, add the provider to NO_PROXY"
        )
    };
    let mut builder = Proxy::builder(match found.uri().scheme_str() {
        Some("http") => ProxyProtocol::Http,
        Some("https") => ProxyProtocol::Https,
        _ => return Err(illegal()),
    });
    builder = builder.host(found.uri().host().unwrap_or_default());
    if let Some(port) = found.uri().port_u16() {
        builder = builder.port(port);
    }
    let login = found
        .basic_auth()
        .and_then(|header| STANDARD.decode(header.as_bytes().strip_prefix(b"Basic ")?).ok());
    if let Some((user, password)) = String::from_utf8_lossy(&login.unwrap_or_default()).split_once(':') {
        builder = builder.username(user).password(password);
    }
    builder.build().map(Some).map_err(|_| illegal())
}

/// The certificates of a truststore without a password.
fn certificates(path: &str) -> Result<Vec<Certificate<'static>>, String> {
    let found = Store::read(Path::new(path)).and_then(|store| store.certificates(""));
    let why = match found {
        Ok(found) if found.is_empty() => format!("{path}: no certificate found"),
        Ok(found) => return Ok(found.iter().map(|one| Certificate::from_der(one).to_owned()).collect()),
        Err(error) => error.to_string(),
    };
    Err(format!("ottla.sasl.oauthbearer.jwks.ca.location: {why}"))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_log_shows_no_credentials_of_an_address() {
        let endpoint =
            Endpoint::of("https://user:secret@localhost:8443/a@b/keys?key=secret", &|_| String::new());
        assert_eq!(endpoint.unwrap().name(), "https://localhost:8443/a@b/keys");
    }

    #[test]
    fn s_156_every_form_of_a_file_address_names_its_path() {
        for url in ["file:/a/b", "file:///a/b", "FILE:/a/b", "file://localhost/a/b"] {
            assert_eq!(file_path(url), Some("/a/b"), "{url}");
        }
        assert_eq!(["file:a/b", "file://a/b"].map(file_path), [Some("a/b"); 2]);
    }

    #[test]
    fn s_156_http_needs_loopback_or_the_setting() {
        let refusal = |url, allowed: &str| {
            Endpoint::of(url, &|key| if key == ALLOW_HTTP_KEY { allowed.to_owned() } else { String::new() })
                .err()
        };
        for url in ["http://localhost:8080/keys", "http://127.0.0.2/keys", "http://[::1]:8080/keys"] {
            assert_eq!(refusal(url, "false"), None, "{url}");
        }
        for url in
            ["http://keycloak:8080/keys", "HTTP://localhost.example/keys", "http://localhost@idp.example/"]
        {
            assert!(refusal(url, "false").unwrap().contains(ALLOW_HTTP_KEY), "{url}");
            assert_eq!(refusal(url, "true"), None, "{url}");
        }
    }

    #[test]
    fn s_156_the_proxy_depends_on_the_scheme_and_the_host() {
        let variables = Matcher::builder()
            .https("http://a:p%40ss%2Fw@proxy:3128")
            .no("other, corp.example")
            .build_lossy();
        let proxy_for = |url: &str| proxy(&url.parse().unwrap(), &variables).unwrap();
        let found = proxy_for("https://idp.example/keys").unwrap();
        assert_eq!((found.host(), found.port()), ("proxy", 3128));
        assert_eq!((found.username(), found.password()), (Some("a"), Some("p@ss/w")));
        for url in ["http://idp.example/keys", "https://idp.corp.example/keys", "https://localhost/keys"] {
            assert!(proxy_for(url).is_none(), "{url}");
        }
    }
}
