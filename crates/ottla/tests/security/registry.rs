//! The schema registry of a secured broker, seen through sockets: TLS, certificates, tokens and the audit log.

use crate::security::console::{basic, between, serve, status, token, with_tokens, with_users};
use crate::security::world::{Authority, Client, builder, wait_until};
use ottla::Broker;
use serde_json::Value;
use std::fs;
use std::net::SocketAddr;

const REGISTER: &str = "POST /subjects/orders-value/versions";

fn address(broker: &Broker) -> SocketAddr {
    broker.registry_url().unwrap().strip_prefix("http://").unwrap().parse().unwrap()
}

/// The status of a request whose body fits every route.
fn call(mut client: Client, line: &str, headers: &str) -> String {
    let body = r#"{"schema": "\"int\"", "compatibility": "FULL", "mode": "READWRITE"}"#;
    let length = body.len();
    let request =
        format!("{line} HTTP/1.0\r\nHost: registry\r\n{headers}Content-Length: {length}\r\n\r\n{body}");
    status(&String::from_utf8(client.send_to_end(request.as_bytes())).unwrap()).to_owned()
}

#[test]
fn a_password_or_a_certificate_is_a_login_over_the_tls_of_a_listener() {
    let authority = Authority::new("CA");
    let listeners = "SASL_SSL://127.0.0.1:0,SSL://127.0.0.1:0";
    let broker = with_users(builder(listeners, &authority.identity("broker"), &authority.pem()))
        .set("listener.name.ssl.ssl.client.auth", "required")
        .registry("127.0.0.1:0")
        .start()
        .unwrap();
    let client = |own| Client::encrypted(address(&broker), &authority.pem(), own);
    let logins = [String::new(), basic("alice"), basic("admin")];
    assert_eq!(logins.map(|login| call(client(None), REGISTER, &login)), ["401", "403", "200"]);
    let owners = ["alice", "admin"].map(|name| authority.identity(name));
    assert_eq!(owners.each_ref().map(|own| call(client(Some(own)), REGISTER, "")), ["403", "200"]);
}

#[test]
fn a_broker_with_only_tls_serves_schemas_without_a_login() {
    let authority = Authority::new("CA");
    let builder = builder("SSL://127.0.0.1:0", &authority.identity("broker"), "");
    let broker = builder.registry("127.0.0.1:0").start().unwrap();
    assert_eq!(call(Client::encrypted(address(&broker), &authority.pem(), None), REGISTER, ""), "200");
}

#[test]
fn a_bearer_token_is_a_login() {
    let builder = with_tokens().set("ottla.sasl.oauthbearer.unsecured", "true");
    let broker = builder.registry("127.0.0.1:0").start().unwrap();
    let logins =
        ["wrong".to_owned(), token(None, 3600)].map(|token| format!("Authorization: Bearer {token}\r\n"));
    assert_eq!(logins.map(|login| call(Client::plain(address(&broker)), REGISTER, &login)), ["401", "200"]);
}

#[test]
fn s_400_denials_deletions_and_settings_of_schemas_are_audited() {
    let folder = tempfile::tempdir().unwrap();
    let file = folder.path().join("audit");
    let flags = ["--http", "off", "--registry", "127.0.0.1:0", "--audit-log", file.to_str().unwrap()];
    let (_broker, line) = serve(&flags);
    let address = between(&line, "registry at http://", ',').parse().unwrap();
    for (user, line, expected) in [
        ("admin", REGISTER, "200"),
        ("alice", "GET /schemas/ids/1", "403"),
        ("alice", "DELETE /subjects/orders-value", "403"),
        ("admin", "PUT /config/orders-value", "200"),
        ("admin", "PUT /mode", "200"),
        ("admin", "DELETE /subjects/orders-value/versions/latest", "200"),
        ("admin", "DELETE /subjects/orders-value?permanent=true", "200"),
    ] {
        assert_eq!(call(Client::plain(address), line, &basic(user)), expected, "{line}");
    }
    let read = || fs::read_to_string(&file).unwrap();
    wait_until(|| read().contains("deleted permanently") && read().ends_with("}\n"));
    let events: Vec<Value> = read().lines().map(|line| serde_json::from_str(line).unwrap()).collect();
    for (message, principal, field, value) in [
        ("denied", "User:alice", "operation", "DESCRIBE"),
        ("denied", "User:alice", "operation", "DELETE"),
        ("denied", "User:alice", "resource", "orders"),
        ("schema configuration set", "User:admin", "subject", r#"orders-value {"compatibility":"FULL"}"#),
        ("schema mode set", "User:admin", "subject", "the registry READWRITE"),
        ("schema version soft-deleted", "User:admin", "subject", "orders-value version 1"),
        ("subject deleted permanently", "User:admin", "subject", "orders-value"),
    ] {
        let fields = [("message", message), ("principal", principal), (field, value)];
        let is_logged = events.iter().any(|event| fields.iter().all(|(name, value)| event[name] == *value));
        assert!(is_logged, "{message} {value}: {}", read());
    }
}
