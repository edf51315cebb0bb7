//! `ottla txn`: shows transactions and producers, and ends hanging transactions.

mod open;
mod requests;
mod story;

pub(super) use open::ongoing;

use crate::arguments::lookup;
use crate::arguments::position::now_ms;
use crate::connection::Connect;
use crate::failure::{Failure, refused};
use crate::output::advice::last_argument;
use crate::output::out::{Out, numbers};
use crate::output::terminal::say;
use clap::{Args, Subcommand};
use ottla_client::{Client, Producer, ProducerOptions, TopicPartition, all_ok, only};
use ottla_doctor::TransactionStory;
use ottla_wire::ErrorCode;
use ottla_wire::messages::describe_producers_response::ProducerState;
use ottla_wire::messages::describe_transactions_response::TransactionState as DescribedTransaction;
use ottla_wire::messages::list_transactions_response::TransactionState as ListedTransaction;
use ottla_wire::messages::write_txn_markers_request::{WritableTxnMarker, WritableTxnMarkerTopic};
use ottla_wire::messages::{ListTransactionsRequest, WriteTxnMarkersRequest};
use requests::{DescribeProducers, DescribeTransactions};
use serde_json::{Value, json};
use std::time::Duration;

const STATES: [&str; 8] = [
    "Empty",
    "Ongoing",
    "PrepareCommit",
    "PrepareAbort",
    "CompleteCommit",
    "CompleteAbort",
    "PrepareEpochFence",
    "Dead",
];

/// List and describe transactions, show a topic's producers, and end hanging transactions.
#[derive(Args)]
pub(crate) struct Txn {
    #[command(flatten)]
    connect: Connect,
    #[command(subcommand)]
    command: Command,
}

#[derive(Subcommand)]
enum Command {
    #[command(visible_alias = "ls")]
    List(List),
    /// Show a transactional id's state, its producer, the partitions in its transaction, and its recent transactions.
    Describe {
        /// The transactional id.
        id: String,
        /// Address or URL of any node's console [default: port 9080 if the bootstrap server uses port 9092]
        #[arg(long, value_name = "HOST:PORT")]
        http: Option<String>,
    },
    /// Show the idempotent and transactional producers on each partition of a topic.
    ///
    /// TXN-START is the first offset of a producer's open transaction. While the transaction is open, read_committed
    /// consumers cannot read past that offset. Use `ottla txn abort` to end a hanging transaction.
    Producers {
        /// Name of the topic.
        topic: String,
    },
    FindHanging(open::FindHanging),
    Abort(Abort),
    /// Fence the producer of a transactional id: abort its open transaction and prevent it from starting another.
    Fence {
        /// The transactional id.
        id: String,
    },
}

/// List transactional ids with their state.
#[derive(Args)]
struct List {
    /// Only list ids in this state (case-insensitive); may be repeated.
    #[arg(long, ignore_case = true, value_parser = STATES)]
    state: Vec<String>,
}

/// End a hanging transaction on one partition by writing an abort marker to it.
///
/// Use this for transactions that no coordinator knows about. If the transaction still has a transactional id, the
/// command aborts all of it and fences its producer, as `ottla txn fence` does.
#[derive(Args)]
struct Abort {
    /// The topic with the hanging transaction.
    #[arg(short, long)]
    topic: String,
    /// The partition with the hanging transaction.
    #[arg(short, long, value_name = "NUMBER")]
    partition: i32,
    /// The transaction's first offset in that partition, shown as TXN-START by `ottla txn producers`.
    #[arg(long, value_name = "OFFSET")]
    start_offset: i64,
}

impl Txn {
    pub(crate) async fn run(self, out: &mut Out) -> Result<(), Failure> {
        let client = self.connect.client().await?;
        let json = self.connect.is_json();
        match self.command {
            Command::List(list) => list.run(&client, json, out).await,
            Command::Describe { id, http } => {
                let described = describe(&client, &id).await?;
                let recent = story::read(&self.connect, http.as_deref(), &id).await?;
                show(&described, recent.as_deref(), json, out)
            }
            Command::Producers { topic } => producers(&client, &topic, json, out).await,
            Command::FindHanging(find) => find.run(&client, json, out).await,
            Command::Abort(abort) => abort.run(&client, json, out).await,
            Command::Fence { id } => fence(client, &id, json, out).await,
        }
    }
}

