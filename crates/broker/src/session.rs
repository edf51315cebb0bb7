//! The session of a connection: the listener that accepted it, the client's address, its principal, and what the client
//! says of itself.

pub(crate) mod connections;
mod workarounds;

pub(crate) use workarounds::Workaround;

use crate::fetch::reading::SharedBacklog;
use crate::fetch::redirects::Redirects;
use crate::fetch::share_session::ShareConnection;
use crate::fetch::turns::Turn;
use crate::host::UnprovenDuplicates;
use crate::limits::FrameBounds;
use crate::net::ResponseBudget;
use crate::observe::telemetry::{ClientIdentity, ConnectionRef};
use crate::peers::forwarding::{ForwardedClient, LeaderRoute, Upstream};
use crate::peers::handover::WrittenPartitions;
use crate::peers::window::ProduceWindow;
use crate::quota::Client;
use crate::security::audit;
use crate::security::caller::Caller;
use crate::security::crypto::ClientCertificate;
use crate::security::listeners::{AdvertisedAddress, Listener};
use crate::security::login::{Login, SaslMechanism};
use ottla_core::transactions::ConnectionId;
use ottla_core::{Attributed, Author};
use ottla_sync::Mutex;
use ottla_types::ProducerId;
use ottla_wire::{Text, Uuid};
use std::net::{IpAddr, SocketAddr};
use std::sync::atomic::{AtomicBool, AtomicU64, Ordering};
use std::sync::{Arc, OnceLock};
use std::time::Duration;
use tokio::time::Instant;
use workarounds::ClientLibrary;

/// A longer pause ends a series of commits.
const MAX_COMMIT_PAUSE: Duration = Duration::from_secs(300);

/// What the APIs know of the connection that a request came through.
///
/// The connection owns the session. Each request sees the session as it was when the request began, even after waiting
/// (S-02).
#[derive(Clone, Debug)]
pub(crate) struct Session {
    pub(crate) id: ConnectionId,
    /// The listener that accepted the connection.
    pub(crate) listener: Arc<Listener>,
    /// The client's address.
    pub(crate) peer: SocketAddr,
    caller: Caller,
    /// The client id of the last request header; empty if the header has none.
    pub(crate) client_id: Text,
    /// The login of a connection that authenticates with SASL.
    login: Option<Arc<Login>>,
    certificate: Option<Arc<ClientCertificate>>,
    /// From the first ApiVersions request that names it.
    library: Arc<OnceLock<ClientLibrary>>,
    /// Set when the connection opens its first share session.
    pub(crate) share_connection: Arc<OnceLock<ShareConnection>>,
    pub(crate) backlog: SharedBacklog,
    /// On a replica: set when the connection forwards its first request.
    upstream: Arc<OnceLock<Upstream>>,
    /// On the leader: the client, if it is connected to a replica.
    origin: Option<Arc<ForwardedClient>>,
    produces: Arc<PendingProduces>,
    /// The group and the time of the last commit of offsets from outside a group.
    last_commit: Arc<Mutex<Option<(String, Instant)>>>,
    /// The client knows about all takeovers up to this time, which is when it connected or the time of the last
    /// takeover that a Fetch reported.
    informed_at: Arc<Mutex<Instant>>,
    pub(crate) redirects: Arc<Mutex<Redirects>>,
    pub(crate) fetch_turn: Arc<Mutex<Turn>>,
    needs_warning: Arc<AtomicBool>,
    /// The producer whose AddOffsetsToTxn has just succeeded, if it may then wait for the wrong coordinator.
    pub(crate) awaited_offsets: Arc<Mutex<Option<ProducerId>>>,
}

/// What the Produce requests of one connection share. They overlap, and outlive the connection.
#[derive(Debug, Default)]
struct PendingProduces {
    order: tokio::sync::Mutex<ProduceOrder>,
    window: Arc<Mutex<ProduceWindow>>,
    /// None until the first request on a node of a cluster.
    written: Mutex<Option<WrittenPartitions>>,
    is_closed: AtomicBool,
    unproven: Arc<UnprovenDuplicates>,
}

/// The back of the queue of Produce requests that are waiting for one of the leader's data objects, or behind such a
/// request.
#[derive(Debug, Default)]
pub(crate) struct ProduceOrder {
    /// Completes when the last of them is submitted, and fails if it is dropped before.
    pub(crate) last_queued: Option<tokio::sync::oneshot::Receiver<()>>,
}

impl Session {
    /// The session of a connection without SASL.
    pub(crate) fn new(listener: Arc<Listener>, peer: SocketAddr) -> Session {
        static NEXT_ID: AtomicU64 = AtomicU64::new(0);
        Session {
            id: ConnectionId(NEXT_ID.fetch_add(1, Ordering::Relaxed)),
            caller: Caller::anonymous(listener.name.clone(), peer.ip()),
            listener,
            peer,
            client_id: Text::from_static(""),
            library: Arc::default(),
            share_connection: Arc::default(),
            backlog: Arc::default(),
            login: None,
            certificate: None,
            upstream: Arc::default(),
            origin: None,
            produces: Arc::default(),
            last_commit: Arc::default(),
            redirects: Arc::new(Mutex::new(Redirects::new(Instant::now()))),
            fetch_turn: Arc::default(),
            needs_warning: Arc::default(),
            awaited_offsets: Arc::default(),
            informed_at: Arc::new(Mutex::new(Instant::now())),
        }
    }

