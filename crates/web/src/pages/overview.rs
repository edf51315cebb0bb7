//! The start page: the state of the broker in a few numbers.

use crate::App;
use crate::chart::{self, Chart};
use crate::diagnosis::{self, PageFindings};
use crate::error::HttpError;
use crate::format::{size, span};
use crate::health::readiness;
use crate::history::{Subject, quantile_ms};
use crate::layout::Layout;
use crate::maintenance::Maintenance;
use crate::request::PageRequest;
use crate::shard::summary::{Summary, summary};
use askama::Template;
use ottla_broker::{AdvertisedAddress, ApiMetrics};
use ottla_types::record::{Node, NodeAddress};
use ottla_wire::ApiKey;
use serde::Serialize;
use std::cmp::Reverse;
use std::collections::BTreeMap;

/// The start page.
#[derive(Template, Serialize)]
#[template(path = "overview.html")]
pub(crate) struct Overview {
    #[serde(skip)]
    layout: Layout,
    version: &'static str,
    cluster_id: String,
    node_id: i32,
    advertised: String,
    /// The live nodes of the cluster; empty for a broker on a disk or in memory.
    nodes: Vec<NodeRow>,
    ready: bool,
    /// Why it is not ready.
    why_not: Option<String>,
    uptime_ms: u64,
    /// None for a user who may not describe the cluster. Nodes, APIs and charts are empty then.
    #[serde(flatten)]
    cluster: Option<ClusterFacts>,
    /// None if the broker is not ready.
    state: Option<Summary>,
    /// None on a replica, and for a user who may not describe the cluster.
    maintenance: Option<Maintenance>,
    /// The most frequent first.
    apis: Vec<ApiRow>,
    charts: Vec<Chart>,
    #[serde(flatten)]
    diagnosis: PageFindings,
}

#[derive(Serialize)]
struct ClusterFacts {
    /// The data directory, or "memory".
    data: String,
    log_end: u64,
    log_durable: u64,
    disk_free_bytes: Option<u64>,
    /// None without an archive, and 0 once it is complete.
    archive_backfill_bytes: Option<u64>,
    connections: u64,
    requests: u64,
}

/// The requests of an API since the start.
#[derive(Serialize)]
struct ApiRow {
    name: &'static str,
    requests: u64,
    median_ms: f64,
    p99_ms: f64,
    errors: BTreeMap<&'static str, u64>,
}

#[derive(Serialize)]
struct NodeRow {
    id: i32,
    role: &'static str,
    zone: Option<String>,
    /// `LISTENER://host:port`.
    listeners: Vec<String>,
}

impl NodeRow {
    fn of(node: Node) -> NodeRow {
        let listener =
            |(name, NodeAddress { host, port })| format!("{name}://{}", AdvertisedAddress { host, port });
        let role = if node.internal.is_some() { "leader" } else { "replica" };
        NodeRow {
            id: node.id,
            role,
            zone: node.zone,
            listeners: node.listeners.into_iter().map(listener).collect(),
        }
    }
}

impl ApiRow {
    /// None for an API without requests.
    fn of((key, api): (ApiKey, &ApiMetrics)) -> Option<ApiRow> {
        let work = api.work();
        Some(ApiRow {
            name: key.name(),
            requests: work.count(),
            median_ms: quantile_ms(&work, 0.5)?,
            p99_ms: quantile_ms(&work, 0.99)?,
            errors: api.errors().into_iter().map(|(code, count)| (code.name(), count)).collect(),
        })
    }
}

pub(crate) async fn overview(request: PageRequest) -> Result<Overview, HttpError> {
    let broker = &request.app.broker;
    let why_not = readiness(&request.app).await.err();
    let state = match why_not {
        None => Some(summary(broker, request.user.clone()).await?),
        Some(_) => None,
    };
    let diagnosis = match why_not {
        None => PageFindings::of(&diagnosis::read(&request, None).await, |_| true),
        Some(_) => PageFindings::default(),
    };
    let mut page = Overview {
        layout: request.layout("Overview", "Overview"),
        version: env!("CARGO_PKG_VERSION"),
        cluster_id: broker.cluster_id().to_owned(),
        node_id: broker.node_id(),
        advertised: broker.advertised().to_string(),
        nodes: Vec::new(),
        ready: why_not.is_none(),
        why_not,
        uptime_ms: u64::try_from(request.app.started.elapsed().as_millis()).unwrap_or(u64::MAX),
        cluster: None,
        state,
        maintenance: None,
        apis: Vec::new(),
        charts: Vec::new(),
        diagnosis,
    };
    if request.user.sees_cluster() {
        page.describe_cluster(&request.app);
    }
    Ok(page)
}

impl Overview {
    fn describe_cluster(&mut self, app: &App) {
        let broker = &app.broker;
        let metrics = broker.metrics();
        let charts = [chart::RECORDS, chart::BYTES, chart::LATENCY, chart::LAG];
        self.charts = app.charts(Subject::Broker, &charts, self.layout.chart_minutes);
        self.nodes = broker.nodes().into_iter().map(NodeRow::of).collect();
        self.apis = metrics.apis().filter_map(ApiRow::of).collect();
        self.apis.sort_by_key(|api| Reverse(api.requests));
        self.maintenance = (!broker.is_replica()).then(|| Maintenance::of(metrics));
        self.cluster = Some(ClusterFacts {
            data: broker.data_folder().to_owned(),
            log_end: broker.reader().end().0,
            log_durable: broker.reader().durable().0,
            disk_free_bytes: app.disk_free(),
            archive_backfill_bytes: broker.reader().backfill_bytes(),
            connections: metrics.accepted.get().saturating_sub(metrics.closed.get()),
            requests: metrics.apis().map(|(_, api)| api.latency().count()).sum(),
        });
    }

    fn uptime(&self) -> String {
        span(i64::try_from(self.uptime_ms).unwrap_or(i64::MAX))
    }
}
