//! The errors of a broker in this process.

use crate::config::BadConfig;
use ottla_broker::host::RoleEnd;
use std::io;

/// Why a broker did not start.
#[derive(Debug, thiserror::Error)]
#[non_exhaustive]
pub enum StartError {
    /// The configuration is not legal.
    #[error(transparent)]
    Config(#[from] BadConfig),
    /// The address cannot be listened on.
    #[error("cannot listen on {address}: {source}{}", listen_advice(.source))]
    Listen {
        /// The address.
        address: String,
        /// The error of the system.
        source: io::Error,
    },
    /// The data folder cannot be created or is in use; the message names it.
    #[error(transparent)]
    Folder(Box<dyn std::error::Error + Send + Sync>),
    /// The bucket cannot be reached, or fails the probe.
    #[error("{url}: {source}")]
    Bucket {
        /// The bucket and the prefix.
        url: String,
        /// What is wrong, and what to do.
        source: ottla_bucket::ProbeError,
    },
    /// The data cannot be opened.
    #[error("{place}: {source}")]
    Data {
        /// The folder, or "memory".
        place: String,
        /// The error.
        source: Box<dyn std::error::Error + Send + Sync>,
    },
    /// The system refuses a thread, random bytes or a socket.
    #[error("the operating system could not provide {what}: {source}")]
    System {
        /// What was requested.
        what: &'static str,
        /// The error of the system.
        source: io::Error,
    },
}

/// Why a broker has stopped responding: its log failed, so that the state in memory may not be on disk, or the role of
/// a cluster node has ended.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
#[error("{0}")]
pub struct BrokerFailure(pub(crate) RoleEnd);

impl BrokerFailure {
    /// What has happened, without its consequence.
    pub fn reason(&self) -> &str {
        self.0.reason()
    }
}

/// Why a method for tests has failed. The text names the cause.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
#[error("{0}")]
pub struct TestError(pub(crate) String);

fn listen_advice(error: &io::Error) -> &'static str {
    match error.kind() {
        io::ErrorKind::AddrInUse => {
            "; another broker may be running (`ss -ltnp` shows the process): stop it, or choose another port \
             with --listen, --http, --metrics or --registry"
        }
        _ => "; use HOST:PORT with a local address",
    }
}
