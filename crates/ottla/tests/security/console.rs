//! The console of a secured broker, seen through sockets: TLS, certificates, tokens, the audit log, and the address of
//! the metrics.

use crate::broker_process::BrokerProcess;
use crate::security::world::{
    AUTHORIZER, Authority, Client, Identity, PLAIN_USERS, builder, client_config, wait_until,
};
use aws_lc_rs::signature::{Ed25519KeyPair, KeyPair};
use base64::Engine;
use base64::engine::general_purpose::{STANDARD, URL_SAFE_NO_PAD};
use ottla::{Broker, Builder};
use rustls::{ClientConnection, StreamOwned};
use serde_json::Value;
use std::fs;
use std::io::{Read, Write};
use std::net::{SocketAddr, TcpStream};
use std::process::Command;
use std::sync::Arc;
use std::time::{Duration, SystemTime, UNIX_EPOCH};

/// The header of a user of [`PLAIN_USERS`].
pub(crate) fn basic(user: &str) -> String {
    format!("Authorization: Basic {}\r\n", STANDARD.encode(format!("{user}:{user}-secret")))
}

fn get(mut client: Client, path: &str, headers: &str) -> String {
    let request = format!("GET {path} HTTP/1.0\r\nHost: localhost:9080\r\n{headers}\r\n");
    String::from_utf8(client.send_to_end(request.as_bytes())).unwrap()
}

fn post(address: SocketAddr, path: &str, headers: &str, form: &str) -> String {
    let length = form.len();
    let request = format!(
        "POST {path} HTTP/1.0\r\nHost: localhost:9080\r\n{headers}Content-Length: {length}\r\n\r\n{form}"
    );
    String::from_utf8(Client::plain(address).send_to_end(request.as_bytes())).unwrap()
}

/// The status of a response.
pub(crate) fn status(response: &str) -> &str {
    response.get(9..12).unwrap_or(response)
}

pub(crate) fn between<'a>(text: &'a str, before: &str, after: char) -> &'a str {
    text.split_once(before).unwrap_or_else(|| panic!("no {before} in {text}")).1.split(after).next().unwrap()
}

/// The header with the cookie of a login.
fn cookie(response: &str) -> String {
    format!("Cookie: {}\r\n", between(response, "set-cookie: ", ';'))
}

/// The status of the page of the configuration over TLS; empty if the handshake fails.
fn over_tls(broker: &Broker, trusted: &Authority, own: Option<&Identity>, headers: &str) -> String {
    let config = Arc::new(client_config(&trusted.pem(), own));
    let connection = ClientConnection::new(config, "localhost".try_into().unwrap()).unwrap();
    let socket = TcpStream::connect(broker.http_address().unwrap()).unwrap();
    socket.set_read_timeout(Some(Duration::from_secs(60))).unwrap();
    let mut stream = StreamOwned::new(connection, socket);
    let mut response = String::new();
    let sent =
        stream.write_all(format!("GET /config HTTP/1.0\r\nHost: localhost\r\n{headers}\r\n").as_bytes());
    // A failure leaves the response empty.
    let _ = sent.and_then(|()| stream.read_to_string(&mut response));
    status(&response).to_owned()
}

pub(crate) fn with_users(builder: Builder) -> Builder {
    builder
        .http("127.0.0.1:0")
        .set("sasl.enabled.mechanisms", "PLAIN")
        .set("sasl.jaas.config", PLAIN_USERS)
        .set("authorizer.class.name", AUTHORIZER)
        .set("super.users", "User:admin")
        .set("ssl.principal.mapping.rules", "RULE:^CN=([^,]*).*$/$1/")
}

