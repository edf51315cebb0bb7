//! `ottla topic`: lists, creates, changes and deletes topics.

pub(crate) mod offsets;
mod repair_end;
mod undelete;

use super::configs::{self, Resource, Setting};
use crate::arguments::config_entry;
use crate::arguments::lookup::{self, TopicSelection};
use crate::connection::Connect;
use crate::failure::{Failure, refused};
use crate::output::out::{Out, numbers};
use clap::{Args, Subcommand};
use ottla_client::{Client, Node, Topic as TopicMetadata};
use ottla_wire::ErrorCode;
use ottla_wire::messages::create_partitions_request::CreatePartitionsTopic;
use ottla_wire::messages::create_topics_request::{CreatableTopic, CreatableTopicConfig};
use ottla_wire::messages::delete_topics_request::DeleteTopicState;
use ottla_wire::messages::{CreatePartitionsRequest, CreateTopicsRequest, DeleteTopicsRequest};
use serde_json::{Value, json};
use std::collections::BTreeMap;

/// How long a broker may take to carry out a change, in milliseconds.
const CHANGE_TIMEOUT: i32 = 30_000;
/// The number that stands for the default of the broker.
pub(crate) const BROKER_DEFAULT: i16 = -1;

/// List, create, describe, alter and delete topics.
#[derive(Args)]
pub(crate) struct Topic {
    #[command(flatten)]
    connect: Connect,
    #[command(subcommand)]
    command: Command,
}

#[derive(Subcommand)]
enum Command {
    /// List all topics with their partition counts.
    #[command(visible_alias = "ls")]
    List,
    Create(Create),
    Describe(Describe),
    Delete(Delete),
    Undelete(undelete::Undelete),
    Alter(Alter),
    Offsets(offsets::Offsets),
    #[command(visible_alias = "trim")]
    DeleteRecords(offsets::DeleteRecords),
    RepairEnd(repair_end::RepairEnd),
}

/// Create topics.
///
/// Run `ottla config --topic` to see the keys that --config accepts, with their defaults and descriptions.
#[derive(Args)]
struct Create {
    /// Names of the new topics: letters, digits, `.`, `_` and `-`.
    #[arg(required = true, value_name = "TOPIC")]
    names: Vec<String>,
    /// Number of partitions [default: the broker's default]
    #[arg(short, long, value_name = "N", allow_negative_numbers = true,
        value_parser = clap::value_parser!(i32).range(1..))]
    partitions: Option<i32>,
    /// Number of replicas [default: the broker's default]
    #[arg(short, long, value_name = "N", allow_negative_numbers = true,
        value_parser = clap::value_parser!(i16).range(1..))]
    replication_factor: Option<i16>,
    /// Set a topic config by its Kafka name, such as retention.ms=60000; may be repeated.
    #[arg(short, long, value_name = "NAME=VALUE", value_parser = config_entry)]
    config: Vec<(String, String)>,
    /// Do nothing if the topic already exists.
    #[arg(long)]
    if_not_exists: bool,
}

/// Show the partitions, leaders and configuration of the given topics, or of all topics.
#[derive(Args)]
#[command(mut_arg("topics", |topics| topics.required(false)))]
struct Describe {
    #[command(flatten)]
    selection: TopicSelection,
    /// Show every configuration key, including defaults, and where its value comes from.
    #[arg(short, long)]
    all: bool,
}

/// Delete topics and all their records. If any of the topics does not exist, nothing is deleted.
#[derive(Args)]
struct Delete {
    #[command(flatten)]
    selection: TopicSelection,
    /// Skip topics that do not exist.
    #[arg(long)]
    if_exists: bool,
    /// Show which topics would be deleted without deleting them.
    #[arg(long)]
    dry_run: bool,
}

/// Add partitions to topics, or change their configuration.
#[derive(Args)]
#[group(required = true, multiple = true)]
#[command(arg_required_else_help = true)]
struct Changes {
    /// New number of partitions. It can only be increased, and afterwards a key may map to a different partition.
    #[arg(short, long, value_name = "N", allow_negative_numbers = true,
        value_parser = clap::value_parser!(i32).range(1..))]
    partitions: Option<i32>,
    /// Set a topic config by its Kafka name, such as retention.ms=60000; may be repeated.
    #[arg(short, long, value_name = "NAME=VALUE", value_parser = config_entry)]
    config: Vec<(String, String)>,
    /// Reset a topic config to the broker's default; may be repeated.
    #[arg(long, value_name = "NAME")]
    delete_config: Vec<String>,
}

/// Add partitions to topics, or change their configuration.
#[derive(Args)]
struct Alter {
    #[command(flatten)]
    selection: TopicSelection,
    #[command(flatten)]
    changes: Changes,
}

