//! `ottla tap` with TLS on either side and SASL through it. Neither its output nor its capture has a secret.

use crate::security::world::{Authority, Client, PLAIN_USERS, builder, store_user};
use ottla::Broker;
use ottla_auth::scram::Mechanism;
use ottla_wire::messages::describe_configs_request::DescribeConfigsResource;
use ottla_wire::messages::incremental_alter_configs_request::{AlterConfigsResource, AlterableConfig};
use ottla_wire::messages::metadata_request::MetadataRequestTopic;
use ottla_wire::messages::{
    CreateDelegationTokenRequest, DescribeConfigsRequest, IncrementalAlterConfigsRequest, MetadataRequest,
    SaslHandshakeRequest,
};
use rustix::process::{Pid, Signal, kill_process};
use std::fs::{self, File};
use std::io::{BufRead, BufReader, Lines, Read, Write};
use std::net::{SocketAddr, TcpListener};
use std::process::{Child, ChildStderr, Command, Stdio};
use std::time::{Duration, Instant};
use tempfile::TempDir;

const LISTEN_TLS: &str = "--listen-cert tap.pem --listen-key tap.key";
const RAW_TOKEN: &[u8] = b"\0\0\0\x13\0alice\0alice-secret";

/// The binary, killed when dropped.
struct TapProcess {
    child: Child,
    address: SocketAddr,
    notes: Lines<BufReader<ChildStderr>>,
    folder: TempDir,
}

impl TapProcess {
    fn start(authority: &Authority, to: SocketAddr, flags: &str) -> TapProcess {
        let folder = tempfile::tempdir().unwrap();
        let identity = authority.identity("tap");
        let write = |name: &str, text: &str| fs::write(folder.path().join(name), text).unwrap();
        write("ca.pem", &authority.pem());
        write("tap.pem", &identity.chain);
        write("tap.key", &identity.key);
        write("client.properties", "security.protocol=SASL_SSL\nssl.truststore.location=ca.pem\n");
        let mut child = Command::new(env!("CARGO_BIN_EXE_ottla"))
            .args(format!("tap --listen 127.0.0.1:0 --to {to} --pcapng capture {flags}").split_whitespace())
            .current_dir(&folder)
            .stdout(File::create(folder.path().join("output")).unwrap())
            .stderr(Stdio::piped())
            .spawn()
            .unwrap();
        let mut notes = BufReader::new(child.stderr.take().unwrap()).lines();
        let address =
            notes.next().unwrap().unwrap().split([' ', ',']).find_map(|word| word.parse().ok()).unwrap();
        TapProcess { child, address, notes, folder }
    }

    /// Stops the tap after it has printed `last`. Returns its output and its capture.
    fn stop_after(mut self, last: &str) -> [Vec<u8>; 2] {
        let read = |name| fs::read(self.folder.path().join(name)).unwrap();
        let start = Instant::now();
        while !contains(&read("output"), last.as_bytes()) {
            assert!(start.elapsed() < Duration::from_secs(60), "the tap does not print {last}");
            std::thread::sleep(Duration::from_millis(10));
        }
        kill_process(Pid::from_child(&self.child), Signal::TERM).unwrap();
        assert!(self.child.wait().unwrap().success());
        ["output", "capture"].map(read)
    }
}

impl Drop for TapProcess {
    fn drop(&mut self) {
        let _ = self.child.kill();
        let _ = self.child.wait();
    }
}

fn contains(bytes: &[u8], part: &[u8]) -> bool {
    bytes.windows(part.len()).any(|window| window == part)
}

fn broker(authority: &Authority, protocol: &str) -> Broker {
    builder(&format!("{protocol}://127.0.0.1:0"), &authority.identity("broker"), &authority.pem())
        .set("ssl.client.auth", if protocol == "SSL" { "required" } else { "none" })
        .set("sasl.enabled.mechanisms", "PLAIN,SCRAM-SHA-256")
        .set("sasl.jaas.config", PLAIN_USERS)
        .set("delegation.token.secret.key", "key of the tokens")
        .start()
        .unwrap()
}

#[test]
fn each_side_has_tls_or_not_and_frames_are_decoded() {
    let authority = Authority::new("CA");
    // Request and response are larger than the buffers of TLS.
    let topic = |n| MetadataRequestTopic { name: Some(format!("{n:0200}").into()), ..Default::default() };
    let topics = Some((0..2000).map(topic).collect());
    let request = MetadataRequest { topics, allow_auto_topic_creation: false, ..Default::default() };
    for (protocol, cluster) in
        [("PLAINTEXT", ""), ("SSL", "--tls-ca ca.pem --tls-cert tap.pem --tls-key tap.key")]
    {
        let broker = broker(&authority, protocol);
        for listener in ["", LISTEN_TLS] {
            let tap = TapProcess::start(&authority, broker.address(), &format!("{cluster} {listener}"));
            let (mut client, host) = match listener {
                "" => (Client::plain(tap.address), "127.0.0.1"),
                _ => (Client::encrypted(tap.address, &authority.pem(), None), "localhost"),
            };
            let answer = client.call(&request, 12);
            assert_eq!(answer.topics.len(), 2000);
            assert_eq!((&*answer.brokers[0].host, answer.brokers[0].port), (host, tap.address.port().into()));
            tap.stop_after("UNKNOWN_TOPIC_OR_PARTITION");
        }
    }
}

