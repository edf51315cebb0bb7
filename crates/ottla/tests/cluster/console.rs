//! The console of a replica: it knows the users and the ACLs of the cluster, and changes nothing.

use crate::cluster::world::{Cluster, Node, eventually};
use ottla_broker::{LocalUser, answer_locally};
use ottla_web::{App, Web};
use ottla_wire::messages::CreateAclsRequest;
use ottla_wire::messages::create_acls_request::AclCreation;
use std::net::SocketAddr;
use std::sync::Arc;
use tokio::io::{AsyncReadExt, AsyncWriteExt};
use tokio::net::{TcpListener, TcpStream};

/// A page as alice sees it.
pub(crate) async fn get(address: SocketAddr, path: &str) -> String {
    let mut stream = TcpStream::connect(address).await.unwrap();
    let request =
        format!("GET {path} HTTP/1.0\r\nHost: localhost\r\nAuthorization: Basic YWxpY2U6YWxpY2U=\r\n\r\n");
    stream.write_all(request.as_bytes()).await.unwrap();
    let mut response = String::new();
    stream.read_to_string(&mut response).await.unwrap();
    response
}

fn context(node: &Node) -> &Arc<ottla_broker::Context> {
    node.server.as_ref().unwrap().context()
}

pub(crate) async fn start_console(node: &Node) -> (Web, SocketAddr) {
    let listener = TcpListener::bind("127.0.0.1:0").await.unwrap();
    let address = listener.local_addr().unwrap();
    let app = App::new(Arc::clone(context(node)), tokio::sync::watch::channel(None).1, address, Vec::new());
    (Web::start(Some(listener), None, app).unwrap(), address)
}

#[tokio::test(flavor = "multi_thread")]
async fn the_console_of_a_replica_follows_the_acls_of_the_cluster() {
    let cluster = Cluster::new(&[
        ("listeners", "SASL_PLAINTEXT://127.0.0.1:0"),
        ("sasl.enabled.mechanisms", "PLAIN"),
        (
            "sasl.jaas.config",
            "org.apache.kafka.common.security.plain.PlainLoginModule required user_alice=\"alice\";",
        ),
        ("authorizer.class.name", "org.apache.kafka.metadata.authorizer.StandardAuthorizer"),
        ("super.users", "User:admin"),
    ]);
    let leader = cluster.node().await;
    let replica = cluster.node().await;
    context(&leader).create_topic("t", 1, &[]).await.unwrap();
    let (_web, address) = start_console(&replica).await;
    assert!(get(address, "/topics/t/0").await.contains(" permission on "));

    // The leader judges what a replica forwards for a user of its console.
    let everything = AclCreation {
        resource_type: 2,
        resource_name: "t".into(),
        resource_pattern_type: 3,
        principal: "User:alice".into(),
        host: "*".into(),
        operation: 2,
        permission_type: 3,
        ..Default::default()
    };
    for (principal, expected) in [("User:alice", 31), ("User:admin", 0)] {
        let user = LocalUser::anonymous(context(&replica), address).authenticated_as(principal);
        let request = CreateAclsRequest { creations: vec![everything.clone()], ..Default::default() };
        assert_eq!(answer_locally(&user, request, 3).await.unwrap().results[0].error_code, expected);
    }
    eventually(async || get(address, "/topics/t/0").await.starts_with("HTTP/1.0 200")).await;
    assert!(get(address, "/actions/publish?topic=t").await.contains("this node is a replica"));
}

#[tokio::test]
async fn a_draining_console_answers_a_request_that_is_on_its_way_and_closes_idle_connections() {
    let cluster = Cluster::new(&[]);
    let node = cluster.node().await;
    let (web, address) = start_console(&node).await;
    let head = format!("GET /health HTTP/1.1\r\nHost: {address}\r\n");
    let mut begun = TcpStream::connect(address).await.unwrap();
    begun.write_all(head.as_bytes()).await.unwrap();
    // Connections are accepted in order, so this response proves that both are.
    let mut idle = TcpStream::connect(address).await.unwrap();
    idle.write_all(format!("{head}\r\n").as_bytes()).await.unwrap();
    idle.read_u8().await.unwrap();

    let drained = tokio::spawn(web.drain(std::time::Duration::from_secs(600)));
    idle.read_to_end(&mut Vec::new()).await.unwrap();
    begun.write_all(b"\r\n").await.unwrap();
    let mut response = String::new();
    begun.read_to_string(&mut response).await.unwrap();
    assert!(response.starts_with("HTTP/1.1 200"), "{response}");
    drained.await.unwrap();
}
