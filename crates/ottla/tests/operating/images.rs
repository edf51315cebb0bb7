//! The environment blocks of apache/kafka, confluentinc/cp-kafka and bitnami/kafka. Ports are 0 and hosts are local.

use super::{Process, ottla};
use ottla_client::{Client, Consumer, Isolation, Node, Options, Producer, Record, Security};
use ottla_wire::messages::MetadataRequest;
use rcgen::{BasicConstraints, CertificateParams, CertifiedIssuer, IsCa, KeyPair};
use std::path::Path;
use std::process::Command;
use std::time::Duration;

const APACHE: &str = "
    KAFKA_NODE_ID=1
    KAFKA_PROCESS_ROLES=broker,controller
    KAFKA_CONTROLLER_QUORUM_VOTERS=1@localhost:29093
    KAFKA_CONTROLLER_LISTENER_NAMES=CONTROLLER
    KAFKA_OFFSETS_TOPIC_REPLICATION_FACTOR=1
    KAFKA_TRANSACTION_STATE_LOG_MIN_ISR=1
    KAFKA_SHARE_COORDINATOR_STATE_TOPIC_MIN_ISR=1
    KAFKA_LOG_DIRS=logs
    CLUSTER_ID=4L6g3nShT-eMCtK--X86sw";
const CONFLUENT: &str = "
    KAFKA_BROKER_ID=1
    KAFKA_ZOOKEEPER_CONNECT=zookeeper:2181
    KAFKA_OFFSETS_TOPIC_REPLICATION_FACTOR=1
    KAFKA_CONFLUENT_SUPPORT_METRICS_ENABLE=false
    KAFKA_METRIC_REPORTERS=io.confluent.metrics.reporter.ConfluentMetricsReporter
    KAFKA_LOG_CLEANER_ENABLE=true
    KAFKA_JMX_PORT=9101";
const BITNAMI: &str = "
    KAFKA_CFG_NODE_ID=0
    KAFKA_CFG_PROCESS_ROLES=controller,broker
    KAFKA_CFG_CONTROLLER_QUORUM_VOTERS=0@kafka:9093
    KAFKA_CFG_CONTROLLER_LISTENER_NAMES=CONTROLLER
    KAFKA_KRAFT_CLUSTER_ID=abcdefghijklmnopqrstuv
    HOSTNAME=localhost";
const JAAS_FILE: &str = r#"
// The users of the brokers
KafkaServer {
    org.apache.kafka.common.security.plain.PlainLoginModule required
    username="admin" password="admin-secret"
    user_admin="admin-secret"
    user_ann="ann's \"secret\"";
};
outside.KafkaServer {
    org.apache.kafka.common.security.plain.PlainLoginModule required user_bob="${bob.password}";
};
Client {
    org.apache.zookeeper.server.auth.DigestLoginModule required username="kafka" password="kafka-secret";
};
"#;

