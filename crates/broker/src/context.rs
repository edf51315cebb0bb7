//! The parts of the broker that every API uses.

mod deleted_topics;
pub(crate) mod faults;

use crate::fetch::fetch_session::FetchSessions;
use crate::fetch::reading::RecordReader;
use crate::fetch::share_session::ShareSessions;
use crate::host::randomness::NoRandomness;
use crate::host::stored;
use crate::host::{Host, HostGone};
use crate::net::{RequestBudget, ResponseBudget};
use crate::observe::loggers::Loggers;
use crate::observe::telemetry::Telemetry;
use crate::observe::trace::{Notes, Trace};
use crate::peers::forwarding::LeaderRoute;
use crate::peers::routing::{BrokerEndpoint, Brokers};
use crate::quota::{Mutations, Throttling};
use crate::security::audit::AuditLog;
use crate::security::authorizer::{Authorizer, Rights};
use crate::security::listeners::{AdvertisedAddress, Listener, ServedListener};
use crate::session::Session;
use crate::session::connections::OpenConnections;
use crate::work::Work;
use crate::work::pieces::RowReader;
use crate::{Limits, Metrics, Randomness};
use bytes::Bytes;
use deleted_topics::DeletedTopics;
use faults::Faults;
use ottla_core::Refusal;
use ottla_core::config::Settings;
use ottla_core::partitions::ReadPlan;
use ottla_store::LogReader;
use ottla_types::TopicId;
use ottla_types::record::Node;
use ottla_wire::{ErrorCode, Text, Uuid};
use std::fmt::Display;
use std::io;
use std::sync::Arc;

/// The parts of the broker that every API uses. It is built once, and copied only for a request that is traced.
#[derive(Clone, Debug)]
pub struct Context {
    pub(crate) host: Host,
    pub(crate) reader: LogReader,
    pub(crate) fetch_sessions: FetchSessions,
    pub(crate) share_sessions: ShareSessions,
    pub(crate) deleted_topics: DeletedTopics,
    pub(crate) open_connections: OpenConnections,
    /// The memory budget of requests.
    pub(crate) request_budget: Arc<RequestBudget>,
    /// The memory budget of responses.
    pub(crate) response_budget: ResponseBudget,
    /// The threads and the memory for expensive requests.
    pub(crate) work: Work,
    pub(crate) limits: Limits,
    pub(crate) node_id: i32,
    pub(crate) role: Role,
    pub(crate) cluster_id: Text,
    pub(crate) listener: Arc<Listener>,
    /// All listeners, in the order of `listeners`.
    pub(crate) listeners: Arc<[ServedListener]>,
    /// The settings of the start, without the dynamic configuration.
    pub(crate) given_settings: Arc<Settings>,
    /// Held while a change of keystores or truststores is checked and applied.
    pub(crate) store_changes: Arc<tokio::sync::Mutex<()>>,
    pub(crate) loggers: Arc<Loggers>,
    /// Logs failed logins.
    pub(crate) login_audit: Arc<AuditLog>,
    pub(crate) data_folder: String,
    pub(crate) authorizer: Authorizer,
    pub(crate) trace: Trace,
    pub(crate) randomness: Randomness,
    pub(crate) faults: Faults,
    /// The error with which the current request is refused: by a test, or by a node that is not the coordinator.
    pub(crate) injected_error: Option<ErrorCode>,
    /// The trace notes of the request that is being answered; none if it is not traced.
    pub(crate) notes: Option<Arc<Notes>>,
}

/// The part that a node plays.
#[derive(Clone, Debug)]
pub(crate) enum Role {
    /// There is no cluster. The log may still name nodes, if it was restored from a bucket.
    Single,
    /// The node writes the log of a cluster.
    Leader,
    /// The node follows the log of a cluster.
    Replica(Arc<LeaderRoute>),
}

/// What a [`Context`] is built from, besides the host and the log.
#[derive(Clone, Debug)]
pub struct ContextOptions {
    /// The address that clients connect to. Its port is not 0.
    pub advertised: AdvertisedAddress,
    /// The data folder, or "memory"; clients see it as the log directory.
    pub data_folder: String,
    /// The limits of connections and their memory.
    pub limits: Limits,
    /// Where exchanges are recorded.
    pub trace: Trace,
    /// The source of topic ids, member ids and fetch session ids.
    pub randomness: Randomness,
    /// The faults that a test injects.
    pub faults: Faults,
}

impl ContextOptions {
    /// Options with the default limits, a trace that is off, and the system's randomness.
    pub fn new(advertised: AdvertisedAddress, data_folder: impl Into<String>) -> ContextOptions {
        ContextOptions {
            advertised,
            data_folder: data_folder.into(),
            limits: Limits::default(),
            trace: Trace::default(),
            randomness: Randomness::default(),
            faults: Faults::default(),
        }
    }
}

