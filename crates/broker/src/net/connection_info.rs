//! The identity of a connection, as far as the network knows it.

use crate::security::crypto::ClientCertificate;
use std::net::SocketAddr;
use std::sync::Arc;

/// What the network knows of a connection.
#[derive(Clone, Debug)]
pub(crate) struct ConnectionInfo {
    /// Its number; connections are counted from 1.
    pub(crate) number: u64,
    /// The address of the client.
    pub(crate) peer: SocketAddr,
    /// The client's certificate, if it presented one.
    pub(crate) certificate: Option<Arc<ClientCertificate>>,
}
