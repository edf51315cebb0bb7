//! The sockets of HTTP. They outlive every role of a node, so that metrics and health are always served.

use super::listen;
use crate::config::{BadConfig, Config, Http};
use crate::error::StartError;
use std::io;
use std::net::TcpListener;

const LOG_TARGET: &str = "ottla::sockets::http";

#[derive(Debug, Default)]
pub(crate) struct HttpSockets {
    /// For the pages, metrics and health.
    pub(crate) console: Option<TcpListener>,
    /// For metrics and health only.
    pub(crate) metrics: Option<TcpListener>,
}

impl HttpSockets {
    pub(crate) fn bind(config: &Config) -> Result<HttpSockets, StartError> {
        if !cfg!(feature = "http") {
            return match config.http_addresses().next() {
                Some(_) => Err(BadConfig::new("http", "the pages need the cargo feature `http`").into()),
                None => Ok(HttpSockets::default()),
            };
        }
        let metrics = config.metrics.as_deref().map(listen).transpose()?;
        let console = match &config.http {
            Http::Off => None,
            Http::At(address) => Some(listen(address)?),
            Http::IfFree => listen(Http::DEFAULT)
                .inspect_err(|error| {
                    let missing = if metrics.is_some() { "pages" } else { "pages, metrics or health" };
                    tracing::warn!(
                        target: LOG_TARGET,
                        "{error}; no {missing} over HTTP; --http chooses an address"
                    );
                })
                .ok(),
        };
        Ok(HttpSockets { console, metrics })
    }

    pub(crate) fn try_clone(&self) -> io::Result<HttpSockets> {
        let clone = |socket: &Option<TcpListener>| socket.as_ref().map(TcpListener::try_clone).transpose();
        Ok(HttpSockets { console: clone(&self.console)?, metrics: clone(&self.metrics)? })
    }
}

impl Config {
    /// The addresses of HTTP that were given, as `host:port`.
    pub(crate) fn http_addresses(&self) -> impl Iterator<Item = &str> {
        let console = if let Http::At(address) = &self.http { Some(address.as_str()) } else { None };
        console.into_iter().chain(self.metrics.as_deref())
    }
}
