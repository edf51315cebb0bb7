//! `ottla acl`, `ottla user` and the security flags, with the real binary.

use crate::security::world::{AUTHORIZER, Authority, Client, PLAIN_USERS, builder};
use ottla::Broker;
use ottla_auth::scram::Mechanism;
use serde_json::{Value, json};
use std::fs::{self, File};
use std::process::{Command, Output};
use tempfile::TempDir;

/// A broker whose first listener is for a super user, and a folder with the files of clients.
struct World {
    broker: Broker,
    folder: TempDir,
}

impl World {
    fn new() -> World {
        let authority = Authority::new("CA");
        let broker =
            builder("PLAINTEXT://127.0.0.1:0,SASL_SSL://127.0.0.1:0", &authority.identity("broker"), "")
                .set("sasl.enabled.mechanisms", "PLAIN,SCRAM-SHA-256,SCRAM-SHA-512")
                .set("sasl.jaas.config", PLAIN_USERS)
                .set("authorizer.class.name", AUTHORIZER)
                .set("super.users", "User:ANONYMOUS");
        let folder = tempfile::tempdir().unwrap();
        let write = |name: &str, text: &str| fs::write(folder.path().join(name), text).unwrap();
        write("ca.pem", &authority.pem());
        write("password", "alice-secret\n");
        write("input", "a letter\n");
        write("tls.properties", "security.protocol=SASL_SSL\nssl.truststore.location=ca.pem\n");
        World { broker: broker.start().unwrap(), folder }
    }

    fn run(&self, arguments: &str) -> Output {
        let mut command = Command::new(env!("CARGO_BIN_EXE_ottla"));
        command.args(arguments.split(' ')).env("OTTLA_BOOTSTRAP_SERVER", self.broker.address().to_string());
        command.stdin(File::open(self.folder.path().join("input")).unwrap());
        command.current_dir(&self.folder).output().unwrap()
    }

    fn succeeds(&self, arguments: &str) -> String {
        let output = self.run(arguments);
        assert!(output.status.success(), "{arguments}: {}", String::from_utf8_lossy(&output.stderr));
        String::from_utf8(output.stdout).unwrap()
    }

    fn fails(&self, arguments: &str, status: i32, message: &str) {
        let output = self.run(arguments);
        let text = String::from_utf8_lossy(&output.stderr);
        assert!(output.status.code() == Some(status) && text.contains(message), "{arguments}: {output:?}");
    }

    fn json(&self, arguments: &str) -> Value {
        serde_json::from_str(&self.succeeds(&format!("{arguments} -o json"))).unwrap()
    }

    /// The rows of a table, with one blank between cells.
    fn rows(&self, arguments: &str) -> Vec<String> {
        let table = self.succeeds(arguments);
        table.lines().skip(1).map(|row| row.split_whitespace().collect::<Vec<_>>().join(" ")).collect()
    }

    /// The flags of alice. TLS comes from the file, so the SASL flags must not turn it off.
    fn alice(&self, mechanism: &str) -> String {
        let login = format!("--sasl-user alice --sasl-password-file password --sasl-mechanism {mechanism}");
        format!("-b {} --command-config tls.properties {login}", self.broker.addresses()[1].1)
    }
}

#[test]
fn the_shortcuts_let_a_client_produce_and_consume_until_they_are_removed() {
    let world = World::new();
    let alice = world.alice("PLAIN");
    world.succeeds("topic create letters");
    let producer = "--principal User:alice --producer --prefixed --topic let --transactional-id tx";
    let added = world.rows(&format!("acl add {producer}"));
    assert_eq!(added.len(), 5);
    assert_eq!(world.rows("acl list"), added);
    world.succeeds(&format!("produce letters --transactional-id tx-1 {alice}"));
    let consume = format!("consume letters --group readers --from beginning --count 1 {alice}");
    world.fails(&consume, 1, "AUTHORIZATION_FAILED");
    let consumer = world.rows("acl add --principal User:alice --consumer --topic letters --group readers");
    assert_eq!(world.succeeds(&consume), "a letter\n");
    assert_eq!(world.rows(&format!("acl remove {producer}")), added);
    assert_eq!(world.rows("acl list"), consumer);
    world.fails(&format!("produce letters {alice}"), 1, "AUTHORIZATION_FAILED");
    world.fails(&format!("acl remove {producer}"), 1, "none of these ACLs exists");
}