impl Topic {
    pub(crate) async fn run(self, out: &mut Out) -> Result<(), Failure> {
        let client = self.connect.client().await?;
        let json = self.connect.is_json();
        match self.command {
            Command::List => list(&client, json, out).await,
            Command::Create(create) => create.run(&client, json, out).await,
            Command::Describe(describe) => describe.run(&client, json, out).await,
            Command::Delete(delete) => delete.run(&client, json, out).await,
            Command::Undelete(undelete) => undelete.run(&client, json, out).await,
            Command::RepairEnd(repair) => repair.run(&client, json, out).await,
            Command::Alter(alter) => alter.run(&client, json, out).await,
            Command::DeleteRecords(delete) => delete.run(&client, json, out).await,
            Command::Offsets(offsets) => offsets.run(&client, json, out).await,
        }
    }
}

async fn list(client: &Client, json: bool, out: &mut Out) -> Result<(), Failure> {
    let topics = client.topics().await?;
    if json {
        return Ok(out.json(&Value::Array(topics.iter().map(summary).collect()))?);
    }
    let row = |topic: &TopicMetadata| {
        let kind = if topic.internal { "internal" } else { "" };
        vec![
            topic.name.clone(),
            topic.partitions.len().to_string(),
            copies(topic).to_string(),
            kind.to_owned(),
        ]
    };
    let rows: Vec<Vec<String>> = topics.iter().map(row).collect();
    Ok(out.table(&["NAME", "PARTITIONS", "REPLICATION", ""], &rows)?)
}

fn summary(topic: &TopicMetadata) -> Value {
    json!({
        "name": topic.name,
        "id": topic.id.to_string(),
        "internal": topic.internal,
        "partitions": topic.partitions.len(),
        "replication_factor": copies(topic),
    })
}

fn copies(topic: &TopicMetadata) -> usize {
    topic.partitions.values().map(|partition| partition.replicas.len()).max().unwrap_or(0)
}

impl Create {
    async fn run(self, client: &Client, json: bool, out: &mut Out) -> Result<(), Failure> {
        let config = |(name, value): &(String, String)| CreatableTopicConfig {
            name: name.as_str().into(),
            value: Some(value.as_str().into()),
            ..Default::default()
        };
        let create_one = async |name: &str| {
            let topic = CreatableTopic {
                name: name.into(),
                num_partitions: self.partitions.unwrap_or(BROKER_DEFAULT.into()),
                replication_factor: self.replication_factor.unwrap_or(BROKER_DEFAULT),
                configs: self.config.iter().map(config).collect(),
                ..Default::default()
            };
            let keys = self.config.iter().map(|(key, _)| key);
            let created = create(client, topic, self.if_not_exists).await;
            let created = created.map_err(|failure| Resource::Topic(name).suggest_key(failure, keys))?;
            Resource::Topic(name).warn_after_change(client, &self.config).await;
            Ok((created, if created { "created" } else { "already exists" }))
        };
        change_each(&self.names, "created", create_one, json, out).await
    }
}

