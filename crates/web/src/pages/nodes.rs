//! The live nodes of the cluster, and its level. A broker on a disk or in memory is one node.

use crate::error::HttpError;
use crate::kafka::send;
use crate::layout::Layout;
use crate::request::PageRequest;
use askama::Template;
use ottla_broker::{AdvertisedAddress, Context};
use ottla_types::record::{Node, NodeAddress};
use ottla_wire::messages::ApiVersionsRequest;
use serde::Serialize;

/// The feature whose version is the level of a cluster.
const LEVEL_FEATURE: &str = "ottla.level";

#[derive(Template, Serialize)]
#[template(path = "nodes.html")]
pub(crate) struct NodesPage {
    #[serde(skip)]
    layout: Layout,
    cluster_id: String,
    /// The node that serves the page.
    node_id: i32,
    /// None without a cluster.
    level: Option<i16>,
    /// The highest level that this node supports; none without a cluster.
    highest_level: Option<i16>,
    nodes: Vec<NodeLine>,
    spares: Vec<SpareLine>,
}

#[derive(Serialize)]
struct SpareLine {
    zone: Option<String>,
    internal: String,
}

#[derive(Serialize)]
struct NodeLine {
    id: i32,
    /// `leader`, `replica`, or `broker` without a cluster.
    role: &'static str,
    zone: Option<String>,
    listeners: Vec<String>,
    /// Where the other nodes connect to the leader.
    internal: Option<String>,
}

impl NodeLine {
    fn of(node: Node) -> NodeLine {
        let text = |NodeAddress { host, port }| AdvertisedAddress { host, port }.to_string();
        let listeners =
            node.listeners.into_iter().map(|(name, address)| format!("{name}://{}", text(address)));
        NodeLine {
            id: node.id,
            role: if node.internal.is_some() { "leader" } else { "replica" },
            zone: node.zone,
            listeners: listeners.collect(),
            internal: node.internal.map(text),
        }
    }

    fn of_single(broker: &Context) -> NodeLine {
        let listeners = broker.listeners().iter().map(|one| format!("{}://{}", one.name(), one.advertised()));
        NodeLine {
            id: broker.node_id(),
            role: "broker",
            zone: None,
            listeners: listeners.collect(),
            internal: None,
        }
    }
}

pub(crate) async fn nodes(request: PageRequest) -> Result<NodesPage, HttpError> {
    let versions = ApiVersionsRequest {
        client_software_name: "ottla-console".into(),
        client_software_version: env!("CARGO_PKG_VERSION").into(),
        ..Default::default()
    };
    let features = send(&request.user.local, versions, 4, |_| None).await?;
    let finalized = features.finalized_features.iter().find(|one| &*one.name == LEVEL_FEATURE);
    let supported = features.supported_features.iter().find(|one| &*one.name == LEVEL_FEATURE);
    let broker = &request.app.broker;
    let nodes = match finalized {
        Some(_) => broker.nodes().into_iter().map(NodeLine::of).collect(),
        None => vec![NodeLine::of_single(broker)],
    };
    Ok(NodesPage {
        layout: request.layout("Nodes", "Nodes"),
        cluster_id: broker.cluster_id().to_owned(),
        node_id: broker.node_id(),
        level: finalized.map(|feature| feature.max_version_level),
        highest_level: supported.map(|feature| feature.max_version),
        nodes,
        spares: Vec::from_iter(
            broker
                .health()
                .spares()
                .into_iter()
                .map(|one| SpareLine { zone: one.zone, internal: one.internal }),
        ),
    })
}
