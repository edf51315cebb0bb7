//! The witness of early acknowledgements: a replica that holds the leader's records until they are durable (T-306).
//!
//! ```text
//!     replica ── offer ──▶ leader          the leader appoints one replica in the log
//!     witness ◀─ records ─ leader          early replies wait for the confirmation in the next request
//!     witness ◀─ recall ── next leader     the witness stops confirming, and returns what the log lacks (T-308)
//! ```
//! docs/internals/early-acks.md explains why this is safe.

mod appointment;
mod detour;
mod messages;
mod recall;
mod takeover;

pub(super) use appointment::WitnessPost;
pub(super) use detour::assist_recalls;
pub(super) use recall::respond_to_recall;
pub use recall::serve_recalls;
pub(super) use takeover::recover_records;

use super::monitor::Monitor;
use super::witness_memory::EncodedShipment;
use crate::peers::requests;
use crate::peers::service::PrivateService;
use crate::timing::STOP_STEP_TIMEOUT;
use messages::{Confirmation, ShipmentMessage};
use ottla_core::Shard;
use ottla_types::record::NodeAddress;
use std::convert::Infallible;
use std::future::pending;
use std::io;
use std::time::Duration;
use tokio::time::{Instant, sleep};

const DISMISSAL_POLL_INTERVAL: Duration = Duration::from_millis(10);

/// On a replica: offers to be the witness, and holds what the leader sends. Each connection is a new term.
pub(super) async fn volunteer(
    monitor: &Monitor,
    leader: &NodeAddress,
    node_id: i32,
) -> io::Result<Infallible> {
    let mut is_retiring = monitor.is_retiring.subscribe();
    tokio::select! {
        biased;
        _ = is_retiring.wait_for(|is_retiring| *is_retiring) => {}
        failed = hold_records(monitor, leader, node_id) => return failed,
    }
    pending().await
}

/// On a replica that is about to stop: gives up the post, and waits until the log no longer names this node. A crash
/// of the leader would otherwise look like the loss of both.
pub(super) async fn retire(monitor: &Monitor, node_id: i32) {
    monitor.is_retiring.send_replace(true);
    let end = Instant::now() + STOP_STEP_TIMEOUT;
    let is_witness =
        move |shard: &Shard| shard.transactions().witness().is_some_and(|one| one.node_id == node_id);
    while Instant::now() < end
        && monitor.host.peek(move |shard, _, _| is_witness(shard)).await.unwrap_or(false)
    {
        sleep(DISMISSAL_POLL_INTERVAL).await;
    }
}

async fn hold_records(monitor: &Monitor, leader: &NodeAddress, node_id: i32) -> io::Result<Infallible> {
    let mut stream = requests::connect(&monitor.key, leader).await?;
    let term = monitor.witness.new_term();
    let NodeAddress { host, port } = monitor.address.clone();
    let mut confirmation = Confirmation { term, node_id, host, port: port.into(), confirmed: 0 };
    loop {
        let ShipmentMessage { durable, first, records } =
            requests::call_private(&mut stream, PrivateService::Witness, &confirmation).await?;
        // A response without records only keeps the connection alive, and may precede the appointment.
        if !records.is_empty() {
            let shipment = EncodedShipment { durable, first, records };
            confirmation.confirmed = monitor.witness.hold(term, shipment).map_err(io::Error::other)?;
        }
    }
}
