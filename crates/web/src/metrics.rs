//! `/metrics`: the broker's figures in Prometheus' text format.
//!
//! Ottla's own metrics are named `ottla_…`. Offsets and lag use the common Kafka exporter's names (`kafka_…`), so that
//! existing dashboards work with this broker. The number of series is bounded by `ottla.metrics.series.max`.

mod broker;
mod clients;
mod findings;
mod maintenance;
mod outboxes;
mod process;
mod registry;
mod security;
mod serial;
mod topics_and_groups;

use crate::App;
use crate::health::is_ready_for_scrape;
use crate::respond::{internal_error, with_type};
use crate::shard::figures::{ShardFigures, figures};
use axum::extract::State;
use axum::http::{HeaderMap, header};
use axum::response::Response;
use flate2::write::GzEncoder;
use ottla_broker::{FaultKind, NodeHealth};
use prometheus_client::collector::Collector;
use prometheus_client::encoding::prometheus_text;
use prometheus_client::encoding::{DescriptorEncoder, EncodeCounterValue, EncodeGaugeValue, NoLabelSet};
use prometheus_client::metrics::MetricType;
use prometheus_client::registry::Registry;
use std::borrow::Cow;
use std::fmt;
use std::io::{self, Write};
use std::sync::Arc;
use std::time::Duration;
use tokio::task::spawn_blocking;
use tokio::time::timeout;

/// How long to wait for the shard's metrics before responding without them.
const SHARD_TIMEOUT: Duration = Duration::from_secs(5);

/// Serves the current metrics.
pub(crate) async fn metrics(State(app): State<Arc<App>>, headers: HeaderMap) -> Response {
    let (shard, is_ready) =
        tokio::join!(timeout(SHARD_TIMEOUT, figures(&app.broker)), is_ready_for_scrape(&app));
    let shard = shard.ok().and_then(Result::ok);
    let wants_gzip = accepts_gzip(&headers);
    // Encoding many partitions is slow, so keep it off the runtime threads, which also serve Kafka clients.
    let body = spawn_blocking(move || encode(Scrape { app, shard, is_ready }, wants_gzip)).await;
    let encoding = wants_gzip.then_some([(header::CONTENT_ENCODING, "gzip")]);
    match body.map_err(io::Error::other).flatten() {
        Ok(body) => with_type(prometheus_text::CONTENT_TYPE, (encoding, body)),
        Err(error) => internal_error(&error.to_string()),
    }
}

/// Serves the metrics of a standby node, which has no state to serve from.
pub(crate) async fn standby(State(health): State<NodeHealth>) -> Response {
    match encode(StandbyScrape(health), false) {
        Ok(body) => with_type(prometheus_text::CONTENT_TYPE, body),
        Err(error) => internal_error(&error.to_string()),
    }
}

#[derive(Debug)]
struct StandbyScrape(NodeHealth);

impl Collector for StandbyScrape {
    fn encode(&self, encoder: DescriptorEncoder<'_>) -> fmt::Result {
        let mut encoder = MetricsEncoder(encoder);
        encoder.gauge("ottla_is_leader", "1 if this node writes the log, 0 on a replica", 0_u32)?;
        encoder.gauge("kafka_brokers", "Brokers in the cluster", 0_u32)?;
        write_readiness(false, &mut encoder)?;
        write_node_health(&self.0, &mut encoder)?;
        process::write(&mut encoder)
    }
}

fn write_readiness(is_ready: bool, encoder: &mut MetricsEncoder<'_>) -> fmt::Result {
    encoder.gauge(
        "ottla_ready",
        "1 if /ready returns 200: the node accepts and serves records",
        u32::from(is_ready),
    )
}

fn write_node_health(health: &NodeHealth, encoder: &mut MetricsEncoder<'_>) -> fmt::Result {
    encoder.gauge(
        "ottla_is_spare",
        "1 if this node is a spare that is ready to take over",
        u32::from(health.is_spare()),
    )?;
    let current = health.fault().map(|fault| fault.kind);
    let series =
        FaultKind::ALL.map(|kind| (vec![("reason", kind.name().into())], u32::from(current == Some(kind))));
    encoder.gauges("ottla_node_fault", "1 for the most serious fault of this node of a cluster", series)
}

fn accepts_gzip(headers: &HeaderMap) -> bool {
    let accepted = headers.get(header::ACCEPT_ENCODING).and_then(|value| value.to_str().ok());
    accepted.unwrap_or_default().split(',').any(|coding| coding.trim() == "gzip")
}