/// Bytes that all connections hold together, and their limits.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Memory {
    /// Bytes of requests that were received or are being answered.
    pub requests_held: u64,
    /// The most bytes that such requests may hold. One large request at a time may exceed it.
    pub requests_limit: u64,
    /// Bytes of responses that their clients have not read yet.
    pub answers_held: u64,
    /// The most bytes that such responses may hold.
    pub answers_limit: u64,
}

impl Context {
    /// Builds the context. Reads the ids of the node and the cluster from the host.
    ///
    /// # Errors
    /// The host is gone.
    pub async fn new(host: Host, reader: LogReader, options: ContextOptions) -> Result<Context, HostGone> {
        let identity = host.read(|shard, _| {
            let cluster_id = shard.cluster_id().unwrap_or_default().to_owned();
            (cluster_id, shard.catalog().given_settings().clone())
        });
        let (cluster_id, settings) = identity.await?;
        let ContextOptions { advertised, data_folder, limits, trace, randomness, faults } = options;
        let listener = Arc::new(Listener::plaintext(advertised));
        Ok(Context {
            share_sessions: ShareSessions::new(host.clone(), &settings),
            fetch_sessions: FetchSessions::new(randomness.clone()),
            request_budget: RequestBudget::of(&limits, Some(reader.clone())),
            response_budget: ResponseBudget::new(limits.max_response_bytes),
            work: Work::new(&limits, !reader.is_driven()),
            deleted_topics: DeletedTopics::default(),
            open_connections: OpenConnections::default(),
            host,
            reader,
            limits,
            node_id: settings.node_id,
            role: Role::Single,
            cluster_id: cluster_id.into(),
            listeners: Arc::new([ServedListener { listener: Arc::clone(&listener), tls: None }]),
            listener,
            data_folder,
            authorizer: Authorizer::of(&settings),
            given_settings: Arc::new(settings),
            store_changes: Arc::default(),
            loggers: Arc::default(),
            login_audit: Arc::default(),
            trace,
            randomness,
            faults,
            injected_error: None,
            notes: None,
        })
    }

    /// The trace of exchanges between clients and the broker.
    pub fn trace(&self) -> &Trace {
        &self.trace
    }

    /// A copy for one request that is traced.
    pub(crate) fn traced(&self, notes: &Arc<Notes>) -> Context {
        Context { host: self.host.traced(Arc::clone(notes)), notes: Some(Arc::clone(notes)), ..self.clone() }
    }

    /// A copy for one request that is refused with this error, without being executed.
    pub(crate) fn refusing_with(&self, code: ErrorCode) -> Context {
        Context { authorizer: Authorizer::denying_all(), injected_error: Some(code), ..self.clone() }
    }

    /// Notes in the trace why the request, or a part of it, was refused. Does nothing if the request is not traced.
    pub(crate) fn refused(&self, subject: impl Display, code: ErrorCode, refusal: &dyn Refusal) {
        if let Some(notes) = &self.notes {
            notes.verdict(&subject, code, refusal);
        }
    }

