//! The clients that push metrics (KIP-714), and the latest metrics of one client.

use crate::error::HttpError;
use crate::layout::Layout;
use crate::request::PageRequest;
use askama::Template;
use ottla_broker::ClientReport;
use serde::Serialize;
use std::collections::BTreeMap;

#[derive(Serialize)]
struct ClientRow {
    instance_id: String,
    client_id: String,
    software: String,
    address: String,
    principal: String,
    series: usize,
    /// Seconds since the last push.
    age_seconds: u64,
}

impl ClientRow {
    fn of(report: &ClientReport) -> ClientRow {
        let client = &report.client;
        ClientRow {
            instance_id: client.instance_id.to_string(),
            client_id: client.client_id.clone(),
            software: format!("{} {}", client.software_name, client.software_version),
            address: client.address.to_string(),
            principal: client.principal.clone(),
            series: report.series.len(),
            age_seconds: report.received.elapsed().as_secs(),
        }
    }
}

/// The list of clients.
#[derive(Template, Serialize)]
#[template(path = "clients.html")]
pub(crate) struct ClientsPage {
    #[serde(skip)]
    layout: Layout,
    #[serde(skip)]
    filter: String,
    has_subscriptions: bool,
    clients: Vec<ClientRow>,
    left_out: usize,
}

pub(crate) async fn clients(request: PageRequest) -> Result<ClientsPage, HttpError> {
    let filter = request.query_param("q").unwrap_or_default().to_owned();
    let telemetry = request.app.broker.telemetry();
    let mut reports = telemetry.reports();
    reports.retain(|report| report.client.client_id.contains(&filter));
    reports.sort_by(|a, b| a.client.client_id.cmp(&b.client.client_id));
    let (clients, left_out) = super::truncate(reports.iter().map(|report| ClientRow::of(report)).collect());
    let has_subscriptions = telemetry.has_subscriptions();
    Ok(ClientsPage {
        layout: request.layout("Client metrics", "Client metrics"),
        filter,
        has_subscriptions,
        clients,
        left_out,
    })
}

#[derive(Serialize)]
struct SeriesRow {
    name: String,
    attributes: BTreeMap<String, String>,
    value: f64,
}

/// One client.
#[derive(Template, Serialize)]
#[template(path = "client.html")]
pub(crate) struct ClientPage {
    #[serde(skip)]
    layout: Layout,
    client: ClientRow,
    metrics: Vec<SeriesRow>,
    left_out: usize,
}

pub(crate) async fn client(request: PageRequest) -> Result<ClientPage, HttpError> {
    let id = request
        .query_param("id")
        .ok_or_else(|| HttpError::bad_request("specify a client: /client?id=INSTANCE"))?;
    let reports = request.app.broker.telemetry().reports();
    let report = reports.iter().find(|report| id.parse() == Ok(report.client.instance_id));
    let report = report
        .ok_or_else(|| HttpError::not_found(format!("no client {id:?} has pushed metrics recently")))?;
    let is_visible = |(name, value): &(String, String)| match name.as_str() {
        "topic" => request.user.sees_topic(value),
        "group_id" => request.user.sees_group(value),
        "transactional_id" => request.user.sees_transactional_id(value),
        _ => true,
    };
    let rows =
        report.series.iter().filter(|(key, _)| key.attributes.iter().all(is_visible)).map(|(key, value)| {
            SeriesRow {
                name: key.name.clone(),
                attributes: key.attributes.iter().cloned().collect(),
                value: *value,
            }
        });
    let (metrics, left_out) = super::truncate(rows.collect());
    let layout = request.layout(format!("Client {}", report.client.client_id), "Client metrics");
    Ok(ClientPage { layout, client: ClientRow::of(report), metrics, left_out })
}
