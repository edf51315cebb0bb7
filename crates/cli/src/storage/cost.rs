//! `ottla cost`: what the requests of a cluster to its bucket and its traffic between zones cost, estimated for a load
//! or counted by running nodes.

mod estimate;

use crate::connection::metrics_page;
use crate::failure::Failure;
use crate::output::out::{Out, OutputFlags};
use bytesize::ByteSize;
use estimate::Load;
use ottla_core::config::WritePath;
use serde_json::json;
use std::collections::BTreeMap;
use std::path::{Path, PathBuf};
use std::time::{Duration, Instant};

const SECONDS_PER_MONTH: f64 = 30.0 * 86_400.0;
/// Dollars for a million requests of each class, in Amazon S3 Standard in us-east-1.
const DEFAULT_PRICES: [(&str, f64); 4] = [("put", 5.0), ("list", 5.0), ("get", 0.4), ("delete", 0.0)];
/// Dollars for a GB between two zones. AWS charges half of it at each end.
const TRAFFIC_PRICE: (&str, f64) = ("cross_zone_gb", 0.02);
/// The labels of `ottla_cross_zone_bytes_total`.
const TRAFFIC_KINDS: [&str; 3] = ["to_leader", "from_leader", "to_consumers"];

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
    /// cross_zone_gb [default: 5, 5, 0.4, 0, 0.02]
    #[arg(long, value_name = "FILE")]
    prices: Option<PathBuf>,
    #[command(flatten)]
    output: OutputFlags,
}

/// Requests of one class for one purpose.
struct Requests {
    purpose: String,
    class: &'static str,
    per_second: f64,
}

/// Bytes that cross zones for one purpose.
struct Traffic {
    purpose: String,
    bytes_per_second: f64,
}

fn bytes_per_second(text: &str) -> Result<f64, String> {
    Ok(
        text.trim_end_matches("/s")
            .parse::<ByteSize>()
            .map_err(|_| "expected a rate such as 50MB/s")?
            .as_u64() as f64,
    )
}

impl Cost {
    pub(crate) fn run(self, out: &mut Out) -> Result<(), Failure> {
        let prices = prices(self.prices.as_deref())?;
        let (requests, traffic) = match self.rate {
            None => count(&self.http, Duration::from_secs(self.seconds))?,
            Some(bytes_per_second) => {
                let nodes = self.nodes.into();
                let zones = self.zones.into();
                let put_seconds = f64::from(self.put_ms) / 1e3;
                let request_bytes = self.request_bytes.into();
                let load = Load {
                    write_path: WritePath::named(&self.write_path),
                    groups: self.groups.into(),
                    bytes_per_second,
                    request_bytes,
                    nodes,
                    zones,
                    put_seconds,
                    producers_wait: self.waiting_producers || self.transactions.is_some(),
                    transactions_per_second: self.transactions.map(f64::from),
                    has_early_acks: self.early_acks,
                    has_wal: self.with_wal,
                    partitions: self.partitions.into(),
                    backlog_bytes_per_second: self.backlog_rate.unwrap_or(0.0),
                };
                (load.requests(), load.traffic())
            }
        };
        let price = |one: &Requests| one.per_second * SECONDS_PER_MONTH / 1e6 * prices[one.class];
        let (per_second, total): (f64, f64) =
            (requests.iter().map(|one| one.per_second).sum(), requests.iter().map(price).sum());
        let traffic_price =
            |bytes_per_second: f64| bytes_per_second * SECONDS_PER_MONTH / 1e9 * prices[TRAFFIC_PRICE.0];
        let all_traffic = traffic.iter().fold(0.0, |sum, one| sum + one.bytes_per_second);
        if self.output.is_json() {
            let row = |one: &Requests| json!({ "purpose": one.purpose, "class": one.class, "per_second": one.per_second, "per_month": price(one) });
            let rows: Vec<_> = requests.iter().map(row).collect();
            let traffic = Vec::from_iter(traffic.iter().map(|Traffic { purpose, bytes_per_second }| {
                json!({ "purpose": purpose, "bytes_per_second": bytes_per_second, "per_month": traffic_price(*bytes_per_second) })
            }));
            return Ok(out.json(&json!({
                "requests": rows,
                "per_second": per_second,
                "per_month": total,
                "traffic": traffic,
                "traffic_per_month": traffic_price(all_traffic),
            }))?);
        }
        let row = |purpose: &str, class: &str, per_second: f64, price: f64| {
            vec![purpose.to_owned(), class.to_owned(), format!("{per_second:.2}"), format!("{price:.2}")]
        };
        let mut rows: Vec<_> =
            requests.iter().map(|one| row(&one.purpose, one.class, one.per_second, price(one))).collect();
        rows.push(row("all", "", per_second, total));
        out.table(&["FOR", "CLASS", "REQUESTS/S", "PRICE/MONTH"], &rows)?;
        if traffic.is_empty() {
            return Ok(());
        }
        let rows =
            traffic.iter().map(|one| (&*one.purpose, one.bytes_per_second)).chain([("total", all_traffic)]);
        let rows = Vec::from_iter(rows.map(|(purpose, bytes)| {
            vec![purpose.to_owned(), format!("{:.3}", bytes / 1e6), format!("{:.2}", traffic_price(bytes))]
        }));
        out.line("")?;
        Ok(out.table(&["BETWEEN ZONES", "MB/S", "PRICE/MONTH"], &rows)?)
    }
}

