//! `ottla erase`: removes one person's records from compacted topics and from all files, and reports what remains.
//!
//! ```text
//!   find the keys ──confirm──▶ tombstones ──▶ the broker compacts and erases ──▶ search all topics again ──▶ report
//! ```
//! Each tombstone goes to the partition in which its key was found, so it doesn't matter which partitioner chose that.

mod broker;
mod report;
mod search;

use super::filter::RecordFilter;
use super::selector::Selector;
use crate::arguments::lookup;
use crate::connection::Connect;
use crate::failure::Failure;
use crate::output::out::{Out, counted};
use crate::output::terminal::{confirm, say};
use crate::registry::locator::RegistryFlags;
use clap::Args;
use ottla_admin::units::parse_duration_ms;
use ottla_client::{Client, Producer, ProducerOptions, RecordsByTopic, Topic};
use report::{ErasedTopic, Report};
use search::{CurrentKeys, Search};
use std::time::Duration;

/// Erase the records of a key or a person from compacted topics, and from all files.
///
/// This writes a tombstone to each partition that holds a matching key, compacts those partitions, and waits until the
/// broker has erased the values. It then searches all topics, and reports where matching records remain.
#[derive(Args)]
pub(crate) struct Erase {
    #[command(flatten)]
    connect: Connect,
    /// The compacted topics to erase from.
    #[arg(value_name = "TOPIC", required = true)]
    topics: Vec<String>,
    /// Erase the records with exactly this key. Repeat the flag for further keys.
    #[arg(long = "key", value_name = "KEY", help_heading = "Filters", allow_hyphen_values = true)]
    keys: Vec<String>,
    /// Only report what would be erased.
    #[arg(long)]
    dry_run: bool,
    /// Don't ask for a confirmation.
    #[arg(long, short)]
    yes: bool,
    /// Don't search the other topics.
    #[arg(long)]
    skip_search: bool,
    /// Fail if the broker has not finished after this time. It continues anyway.
    #[arg(long, value_name = "DURATION", value_parser = parse_duration_ms, default_value = "1h")]
    max_wait: i64,
    #[command(flatten)]
    registry: RegistryFlags,
    #[command(flatten)]
    filter: RecordFilter,
}

impl Erase {
    pub(crate) async fn run(mut self, out: &mut Out) -> Result<(), Failure> {
        self.filter.require_one_of_keys(&self.keys)?;
        if self.filter.is_empty() {
            return Err(Failure::usage("nothing says which records to erase")
                .remedy("Name a key with --key, or the owner of the records with --where."));
        }
        let cluster = self.connect.access()?;
        let client = cluster.client().await?;
        self.topics.sort();
        self.topics.dedup();
        let topics = lookup::topics_or_all(&client, &self.topics).await?;
        broker::validate(&client, &self.topics).await?;
        let selector = Selector::new(&self.filter, self.registry.locator(&cluster)?, false, |_| false);
        let mut search = Search::new(&client, selector);

        let mut keys = CurrentKeys::find(&mut search, &topics).await?;
        self.filter.warn_of_unseen_paths();
        if !self.dry_run {
            self.confirm(&keys)?;
            write_tombstones(&client, &mut search, &mut keys).await?;
        }
        let mut report = Report { is_dry_run: self.dry_run, ..Report::default() };
        for matches in search.matches(&topics).await? {
            report.topics.push(ErasedTopic::new(keys.count(&matches.topic), matches));
        }
        if !self.dry_run {
            self.erase(&client, &mut search, &topics, &mut report).await?;
        }
        if !self.skip_search {
            report.search_others(&client, &mut search, &self.topics).await?;
        }
        report.print(self.connect.is_json(), out)
    }

    fn confirm(&self, keys: &CurrentKeys<'_>) -> Result<(), Failure> {
        let affected = Vec::from_iter(
            keys.tombstones().map(|(topic, keys)| format!("{} of {topic}", counted(keys.len(), "key"))),
        );
        let what = format!("this erases {}, and cannot be undone", affected.join(", "));
        if affected.is_empty() || self.yes || confirm(&what) {
            return Ok(());
        }
        Err(Failure::new(what).remedy("Nothing was changed. To confirm, add --yes."))
    }

    /// It runs even if nothing matches, because an interrupted run may have left the values in files.
    async fn erase(
        &self,
        client: &Client,
        search: &mut Search<'_>,
        topics: &[Topic],
        report: &mut Report,
    ) -> Result<(), Failure> {
        let max_wait = Duration::from_millis(self.max_wait.unsigned_abs());
        let matches = Vec::from_iter(report.topics.iter().map(|topic| &topic.matches));
        report.history = broker::erase(client, &matches, max_wait).await?;
        say("checking the result");
        for (matches, erased) in search.matches(topics).await?.into_iter().zip(&mut report.topics) {
            erased.remaining = Some(matches);
        }
        Ok(())
    }
}

async fn write_tombstones(
    client: &Client,
    search: &mut Search<'_>,
    keys: &mut CurrentKeys<'_>,
) -> Result<(), Failure> {
    // A key may have passed to another owner while the question was open.
    keys.catch_up(search).await?;
    let tombstones =
        RecordsByTopic::from_iter(keys.tombstones().map(|(topic, records)| (topic.to_owned(), records)));
    if !tombstones.is_empty() {
        Producer::start(client.clone(), ProducerOptions::default()).await?.send_all(tombstones).await?;
    }
    Ok(())
}
