//! What the settings of all stores have in common: the URL, the endpoint, and the variables of the environment.

use crate::service::Service;
use object_store::RetryConfig;
use object_store::client::{HttpClient, HttpConnector};
use object_store::path::Path;
use reqwest::Url;
use std::collections::BTreeMap;
use std::io::{self, ErrorKind};
use std::sync::Arc;

/// The limit of object_store for a request. Ottla's own, shorter limits depend on the size.
pub(super) const LIBRARY_TIMEOUT: &str = "1h";
const URL_FORMS: &str = "s3://BUCKET/PREFIX, gs://BUCKET/PREFIX or az://CONTAINER/PREFIX";

/// The variables of the environment by name.
pub(super) type Variables = BTreeMap<String, String>;

/// An empty variable counts as not set: compose files and charts pass such.
pub(super) fn variables() -> Variables {
    let text =
        std::env::vars_os().filter_map(|(name, value)| name.into_string().ok().zip(value.into_string().ok()));
    text.filter(|(_, value)| !value.is_empty()).collect()
}

/// The parts of a bucket's URL.
pub(super) struct Location<'a> {
    pub(super) service: Service,
    pub(super) bucket: &'a str,
    pub(super) prefix: Path,
}

impl Location<'_> {
    pub(super) fn parse(url: &str) -> io::Result<Location<'_>> {
        let wrong = || invalid(url, URL_FORMS);
        let (service, rest) = match url.split_once("://") {
            Some(("s3", rest)) => (Service::S3, rest),
            // A signature in the query would become a part of every key, and of the log.
            _ if url.contains('?') => return Err(wrong()),
            Some(("gs", rest)) => (Service::Google, rest),
            Some(("az", rest)) => (Service::Azure, rest),
            _ => return Err(wrong()),
        };
        let (bucket, prefix) = rest.split_once('/').unwrap_or((rest, ""));
        if bucket.len() < 3 || !bucket.chars().all(|c| c.is_ascii_alphanumeric() || "-._".contains(c)) {
            return Err(wrong());
        }
        Ok(Location { service, bucket, prefix: Path::parse(prefix).map_err(|_| wrong())? })
    }
}

/// Everything from which the client of a store is made.
pub(super) struct Settings<'a> {
    pub(super) endpoint: Option<&'a str>,
    pub(super) variables: Variables,
    pub(super) network: Network,
    pub(super) threads: usize,
    pub(super) max_connections: usize,
}

impl Settings<'_> {
    pub(super) fn variable(&self, name: &str) -> Option<&str> {
        self.variables.get(name).map(String::as_str)
    }

    /// The variables with this prefix that object_store knows, as its keys.
    pub(super) fn keys<K: std::str::FromStr>(&self, prefix: &str) -> impl Iterator<Item = (K, &String)> {
        let own = self.variables.iter().filter(move |(name, _)| name.starts_with(prefix));
        own.filter_map(|(name, value)| Some((name.to_ascii_lowercase().parse().ok()?, value)))
    }

    /// The endpoint that the caller has given, or else the one of the environment.
    pub(super) fn endpoint_or(&self, configured: Option<&str>) -> io::Result<Option<Url>> {
        let Some(text) = self.endpoint.or(configured) else { return Ok(None) };
        let url = Url::parse(text).ok().filter(|url| ["http", "https"].contains(&url.scheme()));
        let url = url.filter(|url| url.query().is_none() && url.password().is_none());
        url.map(Some).ok_or_else(|| invalid(text, "an endpoint such as https://HOST or http://HOST:PORT"))
    }

    /// object_store puts these variables into headers, and panics at a line end.
    pub(super) fn check_headers(&self, names: &[&str]) -> io::Result<()> {
        let is_broken = |name| self.variable(name).is_some_and(|value| value.contains(char::is_control));
        match names.iter().find(|name| is_broken(name)) {
            Some(name) => {
                Err(refusal(format!("{name} contains a newline or a control character: remove it")))
            }
            None => Ok(()),
        }
    }
}

/// Makes the HTTP clients for a store and for its token service. Tests replace it.
#[derive(Clone, Debug)]
pub(super) struct Network(pub(super) Arc<dyn HttpConnector>);

impl HttpConnector for Network {
    fn connect(&self, options: &object_store::ClientOptions) -> object_store::Result<HttpClient> {
        self.0.connect(options)
    }
}

pub(super) fn no_retries() -> RetryConfig {
    RetryConfig { max_retries: 0, ..RetryConfig::default() }
}

/// The spellings that object_store takes.
pub(super) fn is_true(value: &str) -> bool {
    ["1", "true", "on", "yes", "y"].iter().any(|word| value.eq_ignore_ascii_case(word))
}

/// Does not repeat a text that may have a password, a signature or a connection string.
pub(super) fn invalid(given: &str, form: &str) -> io::Error {
    refusal(match given.contains(['@', '?', '=']) {
        true => format!("the value is not {form}; set accounts and credentials in environment variables"),
        false => format!("'{}' is not {form}", given.escape_debug()),
    })
}

pub(super) fn refusal(why: impl Into<String>) -> io::Error {
    io::Error::new(ErrorKind::InvalidInput, why.into())
}
