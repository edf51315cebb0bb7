//! Serves the clients whose requests a replica forwards. [`crate::peers::forwarding`] is the replica's side.

use super::Leader;
use crate::api::Dispatch;
use crate::limits::FrameBounds;
use crate::net::{CloseReason, Connection, ConnectionInfo, RequestReader, ResponseWriter};
use crate::peers::forwarding::{ForwardedClient, LEADER_IS_FULL};
use crate::peers::network::PeerStream;
use crate::peers::requests::PeerRequest;
use crate::security::listeners::Listener;
use ottla_wire::messages::EnvelopeResponse;
use std::io;
use std::sync::Arc;
use tokio::time::Instant;

impl Leader {
    /// Serves a replica's client as if it were one of the leader's own authenticated clients.
    pub(super) async fn serve_client(
        &self,
        mut stream: PeerStream,
        mut request: PeerRequest,
        number: u64,
    ) -> io::Result<()> {
        let client = ForwardedClient::decode(&mut request)?;
        let context = &self.context;
        let Some(_counted) = context.host.settings().connections().admit_forwarded(context.metrics()) else {
            let refusal = EnvelopeResponse { error_code: LEADER_IS_FULL.0, ..Default::default() };
            return request.respond(&mut stream, &refusal).await;
        };
        let served = context.listeners.iter().find(|listener| listener.name() == &*client.listener);
        let served =
            served.ok_or_else(|| io::Error::other(format!("no listener is named {}", client.listener)))?;
        let listener = Arc::new(Listener { login: None, ..Listener::clone(&served.listener) });
        request.respond(&mut stream, &EnvelopeResponse::default()).await?;

        let info = ConnectionInfo { number, peer: client.address, certificate: None };
        let dispatch = Arc::new(Dispatch::new(Arc::clone(context), listener).for_client(client));
        let (source, sink) = tokio::io::split(stream);
        let limits = Arc::new(context.limits.clone());
        let budget = Arc::clone(&context.request_budget);
        let reader = RequestReader::new(source, budget, Arc::clone(&limits), FrameBounds::of_requests());
        let peer = info.peer;
        let connection = Connection::new(dispatch, limits, info, reader, ResponseWriter::new(sink));
        let reason = connection.serve(self.stop.subscribe()).await;
        if let CloseReason::Refused(why) = reason
            && let Some(suppressed) = self.refusals.admit(Instant::now().into_std())
        {
            tracing::warn!(%peer, why, suppressed, "the connection of a forwarded client was closed");
        }
        Ok(())
    }
}
