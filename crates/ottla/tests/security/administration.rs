//! The pages for users, ACLs, quotas, group configuration, connections, nodes and log levels, and
//! `ottla cluster connections`. `admin` may do everything, `alice` may only look, and `bob` has no right.

use crate::security::world::{AUTHORIZER, Authority, Client, builder, store_user, wait_until};
use base64::Engine;
use ottla::Broker;
use ottla_auth::scram::Mechanism;
use ottla_wire::messages::ApiVersionsRequest;
use serde_json::{Value, json};
use std::process::{Command, Output};
use std::sync::{Arc, Mutex};
use tempfile::TempDir;

const USERS: &str = "org.apache.kafka.common.security.plain.PlainLoginModule required user_admin=\"admin-secret\" \
                     user_alice=\"alice-secret\" user_bob=\"bob-secret\";";
/// A script unless it is escaped, and more than one parameter unless it is encoded.
const HOSTILE: &str = "<script>alert('\"')</script>&a=b+#";
const HOSTILE_IN_QUERY: &str = "%3Cscript%3Ealert%28%27%22%27%29%3C%2Fscript%3E%26a%3Db%2B%23";

struct Console {
    broker: Broker,
    folder: TempDir,
    agent: ureq::Agent,
}

struct Page {
    /// The path and the query, to which its form is sent.
    address: String,
    status: u16,
    text: String,
}

impl Page {
    fn of(address: &str, response: Result<ureq::http::Response<ureq::Body>, ureq::Error>) -> Page {
        let mut response = response.unwrap();
        let text = response.body_mut().read_to_string().unwrap();
        let is_html = text.starts_with("<!doctype");
        assert!(!is_html || !text.contains("<script>alert"), "not escaped: {text}");
        Page { address: address.to_owned(), status: response.status().as_u16(), text }
    }

    /// The text between `before` and the next quotation mark, as a browser reads it.
    fn attribute(&self, before: &str) -> Option<String> {
        let value = self.text.split_once(before)?.1.split('"').next()?.to_owned();
        let entities =
            [("&#34;", "\""), ("&#39;", "'"), ("&#60;", "<"), ("&#62;", ">"), ("&#38;", "&"), ("&amp;", "&")];
        Some(entities.iter().fold(value, |value, (entity, text)| value.replace(entity, text)))
    }

    fn field(&self, name: &str) -> Option<String> {
        self.attribute(&format!("name=\"{name}\" value=\""))
    }

    fn confirmation(&self) -> [String; 2] {
        ["confirmation", "signature"].map(|name| self.field(name).unwrap_or_else(|| panic!("{}", self.text)))
    }

    /// The first link to an action.
    fn link(&self, action: &str) -> String {
        let start = format!("/actions/{action}?");
        start.clone() + &self.attribute(&start).unwrap()
    }
}

impl Console {
    fn new() -> Console {
        let authority = Authority::new("CA");
        let listeners = "PLAINTEXT://127.0.0.1:0,SASL_PLAINTEXT://127.0.0.1:0,SASL_SSL://127.0.0.1:0";
        let builder = builder(listeners, &authority.identity("broker"), "")
            .set("sasl.enabled.mechanisms", "PLAIN,SCRAM-SHA-256,SCRAM-SHA-512")
            .set("sasl.jaas.config", USERS)
            .set("authorizer.class.name", AUTHORIZER)
            .set("super.users", "User:ANONYMOUS;User:admin");
        let folder = tempfile::tempdir().unwrap();
        for (name, text) in [("ca.pem", &*authority.pem()), ("alice", "alice-secret"), ("bob", "bob-secret")]
        {
            std::fs::write(folder.path().join(name), text).unwrap();
        }
        let config = ureq::Agent::config_builder().proxy(None).max_redirects(0).http_status_as_error(false);
        // The server may close a connection after it has refused a request without reading its body.
        let config = config.max_idle_connections(0);
        let broker = builder.http("127.0.0.1:0").start().unwrap();
        let console = Console { broker, folder, agent: config.build().new_agent() };
        console.command(
            "acl add --principal User:alice --operation describe,describe-configs --cluster --group *",
        );
        // The form for a new topic gives her a token.
        console.command("acl add --principal User:alice --operation create --topic own");
        console
    }