#[test]
fn s_17_one_port_serves_the_console_with_the_certificate_of_the_listener_and_health_without_it() {
    let folder = tempfile::tempdir().unwrap();
    let file = folder.path().join("keystore.pem");
    let write = |Identity { key, chain }| fs::write(&file, key + &chain).unwrap();
    let old = Authority::new("Old CA");
    write(old.identity("broker"));
    let broker = with_users(Broker::in_memory())
        .set("listeners", "SASL_SSL://127.0.0.1:0")
        .set("listener.name.sasl_ssl.ssl.keystore.location", file.display().to_string())
        .start()
        .unwrap();
    let statuses =
        [String::new(), basic("alice"), basic("admin")].map(|login| over_tls(&broker, &old, None, &login));
    assert_eq!(statuses, ["401", "403", "200"]);
    let without_login =
        |path| status(&get(Client::plain(broker.http_address().unwrap()), path, "")).to_owned();
    assert_eq!(["/health", "/ready", "/metrics"].map(without_login), ["200", "200", "401"]);
    let new = Authority::new("New CA");
    write(new.identity("broker"));
    broker.reload_certificates();
    assert_eq!([&old, &new].map(|trusted| over_tls(&broker, trusted, None, &basic("admin"))), ["", "200"]);
}

#[test]
fn s_17_a_client_certificate_is_a_login_under_its_mapped_name() {
    let authority = Authority::new("CA");
    let builder = builder("SSL://127.0.0.1:0", &authority.identity("broker"), &authority.pem());
    let broker = with_users(builder).set("ssl.client.auth", "required").start().unwrap();
    let owners =
        [authority.identity("admin"), authority.identity("alice"), Authority::new("Other").identity("admin")];
    assert_eq!(owners.map(|own| over_tls(&broker, &authority, Some(&own), "")), ["200", "403", ""]);
    assert_eq!(over_tls(&broker, &authority, None, ""), "");
    assert_eq!(
        status(&get(Client::plain(broker.http_address().unwrap()), "/config", &basic("admin"))),
        "401"
    );
}

#[test]
fn passwords_and_certificates_work_side_by_side_and_follow_the_truststore() {
    let folder = tempfile::tempdir().unwrap();
    let file = folder.path().join("clients.pem");
    let [server, old, new] = ["Server CA", "Old CA", "New CA"].map(Authority::new);
    fs::write(&file, old.pem()).unwrap();
    let broker =
        with_users(builder("SASL_SSL://127.0.0.1:0,SSL://127.0.0.1:0", &server.identity("broker"), ""))
            .set("ssl.truststore.location", file.display().to_string())
            .set("listener.name.ssl.ssl.client.auth", "required")
            .start()
            .unwrap();
    let certificates =
        || [&old, &new].map(|issuer| over_tls(&broker, &server, Some(&issuer.identity("admin")), ""));
    assert_eq!(certificates(), ["200", ""]);
    assert_eq!(
        [String::new(), basic("admin")].map(|login| over_tls(&broker, &server, None, &login)),
        ["401", "200"]
    );
    fs::write(&file, new.pem()).unwrap();
    broker.reload_certificates();
    assert_eq!(certificates(), ["", "200"]);
}

#[test]
fn a_listener_that_wants_a_password_and_a_certificate_wants_both_at_the_console() {
    let authority = Authority::new("CA");
    let broker =
        with_users(builder("SASL_SSL://127.0.0.1:0", &authority.identity("broker"), &authority.pem()))
            .set("listener.name.sasl_ssl.ssl.client.auth", "required")
            .start()
            .unwrap();
    let own = authority.identity("admin");
    assert_eq!(over_tls(&broker, &authority, Some(&own), &basic("admin")), "200");
    assert_eq!(over_tls(&broker, &authority, Some(&own), ""), "401");
    assert_eq!(over_tls(&broker, &authority, None, &basic("admin")), "");
    assert_eq!(
        status(&get(Client::plain(broker.http_address().unwrap()), "/config", &basic("admin"))),
        "401"
    );
}

