//! `ottla cluster`: brokers, their configuration, their logs and their disks.

mod connections;
mod log_levels;
mod nodes;

use super::configs::{self, Resource};
use crate::arguments::{config_entry, lookup};
use crate::connection::Connect;
use crate::failure::{Failure, refused};
use crate::output::out::{Out, counted, numbers};
use clap::{Args, Subcommand};
use indicatif::HumanBytes;
use ottla_client::{Client, Node};
use ottla_wire::messages::describe_log_dirs_response::DescribeLogDirsResult;
use ottla_wire::messages::update_features_request::FeatureUpdateKey;
use ottla_wire::messages::{
    ApiVersionsRequest, DescribeClusterRequest, DescribeLogDirsRequest, UpdateFeaturesRequest,
};
use serde_json::{Value, json};

/// The feature whose version is the level of an Ottla cluster.
const LEVEL_FEATURE: &str = "ottla.level";

/// Show nodes, connections and disks, and view or change broker configuration and log levels.
#[derive(Args)]
pub(crate) struct Cluster {
    #[command(flatten)]
    connect: Connect,
    #[command(subcommand)]
    command: Command,
}

#[derive(Subcommand)]
enum Command {
    /// Show the cluster id, the brokers, and the number of leaderless and under-replicated partitions.
    #[command(visible_alias = "info")]
    Describe,
    /// List the nodes with their role and zone, whether they are reachable, and the highest level they support.
    Nodes,
    Connections(connections::Connections),
    Config(Config),
    #[command(visible_alias = "log-level")]
    LogLevels(log_levels::LogLevels),
    /// Show each broker's data directory, its free space, and the size of each partition.
    LogDirs {
        /// Only show the partitions of these topics.
        #[arg(value_name = "TOPIC")]
        topics: Vec<String>,
    },
    /// Show or raise the level of a bucket-backed cluster. The level determines what the nodes may write.
    ///
    /// Raise it once all nodes run the new version. After that, no node can be downgraded to a version that only
    /// supports a lower level.
    Level {
        /// The new level.
        #[arg(value_name = "LEVEL")]
        level: Option<i16>,
    },
}

/// Show or change the configuration of running brokers.
///
/// Without flags, shows the keys that are set. Run `ottla config` for a description of every key.
#[derive(Args)]
struct Config {
    /// Show these keys.
    #[arg(value_name = "NAME", conflicts_with_all = ["set", "delete", "all"])]
    names: Vec<String>,
    /// Include keys that are at their default value.
    #[arg(short, long, conflicts_with_all = ["set", "delete"])]
    all: bool,
    /// Set a key; may be repeated. The value persists across restarts.
    #[arg(long, value_name = "NAME=VALUE", value_parser = config_entry)]
    set: Vec<(String, String)>,
    /// Remove a value that was set with --set; may be repeated.
    #[arg(long, value_name = "NAME")]
    delete: Vec<String>,
    /// A single broker's id [default: show the first broker, change all brokers]
    #[arg(long, value_name = "ID", allow_negative_numbers = true)]
    broker: Option<i32>,
}

impl Cluster {
    pub(crate) async fn run(self, out: &mut Out) -> Result<(), Failure> {
        let client = || self.connect.client();
        let json = self.connect.is_json();
        match self.command {
            Command::Describe => describe(&client().await?, json, out).await,
            Command::Config(config) => config.run(&client().await?, json, out).await,
            Command::Nodes => nodes::list(&client().await?, json, out).await,
            Command::Connections(connections) => connections.run(&self.connect, out).await,
            Command::LogLevels(levels) => levels.run(&client().await?, json, out).await,
            Command::LogDirs { topics } => log_dirs(&client().await?, &topics, json, out).await,
            Command::Level { level: new_level } => level(&client().await?, new_level, json, out).await,
        }
    }
}

fn features_request() -> ApiVersionsRequest {
    ApiVersionsRequest {
        client_software_name: "ottla".into(),
        client_software_version: env!("CARGO_PKG_VERSION").into(),
        ..Default::default()
    }
}

async fn level(client: &Client, new_level: Option<i16>, json: bool, out: &mut Out) -> Result<(), Failure> {
    let features = client.call(Node::Any, features_request()).await?;
    let highest =
        features.supported_features.iter().find(|one| &*one.name == LEVEL_FEATURE).map(|one| one.max_version);
    let level = features
        .finalized_features
        .iter()
        .find(|one| &*one.name == LEVEL_FEATURE)
        .map(|one| one.max_version_level);
    let (level, highest) = level
        .zip(highest)
        .ok_or_else(|| Failure::new("only Ottla clusters that run on a bucket have a level"))?;
    if let Some(max_version_level) = new_level {
        let update =
            FeatureUpdateKey { feature: LEVEL_FEATURE.into(), max_version_level, ..Default::default() };
        let request = UpdateFeaturesRequest { feature_updates: vec![update], ..Default::default() };
        let response = client.call(Node::Any, request).await?;
        refused(
            response.error_code,
            "UpdateFeatures",
            || "the level".to_owned(),
            response.error_message.as_deref(),
        )?;
    }
    let level = new_level.unwrap_or(level);
    if json {
        return Ok(out.json(&json!({ "level": level, "highest": highest }))?);
    }
    Ok(out.line(format!(
        "the cluster is at level {level}; this broker version supports levels up to {highest}"
    ))?)
}

