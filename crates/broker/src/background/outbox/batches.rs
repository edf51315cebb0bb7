//! Turns rows into batches that have passed every check of a Produce. Nothing is appended until all of them have.

use super::encoding::{self, Encoded};
use super::halt::{Halt, Refusal, Subject};
use crate::api::{OwnBatchError, check_own_batch};
use crate::background::topic_io::{Appender, size};
use crate::context::{Context, random_topic_id};
use crate::security::authorizer::{Resource, Rights};
use crate::security::caller::Caller;
use crate::work::{self, AnswerCharge, Pool};
use ottla_core::catalog::{CreateTopics, NewTopic, TopicRef, check_name, is_internal};
use ottla_core::partitions::ProduceBatch;
use ottla_outbox::{OutboxConfig, Record, Row, Transaction};
use ottla_types::acl::Operation;
use ottla_types::{ProducerEpoch, ProducerId, TopicId, TopicPartition, next_sequence, partition_of};
use ottla_wire::batch::{BatchBuilder, Header, NewRecord};
use ottla_wire::codec::Compression;
use std::collections::BTreeMap;
use std::net::Ipv4Addr;
use std::sync::Arc;

/// The batches for successive Produce commands, each of which takes one batch per partition.
pub(super) type Waves = Vec<Vec<ProduceBatch>>;

/// The identity that ACLs see.
pub(super) fn caller(config: &OutboxConfig) -> Caller {
    Caller {
        principal: config.principal.clone().into(),
        host: Ipv4Addr::LOCALHOST.into(),
        listener: "outbox".into(),
    }
}

/// A row with the index of its transaction.
#[derive(Clone, Copy)]
struct Entry<'a> {
    transaction: usize,
    row: &'a Row,
    record: &'a Record,
}

pub(super) struct Batcher<'a> {
    pub(super) ctx: &'a Arc<Context>,
    pub(super) config: &'a OutboxConfig,
    pub(super) transactions: &'a [Transaction],
    pub(super) producer: (ProducerId, ProducerEpoch),
    /// The last sequence number of the open transaction in each partition.
    pub(super) sequences: &'a BTreeMap<TopicPartition, i32>,
}

