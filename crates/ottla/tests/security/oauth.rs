//! OAUTHBEARER: tokens that are signed by keys of a file or of an https address, and tokens without a signature.

use crate::security::audit::Process;
use crate::security::world::{AUTHORIZER, Authority, Client, Identity, http_get, wait_until};
use crate::storage::world::World;
use aws_lc_rs::signature::{Ed25519KeyPair, KeyPair};
use base64::Engine;
use base64::engine::general_purpose::URL_SAFE_NO_PAD;
use ottla::{Broker, Builder};
use ottla_auth::oauthbearer;
use ottla_wire::Text;
use ottla_wire::messages::{MetadataRequest, SaslAuthenticateRequest, SaslAuthenticateResponse};
use rustix::process::Signal;
use rustls::pki_types::pem::PemObject;
use rustls::pki_types::{CertificateDer, PrivateKeyDer};
use rustls::{ServerConfig, ServerConnection, StreamOwned};
use std::fs;
use std::io::{BufRead, BufReader, Read, Write};
use std::net::{SocketAddr, TcpListener, TcpStream};
use std::path::Path;
use std::sync::{Arc, Mutex};
use std::thread::{self, sleep};
use std::time::{Duration, SystemTime, UNIX_EPOCH};

const ISSUER: &str = "https://issuer.example";
const REQUIRED_CLAIM: &str = "ottla.sasl.oauthbearer.required.claim";
const REFUSAL: &[u8] = br#"{"status":"invalid_token"}"#;