    fn run(&self, arguments: &str) -> Output {
        let mut command = Command::new(env!("CARGO_BIN_EXE_ottla"));
        command.args(arguments.split(' ')).env("OTTLA_BOOTSTRAP_SERVER", self.broker.address().to_string());
        command.current_dir(&self.folder).output().unwrap()
    }

    /// The JSON of a command that must succeed.
    fn command(&self, arguments: &str) -> Value {
        let output = self.run(&format!("{arguments} --json"));
        assert!(output.status.success(), "{arguments}: {output:?}");
        serde_json::from_slice(&output.stdout).unwrap()
    }

    fn url(&self, path: &str) -> String {
        format!("http://{}{path}", self.broker.http_address().unwrap())
    }

    fn get(&self, user: &str, path: &str) -> Page {
        Page::of(path, self.agent.get(self.url(path)).header("authorization", basic(user)).call())
    }

    fn post(&self, user: &str, path: &str, fields: &[(&str, &str)]) -> Page {
        let token = self.get(user, "/actions/create-topic").field("token").unwrap();
        let fields = fields.iter().copied().chain([("token", token.as_str())]);
        Page::of(path, self.agent.post(self.url(path)).header("authorization", basic(user)).send_form(fields))
    }

    /// The JSON of a page, which `alice` sees without a link to a change, and `bob` does not see.
    fn json(&self, path: &str) -> Value {
        let api = format!("/api/v1{path}");
        assert_eq!([path, &api].map(|path| self.get("bob", path).status), [403, 403], "{path}");
        let page = self.get("alice", path);
        assert!(page.status == 200 && !page.text.contains("/actions/"), "{path}: {}", page.text);
        assert_eq!(self.get("admin", path).status, 200, "{path}");
        serde_json::from_str(&self.get("alice", &api).text).unwrap()
    }

    /// The confirmation of an action, or its form with an error. `alice` gets neither.
    fn review(&self, action: &str, fields: &[(&str, &str)]) -> Page {
        assert_eq!([self.get("alice", action).status, self.post("alice", action, fields).status], [403, 403]);
        let form = self.get("admin", action);
        if form.field("confirmation").is_some() { form } else { self.post("admin", action, fields) }
    }

    /// `alice` sends the confirmation of `admin` in vain, then `admin` sends it.
    fn confirm(&self, confirmation: &Page, page: &str, passwords: &[(&str, &str)]) -> Page {
        let [change, signature] = confirmation.confirmation();
        let fields = [&[("confirmation", &*change), ("signature", &signature)], passwords].concat();
        let before = self.json(page);
        assert_eq!(self.post("alice", &confirmation.address, &fields).status, 403, "{change}");
        assert_eq!(self.json(page), before, "{change}");
        self.post("admin", &confirmation.address, &fields)
    }

    fn change(&self, action: &str, fields: &[(&str, &str)], page: &str) {
        let result = self.confirm(&self.review(action, fields), page, &[]);
        assert_eq!(result.status, 303, "{action}: {}", result.text);
    }

    fn assert_refused(&self, action: &str, fields: &[(&str, &str)], why: &str) {
        let page = self.review(action, fields);
        assert!(matches!(page.status, 400 | 409) && page.text.contains(why), "{why}: {}", page.text);
    }

    fn with_sasl(&self) -> Client {
        Client::plain(self.broker.addresses()[1].1)
    }
}

fn basic(user: &str) -> String {
    format!("Basic {}", base64::engine::general_purpose::STANDARD.encode(format!("{user}:{user}-secret")))
}

