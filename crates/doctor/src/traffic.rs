//! Applies the rules to the frames between clients and any Kafka cluster.
//!
//! A proxy knows less than a broker. It learns the names of topics from Metadata, the last record of a partition from
//! Fetch responses, and a timeout only when the producer is refused.

mod fetches;
mod pending;
mod topics;

use crate::event::{Ending, Membership, Partition, ProducerKey, Sender, TransactionalRequest};
use crate::finding::Finding;
use crate::findings::{Findings, Update};
use crate::observer::Observer;
use crate::silence::Silences;
use crate::table::Table;
use bytes::Bytes;
use fetches::Fetches;
use ottla_wire::messages::{
    AddOffsetsToTxnResponse, AddPartitionsToTxnResponse, EndTxnResponse, FetchResponse,
    InitProducerIdRequest, InitProducerIdResponse, OffsetCommitResponse, ProduceResponse,
    TxnOffsetCommitResponse,
};
use ottla_wire::{ErrorCode, Message, Reader, frame};
use pending::{Body, PendingRequest, Row};
use std::collections::{BTreeSet, VecDeque};
use std::net::SocketAddr;
use topics::Topics;

const MAX_CONNECTIONS: usize = 10_000;
/// A client has at most five Produce requests in flight if it is transactional.
const MAX_PENDING_PER_CONNECTION: usize = 16;
/// Bytes that the arrays of one decoded message may take.
const MAX_DECODED_BYTES: usize = 16 << 20;

/// The state of the rules for all connections of a proxy.
#[derive(Debug)]
pub struct Traffic {
    connections: Table<u64, Connection>,
    rules: Rules,
    findings: Findings,
}

#[derive(Debug)]
struct Connection {
    address: SocketAddr,
    library: Option<[String; 2]>,
    pending: VecDeque<PendingRequest>,
}

#[derive(Debug, Default)]
struct Rules {
    observer: Observer,
    topics: Topics,
    fetches: Fetches,
}

/// A response that is being read.
struct Exchange<'a> {
    now: i64,
    connection: u64,
    sender: Sender<'a>,
    version: i16,
    body: Reader,
}

impl<'a> Exchange<'a> {
    fn decode<M: Message>(&mut self) -> Option<M> {
        M::decode(&mut self.body, self.version).ok()
    }

    fn of(&self, transactional_id: &'a str, producer: ProducerKey) -> TransactionalRequest<'a> {
        TransactionalRequest { now: self.now, sender: self.sender, transactional_id, producer }
    }
}

impl Traffic {
    /// Creates the state for a proxy with no connections.
    pub fn new(silences: Silences) -> Traffic {
        let mut findings = Findings::default();
        findings.silence(silences);
        Traffic { connections: Table::new(MAX_CONNECTIONS), rules: Rules::default(), findings }
    }

    /// A client has connected from this address.
    pub fn opened(&mut self, connection: u64, address: SocketAddr) {
        self.connections
            .insert_absent(connection, Connection { address, library: None, pending: VecDeque::new() });
    }

    /// A connection has ended.
    pub fn closed(&mut self, connection: u64) {
        self.connections.remove(&connection);
    }

    /// Notes a request, which is given without its length prefix. One that cannot be decoded is ignored.
    pub fn request(&mut self, connection: u64, frame: &Bytes) {
        let Some(connection) = self.connections.get_mut(&connection) else { return };
        match PendingRequest::read(frame, &mut self.rules.topics) {
            Some(PendingRequest { body: Body::ApiVersions(library), .. }) => {
                connection.library = Some(library)
            }
            Some(request) => {
                if connection.pending.len() == MAX_PENDING_PER_CONNECTION {
                    connection.pending.pop_front();
                }
                connection.pending.push_back(request);
            }
            None => {}
        }
    }

    /// Notes a response, which is given without its length prefix. Returns the findings that are new.
    pub fn response(&mut self, now: i64, connection: u64, frame: &Bytes) -> Vec<Finding> {
        self.apply_rules(now, connection, frame);
        let names = |key| self.rules.topics.name(key);
        let symptoms = self.rules.observer.take_symptoms();
        let updates = symptoms.into_iter().map(|symptom| self.findings.record(now, symptom, &names));
        updates
            .filter_map(|update| if let Update::New(finding) = update { Some(*finding) } else { None })
            .collect()
    }

    /// The findings of the last hour.
    pub fn findings(&self, now: i64) -> Vec<Finding> {
        self.findings.list(now)
    }

