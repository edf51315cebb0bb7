//! `ottla cost`: what the requests of a cluster to its bucket and its traffic between zones cost, estimated for a load
//! or counted by running nodes.

mod counted;
mod estimate;
mod prices;
mod report;

use crate::connection::security::SecurityFlags;
use crate::failure::Failure;
use crate::output::out::{Out, OutputFlags};
use estimate::Load;
use ottla_admin::units::parse_byte_rate;
use ottla_core::config::WritePath;
use prices::Prices;
use std::path::PathBuf;
use std::time::Duration;

/// Show the monthly cost of a cluster's bucket requests and cross-zone traffic. Storage is not included.
///
/// Use --rate to estimate them, or --http to count them on running nodes.
#[derive(clap::Args)]
#[command(group = clap::ArgGroup::new("source").required(true))]
pub(crate) struct Cost {
    /// Total write rate of all producers, for example 50MB/s.
    #[arg(long, value_name = "BYTES/s", value_parser = bytes_per_second, group = "source")]
    rate: Option<f64>,
    /// Average size of a Produce request. This matters at a few requests per second, and with a WAL, where it stands
    /// for one batch.
    #[arg(long, value_name = "BYTES", default_value_t = 100, value_parser = clap::value_parser!(u32).range(1..), conflicts_with = "http")]
    request_bytes: u32,
    /// The number of nodes.
    #[arg(long, value_name = "N", default_value_t = 3, value_parser = clap::value_parser!(u16).range(1..), conflicts_with = "http")]
    nodes: u16,
    /// The number of zones with nodes and consumers. Clients are assumed to use the nodes in their own zone.
    #[arg(long, value_name = "N", default_value_t = 1, value_parser = clap::value_parser!(u16).range(1..), conflicts_with = "http")]
    zones: u16,
    /// The ottla.write.path of the topics.
    #[arg(long, value_name = "PATH", default_value = "auto", value_parser = ["auto", "fast", "cheap"], conflicts_with = "http")]
    write_path: String,
    /// The number of consumer groups that read every record.
    #[arg(long, value_name = "N", default_value_t = 1, conflicts_with = "http")]
    groups: u16,
    /// How long a log write takes; measure it with `ottla bucket probe --speed`.
    #[arg(long, value_name = "MS", default_value_t = 60, value_parser = clap::value_parser!(u16).range(1..), conflicts_with = "http")]
    put_ms: u16,
    /// Assume that producers use transactions, or send as fast as their in-flight request limit allows.
    #[arg(long, conflicts_with = "http")]
    waiting_producers: bool,
    /// Assume that all records come from exactly-once pipelines with this many commits per second in total.
    #[arg(long, value_name = "N", value_parser = clap::value_parser!(u32).range(1..), conflicts_with = "http")]
    transactions: Option<u32>,
    /// Assume that those pipelines match ottla.transactions.early.ack.pattern.
    #[arg(long, requires = "transactions")]
    early_acks: bool,
    /// Assume that those pipelines are Kafka Streams, which gets early acknowledgements unless the write path is cheap.
    #[arg(long, requires = "transactions")]
    streams: bool,
    /// Assume that the cluster has a WAL. Requests to the WAL's store are not included.
    #[arg(long, conflicts_with = "http")]
    with_wal: bool,
    /// The number of partitions that receive records. With a dozen or more, the estimate includes merges.
    #[arg(long, value_name = "N", default_value_t = 1, value_parser = clap::value_parser!(u32).range(1..), conflicts_with = "http")]
    partitions: u32,
    /// Average total rate at which consumers read older records, for example 20MB/s.
    #[arg(long, value_name = "BYTES/s", value_parser = bytes_per_second, conflicts_with = "http")]
    backlog_rate: Option<f64>,
    /// A node's HTTP address; repeat it for each node.
    #[arg(long, value_name = "HOST:PORT", group = "source")]
    http: Vec<String>,
    /// How long to count requests.
    #[arg(long, value_name = "SECONDS", default_value_t = 10, value_parser = clap::value_parser!(u64).range(1..), conflicts_with = "rate")]
    seconds: u64,
    /// A TOML file with the price per million requests for any of put, list, get and delete, and per GB for
    /// cross_zone_gb and bucket_gb [default: 5, 5, 0.4, 0, 0.02, 0]
    #[arg(long, value_name = "FILE")]
    prices: Option<PathBuf>,
    #[command(flatten)]
    output: OutputFlags,
    #[command(flatten)]
    security: SecurityFlags,
}

/// What a cluster uses per second.
#[derive(Default)]
struct Usage {
    requests: Vec<Requests>,
    /// Between zones.
    traffic: Vec<Traffic>,
    /// To and from the bucket.
    bucket_traffic: Vec<Traffic>,
}

/// Requests of one class for one purpose.
struct Requests {
    purpose: String,
    class: &'static str,
    per_second: f64,
}

/// Bytes that are transferred for one purpose.
struct Traffic {
    purpose: String,
    bytes_per_second: f64,
}

fn bytes_per_second(text: &str) -> Result<f64, String> {
    Ok(parse_byte_rate(text)? as f64)
}

impl Cost {
    pub(crate) async fn run(self, out: &mut Out) -> Result<(), Failure> {
        let prices = Prices::read(self.prices.as_deref())?;
        let usage = match self.rate {
            None => {
                counted::count(&self.http, &self.security.properties()?, Duration::from_secs(self.seconds))
                    .await?
            }
            Some(bytes_per_second) => {
                let nodes = self.nodes.into();
                let zones = self.zones.into();
                let put_seconds = f64::from(self.put_ms) / 1e3;
                let request_bytes = self.request_bytes.into();
                let write_path = WritePath::named(&self.write_path);
                let load = Load {
                    write_path,
                    groups: self.groups.into(),
                    bytes_per_second,
                    request_bytes,
                    nodes,
                    zones,
                    put_seconds,
                    producers_wait: self.waiting_producers || self.transactions.is_some(),
                    transactions_per_second: self.transactions.map(f64::from),
                    has_early_acks: self.early_acks || (self.streams && write_path != WritePath::Cheap),
                    has_wal: self.with_wal,
                    partitions: self.partitions.into(),
                    backlog_bytes_per_second: self.backlog_rate.unwrap_or(0.0),
                };
                Usage {
                    requests: load.requests(),
                    traffic: load.traffic(),
                    bucket_traffic: load.bucket_traffic(),
                }
            }
        };
        if self.output.is_json() { Ok(out.json(&usage.json(&prices))?) } else { usage.print(&prices, out) }
    }
}
