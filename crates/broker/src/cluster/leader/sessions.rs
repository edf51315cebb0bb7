//! The sessions of replicas. A replica is live while it has one.

use super::Leader;
use crate::api::LEVEL_FEATURE;
use crate::cluster::settings;
use crate::peers::network::PeerStream;
use crate::peers::requests::{PeerRequest, in_time};
use crate::timing::{PEER_TIMEOUT, REJOIN_TIMEOUT};
use ottla_core::nodes::{DeclareSettings, FIRST_LEVEL, RegisterNode, UnregisterNode};
use ottla_types::record::{NodeAddress, SharedSettings};
use ottla_wire::ErrorCode;
use ottla_wire::messages::{BrokerRegistrationRequest, BrokerRegistrationResponse};
use std::collections::BTreeSet;
use std::io;
use std::sync::Arc;
use std::sync::atomic::Ordering::Relaxed;
use tokio::time::sleep;

impl Leader {
    pub(super) async fn expire_absent_replicas(self: Arc<Self>) {
        if self.until_stop(sleep(REJOIN_TIMEOUT)).await.is_none() {
            return;
        }
        let nodes = self.context.host.cluster().nodes().borrow().clone();
        let sessions = self.sessions.lock();
        for address in nodes.iter().filter_map(|node| node.address()).filter(|one| !sessions.contains(one)) {
            tracing::warn!(address.host, address.port, "a node has not joined the new leader");
            self.context.host.submit_detached(UnregisterNode(address.clone()));
        }
    }

    /// The replica is live for as long as this runs (C-24). A leader that stops leaves it live for its successor.
    pub(super) async fn serve_session(
        &self,
        mut stream: PeerStream,
        mut request: PeerRequest,
    ) -> io::Result<()> {
        let message = request.decode()?;
        let declared = settings::declared(&message)?;
        let registration = registration(message);
        let address = match self.admit(&registration, &declared) {
            Ok(address) => address,
            Err(code) => {
                let response = BrokerRegistrationResponse { error_code: code.0, ..Default::default() };
                return request.respond(&mut stream, &response).await;
            }
        };
        self.monitor.sessions.fetch_add(1, Relaxed);
        let host = &self.context.host;
        host.submit_detached(DeclareSettings(address.clone(), declared));
        let session = async {
            let id = host.submit(registration).await.map_err(io::Error::other)?;
            let id = id.map_err(|error| io::Error::other(error.to_string()))?;
            tracing::info!(id, address.host, address.port, "a node has joined");
            let broker_epoch = self.context.reader.durable().0.cast_signed();
            request
                .respond(&mut stream, &BrokerRegistrationResponse { broker_epoch, ..Default::default() })
                .await?;
            let first = in_time(PeerRequest::read(&mut stream)).await?;
            self.serve_fetches(stream, first, PEER_TIMEOUT).await
        };
        let Err(error) = session.await;
        let is_silent = error.kind() == io::ErrorKind::TimedOut;
        tracing::info!(address.host, address.port, is_silent, "a node has left");
        let mut sessions = self.sessions.lock();
        sessions.remove(&address);
        self.monitor.sessions.fetch_sub(1, Relaxed);
        host.submit_detached(UnregisterNode(address));
        Err(error)
    }

    /// Begins a session, and returns the address that identifies the node.
    fn admit(
        &self,
        RegisterNode { listeners, max_level, .. }: &RegisterNode,
        declared: &SharedSettings,
    ) -> Result<NodeAddress, ErrorCode> {
        if *max_level < self.context.host.cluster().level() {
            return Err(ErrorCode::UNSUPPORTED_VERSION);
        }
        let own: BTreeSet<&str> = self.context.listeners.iter().map(|listener| listener.name()).collect();
        let has_same_names = own == listeners.iter().map(|(name, _)| name.as_str()).collect();
        let is_changing = declared.version != self.settings.version;
        let (_, address) = listeners
            .first()
            .filter(|_| has_same_names || is_changing)
            .ok_or(ErrorCode::INVALID_REGISTRATION)?;
        let is_new = self.sessions.lock().insert(address.clone());
        is_new.then(|| address.clone()).ok_or(ErrorCode::DUPLICATE_BROKER_REGISTRATION)
    }
}

fn registration(request: BrokerRegistrationRequest) -> RegisterNode {
    let listeners = request.listeners.iter();
    let listeners = listeners
        .map(|one| (one.name.to_string(), NodeAddress { host: one.host.to_string(), port: one.port }));
    let level = request.features.iter().find(|feature| &*feature.name == LEVEL_FEATURE);
    RegisterNode {
        max_level: level.map_or(FIRST_LEVEL, |level| level.max_supported_version),
        zone: request.rack.as_ref().map(String::from),
        listeners: listeners.collect(),
        internal: None,
    }
}