/// Applies `change` to each topic, stopping at the first failure, and reports the completed ones. `change` returns
/// whether it changed the topic, for the JSON field `key`, and a description for text output.
async fn change_each(
    names: &[String],
    key: &str,
    change: impl AsyncFn(&str) -> Result<(bool, &'static str), Failure>,
    json: bool,
    out: &mut Out,
) -> Result<(), Failure> {
    let mut outcomes = Vec::new();
    let mut result = Ok(());
    for name in names {
        match change(name).await {
            Ok(outcome) => outcomes.push((name, outcome)),
            Err(failure) => {
                result = Err(failure);
                break;
            }
        }
    }
    let printed = match json {
        true => out.json(
            &outcomes.iter().map(|(name, (changed, _))| json!({ "name": name, key: changed })).collect(),
        ),
        false => outcomes.iter().try_for_each(|(name, (_, text))| out.line(format!("topic {name} {text}"))),
    };
    result.and(printed.map_err(Failure::from))
}

impl Describe {
    async fn run(self, client: &Client, json: bool, out: &mut Out) -> Result<(), Failure> {
        let mut objects = Vec::new();
        for (index, topic) in self.selection.resolve(client).await?.iter().enumerate() {
            let mut settings = Resource::Topic(&topic.name).describe(client).await?;
            Resource::Topic(&topic.name).warn_of(&settings);
            settings.retain(|setting| self.all || setting.source == "topic");
            if json {
                objects.push(described(topic, &settings));
                continue;
            }
            if index > 0 {
                out.line("")?;
            }
            print_topic(topic, if self.all { &[] } else { &settings }, out)?;
            if self.all {
                out.line("")?;
                configs::print(&settings, false, out)?;
            }
        }
        if json {
            out.json(&objects.into())?;
        }
        Ok(())
    }
}

fn described(topic: &TopicMetadata, settings: &[Setting]) -> Value {
    let values: BTreeMap<_, _> = settings.iter().map(|setting| (&setting.name, &setting.value)).collect();
    let sources: BTreeMap<_, _> = settings.iter().map(|setting| (&setting.name, setting.source)).collect();
    let partitions = topic.partitions.iter().map(|(number, partition)| {
        json!({
            "partition": number,
            "leader": partition.leader,
            "leader_epoch": partition.leader_epoch,
            "replicas": partition.replicas,
            "in_sync": partition.in_sync,
        })
    });
    json!({
        "name": topic.name,
        "id": topic.id.to_string(),
        "internal": topic.internal,
        "configs": values,
        "config_sources": sources,
        "partitions": partitions.collect::<Vec<_>>(),
    })
}

fn print_topic(topic: &TopicMetadata, settings: &[Setting], out: &mut Out) -> Result<(), Failure> {
    out.line(format!("topic {}, id {}", topic.name, topic.id))?;
    for Setting { name, value, .. } in settings {
        out.line(format!("config {name}={}", value.as_deref().unwrap_or_default()))?;
    }
    let rows = topic.partitions.iter().map(|(number, partition)| {
        vec![
            number.to_string(),
            partition.leader.to_string(),
            numbers(&partition.replicas),
            numbers(&partition.in_sync),
        ]
    });
    Ok(out.table(&["PARTITION", "LEADER", "REPLICAS", "IN-SYNC"], &rows.collect::<Vec<_>>())?)
}

impl Delete {
    async fn run(self, client: &Client, json: bool, out: &mut Out) -> Result<(), Failure> {
        let topics = match self.if_exists {
            true => self.selection.existing(client).await?,
            false => self.selection.resolve(client).await?,
        };
        let delete_one = async |name: &str| match self.dry_run {
            true => Ok((false, "would be deleted")),
            false => delete(client, name).await.map(|()| (true, "deleted")),
        };
        change_each(&lookup::names(&topics), "deleted", delete_one, json, out).await
    }
}

impl Alter {
    async fn run(self, client: &Client, json: bool, out: &mut Out) -> Result<(), Failure> {
        let Changes { partitions, config, delete_config } = &self.changes;
        let alter_one = async |name: &str| {
            // Alter the configuration first, so that a bad key fails before partitions are irreversibly added.
            if !config.is_empty() || !delete_config.is_empty() {
                Resource::Topic(name).check_deletions(client, delete_config).await?;
                Resource::Topic(name).alter(client, config, delete_config).await?;
            }
            if let Some(count) = partitions {
                grow(client, name, *count).await?;
            }
            Ok((true, "altered"))
        };
        let names = lookup::names(&self.selection.resolve(client).await?);
        change_each(&names, "altered", alter_one, json, out).await
    }
}

async fn grow(client: &Client, name: &str, count: i32) -> Result<(), Failure> {
    let topic = CreatePartitionsTopic { name: name.into(), count, assignments: None, ..Default::default() };
    let request =
        CreatePartitionsRequest { topics: vec![topic], timeout_ms: CHANGE_TIMEOUT, ..Default::default() };
    for result in &client.call(Node::Any, request).await?.results {
        refused(result.error_code, "CreatePartitions", || quoted(name), result.error_message.as_deref())?;
    }
    Ok(())
}

/// Creates a topic. False if it exists already and `tolerate` is set.
pub(crate) async fn create(client: &Client, topic: CreatableTopic, tolerate: bool) -> Result<bool, Failure> {
    let name = topic.name.to_string();
    let request =
        CreateTopicsRequest { topics: vec![topic], timeout_ms: CHANGE_TIMEOUT, ..Default::default() };
    let answer = client.call(Node::Any, request).await?;
    for result in &answer.topics {
        if ErrorCode(result.error_code) == ErrorCode::TOPIC_ALREADY_EXISTS && tolerate {
            return Ok(false);
        }
        let message = result.error_message.as_deref();
        refused(result.error_code, "CreateTopics", || quoted(&name), message)?;
    }
    Ok(true)
}

/// Deletes a topic.
pub(crate) async fn delete(client: &Client, name: &str) -> Result<(), Failure> {
    let topic = DeleteTopicState { name: Some(name.into()), ..Default::default() };
    let request =
        DeleteTopicsRequest { topics: vec![topic], timeout_ms: CHANGE_TIMEOUT, ..Default::default() };
    let answer = client.call(Node::Any, request).await?;
    for result in &answer.responses {
        refused(result.error_code, "DeleteTopics", || quoted(name), result.error_message.as_deref())?;
    }
    Ok(())
}

fn quoted(topic: &str) -> String {
    format!("topic {topic:?}")
}
