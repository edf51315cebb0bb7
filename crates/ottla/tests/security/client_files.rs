//! The files of Java's client and of librdkafka, in the shapes that hosted services hand out, with the commands and
//! with `tap`.

use crate::security::tls_cases::FILES;
use crate::security::world::{Client, PLAIN_USERS, store_user};
use ottla::Broker;
use ottla_auth::scram::Mechanism;
use std::fs;
use std::io::{BufRead, BufReader};
use std::process::{Child, Command, Stdio};
use tempfile::TempDir;

const SASL_SSL: usize = 1;
const MUTUAL_TLS: usize = 2;

/// A broker with the user alice, and a folder for the files of a client.
struct World {
    broker: Broker,
    folder: TempDir,
}

impl World {
    fn new(keystore: &str) -> World {
        let broker = Broker::in_memory()
            .set("listeners", "PLAINTEXT://127.0.0.1:0,SASL_SSL://127.0.0.1:0,SSL://127.0.0.1:0")
            .set("advertised.listeners", "SASL_SSL://localhost:0,SSL://localhost:0")
            .set("ssl.keystore.location", format!("{FILES}/{keystore}"))
            .set("ssl.truststore.location", format!("{FILES}/ca.crt"))
            .set("listener.name.ssl.ssl.client.auth", "required")
            .set("sasl.enabled.mechanisms", "PLAIN,SCRAM-SHA-512")
            .set("sasl.jaas.config", PLAIN_USERS);
        let broker = broker.start().unwrap();
        let alice = store_user(Mechanism::Sha512, "alice", "alice-secret");
        assert_eq!(Client::plain(broker.address()).call(&alice, 0).results[0].error_code, 0);
        World { broker, folder: tempfile::tempdir().unwrap() }
    }

    fn address(&self, listener: usize) -> String {
        format!("localhost:{}", self.broker.addresses()[listener].1.port())
    }

    fn write(&self, name: &str, content: impl AsRef<[u8]>) -> String {
        fs::write(self.folder.path().join(name), content).unwrap();
        self.folder.path().join(name).display().to_string()
    }

    /// Lists the topics with a file whose first line names the listener. `roots` are the system's. Returns whether
    /// the command succeeds, and its standard error.
    fn connect(&self, listener: usize, roots: &str, lines: &str) -> (bool, String) {
        let file = self.write("client", format!("bootstrap.servers={}\n{lines}", self.address(listener)));
        run(roots, &format!("topic list --command-config {file}"))
    }
}

fn ottla(roots: &str, arguments: &str) -> Command {
    let mut command = Command::new(env!("CARGO_BIN_EXE_ottla"));
    command
        .args(arguments.split(' '))
        .current_dir(FILES)
        .env("SSL_CERT_FILE", roots)
        .env_remove("SSL_CERT_DIR");
    command
}

fn run(roots: &str, arguments: &str) -> (bool, String) {
    let output = ottla(roots, arguments).output().unwrap();
    (output.status.success(), String::from_utf8(output.stderr).unwrap())
}

fn one_line(name: &str) -> String {
    fs::read_to_string(format!("{FILES}/{name}")).unwrap().replace('\n', "\\n")
}

fn java_login(module: &str) -> String {
    format!(
        "sasl.jaas.config=org.apache.kafka.common.security.{module} required \\\n  \
         username=\"alice\" \\\n  password=\"alice-secret\";\n"
    )
}

/// `ottla tap`, which is killed when this is dropped.
struct Tap(Child);

impl Drop for Tap {
    fn drop(&mut self) {
        let _ = self.0.kill();
        let _ = self.0.wait();
    }
}

#[test]
fn files_without_a_truststore_use_the_roots_of_the_system() {
    let world = World::new("broker.pem");
    let rest = "client.dns.lookup=use_all_dns_ips\nsession.timeout.ms=45000\nacks=all\n";
    for lines in [
        format!("security.protocol=SASL_SSL\nsasl.mechanism=PLAIN\n{}{rest}", java_login("plain.PlainLoginModule")),
        format!("security.protocol=SASL_SSL\nsasl.mechanism=SCRAM-SHA-512\n{}", java_login("scram.ScramLoginModule")),
        "security.protocol=SASL_SSL\nsasl.mechanisms=PLAIN\nsasl.username=alice\nsasl.password=alice-secret\n".into(),
        "security.protocol=sasl_ssl\nsasl.mechanism=SCRAM-SHA-512\nsasl.username=alice\nsasl.password=alice-secret\n\
         ssl.ca.location=probe\n"
            .into(),
    ] {
        assert_eq!(world.connect(SASL_SSL, "ca.crt", &lines), (true, String::new()), "{lines}");
        let (succeeds, stderr) = world.connect(SASL_SSL, "other-ca.crt", &lines);
        assert!(!succeeds && stderr.contains("any of the system's roots; specify its CA with --tls-ca"), "{stderr}");
        assert!(!world.connect(SASL_SSL, "ca.crt", &lines.replace("alice-secret", "wrong")).0, "{lines}");
    }
}

#[test]
fn the_roots_of_the_system_vouch_for_alternative_names_only() {
    let world = World::new("broker-v1.pem");
    let lines = "security.protocol=SSL\nssl.keystore.location=client.pem\n";
    let (succeeds, stderr) = world.connect(MUTUAL_TLS, "ca.crt", lines);
    assert!(!succeeds && stderr.contains("subjectAltName=DNS:localhost"), "{stderr}");
    assert!(world.connect(MUTUAL_TLS, "ca.crt", &format!("{lines}ssl.ca.location=ca.crt")).0);
}