    /// The session of a client that a replica has authenticated.
    pub(crate) fn forwarded(listener: Arc<Listener>, client: Arc<ForwardedClient>) -> Session {
        let mut session = Session::new(listener, client.address);
        session.caller.principal = client.principal.clone();
        if let Some([name, version]) = &client.software {
            session.set_software(name, version);
        }
        session.origin = Some(client);
        session
    }

    /// The session with which the connection continues after a takeover: the same client, and no other state.
    pub(crate) fn for_next_role(&self) -> Session {
        Session {
            caller: self.caller.clone(),
            client_id: self.client_id.clone(),
            login: self.login.clone(),
            certificate: self.certificate.clone(),
            library: Arc::clone(&self.library),
            redirects: Arc::clone(&self.redirects),
            informed_at: Arc::clone(&self.informed_at),
            ..Session::new(Arc::clone(&self.listener), self.peer)
        }
    }

    /// The id of the replica that the client is connected to; none if it is connected to this node.
    pub(crate) fn replica_id(&self) -> Option<i32> {
        self.origin.as_ref().map(|client| client.node_id)
    }

    /// Whether the client has authenticated with a delegation token.
    pub(crate) fn has_token_login(&self) -> bool {
        self.login.as_ref().is_some_and(|login| login.is_by_token())
            || self.origin.as_ref().is_some_and(|client| client.has_token_login)
    }

    /// The mechanism with which the client has authenticated, on this node or on a replica.
    pub(crate) fn mechanism(&self) -> Option<SaslMechanism> {
        self.login.as_ref().map_or_else(|| self.origin.as_ref()?.mechanism, |login| login.mechanism())
    }

    /// The client, as recorded in the notes about destructive changes.
    pub(crate) fn author(&self) -> Author {
        let Caller { principal, host, .. } = self.caller();
        Author { principal: principal.into(), host: host.to_string() }
    }

    /// Attributes a potentially destructive command to this client.
    pub(crate) fn attributed<C>(&self, command: C) -> Attributed<C> {
        Attributed { author: Some(self.author()), command }
    }

    /// Notes a commit of offsets from outside a group.
    pub(crate) fn note_commit(&self, group_id: &str) {
        // The length is limited, because an idle connection keeps the text.
        *self.last_commit.lock() = Some((audit::truncate(group_id).to_owned(), Instant::now()));
    }

    /// Whether the last such commit was recent, and for this group.
    pub(crate) fn continues_commits(&self, group_id: &str) -> bool {
        let last = self.last_commit.lock();
        last.as_ref()
            .is_some_and(|(group, at)| group == audit::truncate(group_id) && at.elapsed() < MAX_COMMIT_PAUSE)
    }

    /// Notes that a Fetch reports the takeover at this time. False if an earlier one has done so, or if the client
    /// has connected since.
    pub(crate) fn report_takeover(&self, time: Instant) -> bool {
        let mut informed_at = self.informed_at.lock();
        let is_news = *informed_at < time;
        *informed_at = time.max(*informed_at);
        is_news
    }

    /// The connection to the leader for an authenticated client of replica `node_id`. Reauthentication cannot change
    /// the principal. Returns `None` if the client has switched to or from a delegation token.
    pub(crate) fn upstream(
        &self,
        route: &Arc<LeaderRoute>,
        node_id: i32,
        budget: &ResponseBudget,
    ) -> Option<&Upstream> {
        let upstream = self.upstream.get_or_init(|| {
            let client = ForwardedClient {
                node_id,
                listener: self.listener.name.clone(),
                address: self.peer,
                principal: self.caller.principal.clone(),
                has_token_login: self.has_token_login(),
                mechanism: self.mechanism(),
                software: self.software().cloned(),
            };
            Upstream::start(Arc::clone(route), client, budget.clone())
        });
        (upstream.has_token_login == self.has_token_login()).then_some(upstream)
    }

    /// Whether a replica has forwarded a request of this connection.
    pub(crate) fn has_upstream(&self) -> bool {
        self.upstream.get().is_some()
    }

    /// The session of a new connection, which must still authenticate if the listener uses SASL. A successful login
    /// raises the frame size limits.
    pub(crate) fn before_login(
        listener: Arc<Listener>,
        peer: SocketAddr,
        bounds: &Arc<FrameBounds>,
    ) -> Session {
        let login = listener
            .login
            .as_ref()
            .map(|options| Arc::new(Login::new(Arc::clone(options), Arc::clone(bounds))));
        Session { login, ..Session::new(listener, peer) }
    }