#[test]
fn a_user_is_added_gets_a_new_password_and_is_deleted() {
    let console = Console::new();
    let logs_in =
        |mechanism, password| console.with_sasl().log_in_scram(mechanism, HOSTILE, password).error_code == 0;
    let twice = |password| [("password", password), ("repeated", password)];
    let fields = |mechanism| [("name", HOSTILE), ("mechanism", mechanism)];
    let confirmation = console.review("/actions/add-user", &fields("SCRAM-SHA-512"));
    let added = console.confirm(&confirmation, "/users", &twice("first pw"));
    assert_eq!(added.status, 303, "{}", added.text);
    for mechanism in ["SCRAM-SHA-512", "SCRAM-SHA-256"] {
        console.assert_refused("/actions/add-user", &fields(mechanism), "exists");
    }
    Client::plain(console.broker.address()).call(&store_user(Mechanism::Sha256, HOSTILE, "first pw"), 0);
    console.assert_refused(
        "/actions/add-user",
        &[("name", "Žofie"), ("mechanism", "SCRAM-SHA-512")],
        "ASCII",
    );
    let credentials = [("SCRAM-SHA-256", 4096), ("SCRAM-SHA-512", 8192)]
        .map(|(name, count)| json!({ "mechanism": name, "iterations": count }));
    assert_eq!(console.json("/users")["users"], json!([{ "name": HOSTILE, "credentials": credentials }]));
    assert_eq!(console.json("/users?q=other")["users"], json!([]));

    let list = console.get("admin", "/users");
    let confirmation = console.review(&list.link("change-password"), &[]);
    for passwords in [[("password", "typo-1"), ("repeated", "typo-2")], twice("")] {
        let refused = console.confirm(&confirmation, "/users", &passwords);
        assert!(refused.status == 400 && !refused.text.contains("typo-"), "{}", refused.text);
    }
    assert!(logs_in(Mechanism::Sha512, "first pw"));
    assert_eq!(console.confirm(&confirmation, "/users", &twice("sécond")).status, 303);
    for mechanism in [Mechanism::Sha256, Mechanism::Sha512] {
        assert!(logs_in(mechanism, "sécond") && !logs_in(mechanism, "first pw"));
    }
    console.change(&list.link("delete-user"), &[], "/users");
    assert_eq!(console.command("user list"), json!([]));
    assert_eq!(console.get("admin", &list.link("delete-user")).status, 404);
}

#[test]
fn acls_are_added_filtered_and_deleted() {
    let console = Console::new();
    let principal = format!("User:{HOSTILE}");
    let fields = |resource_type, resource_name, pattern_type| {
        [
            ("principal", principal.as_str()),
            ("permission", "ALLOW"),
            ("operations", "read, Write"),
            ("resource_type", resource_type),
            ("resource_name", resource_name),
            ("pattern_type", pattern_type),
            ("host", ""),
        ]
    };
    console.assert_refused("/actions/add-acl", &fields("TOPIC", "orders-*", "LITERAL"), "prefixed pattern");
    console.assert_refused("/actions/add-acl", &fields("GROUP", "", "LITERAL"), "a resource name, or *");
    console.change("/actions/add-acl", &fields("TOPIC", "orders-", "PREFIXED"), "/acls");
    console.change("/actions/add-acl", &fields("TRANSACTIONAL_ID", HOSTILE, "LITERAL"), "/acls");
    let explain = format!("acl explain --principal {principal} --operation write --topic orders-eu");
    assert_eq!(console.command(&explain)["decision"], "ALLOWED");
    let names = |query: &str| {
        let acls = console.json(&format!("/acls?{query}"))["acls"].as_array().unwrap().clone();
        acls.iter().map(|acl| acl["resource_name"].as_str().unwrap().to_owned()).collect::<Vec<_>>()
    };
    assert_eq!(names("type=TOPIC&name=orders-eu"), ["orders-"; 2]);
    assert_eq!(names("name=unknown"), ["*"; 2]);
    assert_eq!(names(&format!("principal={HOSTILE_IN_QUERY}")), ["orders-", "orders-", HOSTILE, HOSTILE]);

    let link = console.get("admin", "/acls?type=TRANSACTIONAL_ID").link("delete-acl");
    console.change(&link, &[], "/acls");
    let remaining = console.command(&format!("acl list --transactional-id {HOSTILE}"));
    assert_eq!((remaining.as_array().unwrap().len(), &remaining[0]["operation"]), (1, &json!("WRITE")));
    assert_eq!(console.get("admin", &link).status, 404);
}

