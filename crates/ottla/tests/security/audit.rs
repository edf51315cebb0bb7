//! What the operator sees of security: the audit log, log levels, warnings and metrics.

use crate::broker_process::BrokerProcess;
use crate::security::world::{AUTHORIZER, Authority, Client, PLAIN_USERS, builder, metric, store_user};
use ottla_auth::scram::Mechanism;
use ottla_wire::messages::{DeleteGroupsRequest, DescribeClusterRequest};
use serde_json::{Value, json};
use std::fs::{self, File};
use std::net::SocketAddr;
use std::process::Command;
use tempfile::TempDir;

const LOGGERS: (i8, &str) = (8, "1");
const AUDIT: &str = "kafka.authorizer.logger";
const SECURED: [(&str, &str); 5] = [
    ("listeners", "SASL_PLAINTEXT://127.0.0.1:0"),
    ("sasl.enabled.mechanisms", "PLAIN"),
    ("sasl.jaas.config", PLAIN_USERS),
    ("authorizer.class.name", AUTHORIZER),
    ("super.users", "User:admin"),
];

/// `ottla serve` with an audit file.
pub(crate) struct Process {
    process: BrokerProcess,
    pub(crate) address: SocketAddr,
    folder: TempDir,
}

impl Process {
    pub(crate) fn start(more: &[(&str, &str)]) -> Process {
        Process::with_variables(more, &[])
    }

    pub(crate) fn with_variables(more: &[(&str, &str)], variables: &[(&str, &str)]) -> Process {
        let folder = tempfile::tempdir().unwrap();
        let mut command = Command::new(env!("CARGO_BIN_EXE_ottla"));
        command.args(["serve", "--memory", "--http", "off", "--audit-log", "audit"]).current_dir(&folder);
        command.args(SECURED.iter().chain(more).map(|(key, value)| format!("--set={key}={value}")));
        command.envs(variables.iter().copied());
        command.stderr(File::create(folder.path().join("stderr")).unwrap());
        let process = BrokerProcess::start(&mut command);
        Process { address: process.address(), process, folder }
    }

    /// Stops the broker. Returns the events of the audit file, and standard error.
    pub(crate) fn stop(mut self) -> (Vec<Value>, String) {
        assert!(self.process.terminate().success());
        let read = |name| fs::read_to_string(self.folder.path().join(name)).unwrap();
        (read("audit").lines().map(|line| serde_json::from_str(line).unwrap()).collect(), read("stderr"))
    }
}

fn delete_group(client: &mut Client, group: &str) {
    client.call(&DeleteGroupsRequest { groups_names: vec![group.into()], ..Default::default() }, 2);
}

fn with<'a>(events: &'a [Value], field: &str, value: &str) -> Vec<&'a Value> {
    events.iter().filter(|event| event[field] == value).collect()
}

#[test]
fn s_400_s_401_denials_failed_logins_and_changes_are_json_lines_and_probes_are_not() {
    let broker = Process::start(&[]);
    let mut alice = Client::logged_in(broker.address, "alice");
    alice.call(
        &DescribeClusterRequest { include_cluster_authorized_operations: true, ..Default::default() },
        1,
    );
    (0..200).for_each(|_| delete_group(&mut alice, "flood"));
    delete_group(&mut alice, "a\n\"b");
    Client::plain(broker.address).log_in_plain(&"é".repeat(500), "hunter2");
    Client::logged_in(broker.address, "admin").call(&store_user(Mechanism::Sha256, "bob", "hunter2"), 0);
    let (events, stderr) = broker.stop();
    let mut denial = with(&events, "resource", "a\n\"b")[0].clone();
    denial["timestamp"].take();
    let expected = json!({
        "timestamp": null, "level": "INFO", "message": "denied", "principal": "User:alice", "host": "127.0.0.1",
        "listener": "SASL_PLAINTEXT", "operation": "DELETE", "resource_type": "GROUP", "resource": "a\n\"b",
        "api": "DeleteGroups", "version": 2, "rule": "no ACL allows it", "suppressed": 0,
    });
    assert_eq!(denial, expected);
    assert!((10..100).contains(&with(&events, "resource", "flood").len()));
    assert!(with(&events, "resource", "kafka-cluster").is_empty());
    assert_eq!(with(&events, "message", "login failed")[0]["user"], "é".repeat(128));
    assert_eq!(with(&events, "subject", "bob")[0]["principal"], "User:admin");
    assert!(stderr.contains("login failed") && !stderr.contains("hunter2"), "{stderr}");
}