impl Batcher<'_> {
    /// Also returns the new last sequence numbers.
    pub(super) async fn build(&self) -> Result<(Waves, BTreeMap<TopicPartition, i32>), Halt> {
        let mut waves = Waves::new();
        let mut sequences = self.sequences.clone();
        let encoded = self.encode().await?;
        for (at, entries) in self.route(&encoded).await? {
            let mut rest = &entries[..];
            let mut wave = 0;
            while !rest.is_empty() {
                let batch =
                    self.batch(at, sequences.get(&at).map_or(0, |last| next_sequence(*last)), rest).await?;
                rest = &rest[batch.summary.record_count as usize..];
                sequences.insert(at, batch.summary.last_sequence());
                if waves.len() == wave {
                    waves.push(Vec::new());
                }
                waves[wave].push(batch);
                wave += 1;
            }
        }
        Ok((waves, sequences))
    }

    fn refusal(&self, index: usize, row: &Row, why: String) -> Halt {
        Refusal { index, origin: self.transactions[index].origin, subject: Subject::Row(row.clone()), why }
            .into()
    }

    /// The record of each row, or none at all if the rows' own need no schema.
    async fn encode(&self) -> Result<Vec<Encoded>, Halt> {
        if !encoding::uses_registry(self.config) {
            return Ok(Vec::new());
        }
        let rows = self.transactions.iter().flat_map(|transaction| &transaction.rows);
        let records = rows.map(|row| row.record.clone()).collect();
        encoding::encode(self.ctx, self.config, records).await
    }

    async fn route<'a>(
        &'a self,
        encoded: &'a [Encoded],
    ) -> Result<BTreeMap<TopicPartition, Vec<Entry<'a>>>, Halt> {
        let mut encoded = encoded.iter();
        let mut topics = BTreeMap::new();
        let mut routes = BTreeMap::<_, Vec<_>>::new();
        for (index, transaction) in self.transactions.iter().enumerate() {
            for row in &transaction.rows {
                let record = encoded.next().unwrap_or(&row.record);
                let record = record.as_ref().map_err(|why| self.refusal(index, row, why.clone()))?;
                if !topics.contains_key(&record.topic) {
                    let topic =
                        self.topic(&record.topic).await?.map_err(|why| self.refusal(index, row, why))?;
                    topics.insert(&record.topic, topic);
                }
                let (topic, partitions) = topics[&record.topic];
                let partition = match &record.key {
                    Some(key) => partition_of(key, partitions),
                    // Each commit has the next epoch, so records without a key move on to the next partition.
                    None => i32::from(self.producer.1.0) % partitions,
                };
                routes.entry(TopicPartition { topic, partition }).or_default().push(Entry {
                    transaction: index,
                    row,
                    record,
                });
            }
        }
        Ok(routes)
    }

    /// The id and the partition count of a topic, or why the outbox cannot write to it.
    async fn topic(&self, name: &str) -> Result<Result<(TopicId, i32), String>, Halt> {
        let Context { host, authorizer, given_settings, randomness, .. } = &**self.ctx;
        let caller = caller(self.config);
        let rights = Rights::new(authorizer, host.settings().access(), &caller);
        let denied = |operation| {
            Ok(Err(format!("{} lacks the {operation} permission on the topic {name}", caller.principal)))
        };
        if let Err(error) = check_name(name) {
            return Ok(Err(error.to_string()));
        } else if is_internal(name) {
            return Ok(Err(format!("the topic {name} is internal")));
        } else if !rights.allows(Operation::Write, Resource::Topic(name)) {
            return denied(Operation::Write);
        }
        let find = |name: String| {
            host.peek(move |shard, _, _| {
                shard.catalog().topic_named(&name).map(|topic| (topic.id, topic.partitions))
            })
        };
        if let Some(topic) = find(name.to_owned()).await? {
            return Ok(Ok(topic));
        } else if !given_settings.auto_create_topics {
            return Ok(Err(format!(
                "the topic {name} does not exist, and auto.create.topics.enable is false"
            )));
        } else if !rights.probes(Operation::Create, Resource::Cluster)
            && !rights.allows(Operation::Create, Resource::Topic(name))
        {
            return denied(Operation::Create);
        }
        let topic = NewTopic {
            name: name.to_owned(),
            id: random_topic_id(randomness).map_err(Halt::waiting)?,
            partitions: -1,
            replication_factor: -1,
            assignments: Vec::new(),
            configs: BTreeMap::new(),
        };
        let results = host.submit(CreateTopics { topics: vec![topic], validate_only: false }).await?;
        // A client may have created the topic first.
        match (find(name.to_owned()).await?, results.into_iter().find_map(Result::err)) {
            (Some(topic), _) => Ok(Ok(topic)),
            (None, Some(error)) => Ok(Err(format!("the topic {name} cannot be created: {error}"))),
            (None, None) => Err(Halt::waiting(format!("the topic {name} was deleted"))),
        }
    }

    /// A batch with as many of the entries as fit, and at least one.
    async fn batch(
        &self,
        at: TopicPartition,
        sequence: i32,
        entries: &[Entry<'_>],
    ) -> Result<ProduceBatch, Halt> {
        let Entry { transaction, row, record } = entries[0];
        let rule = self.ctx.host.settings().batch_rule(&TopicRef::Id(at.topic));
        // Every consumer can read gzip.
        let codec = rule.compression.map_or(Compression::Gzip, |(codec, _)| codec);
        let (setting, limit) = match codec {
            Compression::None => ("max.message.bytes", rule.max_bytes.unsigned_abs() as usize),
            _ => ("the limit before compression", rule.max_decompressed),
        };
        // A blocked relay checks its row again and again, so a hopeless one is not even copied.
        let value_bytes = record.value.as_ref().map_or(0, |value| value.len());
        if value_bytes > limit {
            let why = format!(
                "in the topic {}, {setting} is {limit}, but the value has {value_bytes}",
                record.topic
            );
            return Err(self.refusal(transaction, row, why));
        }
        // The topic's codec may enlarge incompressible records.
        let max_bytes = Appender::new(self.ctx, at).max_bytes / 8 * 7;
        let timestamp = self.ctx.host.live().now().0;
        let (id, epoch) = self.producer;
        // Only a record that may not fit otherwise is compressed here. It has its batch to itself.
        let codec = if row.bytes().max(value_bytes) > max_bytes { codec } else { Compression::None };
        let mut builder = BatchBuilder::new(codec).producer(id.0, epoch.0, sequence).transactional(true);
        let mut headers = Vec::new();
        for Entry { row, record, .. } in entries {
            headers.clear();
            headers.push(Header { key: b"id", value: Some(row.id.as_bytes()) });
            for (index, value) in &record.headers {
                headers.push(Header {
                    key: self.config.headers[*index].header.as_bytes(),
                    value: value.as_deref(),
                });
            }
            let record = NewRecord {
                timestamp,
                key: record.key.as_deref(),
                value: record.value.as_deref(),
                headers: &headers,
            };
            if !builder.is_empty() && builder.size() + size(&record) > max_bytes {
                break;
            }
            builder.push(&record);
        }
        let build = async move {
            if codec != Compression::None {
                work::move_to(Pool::Batches).await;
            }
            builder.build()
        };
        let (payload, _) = self.ctx.work.run(Box::pin(build), AnswerCharge::default()).await;
        check_own_batch(self.ctx, at, payload.map_err(Halt::waiting)?).await.map_err(|error| match error {
            OwnBatchError::Unavailable(why) => Halt::waiting(why),
            OwnBatchError::Record(index, why) => {
                let Entry { transaction, row, record } = entries[index];
                self.refusal(transaction, row, format!("in the topic {}, {why}", record.topic))
            }
        })
    }
}
