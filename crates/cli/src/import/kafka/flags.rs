//! The flags of `ottla import kafka`.

use super::schemas::SchemaFlags;
use super::verify::Verification;
use crate::arguments::wal::WalFlags;
use crate::connection::security::SecurityFlags;
use crate::connection::{ClusterAccess, DEFAULT_TIMEOUT_SECONDS, bootstrap};
use crate::failure::Failure;
use crate::output::out::OutputFlags;
use bytesize::ByteSize;
use ottla_node::{BadConfig, Config, Storage};
use std::path::PathBuf;

/// The least rate in bytes a second. A smaller number probably lacks its unit.
const MIN_RATE: u64 = 1000;

/// Copy a running Kafka cluster with the same offsets: records, groups, configurations, ACLs, quotas and schemas.
///
/// It only reads the source. Run it again to catch up, also after a crash. Then stop the source's clients, run it with
/// --finish, and start `ottla serve` on the copy.
#[derive(clap::Args)]
pub(crate) struct ImportKafka {
    /// Brokers of the source, as HOST:PORT, separated by commas.
    #[arg(value_name = "BOOTSTRAP")]
    bootstrap: String,
    /// Folder of the copy; created if it does not exist.
    #[arg(long, value_name = "FOLDER", required_unless_present_any = ["bucket", "dry_run"])]
    data: Option<PathBuf>,
    /// Bucket of the copy, for a cluster.
    #[arg(long, value_name = "s3://BUCKET/PREFIX")]
    bucket: Option<String>,
    /// Address of the store [default: AWS_ENDPOINT_URL_S3, AWS_ENDPOINT_URL, else Amazon S3]
    #[arg(long, value_name = "URL", env = "OTTLA_BUCKET_ENDPOINT")]
    bucket_endpoint: Option<String>,
    #[command(flatten)]
    wal: WalFlags,
    /// The bucket is the archive of the data folder, as for `ottla serve`.
    #[arg(long, requires_all = ["data", "bucket"])]
    archive: bool,
    /// Only the topics whose whole name matches; later runs remember it [default: all but Kafka's internal ones]
    #[arg(long, value_name = "REGEX")]
    pub(super) topics: Option<String>,
    /// Keep copying until Ctrl-C, also through outages of the source.
    #[arg(long, conflicts_with_all = ["finish", "verify"])]
    pub(super) follow: bool,
    /// Catch up a last time, and let `ottla serve` serve the copy. The source's clients must have stopped.
    #[arg(long)]
    pub(super) finish: bool,
    /// Finish although groups are active or the copy has lagged too long, and abort open transactions in the copy.
    #[arg(long, requires = "finish")]
    pub(super) force: bool,
    /// Say what would be copied and what would not. Nothing is written.
    #[arg(long, conflicts_with_all = ["finish", "follow", "recopy"])]
    pub(super) dry_run: bool,
    /// Read at most this many bytes of records a second, such as 50MB.
    #[arg(long, value_name = "BYTES", value_parser = parse_rate)]
    pub(super) rate: Option<u64>,
    /// How much of each partition to compare with the source at the end.
    #[arg(long, value_enum, default_value = "ends")]
    pub(super) verify: Verification,
    /// Remove a topic from the copy first, so that it is copied from its start; may be repeated.
    #[arg(long, value_name = "TOPIC")]
    pub(super) recopy: Vec<String>,
    /// Broker configuration for writing the copy, as for `ottla serve`; may be repeated.
    #[arg(long = "set", value_name = "NAME=VALUE")]
    settings: Vec<String>,
    /// How long to retry while the source does not answer, in seconds.
    #[arg(long, value_name = "SECONDS", env = "OTTLA_TIMEOUT", default_value_t = DEFAULT_TIMEOUT_SECONDS)]
    timeout: u32,
    #[command(flatten)]
    pub(super) output: OutputFlags,
    #[command(flatten)]
    pub(super) schemas: SchemaFlags,
    #[command(flatten)]
    security: SecurityFlags,
}

impl ImportKafka {
    pub(super) fn access(&self) -> Result<ClusterAccess, Failure> {
        let mut properties = self.security.properties()?;
        properties.entry("client.id".to_owned()).or_insert_with(|| "ottla-import".to_owned());
        let addresses = bootstrap::addresses(Some(&self.bootstrap), &mut properties)?;
        Ok(ClusterAccess { addresses, properties, timeout_seconds: self.timeout })
    }

    /// The configuration of the copy.
    pub(super) fn config(&self) -> Result<Config, Failure> {
        let wrong = |error: BadConfig| Failure::usage(error.to_string());
        let mut config = Config::default();
        for setting in &self.settings {
            let (name, value) = setting
                .split_once('=')
                .ok_or_else(|| Failure::usage(format!("--set: '{setting}' is not NAME=VALUE")))?;
            config.set("--set", name.trim(), value).map_err(wrong)?;
        }
        if self.dry_run {
            return Ok(Config {
                storage: Storage::Memory,
                bucket: None,
                wal: None,
                archive: false,
                ..config
            });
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
    pub(super) fn serve_command(&self) -> String {
        let mut words = vec!["ottla serve".to_owned()];
        words.extend(self.data.iter().map(|folder| format!("--data {}", folder.display())));
        words.extend(self.bucket.iter().map(|bucket| format!("--bucket {bucket}{}", self.wal.text())));
        words.extend(self.archive.then(|| "--archive".to_owned()));
        words.join(" ")
    }
}

fn parse_rate(text: &str) -> Result<u64, &'static str> {
    let rate = text.trim_end_matches("/s").parse::<ByteSize>().ok().map(|size| size.as_u64());
    rate.filter(|rate| *rate >= MIN_RATE).ok_or("expected bytes a second, at least 1kB, such as 50MB")
}
