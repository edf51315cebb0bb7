//! The leader chooses one of the replicas that offer to be its witness, feeds it, and replaces it if it is slow.
//!
//! A replica in another zone is preferred, so that the loss of a zone takes only one of the two nodes.

use super::messages::{self, Confirmation, ShipmentMessage};
use crate::context::Context;
use crate::host::{Host, Shipment};
use crate::peers::network::PeerStream;
use crate::peers::requests::PeerRequest;
use crate::timing::{
    CANDIDATE_WAIT, SLOW_CONFIRMATION, SLOW_WITNESS_PENALTY, WITNESS_PROBE_INTERVAL, WITNESS_TIMEOUT,
};
use ottla_core::transactions::WitnessCommand;
use ottla_types::record::{NodeAddress, Witness};
use std::collections::BTreeMap;
use std::convert::Infallible;
use std::io;
use std::pin::pin;
use tokio::sync::{Mutex, MutexGuard, watch};
use tokio::time::{Instant, sleep, timeout};

/// A witness is replaced after this many slow confirmations in a row.
const MAX_SLOW_CONFIRMATIONS: usize = 8;

/// The post of the witness, which one connection holds at a time.
#[derive(Debug, Default)]
pub(in crate::cluster) struct WitnessPost {
    holder: Mutex<()>,
    /// Each waiting candidate in another zone has a receiver.
    preferred_candidates: watch::Sender<()>,
    /// When each replica was last dismissed for being slow or silent, by node id.
    slow_since: ottla_sync::Mutex<BTreeMap<i32, Instant>>,
}

/// A replica's connection, and its last request, which the leader has not answered yet.
struct Link {
    stream: PeerStream,
    request: PeerRequest,
}

/// Dismisses the witness however its connection ends.
struct Appointment<'a> {
    host: &'a Host,
    term: u64,
}

impl Drop for Appointment<'_> {
    fn drop(&mut self) {
        self.host.change_witness(WitnessCommand::Dismiss(self.term));
    }
}

impl Link {
    /// Responds to the last request, and returns the number that the next one confirms.
    async fn exchange(&mut self, shipment: &ShipmentMessage) -> io::Result<u64> {
        let exchange = async {
            self.request.respond_private(&mut self.stream, shipment).await?;
            self.request = PeerRequest::read(&mut self.stream).await?;
            Ok(self.request.decode_private::<Confirmation>()?.confirmed)
        };
        timeout(WITNESS_TIMEOUT, exchange).await?
    }

    async fn probe(&mut self) -> io::Result<()> {
        self.exchange(&ShipmentMessage::default()).await.map(drop)
    }
}

impl WitnessPost {
    /// Serves the connection of a replica that offers to be the witness.
    pub(in crate::cluster) async fn serve(
        &self,
        context: &Context,
        stream: PeerStream,
        mut request: PeerRequest,
    ) -> io::Result<Infallible> {
        let Confirmation { term, node_id, host, port, .. } = request.decode_private()?;
        let address = NodeAddress { host, port: port.try_into().map_err(io::Error::other)? };
        let host = &context.host;
        let mut link = Link { stream, request };

        let _holder = self.wait_for_turn(context, &mut link, node_id).await?;
        link.probe().await?;
        let _appointment = Appointment { host, term };
        host.change_witness(WitnessCommand::Appoint(Witness { node_id, address, term, records: 0 }));
        tracing::info!(node_id, "appointed a witness for early acknowledgements");
        let Err(error) = self.feed(context, &mut link, term, node_id).await;
        if error.kind() == io::ErrorKind::TimedOut {
            self.slow_since.lock().insert(node_id, Instant::now());
        }
        tracing::info!(node_id, reason = %error, "dismissed the witness");
        Err(error)
    }

    fn is_preferred(&self, context: &Context, node_id: i32) -> bool {
        let was_slow =
            self.slow_since.lock().get(&node_id).is_some_and(|since| since.elapsed() < SLOW_WITNESS_PENALTY);
        !was_slow && is_in_other_zone(context, node_id)
    }

    /// Whether a replica should be, or remain, the witness.
    fn is_wanted(&self, host: &Host, is_preferred: bool) -> bool {
        let is_best = is_preferred || self.preferred_candidates.is_closed();
        is_best && host.settings().early_acks.needs_witness()
    }

    async fn wait_for_turn(
        &self,
        context: &Context,
        link: &mut Link,
        node_id: i32,
    ) -> io::Result<MutexGuard<'_, ()>> {
        let mut candidacy = None;
        loop {
            if candidacy.is_none() && self.is_preferred(context, node_id) {
                candidacy = Some(self.preferred_candidates.subscribe());
            }
            if !self.is_wanted(&context.host, candidacy.is_some()) {
                sleep(CANDIDATE_WAIT).await;
            } else if let Ok(holder) = timeout(CANDIDATE_WAIT, self.holder.lock()).await {
                return Ok(holder);
            }
            link.probe().await?;
        }
    }

    async fn feed(
        &self,
        context: &Context,
        link: &mut Link,
        term: u64,
        node_id: i32,
    ) -> io::Result<Infallible> {
        let host = &context.host;
        let is_preferred = self.is_preferred(context, node_id);
        let mut confirmed = 0;
        let mut slow_confirmations = 0;
        while slow_confirmations < MAX_SLOW_CONFIRMATIONS {
            let mut next = pin!(host.next_shipment(term, confirmed));
            let Shipment { durable, first, records, end } = loop {
                if !self.is_wanted(host, is_preferred) {
                    return Err(io::Error::other(
                        "it is not needed, or a replica in another zone is available",
                    ));
                }
                match timeout(WITNESS_PROBE_INTERVAL, &mut next).await {
                    Ok(shipment) => break shipment.map_err(io::Error::other)?,
                    Err(_) => link.probe().await?,
                }
            };
            let records: Vec<_> = records.iter().map(messages::encode).collect();
            host.metrics().witness_bytes.add(records.iter().map(|entry| entry.len() as u64).sum());
            let sent = Instant::now();
            confirmed = link.exchange(&ShipmentMessage { durable, first, records }).await?;
            let is_slow = sent.elapsed() > SLOW_CONFIRMATION && context.reader.durable() >= end;
            slow_confirmations = if is_slow { slow_confirmations + 1 } else { 0 };
        }
        Err(io::Error::new(io::ErrorKind::TimedOut, "it confirms too slowly"))
    }
}

fn is_in_other_zone(context: &Context, node_id: i32) -> bool {
    let nodes = context.nodes();
    let zone_of = |id: i32| nodes.iter().find(|node| node.id == id).map(|node| &node.zone);
    zone_of(node_id) != zone_of(context.node_id)
}
