//! Which node of a cluster a client sends a request to. A client has a connection to any node, and a second one to the
//! coordinator that FindCoordinator names.

use super::{Care, Client, Connection, PATIENCE};
use crate::network::node_named;
use crate::plan::NODES;
use ottla_wire::ApiKey;
use ottla_wire::messages::FindCoordinatorRequest;

/// The connections of a client apart from the one that it uses at the moment.
#[derive(Default)]
pub(super) struct Route {
    /// The node for all requests that need no coordinator; any node if there is none.
    pub(super) pinned: Option<usize>,
    /// InitProducerId then needs the coordinator.
    pub(super) is_transactional: bool,
    uses_coordinator: bool,
    other: Option<Connection>,
}

impl Route {
    fn needs_coordinator(&self, key: ApiKey) -> bool {
        match key {
            ApiKey::INIT_PRODUCER_ID => self.is_transactional,
            ApiKey::PRODUCE
            | ApiKey::FETCH
            | ApiKey::METADATA
            | ApiKey::FIND_COORDINATOR
            | ApiKey::CREATE_TOPICS => false,
            _ => true,
        }
    }
}

impl Client {
    /// A client that uses one node, and the coordinator.
    pub(crate) fn pinned_to(mut self, node: usize) -> Client {
        self.route.pinned = Some(node);
        self
    }

    pub(crate) fn set_transactional(&mut self) {
        self.route.is_transactional = true;
    }

    /// Makes the connection for an API the current one, and connects if there is none. None if that fails.
    pub(super) async fn connect_to_node(&mut self, key: ApiKey) -> Option<()> {
        let needs_coordinator = self.route.needs_coordinator(key);
        self.select(needs_coordinator);
        // Metadata moves a consumer to another node, which may have applied less of the log.
        if key == ApiKey::FETCH && !self.world.is_calm() && self.random.per_mille(500) {
            self.hang_up();
        }
        if self.connection.is_some() {
            return Some(());
        }
        let any = self.random.within(0..NODES as u64) as usize;
        // A client may remember a coordinator that no longer leads.
        let is_outdated = !self.world.is_calm() && self.random.per_mille(100);
        let node = match needs_coordinator {
            false => self.route.pinned.unwrap_or(any),
            true if is_outdated => any,
            true => Box::pin(self.find_coordinator()).await?,
        };
        self.select(needs_coordinator);
        let (writer, reader) = self.world.network.as_ref()?.connect(node)?;
        self.world.say(format_args!("{} connects to node {node} for {}", self.name, key.name()));
        self.connection = Some(Connection { writer, reader });
        Some(())
    }

    fn select(&mut self, uses_coordinator: bool) {
        if std::mem::replace(&mut self.route.uses_coordinator, uses_coordinator) != uses_coordinator {
            std::mem::swap(&mut self.connection, &mut self.route.other);
        }
    }

    async fn find_coordinator(&mut self) -> Option<usize> {
        let request = FindCoordinatorRequest { key: self.id.clone(), ..Default::default() };
        node_named(&self.ask(&request, 3, Care::Late, PATIENCE).await.ok()?.host)
    }
}
