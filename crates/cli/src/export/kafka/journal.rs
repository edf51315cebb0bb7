//! What an export has done, as JSON records in a topic of the destination.
//!
//! The journal is written in transactions, so a new run fences an earlier one that is still alive.

use super::leaders::await_topics;
use super::offset_map::{Stretch, Translation};
use crate::failure::Failure;
use crate::topic_requests::{self, NewTopic};
use ottla_client::{Client, Consumer, Isolation, Producer, ProducerOptions, Record, Start};
use ottla_wire::ErrorCode;
use serde::{Deserialize, Serialize};
use std::collections::BTreeMap;
use std::time::{Duration, Instant};

/// The names of journals begin with this.
pub(super) const PREFIX: &str = "_ottla-export-";
const FETCH_WAIT: Duration = Duration::from_millis(200);
/// A record must stay below a broker's default limit, and the SQL has a few lines for each partition of a group.
const SQL_PIECE_CHARS: usize = 100_000;

#[derive(Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub(super) enum Entry {
    /// The copy of a topic begins, or begins again. The ids are those of the topic in the two clusters.
    Topic {
        name: String,
        source_id: String,
        destination_id: String,
        time: i64,
    },
    /// These records are about to be sent.
    Records {
        topic: String,
        partition: i32,
        stretch: Stretch,
    },
    /// These topics have all records that were committed before this time.
    CaughtUp {
        topics: Vec<String>,
        time: i64,
    },
    /// The source may have removed tombstones of this topic before they were copied.
    Late {
        topic: String,
    },
    /// A piece of the outcome's SQL.
    Sql(String),
    Finished {
        groups: usize,
        notes: Vec<String>,
    },
}

/// The result of `--finish`.
#[derive(Clone, Default)]
pub(super) struct Outcome {
    pub(super) groups: usize,
    pub(super) sql: String,
    /// What remains to be done, as sentences.
    pub(super) notes: Vec<String>,
}

pub(super) struct TopicCopy {
    pub(super) source_id: String,
    pub(super) destination_id: String,
    /// When its copy began, or was last complete.
    pub(super) complete_at: i64,
    pub(super) is_late: bool,
    /// Those that have records.
    pub(super) partitions: BTreeMap<i32, PartitionCopy>,
}

pub(super) struct PartitionCopy {
    pub(super) last: Stretch,
    /// The end of the copy. It can lie inside the last stretch.
    pub(super) end: i64,
}

impl TopicCopy {
    pub(super) fn end(&self, partition: i32) -> i64 {
        self.partitions.get(&partition).map_or(0, |copy| copy.end)
    }
}

#[derive(Default)]
struct State {
    topics: BTreeMap<String, TopicCopy>,
    outcome: Outcome,
    is_finished: bool,
}

/// The positions to translate in each partition of each topic.
pub(super) type Translations = BTreeMap<String, BTreeMap<i32, BTreeMap<i64, Translation>>>;

pub(super) struct Journal {
    client: Client,
    producer: Producer,
    pub(super) name: String,
    state: State,
}

impl Journal {
    pub(super) async fn open(client: &Client, source_id: &str) -> Result<Journal, Failure> {
        let name = format!("{PREFIX}{source_id}");
        let config = [("cleanup.policy", "delete"), ("retention.ms", "-1"), ("retention.bytes", "-1")];
        let config = config.map(|(key, value)| (key.to_owned(), value.to_owned())).into();
        let topic = NewTopic { name: name.clone(), partitions: Some(1), replication_factor: None, config };
        match topic_requests::create(client, &[topic], false).await.check() {
            Err(refusal) if refusal.failure.code() != Some(ErrorCode::TOPIC_ALREADY_EXISTS) => {
                return Err(refusal.into());
            }
            _ => await_topics(client, &[(&name, 1)]).await?,
        };
        let options = ProducerOptions { transactional_id: Some(name.clone()), ..ProducerOptions::default() };
        let producer = Producer::start(client.clone(), options).await?;
        let mut state = State::default();
        replay(client, &name, |entry| state.apply(entry)).await?;
        Ok(Journal { client: client.clone(), producer, name, state })
    }

    pub(super) fn topics(&self) -> &BTreeMap<String, TopicCopy> {
        &self.state.topics
    }

    /// None until the export is finished.
    pub(super) fn outcome(&self) -> Option<&Outcome> {
        self.state.is_finished.then_some(&self.state.outcome)
    }

