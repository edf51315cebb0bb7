//! Counts the usage of running nodes from their metrics.

use super::prices::REQUEST_PRICES;
use super::{Requests, Traffic, Usage};
use crate::connection::metrics_page::MetricsPage;
use crate::failure::Failure;
use ottla_client::Properties;
use std::time::{Duration, Instant};

/// The labels of `ottla_cross_zone_bytes_total`.
const TRAFFIC_KINDS: [&str; 3] = ["to_leader", "from_leader", "to_consumers"];
/// The labels of `ottla_bucket_bytes_total`.
const DIRECTIONS: [&str; 2] = ["sent", "received"];

/// The requests and the traffic of the nodes between two readings of their counters.
pub(super) async fn count(
    nodes: &[String],
    properties: &Properties,
    span: Duration,
) -> Result<Usage, Failure> {
    let pages = nodes.iter().map(|node| MetricsPage::new(node, properties)).collect::<Result<Vec<_>, _>>()?;
    let before = read_all(&pages).await?;
    tokio::time::sleep(span).await;
    let mut usage = Usage::default();
    for ((node, before), after) in nodes.iter().zip(before).zip(read_all(&pages).await?) {
        let seconds = (after.time - before.time).as_secs_f64();
        let rate = |before: f64, after: f64| match after - before {
            ..0.0 => {
                Err(Failure::new(format!("the node at {node} restarted during the measurement; try again")))
            }
            more => Ok(more / seconds),
        };
        for (index, (class, _)) in REQUEST_PRICES.into_iter().enumerate() {
            let per_second = rate(before.requests[index], after.requests[index])?;
            usage.requests.extend((per_second > 0.0).then(|| Requests {
                purpose: node.clone(),
                class,
                per_second,
            }));
        }
        for (index, kind) in TRAFFIC_KINDS.into_iter().enumerate() {
            let bytes_per_second = rate(before.traffic[index], after.traffic[index])?;
            let purpose = format!("{node}, {}", kind.replace('_', " "));
            usage.traffic.extend((bytes_per_second > 0.0).then_some(Traffic { purpose, bytes_per_second }));
        }
        for (index, direction) in DIRECTIONS.into_iter().enumerate() {
            let bytes_per_second = rate(before.bucket_bytes[index], after.bucket_bytes[index])?;
            let purpose = format!("{node}, {direction}");
            usage
                .bucket_traffic
                .extend((bytes_per_second > 0.0).then_some(Traffic { purpose, bytes_per_second }));
        }
    }
    Ok(usage)
}

async fn read_all(pages: &[MetricsPage]) -> Result<Vec<Counters>, Failure> {
    let mut all = Vec::new();
    for page in pages {
        all.push(Counters::parse(page.address(), &page.fetch().await.map_err(Failure::new)?)?);
    }
    Ok(all)
}

/// The counters of one node.
struct Counters {
    time: Instant,
    requests: [f64; REQUEST_PRICES.len()],
    traffic: [f64; TRAFFIC_KINDS.len()],
    bucket_bytes: [f64; DIRECTIONS.len()],
}

impl Counters {
    fn parse(node: &str, page: &str) -> Result<Counters, Failure> {
        let value = |name: String| {
            page.lines().find_map(|line| line.strip_prefix(&name)?.parse().ok()).unwrap_or(0.0)
        };
        let requests = REQUEST_PRICES
            .map(|(class, _)| value(format!("ottla_bucket_requests_total{{class=\"{class}\"}} ")));
        if requests == [0.0; 4] {
            return Err(Failure::new(format!("the node at {node} has no bucket")));
        }
        let traffic =
            TRAFFIC_KINDS.map(|kind| value(format!("ottla_cross_zone_bytes_total{{traffic=\"{kind}\"}} ")));
        let bucket_bytes = DIRECTIONS
            .map(|direction| value(format!("ottla_bucket_bytes_total{{direction=\"{direction}\"}} ")));
        Ok(Counters { time: Instant::now(), requests, traffic, bucket_bytes })
    }
}