    fn apply_rules(&mut self, now: i64, number: u64, frame: &Bytes) -> Option<()> {
        let connection = self.connections.get_mut(&number)?;
        let correlation_id = i32::from_be_bytes(*frame.first_chunk()?);
        let position =
            connection.pending.iter().position(|request| request.correlation_id == correlation_id)?;
        let request = connection.pending.remove(position)?;
        let (_, body) = frame::read_response_header(frame, request.key, request.version).ok()?;
        let sender = Sender {
            client_id: &request.client_id,
            address: connection.address,
            library: connection.library.as_ref(),
        };
        let body = body.with_memory_limit(MAX_DECODED_BYTES);
        self.rules.apply(
            &request.body,
            Exchange { now, connection: number, sender, version: request.version, body },
        )
    }
}

impl Rules {
    fn apply<'a>(&mut self, request: &'a Body, mut exchange: Exchange<'a>) -> Option<()> {
        match request {
            Body::ApiVersions(_) => {}
            Body::Heartbeat(member) => self.observer.heartbeat(exchange.now, member),
            Body::Metadata => self.topics.learn(&exchange.decode()?),
            Body::Fetch { is_uncommitted } => {
                let response: FetchResponse = exchange.decode()?;
                self.fetches.read(
                    &response,
                    &exchange,
                    *is_uncommitted,
                    &mut self.topics,
                    &mut self.observer,
                );
            }
            Body::OffsetFetch { group, partitions } => {
                self.observer.positions_requested(
                    exchange.now,
                    exchange.sender,
                    group,
                    partitions.iter().copied(),
                );
            }
            Body::InitProducerId(request) => self.init_producer_id(request, exchange)?,
            Body::Produce { transactional_id, producer, batches } => {
                let response = exchange.decode()?;
                self.produce(&exchange.of(transactional_id, *producer), batches, &response);
            }
            Body::AddPartitions { transactional_id, producer } => {
                let response: AddPartitionsToTxnResponse = exchange.decode()?;
                let rows = response
                    .results_by_topic_v3_and_below
                    .iter()
                    .flat_map(|topic| &topic.results_by_partition);
                self.check(
                    &exchange.of(transactional_id, *producer),
                    rows.map(|row| row.partition_error_code),
                );
            }
            Body::AddOffsets { transactional_id, producer } => {
                let response: AddOffsetsToTxnResponse = exchange.decode()?;
                self.check(&exchange.of(transactional_id, *producer), [response.error_code]);
            }
            Body::EndTxn { transactional_id, producer, is_commit } => {
                let response: EndTxnResponse = exchange.decode()?;
                self.check(&exchange.of(transactional_id, *producer), [response.error_code]);
                if response.error_code == 0 {
                    let ending = if *is_commit { Ending::Commit } else { Ending::Abort };
                    // The consumer might bypass the proxy.
                    self.observer.set_sees_all_fetches(self.fetches.has_any());
                    let position = |partition, offset| self.fetches.position(partition, offset);
                    self.observer.ended(exchange.now, transactional_id, ending, &position);
                }
            }
            Body::TxnOffsetCommit { transactional_id, producer, group, member, offsets } => {
                let response: TxnOffsetCommitResponse = exchange.decode()?;
                let codes =
                    || response.topics.iter().flat_map(|topic| &topic.partitions).map(|row| row.error_code);
                let request = exchange.of(transactional_id, *producer);
                self.check(&request, codes());
                // A client aborts or retries after any error.
                if codes().all(|code| code == 0) {
                    self.observer.offsets_sent(
                        &request,
                        Membership { group, member },
                        offsets.iter().copied(),
                    );
                }
            }
            Body::OffsetCommit { group, member, offsets } => {
                let response: OffsetCommitResponse = exchange.decode()?;
                if response.topics.iter().flat_map(|topic| &topic.partitions).all(|row| row.error_code == 0) {
                    let membership = Membership { group, member };
                    self.observer.offsets_committed(exchange.sender, membership, offsets.iter().copied());
                    // Skip admin clients: they have not fetched, and may know of a later end offset.
                    for (partition, offset) in offsets.iter().filter(|_| !member.is_empty()) {
                        let position = self.fetches.position(*partition, *offset);
                        self.observer.plain_position(
                            exchange.sender,
                            membership,
                            *partition,
                            *offset,
                            position,
                        );
                    }
                }
            }
        }
        Some(())
    }

    fn init_producer_id<'a>(
        &mut self,
        request: &'a InitProducerIdRequest,
        mut exchange: Exchange<'a>,
    ) -> Option<()> {
        let transactional_id = request.transactional_id.as_deref()?;
        let response: InitProducerIdResponse = exchange.decode()?;
        let previous = ProducerKey { id: request.producer_id, epoch: request.producer_epoch };
        let is_new = previous.id < 0;
        match ErrorCode(response.error_code) {
            ErrorCode::NONE if is_new => {
                let granted = ProducerKey { id: response.producer_id, epoch: response.producer_epoch };
                self.observer.claimed(exchange.now, transactional_id, true);
                self.observer
                    .started(&exchange.of(transactional_id, granted), request.transaction_timeout_ms.into());
            }
            ErrorCode::CONCURRENT_TRANSACTIONS => {
                self.observer.claimed(exchange.now, transactional_id, is_new)
            }
            code => self.check(&exchange.of(transactional_id, previous), [code.0]),
        }
        Some(())
    }

    fn produce(&mut self, request: &TransactionalRequest<'_>, batches: &[Row], response: &ProduceResponse) {
        let mut written = Vec::new();
        let mut codes = BTreeSet::new();
        for topic in &response.responses {
            let Some(key) = self.topics.key(&topic.name, topic.topic_id) else { continue };
            for row in &topic.partition_responses {
                codes.insert(row.error_code);
                let partition = Partition { topic: key, index: row.index };
                let batch =
                    batches.iter().find(|(known, _)| *known == partition).filter(|_| row.error_code == 0);
                written.extend(
                    batch.map(|(_, count)| {
                        (partition, row.base_offset..row.base_offset.saturating_add(*count))
                    }),
                );
            }
        }
        self.check(request, codes);
        if !written.is_empty() {
            self.observer.produced(request, written.into_iter());
        }
    }

    /// Reports a refusal that may be due to an outdated epoch. After a timeout, Apache Kafka also uses
    /// INVALID_TXN_STATE for that.
    fn check(&mut self, request: &TransactionalRequest<'_>, codes: impl IntoIterator<Item = i16>) {
        let outdated =
            [ErrorCode::PRODUCER_FENCED, ErrorCode::INVALID_PRODUCER_EPOCH, ErrorCode::INVALID_TXN_STATE];
        if codes.into_iter().any(|code| outdated.contains(&ErrorCode(code))) {
            self.observer.infer_timeout(request.now, request.transactional_id);
            self.observer.refused(request);
        }
    }
}
