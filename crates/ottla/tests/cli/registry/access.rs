//! How the commands find a registry and log in, and what they do without one.

use super::{ORDER, StandIn, World, found};
use crate::cli::finish;
use base64::Engine;
use base64::engine::general_purpose::STANDARD;
use ottla::{Broker, Builder};
use serde_json::json;

const SASL: &str =
    "security.protocol=SASL_PLAINTEXT\nsasl.mechanism=PLAIN\nsasl.username=admin\nsasl.password=hidden\n";

fn secured(listener: &str) -> Builder {
    Broker::in_memory()
        .set("listeners", format!("{listener}://127.0.0.1:0"))
        .set("sasl.enabled.mechanisms", "PLAIN")
        .set(
            "sasl.jaas.config",
            r#"org.apache.kafka.common.security.plain.PlainLoginModule required user_admin="hidden";"#,
        )
        .set("authorizer.class.name", "org.apache.kafka.metadata.authorizer.StandardAuthorizer")
        .set("super.users", "User:admin")
}

#[test]
fn without_a_url_only_the_console_of_the_same_cluster_is_used() {
    let mut world = World::with_order();
    let other = World::with_order();
    world.registry.clear();
    let run = |console: &World, line: &str| {
        let address = console.broker.http_address().unwrap().to_string();
        finish(world.command(line).env("OTTLA_HTTP", address).spawn().unwrap(), "")
    };
    assert_eq!(run(&world, "consume t -e --where id=1 -f %v").out, "t-value:1");
    assert!(run(&world, "schema list").out.contains("t-value"));
    let foreign = run(&other, "consume t -e -o json");
    assert!(foreign.status == 0 && !foreign.out.contains("value_schema"), "{foreign:?}");
    assert!(foreign.err.contains("another cluster") && foreign.err.lines().count() == 1, "{foreign:?}");
    assert_eq!(run(&other, "schema delete t-value").status, 1);

    let unknown = world.run("consume t -e -o json", "");
    assert!(unknown.status == 0 && unknown.err.contains("--registry URL"), "{unknown:?}");
    assert!(world.err("schema list", "").contains("no schema registry was found"));
}

#[test]
fn a_registry_that_is_down_fails_only_what_depends_on_it() {
    let mut world = World::with_order();
    world.produce_hex(["000000000202", "000000000302"]);
    let running = world.registry.clone();
    // The socket holds the port and refuses connections.
    let socket = tokio::net::TcpSocket::new_v4().unwrap();
    socket.bind("127.0.0.1:0".parse().unwrap()).unwrap();
    let address = socket.local_addr().unwrap();
    world.registry = format!("http://user:hid/den@{address}");
    let ended = world.run("consume t -e -o json", "");
    assert_eq!((ended.status, ended.out.lines().count(), ended.err.lines().count()), (0, 3, 1), "{ended:?}");
    for line in ["schema list", "produce t --schema t-value", "consume t -e -g g --where id=1"] {
        let error = world.err(&format!("{line} --timeout 0"), "");
        assert!(
            error.contains(&format!("cannot reach the schema registry at http://{address}/: ")),
            "{error}"
        );
        assert!(!error.contains("hid"), "{error}");
    }
    assert!(world.run("schema list --timeout 1", "").err.contains("retrying for up to 1 s"));
    assert!(!world.out("schema list --help", "").contains("hid/den"));
    let both = format!("--registry http://{address},{running}");
    assert_eq!(world.out(&format!("consume t -c 1 -g g --where id=1 {both}"), ""), "{\"id\":1}\n");
    let console = running.trim_end_matches("/registry");
    assert!(world.err(&format!("schema list --registry {console}"), "").contains("ends in /registry"));
}

#[test]
fn each_login_goes_only_to_the_registry_that_it_is_meant_for() {
    let mut world = World::new();
    world.registry.clear();
    let registry =
        StandIn::start(|_| ("401 Unauthorized\r\nwww-authenticate: Basic realm=\"Other\"", String::new()));
    let url = &registry.url;
    let basic = |info: &str| format!("Basic {}", STANDARD.encode(info));
    let info = "basic.auth.user.info=key:hidden\n";
    for (properties, flag, expected) in [
        (format!("{SASL}schema.registry.url={url}"), "", String::new()),
        (format!("{SASL}basic.auth.credentials.source=SASL_INHERIT"), url.as_str(), basic("admin:hidden")),
        (format!("{info}schema.registry.url={url}"), "", basic("key:hidden")),
        (format!("{info}schema.registry.url={url}/"), url, basic("key:hidden")),
        (format!("{info}schema.registry.url=http://other.invalid"), url, String::new()),
        (format!("schema.registry.{info}"), url, basic("key:hidden")),
        (info.to_owned(), &url.replace("//", "//me:hidden%2F/@"), basic("me:hidden//")),
        ("bearer.auth.token=hidden".to_owned(), url, "Bearer hidden".to_owned()),
    ] {
        world.write("client", &properties);
        let flag = if flag.is_empty() { String::new() } else { format!(" --registry {flag}") };
        let error = world.err(&format!("schema list --command-config client{flag}"), "");
        assert!(error.contains("login") && !error.contains("hidden"), "{error}");
        let [head] = &registry.take_heads()[..] else { panic!("{properties}: not one request") };
        let sent = head.lines().find_map(|line| line.strip_prefix("authorization: "));
        assert_eq!(sent.unwrap_or_default(), expected, "{properties}");
    }
}