fn prices(file: Option<&Path>) -> Result<BTreeMap<&'static str, f64>, Failure> {
    let mut prices = BTreeMap::from_iter(DEFAULT_PRICES.into_iter().chain([TRAFFIC_PRICE]));
    let Some(file) = file else { return Ok(prices) };
    let refused = |why: String| Failure::usage(format!("--prices {}: {why}", file.display()));
    let bytes = std::fs::read(file).map_err(|error| refused(error.to_string()))?;
    let text = ottla_text::decode("", &bytes).map_err(|error| refused(error.to_string()))?;
    let given: BTreeMap<String, f64> =
        toml::from_str(&text).map_err(|error| refused(error.message().to_owned()))?;
    for (class, price) in given {
        *prices.get_mut(&*class).ok_or_else(|| {
            refused(format!("{class} is not one of put, list, get, delete and cross_zone_gb"))
        })? = price;
    }
    Ok(prices)
}

/// The requests and the traffic of the nodes between two readings of their counters.
fn count(nodes: &[String], span: Duration) -> Result<(Vec<Requests>, Vec<Traffic>), Failure> {
    let read_all = || nodes.iter().map(|node| Counters::read(node)).collect::<Result<Vec<_>, _>>();
    let before = read_all()?;
    std::thread::sleep(span);
    let mut requests = Vec::new();
    let mut traffic = Vec::new();
    for ((node, before), after) in nodes.iter().zip(before).zip(read_all()?) {
        let seconds = (after.time - before.time).as_secs_f64();
        let rate = |before: f64, after: f64| match after - before {
            ..0.0 => {
                Err(Failure::new(format!("the node at {node} restarted during the measurement; try again")))
            }
            more => Ok(more / seconds),
        };
        for (index, (class, _)) in DEFAULT_PRICES.into_iter().enumerate() {
            let per_second = rate(before.requests[index], after.requests[index])?;
            requests.extend((per_second > 0.0).then(|| Requests {
                purpose: node.clone(),
                class,
                per_second,
            }));
        }
        for (index, kind) in TRAFFIC_KINDS.into_iter().enumerate() {
            let bytes_per_second = rate(before.traffic[index], after.traffic[index])?;
            let purpose = format!("{node}, {}", kind.replace('_', " "));
            traffic.extend((bytes_per_second > 0.0).then_some(Traffic { purpose, bytes_per_second }));
        }
    }
    Ok((requests, traffic))
}

/// The counters of one node.
struct Counters {
    time: Instant,
    requests: [f64; DEFAULT_PRICES.len()],
    traffic: [f64; TRAFFIC_KINDS.len()],
}

impl Counters {
    fn read(node: &str) -> Result<Counters, Failure> {
        let page = metrics_page::fetch(node).map_err(Failure::new)?;
        let value = |name: String| {
            page.lines().find_map(|line| line.strip_prefix(&name)?.parse().ok()).unwrap_or(0.0)
        };
        let requests = DEFAULT_PRICES
            .map(|(class, _)| value(format!("ottla_bucket_requests_total{{class=\"{class}\"}} ")));
        if requests == [0.0; 4] {
            return Err(Failure::new(format!("the node at {node} has no bucket")));
        }
        let traffic =
            TRAFFIC_KINDS.map(|kind| value(format!("ottla_cross_zone_bytes_total{{traffic=\"{kind}\"}} ")));
        Ok(Counters { time: Instant::now(), requests, traffic })
    }
}