#[test]
fn a_23_a_log_level_changes_while_the_broker_runs() {
    let broker = Process::start(&[]);
    let mut admin = Client::logged_in(broker.address, "admin");
    delete_group(&mut admin, "before");
    assert_eq!(admin.alter(LOGGERS, &[(AUDIT, "DEBUG")]).0, 0);
    delete_group(&mut admin, "during");
    assert_eq!(admin.alter(LOGGERS, &[(AUDIT, ""), ("root", "WARN")]).0, 0);
    assert_eq!(admin.describe(LOGGERS, AUDIT), (Some("WARN".to_owned()), 6));
    delete_group(&mut admin, "after");
    let (events, _) = broker.stop();
    assert_eq!(["before", "during", "after"].map(|group| with(&events, "resource", group).len()), [0, 1, 0]);
    assert_eq!(with(&events, "resource", "during")[0]["rule"], "super.users");
}

#[test]
fn s_25_s_30_s_41_doubtful_certificates_and_clients_of_another_protocol_are_warned_of() {
    let authority = Authority::new("CA");
    let old = authority.identity_until("old", 2001);
    let new = authority.identity("new");
    let broker = Process::start(&[
        ("listeners", "SASL_PLAINTEXT://127.0.0.1:0,SSL://127.0.0.1:0"),
        ("ssl.keystore.key", &old.key),
        ("ssl.keystore.certificate.chain", &(old.chain + &Authority::new("other").pem())),
        ("password.encoder.secret", "secret"),
    ]);
    Client::plain(broker.address).send_to_end(&[0x16, 3, 1, 2, 0]);
    let change = [
        ("listener.name.ssl.ssl.keystore.key", &*new.key),
        ("listener.name.ssl.ssl.keystore.certificate.chain", &new.chain),
    ];
    assert_eq!(Client::logged_in(broker.address, "admin").alter((4, "1"), &change).0, 0);
    let (events, stderr) = broker.stop();
    for warning in
        ["has expired", "out of order", "is missing the name O=Org, CN=old", "this listener does not use TLS"]
    {
        assert_eq!(stderr.matches(warning).count(), 1, "{warning}: {stderr}");
    }
    assert_eq!(with(&events, "message", "certificates loaded").len(), 1);
    assert!(!stderr.contains("PRIVATE KEY"), "{stderr}");
}

#[test]
fn s_402_logins_decisions_and_certificates_have_metrics() {
    let builder =
        builder("", &Authority::new("CA").identity_until("broker", 2100), "").metrics("127.0.0.1:0");
    let builder = SECURED.into_iter().fold(builder, |builder, (key, value)| builder.set(key, value));
    let broker = builder.set("listeners", "SASL_PLAINTEXT://127.0.0.1:0,SSL://127.0.0.1:0").start().unwrap();
    Client::plain(broker.address()).log_in_plain("alice", "wrong");
    for user in ["alice", "alice", "admin"] {
        delete_group(&mut Client::logged_in(broker.address(), user), "group");
    }
    for (series, expected) in [
        (r#"ottla_successful_authentication_total{listener="SASL_PLAINTEXT"}"#, 3.0),
        (r#"ottla_failed_authentication_total{listener="SASL_PLAINTEXT"}"#, 1.0),
        ("ottla_authorization_denied_total", 2.0),
        ("ottla_authorization_allowed_total", 1.0),
        (r#"ottla_certificate_expiry_timestamp_seconds{listener="SSL"}"#, 4_102_444_800.0),
    ] {
        assert_eq!(metric(&broker, series), Some(expected), "{series}");
    }
}