#[test]
fn a_broker_without_an_authorizer_says_so_and_shows_the_other_pages() {
    let broker = Broker::in_memory().http("127.0.0.1:0").start().unwrap();
    let page = |path| crate::security::world::http_get(&broker, path).body;
    assert!(page("/acls").contains("has no authorizer") && !page("/acls").contains("Add ACL"));
    assert!(page("/api/v1/acls").contains("\"has_authorizer\": false"));
    assert!(page("/quotas").contains("Set quota") && page("/users").contains("Add user"));
}

#[test]
fn quotas_are_set_edited_and_deleted() {
    let console = Console::new();
    let fields =
        |entity, user, quota| [("entity", entity), ("user", user), ("quota", quota), ("limit", "2 MiB")];
    for (wrong, why) in [
        (fields("user", "app-*", "producer_byte_rate"), "not a wildcard"),
        (fields("client-id", "alice", "producer_byte_rate"), "would be ignored"),
        (fields("user", "alice", "request_percentage"), "must be a number"),
        (fields("ip", "", "producer_byte_rate"), "is not a valid quota for this entity type"),
    ] {
        console.assert_refused("/actions/set-quota", &wrong, why);
    }
    console.change("/actions/set-quota", &fields("user client-id", HOSTILE, "producer_byte_rate"), "/quotas");
    let quota = |limit: f64| json!([{ "entity": { "user": HOSTILE, "client-id": null }, "quota": "producer_byte_rate", "limit": limit }]);
    assert_eq!(console.command("quota list"), quota(2_097_152.0));
    let list = console.get("admin", "/quotas");
    console.change(&list.link("set-quota"), &[("limit", "1000")], "/quotas");
    assert_eq!(console.json("/quotas")["quotas"], quota(1000.0));
    assert_eq!(console.json("/quotas?q=other")["quotas"], json!([]));
    console.change(&list.link("delete-quota"), &[], "/quotas");
    assert_eq!(console.command("quota list"), json!([]));
}

#[test]
fn a_group_is_configured_by_a_user_with_the_right_on_that_group() {
    let console = Console::new();
    let page = format!("/group/config?id={HOSTILE_IN_QUERY}");
    let action =
        format!("/actions/configure-group?group={HOSTILE_IN_QUERY}&key=share.record.lock.duration.ms");
    console.assert_refused(&action, &[("value", "soon")], "soon");
    console.change(&action, &[("value", "45s")], &page);
    let first = &console.json(&page)["keys"][0];
    assert_eq!(
        [&first["name"], &first["value"], &first["source"]],
        ["share.record.lock.duration.ms", "45000", "group"]
    );
    assert_eq!(console.json("/group-configs")["groups"], json!([HOSTILE]));
    assert_eq!(console.get("admin", &page).link("configure-group"), action);
    console.change(&action, &[("value", "45000"), ("inherit", "on")], &page);
    assert_eq!(console.command("group config"), json!([]));

    console.command("acl add --principal User:alice --operation alter-configs --group own");
    let own = "/actions/configure-group?group=own&key=share.isolation.level";
    let [change, signature] = console.post("alice", own, &[("value", "read_committed")]).confirmation();
    let confirm =
        |change| console.post("alice", own, &[("confirmation", change), ("signature", &signature)]).status;
    let altered = change.replace("own", "other");
    assert_eq!([confirm(&altered), confirm(&change)], [403, 303]);
    let expected = json!([{ "group": "own", "name": "share.isolation.level", "value": "read_committed" }]);
    assert_eq!(console.command("group config"), expected);
}

