//! The network between the nodes of a cluster: TCP with TLS, or streams in memory that a simulation provides.

use super::zone_traffic::ZoneMeter;
use crate::security;
use crate::security::crypto::{DuplexStream, NodeKey};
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
    meter: Option<Arc<ZoneMeter>>,
}

#[derive(Clone, Debug)]
enum Transport {
    Tls(Arc<dyn NodeKey>),
    InMemory(Arc<dyn PeerDialer>),
}

impl ClusterKey {
    /// Derives the key of TLS from the cluster's secret.
    ///
    /// # Errors
    /// The build lacks the feature `tls`.
    pub fn new(secret: &[u8; 32]) -> io::Result<ClusterKey> {
        let crypto =
            security::crypto().map_err(|_| io::Error::other("a cluster requires the cargo feature `tls`"))?;
        crypto.node_key(secret).map(|key| ClusterKey { transport: Transport::Tls(key), meter: None })
    }

    /// For a simulation. Such a node opens no socket and accepts none.
    pub fn in_memory(dialer: Arc<dyn PeerDialer>) -> ClusterKey {
        ClusterKey { transport: Transport::InMemory(dialer), meter: None }
    }

    /// What the log holds in place of a secret setting. A simulation has no secret to keep.
    pub(crate) fn digest(&self, text: &str) -> String {
        match &self.transport {
            Transport::Tls(key) => key.digest(text),
            Transport::InMemory(_) => format!(":{text}"),
        }
    }

    /// Counts the traffic of the connections that this key opens.
    pub(crate) fn with_meter(self, meter: Option<ZoneMeter>) -> ClusterKey {
        ClusterKey { meter: meter.map(Arc::new), ..self }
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
            Transport::Tls(key) => {
                let socket = TcpStream::connect((address.host.as_str(), address.port)).await?;
                socket.set_nodelay(true)?;
                key.connect(socket).await
            }
            Transport::InMemory(dialer) => dialer.dial(address),
        }
    }

    pub(crate) async fn accept(&self, socket: PeerSocket) -> io::Result<PeerStream> {
        match (&self.transport, socket) {
            (Transport::Tls(key), PeerSocket::Tcp(socket)) => {
                socket.set_nodelay(true)?;
                key.accept(socket).await
            }
            (Transport::InMemory(_), PeerSocket::InMemory(stream)) => Ok(stream),
            _ => Err(io::Error::other("the key and the listener are for different networks")),
        }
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
