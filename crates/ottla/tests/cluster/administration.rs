//! What the commands and the pages show of the nodes of a cluster, and of their connections.

use crate::cluster::data_objects::{ALWAYS, start_uploads};
use crate::cluster::requests::{TOPIC, create, end_offset, produce, produced};
use crate::cluster::world::{Cluster, Node};
use ottla_web::{App, Web};
use serde_json::{Value, json};
use std::sync::Arc;
use tokio::net::TcpListener;
use tokio::task::spawn_blocking;

/// The JSON of a page of a node.
async fn page(node: &Node, path: &str) -> Value {
    serde_json::from_str(&download(node, &format!("/api/v1{path}")).await).unwrap()
}

async fn download(node: &Node, path: &str) -> String {
    let listener = TcpListener::bind("127.0.0.1:0").await.unwrap();
    let address = listener.local_addr().unwrap();
    let context = Arc::clone(node.server.as_ref().unwrap().context());
    let app = App::new(context, tokio::sync::watch::channel(None).1, address, Vec::new());
    let _web = Web::start(Some(listener), None, app).unwrap();
    let request = ureq::get(format!("http://{address}{path}")).config().proxy(None).build();
    let text = spawn_blocking(move || request.call().unwrap().body_mut().read_to_string().unwrap());
    text.await.unwrap()
}

#[tokio::test]
async fn the_command_and_the_page_for_nodes_name_the_leader_and_the_levels() {
    let cluster = Cluster::new(&[]);
    let leader = cluster.node().await;
    let replica = cluster.node().await;
    replica.wait_for_brokers(&[1, 2]).await;
    let mut command = std::process::Command::new(env!("CARGO_BIN_EXE_ottla"));
    command.args(["cluster", "nodes", "--json", "-b", &replica.address.to_string()]);
    let output = spawn_blocking(move || command.output()).await.unwrap().unwrap();
    let rows: Vec<Value> = serde_json::from_slice(&output.stdout).unwrap();
    assert_eq!(rows.len(), 2, "{output:?}");
    let page = page(&replica, "/nodes").await;
    let level = ottla_core::nodes::MAX_LEVEL;
    assert_eq!([&page["node_id"], &page["level"], &page["highest_level"]], [2, level, level]);
    for (index, (role, node)) in [("leader", &leader), ("replica", &replica)].into_iter().enumerate() {
        let row = &rows[index];
        let line = &page["nodes"][index];
        assert_eq!([&row["role"], &line["role"], &row["state"]], [role, role, "live"]);
        assert_eq!((&row["port"], &row["highest_level"]), (&json!(node.address.port()), &json!(level)));
        assert_eq!(line["listeners"], json!([format!("PLAINTEXT://{}", node.address)]));
    }
}

#[tokio::test]
async fn a_client_of_a_replica_is_not_a_connection_of_the_leader() {
    let cluster = Cluster::new(&[]);
    let leader = cluster.node().await;
    let replica = cluster.node().await;
    let mut client = replica.connect().await;
    create(&mut client).await;
    assert_eq!(page(&replica, "/connections").await["total"], 1);
    assert_eq!(page(&leader, "/connections").await["total"], 0);
}

#[tokio::test]
async fn every_node_searches_and_exports_the_records_that_any_node_has_stored() {
    let cluster = Cluster::new(&ALWAYS);
    let leader = cluster.node().await;
    let replica = cluster.node().await;
    let (mut direct, mut uploading) = (leader.connect().await, replica.connect().await);
    create(&mut direct).await;
    start_uploads(&replica, &mut uploading).await;
    for peer in [&mut direct, &mut uploading] {
        produced(&peer.call(&produce(1000), 9).await).unwrap();
    }
    let end = end_offset(&mut uploading).await;
    for node in [&leader, &replica] {
        let query = format!("?value={}", "01".repeat(100));
        let found = page(node, &format!("/topics/{TOPIC}/messages{query}")).await;
        let offsets = Vec::from_iter(found["records"].as_array().unwrap().iter().map(|row| &row["offset"]));
        assert_eq!(offsets, [end - 1, end - 2]);
        assert_eq!(download(node, &format!("/topics/{TOPIC}/export{query}")).await.lines().count(), 2);
        assert_eq!(download(node, &format!("/topics/{TOPIC}/export")).await.lines().count() as i64, end);
    }
}