#[test]
fn s_403_explain_prints_the_deciding_acl_and_agrees_with_the_broker() {
    let world = World::new();
    world.succeeds("topic create letters");
    let explain = "acl explain --principal User:alice --operation describe --topic letters";
    let offsets = format!("topic offsets letters {}", world.alice("PLAIN"));
    assert_eq!(world.json(explain), json!({ "decision": "NO_ACL", "allowed": false, "acl": null }));
    world.succeeds("acl add --principal User:bob --operation all --topic *");
    assert_eq!(world.json(explain), json!({ "decision": "DENIED", "allowed": false, "acl": null }));
    let of_super_user = explain.replace("alice", "ANONYMOUS");
    assert_eq!(world.json(&of_super_user), json!({ "decision": "ALLOWED", "allowed": true, "acl": null }));
    let allow = world.json("acl add --principal User:alice --operation read --topic letters");
    assert_eq!(world.json(explain), json!({ "decision": "ALLOWED", "allowed": true, "acl": allow[0] }));
    world.succeeds(&offsets);
    world.succeeds(
        "acl add --principal User:* --deny --operation all --prefixed --topic l --host 127.0.0.0/8",
    );
    let text = world.succeeds(explain);
    assert!(
        text.starts_with("DENIED") && text.contains("DENY User:* from 127.0.0.0/8 ALL on TOPIC:PREFIXED:l"),
        "{text}"
    );
    world.fails(&offsets, 1, "TOPIC_AUTHORIZATION_FAILED");
    assert_eq!(world.json(&format!("{explain} --host 10.0.0.1"))["acl"]["operation"], "READ");
    assert_eq!(world.rows("acl list --topic other"), ["TOPIC LITERAL * User:bob * ALL ALLOW"]);
    assert_eq!(
        world.rows("acl list --principal User:carol"),
        ["TOPIC PREFIXED l User:* 127.0.0.0/8 ALL DENY"]
    );
}

#[test]
fn s_403_explain_does_not_guess_who_is_a_super_user() {
    let world = World::new();
    world.succeeds("acl add --principal User:alice --operation describe --cluster --topic letters");
    let explain = "acl explain --principal User:ANONYMOUS --operation read --topic letters";
    let answer = world.json(&format!("{explain} {}", world.alice("PLAIN")));
    assert_eq!(answer, json!({ "decision": "UNKNOWN", "allowed": null, "acl": null }));
}

#[test]
fn wrong_or_unauthorized_commands_change_nothing() {
    let world = World::new();
    for (flags, status, message) in [
        ("--principal alice --topic t --operation read", 2, "User:alice"),
        ("--principal User:a --topic t", 2, "--operation"),
        ("--principal User:a --operation read", 2, "--topic"),
        ("--principal User:a --topic t --operation fly", 2, "DESCRIBE_CONFIGS"),
        ("--principal User:a --topic t --consumer", 2, "--group"),
        ("--principal User:a --topic t --producer --cluster", 1, "CLUSTER"),
        ("--principal User:a --topic t --producer --host example.org", 1, "would not match any client"),
    ] {
        world.fails(&format!("acl add {flags}"), status, message);
    }
    let acl = "--principal User:alice --cluster --operation AlterConfigs";
    for command in [
        "acl list",
        &format!("acl add {acl}"),
        &format!("acl remove {acl}"),
        "user list",
        "user add x",
        "user delete x",
    ] {
        world.fails(&format!("{command} {}", world.alice("PLAIN")), 1, "CLUSTER_AUTHORIZATION_FAILED");
    }
    assert_eq!((world.json("acl list"), world.json("user list")), (json!([]), json!([])));
}

