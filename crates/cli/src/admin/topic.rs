//! `ottla topic`: lists, creates, changes and deletes topics.

mod offsets;
mod repair_end;
mod undelete;

use super::configs::{self, Resource, Setting};
use crate::arguments::config_entry;
use crate::arguments::lookup::{self, TopicSelection};
use crate::connection::Connect;
use crate::failure::Failure;
use crate::output::out::{Out, counted, numbers};
use crate::topic_requests::{self, NewTopic, Outcomes, SettingChanges};
use clap::{Args, Subcommand};
use ottla_client::{Client, Topic as TopicMetadata};
use ottla_wire::ErrorCode;
use serde_json::{Value, json};
use std::collections::{BTreeMap, BTreeSet};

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
        // A broker refuses a request that has a name twice.
        let mut seen = BTreeSet::new();
        let names = Vec::from_iter(self.names.iter().filter(|name| seen.insert(*name)).cloned());
        let topics = Vec::from_iter(names.iter().map(|name| NewTopic {
            name: name.clone(),
            partitions: self.partitions,
            replication_factor: self.replication_factor,
            config: self.config.clone(),
        }));
        let mut outcomes = topic_requests::create(client, &topics, false).await;
        let is_tolerated = |code| self.if_not_exists && code == Some(ErrorCode::TOPIC_ALREADY_EXISTS);
        let tolerated = outcomes.refusals.extract_if(.., |refusal| is_tolerated(refusal.failure.code()));
        let existing = BTreeSet::from_iter(tolerated.filter_map(|refusal| refusal.topic));
        configs::warn_after_topic_changes(client, &outcomes.changed, &self.config).await;
        let lines = names.iter().filter_map(|name| match outcomes.changed.contains(name) {
            true => Some((name, true, "created")),
            false => existing.contains(name).then_some((name, false, "already exists")),
        });
        let printed = print_changes(lines, "created", json, out);
        first_failure(outcomes, self.config.iter().map(|(key, _)| key)).and(printed)
    }
}

/// Each line has a topic, whether it was changed, for the JSON field `key`, and a description for text output.
fn print_changes<'a>(
    mut lines: impl Iterator<Item = (&'a String, bool, &'static str)>,
    key: &str,
    json: bool,
    out: &mut Out,
) -> Result<(), Failure> {
    match json {
        true => out.json(&lines.map(|(name, changed, _)| json!({ "name": name, key: changed })).collect())?,
        false => lines.try_for_each(|(name, _, text)| out.line(format!("topic {name} {text}")))?,
    }
    Ok(())
}

/// Fails if a topic was refused. `keys` are the configuration keys of the change, which may have a typo.
fn first_failure<'a>(outcomes: Outcomes, keys: impl Iterator<Item = &'a String>) -> Result<(), Failure> {
    let mut refusals = outcomes.refusals.into_iter();
    let Some(first) = refusals.next() else { return Ok(()) };
    let failure = Resource::Topic(&first.topic.unwrap_or_default()).suggest_key(first.failure, keys);
    Err(match refusals.len() {
        0 => failure,
        others => {
            failure.also(&format!("The same command has failed for {}.", counted(others, "other topic")))
        }
    })
}

impl Describe {
    async fn run(self, client: &Client, json: bool, out: &mut Out) -> Result<(), Failure> {
        let mut objects = Vec::new();
        let topics = self.selection.resolve(client).await?;
        let resources = topics.iter().map(|topic| Resource::Topic(&topic.name));
        let described_topics = configs::describe_all(client, resources).await.into_values();
        for (index, (topic, settings)) in topics.iter().zip(described_topics).enumerate() {
            let mut settings = settings?;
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
        let names = lookup::names(&topics);
        if self.dry_run {
            return print_changes(
                names.iter().map(|name| (name, false, "would be deleted")),
                "deleted",
                json,
                out,
            );
        }
        let outcomes = topic_requests::delete(client, &names).await;
        let printed =
            print_changes(outcomes.changed.iter().map(|name| (name, true, "deleted")), "deleted", json, out);
        first_failure(outcomes, std::iter::empty()).and(printed)
    }
}

impl Alter {
    async fn run(self, client: &Client, json: bool, out: &mut Out) -> Result<(), Failure> {
        let Changes { partitions, config, delete_config } = &self.changes;
        let names = lookup::names(&self.selection.resolve(client).await?);
        let set = config.iter().map(|(key, value)| (key.clone(), Some(value.clone())));
        let changes =
            SettingChanges::from_iter(set.chain(delete_config.iter().map(|key| (key.clone(), None))));
        let mut outcomes = Outcomes { changed: names.iter().cloned().collect(), refusals: Vec::new() };
        // Alter the configuration first, so that a bad key fails before partitions are irreversibly added.
        if let Some(first) = names.first().filter(|_| !changes.is_empty()) {
            // All topics have the same keys.
            Resource::Topic(first).check_deletions(client, delete_config).await?;
            let topics = Vec::from_iter(names.iter().map(|name| (name.clone(), changes.clone())));
            outcomes = topic_requests::alter(client, &topics, false).await;
            configs::warn_after_topic_changes(client, &outcomes.changed, config).await;
        }
        if let Some(count) = partitions {
            let topics = Vec::from_iter(outcomes.changed.into_iter().map(|name| (name, *count)));
            let grown = topic_requests::grow(client, &topics, false).await;
            outcomes.changed = grown.changed;
            outcomes.refusals.extend(grown.refusals);
        }
        let printed =
            print_changes(outcomes.changed.iter().map(|name| (name, true, "altered")), "altered", json, out);
        first_failure(outcomes, changes.iter().map(|(key, _)| key)).and(printed)
    }
}

fn quoted(topic: &str) -> String {
    format!("topic {topic:?}")
}