impl List {
    async fn run(self, client: &Client, json: bool, out: &mut Out) -> Result<(), Failure> {
        let is_given = |state: &&str| self.state.iter().any(|given| given.eq_ignore_ascii_case(state));
        let found = list(client, &STATES.into_iter().filter(is_given).collect::<Vec<_>>()).await?;
        if json {
            let found = found.iter().map(|txn| {
                json!({
                    "transactional_id": &*txn.transactional_id,
                    "state": &*txn.transaction_state,
                    "producer_id": txn.producer_id,
                })
            });
            return Ok(out.json(&Value::Array(found.collect()))?);
        }
        let row = |txn: &ListedTransaction| {
            vec![
                txn.transactional_id.to_string(),
                txn.transaction_state.to_string(),
                txn.producer_id.to_string(),
            ]
        };
        let rows: Vec<Vec<String>> = found.iter().map(row).collect();
        Ok(out.table(&["TRANSACTIONAL-ID", "STATE", "PRODUCER-ID"], &rows)?)
    }
}

/// The transactional ids in these states, or all, sorted.
async fn list(client: &Client, states: &[&str]) -> Result<Vec<ListedTransaction>, Failure> {
    let mut found: Vec<ListedTransaction> = Vec::new();
    let state_filters = states.iter().map(|state| (*state).into()).collect();
    for answer in client.call_all(ListTransactionsRequest { state_filters, ..Default::default() }).await? {
        refused(answer.error_code, "ListTransactions", || "all transactional ids".to_owned(), None)?;
        if let Some(unknown) = answer.unknown_state_filters.first() {
            return Err(Failure::new(format!(
                "the broker does not recognize the transaction state {:?}",
                &**unknown
            ))
            .remedy("Run `ottla txn list --help` to see the states."));
        }
        found.extend(answer.transaction_states);
    }
    found.sort_by(|a, b| a.transactional_id.cmp(&b.transactional_id));
    Ok(found)
}

async fn describe(client: &Client, id: &str) -> Result<DescribedTransaction, Failure> {
    match only(client.call_batch(&DescribeTransactions, [id.to_owned()]).await).map_err(Failure::from) {
        Err(failure) if failure.code() == Some(ErrorCode::TRANSACTIONAL_ID_NOT_FOUND) => {
            let known = list(client, &[]).await.unwrap_or_default();
            Err(failure.suggest(id, known.iter().map(|txn| &*txn.transactional_id)))
        }
        result => result,
    }
}

fn show(
    txn: &DescribedTransaction,
    recent: Option<&[TransactionStory]>,
    json: bool,
    out: &mut Out,
) -> Result<(), Failure> {
    let started = Some(txn.transaction_start_time_ms).filter(|start| *start >= 0);
    if json {
        let topics: serde_json::Map<String, Value> =
            txn.topics.iter().map(|t| (t.topic.to_string(), json!(t.partitions.to_vec()))).collect();
        return Ok(out.json(&json!({
            "transactional_id": &*txn.transactional_id,
            "state": &*txn.transaction_state,
            "producer_id": txn.producer_id,
            "producer_epoch": txn.producer_epoch,
            "timeout_ms": txn.transaction_timeout_ms,
            "start_time_ms": started,
            "partitions": topics,
            "recent_transactions": recent,
        }))?);
    }
    out.line(format!("transactional id {}, state {}", txn.transactional_id, txn.transaction_state))?;
    out.line(format!("producer id {}, epoch {}", txn.producer_id, txn.producer_epoch))?;
    out.line(format!("timeout {} ms", txn.transaction_timeout_ms))?;
    if let Some(age) = started.map(|started| now_ms().saturating_sub(started)) {
        out.line(format!("started {}.{:03} s ago", age / 1000, age % 1000))?;
    }
    for topic in &txn.topics {
        out.line(format!("writes to {}[{}]", topic.topic, numbers(&topic.partitions.to_vec())))?;
    }
    story::print(recent.unwrap_or_default(), out)
}

async fn producers(client: &Client, topic: &str, json: bool, out: &mut Out) -> Result<(), Failure> {
    let known = lookup::topic(client, topic).await?;
    let mut rows: Vec<(i32, ProducerState)> = Vec::new();
    for (at, states) in all_ok(client.call_batch(&DescribeProducers, known.all_partitions()).await)? {
        rows.extend(states.into_iter().map(|state| (at.partition, state)));
    }
    if json {
        let rows = rows.iter().map(|(partition, state)| {
            json!({
                "partition": partition,
                "producer_id": state.producer_id,
                "producer_epoch": state.producer_epoch,
                "last_sequence": state.last_sequence,
                "last_timestamp": state.last_timestamp,
                "coordinator_epoch": state.coordinator_epoch,
                "transaction_start": Some(state.current_txn_start_offset).filter(|start| *start >= 0),
            })
        });
        return Ok(out.json(&Value::Array(rows.collect()))?);
    }
    let number = |number: i64| if number < 0 { "-".to_owned() } else { number.to_string() };
    let rows = rows.iter().map(|(partition, state)| {
        vec![
            partition.to_string(),
            state.producer_id.to_string(),
            state.producer_epoch.to_string(),
            number(state.last_sequence.into()),
            number(state.last_timestamp),
            number(state.current_txn_start_offset),
        ]
    });
    let headings = ["PARTITION", "PRODUCER-ID", "EPOCH", "LAST-SEQUENCE", "LAST-TIMESTAMP", "TXN-START"];
    Ok(out.table(&headings, &rows.collect::<Vec<_>>())?)
}

