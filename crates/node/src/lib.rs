//! Composes a running broker from its configuration, its sockets and its storage. It must not know how the broker
//! decides, stores or encodes. Programs use these items through the crate `ottla`, which documents them with examples.
#![forbid(unsafe_code)]

mod broker;
mod config;
mod error;
mod node;
mod offline;
#[cfg(feature = "outbox")]
mod outbox;
mod sockets;
mod storage;
mod users;

pub use broker::{Broker, Builder};
pub use config::process::{SystemMemory, system_memory};
pub use config::{
    BadConfig, Config, Durability, FLAG_KEYS, FlagKey, Http, LogConfig, RegistryAddress, Storage,
};
pub use error::{BrokerFailure, StartError, TestError};
pub use node::Preparation;
pub use offline::OfflineLog;
pub use storage::connect_wal;
pub use users::{NewUser, UserFolder, UserView};
