//! The sockets of HTTP. They outlive every role of a node, so that metrics and health are always served.

use super::{Sockets, listen};
use crate::config::{BadConfig, Config, Http, RegistryAddress};
use crate::error::StartError;
use std::net::{IpAddr, Ipv4Addr, Ipv6Addr, SocketAddr, TcpListener};

const HAS_REGISTRY: bool = cfg!(feature = "http") && ottla_registry_formats::HAS_PARSERS;

#[derive(Debug, Default)]
pub(crate) struct HttpSockets {
    /// For the pages, metrics and health.
    pub(crate) console: Option<TcpListener>,
    /// For metrics and health only.
    pub(crate) metrics: Option<TcpListener>,
    /// For the schema registry only.
    pub(crate) registry: Option<TcpListener>,
}

impl HttpSockets {
    pub(crate) fn bind(config: &Config, sockets: &Sockets) -> Result<HttpSockets, StartError> {
        if config.registry != RegistryAddress::Off && !HAS_REGISTRY {
            return Err(BadConfig::new(
                "registry",
                "the schema registry requires the cargo feature `registry`",
            )
            .into());
        }
        if !cfg!(feature = "http") {
            return match config.http_addresses().next() {
                Some(_) => {
                    Err(BadConfig::new("http", "the web console requires the cargo feature `http`").into())
                }
                None => Ok(HttpSockets::default()),
            };
        }
        let metrics = config.metrics.as_deref().map(listen).transpose()?;
        let registry = match &config.registry {
            RegistryAddress::At(address) => Some(listen(address)?),
            RegistryAddress::Off | RegistryAddress::IfFree(_) => None,
        };
        let console = match &config.http {
            Http::Off => None,
            Http::At(address) => Some(listen(address)?),
            Http::IfFree => listen(Http::DEFAULT)
                .inspect_err(|error| {
                    let missing = if metrics.is_some() { "pages" } else { "pages, metrics or health" };
                    tracing::warn!(
                        "{error}; not serving {missing} over HTTP; choose another address with --http"
                    );
                })
                .ok(),
        };
        // An optional address is bound last, so that it yields to every other address of this broker.
        let registry = registry.or_else(|| {
            let bound = sockets.kafka.iter().filter_map(|(socket, _)| socket.local_addr().ok());
            let kafka: Vec<_> = bound.map(|address| address.ip()).collect();
            listen_if_free_for_registry(&within_reach_of(&kafka, config.registry.as_str()?))
        });
        Ok(HttpSockets { console, metrics, registry })
    }

    /// The URL of the schema registry for clients on this machine.
    pub(crate) fn registry_url(&self) -> Option<String> {
        let socket = self.registry.as_ref().or(self.console.as_ref()).filter(|_| HAS_REGISTRY)?;
        let mut address = socket.local_addr().ok()?;
        match address.ip() {
            IpAddr::V4(Ipv4Addr::UNSPECIFIED) => address.set_ip(Ipv4Addr::LOCALHOST.into()),
            IpAddr::V6(Ipv6Addr::UNSPECIFIED) => address.set_ip(Ipv6Addr::LOCALHOST.into()),
            _ => {}
        }
        let path = if self.registry.is_some() { "" } else { "/registry" };
        Some(format!("http://{address}{path}"))
    }

    #[cfg(feature = "http")]
    pub(crate) fn try_clone(&self) -> std::io::Result<HttpSockets> {
        let clone = |socket: &Option<TcpListener>| socket.as_ref().map(TcpListener::try_clone).transpose();
        Ok(HttpSockets {
            console: clone(&self.console)?,
            metrics: clone(&self.metrics)?,
            registry: clone(&self.registry)?,
        })
    }
}

/// Narrows a wildcard address that the user has not chosen to the most exposed address of the Kafka listeners.
fn within_reach_of(kafka: &[IpAddr], address: &str) -> String {
    let wildcard = address.parse::<SocketAddr>().ok().filter(|address| address.ip().is_unspecified());
    let widest = kafka.iter().min_by_key(|ip| (!ip.is_unspecified(), ip.to_canonical().is_loopback()));
    match wildcard.zip(widest.filter(|ip| !ip.is_unspecified())) {
        Some((wildcard, ip)) => SocketAddr::new(*ip, wildcard.port()).to_string(),
        None => address.to_owned(),
    }
}

fn listen_if_free_for_registry(address: &str) -> Option<TcpListener> {
    let warn = |error: &StartError| {
        // The advice of the whole error is for an address that the user has chosen.
        let cause = std::error::Error::source(error).map_or_else(|| error.to_string(), ToString::to_string);
        tracing::warn!(
            "cannot listen on {address}: {cause}; starting without a separate port for the schema registry. Set \
             OTTLA_REGISTRY to another address, or to off"
        );
    };
    listen(address).inspect_err(warn).ok()
}

impl Config {
    /// The addresses of HTTP that were given, as `host:port`.
    pub(crate) fn http_addresses(&self) -> impl Iterator<Item = &str> {
        let console = if let Http::At(address) = &self.http { Some(address.as_str()) } else { None };
        console.into_iter().chain(self.metrics.as_deref()).chain(self.registry.as_str())
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_implied_registry_is_as_exposed_as_the_most_exposed_listener() {
        for (kafka, expected) in [
            (&["127.0.0.1"][..], "127.0.0.1:8081"),
            (&["::1"], "[::1]:8081"),
            (&["127.0.0.1", "192.0.2.1"], "192.0.2.1:8081"),
            (&["192.0.2.1", "::"], "0.0.0.0:8081"),
        ] {
            let kafka: Vec<IpAddr> = kafka.iter().map(|ip| ip.parse().unwrap()).collect();
            assert_eq!(within_reach_of(&kafka, "0.0.0.0:8081"), expected);
        }
    }
}
