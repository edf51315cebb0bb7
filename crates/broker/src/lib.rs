//! The broker's network side: sockets, limits, dispatch, one file for each Kafka API that turns a request into commands
//! of the core, and the host that runs the core. It must not know how state is decided (core), how bytes are kept
//! (store, layout) or how messages are encoded (wire).
//!
//! ARCHITECTURE.md explains how the modules fit together.
#![forbid(unsafe_code)]

mod api;
mod background;
mod cluster;
mod console_login;
mod context;
mod direct;
mod fetch;
pub mod host;
mod limits;
mod net;
mod observe;
pub mod outbox_database;
mod outbox_positions;
mod peers;
mod quota;
pub mod registry;
mod security;
mod server;
mod session;
mod timing;
mod work;

pub use api::{LocalRequestError, answer_locally, served_versions};
pub use cluster::{Membership, NodeOptions, WitnessMemory, serve_recalls, shared_settings};
pub use console_login::{
    Channel, ConsoleLogin, ConsoleLogins, ConsoleSettings, ConsoleTls, Credentials, LocalUser, LoginRefusal,
    SubjectRight,
};
pub use context::faults::{Fault, FaultAction, Faults};
pub use context::findings::Diagnosis;
pub use context::{Context, ContextOptions, Memory, Placement};
pub use direct::{DirectError, Record};
pub use host::randomness::Randomness;
pub use limits::{BatchCeiling, LARGEST_BATCH, Limits};
pub use observe::loggers::{AUDIT_TARGET, LogLevels, Loggers};
pub use observe::metrics::{
    ApiMetrics, Counter, CrossZoneMetrics, JobMetrics, Level, ListenerMetrics, MaintenanceMetrics, Metrics,
    TopicMetrics,
};
pub use observe::node_health::{FaultKind, NodeFault, NodeHealth};
pub use observe::reached_limits::ReachedLimits;
pub use observe::telemetry::{ClientIdentity, ClientReport, SeriesKey, Telemetry};
pub use observe::trace::{
    Ending, Exchange, FRAME_CAP, Stages, TRACE_BYTES, TRACE_RING, Trace, TraceFilter, TraceUsage,
    TracedFrame, Verdict,
};
pub use ottla_store::{HistogramView, Prefetch};
pub use peers::network::{ClusterKey, PeerDialer, PeerListener, PeerStream};
pub use peers::routing::{TopicLayout, TopicPlacement};
pub use quota::Throttling;
pub use security::authorizer::Resource;
pub use security::crypto::{DuplexStream, TlsError};
pub use security::listeners::{AdvertisedAddress, ListenerConfig, ListenerError, ServedListener};
pub use security::protocol::SecurityProtocol;
pub use server::readiness::probe_request_path;
pub use server::{KeptConnections, Server, StreamServer};
pub use session::connections::{OpenConnection, OpenConnections};
