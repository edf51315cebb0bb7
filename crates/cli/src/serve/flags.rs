//! The flags of `ottla serve`, and their environment variables.

use super::logging::LogFormat;
use crate::arguments::wal::WalFlags;
use ottla_node::{Durability, Http};
use std::path::PathBuf;

/// Exchanges of each connection that `--trace` without a number records: `ottla_broker::TRACE_RING` as text.
const DEFAULT_RING: &str = "100";

/// Serve Kafka clients. Configuration is read from the built-in defaults, --config, KAFKA_… environment variables and
/// flags, with later sources overriding earlier ones.
#[derive(clap::Args, Default)]
pub(crate) struct ServeArgs {
    /// Address to listen on; port 0 picks a free port. Overridden by the listeners setting [default: 127.0.0.1:9092]
    #[arg(long, value_name = "HOST:PORT", env = "OTTLA_LISTEN")]
    pub(super) listen: Option<String>,
    /// Address that clients connect to, if it differs from the listen address (containers, port mappings)
    #[arg(long, value_name = "HOST:PORT", env = "OTTLA_ADVERTISE")]
    pub(super) advertise: Option<String>,
    /// HTTP address for the console, metrics and health checks, or off [default: 127.0.0.1:9080, if it is free]
    #[arg(long, value_name = "HOST:PORT|off", env = "OTTLA_HTTP")]
    pub(super) http: Option<Http>,
    /// Reject all changes made through the console, including through /registry at the console's address
    #[arg(long, env = "OTTLA_HTTP_READ_ONLY", value_parser = clap::builder::BoolishValueParser::new())]
    pub(super) http_read_only: bool,
    /// Additional address that serves only metrics and health checks, even with --http off [default: off]
    #[arg(long, value_name = "HOST:PORT|off", env = "OTTLA_METRICS")]
    pub(super) metrics: Option<Http>,
    /// Additional address that serves only the schema registry, which is also at /registry on --http [default: off]
    #[arg(long, value_name = "HOST:PORT|off", env = "OTTLA_REGISTRY")]
    pub(super) registry: Option<Http>,
    /// Data directory; created if it does not exist [default: ./ottla-data]
    #[arg(long, value_name = "DIR", env = "OTTLA_DATA")]
    pub(super) data: Option<PathBuf>,
    /// Keep everything in memory; the data is lost when the broker stops
    #[arg(long, env = "OTTLA_MEMORY", value_parser = clap::builder::BoolishValueParser::new())]
    pub(super) memory: bool,
    /// Keep everything in a bucket (s3://, gs:// or az://); all nodes that use the same bucket form a cluster
    #[arg(long, value_name = "s3://BUCKET/PREFIX", env = "OTTLA_BUCKET")]
    pub(super) bucket: Option<String>,
    /// Object store endpoint [default: AWS_ENDPOINT_URL_S3, GOOGLE_BASE_URL or AZURE_STORAGE_ENDPOINT, otherwise the
    /// cloud provider's own]
    #[arg(long, value_name = "URL", env = "OTTLA_BUCKET_ENDPOINT")]
    pub(super) bucket_endpoint: Option<String>,
    #[command(flatten)]
    pub(super) wal: WalFlags,
    /// Acknowledge writes from the data directory, and keep older data and a copy of the rest in the bucket
    #[arg(long, env = "OTTLA_ARCHIVE", value_parser = clap::builder::BoolishValueParser::new())]
    pub(super) archive: bool,
    /// This node's availability zone; clients with zone=NAME in their client.id use the nodes in that zone
    #[arg(long, value_name = "NAME", env = "OTTLA_ZONE")]
    pub(super) zone: Option<String>,
    /// Address to listen on for connections from other nodes [default: a free port on the --listen host]
    #[arg(long, value_name = "HOST:PORT", env = "OTTLA_LISTEN_INTERNAL")]
    pub(super) listen_internal: Option<String>,
    /// Address that other nodes connect to, if it differs from the internal listen address
    #[arg(long, value_name = "HOST:PORT", env = "OTTLA_ADVERTISE_INTERNAL")]
    pub(super) advertise_internal: Option<String>,
    /// When to acknowledge a write: disk (after fdatasync) or os (once it is in the page cache, like Kafka) [default:
    /// disk]
    #[arg(long, value_enum, env = "OTTLA_DURABILITY")]
    pub(super) durability: Option<Durability>,
    /// Set a broker config by its Kafka name, for example --set num.partitions=3; may be repeated
    #[arg(long = "set", value_name = "NAME=VALUE")]
    pub(super) settings: Vec<String>,
    /// A Kafka server.properties file, or a TOML file with these flags and a [broker] table of Kafka settings
    #[arg(long, value_name = "FILE", env = "OTTLA_CONFIG")]
    pub(super) config: Option<PathBuf>,
    /// Before accepting clients, create and update what this YAML file or folder declares; see `ottla apply`
    #[arg(long, value_name = "PATH", env = "OTTLA_APPLY")]
    pub(super) apply: Option<PathBuf>,
    /// Record the last N requests and responses on every connection, including their bytes, for viewing over HTTP
    #[arg(long, value_name = "N", env = "OTTLA_TRACE", num_args = 0..=1, default_missing_value = DEFAULT_RING)]
    pub(super) trace: Option<usize>,
    /// Log every step that stalls requests for at least this many milliseconds, along with its cause
    #[arg(long, value_name = "MS", env = "OTTLA_STALLS", value_parser = clap::value_parser!(u64).range(1..))]
    pub(super) stalls: Option<u64>,
    /// What to log to stderr: error, warn, info, debug, or a filter such as ottla_broker=debug [default: info]
    #[arg(long, value_name = "FILTER", env = "OTTLA_LOG")]
    pub(super) log: Option<String>,
    /// Log format [default: text]
    #[arg(long, value_enum, env = "OTTLA_LOG_FORMAT")]
    pub(super) log_format: Option<LogFormat>,
    /// Append denied operations, failed logins and changes to security settings to this file, as JSON lines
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
