//! A broker in this process: it is started from a configuration and stops when it is dropped.

mod expiring;
mod recalls;
mod roles;
mod testing;

use crate::config::{BadConfig, Config, Durability, Http, Storage};
use crate::error::{BrokerFailure, StartError};
use crate::node::{Node, Preparation, stand_by};
use crate::sockets::{HttpSockets, Sockets};
use crate::storage::{Environment, start_host};
use expiring::Expiring;
use ottla_broker::{Faults, Loggers, NodeHealth, Server};
use roles::{RoleStart, next_role};
use std::net::SocketAddr;
use std::path::PathBuf;
use std::sync::atomic::Ordering::Relaxed;

/// A test suite runs many brokers at once, so their thread counts do not scale with the machine's cores.
const EMBEDDED_CORES: usize = 2;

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
    lapsed_findings: testing::LapsedFindings,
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

    /// A broker that keeps its data in a directory, on a free port of 127.0.0.1.
    pub fn on_folder(folder: impl Into<PathBuf>) -> Builder {
        Builder::from_storage(Storage::Folder(folder.into()))
    }

    /// Starts a broker from a whole configuration. On a bucket, it returns when the node leads, or has joined
    /// the leader as a replica.
    ///
    /// # Errors
    /// The configuration is invalid, the address is in use, or the data cannot be opened.
    pub fn start(config: &Config) -> Result<Broker, StartError> {
        Broker::start_prepared(config, None, NodeHealth::default())
    }

    /// As [`Broker::start`], with work that precedes the first client. `health` shows the node's state meanwhile.
    #[doc(hidden)]
    pub fn start_prepared(
        config: &Config,
        preparation: Option<&Preparation>,
        health: NodeHealth,
    ) -> Result<Broker, StartError> {
        if config.apply.is_some() && preparation.is_none() {
            return Err(BadConfig::new("ottla.apply", "only `ottla serve` applies files").into());
        }
        let sockets = Sockets::bind(config, &[], None)?;
        let http = HttpSockets::bind(config, &sockets)?;
        let listeners = sockets.listeners();
        // While a node replays the log of a cluster, it refuses Kafka clients, so that they try the next node at once.
        let sockets = if config.is_cluster() {
            drop(sockets);
            Sockets::default()
        } else {
            sockets
        };
        let environment = Environment::new(health);
        let _standby = stand_by(config, &http, &environment.health)?;
        let start = RoleStart::new(
            config,
            start_host(config, &environment)?,
            Sockets { http, ..sockets },
            &listeners,
        )?;
        Broker::serve(config.clone(), environment, Faults::default(), start, preparation)
    }

    /// Starts serving an open log. If a replica's role ends before it has joined the cluster, it moves on to the next.
    fn serve(
        config: Config,
        environment: Environment,
        faults: Faults,
        mut start: RoleStart,
        mut preparation: Option<&Preparation>,
    ) -> Result<Broker, StartError> {
        loop {
            let RoleStart { host, sockets, connections } = start;
            let node = Node::start(&config, &sockets, host, &faults, &environment, preparation)?;
            if let Some(server) = &node.server {
                server.adopt(connections.and_then(Expiring::take).unwrap_or_default());
                let names = sockets.kafka.iter().map(|(_, served)| served.name().to_owned());
                let addresses = names.zip(Server::local_addrs(server)).collect();
                let lapsed_findings = testing::LapsedFindings::default();
                return Ok(Broker { config, addresses, sockets, environment, faults, lapsed_findings, node });
            }
            // A spare may wait for months, and its takeover must neither apply an old file nor fail on one.
            preparation = preparation.filter(|_| !environment.has_been_spare.load(Relaxed));
            start = next_role(&config, &environment, node, sockets, connections)?;
        }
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

    /// Reloads the keys and certificates of all listeners. If a set is unusable, the error is logged and the previous
    /// set stays in effect.
    pub fn reload_certificates(&self) {
        if let Some(server) = &self.node.server {
            server.reload_certificates();
        }
    }

    /// The log levels that clients see. They can change them once the program has called [`Loggers::attach`].
    pub fn loggers(&self) -> Option<&Loggers> {
        self.node.server.as_ref().map(|server| server.context().loggers())
    }

    /// The address of the console, metrics and health endpoints. `None` if HTTP is off or its default port was in use.
    pub fn http_address(&self) -> Option<SocketAddr> {
        self.sockets.http.console.as_ref()?.local_addr().ok()
    }

    /// The address that serves only metrics and health, if one was given.
    pub fn metrics_address(&self) -> Option<SocketAddr> {
        self.sockets.http.metrics.as_ref()?.local_addr().ok()
    }

    /// The `schema.registry.url` for clients on this machine: the registry's own address, or else `/registry` at the
    /// console's address. `None` if there is neither, or without the `registry` feature.
    pub fn registry_url(&self) -> Option<String> {
        self.sockets.http.registry_url()
    }

    /// A short description of the log and its medium.
    pub fn describe(&self) -> &str {
        &self.node.description
    }

    /// Waits until the log of the broker fails, after which the process should end, or until a node of a cluster
    /// [has a next role](Broker::has_next_role).
    pub async fn failed(&self) -> BrokerFailure {
        BrokerFailure(self.node.until_role_ends().await)
    }

    /// After [`Broker::failed`], tells whether the node can continue in another role. A replica's role ends when it
    /// takes over, and a leader's when another node takes over. Both also end when a fault keeps the node from serving.
    pub fn has_next_role(&self) -> bool {
        self.node.has_next_role()
    }

    /// Whether another node of the cluster writes the log.
    pub fn is_replica(&self) -> bool {
        self.node.server.as_ref().is_some_and(|server| server.context().is_replica())
    }

    /// Starts the node in its next role. A healthy replica keeps its Kafka connections. A leader cuts them, and
    /// discards its state (C-15). While the bucket is unavailable, this waits, and HTTP reports that the node is not
    /// ready.
    ///
    /// # Errors
    /// As for [`Broker::start`].
    pub fn into_next_role(self) -> Result<Broker, StartError> {
        let Broker { config, sockets, environment, faults, node, .. } = self;
        let _standby = stand_by(&config, &sockets.http, &environment.health)?;
        let start = next_role(&config, &environment, node, sockets, None)?;
        Broker::serve(config, environment, faults, start, None)
    }

    /// Stops the broker: it reads no more requests, sends the responses in progress, and closes the log.
    ///
    /// If its cluster has other live nodes, it first gives its clients 5.5 s to move to them. The leader also
    /// redirects its clients for two seconds at the end.
    ///
    /// # Errors
    /// The log had failed.
    pub fn stop(mut self) -> Result<(), BrokerFailure> {
        self.node.drain();
        let has_next_role = self.node.has_next_role();
        let Sockets { kafka, http, internal } = self.sockets;
        drop((http, internal));
        if self.node.has_replicas() {
            self.node.stop_and_redirect(&kafka);
        } else {
            drop(kafka);
            self.node.stop();
        }
        match self.node.ended.borrow().clone() {
            Some(end) if !has_next_role => Err(BrokerFailure(end)),
            Some(_) | None => Ok(()),
        }
    }
}

