//! The witness of early acknowledgements: a replica that holds the leader's records until they are durable (T-306).
//!
//! ```text
//!     replica ── offer ──▶ leader          the leader appoints one replica in the log
//!     witness ◀─ records ─ leader          early replies wait for the confirmation in the next request
//!     witness ◀─ recall ── next leader     the witness stops confirming, and returns what the log lacks (T-308)
//! ```
//! docs/internals/early-acks.md explains why this is safe.

mod appointment;
mod messages;
mod recall;

pub(super) use appointment::WitnessPost;
pub(super) use recall::{recover_records, respond_to_recall};

use super::monitor::Monitor;
use super::witness_memory::EncodedShipment;
use crate::peers::requests;
use crate::peers::service::PrivateService;
use messages::{Confirmation, ShipmentMessage};
use ottla_types::record::NodeAddress;
use std::convert::Infallible;
use std::io;

/// On a replica: offers to be the witness, and holds what the leader sends. Each connection is a new term.
pub(super) async fn volunteer(
    monitor: &Monitor,
    leader: &NodeAddress,
    node_id: i32,
) -> io::Result<Infallible> {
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