impl Abort {
    async fn run(self, client: &Client, json: bool, out: &mut Out) -> Result<(), Failure> {
        let Abort { topic, partition, start_offset } = &self;
        lookup::topic(client, topic).await?.leader(*partition)?;
        let states =
            only(client.call_batch(&DescribeProducers, [TopicPartition::new(topic, *partition)]).await)?;
        let hanging = states.iter().find(|state| state.current_txn_start_offset == *start_offset);
        let Some(hanging) = hanging.filter(|state| state.current_txn_start_offset >= 0) else {
            let what = format!(
                "no open transaction starts at offset {start_offset} of partition {partition} of topic {topic:?}"
            );
            return Err(Failure::new(what).remedy(format!(
                "Run `ottla txn producers {}` and look at TXN-START to see the open ones.",
                last_argument(topic)
            )));
        };
        match open::owner_of(&ongoing(client).await?, hanging.producer_id, topic, *partition) {
            None => self.write_marker(client, hanging).await?,
            // After a marker on one partition, the producer could still commit the rest and see no error.
            Some(owner) if owner.transaction_state == "Ongoing" => {
                start_successor(client, owner).await?;
                say(format!(
                    "fenced transactional id {:?}, which aborts its transaction on all partitions",
                    &*owner.transactional_id
                ));
            }
            Some(owner) => {
                let id = &*owner.transactional_id;
                return Err(Failure::new(format!("the transaction of {id:?} is already ending")));
            }
        }
        let id = hanging.producer_id;
        let epoch = hanging.producer_epoch;
        if json {
            let aborted = json!({ "producer_id": id, "producer_epoch": epoch, "aborted": true });
            return Ok(out.json(&aborted)?);
        }
        Ok(out.line(format!(
            "aborted the transaction of producer {id}, epoch {epoch}, on partition {partition}"
        ))?)
    }

    async fn write_marker(&self, client: &Client, hanging: &ProducerState) -> Result<(), Failure> {
        let Abort { topic, partition, .. } = self;
        let marker = WritableTxnMarker {
            producer_id: hanging.producer_id,
            producer_epoch: i16::try_from(hanging.producer_epoch).unwrap_or(i16::MAX),
            transaction_result: false,
            coordinator_epoch: hanging.coordinator_epoch.max(0),
            topics: vec![WritableTxnMarkerTopic {
                name: topic.as_str().into(),
                partition_indexes: [*partition].into(),
                ..Default::default()
            }],
            ..Default::default()
        };
        let node = lookup::topic(client, topic).await?.leader(*partition)?;
        let request = WriteTxnMarkersRequest { markers: vec![marker], ..Default::default() };
        let answer = client.call(node, request).await?;
        let topics = answer.markers.iter().flat_map(|marker| &marker.topics);
        for result in topics.flat_map(|topic| &topic.partitions) {
            let about = || format!("partition {partition} of topic {topic:?}");
            refused(result.error_code, "WriteTxnMarkers", about, None)?;
        }
        Ok(())
    }
}

/// Initializes a producer with the id, which fences the previous one. The id keeps its transaction timeout.
async fn start_successor(client: &Client, known: &DescribedTransaction) -> Result<Producer, Failure> {
    let timeout = u64::try_from(known.transaction_timeout_ms).unwrap_or(60_000);
    let options = ProducerOptions {
        transactional_id: Some(known.transactional_id.to_string()),
        transaction_timeout: Duration::from_millis(timeout),
        ..Default::default()
    };
    Ok(Producer::start(client.clone(), options).await?)
}

async fn fence(client: Client, id: &str, json: bool, out: &mut Out) -> Result<(), Failure> {
    let (producer_id, epoch) = start_successor(&client, &describe(&client, id).await?).await?.identity();
    if json {
        return Ok(out.json(&json!({
            "transactional_id": id,
            "producer_id": producer_id.0,
            "producer_epoch": epoch.0,
        }))?);
    }
    Ok(out
        .line(format!("fenced {id}: epochs below {} of producer {} are rejected", epoch.0, producer_id.0))?)
}
