//! Connects to PostgreSQL as libpq does: connection strings, service and password files, TLS and keepalives.
//!
//! This crate must not know which tables a database has. It doesn't read the environment either, so that the caller
//! decides which database the `PG…` variables apply to.

#[cfg(feature = "client")]
mod address;
mod commit;
#[cfg(feature = "client")]
mod connection;
pub mod connection_string;
#[cfg(feature = "client")]
mod error;
#[cfg(feature = "client")]
mod parameters;
#[cfg(feature = "client")]
mod password;
#[cfg(feature = "client")]
mod server;
#[cfg(feature = "client")]
pub mod session;
#[cfg(feature = "client")]
mod tls;
#[cfg(feature = "client")]
mod transport;

pub use commit::Commit;
#[cfg(feature = "client")]
pub use {
    address::Address,
    connection::{Connection, Parameter},
    error::{explain, invalid},
    parameters::Variables,
    server::Server,
};