async fn describe(client: &Client, json: bool, out: &mut Out) -> Result<(), Failure> {
    let cluster = client.call(Node::Any, DescribeClusterRequest::default()).await?;
    refused(
        cluster.error_code,
        "DescribeCluster",
        || "the cluster".to_owned(),
        cluster.error_message.as_deref(),
    )?;
    let topics = client.topics().await?;
    let partitions = || topics.iter().flat_map(|topic| topic.partitions.values());
    let offline = partitions().filter(|partition| partition.leader < 0).count();
    let under_replicated =
        partitions().filter(|partition| partition.in_sync.len() < partition.replicas.len()).count();
    let brokers = cluster.brokers.iter().map(|broker| {
        json!({
            "broker": broker.broker_id,
            "host": &*broker.host,
            "port": broker.port,
            "rack": broker.rack.as_deref(),
            "leads": partitions().filter(|partition| partition.leader == broker.broker_id).count(),
        })
    });
    let brokers: Vec<Value> = brokers.collect();
    if json {
        return Ok(out.json(&json!({
            "cluster_id": &*cluster.cluster_id,
            "controller": cluster.controller_id,
            "brokers": brokers,
            "topics": topics.len(),
            "partitions": partitions().count(),
            "offline_partitions": offline,
            "under_replicated_partitions": under_replicated,
        }))?);
    }
    out.line(format!("cluster {}, controller {}", cluster.cluster_id, cluster.controller_id))?;
    out.line(format!(
        "{}, {}, {offline} without a leader, {under_replicated} under-replicated",
        counted(topics.len(), "topic"),
        counted(partitions().count(), "partition")
    ))?;
    Ok(out.objects(false, &["broker", "host", "port", "rack", "leads"], &brokers)?)
}

async fn broker_ids(client: &Client) -> Result<Vec<i32>, Failure> {
    let id = |node| if let Node::Id(id) = node { Some(id) } else { None };
    let mut ids: Vec<i32> = client.brokers().await?.into_iter().filter_map(id).collect();
    ids.sort_unstable();
    Ok(ids)
}

/// The id of the flag `--broker` if such a broker exists, else the ids of all brokers.
async fn chosen_brokers(client: &Client, flag: Option<i32>) -> Result<Vec<i32>, Failure> {
    let ids = broker_ids(client).await?;
    match flag {
        None => Ok(ids),
        Some(id) if ids.contains(&id) => Ok(vec![id]),
        Some(id) => Err(Failure::new(format!("broker {id} does not exist"))
            .remedy(format!("The broker ids are: {}.", numbers(&ids)))),
    }
}

impl Config {
    async fn run(self, client: &Client, json: bool, out: &mut Out) -> Result<(), Failure> {
        let id = chosen_brokers(client, self.broker).await?.first().copied().unwrap_or_default();
        if !self.set.is_empty() || !self.delete.is_empty() {
            Resource::Broker(id).check_deletions(client, &self.delete).await?;
            let resource = self.broker.map_or(Resource::Cluster, Resource::Broker);
            resource.alter(client, &self.set, &self.delete).await?;
            return match json {
                true => Ok(out.json(&json!({ "broker": self.broker, "altered": true }))?),
                false => Ok(out.line(format!("configuration of {resource} altered"))?),
            };
        }
        let mut settings = Resource::Broker(id).describe_with(client, &self.names).await?;
        settings.retain(|setting| match self.names.is_empty() {
            true => self.all || setting.source != "default",
            false => self.names.contains(&setting.name),
        });
        Resource::Broker(id).warn_of(&settings);
        configs::print(&settings, json, out)
    }
}

async fn log_dirs(client: &Client, topics: &[String], json: bool, out: &mut Out) -> Result<(), Failure> {
    if !topics.is_empty() {
        lookup::topics_or_all(client, topics).await?;
    }
    let mut objects = Vec::new();
    for id in broker_ids(client).await? {
        let answer =
            client.call(Node::Id(id), DescribeLogDirsRequest { topics: None, ..Default::default() }).await?;
        refused(answer.error_code, "DescribeLogDirs", || format!("broker {id}"), None)?;
        for folder in &answer.results {
            let name = format!("broker {id}, directory {}", folder.log_dir);
            refused(folder.error_code, "DescribeLogDirs", || name.clone(), None)?;
            let [free, total] =
                [folder.usable_bytes, folder.total_bytes].map(|bytes| u64::try_from(bytes).ok());
            let partitions = partition_sizes(folder, topics);
            if json {
                objects.push(json!({
                    "broker": id,
                    "folder": &*folder.log_dir,
                    "free_bytes": free,
                    "total_bytes": total,
                    "partitions": partitions,
                }));
                continue;
            }
            match free.zip(total) {
                Some((free, total)) => {
                    out.line(format!("{name}: {} of {} free", HumanBytes(free), HumanBytes(total)))?
                }
                None => out.line(name)?,
            }
            out.objects(false, &["topic", "partition", "bytes"], &partitions)?;
        }
    }
    if json {
        out.json(&objects.into())?;
    }
    Ok(())
}

fn partition_sizes(folder: &DescribeLogDirsResult, topics: &[String]) -> Vec<Value> {
    let mut sizes = Vec::new();
    for topic in &folder.topics {
        if topics.is_empty() || topics.iter().any(|name| *name == *topic.name) {
            sizes.extend(
                topic.partitions.iter().map(|one| (&*topic.name, one.partition_index, one.partition_size)),
            );
        }
    }
    sizes.sort_unstable();
    let object = |(topic, number, bytes)| json!({ "topic": topic, "partition": number, "bytes": bytes });
    sizes.into_iter().map(object).collect()
}
