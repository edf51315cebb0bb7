//! The identity of a connection, as far as the network knows it.

use std::net::SocketAddr;

/// What the network knows of a connection.
#[derive(Clone, Debug)]
pub(crate) struct ConnectionInfo {
    /// Its number; connections are counted from 1.
    pub(crate) number: u64,
    /// The address of the client.
    pub(crate) peer: SocketAddr,
    /// The name of the client by its certificate, if it presented one.
    pub(crate) certificate_name: Option<String>,
}
