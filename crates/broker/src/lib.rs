//! The broker's network side: sockets, limits, dispatch, one file for each Kafka API that turns a request into commands
//! of the core, and the host that runs the core. It must not know how state is decided (core), how bytes are kept
//! (store, layout) or how messages are encoded (wire).
//!
//! The modules in their order; each uses only modules above it:
//!
//! ```text
//!   limits  randomness  metrics  stored  faults  log_limit  loggers
//!   work            threads and memory for expensive requests
//!   trace           exchanges recorded for the microscope
//!   quota           what clients may use, and meters
//!   telemetry       metrics that clients push
//!   host            runs the state machine and the log
//!   shards          which shard serves what
//!   pieces          reads many rows in short holds of the lock
//!   net             connections; knows no API
//!   security_protocol   how clients of a listener connect
//!   tls             keys and certificates of a listener
//!   oauth           tokens of OAUTHBEARER and the keys that sign them
//!   login           who the client of a connection is
//!   peer_tls  peer_network  peer    connections and requests between nodes
//!   forwarding      sends the requests of a client to the leader
//!   routing         which node a client uses for a partition
//!   share_session   the partitions and epochs of share consumers
//!   session         what a connection knows of its client
//!   connections     the sessions of all open connections
//!   audit           the log of decisions, logins and changes
//!   authorizer      who may do what
//!   reading         plans and reads records for Fetch
//!   fetch_session   KIP-227
//!   context         what every API uses
//!   direct          topics and records for the program that embeds the broker; users of the console
//!   background      writes dead letters and `__consumer_offsets`
//!   api             the dispatch table, one file for each API
//!   cluster         sessions of replicas with the leader
//!   server          composes all of it
//! ```
#![forbid(unsafe_code)]

mod api;
mod audit;
mod authorizer;
mod background;
mod caller;
mod cluster;
mod connections;
mod context;
mod deleted_topics;
mod direct;
mod faults;
mod fetch_session;
mod forwarding;
pub mod host;
mod limits;
mod listeners;
mod log_limit;
mod loggers;
mod login;
mod metrics;
mod net;
#[cfg(feature = "tls")]
mod oauth;
#[cfg(feature = "tls")]
mod password_encoder;
mod peer;
mod peer_network;
#[cfg(feature = "tls")]
mod peer_tls;
mod pieces;
mod quota;
mod randomness;
mod readiness;
mod reading;
mod routing;
mod security_protocol;
mod server;
mod session;
mod shards;
mod share_session;
mod stored;
mod telemetry;
mod text_file;
#[cfg(feature = "tls")]
mod tls;
mod trace;
mod uploads;
mod whole_match;
#[cfg(not(feature = "tls"))]
mod without_tls;
mod work;

#[cfg(not(feature = "tls"))]
use without_tls::{oauth, password_encoder, peer_tls, tls};

pub use api::{LocalRequestError, answer_locally, served_versions};
pub use authorizer::Resource;
pub use cluster::{Membership, NodeOptions, shared_settings};
pub use connections::{OpenConnection, OpenConnections};
pub use context::{Context, ContextOptions, Memory};
pub use direct::{
    Channel, ConsoleLogin, ConsoleLogins, ConsoleSettings, ConsoleTls, Credentials, DirectError, LocalUser,
    Record,
};
pub use faults::{Fault, FaultAction, Faults};
pub use limits::Limits;
pub use listeners::{AdvertisedAddress, ListenerConfig, ListenerError, ServedListener};
pub use loggers::{AUDIT_TARGET, LogLevels, Loggers};
pub use metrics::{ApiMetrics, Counter, Level, ListenerMetrics, Metrics, TopicMetrics};
pub use ottla_store::HistogramView;
pub use peer_network::{ClusterKey, DuplexStream, PeerDialer, PeerListener, PeerStream};
pub use quota::Throttling;
pub use randomness::Randomness;
pub use readiness::probe_request_path;
pub use security_protocol::SecurityProtocol;
pub use server::{Server, StreamServer};
pub use shards::Shards;
pub use telemetry::{ClientIdentity, ClientReport, SeriesKey, Telemetry};
pub use tls::TlsError;
pub use trace::{
    Ending, Exchange, FRAME_CAP, Stages, TRACE_BYTES, TRACE_RING, Trace, TraceFilter, TraceUsage,
    TracedFrame, Verdict,
};
