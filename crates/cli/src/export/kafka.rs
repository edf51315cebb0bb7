//! `ottla export kafka`: a consumer of this cluster, and a producer of another one.
//!
//! Only committed records are copied, and without transactions, so each partition of the copy has consecutive offsets
//! and nothing that a consumer must skip. A journal in the other cluster says which offset each record had here. It
//! lets a run continue after a kill, and translates the positions of groups at the end.

mod finish;
mod groups;
mod journal;
mod leaders;
mod offset_map;
mod records;
mod schemas;
mod topics;

use crate::arguments::lookup::{NameFilter, whole_match};
use crate::connection::security::read_bytes;
use crate::connection::{ClusterAccess, Connect, bootstrap};
use crate::declarations::acls;
use crate::failure::{Failure, name_principal};
use crate::output::out::{Out, counted};
use crate::output::terminal::say;
use crate::registry::locator::{Locator, RegistryFlags};
use crate::signals::stop_signal;
use clap::Args;
use clap::builder::PossibleValuesParser;
use journal::{Journal, Outcome};
use ottla_client::{Client, Compression, Node, Properties, Security};
use ottla_wire::messages::MetadataRequest;
use schemas::Registries;
use serde_json::json;
use std::path::PathBuf;
use std::time::Duration;
use topics::{Phase, TopicPair};

/// How often `--follow` looks for new topics, partitions, settings and schemas.
const FOLLOW_INTERVAL: Duration = Duration::from_secs(30);
const OUTAGE_PAUSE: Duration = Duration::from_secs(1);

/// Copy this cluster to Apache Kafka: committed records, topic settings, ACLs, schemas and the positions of groups.
///
/// This cluster is never modified. Run the command again to catch up, or to resume after a crash. To switch over, stop
/// all clients, run it with --finish, and start them on the other cluster.
#[derive(Args)]
pub(crate) struct ExportKafka {
    /// Comma-separated HOST:PORT list of brokers in the cluster to copy to.
    #[arg(value_name = "DESTINATION")]
    destination: String,
    /// Java or librdkafka client config file with the TLS settings and the login for the destination.
    #[arg(long, value_name = "FILE")]
    to_config: Option<PathBuf>,
    /// Schema registry to copy to [default: schema.registry.url from --to-config]
    #[arg(long, value_name = "URL")]
    to_registry: Option<String>,
    /// Only copy topics whose whole name matches [default: all except internal topics]
    #[arg(long, value_name = "REGEX")]
    topics: Option<String>,
    /// Keep copying until Ctrl-C, and wait out any outages.
    #[arg(long, conflicts_with = "finish")]
    follow: bool,
    /// Catch up one last time, copy the ACLs, and give every group its position. Stop all clients first.
    #[arg(long)]
    finish: bool,
    /// Finish even if groups are active or hidden, or a compacted topic may have missed deletions.
    #[arg(long, requires = "finish")]
    force: bool,
    /// Compress the copied batches with this codec.
    #[arg(short = 'z', long, value_name = "CODEC", default_value = "none",
        value_parser = PossibleValuesParser::new(["none", "gzip", "snappy", "lz4", "zstd"]))]
    compression: String,
    /// Leave out a topic setting that the destination refuses; may be repeated.
    #[arg(long, value_name = "NAME")]
    skip_config: Vec<String>,
    /// Do not copy ACLs.
    #[arg(long)]
    no_acls: bool,
    /// Do not copy schemas.
    #[arg(long, conflicts_with = "to_registry")]
    no_schemas: bool,
    #[command(flatten)]
    registry: RegistryFlags,
    #[command(flatten)]
    connect: Connect,
}

/// One run of the command.
struct Exporter {
    source: Client,
    destination: Client,
    source_id: String,
    selects: NameFilter,
    compression: Compression,
    skipped_settings: Vec<String>,
    copies_acls: bool,
    registries: Option<Registries>,
}

impl ExportKafka {
    pub(crate) async fn run(self, out: &mut Out) -> Result<(), Failure> {
        let exporter = self.exporter().await?;
        if self.follow {
            return tokio::select! {
                biased;
                () = stop_signal() => Ok(()),
                failure = exporter.follow() => Err(failure),
            };
        }
        let mut journal = exporter.open_journal().await?;
        let is_repeated = journal.outcome().is_some();
        if is_repeated && !self.finish {
            return Err(already_finished());
        }
        if is_repeated {
            say("the export is already finished, so nothing was changed");
        } else {
            exporter.catch_up(&mut journal, Duration::ZERO).await?;
        }
        if self.finish && !is_repeated {
            exporter.finish(&mut journal, self.force).await?;
        }
        self.print(&journal, out)
    }

