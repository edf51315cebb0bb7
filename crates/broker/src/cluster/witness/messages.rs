//! The messages of the services `witness` and `recall`. They carry records in the format of the log.

use bytes::Bytes;
use ottla_store::{decode_record, encode_record};
use ottla_types::record::{LogRecord, PartitionRecord};
use std::io;

/// The request of a replica. The first one of a connection is its offer.
#[derive(Clone, PartialEq, prost::Message)]
pub(super) struct Confirmation {
    #[prost(fixed64, tag = "1")]
    pub(super) term: u64,
    #[prost(int32, tag = "2")]
    pub(super) node_id: i32,
    /// The replica's internal address.
    #[prost(string, tag = "3")]
    pub(super) host: String,
    #[prost(uint32, tag = "4")]
    pub(super) port: u32,
    /// The number after the last record that the replica has received.
    #[prost(uint64, tag = "5")]
    pub(super) confirmed: u64,
}

/// See [`crate::host::Shipment`].
#[derive(Clone, PartialEq, prost::Message)]
pub(super) struct ShipmentMessage {
    #[prost(uint64, tag = "1")]
    pub(super) durable: u64,
    #[prost(uint64, tag = "2")]
    pub(super) first: u64,
    #[prost(bytes = "bytes", repeated, tag = "3")]
    pub(super) records: Vec<Bytes>,
}

#[derive(Clone, PartialEq, prost::Message)]
pub(super) struct RecallRequest {
    #[prost(fixed64, tag = "1")]
    pub(super) term: u64,
    /// The number of the first record that the log lacks.
    #[prost(uint64, tag = "2")]
    pub(super) first: u64,
}

#[derive(Clone, PartialEq, prost::Message)]
pub(super) struct RecallResponse {
    /// False if the node cannot vouch for the term, usually because it has restarted.
    #[prost(bool, tag = "1")]
    pub(super) is_complete: bool,
    #[prost(bytes = "bytes", repeated, tag = "2")]
    pub(super) records: Vec<Bytes>,
}

pub(super) fn encode(record: &LogRecord) -> Bytes {
    let mut entry = Vec::new();
    let payload = encode_record(record, &mut entry);
    entry.extend_from_slice(payload);
    entry.into()
}

pub(super) fn decode(entry: &Bytes) -> io::Result<LogRecord> {
    let mut decoded = decode_record(entry).map_err(io::Error::other)?;
    if let (LogRecord::Partitions(PartitionRecord::BatchAppended(batch)), Some(start)) =
        (&mut decoded.record, decoded.payload)
    {
        batch.payload = entry.slice(start..);
    }
    Ok(decoded.record)
}