type Properties = Vec<(&'static str, String)>;

/// `blocks` have a variable in each line. `FOLDER` stands for the folder.
fn command(folder: &Path, blocks: &[&str], line: &str) -> Command {
    let text = blocks.join("\n").replace("FOLDER", folder.to_str().unwrap());
    let mut command = ottla(folder, line);
    command.envs(text.lines().filter_map(|line| line.trim().split_once('=')));
    command
}

fn start(folder: &Path, blocks: &[&str]) -> Process {
    Process::start(command(folder, blocks, "serve --http off --log-format json"))
}

/// Stops the broker, which must have known every variable.
fn stop(mut broker: Process) {
    broker.terminate();
    let log: Vec<String> = broker.log.by_ref().map(Result::unwrap).collect();
    assert!(!log.join("\n").contains("unknown environment"), "{log:#?}");
}

/// `listener` is empty for the first one.
async fn connect(broker: &Process, listener: &str, properties: Properties) -> Result<Client, String> {
    let address = broker
        .process
        .address_after(&format!("{} on ", if listener.is_empty() { "serves" } else { listener }));
    let properties = properties.into_iter().map(|(name, value)| (name.to_owned(), value)).collect();
    let security = Security::from_properties(&properties).unwrap();
    let options = Options { security, patience: Duration::from_secs(1), ..Options::default() };
    let client = Client::connect_with(&address.replace("0.0.0.0", "127.0.0.1"), options).await;
    let client = client.map_err(|error| error.to_string())?;
    client.topics().await.map_err(|error| error.to_string())?;
    Ok(client)
}

/// Produces and consumes. Returns the advertised host and the cluster id.
async fn works(broker: &Process, listener: &str, properties: Properties) -> (String, String) {
    let client = connect(broker, listener, properties).await.unwrap();
    client.ready_topic("t", true).await.unwrap();
    let record = Record { value: Some(listener.to_owned().into()), ..Record::default() };
    let mut producer = Producer::start(client.clone(), Default::default()).await.unwrap();
    let sent = producer.send("t", Some(0), vec![record.clone()]).await.unwrap();
    let mut consumer = Consumer::new(&client, Isolation::ReadCommitted);
    consumer.assign("t", 0, sent[0].offset);
    assert_eq!(consumer.poll(Duration::from_secs(20)).await.unwrap()[0].value, record.value);
    let metadata = client.call(Node::Any, MetadataRequest::default()).await.unwrap();
    (metadata.brokers[0].host.to_string(), metadata.cluster_id.unwrap().to_string())
}

fn login(protocol: &str, mechanism: &str, user: &str, password: &str) -> Properties {
    let module = if mechanism == "PLAIN" { "plain.PlainLoginModule" } else { "scram.ScramLoginModule" };
    let line = format!(
        "org.apache.kafka.common.security.{module} required username={user:?} password={password:?};"
    );
    vec![
        ("security.protocol", protocol.into()),
        ("sasl.mechanism", mechanism.into()),
        ("sasl.jaas.config", line),
    ]
}

/// Writes the stores under the names of bitnami/kafka. Returns the properties of a client with a certificate; the
/// first one is enough for a client without.
fn write_stores(folder: &Path) -> Properties {
    let mut params = CertificateParams::default();
    params.is_ca = IsCa::Ca(BasicConstraints::Unconstrained);
    params.distinguished_name.push(rcgen::DnType::CommonName, "authority");
    let authority = CertifiedIssuer::self_signed(params, KeyPair::generate().unwrap()).unwrap();
    let key = KeyPair::generate().unwrap();
    let params = CertificateParams::new(vec!["localhost".to_owned(), "127.0.0.1".to_owned()]).unwrap();
    let certificate = params.signed_by(&key, &authority).unwrap();
    let parse =
        |certificate: &rcgen::Certificate| p12_keystore::Certificate::from_der(certificate.der()).unwrap();
    let store = |entry| {
        let mut store = p12_keystore::KeyStore::new();
        store.add_entry("entry", entry);
        store.writer("changeit").write().unwrap()
    };
    let private = p12_keystore::PrivateKey::from_der(&key.serialize_der()).unwrap();
    let chain = p12_keystore::PrivateKeyChain::new("id", private, [parse(&certificate)]);
    std::fs::create_dir(folder.join("certs")).unwrap();
    for (name, bytes) in [
        ("kafka.keystore.jks", store(p12_keystore::KeyStoreEntry::PrivateKeyChain(chain))),
        ("kafka.truststore.jks", store(p12_keystore::KeyStoreEntry::Certificate(parse(authority.as_ref())))),
        ("kafka.keystore.pem", certificate.pem().into()),
        ("kafka.keystore.key", key.serialize_pem().into()),
        ("kafka.truststore.pem", authority.pem().into()),
        ("creds", b"changeit\n".to_vec()),
    ] {
        std::fs::write(folder.join("certs").join(name), bytes).unwrap();
    }
    vec![
        ("ssl.truststore.certificates", authority.pem()),
        ("ssl.keystore.key", key.serialize_pem()),
        ("ssl.keystore.certificate.chain", certificate.pem()),
    ]
}

fn encrypted(stores: &[(&'static str, String)]) -> Properties {
    [stores, &[("security.protocol", "SSL".to_owned())]].concat()
}

#[tokio::test]
async fn two_advertised_listeners_are_enough_and_the_log_keeps_its_cluster_id() {
    let listeners = "
        KAFKA_ADVERTISED_LISTENERS=PLAINTEXT://127.0.0.1:0,PLAINTEXT_HOST://localhost:0
        KAFKA_LISTENER_SECURITY_PROTOCOL_MAP=PLAINTEXT:PLAINTEXT,PLAINTEXT_HOST:PLAINTEXT";
    let folder = tempfile::tempdir().unwrap();
    for blocks in [
        [APACHE, listeners, ""],
        [APACHE, listeners, "CLUSTER_ID=other"],
        [CONFLUENT, listeners, "KAFKA_LOG_DIRS=logs"],
    ] {
        let broker = start(folder.path(), &blocks);
        assert_eq!(works(&broker, "", vec![]).await, ("127.0.0.1".into(), "4L6g3nShT-eMCtK--X86sw".into()));
        assert_eq!(works(&broker, "PLAINTEXT_HOST", vec![]).await.0, "localhost");
        stop(broker);
    }
}

#[test]
fn one_advertised_listener_gives_the_port_only_in_the_block_of_an_image_that_does_so() {
    let advertised = "KAFKA_ADVERTISED_LISTENERS=PLAINTEXT://kafka:29092";
    for (block, expected) in [(CONFLUENT, "PLAINTEXT://0.0.0.0:29092"), (BITNAMI, ""), ("", "")] {
        let output = command(Path::new("."), &[block, advertised], "config listeners").output().unwrap();
        let text = String::from_utf8(output.stdout).unwrap();
        assert!(text.contains(&format!("\nlisteners = {expected}  (")), "{text}");
    }
}

#[tokio::test]
async fn an_empty_advertised_host_is_the_name_of_the_machine() {
    let listeners = "
        KAFKA_CFG_LISTENERS=PLAINTEXT://:0,CONTROLLER://:0
        KAFKA_CFG_ADVERTISED_LISTENERS=PLAINTEXT://:0
        KAFKA_CFG_LISTENER_SECURITY_PROTOCOL_MAP=CONTROLLER:PLAINTEXT,PLAINTEXT:PLAINTEXT";
    let older = "
        HOSTNAME=localhost
        ALLOW_PLAINTEXT_LISTENER=yes
        KAFKA_ENABLE_KRAFT=yes
        KAFKA_KRAFT_CLUSTER_ID=abcdefghijklmnopqrstuv";
    for block in [BITNAMI, older] {
        let folder = tempfile::tempdir().unwrap();
        let broker = start(folder.path(), &[block, listeners]);
        assert!(!broker.process.banner.contains("CONTROLLER"), "{}", broker.process.banner);
        assert_eq!(works(&broker, "", vec![]).await, ("localhost".into(), "abcdefghijklmnopqrstuv".into()));
        stop(broker);
    }
}

#[tokio::test]
async fn the_jaas_file_of_the_jvm_gives_each_listener_its_users() {
    let sasl = "
        KAFKA_ADVERTISED_LISTENERS=SASL_PLAINTEXT://localhost:0,OUTSIDE://localhost:0,BY_KEY://localhost:0
        KAFKA_LISTENER_SECURITY_PROTOCOL_MAP=SASL_PLAINTEXT:SASL_PLAINTEXT,OUTSIDE:SASL_PLAINTEXT,BY_KEY:SASL_PLAINTEXT
        KAFKA_LISTENER_NAME_BY__KEY_PLAIN_SASL_JAAS_CONFIG=org.apache.kafka.common.security.plain.PlainLoginModule required user_eve=\"e\";
        KAFKA_SASL_ENABLED_MECHANISMS=PLAIN
        KAFKA_SASL_MECHANISM_INTER_BROKER_PROTOCOL=PLAIN
        KAFKA_AUTHORIZER_CLASS_NAME=kafka.security.authorizer.AclAuthorizer
        KAFKA_SUPER_USERS=User:ann;User:bob;User:eve
        KAFKA_OPTS=-Xss1m -Djava.security.auth.login.config=FOLDER/jaas.conf -Dbob.password=b";
    let folder = tempfile::tempdir().unwrap();
    let refusal = command(folder.path(), &[CONFLUENT, sasl], "config").output().unwrap().stderr;
    assert!(String::from_utf8(refusal).unwrap().contains("KAFKA_OPTS: /"));
    std::fs::write(folder.path().join("jaas.conf"), JAAS_FILE).unwrap();
    let broker = start(folder.path(), &[CONFLUENT, sasl]);
    let users = [("", "ann", "ann's \"secret\""), ("OUTSIDE", "bob", "b"), ("BY_KEY", "eve", "e")];
    for (listener, ..) in users {
        for (own, user, password) in users {
            let login = login("SASL_PLAINTEXT", "PLAIN", user, password);
            if own == listener {
                works(&broker, listener, login).await;
            } else {
                assert!(connect(&broker, listener, login).await.is_err(), "{user} at {listener}");
            }
        }
    }
    stop(broker);
}

#[tokio::test]
async fn the_variables_of_secrets_name_the_stores_and_their_passwords() {
    let ssl = "
        KAFKA_LISTENERS=SSL://:0,CONTROLLER://:0,SSL-INTERNAL://:0
        KAFKA_ADVERTISED_LISTENERS=SSL://localhost:0,SSL-INTERNAL://127.0.0.1:0
        KAFKA_LISTENER_SECURITY_PROTOCOL_MAP=SSL:SSL,CONTROLLER:PLAINTEXT,SSL-INTERNAL:SSL
        KAFKA_INTER_BROKER_LISTENER_NAME=SSL-INTERNAL
        KAFKA_SSL_KEYSTORE_FILENAME=FOLDER/certs/kafka.keystore.jks
        KAFKA_SSL_KEYSTORE_CREDENTIALS=FOLDER/certs/creds
        KAFKA_SSL_KEY_CREDENTIALS=FOLDER/certs/creds
        KAFKA_SSL_TRUSTSTORE_FILENAME=FOLDER/certs/kafka.truststore.jks
        KAFKA_SSL_TRUSTSTORE_CREDENTIALS=FOLDER/certs/creds
        KAFKA_SSL_CLIENT_AUTH=required
        KAFKA_SSL_ENDPOINT_IDENTIFICATION_ALGORITHM=";
    let folder = tempfile::tempdir().unwrap();
    let stores = write_stores(folder.path());
    let broker = start(folder.path(), &[APACHE, ssl]);
    works(&broker, "", encrypted(&stores)).await;
    assert!(connect(&broker, "SSL-INTERNAL", encrypted(&stores[..1])).await.is_err());
    stop(broker);
    let blocks = [APACHE, ssl, "KAFKA_SSL_KEY_CREDENTIALS=missing"];
    let refusal =
        String::from_utf8(command(folder.path(), &blocks, "config").output().unwrap().stderr).unwrap();
    assert!(refusal.contains("KAFKA_SSL_KEY_CREDENTIALS: /etc/kafka/secrets/missing: "), "{refusal}");
}

#[tokio::test]
async fn the_users_and_mounted_certificates_of_bitnami_work_and_its_default_password_does_not() {
    let secured = "
        KAFKA_CFG_LISTENERS=SASL_SSL://:0,CONTROLLER://:0,SSL://:0
        KAFKA_CFG_ADVERTISED_LISTENERS=SASL_SSL://:0,SSL://:0
        KAFKA_CFG_LISTENER_SECURITY_PROTOCOL_MAP=CONTROLLER:SASL_PLAINTEXT,SASL_SSL:SASL_SSL,SSL:SSL
        KAFKA_CFG_INTER_BROKER_LISTENER_NAME=SASL_SSL
        KAFKA_CFG_SASL_MECHANISM_CONTROLLER_PROTOCOL=PLAIN
        KAFKA_CLIENT_LISTENER_NAME=SASL_SSL
        KAFKA_CONTROLLER_USER=controller_user
        KAFKA_CONTROLLER_PASSWORD=controller_password
        KAFKA_INTER_BROKER_USER=broker
        KAFKA_INTER_BROKER_PASSWORD=of-brokers
        KAFKA_CLIENT_USERS=ann,bob@shop
        KAFKA_CLIENT_PASSWORDS=a\"\\ b
        KAFKA_MOUNTED_CONF_DIR=FOLDER";
    let folder = tempfile::tempdir().unwrap();
    let stores = write_stores(folder.path());
    for format in ["KAFKA_CERTIFICATE_PASSWORD=changeit", "KAFKA_TLS_TYPE=PEM"] {
        let broker = start(folder.path(), &[BITNAMI, secured, format]);
        let login = |mechanism, user, password| {
            [&login("SASL_SSL", mechanism, user, password), &stores[..1]].concat()
        };
        for (mechanism, user, password) in [
            ("PLAIN", "ann", "a\"\\"),
            ("PLAIN", "broker", "of-brokers"),
            ("SCRAM-SHA-256", "bob@shop", "b"),
            ("SCRAM-SHA-512", "bob@shop", "b"),
        ] {
            works(&broker, "", login(mechanism, user, password)).await;
        }
        assert!(connect(&broker, "", login("PLAIN", "user", "bitnami")).await.is_err());
        works(&broker, " SSL", encrypted(&stores)).await;
        assert!(connect(&broker, " SSL", encrypted(&stores[..1])).await.is_err());
        stop(broker);
    }
    let blocks = [BITNAMI, secured, "KAFKA_CLIENT_PASSWORDS="];
    let refusal =
        String::from_utf8(command(folder.path(), &blocks, "config").output().unwrap().stderr).unwrap();
    assert!(refusal.contains("one password for each of the 2 users"), "{refusal}");
}

#[tokio::test]
async fn a_listener_of_a_flag_has_its_own_section_of_the_jaas_file() {
    let folder = tempfile::tempdir().unwrap();
    std::fs::write(folder.path().join("jaas.conf"), JAAS_FILE).unwrap();
    let options = "KAFKA_OPTS=-Djava.security.auth.login.config=FOLDER/jaas.conf -Dbob.password=b";
    let line = "serve --http off --set listeners=OUTSIDE://localhost:0 --set sasl.enabled.mechanisms=PLAIN \
                --set listener.security.protocol.map=OUTSIDE:SASL_PLAINTEXT";
    let broker = Process::start(command(folder.path(), &[options], line));
    works(&broker, "", login("SASL_PLAINTEXT", "PLAIN", "bob", "b")).await;
    assert!(connect(&broker, "", login("SASL_PLAINTEXT", "PLAIN", "admin", "admin-secret")).await.is_err());
    stop(broker);
}

#[test]
fn kafkas_list_of_allowed_urls_allows_http_for_the_keys_that_it_names() {
    let folder = tempfile::tempdir().unwrap();
    for (allowed, is_set) in
        [("http://localhost/token,http://localhost/keys", true), ("http://localhost/token", false)]
    {
        let keys = "KAFKA_SASL_OAUTHBEARER_JWKS_ENDPOINT_URL=http://localhost/keys";
        let options = format!("KAFKA_OPTS=-Dorg.apache.kafka.sasl.oauthbearer.allowed.urls={allowed}");
        let output = command(folder.path(), &[keys, &options], "config --changed").output().unwrap();
        let changed = String::from_utf8(output.stdout).unwrap();
        assert!(changed.contains("jwks.endpoint.url"), "{changed}");
        assert_eq!(changed.contains("ottla.sasl.oauthbearer.jwks.allow.http"), is_set, "{changed}");
    }
}

#[test]
fn a_missing_jaas_file_is_ignored_if_the_variables_of_bitnami_name_the_users() {
    let listener = "
        KAFKA_CFG_LISTENERS=SASL://:0
        KAFKA_CFG_LISTENER_SECURITY_PROTOCOL_MAP=SASL:SASL_PLAINTEXT
        KAFKA_CFG_SASL_ENABLED_MECHANISMS=PLAIN
        KAFKA_OPTS=-Djava.security.auth.login.config=FOLDER/missing.conf";
    let folder = tempfile::tempdir().unwrap();
    let with_users = [listener, "KAFKA_CLIENT_USERS=ann", "KAFKA_CLIENT_PASSWORDS=secret"];
    for (blocks, is_accepted) in [(&with_users[..], true), (&[listener], false)] {
        let output = command(folder.path(), blocks, "config").output().unwrap();
        let message = String::from_utf8(output.stderr).unwrap();
        assert!(output.status.success() == is_accepted && message.contains("KAFKA_OPTS"), "{message}");
    }
}

#[test]
fn the_settings_of_another_machine_are_printed_although_its_name_does_not_resolve() {
    // A label of this length is invalid, so no name server is asked.
    let listeners = format!("KAFKA_LISTENERS=PLAINTEXT://{}:9092", "k".repeat(70));
    let folder = tempfile::tempdir().unwrap();
    let output = command(folder.path(), &[&listeners], "config").output().unwrap();
    let [settings, warning] = [output.stdout, output.stderr].map(|bytes| String::from_utf8(bytes).unwrap());
    assert!(output.status.success() && warning.contains("cannot listen on kkk"), "{warning}");
    assert!(settings.contains("listeners = PLAINTEXT://kkk"), "{settings}");
}

/// `/dev/shm` stands for the volume, because it is a mount of its own that needs no privileges.
#[cfg(target_os = "linux")]
#[tokio::test]
async fn the_volume_of_a_kafka_image_gets_the_log_unless_the_data_is_elsewhere() {
    let dockerfile = include_str!("../../../../Dockerfile");
    let (variable, _) =
        dockerfile.split_whitespace().find_map(|word| word.split_once("=/var/lib/kafka/data:")).unwrap();
    let folder = tempfile::tempdir().unwrap();
    let volume = tempfile::tempdir_in("/dev/shm").unwrap();
    let data = volume.path().join("data");
    let image = format!("OTTLA_LISTEN=127.0.0.1:0\n{variable}=/no-volume:{}", data.display());
    let broker = start(folder.path(), &[&image]);
    works(&broker, "", vec![]).await;
    stop(broker);
    assert!(data.exists() && !folder.path().join("ottla-data").exists());

    let explicit = [&image, "KAFKA_LOG_DIRS=ottla-data"];
    stop(start(folder.path(), &explicit));
    let refusal = command(folder.path(), &[&image], "config").output().unwrap();
    assert_eq!(refusal.status.code(), Some(1));
    assert!(String::from_utf8(refusal.stderr).unwrap().contains("set KAFKA_LOG_DIRS"));
}

#[tokio::test]
async fn backslashes_in_variables_are_escapes_as_in_a_properties_file() {
    let sasl = "
        KAFKA_LISTENERS=X://localhost:0
        KAFKA_LISTENER_SECURITY_PROTOCOL_MAP=X:SASL_PLAINTEXT
        KAFKA_SASL_ENABLED_MECHANISMS=PLAIN";
    // A continuation line, one that YAML has folded, escaped quotes, and a backslash in a password.
    let jaas = r#"org.apache.kafka.common.security.plain.PlainLoginModule required \
        user_ann="secret" \ user_bob=\"quoted\" user_eve="se\\\\cret";
"#;
    let folder = tempfile::tempdir().unwrap();
    let mut serve = command(folder.path(), &[sasl], "serve --memory --http off --log-format json");
    serve.env("KAFKA_LISTENER_NAME_X_PLAIN_SASL_JAAS_CONFIG", jaas);
    let broker = Process::start(serve);
    for (user, password) in [("ann", "secret"), ("bob", "quoted"), ("eve", r"se\cret")] {
        works(&broker, "", login("SASL_PLAINTEXT", "PLAIN", user, password)).await;
    }
    stop(broker);
}

#[cfg(target_os = "linux")]
#[tokio::test]
async fn secrets_in_arguments_take_effect_and_leave_the_process_list() {
    let sasl = "
        KAFKA_LISTENERS=SASL_PLAINTEXT://localhost:0
        KAFKA_SASL_ENABLED_MECHANISMS=PLAIN";
    let jaas = r#"org.apache.kafka.common.security.plain.PlainLoginModule required user_ann="sesame";"#;
    let folder = tempfile::tempdir().unwrap();
    let mut serve = command(folder.path(), &[sasl], "serve --memory --http off --log-format json");
    serve.args(["--set", &format!("sasl.jaas.config={jaas}"), "--set=ssl.key.password=sesame"]);
    let broker = Process::start(serve);
    works(&broker, "", login("SASL_PLAINTEXT", "PLAIN", "ann", "sesame")).await;
    let shown = std::fs::read_to_string(format!("/proc/{}/cmdline", broker.process.child.id())).unwrap();
    assert!(shown.contains("--set\0sasl.jaas.config=") && !shown.contains("sesame"), "{shown}");
    stop(broker);
}
