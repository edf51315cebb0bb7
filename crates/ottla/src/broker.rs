//! A broker in this process: it is started from a configuration and stops when it is dropped.

mod testing;

use crate::config::{Config, Durability, Http, Storage};
use crate::error::{BrokerFailure, StartError};
use crate::node::Node;
use crate::sockets::Sockets;
use crate::storage::{Environment, start_host};
use ottla_broker::{Faults, Loggers, Server};
use std::net::SocketAddr;
use std::path::PathBuf;

/// A running broker. Dropping it stops it: connections are closed, and everything acknowledged is durable.
#[derive(Debug)]
pub struct Broker {
    config: Config,
    /// Never empty.
    addresses: Vec<(String, SocketAddr)>,
    /// Dropped before the node, so that a broker that stops refuses connections.
    sockets: Sockets,
    environment: Environment,
    faults: Faults,
    node: Node,
}

/// Configures and starts a broker.
#[derive(Clone, Debug)]
pub struct Builder {
    config: Config,
    settings: Vec<(String, String)>,
}

impl Broker {
    /// A broker that keeps its data in memory, on a free port of 127.0.0.1. The data is lost when it stops.
    pub fn in_memory() -> Builder {
        Builder::from_storage(Storage::Memory)
    }

    /// A broker that keeps its data in a folder, on a free port of 127.0.0.1.
    pub fn on_folder(folder: impl Into<PathBuf>) -> Builder {
        Builder::from_storage(Storage::Folder(folder.into()))
    }

    /// Starts a broker from a whole configuration. On a bucket, it returns only when no other node leads.
    ///
    /// # Errors
    /// The configuration is not legal, the address is taken, or the data cannot be opened.
    pub fn start(config: &Config) -> Result<Broker, StartError> {
        let (environment, faults) = (Environment::default(), Faults::default());
        // A standby only checks its addresses. It refuses connections, so that clients try the next node at once.
        let sockets = Some(Sockets::bind(config)?).filter(|_| !config.can_stand_by());
        let running = start_host(config, &environment)?;
        let sockets =
            sockets.map_or_else(|| Sockets::bind(config), Ok).inspect_err(|_| running.host.stop())?;
        let node = Node::start(config, &sockets, running, &faults)?;
        let names = sockets.kafka.iter().map(|(_, served)| served.name().to_owned());
        let addresses = names.zip(node.server.iter().flat_map(Server::local_addrs)).collect();
        Ok(Broker { config: config.clone(), addresses, sockets, environment, faults, node })
    }

    /// The address of the first listener.
    pub fn address(&self) -> SocketAddr {
        self.addresses[0].1
    }

    /// The value of `bootstrap.servers` for clients.
    pub fn bootstrap(&self) -> String {
        self.address().to_string()
    }

    /// The addresses of all listeners with their names, in the order of `listeners`.
    pub fn addresses(&self) -> &[(String, SocketAddr)] {
        &self.addresses
    }

    /// Reads the keys and certificates of all listeners again. A set that cannot be used is logged, and the one before
    /// stays in force.
    pub fn reload_certificates(&self) {
        if let Some(server) = &self.node.server {
            server.reload_certificates();
        }
    }

    /// The log levels that clients see. They can change them once the program has called [`Loggers::attach`].
    pub fn loggers(&self) -> Option<&Loggers> {
        self.node.server.as_ref().map(|server| server.context().loggers())
    }

    /// The address of the pages, metrics and health; none if HTTP is off or its default port was in use.
    pub fn http_address(&self) -> Option<SocketAddr> {
        self.sockets.http.as_ref()?.0.local_addr().ok()
    }

    /// A short description of the log and its medium.
    pub fn describe(&self) -> &str {
        &self.node.description
    }

    /// Waits until the log of the broker fails, after which the process should end. Pending until then.
    pub async fn failed(&self) -> BrokerFailure {
        let mut failure = self.node.failure.clone();
        let failed = failure.wait_for(Option::is_some).await;
        match failed.as_deref() {
            Ok(Some(why)) => BrokerFailure(why.clone()),
            Ok(None) | Err(_) => std::future::pending().await,
        }
    }

    /// Whether the log has failed because another node took over the bucket. A new start then stands by.
    pub fn is_deposed(&self) -> bool {
        self.node.server.as_ref().is_some_and(|server| server.context().reader().is_deposed())
    }

    /// Stops the broker: it reads no more requests, sends the responses in progress, and closes the log.
    ///
    /// # Errors
    /// The log had failed.
    pub fn stop(mut self) -> Result<(), BrokerFailure> {
        drop(self.sockets);
        self.node.stop();
        let failure = self.node.failure.borrow().clone();
        failure.map_or(Ok(()), |why| Err(BrokerFailure(why)))
    }
}

impl Builder {
    fn from_storage(storage: Storage) -> Builder {
        let listen = "127.0.0.1:0".to_owned();
        let config = Config { listen, http: Http::Off, storage, ..Config::default() };
        Builder { config, settings: Vec::new() }
    }

    /// Listens on this address, `host:port`.
    #[must_use]
    pub fn listen(mut self, address: impl Into<String>) -> Builder {
        self.config.listen = address.into();
        self
    }

    /// Tells clients to connect to this address, `host:port`.
    #[must_use]
    pub fn advertise(mut self, address: impl Into<String>) -> Builder {
        self.config.advertise = Some(address.into());
        self
    }

    /// Serves pages, metrics and health over HTTP at this address, `host:port`; port 0 takes a free port. Off by
    /// default. It needs the feature `http`.
    #[must_use]
    pub fn http(mut self, address: impl Into<String>) -> Builder {
        self.config.http = Http::At(address.into());
        self
    }

    /// When a write is acknowledged.
    #[must_use]
    pub fn durability(mut self, durability: Durability) -> Builder {
        self.config.durability = durability;
        self
    }

    /// Sets a broker configuration key under Kafka's name.
    #[must_use]
    pub fn set(mut self, name: impl Into<String>, value: impl Into<String>) -> Builder {
        self.settings.push((name.into(), value.into()));
        self
    }

    /// Starts the broker; it is ready when this returns.
    ///
    /// # Errors
    /// The configuration is not legal, the address is taken, or the data cannot be opened.
    pub fn start(mut self) -> Result<Broker, StartError> {
        for (name, value) in &self.settings {
            self.config.set("Builder::set", name, value)?;
        }
        Broker::start(&self.config)
    }
}