fn encode(scrape: impl Collector, wants_gzip: bool) -> io::Result<Vec<u8>> {
    let mut registry = Registry::default();
    registry.register_collector(Box::new(scrape));
    let mut text = String::with_capacity(16 << 10);
    prometheus_text::encode(&mut text, &registry).map_err(io::Error::other)?;
    if !wants_gzip {
        return Ok(text.into_bytes());
    }
    let mut gzip = GzEncoder::new(Vec::new(), flate2::Compression::fast());
    gzip.write_all(text.as_bytes())?;
    gzip.finish()
}

/// The data for one scrape.
#[derive(Debug)]
struct Scrape {
    app: Arc<App>,
    /// None if the shard does not respond in time.
    shard: Option<ShardFigures>,
    is_ready: bool,
}

impl Collector for Scrape {
    fn encode(&self, encoder: DescriptorEncoder<'_>) -> fmt::Result {
        let mut encoder = MetricsEncoder(encoder);
        broker::process(&self.app, &mut encoder)?;
        write_readiness(self.is_ready, &mut encoder)?;
        write_node_health(self.app.broker.health(), &mut encoder)?;
        broker::requests(self.app.broker.metrics(), &mut encoder)?;
        broker::connections(&self.app, &mut encoder)?;
        broker::log(&self.app, &mut encoder)?;
        if !self.app.broker.is_replica() {
            maintenance::write(self.app.broker.metrics(), &mut encoder)?;
            outboxes::write(&self.app.broker.own_outboxes(), &mut encoder)?;
            findings::write(&self.app.broker.own_findings(), &mut encoder)?;
        }
        serial::write(self.app.broker.metrics(), &mut encoder)?;
        security::listeners(self.app.broker.listeners(), &mut encoder)?;
        security::access(&self.app.broker, &mut encoder)?;
        clients::write(self.app.broker.telemetry(), &mut encoder)?;
        process::write(&mut encoder)?;
        let Some(shard) = &self.shard else { return Ok(()) };
        topics_and_groups::write_node(shard, self.app.broker.metrics(), &mut encoder)?;
        if self.app.broker.omits_cluster_metrics() {
            return Ok(());
        }
        registry::write(shard.registry, &mut encoder)?;
        topics_and_groups::write_cluster(shard, &self.app.broker.placement(), &mut encoder)
    }
}

/// The labels of a series: name and value.
type Labels<'a> = Vec<(&'static str, Cow<'a, str>)>;

/// Writes metric families.
struct MetricsEncoder<'a>(DescriptorEncoder<'a>);

impl MetricsEncoder<'_> {
    /// A family of counters; `_total` is added to the name.
    fn counters<'l, V: EncodeCounterValue>(
        &mut self,
        name: &str,
        help: &str,
        rows: impl IntoIterator<Item = (Labels<'l>, V)>,
    ) -> fmt::Result {
        let mut family = self.0.encode_descriptor(name, help, None, MetricType::Counter)?;
        for (labels, value) in rows {
            family.encode_family(&labels)?.encode_counter::<NoLabelSet, _, u64>(&value, None)?;
        }
        Ok(())
    }

    /// A family of gauges.
    fn gauges<'l, V: EncodeGaugeValue>(
        &mut self,
        name: &str,
        help: &str,
        rows: impl IntoIterator<Item = (Labels<'l>, V)>,
    ) -> fmt::Result {
        let mut family = self.0.encode_descriptor(name, help, None, MetricType::Gauge)?;
        for (labels, value) in rows {
            family.encode_family(&labels)?.encode_gauge(&value)?;
        }
        Ok(())
    }

    /// One counter without labels.
    fn counter(&mut self, name: &str, help: &str, value: u64) -> fmt::Result {
        self.counters(name, help, [(Labels::new(), value)])
    }

    /// One gauge without labels.
    fn gauge(&mut self, name: &str, help: &str, value: impl EncodeGaugeValue) -> fmt::Result {
        self.gauges(name, help, [(Labels::new(), value)])
    }

    /// A family of histograms. Their values are divided by `per` to get the unit in the name.
    fn histograms<'l>(
        &mut self,
        name: &str,
        help: &str,
        per: f64,
        rows: impl IntoIterator<Item = (Labels<'l>, ottla_broker::HistogramView)>,
    ) -> fmt::Result {
        let mut family = self.0.encode_descriptor(name, help, None, MetricType::Histogram)?;
        for (labels, view) in rows {
            let buckets: Vec<(f64, u64)> =
                view.buckets.iter().map(|(bound, count)| (*bound as f64 / per, *count)).collect();
            let sum = view.sum as f64 / per;
            family.encode_family(&labels)?.encode_histogram::<NoLabelSet>(
                sum,
                view.count(),
                &buckets,
                None,
            )?;
        }
        Ok(())
    }
}
