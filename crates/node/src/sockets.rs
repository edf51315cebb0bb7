//! Binds the addresses of a configuration. The sockets outlive a restart, so that the broker keeps its ports.

mod http;

pub(crate) use http::HttpSockets;

use crate::config::{BadConfig, Config};
use crate::error::StartError;
use ottla_broker::{AdvertisedAddress, ConsoleSettings, ListenerConfig, ServedListener};
use ottla_core::config::Settings;
use socket2::SockRef;
use std::io::ErrorKind;
use std::net::{IpAddr, Shutdown, SocketAddr, TcpListener, ToSocketAddrs};

#[derive(Debug, Default)]
pub(crate) struct Sockets {
    pub(crate) kafka: Vec<(TcpListener, ServedListener)>,
    pub(crate) http: HttpSockets,
    /// For the other nodes of a cluster, with the address that they connect to.
    pub(crate) internal: Option<(TcpListener, AdvertisedAddress)>,
}

impl Sockets {
    /// Binds all sockets except the HTTP ones. `previous` has the listeners of the node's previous role, and
    /// `internal` is its socket for other nodes, whose address the log may name.
    pub(crate) fn bind(
        config: &Config,
        previous: &[ServedListener],
        internal: Option<(TcpListener, AdvertisedAddress)>,
    ) -> Result<Sockets, StartError> {
        let settings = config.settings()?;
        let kafka = bind_listeners(config, &settings, previous)?;
        let listeners: Vec<_> = kafka.iter().map(|(_, served)| served.clone()).collect();
        ConsoleSettings::check(&settings, &listeners).map_err(refused)?;
        let internal = match kafka.first() {
            Some(first) if config.is_cluster() && internal.is_none() => Some(listen_internal(config, first)?),
            _ => internal,
        };
        kafka.iter().try_for_each(|(socket, _)| set_backlog(socket, &settings))?;
        internal.iter().try_for_each(|(socket, _)| set_backlog(socket, &settings))?;
        Ok(Sockets { kafka, http: HttpSockets::default(), internal })
    }

    /// The listeners without their sockets.
    pub(crate) fn listeners(&self) -> Vec<ServedListener> {
        self.kafka.iter().map(|(_, served)| served.clone()).collect()
    }
}

impl Config {
    /// Checks the addresses and the listeners as a start does, but binds no socket. It resolves host names, and reads
    /// the keys and users of the listeners.
    ///
    /// # Errors
    /// The broker would reject the configuration at startup.
    pub fn check_listeners(&self) -> Result<(), StartError> {
        let settings = self.settings()?;
        let mut listeners = Vec::new();
        for listener in configured_listeners(self, &settings)? {
            listeners.push(listener.serve(&settings, resolve(&listener.bind)?).map_err(refused)?);
        }
        self.listen_internal
            .iter()
            .try_for_each(|given| listen_address("--listen-internal", given).map(drop))?;
        self.advertise_internal
            .iter()
            .try_for_each(|given| advertise("--advertise-internal", given).map(drop))?;
        ConsoleSettings::check(&settings, &listeners).map_err(refused)?;
        self.http_addresses().try_for_each(|address| resolve(address).map(drop))
    }
}

fn resolve(address: &str) -> Result<SocketAddr, StartError> {
    let first = address.to_socket_addrs().and_then(|mut all| all.next().ok_or(ErrorKind::NotFound.into()));
    first.map_err(|source| StartError::Listen { address: address.to_owned(), source })
}

fn refused(error: impl ToString) -> BadConfig {
    BadConfig::new("broker configuration", error.to_string())
}

/// Defaults to the address of the first client listener, with a free port.
fn listen_internal(
    config: &Config,
    (first, served): &(TcpListener, ServedListener),
) -> Result<(TcpListener, AdvertisedAddress), StartError> {
    let local = |socket: &TcpListener| {
        socket.local_addr().map_err(|source| StartError::System { what: "the local address", source })
    };
    let socket = listen(&match &config.listen_internal {
        Some(given) => listen_address("--listen-internal", given)?,
        None => SocketAddr::new(local(first)?.ip(), 0).to_string(),
    })?;
    let bound = local(&socket)?;
    let advertised = match &config.advertise_internal {
        Some(given) => advertise("--advertise-internal", given)?,
        None if config.listen_internal.is_some() && !bound.ip().is_unspecified() => {
            AdvertisedAddress { host: bound.ip().to_string(), port: 0 }
        }
        None => AdvertisedAddress { port: 0, ..served.advertised().clone() },
    };
    Ok((socket, advertised.bound_to(bound)))
}

fn listen(address: &str) -> Result<TcpListener, StartError> {
    let refused = |source| StartError::Listen { address: address.to_owned(), source };
    let listener = TcpListener::bind(address).map_err(refused)?;
    listener.set_nonblocking(true).map_err(refused)?;
    Ok(listener)
}

/// Sockets that refuse connections until this is dropped. They keep their addresses.
pub(crate) struct ClosedPorts<'a> {
    sockets: Vec<&'a TcpListener>,
    settings: &'a Settings,
}

impl<'a> ClosedPorts<'a> {
    /// Only Linux lets a socket stop listening, so elsewhere the ports stay open.
    pub(crate) fn close(sockets: &'a Sockets, settings: &'a Settings) -> ClosedPorts<'a> {
        let all = sockets.kafka.iter().map(|(socket, _)| socket);
        let closed = all.filter(|socket| SockRef::from(*socket).shutdown(Shutdown::Read).is_ok());
        ClosedPorts { sockets: closed.collect(), settings }
    }
}