impl Builder {
    fn from_storage(storage: Storage) -> Builder {
        let listen = "127.0.0.1:0".to_owned();
        let config =
            Config { listen, http: Http::Off, storage, cores: Some(EMBEDDED_CORES), ..Config::default() };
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

    /// Serves the console, metrics and health over HTTP at this `host:port`. Port 0 picks a free port. Off by default,
    /// and requires the `http` feature.
    #[must_use]
    pub fn http(mut self, address: impl Into<String>) -> Builder {
        self.config.http = Http::At(address.into());
        self
    }

    /// Serves only metrics and health at this address, `host:port`. It needs the feature `http`.
    #[must_use]
    pub fn metrics(mut self, address: impl Into<String>) -> Builder {
        self.config.metrics = Some(address.into());
        self
    }

    /// Serves the schema registry at this `host:port`. Port 0 picks a free port, which you can get from
    /// [`Broker::registry_url`]. Requires the `registry` feature.
    #[must_use]
    pub fn registry(mut self, address: impl Into<String>) -> Builder {
        self.config.registry = crate::RegistryAddress::At(address.into());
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
    /// The configuration is invalid, the address is in use, or the data cannot be opened.
    pub fn start(mut self) -> Result<Broker, StartError> {
        for (name, value) in &self.settings {
            self.config.set("Builder::set", name, value)?;
        }
        Broker::start(&self.config)
    }
}
