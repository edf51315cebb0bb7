//! The network between the nodes of a cluster: TCP with TLS, or streams in memory that a simulation provides.

use super::keyring::Keyring;
use super::revocable::Revocable;
use super::zone_traffic::ZoneMeter;
use crate::host::Host;
use crate::security;
use crate::security::crypto::{DuplexStream, KeyId, NodeConnection, PeerKey};
use ottla_core::nodes::NODE_KEYS_LEVEL;
use ottla_types::record::NodeAddress;
use std::io;
use std::net::SocketAddr;
use std::sync::Arc;
use tokio::net::{TcpListener, TcpStream};
use tokio::sync::mpsc::UnboundedReceiver;

/// An authenticated connection to another node.
pub type PeerStream = Box<dyn DuplexStream>;

/// Opens the connections of one simulated node.
pub trait PeerDialer: std::fmt::Debug + Send + Sync {
    /// Connects to the internal address of a node.
    ///
    /// # Errors
    /// No node listens there.
    fn dial(&self, address: &NodeAddress) -> io::Result<PeerStream>;
}

/// What gives a node access to the other nodes of its cluster.
#[derive(Clone, Debug)]
pub struct ClusterKey {
    transport: Transport,
    /// Knows the cluster's level. None until the node joins.
    host: Option<Host>,
    meter: Option<Arc<ZoneMeter>>,
}

#[derive(Clone, Debug)]
enum Transport {
    Tls(Arc<Keyring>),
    InMemory(Arc<dyn PeerDialer>),
}

impl ClusterKey {
    /// Generates the key of a node, for the cluster that has this secret.
    ///
    /// # Errors
    /// The build lacks the feature `tls`.
    pub fn new(secret: &[u8; 32]) -> io::Result<ClusterKey> {
        let crypto =
            security::crypto().map_err(|_| io::Error::other("a cluster requires the cargo feature `tls`"))?;
        let keyring = Keyring::new(crypto.node_key(secret)?);
        Ok(ClusterKey { transport: Transport::Tls(Arc::new(keyring)), host: None, meter: None })
    }

    /// For a simulation. Such a node opens no socket and accepts none, and trusts every other node.
    pub fn in_memory(dialer: Arc<dyn PeerDialer>) -> ClusterKey {
        ClusterKey { transport: Transport::InMemory(dialer), host: None, meter: None }
    }

    /// None in a simulation.
    pub(crate) fn keyring(&self) -> Option<&Keyring> {
        match &self.transport {
            Transport::Tls(keyring) => Some(keyring),
            Transport::InMemory(_) => None,
        }
    }

    /// What the log holds in place of a secret setting. A simulation has no secret to keep.
    pub(crate) fn digest(&self, text: &str) -> String {
        self.keyring().map_or_else(|| format!(":{text}"), |keyring| keyring.digest(text))
    }

    /// The key for the role that a host plays. With a zone, it counts the traffic of the connections that it opens.
    pub(crate) fn for_host(self, host: &Host, zone: Option<String>) -> ClusterKey {
        let meter = zone.map(|zone| Arc::new(ZoneMeter { host: host.clone(), zone }));
        ClusterKey { host: Some(host.clone()), meter, ..self }
    }

    pub(crate) async fn connect(&self, address: &NodeAddress) -> io::Result<PeerStream> {
        let stream = self.dial(address).await?;
        Ok(match self.meter.as_ref().filter(|meter| meter.crosses_zones(address)) {
            Some(meter) => Box::new(meter.count(stream)),
            None => stream,
        })
    }

    async fn dial(&self, address: &NodeAddress) -> io::Result<PeerStream> {
        match &self.transport {
            Transport::Tls(keyring) => {
                let key = keyring.published_key().await?;
                let socket = TcpStream::connect((address.host.as_str(), address.port)).await?;
                socket.set_nodelay(true)?;
                self.admit(keyring, key.id(), key.connect(socket).await?).await
            }
            Transport::InMemory(dialer) => dialer.dial(address),
        }
    }

    pub(crate) async fn accept(&self, socket: PeerSocket) -> io::Result<PeerStream> {
        match (&self.transport, socket) {
            (Transport::Tls(keyring), PeerSocket::Tcp(socket)) => {
                socket.set_nodelay(true)?;
                let key = keyring.published_key().await?;
                self.admit(keyring, key.id(), key.accept(socket).await?).await
            }
            (Transport::InMemory(_), PeerSocket::InMemory(stream)) => Ok(stream),
            _ => Err(io::Error::other("the key and the listener are for different networks")),
        }
    }

    /// Returns the stream of a connection, if the key of its other end is trusted (C-52).
    async fn admit(
        &self,
        keyring: &Keyring,
        own: &KeyId,
        connection: NodeConnection,
    ) -> io::Result<PeerStream> {
        let NodeConnection { mut stream, peer } = connection;
        let PeerKey::Own(peer) = peer else { return self.admit_shared_key(stream) };
        let listed = keyring.admit(&mut stream, own, &peer).await?;
        Ok(Box::new(Revocable { stream, is_trusted: move || listed.strong_count() > 0 }))
    }

    fn admit_shared_key(&self, stream: PeerStream) -> io::Result<PeerStream> {
        let is_trusted = |host: &Host| host.cluster().level() < NODE_KEYS_LEVEL;
        // A new cluster gets its level together with its first node.
        let has_level = |host: &Host| !host.cluster().placed_nodes().is_empty();
        let host = self.host.clone().filter(|host| has_level(host) && is_trusted(host)).ok_or_else(|| {
            io::Error::other("the other end has no key of its own: it is too old for this cluster's level")
        })?;
        Ok(Box::new(Revocable { stream, is_trusted: move || is_trusted(&host) }))
    }
}

/// Where a leader accepts other nodes.
#[derive(Debug)]
pub enum PeerListener {
    /// The internal port.
    Tcp(TcpListener),
    /// The other ends of the streams that a [`PeerDialer`] opens.
    InMemory(UnboundedReceiver<PeerStream>),
}

impl From<TcpListener> for PeerListener {
    fn from(listener: TcpListener) -> PeerListener {
        PeerListener::Tcp(listener)
    }
}

impl PeerListener {
    pub(crate) async fn accept(&mut self) -> io::Result<PeerSocket> {
        match self {
            PeerListener::Tcp(listener) => Ok(PeerSocket::Tcp(listener.accept().await?.0)),
            PeerListener::InMemory(streams) => {
                Ok(PeerSocket::InMemory(streams.recv().await.ok_or(io::ErrorKind::NotConnected)?))
            }
        }
    }
}

/// A connection that is not authenticated yet.
pub(crate) enum PeerSocket {
    Tcp(TcpStream),
    InMemory(PeerStream),
}

impl PeerSocket {
    pub(crate) fn peer_addr(&self) -> io::Result<SocketAddr> {
        match self {
            PeerSocket::Tcp(socket) => socket.peer_addr(),
            PeerSocket::InMemory(_) => Err(io::ErrorKind::Unsupported.into()),
        }
    }
}
