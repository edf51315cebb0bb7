//! Both sides of a recall, which ends the term of a witness and returns its records (T-308).

use super::messages::{RecallRequest, RecallResponse};
use crate::cluster::monitor::Monitor;
use crate::cluster::witness_memory::WitnessMemory;
use crate::peers::forwarding::RECONNECT_PAUSE;
use crate::peers::network::{ClusterKey, PeerListener, PeerStream};
use crate::peers::requests::{self, PeerRequest};
use crate::peers::service::{PrivateService, Service};
use bytes::Bytes;
use ottla_types::record::Witness;
use std::convert::Infallible;
use std::io;
use tokio::time::{Instant, sleep, timeout_at};

/// Recalls the witness, which may be this process.
pub(super) async fn ask(monitor: &Monitor, witness: &Witness, deadline: Instant) -> io::Result<Vec<Bytes>> {
    let entries = match monitor.witness.recall(witness.term, witness.records) {
        None if witness.address != monitor.address => ask_until(monitor, witness, deadline).await?,
        own => own,
    };
    entries.ok_or_else(|| io::Error::other("it has restarted"))
}

/// The witness may be changing its role, so a failed connection is tried again. Clients wait meanwhile.
async fn ask_until(
    monitor: &Monitor,
    witness: &Witness,
    deadline: Instant,
) -> io::Result<Option<Vec<Bytes>>> {
    let request = RecallRequest { term: witness.term, first: witness.records };
    loop {
        let ask = async {
            let mut stream =
                timeout_at(deadline, requests::connect(&monitor.key, &witness.address)).await??;
            requests::call_private::<RecallResponse>(&mut stream, PrivateService::Recall, &request).await
        };
        match ask.await {
            Ok(response) => return Ok(response.is_complete.then_some(response.records)),
            Err(error) if Instant::now() + RECONNECT_PAUSE >= deadline => return Err(error),
            Err(_) => sleep(RECONNECT_PAUSE).await,
        }
    }
}

/// Responds to recalls while the process has no role, or cannot begin it because the bucket is stalled. Whether steps
/// survive must not depend on the state of their witness.
pub async fn serve_recalls(
    key: &ClusterKey,
    memory: &WitnessMemory,
    listener: &mut PeerListener,
) -> Infallible {
    let memory = memory.clone();
    let serve = move |stream, request| {
        let memory = memory.clone();
        async move { respond_to_recall(&memory, stream, request).await }
    };
    requests::serve_each(key, listener, serve).await
}

/// The witness's side. It closes the connection after any other request.
pub(in crate::cluster) async fn respond_to_recall(
    memory: &WitnessMemory,
    mut stream: PeerStream,
    mut request: PeerRequest,
) -> io::Result<()> {
    if request.service()? != Service::Private(PrivateService::Recall) {
        return Ok(());
    }
    let RecallRequest { term, first } = request.decode_private()?;
    let records = memory.recall(term, first);
    let response = RecallResponse { is_complete: records.is_some(), records: records.unwrap_or_default() };
    request.respond_private(&mut stream, &response).await
}
