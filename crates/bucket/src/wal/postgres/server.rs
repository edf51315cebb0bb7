//! One of the servers that a connection string names.

use std::net::IpAddr;
use tokio_postgres::Config;

pub(super) struct Server {
    /// The name that its certificate must have, or the folder of a Unix socket.
    pub(super) host: String,
    /// `hostaddr`, which spares the lookup of the name.
    pub(super) ip: Option<IpAddr>,
    pub(super) port: u16,
    /// It has no password.
    pub(super) config: Config,
}

impl Server {
    pub(super) fn is_unix_socket(&self) -> bool {
        self.ip.is_none() && self.host.starts_with('/')
    }
}

impl std::fmt::Display for Server {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        write!(f, "{}:{}", self.host, self.port)
    }
}
