//! What the rules need of a request until its response arrives. It is copied, so that the frame can be freed.

use super::MAX_DECODED_BYTES;
use super::topics::Topics;
use crate::event::{MAX_NAME_BYTES, Partition, ProducerKey};
use bytes::Bytes;
use ottla_wire::batch::BatchHeader;
use ottla_wire::messages::{
    AddOffsetsToTxnRequest, AddPartitionsToTxnRequest, ApiVersionsRequest, ConsumerGroupHeartbeatRequest,
    EndTxnRequest, FetchRequest, HeartbeatRequest, InitProducerIdRequest, OffsetCommitRequest,
    OffsetFetchRequest, ProduceRequest, TxnOffsetCommitRequest,
};
use ottla_wire::{ApiKey, Message, Reader, Text, Uuid, frame};

/// The maximum number of partitions tracked per request.
const MAX_ROWS: usize = 256;

/// A partition with an offset, or with the number of records in its batch.
pub(super) type Row = (Partition, i64);

#[derive(Debug)]
pub(super) struct PendingRequest {
    pub(super) correlation_id: i32,
    pub(super) key: ApiKey,
    pub(super) version: i16,
    pub(super) client_id: String,
    pub(super) body: Body,
}

#[derive(Debug)]
pub(super) enum Body {
    /// The name and the version of the client library.
    ApiVersions([String; 2]),
    Metadata,
    /// The member id.
    Heartbeat(String),
    Fetch {
        is_uncommitted: bool,
    },
    InitProducerId(InitProducerIdRequest),
    Produce {
        transactional_id: String,
        producer: ProducerKey,
        batches: Vec<Row>,
    },
    AddPartitions {
        transactional_id: String,
        producer: ProducerKey,
    },
    AddOffsets {
        transactional_id: String,
        producer: ProducerKey,
    },
    EndTxn {
        transactional_id: String,
        producer: ProducerKey,
        is_commit: bool,
    },
    TxnOffsetCommit {
        transactional_id: String,
        producer: ProducerKey,
        group: String,
        member: String,
        offsets: Vec<Row>,
    },
    OffsetFetch {
        group: String,
        partitions: Vec<Partition>,
    },
    OffsetCommit {
        group: String,
        member: String,
        offsets: Vec<Row>,
    },
}

impl PendingRequest {
    /// None if no rule needs the request, or it cannot be decoded.
    pub(super) fn read(frame: &Bytes, topics: &mut Topics) -> Option<PendingRequest> {
        let (header, body) = frame::read_request_header(frame).ok()?;
        let key = header.api_key;
        let version = header.api_version;
        let body = Body::read(key, version, &mut body.with_memory_limit(MAX_DECODED_BYTES), topics)?;
        let client_id = header.client_id.as_deref().and_then(name).unwrap_or_default();
        Some(PendingRequest { correlation_id: header.correlation_id, key, version, client_id, body })
    }
}

/// None if it is too long to be examined.
fn name(text: &str) -> Option<String> {
    (text.len() <= MAX_NAME_BYTES).then(|| text.to_owned())
}

impl Body {
    fn read(key: ApiKey, version: i16, body: &mut Reader, topics: &mut Topics) -> Option<Body> {
        Some(match key {
            ApiKey::API_VERSIONS if version >= 3 => {
                let request = ApiVersionsRequest::decode(body, version).ok()?;
                Body::ApiVersions([
                    name(&request.client_software_name)?,
                    name(&request.client_software_version)?,
                ])
            }
            ApiKey::METADATA => Body::Metadata,
            ApiKey::HEARTBEAT => {
                Body::Heartbeat(name(&HeartbeatRequest::decode(body, version).ok()?.member_id)?)
            }
            ApiKey::CONSUMER_GROUP_HEARTBEAT => {
                Body::Heartbeat(name(&ConsumerGroupHeartbeatRequest::decode(body, version).ok()?.member_id)?)
            }
            ApiKey::FETCH => {
                Body::Fetch { is_uncommitted: FetchRequest::decode(body, version).ok()?.isolation_level != 1 }
            }
            ApiKey::INIT_PRODUCER_ID => {
                let request = InitProducerIdRequest::decode(body, version).ok()?;
                let transactional_id = Some(Text::from(name(request.transactional_id.as_deref()?)?));
                Body::InitProducerId(InitProducerIdRequest {
                    transactional_id,
                    unknown_tags: Default::default(),
                    ..request
                })
            }
            ApiKey::PRODUCE => produce(&ProduceRequest::decode(body, version).ok()?, topics)?,
            ApiKey::ADD_PARTITIONS_TO_TXN if version <= 3 => {
                let request = AddPartitionsToTxnRequest::decode(body, version).ok()?;
                let producer = ProducerKey {
                    id: request.v3_and_below_producer_id,
                    epoch: request.v3_and_below_producer_epoch,
                };
                Body::AddPartitions {
                    transactional_id: name(&request.v3_and_below_transactional_id)?,
                    producer,
                }
            }
            ApiKey::ADD_OFFSETS_TO_TXN => {
                let request = AddOffsetsToTxnRequest::decode(body, version).ok()?;
                let producer = ProducerKey { id: request.producer_id, epoch: request.producer_epoch };
                Body::AddOffsets { transactional_id: name(&request.transactional_id)?, producer }
            }
            ApiKey::END_TXN => {
                let request = EndTxnRequest::decode(body, version).ok()?;
                let producer = ProducerKey { id: request.producer_id, epoch: request.producer_epoch };
                Body::EndTxn {
                    transactional_id: name(&request.transactional_id)?,
                    producer,
                    is_commit: request.committed,
                }
            }
            ApiKey::TXN_OFFSET_COMMIT => {
                txn_offset_commit(&TxnOffsetCommitRequest::decode(body, version).ok()?, topics)?
            }
            ApiKey::OFFSET_COMMIT => {
                offset_commit(&OffsetCommitRequest::decode(body, version).ok()?, topics)?
            }
            ApiKey::OFFSET_FETCH => offset_fetch(&OffsetFetchRequest::decode(body, version).ok()?, topics)?,
            _ => return None,
        })
    }
}