#[test]
fn the_registry_of_a_secured_broker_gets_its_login_only_on_request() {
    let mut world = World::of(secured("SASL_PLAINTEXT"));
    world.write("client", SASL);
    assert!(world.err("schema list", "").contains("requires a login"));
    world.out("topic create t --command-config client", "");
    world.out("schema register t-value --command-config client", ORDER);
    world.out("produce t --schema t-value --command-config client", r#"{"id":1}"#);
    assert_eq!(world.json("consume t -e --command-config client")["value_decoded"], json!({ "id": 1 }));

    world.registry.clear();
    let console = world.broker.http_address().unwrap().to_string();
    let consume = |flag: &str| {
        let mut command = world.command(&format!("consume t -e --command-config client {flag}"));
        finish(command.env("OTTLA_HTTP", &console).spawn().unwrap(), "")
    };
    let unasked = consume("--json");
    assert!(
        !unasked.out.contains("value_decoded") && unasked.err.contains("requires a login"),
        "{unasked:?}"
    );
    assert_eq!(consume("--decode").out, "{\"id\":1}\n");
    assert_eq!(consume("--where id=1 -f %o").out, "0");
}

#[test]
fn a_filter_does_not_pass_over_a_record_that_it_cannot_decode() {
    let mut world = World::with_order();
    let registry = std::mem::take(&mut world.registry);
    for line in ["consume t -e -g g --where id=1", "consume t -e --grep id", "redrive t --to t --where id=1"]
    {
        let ended = world.run(line, "");
        assert!(ended.status == 1 && ended.err.contains("value at offset 0 of t[0]"), "{line}: {ended:?}");
    }
    assert_eq!(world.broker.committed_offset("g", "t", 0).unwrap(), None);
    assert_eq!(world.run("consume t -e -o json --grep-key k", "").status, 0);

    // An id of another registry, and bytes that don't match their schema.
    world.registry = registry;
    world.produce_hex(["000000000902", "0000000001ff", "000000000102"]);
    for offset in [1, 2] {
        let ended = world.run(&format!("consume t -e --from {offset} --where id=1"), "");
        assert!(ended.status == 1 && ended.err.contains(&format!("at offset {offset} of")), "{ended:?}");
    }
    let allowed = world.run("consume t -e --where id=1 --allow-undecoded -f %o", "");
    assert_eq!((allowed.status, allowed.out.as_str()), (0, "03"));
}

#[test]
fn a_registry_with_tls_is_verified() {
    let identity = rcgen::generate_simple_self_signed(["127.0.0.1".to_owned()]).unwrap();
    let builder = secured("SASL_SSL").set("ssl.keystore.key", identity.signing_key.serialize_pem());
    let mut world = World::of(builder.set("ssl.keystore.certificate.chain", identity.cert.pem()));
    world.registry = world.registry.replace("http://", "https://admin:hidden@");
    world.write("ca.pem", identity.cert.pem());
    world.write("other.pem", rcgen::generate_simple_self_signed(["x".to_owned()]).unwrap().cert.pem());
    world.write("client", "schema.registry.ssl.truststore.location=ca.pem");
    for flags in ["--registry-ca ca.pem", "--tls-ca ca.pem", "--command-config client --tls-ca other.pem"] {
        assert_eq!(world.json(&format!("schema list {flags}")), json!([]));
    }
    let error = world.err("schema list --registry-ca other.pem", "");
    assert!(error.contains("certificate") && error.contains("--registry-ca"), "{error}");
}

#[test]
fn an_answer_of_another_form_or_size_is_refused() {
    let world = World::new();
    let registry = StandIn::start(|request| match request {
        "GET /large/subjects" => ("200 OK", " ".repeat(65 << 20)),
        "GET /moved/subjects" => ("302 Found\r\nlocation: /subjects", String::new()),
        _ => found(json!({ "hello": 1 })),
    });
    for (path, expected) in
        [("large", "exceeds 64 MiB"), ("moved", "302 Found"), ("other", "unexpected format")]
    {
        let error = world.err(&format!("schema list --registry {}/{path}", registry.url), "");
        assert!(error.contains(expected), "{error}");
    }
}