#[test]
fn s_147_users_are_changed_alike_in_a_cluster_and_in_a_folder() {
    let world = World::new();
    for place in ["", " --data folder"] {
        let mut added = Vec::new();
        for mechanism in ["SCRAM-SHA-256", "SCRAM-SHA-512"] {
            let flags = format!("--password-file password --iterations 4096 --mechanism {mechanism}");
            added.push(world.json(&format!("user add alice {flags}{place}")));
            let login = world.run(&format!("topic list {}", world.alice(mechanism)));
            assert_eq!(login.status.success(), place.is_empty(), "{login:?}");
        }
        assert_eq!(world.json(&format!("user list{place}")), json!(added));
        assert_eq!(world.rows(&format!("user list{place}"))[0], "alice SCRAM-SHA-256 4096");
        world.succeeds(&format!("user delete alice{place}"));
        assert_eq!(world.json(&format!("user list{place}")), json!([]));
        world.fails(&format!("user delete alice{place}"), 1, "user alice does not exist");
    }
}

#[test]
fn a_new_password_replaces_that_of_every_mechanism_also_for_the_user_who_is_logged_in() {
    let world = World::new();
    world.succeeds("acl add --principal User:alice --operation alter --cluster");
    let mechanisms = ["SCRAM-SHA-256", "SCRAM-SHA-512"];
    for own in mechanisms {
        for mechanism in mechanisms {
            world.succeeds(&format!(
                "user add alice --password-file password --iterations 4096 --mechanism {mechanism}"
            ));
        }
        world.fails(&format!("user delete alice {}", world.alice(own)), 1, "your own user");
        world.succeeds(&format!(
            "user add alice --password-file input --iterations 4096 {}",
            world.alice(own)
        ));
        for mechanism in mechanisms {
            let list = format!("topic list {}", world.alice(mechanism));
            world.fails(&list, 1, "Authentication failed");
            world.succeeds(&list.replace("file password", "file input"));
        }
    }
}

#[test]
fn a_password_that_is_applied_before_every_start_undoes_no_later_change() {
    let world = World::new();
    let add = |flags: &str| world.succeeds(&format!("user add alice --data data --iterations 4096 {flags}"));
    let logs_in = |password: &str| {
        let builder = Broker::on_folder(world.folder.path().join("data"))
            .set("listeners", "SASL_PLAINTEXT://127.0.0.1:0");
        let broker = builder.set("sasl.enabled.mechanisms", "SCRAM-SHA-512").start().unwrap();
        Client::plain(broker.address()).log_in_scram(Mechanism::Sha512, "alice", password).error_code == 0
    };
    let apply = || add("--password-file password --if-changed");
    apply();
    assert!(logs_in("alice-secret"));
    add("--password-file input");
    assert_eq!(apply(), "user alice is unchanged\n");
    assert!(logs_in("a letter"));

    // The record of the last password is lost, as in a restored backup.
    fs::remove_file(world.folder.path().join("data/applied-passwords.json")).unwrap();
    apply();
    assert!(logs_in("a letter"));

    fs::write(world.folder.path().join("password"), "rotated").unwrap();
    apply();
    assert!(logs_in("rotated"));
    world.succeeds("user delete alice --data data");
    apply();
    assert!(!logs_in("rotated"));
}

#[test]
fn apply_notices_a_changed_password_and_does_not_lock_out_its_own_user() {
    let world = World::new();
    let write = |name: &str, text: &str| fs::write(world.folder.path().join(name), text).unwrap();
    let users = "users: [{name: alice, password_file: password}, {name: bob, password_file: input}]\n";
    write("all.yaml", &format!("{users}acls: [{{principal: User:alice, operations: [all], cluster: true}}]"));
    world.succeeds("apply all.yaml");
    let alice = world.alice("SCRAM-SHA-512");
    world.succeeds(&format!("apply all.yaml --dry-run {alice}"));
    write("input", "rotated\n");
    world.fails(&format!("apply all.yaml --dry-run {alice}"), 3, "1 change");
    assert!(world.succeeds(&format!("apply all.yaml {alice}")).starts_with("~ user bob: password\n"));
    world.succeeds(&format!("apply all.yaml --dry-run {alice}"));

    write("none.yaml", "users: []\nacls: []\n");
    world.fails(&format!("apply none.yaml --prune users {alice}"), 1, "your own user");
    world.fails(&format!("apply none.yaml --prune acls {alice}"), 1, "can lock you out");
    assert_eq!((world.rows("user list").len(), world.rows("acl list").len()), (2, 1));
}
