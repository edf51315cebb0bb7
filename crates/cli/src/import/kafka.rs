//! `ottla import kafka`: its flags, and the call of the importer.

mod report;
mod schemas;

use crate::arguments::wal::WalFlags;
use crate::connection::security::SecurityFlags;
use crate::connection::{ClusterAccess, DEFAULT_TIMEOUT_SECONDS, bootstrap};
use crate::failure::{Failure, in_one_line};
use crate::output::out::{Out, OutputFlags};
use crate::output::progress::Progress;
use crate::output::terminal::say;
use crate::signals::stop_signal;
use ottla_admin::units::parse_byte_rate;
use ottla_import::{ImportOptions, Mode, Output, ProgressBar, Verification, import_kafka};
use ottla_node::{BadConfig, Config};
use ottla_text::shell_word;
use schemas::SchemaFlags;
use std::io::{self, IsTerminal};
use std::path::PathBuf;

/// The least rate in bytes a second. A smaller number probably lacks its unit.
const MIN_RATE: u64 = 1000;

/// Copy a running Kafka cluster, preserving offsets: records, groups, configuration, ACLs, quotas and schemas.
///
/// The source is never modified. Run the command again to catch up, or to resume after a crash. To switch over, stop
/// the source's clients, run it with --finish, and start `ottla serve` on the copy.
#[derive(clap::Args)]
pub(crate) struct ImportKafka {
    /// Comma-separated HOST:PORT list of brokers in the source cluster.
    #[arg(value_name = "BOOTSTRAP")]
    bootstrap: String,
    /// Data directory to copy into; created if it does not exist.
    #[arg(long, value_name = "DIR", required_unless_present_any = ["bucket", "dry_run"])]
    data: Option<PathBuf>,
    /// Bucket to copy into, for a cluster.
    #[arg(long, value_name = "s3://BUCKET/PREFIX")]
    bucket: Option<String>,
    /// Object store endpoint [default: AWS_ENDPOINT_URL_S3, GOOGLE_BASE_URL or AZURE_STORAGE_ENDPOINT, otherwise the
    /// cloud provider's own]
    #[arg(long, value_name = "URL", env = "OTTLA_BUCKET_ENDPOINT")]
    bucket_endpoint: Option<String>,
    #[command(flatten)]
    wal: WalFlags,
    /// Treat the bucket as the data directory's archive, as in `ottla serve`.
    #[arg(long, requires_all = ["data", "bucket"])]
    archive: bool,
    /// Only copy topics whose whole name matches; remembered for later runs [default: all except Kafka's internal
    /// topics]
    #[arg(long, value_name = "REGEX")]
    topics: Option<String>,
    /// Keep copying until Ctrl-C, and wait out any outages of the source.
    #[arg(long, conflicts_with_all = ["finish", "verify"])]
    follow: bool,
    /// Catch up one last time and make the copy ready for `ottla serve`. Stop the source's clients first.
    #[arg(long)]
    finish: bool,
    /// Finish even if groups are active or hidden, or the copy has lagged for too long. Open transactions are aborted
    /// in the copy. For a finished copy, accept differences other than missing records.
    #[arg(long, requires = "finish")]
    force: bool,
    /// Show what would and would not be copied, and what will behave differently, without writing anything.
    #[arg(long, conflicts_with_all = ["finish", "follow", "recopy"])]
    dry_run: bool,
    /// Read at most this many bytes of records per second, such as 50MB.
    #[arg(long, value_name = "BYTES", value_parser = parse_rate)]
    rate: Option<u64>,
    /// How much of each partition to compare with the source at the end.
    #[arg(long, value_enum, default_value = "ends")]
    verify: Depth,
    /// Remove a topic from the copy first, so that it is copied again from the beginning; may be repeated.
    #[arg(long, value_name = "TOPIC")]
    recopy: Vec<String>,
    /// Broker configuration to use while writing the copy, as in `ottla serve`; may be repeated.
    #[arg(long = "set", value_name = "NAME=VALUE")]
    settings: Vec<String>,
    /// How long to keep retrying while the source does not respond, in seconds.
    #[arg(long, value_name = "SECONDS", env = "OTTLA_TIMEOUT", default_value_t = DEFAULT_TIMEOUT_SECONDS)]
    timeout: u32,
    #[command(flatten)]
    output: OutputFlags,
    #[command(flatten)]
    schemas: SchemaFlags,
    #[command(flatten)]
    security: SecurityFlags,
}