    /// The client as the authorizer and the audit log see it.
    pub(crate) fn caller(&self) -> &Caller {
        &self.caller
    }

    /// Who the client is, as `Type:name`.
    pub(crate) fn principal(&self) -> &str {
        &self.caller.principal
    }

    /// Who the client is, for quotas: its user without the type, and its client id.
    pub(crate) fn client(&self) -> Client<'_> {
        let user = self.caller.principal.split_once(':').map_or(&*self.caller.principal, |(_, name)| name);
        Client { user, client_id: &self.client_id }
    }

    /// The client's address as ACLs compare it.
    pub(crate) fn host(&self) -> IpAddr {
        self.caller.host
    }

    /// The name of the listener that accepted the connection.
    pub(crate) fn listener_name(&self) -> &str {
        &self.listener.name
    }

    /// The login of a connection that authenticates with SASL.
    pub(crate) fn login(&self) -> Option<&Arc<Login>> {
        self.login.as_ref()
    }

    /// The certificate that the client presented to this node.
    pub(crate) fn certificate(&self) -> Option<&ClientCertificate> {
        self.certificate.as_deref()
    }

    /// Keeps the client's certificate, and takes the principal from it if it names one.
    pub(crate) fn set_certificate(&mut self, certificate: Arc<ClientCertificate>) {
        if let Some(name) = certificate.name() {
            self.set_principal(&format!("User:{name}"));
        }
        self.certificate = Some(certificate);
    }

    /// Held by a Produce from its beginning until it is submitted or queued, so that later ones cannot pass it.
    pub(crate) fn produce_order(&self) -> &tokio::sync::Mutex<ProduceOrder> {
        &self.produces.order
    }

    pub(crate) fn produce_window(&self) -> &Arc<Mutex<ProduceWindow>> {
        &self.produces.window
    }

    pub(crate) fn written_partitions(&self) -> &Mutex<Option<WrittenPartitions>> {
        &self.produces.written
    }

    pub(crate) fn unproven_duplicates(&self) -> &Arc<UnprovenDuplicates> {
        &self.produces.unproven
    }

    /// Notes that the connection has ended.
    pub(crate) fn close(&self) {
        self.produces.is_closed.store(true, Ordering::Relaxed);
    }

    /// Whether the connection has ended.
    pub(crate) fn is_closed(&self) -> bool {
        self.produces.is_closed.load(Ordering::Relaxed)
    }

    /// Notes that the node should send this client elsewhere before it stops.
    pub(crate) fn warn_before_stop(&self) {
        self.needs_warning.store(true, Ordering::Relaxed);
    }

    /// Notes the client library.
    pub(crate) fn set_software(&self, name: &str, version: &str) {
        self.library.get_or_init(|| ClientLibrary::parse(name, version));
    }

    /// The name and the version of the client library, if it has sent them.
    pub(crate) fn software(&self) -> Option<&[String; 2]> {
        self.library.get().map(|library| &library.software)
    }

    /// Whether the client is one of those that the workaround is for.
    pub(crate) fn needs(&self, workaround: Workaround) -> bool {
        workaround.applies_to(self.library.get(), &self.client_id)
    }

    /// The client as telemetry describes it.
    pub(crate) fn identity(&self, instance_id: Uuid) -> ClientIdentity {
        let software = self.software().cloned();
        let [software_name, software_version] = software.unwrap_or_else(|| ["unknown"; 2].map(str::to_owned));
        ClientIdentity {
            instance_id,
            client_id: self.client_id.to_string(),
            software_name,
            software_version,
            address: self.peer,
            principal: self.caller.principal.to_string(),
        }
    }

    /// A reference that is alive until the connection ends.
    pub(crate) fn connection(&self) -> ConnectionRef {
        Arc::downgrade(&self.library) as ConnectionRef
    }

    /// The client has proved who it is.
    pub(crate) fn set_principal(&mut self, principal: &str) {
        self.caller.principal = Text::from(principal);
    }

    /// The address that this client connects to.
    pub(crate) fn advertised(&self) -> &AdvertisedAddress {
        &self.listener.advertised
    }

    /// Takes the principal of the login. Requests under way keep the session that they began with.
    pub(crate) fn take_principal(session: &mut Arc<Session>) {
        let principal = session.login.as_ref().and_then(|login| login.principal());
        if let Some(principal) = principal.filter(|principal| *principal != session.caller.principal) {
            Arc::make_mut(session).caller.principal = principal;
        }
    }

    /// Notes the client id of a request header. Requests under way keep the session that they began with.
    pub(crate) fn set_client_id(session: &mut Arc<Session>, client_id: Option<&Text>) {
        let client_id = client_id.map_or("", |id| id);
        if session.client_id != client_id {
            // A copy: a slice of the frame would keep the whole frame in memory.
            Arc::make_mut(session).client_id = Text::from(client_id);
        }
    }
}