    async fn exporter(&self) -> Result<Exporter, Failure> {
        // A refusal can come from either cluster.
        name_principal("this client".to_owned());
        let source_access = self.connect.access()?;
        let destination_access = self.destination_access()?;
        let source = source_access.client().await?;
        let destination = destination_access.client().await.map_err(|failure| {
            failure
                .within("the destination")
                .remedy("Check its address, and give its TLS settings and login with --to-config.")
        })?;
        let source_id = cluster_id(&source).await?;
        if source_id == cluster_id(&destination).await? {
            return Err(Failure::new(format!(
                "the source and the destination are the same cluster, {source_id}"
            )));
        }
        if !self.no_acls
            && acls::describe(&source).await?.is_some_and(|acls| !acls.is_empty())
            && acls::describe(&destination).await?.is_none()
        {
            return Err(Failure::new("this cluster has ACLs, but the destination has no authorizer, so everybody could read the copy")
                .remedy("Set its authorizer.class.name, or add --no-acls if it controls access in another way."));
        }
        let registries = match self.no_schemas {
            true => None,
            false => {
                let to = Locator::of_other_cluster(
                    "--to-registry",
                    self.to_registry.as_deref(),
                    &destination_access,
                )?;
                Some(Registries::connect(&self.registry.locator(&source_access)?, &to).await?)
            }
        };
        Ok(Exporter {
            source,
            destination,
            source_id,
            selects: whole_match(self.topics.as_deref().unwrap_or(".*"))?,
            compression: Compression::from_name(&self.compression).unwrap_or_default(),
            skipped_settings: self.skip_config.clone(),
            copies_acls: !self.no_acls,
            registries,
        })
    }

    fn destination_access(&self) -> Result<ClusterAccess, Failure> {
        let mut properties = match &self.to_config {
            Some(path) => ottla_text::read_properties(&path.display().to_string(), &read_bytes(path)?)
                .map_err(|error| Failure::new(error.to_string()))?,
            None => Properties::new(),
        };
        Security::warnings(&properties).iter().for_each(say);
        properties.entry("client.id".to_owned()).or_insert_with(|| "ottla-export".to_owned());
        let addresses = bootstrap::addresses(Some(&self.destination), &mut properties)?;
        Ok(ClusterAccess { addresses, properties, timeout_seconds: self.connect.timeout })
    }

    fn print(&self, journal: &Journal, out: &mut Out) -> Result<(), Failure> {
        let topics = Vec::from_iter(journal.topics().iter().map(|(name, copy)| {
            json!({ "topic": name, "records": copy.partitions.values().map(|partition| partition.end).sum::<i64>() })
        }));
        let Outcome { groups, sql, notes } = journal.outcome().cloned().unwrap_or_default();
        if self.connect.is_json() {
            let is_finished = journal.outcome().is_some();
            return Ok(out.json(&json!({ "topics": topics, "finished": is_finished, "groups": groups, "sql": sql, "notes": notes }))?);
        }
        if journal.outcome().is_none() {
            out.objects(false, &["topic", "records"], &topics)?;
            say("the copy has caught up; to switch over, stop all clients and add --finish");
            return Ok(());
        }
        // Standard output has only the SQL, so that it can go to a file or to psql.
        say(format!(
            "finished: the destination has {} and the positions of {}",
            counted(topics.len(), "topic"),
            counted(groups, "group")
        ));
        notes.iter().for_each(say);
        Ok(out.text(&sql)?)
    }
}

impl Exporter {
    async fn open_journal(&self) -> Result<Journal, Failure> {
        Journal::open(&self.destination, &self.source_id)
            .await
            .map_err(|failure| failure.within("the destination"))
    }

    /// Copies the definitions, and the records that exist now. It keeps copying records for at least `duration`.
    async fn catch_up(&self, journal: &mut Journal, duration: Duration) -> Result<Vec<TopicPair>, Failure> {
        if let Some(registries) = &self.registries {
            registries.copy().await?;
        }
        let topics = self.copy_topics(journal, Phase::Copying).await?;
        self.copy_records(journal, &topics, duration).await?;
        Ok(topics)
    }

    /// Returns only a failure that waiting does not mend.
    async fn follow(&self) -> Failure {
        loop {
            let Err(failure) = self.follow_until_failure().await;
            if !failure.is_outage() {
                return failure;
            }
            say(format!("{}; trying again", failure.what()));
            tokio::time::sleep(OUTAGE_PAUSE).await;
        }
    }

    async fn follow_until_failure(&self) -> Result<std::convert::Infallible, Failure> {
        let mut journal = self.open_journal().await?;
        if journal.outcome().is_some() {
            return Err(already_finished());
        }
        self.catch_up(&mut journal, Duration::ZERO).await?;
        say("the copy has caught up; following this cluster until Ctrl-C");
        loop {
            self.catch_up(&mut journal, FOLLOW_INTERVAL).await?;
        }
    }
}

fn already_finished() -> Failure {
    Failure::new("the export to this destination is already finished")
        .remedy("Repeat --finish to see its result again.")
}

async fn cluster_id(client: &Client) -> Result<String, Failure> {
    let request = MetadataRequest { topics: Some(Vec::new()), ..Default::default() };
    Ok(client.call(Node::Any, request).await?.cluster_id.as_deref().unwrap_or_default().to_owned())
}