/// Signs tokens.
struct Issuer(Ed25519KeyPair, &'static str);

impl Issuer {
    fn new(key_id: &'static str) -> Issuer {
        Issuer(Ed25519KeyPair::generate().unwrap(), key_id)
    }

    /// The issuer's keys, as it publishes them.
    fn keys(&self) -> String {
        let key = URL_SAFE_NO_PAD.encode(self.0.public_key());
        format!(r#"{{"keys":[{{"kty":"OKP","crv":"Ed25519","kid":"{}","x":"{key}"}}]}}"#, self.1)
    }

    /// A token of a user that ends in so many seconds.
    fn token(&self, user: &str, seconds: u64) -> String {
        self.token_with("EdDSA", user, seconds)
    }

    fn token_with(&self, algorithm: &str, user: &str, seconds: u64) -> String {
        let now = SystemTime::now().duration_since(UNIX_EPOCH).unwrap().as_secs();
        let header = format!(r#"{{"alg":"{algorithm}","kid":"{}"}}"#, self.1);
        let claims = format!(
            r#"{{"iss":"{ISSUER}","aud":"kafka","sub":"{user}","iat":{now},"exp":{}}}"#,
            now + seconds
        );
        let signed = [header, claims].map(|part| URL_SAFE_NO_PAD.encode(part)).join(".");
        let signature = URL_SAFE_NO_PAD.encode(self.0.sign(signed.as_bytes()).as_ref());
        format!("{signed}.{signature}")
    }
}

fn builder(keys: &str) -> Builder {
    Broker::in_memory()
        .set("listeners", "SASL_PLAINTEXT://127.0.0.1:0")
        .set("sasl.enabled.mechanisms", "OAUTHBEARER")
        .set("sasl.oauthbearer.jwks.endpoint.url", keys)
        .set("sasl.oauthbearer.expected.issuer", ISSUER)
        .set("sasl.oauthbearer.expected.audience", "kafka")
        .set(REQUIRED_CLAIM, "sub=alice")
}

fn file_url(path: &Path) -> String {
    format!("file://{}", path.display())
}

/// Logs in, and acknowledges a refusal.
fn log_in(address: SocketAddr, token: &str) -> (Client, SaslAuthenticateResponse) {
    let mut client = Client::plain(address);
    assert_eq!(client.handshake("OAUTHBEARER"), 0);
    let answer = client.token(&oauthbearer::initial_response(token));
    if answer.auth_bytes.is_empty() {
        return (client, answer);
    }
    assert_eq!((answer.error_code, &answer.auth_bytes[..]), (0, REFUSAL));
    let last = client.token(oauthbearer::ACKNOWLEDGEMENT);
    (client, last)
}

#[test]
fn s_148_s_151_a_signed_token_logs_in_for_as_long_as_it_lasts() {
    let folder = tempfile::tempdir().unwrap();
    let path = folder.path().join("keys.json");
    let issuer = Issuer::new("1");
    fs::write(&path, issuer.keys()).unwrap();
    let broker = builder(&file_url(&path)).start().unwrap();
    let (mut client, answer) = log_in(broker.address(), &issuer.token("alice", 600));
    assert_eq!(answer.error_code, 0);
    assert!((590_000..=600_000).contains(&answer.session_lifetime_ms), "{}", answer.session_lifetime_ms);
    let metadata = MetadataRequest { topics: Some(Vec::new()), ..Default::default() };
    assert_eq!(client.call(&metadata, 12).brokers.len(), 1);
    // The login expires with its token (S-116). Expiry times are whole seconds, so this token lasts four to five.
    let (mut client, answer) = log_in(broker.address(), &issuer.token("alice", 5));
    assert_eq!(answer.error_code, 0);
    assert!((1..=5000).contains(&answer.session_lifetime_ms), "{}", answer.session_lifetime_ms);
    sleep(Duration::from_millis(answer.session_lifetime_ms.unsigned_abs() + 100));
    assert!(client.try_call(&metadata, 12).is_err());
}

#[test]
fn s_150_a_refused_token_is_acknowledged_and_then_fails() {
    let folder = tempfile::tempdir().unwrap();
    let path = folder.path().join("keys.json");
    let issuer = Issuer::new("1");
    fs::write(&path, issuer.keys()).unwrap();
    let broker = builder(&file_url(&path)).start().unwrap();
    let stranger = Issuer::new("1").token("alice", 600);
    let (mut client, last) = log_in(broker.address(), &stranger);
    assert_eq!((last.error_code, last.error_message), (58, Some(Text::from_static(oauthbearer::refusal()))));
    assert!(client.try_call(&MetadataRequest::default(), 12).is_err());
    // Something else than the acknowledgement has the general text.
    let mut client = Client::plain(broker.address());
    client.handshake("OAUTHBEARER");
    client.token(&oauthbearer::initial_response(&stranger));
    let text = "Authentication failed during authentication due to invalid credentials with SASL mechanism OAUTHBEARER";
    assert_eq!(client.token(b"x").error_message, Some(Text::from_static(text)));
    // So has a message that is none; another scheme and another user are named (S-149).
    for (message, expected) in [
        ("n,,\u{1}auth\u{1}\u{1}".to_owned(), "invalid credentials"),
        ("n,,\u{1}auth=Basic abc\u{1}\u{1}".to_owned(), "not Bearer"),
        (format!("n,a=bob,\u{1}auth=Bearer {}\u{1}\u{1}", issuer.token("alice", 600)), "authorization id"),
    ] {
        let mut client = Client::plain(broker.address());
        client.handshake("OAUTHBEARER");
        let answer = client.token(message.as_bytes());
        assert_eq!(answer.error_code, 58);
        let text = answer.error_message.unwrap();
        assert!(text.contains(expected), "{text}");
        assert!(!text.contains("Basic") && !text.contains("eyJ"), "{text}");
    }
}

#[test]
fn s_119_a_token_that_is_over_gives_no_login() {
    let folder = tempfile::tempdir().unwrap();
    let path = folder.path().join("keys.json");
    let issuer = Issuer::new("1");
    fs::write(&path, issuer.keys()).unwrap();
    let broker = builder(&file_url(&path)).start().unwrap();
    let token = issuer.token("alice", 1);
    sleep(Duration::from_millis(2100));
    // It is over, though within the skew of the clocks.
    let (_, answer) = log_in(broker.address(), &token);
    assert_eq!((answer.error_code, answer.session_lifetime_ms), (58, 0));
}

#[test]
fn s_152_tokens_without_a_signature_where_they_are_asked_for() {
    let plain = Broker::in_memory()
        .set("listeners", "SASL_PLAINTEXT://127.0.0.1:0")
        .set("sasl.enabled.mechanisms", "OAUTHBEARER");
    let refused = plain.clone().start().unwrap_err().to_string();
    assert!(refused.contains("sasl.oauthbearer.jwks.endpoint.url"), "{refused}");
    let broker = plain.set("ottla.sasl.oauthbearer.unsecured", "true").start().unwrap();
    let token = [r#"{"alg":"none"}"#, r#"{"sub":"alice","exp":99999999999}"#];
    let token = format!("{}.", token.map(|part| URL_SAFE_NO_PAD.encode(part)).join("."));
    assert_eq!(log_in(broker.address(), &token).1.error_code, 0);
    assert_eq!(log_in(broker.address(), &Issuer::new("1").token("alice", 600)).1.error_code, 58);
}

/// Answers every https request with the keys that stand in `keys` then.
fn publish(identity: &Identity, keys: Arc<Mutex<String>>) -> SocketAddr {
    let chain = CertificateDer::pem_slice_iter(identity.chain.as_bytes()).map(Result::unwrap).collect();
    let key = PrivateKeyDer::from_pem_slice(identity.key.as_bytes()).unwrap();
    let provider = Arc::new(rustls::crypto::aws_lc_rs::default_provider());
    let config = ServerConfig::builder_with_provider(provider).with_safe_default_protocol_versions().unwrap();
    let config = Arc::new(config.with_no_client_auth().with_single_cert(chain, key).unwrap());
    let listener = TcpListener::bind("127.0.0.1:0").unwrap();
    let address = listener.local_addr().unwrap();
    thread::spawn(move || {
        for socket in listener.incoming() {
            let connection = ServerConnection::new(Arc::clone(&config)).unwrap();
            let mut stream = StreamOwned::new(connection, socket.unwrap());
            let mut request = [0; 4096];
            if stream.read(&mut request).is_err() {
                continue;
            }
            let keys = keys.lock().unwrap().clone();
            let _ = write!(
                stream,
                "HTTP/1.1 200 OK\r\nContent-Length: {}\r\nConnection: close\r\n\r\n{keys}",
                keys.len()
            );
            stream.conn.send_close_notify();
            let _ = stream.flush();
        }
    });
    address
}

#[test]
fn s_156_s_159_keys_by_https_are_read_again_when_a_token_names_an_unknown_one() {
    let authority = Authority::new("web");
    let folder = tempfile::tempdir().unwrap();
    let ca = folder.path().join("ca.pem");
    fs::write(&ca, authority.pem()).unwrap();
    let old = Issuer::new("old");
    let new = Issuer::new("new");
    let keys = Arc::new(Mutex::new(old.keys()));
    let address = publish(&authority.identity("issuer"), Arc::clone(&keys));
    let url = format!("https://localhost:{}/keys", address.port());
    // As an editor on Windows saves it.
    let text = std::fs::read_to_string(&ca).unwrap().replace('\n', "\r\n");
    std::fs::write(&ca, format!("\u{feff}{text}")).unwrap();
    let trusting = builder(&url).set("ottla.sasl.oauthbearer.jwks.ca.location", ca.to_str().unwrap());
    let broker = trusting.start().unwrap();
    let (mut open, answer) = log_in(broker.address(), &old.token("alice", 600));
    assert_eq!(answer.error_code, 0);
    // The first token of the new key waits for it. A key that is gone is not accepted, and its logins end.
    *keys.lock().unwrap() = new.keys();
    assert_eq!(log_in(broker.address(), &new.token("alice", 600)).1.error_code, 0);
    assert!(open.try_call(&MetadataRequest::default(), 12).is_err());
    assert_eq!(log_in(broker.address(), &old.token("alice", 600)).1.error_code, 58);
    // An address with a certificate that is not trusted gives no keys.
    let broker = builder(&url).start().unwrap();
    assert_eq!(verdict(broker.address(), &new.token("alice", 600)), None);
}

/// Whether a token is accepted; none if the broker closes the connection instead.
fn verdict(address: SocketAddr, token: &str) -> Option<bool> {
    let mut client = Client::plain(address);
    assert_eq!(client.handshake("OAUTHBEARER"), 0);
    let auth_bytes = oauthbearer::initial_response(token).into();
    let answer = client.try_call(&SaslAuthenticateRequest { auth_bytes, ..Default::default() }, 2).ok()?;
    Some(answer.error_code == 0 && answer.auth_bytes.is_empty())
}

#[test]
fn s_163_a_broker_without_keys_is_not_ready_and_refuses_no_token() {
    let authority = Authority::new("web");
    let folder = tempfile::tempdir().unwrap();
    let ca = folder.path().join("ca.pem");
    fs::write(&ca, authority.pem()).unwrap();
    let issuer = Issuer::new("1");
    let keys = Arc::new(Mutex::new("down for maintenance".to_owned()));
    let address = publish(&authority.identity("issuer"), Arc::clone(&keys));
    let builder = builder(&format!("https://{address}/keys")).http("127.0.0.1:0");
    let broker =
        builder.set("ottla.sasl.oauthbearer.jwks.ca.location", ca.to_str().unwrap()).start().unwrap();
    let ready = http_get(&broker, "/ready");
    assert!(ready.status == 503 && ready.body.contains("signing keys"), "{ready:?}");
    assert_eq!(verdict(broker.address(), &issuer.token("alice", 600)), None);
    *keys.lock().unwrap() = issuer.keys();
    wait_until(|| http_get(&broker, "/ready").status == 200);
    assert_eq!(verdict(broker.address(), &issuer.token("alice", 600)), Some(true));
}

#[test]
fn s_163_a_deposed_leader_keeps_its_keys() {
    let world = World::new();
    let issuer = Issuer::new("1");
    let authority = Authority::new("web");
    fs::write(world.path("ca.pem"), authority.pem()).unwrap();
    let keys = Arc::new(Mutex::new(issuer.keys()));
    let provider = publish(&authority.identity("issuer"), Arc::clone(&keys));
    let start = |address: SocketAddr| {
        let settings = [
            &format!("listeners=SASL_PLAINTEXT://{address}"),
            "sasl.enabled.mechanisms=OAUTHBEARER",
            &format!("sasl.oauthbearer.jwks.endpoint.url=https://{provider}/keys"),
            "ottla.sasl.oauthbearer.jwks.ca.location=ca.pem",
            &format!("sasl.oauthbearer.expected.issuer={ISSUER}"),
            "sasl.oauthbearer.expected.audience=kafka",
            &format!("authorizer.class.name={AUTHORIZER}"),
        ];
        world.serve(&format!("--bucket s3://events/s --set {}", settings.join(" --set ")))
    };
    let free_address = || TcpListener::bind("127.0.0.1:0").unwrap().local_addr().unwrap();
    let address = free_address();
    let leader = start(address);
    leader.signal(Signal::STOP);
    let _successor = start(free_address());
    *keys.lock().unwrap() = "down for maintenance".to_owned();

    leader.signal(Signal::CONT);
    wait_until(|| {
        leader.log().contains("joined the cluster as a replica") && TcpStream::connect(address).is_ok()
    });

    assert_eq!(verdict(address, &issuer.token("alice", 600)), Some(true));
}

#[test]
fn s_162_strangers_with_a_valid_token_get_no_access() {
    let folder = tempfile::tempdir().unwrap();
    let path = folder.path().join("keys.json");
    let issuer = Issuer::new("1");
    fs::write(&path, issuer.keys()).unwrap();
    let broker = builder(&file_url(&path)).start().unwrap();
    let verdicts = ["alice", "stranger"].map(|user| verdict(broker.address(), &issuer.token(user, 600)));
    assert_eq!(verdicts, [Some(true), Some(false)]);

    let without_claim = builder(&file_url(&path)).set(REQUIRED_CLAIM, "");
    let with_acls = without_claim.clone().set("authorizer.class.name", AUTHORIZER);
    for open in [without_claim, with_acls.clone().set("allow.everyone.if.no.acl.found", "true")] {
        let refused = open.start().unwrap_err().to_string();
        assert!(refused.contains("strangers") && refused.contains(REQUIRED_CLAIM), "{refused}");
    }
    let broker = with_acls.start().unwrap();
    assert_eq!(verdict(broker.address(), &issuer.token("stranger", 600)), Some(true));
}

#[test]
fn s_158_ed25519_has_two_names_in_tokens_and_in_keys() {
    let folder = tempfile::tempdir().unwrap();
    let path = folder.path().join("keys.json");
    let issuer = Issuer::new("1");
    for of_key in ["EdDSA", "Ed25519"] {
        fs::write(&path, issuer.keys().replace(r#""kid""#, &format!(r#""alg":"{of_key}","kid""#))).unwrap();
        let broker = builder(&file_url(&path)).start().unwrap();
        for of_token in ["EdDSA", "Ed25519"] {
            let token = issuer.token_with(of_token, "alice", 600);
            assert_eq!(verdict(broker.address(), &token), Some(true), "{of_token} with {of_key}");
        }
    }
}

/// The lines of an HTTP request up to the empty one.
fn read_head(stream: &TcpStream) -> String {
    BufReader::new(stream)
        .lines()
        .map(Result::unwrap)
        .take_while(|line| !line.is_empty())
        .collect::<Vec<_>>()
        .join("\n")
}

/// Answers one request for keys by http, also as a proxy. The thread returns the request.
fn publish_once(keys: String) -> (SocketAddr, thread::JoinHandle<String>) {
    let listener = TcpListener::bind("127.0.0.1:0").unwrap();
    let address = listener.local_addr().unwrap();
    let server = thread::spawn(move || {
        let (mut stream, _) = listener.accept().unwrap();
        let head = read_head(&stream);
        write!(stream, "HTTP/1.1 200 OK\r\nContent-Length: {}\r\n\r\n{keys}", keys.len()).unwrap();
        head
    });
    (address, server)
}

#[test]
fn s_156_keys_come_from_a_file_in_the_form_of_java_and_by_http_on_loopback() {
    let folder = tempfile::tempdir().unwrap();
    let path = folder.path().join("keys.json");
    let issuer = Issuer::new("1");
    fs::write(&path, issuer.keys()).unwrap();
    let (address, _server) = publish_once(issuer.keys());
    for url in [format!("file:{}", path.display()), format!("http://{address}/keys")] {
        let broker = builder(&url).start().unwrap();
        assert_eq!(log_in(broker.address(), &issuer.token("alice", 600)).1.error_code, 0, "{url}");
    }
}

#[test]
fn s_156_keys_of_another_host_come_by_http_with_the_setting_and_through_the_proxy() {
    // Only the proxy sees this name.
    let url = "http://keycloak.invalid:8080/keys";
    let refused = builder(url).start().unwrap_err().to_string();
    assert!(refused.contains("ottla.sasl.oauthbearer.jwks.allow.http=true"), "{refused}");
    let issuer = Issuer::new("1");
    let (proxy, server) = publish_once(issuer.keys());
    let settings = [
        ("sasl.enabled.mechanisms", "OAUTHBEARER"),
        ("sasl.oauthbearer.jwks.endpoint.url", url),
        ("sasl.oauthbearer.expected.issuer", ISSUER),
        ("sasl.oauthbearer.expected.audience", "kafka"),
        ("ottla.sasl.oauthbearer.jwks.allow.http", "true"),
        (REQUIRED_CLAIM, "sub=alice"),
    ];
    let variables = [("HTTP_PROXY", &*format!("http://user:hunter2@{proxy}")), ("NO_PROXY", "other.invalid")];
    let broker = Process::with_variables(&settings, &variables);
    assert_eq!(log_in(broker.address, &issuer.token("alice", 600)).1.error_code, 0);
    let head = server.join().unwrap();
    assert!(head.starts_with(&format!("GET {url} ")) && head.contains("Basic dXNlcjpodW50ZXIy"), "{head}");
    let (_, stderr) = broker.stop();
    assert!(stderr.contains("through the proxy") && !stderr.contains("hunter2"), "{stderr}");
}