    /// Notes how much of a partition's last stretch has arrived.
    pub(super) fn set_end(&mut self, topic: &str, partition: i32, end: i64) {
        if let Some(copy) =
            self.state.topics.get_mut(topic).and_then(|copy| copy.partitions.get_mut(&partition))
        {
            copy.end = end;
        }
    }

    /// Stores all entries or none.
    pub(super) async fn append(&mut self, entries: Vec<Entry>) -> Result<(), Failure> {
        if entries.is_empty() {
            return Ok(());
        }
        let record = |entry: &Entry| Record {
            value: Some(serde_json::json!(entry).to_string().into()),
            ..Record::default()
        };
        self.producer.begin().await?;
        self.producer.send(&self.name, Some(0), entries.iter().map(record).collect()).await?;
        self.producer.commit().await?;
        entries.into_iter().for_each(|entry| self.state.apply(entry));
        Ok(())
    }

    pub(super) async fn finish(&mut self, Outcome { groups, sql, notes }: Outcome) -> Result<(), Failure> {
        let characters = Vec::from_iter(sql.chars());
        let pieces = characters.chunks(SQL_PIECE_CHARS).map(|piece| Entry::Sql(piece.iter().collect()));
        self.append(pieces.chain([Entry::Finished { groups, notes }]).collect()).await
    }

    /// Reads the journal again, because only the last stretch of each partition is in memory.
    pub(super) async fn translate(&self, wanted: &mut Translations) -> Result<(), Failure> {
        replay(&self.client, &self.name, |entry| match entry {
            Entry::Topic { name, .. } => {
                let positions = wanted.get_mut(&name).into_iter().flat_map(BTreeMap::values_mut);
                positions
                    .flat_map(BTreeMap::values_mut)
                    .for_each(|translation| *translation = Translation::default());
            }
            Entry::Records { topic, partition, stretch } => {
                let positions = wanted.get_mut(&topic).and_then(|partitions| partitions.get_mut(&partition));
                positions
                    .into_iter()
                    .flatten()
                    .for_each(|(position, translation)| translation.consider(*position, &stretch));
            }
            _ => {}
        })
        .await
    }
}

impl State {
    fn apply(&mut self, entry: Entry) {
        match entry {
            Entry::Topic { name, source_id, destination_id, time } => {
                let copy = TopicCopy {
                    source_id,
                    destination_id,
                    complete_at: time,
                    is_late: false,
                    partitions: BTreeMap::new(),
                };
                self.topics.insert(name, copy);
            }
            Entry::Records { topic, partition, stretch } => {
                if let Some(copy) = self.topics.get_mut(&topic) {
                    copy.partitions.insert(partition, PartitionCopy { end: stretch.end(), last: stretch });
                }
            }
            Entry::CaughtUp { topics, time } => {
                for topic in topics {
                    self.topics.entry(topic).and_modify(|copy| copy.complete_at = time);
                }
            }
            Entry::Late { topic } => drop(self.topics.entry(topic).and_modify(|copy| copy.is_late = true)),
            Entry::Sql(piece) => self.outcome.sql += &piece,
            Entry::Finished { groups, notes } => {
                self.outcome.groups = groups;
                self.outcome.notes = notes;
                self.is_finished = true;
            }
        }
    }
}

async fn replay(client: &Client, name: &str, mut visit: impl FnMut(Entry)) -> Result<(), Failure> {
    // Kafka writes the marker of a transaction after it has acknowledged its end, so the stable offset can lag.
    let end = client.start_offsets(name, &[0], Start::Latest, Isolation::ReadUncommitted).await?;
    let end = end.get(&0).copied().unwrap_or_default();
    let mut consumer = Consumer::new(client, Isolation::ReadCommitted);
    consumer.assign(name, 0, 0);
    let mut position = 0;
    let mut last_progress = Instant::now();
    while position < end {
        for record in consumer.poll(FETCH_WAIT).await? {
            let entry = serde_json::from_slice(&record.value.unwrap_or_default());
            visit(entry.map_err(|error| {
                Failure::new(format!(
                    "offset {} of topic {name} is no entry of an export: {error}",
                    record.offset
                ))
            })?);
        }
        let reached = consumer.positions().first().map_or(end, |at| at.offset);
        if std::mem::replace(&mut position, reached) < reached {
            last_progress = Instant::now();
        } else if last_progress.elapsed() > client.options().patience {
            return Err(
                Failure::new(format!("topic {name} has a transaction that does not end")).into_outage()
            );
        }
    }
    Ok(())
}
