//! One of the servers that a connection string names.

use std::net::IpAddr;
use tokio_postgres::Config;

/// It is displayed as `HOST:PORT`.
#[derive(Debug)]
pub struct Server {
    /// The name that its certificate must have, or the folder of a Unix socket.
    pub(crate) host: String,
    /// `hostaddr`, which spares the lookup of the name.
    pub(crate) ip: Option<IpAddr>,
    pub(crate) port: u16,
    /// It has no password.
    pub(crate) config: Config,
}

impl Server {
    pub(crate) fn is_unix_socket(&self) -> bool {
        self.ip.is_none() && self.host.starts_with('/')
    }
}

impl std::fmt::Display for Server {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        write!(f, "{}:{}", self.host, self.port)
    }
}