#[test]
fn failed_handshakes_close_the_connection_and_are_reported() {
    let authority = Authority::new("CA");
    let other = Authority::new("Other CA");
    let broker = broker(&authority, "SSL");
    for (trusted, flags, expected) in [
        (&other, "--tls-ca ca.pem", "does not chain to any CA in the truststore"),
        (&authority, LISTEN_TLS, "cannot accept the client"),
    ] {
        let mut tap = TapProcess::start(trusted, broker.address(), flags);
        Client::plain(tap.address).send_to_end(RAW_TOKEN);
        let note = tap.notes.next().unwrap().unwrap();
        assert!(note.contains(expected), "{note}");
    }
}

/// A request that sets every setting that the broker calls sensitive, and one other.
fn set_sensitive_settings(client: &mut Client) -> IncrementalAlterConfigsRequest {
    let node = client.call(&MetadataRequest::default(), 12).brokers[0].node_id.to_string();
    let resource = DescribeConfigsResource {
        resource_type: 4,
        resource_name: node.as_str().into(),
        configuration_keys: None,
        ..Default::default()
    };
    let answer = client.call(&DescribeConfigsRequest { resources: vec![resource], ..Default::default() }, 4);
    let sensitive = answer.results[0].configs.iter().filter(|config| config.is_sensitive);
    let names =
        sensitive.flat_map(|config| [config.name.to_string(), format!("listener.name.x.{}", &*config.name)]);
    let setting = |name: &str, value: &str| AlterableConfig {
        name: name.into(),
        value: Some(value.into()),
        ..Default::default()
    };
    let mut configs: Vec<_> = names.map(|name| setting(&name, "hidden-value")).collect();
    assert!(configs.len() >= 12, "{configs:?}");
    configs.push(setting("ssl.keystore.location", "visible-value"));
    let resource =
        AlterConfigsResource { resource_type: 4, resource_name: node.into(), configs, ..Default::default() };
    IncrementalAlterConfigsRequest { resources: vec![resource], ..Default::default() }
}

#[test]
fn sasl_passes_through_and_no_secret_is_shown_or_captured() {
    let authority = Authority::new("CA");
    let broker = broker(&authority, "SASL_SSL");
    let flags = format!("{LISTEN_TLS} --command-config client.properties --tree");
    let tap = TapProcess::start(&authority, broker.address(), &flags);
    let connect = || Client::encrypted(tap.address, &authority.pem(), None);
    let mut admin = connect();
    assert_eq!(admin.log_in_plain("admin", "admin-secret").error_code, 0);
    let user = store_user(Mechanism::Sha256, "sam", "sam-secret");
    assert_eq!(admin.call(&user, 0).results[0].error_code, 0);
    let scram = connect().log_in_scram(Mechanism::Sha256, "sam", "sam-secret");
    assert_eq!(scram.error_code, 0);
    let token = admin.call(&CreateDelegationTokenRequest::default(), 2);
    assert_eq!(token.hmac.len(), 64);
    let settings = set_sensitive_settings(&mut admin);
    for version in 0..=1 {
        admin.call(&settings, version);
    }
    let mut raw = connect();
    raw.call(&SaslHandshakeRequest { mechanism: "PLAIN".into(), ..Default::default() }, 0);
    assert_eq!(raw.exchange(RAW_TOKEN).unwrap(), b"");
    let topic = MetadataRequestTopic { name: Some("last-topic".into()), ..Default::default() };
    raw.call(&MetadataRequest { topics: Some(vec![topic]), ..Default::default() }, 12);
    let secrets: [&[u8]; 6] = [
        b"admin-secret",
        b"alice-secret",
        b"hidden-value",
        &user.upsertions[0].salted_password,
        &scram.auth_bytes,
        &token.hmac,
    ];
    for file in tap.stop_after("last-topic") {
        assert!(contains(&file, b"visible-value"));
        for secret in secrets {
            assert!(!contains(&file, secret), "{}", secret.escape_ascii());
        }
    }
}

#[test]
fn a_response_to_no_known_request_is_relayed_and_masked() {
    let server = TcpListener::bind("127.0.0.1:0").unwrap();
    let tap = TapProcess::start(&Authority::new("CA"), server.local_addr().unwrap(), "");
    let broker = std::thread::spawn(move || {
        let (mut socket, _) = server.accept().unwrap();
        socket.read_exact(&mut [0; 14]).unwrap();
        socket.write_all(b"\0\0\0\x0a\0\0\0\x09secret").unwrap();
    });
    let answer = Client::plain(tap.address).exchange(b"\0\0\0\x0a\0\x12\0\0\0\0\0\x07\xff\xff").unwrap();
    assert_eq!(answer, b"\0\0\0\x09secret");
    broker.join().unwrap();
    let [_, capture] = tap.stop_after("matches no known request");
    assert!(contains(&capture, b"\0\0\0\x09******"));
}

#[test]
fn the_client_certificate_is_not_offered_to_the_network() {
    let authority = Authority::new("CA");
    let broker = broker(&authority, "SSL");
    let flags = "--tls-ca ca.pem --tls-cert tap.pem --tls-key tap.key";
    let local = TapProcess::start(&authority, broker.address(), flags);
    // An address for documentation, which no machine has.
    let line = format!("tap --listen 192.0.2.1:0 --to {} {flags}", broker.address());
    for (flag, expected) in [("", "--share-certificate"), ("--share-certificate", "cannot listen")] {
        let mut tap = Command::new(env!("CARGO_BIN_EXE_ottla"));
        let ended = tap
            .args(format!("{line} {flag}").split_whitespace())
            .current_dir(&local.folder)
            .output()
            .unwrap();
        assert!(!ended.status.success() && contains(&ended.stderr, expected.as_bytes()), "{ended:?}");
    }
}