/// A token of admin that expires in so many seconds; without a key it has no signature.
pub(crate) fn token(key: Option<&Ed25519KeyPair>, seconds: u64) -> String {
    let now = SystemTime::now().duration_since(UNIX_EPOCH).unwrap().as_secs();
    let header = if key.is_some() { r#"{"alg":"EdDSA","kid":"k"}"# } else { r#"{"alg":"none"}"# };
    let claims = format!(r#"{{"iss":"i","aud":"kafka","sub":"admin","iat":{now},"exp":{}}}"#, now + seconds);
    let signed = [header, &claims].map(|part| URL_SAFE_NO_PAD.encode(part)).join(".");
    let signature = key.map(|key| URL_SAFE_NO_PAD.encode(key.sign(signed.as_bytes())));
    format!("{signed}.{}", signature.unwrap_or_default())
}

pub(crate) fn with_tokens() -> Builder {
    let builder = Broker::in_memory().http("127.0.0.1:0").set("listeners", "SASL_PLAINTEXT://127.0.0.1:0");
    builder.set("sasl.enabled.mechanisms", "OAUTHBEARER")
}

#[test]
fn a_bearer_token_is_a_login_until_it_expires() {
    let folder = tempfile::tempdir().unwrap();
    let file = folder.path().join("keys.json");
    let key = Ed25519KeyPair::generate().unwrap();
    let public = URL_SAFE_NO_PAD.encode(key.public_key());
    fs::write(&file, format!(r#"{{"keys":[{{"kty":"OKP","crv":"Ed25519","kid":"k","x":"{public}"}}]}}"#))
        .unwrap();
    let broker = with_tokens()
        .set("sasl.oauthbearer.jwks.endpoint.url", format!("file://{}", file.display()))
        .set("sasl.oauthbearer.expected.issuer", "i")
        .set("sasl.oauthbearer.expected.audience", "kafka")
        .set("ottla.sasl.oauthbearer.required.claim", "sub=admin")
        .start()
        .unwrap();
    let address = broker.http_address().unwrap();
    let page = |headers: &str| get(Client::plain(address), "/api/v1/topics", headers);
    let other_key = Ed25519KeyPair::generate().unwrap();
    for (key, expected) in [(Some(&key), "200"), (Some(&other_key), "401"), (None, "401")] {
        assert_eq!(status(&page(&format!("Authorization: Bearer {}\r\n", token(key, 3600)))), expected);
    }
    assert!(page("").contains("www-authenticate: Bearer") && !page("").contains("www-authenticate: Basic"));
    // On a slow machine a short token may expire before its login.
    let mut session = None;
    wait_until(|| {
        let answer = post(address, "/login", "", &format!("bearer={}", token(Some(&key), 3)));
        session = (status(&answer) == "303").then(|| cookie(&answer));
        session.as_ref().is_some_and(|session| status(&page(session)) == "200")
    });
    wait_until(|| status(&page(session.as_ref().unwrap())) == "401");
}

#[test]
fn s_152_a_token_without_a_signature_is_for_this_machine_only() {
    for (allows_cleartext, expected) in [("false", "200"), ("true", "401")] {
        let builder = with_tokens().set("ottla.sasl.oauthbearer.unsecured", "true");
        let broker = builder.set("ottla.http.allow.cleartext.login", allows_cleartext).start().unwrap();
        let header = format!("Authorization: Bearer {}\r\n", token(None, 3600));
        assert_eq!(status(&get(Client::plain(broker.http_address().unwrap()), "/topics", &header)), expected);
    }
}

#[test]
fn a_session_of_plain_ends_with_its_line_in_the_file_of_users() {
    let folder = tempfile::tempdir().unwrap();
    let file = folder.path().join("users");
    // The hash of the password `secret`.
    let hash = "sha256:0123456789abcdef0123456789abcdef:0bcca54fe4bc681d31dd1922d1cf4e8e3d4548a4bcca8fd33d47cbec06fd41e0";
    fs::write(&file, format!("kept = {hash}\nchanged = {hash}\ndeleted = {hash}\n")).unwrap();
    let broker = with_users(Broker::in_memory())
        .set("listeners", "SASL_PLAINTEXT://127.0.0.1:0")
        .set("ottla.sasl.plain.users.location", file.display().to_string())
        .start()
        .unwrap();
    let address = broker.http_address().unwrap();
    let sessions = ["kept", "changed", "deleted"]
        .map(|user| cookie(&post(address, "/login", "", &format!("user={user}&password=secret"))));
    fs::write(&file, format!("kept = {hash}\nchanged = {}\n", hash.replace("41e0", "41e1"))).unwrap();
    broker.reload_certificates();
    let answers = sessions.map(|session| get(Client::plain(address), "/api/v1/topics", &session));
    assert_eq!(answers.each_ref().map(|answer| status(answer)), ["200", "401", "401"]);
}

#[test]
fn metrics_with_an_address_of_their_own_need_a_right_at_the_console() {
    let builder = with_users(Broker::in_memory()).set("listeners", "SASL_PLAINTEXT://127.0.0.1:0");
    let broker = builder.metrics("127.0.0.1:0").start().unwrap();
    let at = |address: Option<SocketAddr>, path, login: &str| {
        status(&get(Client::plain(address.unwrap()), path, login)).to_owned()
    };
    let paths = ["/metrics", "/health", "/ready", "/topics", "/login"];
    assert_eq!(paths.map(|path| at(broker.metrics_address(), path, "")), ["200", "200", "200", "404", "404"]);
    assert_eq!(paths.map(|path| at(broker.http_address(), path, "")), ["401", "200", "200", "401", "200"]);
    assert_eq!(
        ["alice", "admin"].map(|user| at(broker.http_address(), "/metrics", &basic(user))),
        ["403", "200"]
    );
}

#[test]
fn the_address_of_the_metrics_needs_a_login_on_request() {
    let builder = with_users(Broker::in_memory()).set("listeners", "SASL_PLAINTEXT://127.0.0.1:0");
    let broker = builder.metrics("127.0.0.1:0").set("ottla.metrics.require.login", "true").start().unwrap();
    let at = |path, login: &str| {
        status(&get(Client::plain(broker.metrics_address().unwrap()), path, login)).to_owned()
    };
    assert_eq!(["/metrics", "/health", "/ready"].map(|path| at(path, "")), ["401", "200", "200"]);
    assert_eq!(["alice", "admin"].map(|user| at("/metrics", &basic(user))), ["403", "200"]);
}

#[test]
fn the_commands_log_in_to_read_the_metrics_of_the_console() {
    let (broker, line) = serve(&["--http", "127.0.0.1:0"]);
    let folder = tempfile::tempdir().unwrap();
    fs::write(folder.path().join("password"), "admin-secret").unwrap();
    let run = |words: &str| {
        let mut command = Command::new(env!("CARGO_BIN_EXE_ottla"));
        command.args(words.split(' ')).args(["--http", between(&line, "pages at http://", ',')]);
        let output = command.current_dir(&folder).output().unwrap();
        String::from_utf8([output.stdout, output.stderr].concat()).unwrap()
    };
    let login = "--sasl-mechanism PLAIN --sasl-user admin --sasl-password-file password";
    let report = run(&format!("top --once --interval 100ms -b {} {login}", broker.address()));
    assert!(report.contains("Metadata"), "{report}");
    assert!(run("cost").contains("requires a login"));
    // Only the metrics tell the command that.
    assert!(run(&format!("cost {login}")).contains("has no bucket"));
}

/// `ottla serve` with the users of PLAIN. Returns its first line too.
pub(crate) fn serve(flags: &[&str]) -> (BrokerProcess, String) {
    let settings = [
        "listeners=SASL_PLAINTEXT://127.0.0.1:0",
        "sasl.enabled.mechanisms=PLAIN",
        &format!("sasl.jaas.config={PLAIN_USERS}"),
        &format!("authorizer.class.name={AUTHORIZER}"),
        "super.users=User:admin",
    ]
    .map(|setting| format!("--set={setting}"));
    let mut command = Command::new(env!("CARGO_BIN_EXE_ottla"));
    command.args(["serve", "--memory", "--log", "error"]).args(flags).args(settings);
    let broker = BrokerProcess::start(&mut command);
    let banner = broker.banner.clone();
    (broker, banner)
}

#[test]
fn the_commands_read_health_and_metrics_of_a_secured_broker_without_its_console() {
    let (broker, line) = serve(&["--http", "off", "--set", "ottla.metrics=127.0.0.1:0"]);
    assert!(!line.contains("pages at"), "{line}");
    let folder = tempfile::tempdir().unwrap();
    fs::write(folder.path().join("password"), "admin-secret").unwrap();
    let run = |words: &str| {
        let mut command = Command::new(env!("CARGO_BIN_EXE_ottla"));
        command.env("OTTLA_HTTP", "off").env("OTTLA_METRICS", between(&line, "metrics at http://", ','));
        let output = command.args(words.split(' ')).current_dir(&folder).output().unwrap();
        assert!(output.status.success(), "{words}: {}", String::from_utf8_lossy(&output.stderr));
        String::from_utf8(output.stdout).unwrap()
    };
    assert_eq!(run("health"), "ready\n");
    let login = "--sasl-mechanism PLAIN --sasl-user admin --sasl-password-file password";
    let report = run(&format!("top --once --interval 100ms -b {} {login}", broker.address()));
    assert!(report.contains("Metadata"), "{report}");
}

#[test]
fn s_400_logins_denials_and_changes_of_the_console_are_audited() {
    let folder = tempfile::tempdir().unwrap();
    let file = folder.path().join("audit");
    let (_broker, line) = serve(&["--http", "127.0.0.1:0", "--audit-log", file.to_str().unwrap()]);
    let address = between(&line, "pages at http://", ',').parse().unwrap();
    post(address, "/login", "", "user=admin&password=wrong-secret");
    get(Client::plain(address), "/topics/payroll/0/0/value", &basic("alice"));
    let admin = cookie(&post(address, "/login", "", "user=admin&password=admin-secret"));
    let token = format!(
        "token={}",
        between(&get(Client::plain(address), "/", &admin), "name=\"token\" value=\"", '"')
    );
    let page = post(address, "/actions/create-topic", &admin, &format!("{token}&name=t"));
    let [change, signature] = ["confirmation", "signature"]
        .map(|name| between(&page, &format!("name=\"{name}\" value=\""), '"').replace("&#34;", "\""));
    post(
        address,
        "/actions/create-topic",
        &admin,
        &format!("{token}&confirmation={change}&signature={signature}"),
    );
    post(address, "/logout", &admin, &token);
    wait_until(|| {
        fs::read_to_string(&file).unwrap().ends_with("}\n")
            && fs::read_to_string(&file).unwrap().contains("logged out")
    });
    let text = fs::read_to_string(&file).unwrap();
    assert!(!text.contains("-secret"), "{text}");
    let events: Vec<Value> = text.lines().map(|line| serde_json::from_str(line).unwrap()).collect();
    for (message, principal, field, value) in [
        ("login failed", "User:ANONYMOUS", "user", "admin"),
        ("denied", "User:alice", "resource", "payroll"),
        ("logged in to the console", "User:admin", "subject", "PLAIN"),
        ("changed in the console", "User:admin", "subject", "create-topic t"),
        ("logged out of the console", "User:admin", "host", "127.0.0.1"),
    ] {
        let fields = [("message", message), ("principal", principal), ("listener", "HTTP"), (field, value)];
        assert!(
            events.iter().any(|event| fields.iter().all(|(name, value)| event[name] == *value)),
            "{message}: {text}"
        );
    }
}