#[test]
fn certificates_of_clients_are_files_stores_or_text() {
    let world = World::new("broker.pem");
    let roots = world.folder.path().join("roots");
    fs::create_dir(&roots).unwrap();
    fs::copy(format!("{FILES}/ca.crt"), roots.join("ca.pem")).unwrap();
    let [ca, certificate, key] = ["ca.crt", "client.crt", "client.key"].map(one_line);
    for lines in [
        "ssl.truststore.location=truststore.jks\nssl.truststore.password=store-secret\nssl.keystore.type=PKCS12\n\
         ssl.keystore.location=client.p12\nssl.keystore.password=store-secret\nssl.key.password=store-secret\n\
         ssl.protocol=TLS\n"
            .into(),
        "ssl.ca.location=ca.crt\nssl.certificate.location=client.crt\nssl.key.location=client.key\n".into(),
        "ssl.ca.location=ca.der\nssl.certificate.location=client.crt\nssl.key.location=client-encrypted.key\n\
         ssl.key.password=key-secret\n"
            .into(),
        format!("ssl.ca.location={}\nssl.keystore.location=client.pem\n", roots.display()),
        format!("ssl.ca.pem={ca}\nssl.certificate.pem={certificate}\nssl.key.pem={key}\n"),
    ] {
        let lines = format!("security.protocol=ssl\n{lines}");
        assert_eq!(world.connect(MUTUAL_TLS, "other-ca.crt", &lines), (true, String::new()), "{lines}");
    }
}

#[test]
fn checks_are_turned_off_by_the_words_of_both_clients() {
    let world = World::new("broker-other-name.pem");
    let connect = |lines: &str| {
        world.connect(
            MUTUAL_TLS,
            "ca.crt",
            &format!("security.protocol=SSL\nssl.keystore.location=client.pem\n{lines}"),
        )
    };
    let names =
        ["https", "", "none"].map(|name| connect(&format!("ssl.endpoint.identification.algorithm={name}")).0);
    assert_eq!(names, [false, true, true]);
    assert!(!connect("ssl.ca.location=other-ca.crt\nssl.endpoint.identification.algorithm=").0);
    let (succeeds, stderr) =
        connect("ssl.ca.location=other-ca.crt\nenable.ssl.certificate.verification=false");
    assert!(succeeds && stderr.contains("any server can impersonate the broker"), "{stderr}");
}

#[test]
fn security_properties_without_effect_are_named() {
    let world = World::new("broker.pem");
    let login =
        format!("security.protocol=SASL_SSL\nsasl.mechanism=PLAIN\n{}", java_login("plain.PlainLoginModule"));
    for (listener, before, line, reason) in [
        (0, "", "ssl.ca.location=ca.crt", "security.protocol is neither SSL nor SASL_SSL"),
        (0, "", "sasl.password=a-secret", "security.protocol is neither SASL_SSL nor SASL_PLAINTEXT"),
        (SASL_SSL, &*login, "ssl.crl.location=list.crl", "it is not supported"),
        (SASL_SSL, &login, "ssl.trustore.location=ca.crt", "it is not supported"),
        (SASL_SSL, &login, "ssl_cafile=ca.crt", "it is not supported"),
        (SASL_SSL, &login, "sasl.password=a-secret", "sasl.jaas.config is also set"),
        (SASL_SSL, &login, "sasl.oauthbearer.token.endpoint.url=file:///token", "the mechanism is PLAIN"),
    ] {
        let key = line.split('=').next().unwrap();
        let expected = format!("ottla: the property {key} has no effect: {reason}\n");
        assert_eq!(world.connect(listener, "ca.crt", &format!("{before}{line}")), (true, expected));
    }
}

#[test]
fn flags_override_a_file_of_librdkafka_that_windows_saved() {
    let world = World::new("broker.pem");
    let text = format!(
        "\u{feff}metadata.broker.list={}\r\nssl.ca.location=other-ca.crt\r\nsasl.mechanisms=GSSAPI\r\n\
         sasl.username=bob\r\n",
        world.address(SASL_SSL)
    );
    let file = world.write("client", text.encode_utf16().flat_map(u16::to_le_bytes).collect::<Vec<_>>());
    let login = format!(
        "--sasl-user alice --sasl-password-file {}",
        world.write("password", "\u{feff}alice-secret\r\n")
    );
    let with_file = format!("topic list --command-config {file} --tls-ca java8.truststore.jks {login}");
    assert_eq!(run("other-ca.crt", &with_file), (true, String::new()));
    let with_roots = format!("topic list -b {} --tls {login}", world.address(SASL_SSL));
    assert_eq!(run("ca.crt", &with_roots), (true, String::new()));
}

#[test]
fn the_tap_reads_the_same_stores_on_both_sides() {
    let world = World::new("broker-v1.pem");
    let lines = "security.protocol=ssl\nssl.ca.location=ca.crt\nssl.keystore.location=client-v1.pem\nsasl.username=a\n";
    let arguments = format!(
        "tap --listen 127.0.0.1:0 --to {} --command-config {} --listen-cert converted.jks --listen-key converted.jks \
         --listen-password-file {}",
        world.address(MUTUAL_TLS),
        world.write("client", lines),
        world.write("password", "store-secret\n")
    );
    let mut tap = ottla("other-ca.crt", &arguments);
    let mut tap = Tap(tap.stdout(Stdio::null()).stderr(Stdio::piped()).spawn().unwrap());
    let mut notes = BufReader::new(tap.0.stderr.take().unwrap()).lines().map(Result::unwrap);
    let first = notes.next().unwrap();
    let address = first.split([' ', ',']).find(|word| word.starts_with("127.0.0.1:")).unwrap();
    assert_eq!(run("ca.crt", &format!("topic list -b {address} --tls")), (true, String::new()));
    assert!(notes.nth(1).unwrap().contains("sasl.username has no effect"));
}
