//! The bytes that cross zones if nodes and clients are spread evenly, and each client uses a node in its own zone.
//! `cargo xtask bench fleet` compares this with a count on the wire.

use super::super::Traffic;
use super::Load;
use ottla_disk_format::GROUP_HEADER;

/// The overhead of a forwarded Produce request and its response, including TLS framing but not the batch.
const REQUEST_BYTES: f64 = 170.0;
/// The size of a reference to a batch in a data object, plus its row in the response.
const REFERENCE_BYTES: f64 = 135.0;
/// Producers that wait for an object put several batches into a request. This is fitted to the benchmark.
const REFERENCES_PER_REQUEST: f64 = 2.3;
/// The bytes per batch in the flush jobs that the leader sends to replicas, as measured in the benchmark.
const JOB_ENTRY_BYTES: f64 = 25.0;
/// The overhead of a batch's log record, excluding the batch itself.
const ENTRY_BYTES: f64 = 100.0;
/// The size of a replica's poll for log updates, plus a response that names one slot.
const NEWS_BYTES: f64 = 260.0;
/// A replica's health reports, each with a handshake, and its requests for jobs and numbers.
const IDLE_BYTES_PER_SECOND: f64 = 2000.0;
/// A shipment to the witness and its confirmation, without the records.
const SHIPMENT_BYTES: f64 = 180.0;
/// The steps of a small transaction that wait for the witness in turn, and the bytes of its records besides batches.
const SHIPMENTS_PER_TRANSACTION: f64 = 3.0;
const TRANSACTION_BYTES: f64 = 300.0;
/// About one slot for each commit of the database.
const WAL_SLOTS_PER_SECOND: f64 = 1000.0;

impl Load {
    pub(in super::super) fn traffic(&self) -> Vec<Traffic> {
        // The share of the nodes that are not in the leader's zone.
        let remote = 1.0 - 1.0 / self.zones.min(self.nodes);
        let remote_replicas = remote * self.nodes;
        let batches = self.bytes_per_second / self.request_bytes;
        let uploaded = self.uploaded_by_node() * self.nodes;
        let logged = self.bytes_per_second - uploaded;
        let references = uploaded / self.request_bytes;
        let requests = batches - references + references / REFERENCES_PER_REQUEST;
        let slots = match self.requests().iter().find(|one| one.purpose == "log") {
            Some(puts) => puts.per_second,
            None => requests.min(WAL_SLOTS_PER_SECOND),
        };
        let forwarded = logged + references * REFERENCE_BYTES + requests * REQUEST_BYTES;
        // Each group reads a partition in one of the zones, and a zone receives a batch once.
        let reading_zones = (self.zones.min(self.nodes) - 1.0) * (1.0 - remote.powf(self.groups));
        let headers = batches * ENTRY_BYTES + slots * GROUP_HEADER as f64;
        let pushed = logged * reading_zones + headers * remote_replicas;
        let jobs = batches * JOB_ENTRY_BYTES * remote_replicas / (self.nodes - 1.0).max(1.0);
        // The leader prefers a witness in another zone.
        let witnessed = match self.transactions_per_second {
            Some(commits) if self.uses_witness() && remote > 0.0 => {
                let shipments = requests + commits * (SHIPMENTS_PER_TRANSACTION - 1.0);
                logged + batches * ENTRY_BYTES + commits * TRANSACTION_BYTES + shipments * SHIPMENT_BYTES
            }
            _ => 0.0,
        };
        let rows = [
            ("producers' requests to the leader", remote * forwarded),
            ("log, sent to replicas", if self.is_pushed() { pushed } else { 0.0 }),
            ("log, sent to the witness", witnessed),
            ("coordination", remote_replicas * (slots * NEWS_BYTES + IDLE_BYTES_PER_SECOND) + jobs),
            ("log, sent to the WAL", if self.has_wal { remote * (logged + headers) } else { 0.0 }),
        ];
        let row = |(purpose, bytes_per_second): (&str, f64)| Traffic {
            purpose: purpose.to_owned(),
            bytes_per_second,
        };
        rows.into_iter().map(row).filter(|row| row.bytes_per_second > 0.0).collect()
    }
}
