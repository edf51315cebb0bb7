//! HTTP of an embedded broker: off by default, an error if a configured address is in use, and skipped if the default
//! address is.
#![expect(clippy::unwrap_used, reason = "a step that fails ends its test")]

use crate::web_client::{self, get};
use ottla::{Broker, Config, Http, StartError};
use std::net::{SocketAddr, TcpListener, TcpStream};

#[test]
fn an_embedded_broker_serves_http_if_asked() {
    assert_eq!(Broker::in_memory().start().unwrap().http_address(), None);
    let broker = Broker::in_memory().http("127.0.0.1:0").start().unwrap();
    let address = broker.http_address().unwrap();
    for (path, expected) in
        [("/ready", "\"ready\""), ("/", "<h1>Overview</h1>"), ("/metrics", "ottla_build_info")]
    {
        let answer = get(address, path);
        assert!(answer.status == 200 && answer.body.contains(expected), "{path}: {answer:?}");
    }
    broker.stop().unwrap();
    assert!(TcpStream::connect(address).is_err(), "it stops with the broker");
}

/// Sends a form of the console, and returns the page that reviews the change.
fn review(address: SocketAddr, action: &str, fields: &str) -> String {
    let page = get(address, &format!("/actions/{action}")).body;
    let token = page.split_once("name=\"token\" value=\"").unwrap().1.split('"').next().unwrap();
    let body = format!("token={token}&{fields}");
    let origin = format!("http://{address}");
    let headers = [("origin", origin.as_str()), ("content-type", "application/x-www-form-urlencoded")];
    web_client::request("POST", &format!("{origin}/actions/{action}"), &headers, &body).unwrap().body
}

#[test]
fn the_configuration_of_a_topic_may_have_units() {
    let broker = Broker::in_memory().http("127.0.0.1:0").start().unwrap();
    let address = broker.http_address().unwrap();
    broker.create_topic_with("t", 1, &[("retention.ms", "2d")]).unwrap();
    let page = review(address, "configure-topic?topic=t&key=retention.ms", "value=7d");
    assert!(page.contains("172800000") && page.contains("604800000"), "{page}");
    let page = review(address, "create-topic", "name=u&configs=retention.bytes%3D1GiB");
    assert!(page.contains("retention.bytes=1073741824"), "{page}");
}

#[test]
fn an_address_that_was_asked_for_must_be_free() {
    let taken = TcpListener::bind("127.0.0.1:0").unwrap();
    let address = taken.local_addr().unwrap().to_string();
    let error = Broker::in_memory().http(&address).start().unwrap_err();
    assert!(matches!(&error, StartError::Listen { address: named, .. } if *named == address), "{error}");
}

#[test]
fn the_default_address_is_done_without_if_it_is_taken() {
    // Taken by this test, or in use already.
    let _taken = TcpListener::bind(Http::DEFAULT);
    let mut config = Config::default().in_memory();
    config.listen = "127.0.0.1:0".to_owned();
    assert_eq!(config.http, Http::IfFree);
    let broker = Broker::start(&config).unwrap();
    assert_eq!(broker.http_address(), None);
}

#[test]
fn a_broker_that_can_read_no_request_is_not_ready() {
    let broker =
        Broker::in_memory().http("127.0.0.1:0").set("socket.request.max.bytes", "10").start().unwrap();
    let answer = get(broker.http_address().unwrap(), "/ready");
    assert!(answer.status == 503 && answer.body.contains("socket.request.max.bytes is 10"), "{answer:?}");
}

#[test]
fn the_metrics_show_the_memory_of_the_state_and_its_refusals() {
    let broker =
        Broker::in_memory().http("127.0.0.1:0").set("ottla.memory.limit.bytes", "128MiB").start().unwrap();
    let refusal = broker.create_topic("large", 100_000).unwrap_err();
    assert!(refusal.to_string().contains("ottla.memory.limit.bytes"), "{refusal}");
    let metrics = get(broker.http_address().unwrap(), "/metrics").body;
    for line in [
        "ottla_state_refusals_total 1",
        "ottla_process_memory_limit_bytes 134217728",
        "ottla_state_bytes{of=\"topics\"} 0",
    ] {
        assert!(metrics.contains(line), "{line}");
    }
}
