//! What is made from the bytes of recorded exchanges: a capture file, and the number of records.

use ottla_broker::{Exchange, TracedFrame};
use ottla_microscope::capture::PcapngWriter;
use ottla_microscope::conversation::{Connection, Time};
use ottla_wire::batch::split;
use ottla_wire::messages::{FetchResponse, ProduceRequest};
use ottla_wire::tables::Direction;
use ottla_wire::{ApiKey, Message, Records, frame};
use std::net::{IpAddr, Ipv4Addr, Ipv6Addr, SocketAddr};
use std::sync::Arc;

/// The broker's port in capture files. Wireshark decodes it as Kafka.
const KAFKA_PORT: u16 = 9092;
/// Bytes of the length prefix of a frame.
const PREFIX: usize = 4;

pub(super) fn is_cut(exchange: &Exchange) -> bool {
    exchange.request.is_cut() || exchange.response.as_ref().is_some_and(TracedFrame::is_cut)
}

/// Exchanges with a cut frame are left out: the frames after them could not be found in the stream.
pub(super) fn pcapng(exchanges: &[Arc<Exchange>]) -> Vec<u8> {
    let mut writer = PcapngWriter::new();
    let mut file = writer.header();
    for exchange in exchanges.iter().filter(|exchange| !is_cut(exchange)) {
        let client = exchange.peer;
        let host: IpAddr =
            if client.is_ipv4() { Ipv4Addr::LOCALHOST.into() } else { Ipv6Addr::LOCALHOST.into() };
        let connection =
            Connection { number: exchange.connection, client, server: SocketAddr::new(host, KAFKA_PORT) };
        let received = Time(exchange.received_at.saturating_mul(1_000_000));
        file.extend(writer.data(&connection, Direction::Request, received, &exchange.request.bytes));
        if let Some(response) = &exchange.response {
            let sent = Time(received.0.saturating_add_unsigned(exchange.stages.written.unwrap_or(0)));
            file.extend(writer.data(&connection, Direction::Response, sent, &response.bytes));
        }
    }
    file
}

/// The records in a Produce request or a Fetch response that was kept whole.
pub(super) fn record_count(exchange: &Exchange) -> Option<i64> {
    let body = |frame: &TracedFrame| (frame.bytes.len() >= PREFIX).then(|| frame.bytes.slice(PREFIX..));
    let count = |records: Records| -> i64 {
        split(&records.to_bytes())
            .map_while(Result::ok)
            .map(|batch| i64::from(batch.header().record_count))
            .sum()
    };
    match exchange.api {
        ApiKey::PRODUCE => {
            let (_, mut reader) = frame::read_request_header(&body(&exchange.request)?).ok()?;
            let topics = ProduceRequest::decode(&mut reader, exchange.version).ok()?.topic_data.into_iter();
            Some(topics.flat_map(|topic| topic.partition_data).filter_map(|one| one.records).map(count).sum())
        }
        ApiKey::FETCH => {
            let bytes = body(exchange.response.as_ref()?)?;
            let (_, mut reader) = frame::read_response_header(&bytes, exchange.api, exchange.version).ok()?;
            let topics = FetchResponse::decode(&mut reader, exchange.version).ok()?.responses.into_iter();
            Some(topics.flat_map(|topic| topic.partitions).filter_map(|one| one.records).map(count).sum())
        }
        _ => None,
    }
}
