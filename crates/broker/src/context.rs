//! The parts of the broker that every API uses.

mod deleted_topics;
pub(crate) mod faults;
pub(crate) mod findings;
mod nodes;
pub(crate) mod outboxes;
mod registry;
mod request;
mod revocation;
mod status;
mod topic_ids;

pub use nodes::Placement;
pub(crate) use nodes::Role;
pub(crate) use registry::ParseOutcome;
pub use status::Memory;
pub(crate) use topic_ids::{random_topic_id, to_topic_id, to_uuid};

use crate::fetch::fetch_session::FetchSessions;
use crate::fetch::linked_inputs::LinkedInputs;
use crate::fetch::reading::{Pacing, RecordReader};
use crate::fetch::share_session::ShareSessions;
use crate::host::{Host, HostError, stored};
use crate::net::{RequestBudget, ResponseBudget};
use crate::observe::loggers::Loggers;
use crate::observe::node_health::NodeHealth;
use crate::observe::trace::{Notes, Trace};
use crate::outbox_database::Database;
use crate::peers::handover::Writers;
use crate::quota::Mutations;
use crate::security::audit::AuditLog;
use crate::security::authorizer::{Authorizer, Rights};
use crate::security::listeners::{AdvertisedAddress, Listener, ServedListener};
use crate::session::Session;
use crate::session::connections::OpenConnections;
use crate::work::Work;
use crate::work::pieces::RowReader;
use crate::{Limits, Randomness};
use bytes::Bytes;
use deleted_topics::DeletedTopics;
use faults::Faults;
use ottla_core::config::Settings;
use ottla_core::partitions::{ReadPlan, Source};
use ottla_store::{LogReader, Prefetch};
use ottla_wire::{ErrorCode, Text};
use outboxes::Relays;
use registry::RegistryResources;
use std::io;
use std::sync::Arc;

/// The parts of the broker that every API uses. It is built once, and ordinary requests do not copy it.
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
    /// The rate limit for consumers of a backlog in a bucket.
    pub(crate) backlog_pacing: Arc<Pacing>,
    /// On a cluster node, the partitions that non-idempotent producers write to.
    pub(crate) writers: Arc<Writers>,
    /// The threads and the memory for expensive requests.
    pub(crate) work: Work,
    pub(crate) registry: Arc<RegistryResources>,
    pub(crate) relays: Relays,
    pub(crate) linked_inputs: Arc<LinkedInputs>,
    pub(crate) outbox_database: Option<Arc<dyn Database>>,
    pub(crate) limits: Limits,
    pub(crate) node_id: i32,
    pub(crate) role: Role,
    pub(crate) health: NodeHealth,
    pub(crate) cluster_id: Text,
    pub(crate) listener: Arc<Listener>,
    /// All listeners, in the order of `listeners`.
    pub(crate) listeners: Arc<[ServedListener]>,
    /// The settings given at startup, without the dynamic configuration.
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

/// What a [`Context`] is built from, besides the host and the log.
#[derive(Clone, Debug)]
pub struct ContextOptions {
    /// The address that clients connect to. Its port is not 0.
    pub advertised: AdvertisedAddress,
    /// The data directory, or "memory". Clients see it as the log directory.
    pub data_folder: String,
    /// The limits of connections and their memory.
    pub limits: Limits,
    /// Where exchanges are recorded.
    pub trace: Trace,
    /// The source of topic ids, member ids and fetch session ids.
    pub randomness: Randomness,
    /// The faults that a test injects.
    pub faults: Faults,
    /// None in a build that cannot relay outboxes.
    pub outbox_database: Option<Arc<dyn Database>>,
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
            outbox_database: None,
        }
    }
}

impl Context {
    /// Builds the context. Reads the ids of the node and the cluster from the host.
    ///
    /// # Errors
    /// The host is gone.
    pub async fn new(host: Host, reader: LogReader, options: ContextOptions) -> Result<Context, HostError> {
        let identity = host.read(|shard, _| {
            let cluster_id = shard.cluster_id().unwrap_or_default().to_owned();
            (cluster_id, shard.catalog().given_settings().clone())
        });
        let (cluster_id, settings) = identity.await?;
        let ContextOptions { advertised, data_folder, limits, trace, randomness, faults, outbox_database } =
            options;
        let listener = Arc::new(Listener::plaintext(advertised));
        Ok(Context {
            share_sessions: ShareSessions::new(host.clone(), &settings),
            fetch_sessions: FetchSessions::new(
                settings.count("max.incremental.fetch.session.cache.slots"),
                randomness.clone(),
            ),
            request_budget: RequestBudget::of(&limits, Some(reader.clone())),
            response_budget: ResponseBudget::new(limits.max_response_bytes),
            backlog_pacing: Arc::new(Pacing::new()),
            writers: Arc::default(),
            work: Work::new(&limits, (!reader.is_driven()).then(|| host.threads().io)),
            registry: Arc::new(RegistryResources::new(settings.memory.limit)),
            relays: Relays::default(),
            linked_inputs: Arc::default(),
            outbox_database,
            deleted_topics: DeletedTopics::default(),
            open_connections: OpenConnections::default(),
            host,
            reader,
            limits,
            node_id: settings.node_id,
            role: Role::Single,
            health: NodeHealth::default(),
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

    /// Reads records within the memory budget of responses.
    pub(crate) fn record_reader(&self) -> RecordReader<'_> {
        RecordReader {
            host: &self.host,
            log: &self.reader,
            budget: &self.response_budget,
            pacing: &self.backlog_pacing,
            backlog: None,
        }
    }

    /// Reads the rows of an answer from the state machine.
    pub(crate) fn rows(&self) -> RowReader<'_> {
        RowReader::new(&self.host, &self.work)
    }

    /// As [`Context::rows`], for topics and their configuration. A stalled write of records does not delay it. On a
    /// replica, the request must have waited for its read index.
    pub(crate) fn catalog_rows(&self) -> RowReader<'_> {
        if self.is_replica() { self.rows().unsettled() } else { self.rows().of_catalog() }
    }

    /// What the client of a session may do.
    pub(crate) fn rights<'a>(&'a self, session: &'a Session) -> Rights<'a> {
        Rights::new(&self.authorizer, self.host.settings().access(), session.caller())
    }

    /// The client's quota for creating and deleting partitions.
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

    /// The host of the state machine and the log.
    pub fn host(&self) -> &Host {
        &self.host
    }

    /// A cluster node's view of its own health. It never reports a fault on a single broker.
    pub fn health(&self) -> &NodeHealth {
        &self.health
    }

    /// The log, for reading.
    pub fn reader(&self) -> &LogReader {
        &self.reader
    }

    /// The cluster id, of 22 characters.
    pub fn cluster_id(&self) -> &str {
        &self.cluster_id
    }

    /// The address that clients connect to.
    pub fn advertised(&self) -> &AdvertisedAddress {
        &self.listener.advertised
    }

    /// The data directory as clients see it, or "memory".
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

    /// Downloads parts and batches from the bucket concurrently. They stay in memory for reads until the result is
    /// dropped. Must not be called without a bucket.
    pub async fn prefetch(&self, sources: &[Source]) -> Prefetch {
        let wanted: Vec<_> = sources.iter().map(stored::wanted_read).collect();
        stored::prefetch_all(&self.reader, &wanted).await
    }
}
