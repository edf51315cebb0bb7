//! What the commands and the pages show of the nodes of a cluster, and of their connections.

use crate::cluster::requests::create;
use crate::cluster::world::{Cluster, Node};
use ottla_web::{App, Web};
use serde_json::{Value, json};
use std::sync::Arc;
use tokio::net::TcpListener;
use tokio::task::spawn_blocking;

/// The JSON of a page of a node.
async fn page(node: &Node, path: &str) -> Value {
    let listener = TcpListener::bind("127.0.0.1:0").await.unwrap();
    let address = listener.local_addr().unwrap();
    let context = Arc::clone(node.server.as_ref().unwrap().context());
    let app = App::new(context, tokio::sync::watch::channel(None).1, address, Vec::new());
    let _web = Web::start(Some(listener), None, app).unwrap();
    let request = ureq::get(format!("http://{address}/api/v1{path}")).config().proxy(None).build();
    let text = spawn_blocking(move || request.call().unwrap().body_mut().read_to_string().unwrap());
    serde_json::from_str(&text.await.unwrap()).unwrap()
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