#[test]
fn a_log_level_is_set_and_inherited_again() {
    let console = Console::new();
    let applied = Arc::new(Mutex::new(String::new()));
    let sink = Arc::clone(&applied);
    let apply = move |levels: &ottla_broker::LogLevels| {
        *sink.lock().unwrap() =
            levels.targets.iter().map(|(name, level)| format!("{name}={level}")).collect();
    };
    console.broker.loggers().unwrap().attach(Default::default(), apply);
    let action = "/actions/set-log-level?logger=ottla_web";
    console.change(action, &[("level", "DEBUG")], "/log-levels");
    assert_eq!(*applied.lock().unwrap(), "ottla_web=debug");
    let loggers = console.json("/log-levels")["loggers"].as_array().unwrap().clone();
    assert_eq!(loggers[0], json!({ "logger": "root", "level": "INFO" }));
    assert!(loggers.contains(&json!({ "logger": "ottla_web", "level": "DEBUG" })));
    console.change(action, &[("level", "")], "/log-levels");
    assert_eq!(*applied.lock().unwrap(), "");
    console.assert_refused("/actions/set-log-level?logger=root", &[("level", "")], "level cannot be removed");
}

#[test]
fn a_single_broker_is_one_node_with_its_listeners() {
    let console = Console::new();
    let listeners: Vec<_> =
        console.broker.addresses().iter().map(|(name, at)| format!("{name}://{at}")).collect();
    let node = json!({ "id": 1, "role": "broker", "zone": null, "listeners": listeners, "internal": null });
    assert_eq!(console.json("/nodes")["nodes"], json!([node]));
}

#[test]
fn a_connection_is_listed_from_its_opening_to_its_end() {
    let console = Console::new();
    let rows = || console.json("/connections?q=SASL_PLAINTEXT")["connections"].as_array().unwrap().clone();
    let mut client = console.with_sasl();
    let request = ApiVersionsRequest {
        client_software_name: "library".into(),
        client_software_version: "1.2".into(),
        ..Default::default()
    };
    client.call(&request, 3);
    let [row] = &rows()[..] else { panic!("{:?}", rows()) };
    assert_eq!((&row["principal"], &row["software"]), (&Value::Null, &json!("library 1.2")));
    assert_eq!(client.log_in_plain("bob", "bob-secret").error_code, 0);
    assert_eq!(rows()[0]["principal"], "User:bob");
    let long_id = HOSTILE.repeat(100);
    let frame =
        ottla_wire::frame::request(0, Some(&long_id.as_str().into()), &request, 3).unwrap().to_bytes();
    client.exchange(&frame).unwrap();
    assert_eq!(rows()[0]["client_id"], long_id[..255]);
    let page = console.json("/connections?q=bob");
    assert_eq!(page["by_principal"], json!([{ "name": "User:bob", "connections": 1 }]));
    assert_eq!(page["by_host"], json!([{ "name": "127.0.0.1", "connections": 1 }]));
    drop(client);
    wait_until(|| rows().is_empty());
}

#[test]
fn the_command_for_connections_logs_in_to_the_console() {
    let console = Console::new();
    let _held = Client::logged_in(console.broker.addresses()[1].1, "admin");
    let line = format!("cluster connections admin --http {}", console.broker.http_address().unwrap());
    for tls in ["", " --tls-ca ca.pem"] {
        let rows = console.command(&format!("{line}{tls} --sasl-user alice --sasl-password-file alice"));
        assert_eq!(rows.as_array().unwrap().len(), 1, "{rows}");
        assert_eq!([&rows[0]["principal"], &rows[0]["listener"]], ["User:admin", "SASL_PLAINTEXT"]);
    }
    for (login, why) in [
        ("", "requires a login. Use --sasl-user"),
        (" --sasl-user bob --sasl-password-file bob", "User:bob does not have DESCRIBE permission"),
        (" --sasl-user alice --sasl-password-file bob", "the login failed"),
    ] {
        let output = console.run(&format!("{line}{login}"));
        assert!(String::from_utf8_lossy(&output.stderr).contains(why), "{why}: {output:?}");
    }
}
