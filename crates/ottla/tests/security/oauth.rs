//! OAUTHBEARER: tokens that are signed by keys of a file or of an https address, and tokens without a signature.

use crate::security::audit::Process;
use crate::security::world::{Authority, Client, Identity};
use aws_lc_rs::signature::{Ed25519KeyPair, KeyPair};
use base64::Engine;
use base64::engine::general_purpose::URL_SAFE_NO_PAD;
use ottla::{Broker, Builder};
use ottla_auth::oauthbearer;
use ottla_wire::Text;
use ottla_wire::messages::{MetadataRequest, SaslAuthenticateResponse};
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
        let now = SystemTime::now().duration_since(UNIX_EPOCH).unwrap().as_secs();
        let header = format!(r#"{{"alg":"EdDSA","kid":"{}"}}"#, self.1);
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
    assert_eq!(log_in(broker.address(), &old.token("alice", 600)).1.error_code, 0);
    // The first token of the new key is refused, and has the keys read again. A key that is gone is not accepted.
    *keys.lock().unwrap() = new.keys();
    let mut attempts = 0;
    while log_in(broker.address(), &new.token("alice", 600)).1.error_code != 0 {
        attempts += 1;
        assert!(attempts < 50, "the new key is not accepted");
    }
    assert!(attempts > 0);
    assert_eq!(log_in(broker.address(), &old.token("alice", 600)).1.error_code, 58);
    // An address with a certificate that is not trusted gives no keys.
    let broker = builder(&url).start().unwrap();
    assert_eq!(log_in(broker.address(), &new.token("alice", 600)).1.error_code, 58);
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

/// Answers one request for keys by http, also as a proxy that is asked for a tunnel first. The thread returns the first
/// request.
fn publish_once(keys: String) -> (SocketAddr, thread::JoinHandle<String>) {
    let listener = TcpListener::bind("127.0.0.1:0").unwrap();
    let address = listener.local_addr().unwrap();
    let server = thread::spawn(move || {
        let (mut stream, _) = listener.accept().unwrap();
        let head = read_head(&stream);
        if head.starts_with("CONNECT") {
            stream.write_all(b"HTTP/1.1 200 OK\r\n\r\n").unwrap();
            read_head(&stream);
        }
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
    ];
    let variables = [("HTTP_PROXY", &*format!("http://user:hunter2@{proxy}")), ("NO_PROXY", "other.invalid")];
    let broker = Process::with_variables(&settings, &variables);
    assert_eq!(log_in(broker.address, &issuer.token("alice", 600)).1.error_code, 0);
    let head = server.join().unwrap();
    assert!(
        head.starts_with("CONNECT keycloak.invalid:8080 ") && head.contains("Basic dXNlcjpodW50ZXIy"),
        "{head}"
    );
    let (_, stderr) = broker.stop();
    assert!(stderr.contains("through the proxy") && !stderr.contains("hunter2"), "{stderr}");
}