fn produce(request: &ProduceRequest, topics: &mut Topics) -> Option<Body> {
    let transactional_id = name(request.transactional_id.as_deref()?)?;
    let mut producer = None;
    let mut batches = Vec::new();
    for topic in &request.topic_data {
        let Some(key) = topics.key(&topic.name, topic.topic_id) else { continue };
        for row in topic.partition_data.iter().take(MAX_ROWS - batches.len()) {
            let header = BatchHeader::parse(row.records.as_ref()?.chunks().first()?).ok()?;
            producer = Some(ProducerKey { id: header.producer_id, epoch: header.producer_epoch });
            batches.push((Partition { topic: key, index: row.index }, header.record_count.into()));
        }
    }
    Some(Body::Produce { transactional_id, producer: producer?, batches })
}

fn txn_offset_commit(request: &TxnOffsetCommitRequest, topics: &mut Topics) -> Option<Body> {
    let rows =
        request.topics.iter().filter_map(|topic| Some((topics.key(&topic.name, topic.topic_id)?, topic)));
    let rows = rows.flat_map(|(key, topic)| {
        topic
            .partitions
            .iter()
            .map(move |row| (Partition { topic: key, index: row.partition_index }, row.committed_offset))
    });
    Some(Body::TxnOffsetCommit {
        transactional_id: name(&request.transactional_id)?,
        producer: ProducerKey { id: request.producer_id, epoch: request.producer_epoch },
        group: name(&request.group_id)?,
        member: name(&request.member_id)?,
        offsets: rows.take(MAX_ROWS).collect(),
    })
}

fn offset_commit(request: &OffsetCommitRequest, topics: &mut Topics) -> Option<Body> {
    let rows =
        request.topics.iter().filter_map(|topic| Some((topics.key(&topic.name, topic.topic_id)?, topic)));
    let rows = rows.flat_map(|(key, topic)| {
        topic
            .partitions
            .iter()
            .map(move |row| (Partition { topic: key, index: row.partition_index }, row.committed_offset))
    });
    Some(Body::OffsetCommit {
        group: name(&request.group_id)?,
        member: name(&request.member_id)?,
        offsets: rows.take(MAX_ROWS).collect(),
    })
}

/// Reads only the first group, because a consumer requests just one.
fn offset_fetch(request: &OffsetFetchRequest, topics: &mut Topics) -> Option<Body> {
    let group = request.groups.first();
    let before_v8 =
        request.topics.iter().flatten().map(|topic| (&topic.name, Uuid::ZERO, &topic.partition_indexes));
    let from_v8 = (group.into_iter().flat_map(|group| group.topics.iter().flatten()))
        .map(|topic| (&topic.name, topic.topic_id, &topic.partition_indexes));
    let partitions = (before_v8.chain(from_v8))
        .filter_map(|(name, id, indexes)| Some((topics.key(name, id)?, indexes)))
        .flat_map(|(topic, indexes)| indexes.iter().map(move |index| Partition { topic, index }));
    Some(Body::OffsetFetch {
        group: name(group.map_or(&request.group_id, |group| &group.group_id))?,
        partitions: partitions.take(MAX_ROWS).collect(),
    })
}
