//! The flags of `ottla serve`, and their environment variables.

use super::logging::LogFormat;
use crate::arguments::wal::WalFlags;
use ottla_node::{Durability, Http};
use std::path::PathBuf;

/// Exchanges of each connection that `--trace` without a number records: `ottla_broker::TRACE_RING` as text.
const DEFAULT_RING: &str = "100";

/// Serves Kafka clients. Configuration: built-in defaults, --config, KAFKA_… variables, flags; a later source overrides
/// an earlier one.
#[derive(clap::Args, Default)]
pub(crate) struct ServeArgs {
    /// Address to listen on; port 0 takes a free port; the key listeners replaces it [default: 127.0.0.1:9092]
    #[arg(long, value_name = "HOST:PORT", env = "OTTLA_LISTEN")]
    pub(super) listen: Option<String>,
    /// Address that clients connect to, if it is not the one listened on (containers, port mappings)
    #[arg(long, value_name = "HOST:PORT", env = "OTTLA_ADVERTISE")]
    pub(super) advertise: Option<String>,
    /// Address of the pages, metrics and health over HTTP, or off [default: 127.0.0.1:9080, if it is free]
    #[arg(long, value_name = "HOST:PORT|off", env = "OTTLA_HTTP")]
    pub(super) http: Option<Http>,
    /// Refuse every change through the pages, and through /registry at their address
    #[arg(long, env = "OTTLA_HTTP_READ_ONLY", value_parser = clap::builder::BoolishValueParser::new())]
    pub(super) http_read_only: bool,
    /// A further address that serves only metrics and health, also with --http off [default: off]
    #[arg(long, value_name = "HOST:PORT|off", env = "OTTLA_METRICS")]
    pub(super) metrics: Option<Http>,
    /// A further address that serves only the schema registry, which is also at /registry of --http [default: off]
    #[arg(long, value_name = "HOST:PORT|off", env = "OTTLA_REGISTRY")]
    pub(super) registry: Option<Http>,
    /// Folder for the data; created if it does not exist [default: ./ottla-data]
    #[arg(long, value_name = "FOLDER", env = "OTTLA_DATA")]
    pub(super) data: Option<PathBuf>,
    /// Keep everything in memory; the data is lost when the broker stops
    #[arg(long, env = "OTTLA_MEMORY", value_parser = clap::builder::BoolishValueParser::new())]
    pub(super) memory: bool,
    /// Keep everything in an S3-compatible bucket; all nodes on the same bucket form a cluster
    #[arg(long, value_name = "s3://BUCKET/PREFIX", env = "OTTLA_BUCKET")]
    pub(super) bucket: Option<String>,
    /// Address of the store [default: AWS_ENDPOINT_URL_S3, AWS_ENDPOINT_URL, else Amazon S3]
    #[arg(long, value_name = "URL", env = "OTTLA_BUCKET_ENDPOINT")]
    pub(super) bucket_endpoint: Option<String>,
    #[command(flatten)]
    pub(super) wal: WalFlags,
    /// Acknowledge from the data folder; the bucket has the older data, and a copy of the rest
    #[arg(long, env = "OTTLA_ARCHIVE", value_parser = clap::builder::BoolishValueParser::new())]
    pub(super) archive: bool,
    /// The availability zone of this node; a client with zone=NAME in its client.id uses the nodes of that zone
    #[arg(long, value_name = "NAME", env = "OTTLA_ZONE")]
    pub(super) zone: Option<String>,
    /// Address to listen on for the other nodes of the cluster [default: a free port at the host of --listen]
    #[arg(long, value_name = "HOST:PORT", env = "OTTLA_LISTEN_INTERNAL")]
    pub(super) listen_internal: Option<String>,
    /// Address that the other nodes connect to, if it is not the one listened on
    #[arg(long, value_name = "HOST:PORT", env = "OTTLA_ADVERTISE_INTERNAL")]
    pub(super) advertise_internal: Option<String>,
    /// When a write is acknowledged: disk (after fdatasync) or os (from the page cache, as Kafka does) [default: disk]
    #[arg(long, value_enum, env = "OTTLA_DURABILITY")]
    pub(super) durability: Option<Durability>,
    /// Broker configuration under Kafka's names, for example --set num.partitions=3; may be repeated
    #[arg(long = "set", value_name = "NAME=VALUE")]
    pub(super) settings: Vec<String>,
    /// Kafka's server.properties, or a TOML file with these flags and a table [broker] of Kafka's names
    #[arg(long, value_name = "FILE", env = "OTTLA_CONFIG")]
    pub(super) config: Option<PathBuf>,
    /// Record the last N exchanges of every connection with their bytes, to be read over HTTP
    #[arg(long, value_name = "N", env = "OTTLA_TRACE", num_args = 0..=1, default_missing_value = DEFAULT_RING)]
    pub(super) trace: Option<usize>,
    /// Log each step that holds up requests for at least this many milliseconds, with its cause
    #[arg(long, value_name = "MS", env = "OTTLA_STALLS", value_parser = clap::value_parser!(u64).range(1..))]
    pub(super) stalls: Option<u64>,
    /// What to log to stderr: error, warn, info, debug, or a filter such as ottla_broker=debug [default: info]
    #[arg(long, value_name = "FILTER", env = "OTTLA_LOG")]
    pub(super) log: Option<String>,
    /// The form of the log lines [default: text]
    #[arg(long, value_enum, env = "OTTLA_LOG_FORMAT")]
    pub(super) log_format: Option<LogFormat>,
    /// Append denied operations, failed logins and changes of security settings to this file, as JSON lines
    #[arg(long, value_name = "FILE", env = "OTTLA_AUDIT_LOG")]
    pub(super) audit_log: Option<PathBuf>,
}

/// Whether a variable is close to one of `ottla serve`. Others may belong to other commands, or come from Kubernetes.
pub(super) fn is_misspelled(variable: &str) -> bool {
    variable.starts_with("OTTLA_") && {
        let command = <ServeArgs as clap::Args>::augment_args(clap::Command::default());
        let known = command.get_arguments().filter_map(|flag| flag.get_env()?.to_str());
        known
            .map(|name| strsim::levenshtein(name, variable))
            .min()
            .is_some_and(|distance| (1..=2).contains(&distance))
    }
}