/// How much of each partition is compared.
#[derive(Clone, Copy, clap::ValueEnum)]
enum Depth {
    /// The start and end offsets, and the first and last batch.
    Ends,
    /// Every batch; this reads the source a second time.
    All,
}

impl ImportKafka {
    pub(super) async fn run(self, out: &mut Out) -> Result<(), Failure> {
        let config = self.config()?;
        let access = self.access()?;
        let schemas = self.schemas.origin(&access).await?;
        let client = access.client().await.map_err(|failure| match failure.is_outage() {
            true => failure.remedy("Check the source's address, and whether it requires TLS or a login."),
            false => failure,
        })?;
        let has_login = client.options().security.authenticates();
        let verify = match self.verify {
            Depth::Ends => Verification::Ends,
            Depth::All => Verification::All,
        };
        let topics = self.topics.clone();
        let recopy = self.recopy.clone();
        let options =
            ImportOptions { mode: self.mode(), config, topics, recopy, rate: self.rate, verify, schemas };
        let output = Output { say: |text| say(text), bar: progress_bar };
        let outcome = import_kafka(client, options, output, async { stop_signal().await }).await?;
        if self.output.is_json() {
            return Ok(out.json(&report::document(&outcome, self.dry_run))?);
        }
        report::print(&outcome, (!self.dry_run).then(|| self.serve_command()).as_deref(), has_login, out)
    }

    fn mode(&self) -> Mode {
        match self {
            ImportKafka { dry_run: true, .. } => Mode::DryRun,
            ImportKafka { follow: true, .. } => Mode::Follow,
            ImportKafka { finish: true, force, .. } => Mode::Finish { force: *force },
            _ => Mode::CatchUp,
        }
    }

    fn access(&self) -> Result<ClusterAccess, Failure> {
        let mut properties = self.security.properties()?;
        properties.entry("client.id".to_owned()).or_insert_with(|| "ottla-import".to_owned());
        let addresses = bootstrap::addresses(Some(&self.bootstrap), &mut properties)?;
        Ok(ClusterAccess { addresses, properties, timeout_seconds: self.timeout })
    }

    /// The configuration of the copy.
    fn config(&self) -> Result<Config, Failure> {
        let wrong = |error: BadConfig| Failure::usage(in_one_line(error));
        let mut config = Config::default();
        for setting in &self.settings {
            let (name, value) = setting
                .split_once('=')
                .ok_or_else(|| Failure::usage(format!("--set: '{setting}' is not NAME=VALUE")))?;
            config.set("--set", name.trim(), value).map_err(wrong)?;
        }
        if self.dry_run {
            return Ok(config.in_memory());
        }
        if let Some(folder) = &self.data {
            config.set_folder("--data", folder.clone());
        }
        config.bucket.clone_from(&self.bucket);
        config.bucket_endpoint = self.bucket_endpoint.clone().or(config.bucket_endpoint);
        if self.bucket.is_some() {
            self.wal.apply(&mut config);
        }
        config.archive = self.archive;
        config.check_storage().map_err(wrong)?;
        Ok(config)
    }

    /// The command that serves the copy.
    fn serve_command(&self) -> String {
        let mut words = vec!["ottla serve".to_owned()];
        words.extend(self.data.iter().map(|folder| format!("--data {}", shell_word(folder.display()))));
        if let Some(bucket) = &self.bucket {
            words.push(format!("--bucket {}{}", shell_word(bucket), self.wal.text()));
            words.extend(
                self.bucket_endpoint.iter().map(|url| format!("--bucket-endpoint {}", shell_word(url))),
            );
        }
        words.extend(self.archive.then(|| "--archive".to_owned()));
        words.join(" ")
    }
}

fn progress_bar(verb: &str, total: u64) -> Option<ProgressBar> {
    let progress = io::stderr().is_terminal().then(|| Progress::bytes(verb, Some(total)))?;
    Some(Box::new(move |bytes| progress.advance(bytes)))
}

fn parse_rate(text: &str) -> Result<u64, &'static str> {
    let rate = parse_byte_rate(text).ok();
    rate.filter(|rate| *rate >= MIN_RATE).ok_or("expected bytes per second, at least 1kB, such as 50MB")
}