    /// Reads records within the memory budget of responses.
    pub(crate) fn record_reader(&self) -> RecordReader<'_> {
        RecordReader { host: &self.host, log: &self.reader, budget: &self.response_budget }
    }

    /// Reads the rows of an answer from the state machine.
    pub(crate) fn rows(&self) -> RowReader<'_> {
        RowReader::new(&self.host, &self.work)
    }

    /// As [`Context::rows`], for topics and their configuration. A stalled write of records does not delay it.
    pub(crate) fn catalog_rows(&self) -> RowReader<'_> {
        self.rows().of_catalog()
    }

    /// What the client of a session may do.
    pub(crate) fn rights<'a>(&'a self, session: &'a Session) -> Rights<'a> {
        Rights::new(&self.authorizer, self.host.settings().access(), session.caller())
    }

    /// The partitions that the client of a session may create and delete.
    pub(crate) fn mutations<'a>(&'a self, session: &'a Session, is_strict: bool) -> Mutations<'a> {
        self.host.settings().quotas().mutations(session.client(), is_strict)
    }

    /// The listeners, in the order of `listeners`.
    pub fn listeners(&self) -> &[ServedListener] {
        &self.listeners
    }

    /// Whether the broker has an authorizer, or a listener with TLS or SASL.
    pub fn is_secured(&self) -> bool {
        let mut protocols = self.listeners.iter().map(ServedListener::protocol);
        self.authorizer.is_on() || protocols.any(|protocol| protocol.has_tls() || protocol.has_sasl())
    }

    /// The log levels that clients can read and change.
    pub fn loggers(&self) -> &Loggers {
        &self.loggers
    }

    /// The open connections of this node's clients.
    pub fn open_connections(&self) -> &OpenConnections {
        &self.open_connections
    }

    /// The metrics that clients push.
    pub fn telemetry(&self) -> &Telemetry {
        self.host.settings().telemetry()
    }

    /// The numbers of operations that the authorizer has allowed and denied.
    pub fn authorizations(&self) -> (u64, u64) {
        self.authorizer.counts()
    }

    /// The throttling by each kind of quota, with the key of the quota.
    pub fn throttling(&self) -> impl Iterator<Item = (&'static str, &Throttling)> {
        self.host.settings().quotas().throttling()
    }

    /// The metrics since the start.
    pub fn metrics(&self) -> &Metrics {
        self.host.metrics()
    }

    /// The bytes that requests and responses hold now, and their limits.
    pub fn memory(&self) -> Memory {
        Memory {
            requests_held: self.request_budget.held() as u64,
            requests_limit: self.request_budget.total() as u64,
            answers_held: self.response_budget.held(),
            answers_limit: self.response_budget.total(),
        }
    }

    /// The host of the state machine and the log.
    pub fn host(&self) -> &Host {
        &self.host
    }

    /// The log, for reading.
    pub fn reader(&self) -> &LogReader {
        &self.reader
    }

    /// The node id of this broker.
    pub fn node_id(&self) -> i32 {
        self.node_id
    }

    /// Whether another node writes the log.
    pub fn is_replica(&self) -> bool {
        matches!(self.role, Role::Replica(_))
    }

    /// The live nodes of the cluster, by id; none for a broker on a disk or in memory.
    pub fn nodes(&self) -> Vec<Node> {
        match self.role {
            Role::Single => Vec::new(),
            Role::Leader | Role::Replica(_) => self.host.settings().nodes().borrow().clone(),
        }
    }

    /// Whether this broker, or a live node of its cluster, has the id.
    pub(crate) fn has_node(&self, id: i32) -> bool {
        id == self.node_id
            || !matches!(self.role, Role::Single)
                && self.host.settings().nodes().borrow().iter().any(|node| node.id == id)
    }

    /// Whether an assignment of replicas names live nodes, and each of them once.
    pub(crate) fn is_assignment(&self, ids: &[i32]) -> bool {
        let is_valid = |(position, id): (usize, &i32)| self.has_node(*id) && !ids[..position].contains(id);
        !ids.is_empty() && ids.iter().enumerate().all(is_valid)
    }

    /// The brokers that the client of a session sees.
    pub(crate) fn brokers(&self, session: &Session) -> Brokers {
        if let Role::Single = self.role {
            let AdvertisedAddress { host, port } = session.advertised();
            let host = host.as_str().into();
            let rack = self.given_settings.rack().map(Text::from);
            return Brokers::single(BrokerEndpoint { id: self.node_id, host, port: *port, rack });
        }
        Brokers::of(&self.host.settings().nodes().borrow(), session.listener_name(), &session.client_id)
    }

    /// The cluster id, of 22 characters.
    pub fn cluster_id(&self) -> &str {
        &self.cluster_id
    }

    /// The address that clients connect to.
    pub fn advertised(&self) -> &AdvertisedAddress {
        &self.listener.advertised
    }

    /// The data folder as clients see it, or "memory".
    pub fn data_folder(&self) -> &str {
        &self.data_folder
    }

    /// Reads a plan. Returns whole batches as consumers get them, one or several in a chunk.
    ///
    /// # Errors
    /// The medium cannot be read. [`io::ErrorKind::NotFound`]: the planned data was freed; plan again.
    pub async fn read_plan(&self, plan: &ReadPlan) -> io::Result<Vec<Bytes>> {
        Ok(stored::read_plan(&self.reader, plan).await?.chunks)
    }
}

/// A topic id as the wire has it.
pub(crate) fn to_uuid(id: TopicId) -> Uuid {
    Uuid(id.0)
}

/// A topic id from the wire.
pub(crate) fn to_topic_id(id: Uuid) -> TopicId {
    TopicId(id.0)
}

/// A random id for a new topic: a UUID whose base64 text does not begin with '-', because command lines would take it
/// for a flag.
///
/// # Errors
/// The system gives no random bytes.
pub(crate) fn random_topic_id(randomness: &Randomness) -> Result<TopicId, NoRandomness> {
    let mut bytes = randomness.uuid()?;
    bytes[0] &= 0x7f;
    Ok(TopicId(bytes))
}