impl Drop for ClosedPorts<'_> {
    fn drop(&mut self) {
        for socket in &self.sockets {
            if let Err(error) = set_backlog(socket, self.settings) {
                tracing::error!(%error, "cannot accept clients again; restart this node");
            }
        }
    }
}

/// The standard library uses a listen backlog of 128, which a burst of connections overflows.
fn set_backlog(socket: &TcpListener, settings: &Settings) -> Result<(), StartError> {
    let backlog = i32::try_from(settings.count("socket.listen.backlog.size")).unwrap_or(i32::MAX);
    SockRef::from(socket)
        .listen(backlog)
        .map_err(|source| StartError::System { what: "the listen queue", source })
}

fn configured_listeners(config: &Config, settings: &Settings) -> Result<Vec<ListenerConfig>, StartError> {
    let mut configured =
        ListenerConfig::all(settings, &listen_address("--listen", &config.listen)?).map_err(refused)?;
    if let Some(given) = &config.advertise {
        let [only] = &mut configured[..] else {
            return Err(BadConfig::new(
                "--advertise",
                "with multiple listeners, set advertised.listeners instead",
            )
            .into());
        };
        only.advertised = Some(advertise("--advertise", given)?);
    }
    Ok(configured)
}

/// Binds the listeners of a configuration, and reads their keys and users.
fn bind_listeners(
    config: &Config,
    settings: &Settings,
    previous: &[ServedListener],
) -> Result<Vec<(TcpListener, ServedListener)>, StartError> {
    let configured = configured_listeners(config, settings)?;
    let mut listeners = Vec::with_capacity(configured.len());
    for listener in configured {
        let socket = listen(&listener.bind)?;
        let bound = socket.local_addr();
        let bound = bound.map_err(|source| StartError::System { what: "the local address", source })?;
        let served = listener.serve_after(settings, bound, previous).map_err(refused)?;
        listeners.push((socket, served));
    }
    Ok(listeners)
}

/// Completes the short forms of `--listen`: a port on loopback, `:port` on all addresses, a host with port 9092.
fn listen_address(flag: &str, given: &str) -> Result<String, BadConfig> {
    let address = match given.rsplit_once(':') {
        None if given.bytes().all(|byte| byte.is_ascii_digit()) => format!("127.0.0.1:{given}"),
        None => format!("{given}:9092"),
        Some(("", port)) => format!("0.0.0.0:{port}"),
        Some(_) => given.to_owned(),
    };
    let why = format!("'{given}' is not HOST:PORT, PORT or :PORT; for multiple listeners, set listeners");
    host_and_port(&address).is_some().then_some(address).ok_or_else(|| BadConfig::new(flag, why))
}

fn advertise(flag: &str, given: &str) -> Result<AdvertisedAddress, BadConfig> {
    let why = match host_and_port(given) {
        None => "is not HOST:PORT, such as ottla:9092; for multiple addresses, set advertised.listeners",
        Some((host, _)) if host.parse().is_ok_and(|ip: IpAddr| ip.is_unspecified()) => {
            "is not an address that clients can connect to; specify the HOST:PORT that they use"
        }
        Some((host, port)) => return Ok(AdvertisedAddress { host: host.to_owned(), port }),
    };
    Err(BadConfig::new(flag, format!("'{given}' {why}")))
}

fn host_and_port(address: &str) -> Option<(&str, u16)> {
    let (host, port) = address.rsplit_once(':')?;
    let is_name = !host.is_empty() && host.chars().all(|c| c.is_alphanumeric() || "-._".contains(c));
    let host = if is_name { host } else { host.strip_prefix('[')?.strip_suffix(']')? };
    Some((host, port.parse().ok()?))
}

#[cfg(test)]
mod tests {
    use super::*;

    fn advertised_for(listen: &str, advertise: Option<&str>) -> (String, u16) {
        let listen = listen.to_owned();
        let advertise = advertise.map(str::to_owned);
        let config = Config { listen, advertise, ..Config::default() };
        let listeners = bind_listeners(&config, &config.settings().unwrap(), &[]).unwrap();
        let (socket, served) = &listeners[0];
        let port = socket.local_addr().unwrap().port();
        let AdvertisedAddress { host, port: told } = served.advertised().clone();
        (host, if told == port { 0 } else { told })
    }

    #[test]
    fn addresses_are_completed_or_refused_with_the_right_form() {
        let completed =
            ["9093", ":9093", "localhost", "[::1]:1"].map(|given| listen_address("--listen", given).unwrap());
        assert_eq!(completed, ["127.0.0.1:9093", "0.0.0.0:9093", "localhost:9092", "[::1]:1"]);
        assert!(
            ["", "99999", "PLAINTEXT://h:1"]
                .into_iter()
                .all(|given| listen_address("--listen", given).is_err())
        );
        for given in ["PLAINTEXT://h:9092", ":9092", "0.0.0.0:9092", "[::]:1", "a:1,b:2", "h", "h:99999"] {
            assert!(
                advertise("--advertise", given).unwrap_err().to_string().contains("HOST:PORT"),
                "{given}"
            );
        }
    }

    #[test]
    fn clients_are_told_the_address_listened_on_unless_another_is_configured() {
        assert_eq!(advertised_for("127.0.0.1:0", None), ("127.0.0.1".to_owned(), 0));
        assert_eq!(advertised_for("0.0.0.0:0", None), ("localhost".to_owned(), 0));
        assert_eq!(
            advertised_for("127.0.0.1:0", Some("kafka.example:9094")),
            ("kafka.example".to_owned(), 9094)
        );
        assert_eq!(advertised_for("127.0.0.1:0", Some("[::1]:9094")), ("::1".to_owned(), 9094));
    }
}
