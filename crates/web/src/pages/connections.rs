//! The open connections of this node's clients.

use crate::error::HttpError;
use crate::layout::Layout;
use crate::request::PageRequest;
use askama::Template;
use ottla_broker::OpenConnection;
use serde::Serialize;
use std::collections::BTreeMap;
use std::net::SocketAddr;

/// The most principals, and the most addresses, whose connections are counted on the page.
const MAX_COUNTS: usize = 10;

#[derive(Template, Serialize)]
#[template(path = "connections.html")]
pub(crate) struct ConnectionsPage {
    #[serde(skip)]
    layout: Layout,
    #[serde(skip)]
    filter: String,
    node_id: i32,
    /// The other live nodes of the cluster, whose connections are not included.
    other_nodes: Vec<i32>,
    /// The number of connections that the filter selects.
    total: usize,
    by_principal: Vec<CountRow>,
    by_host: Vec<CountRow>,
    /// The oldest first.
    connections: Vec<ConnectionRow>,
    left_out: usize,
}

#[derive(Serialize)]
struct CountRow {
    name: String,
    connections: usize,
}

#[derive(Serialize)]
struct ConnectionRow {
    /// None until the client has logged in.
    principal: Option<String>,
    address: SocketAddr,
    listener: String,
    client_id: String,
    /// Name and version of the library; none if the client has not sent them.
    software: Option<String>,
    age_ms: i64,
}

impl ConnectionRow {
    fn of(connection: OpenConnection) -> ConnectionRow {
        let OpenConnection { principal, address, listener, client_id, software_name, software_version, age } =
            connection;
        ConnectionRow {
            principal,
            address: SocketAddr::new(address.ip().to_canonical(), address.port()),
            listener,
            client_id,
            software: (software_name != "unknown").then(|| format!("{software_name} {software_version}")),
            age_ms: i64::try_from(age.as_millis()).unwrap_or(i64::MAX),
        }
    }

    fn contains(&self, text: &str) -> bool {
        let mut fields =
            [&self.listener, &self.client_id].into_iter().chain(&self.principal).chain(&self.software);
        fields.any(|field| field.contains(text)) || self.address.to_string().contains(text)
    }
}

pub(crate) async fn connections(request: PageRequest) -> Result<ConnectionsPage, HttpError> {
    let filter = request.text("q");
    let all = request.app.broker.open_connections().list();
    let rows: Vec<_> = all.into_iter().map(ConnectionRow::of).filter(|row| row.contains(&filter)).collect();
    let total = rows.len();
    let by_principal = most_frequent(rows.iter().filter_map(|row| row.principal.as_deref()));
    let by_host = most_frequent(rows.iter().map(|row| row.address.ip()));
    let wants_all = request.query_param("count") == Some("all");
    let (connections, left_out) = if wants_all { (rows, 0) } else { super::truncate(rows) };
    let node_id = request.app.broker.node_id();
    let nodes = request.app.broker.nodes().into_iter().map(|node| node.id);
    Ok(ConnectionsPage {
        layout: request.layout("Connections", "Connections"),
        filter,
        node_id,
        other_nodes: nodes.filter(|id| *id != node_id).collect(),
        total,
        by_principal,
        by_host,
        connections,
        left_out,
    })
}

fn most_frequent<T: Ord + ToString>(names: impl Iterator<Item = T>) -> Vec<CountRow> {
    let mut counts = BTreeMap::new();
    names.for_each(|name| *counts.entry(name).or_insert(0) += 1);
    let mut counts: Vec<(T, usize)> = counts.into_iter().collect();
    counts.sort_by_key(|(_, count)| std::cmp::Reverse(*count));
    let row = |(name, connections): (T, usize)| CountRow { name: name.to_string(), connections };
    counts.into_iter().take(MAX_COUNTS).map(row).collect()
}
