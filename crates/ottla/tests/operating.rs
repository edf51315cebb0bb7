//! The binary as an operator meets it: configuration, the log, health checks, backups.
#![expect(
    clippy::unwrap_used,
    reason = "helpers of tests; clippy.toml lets tests unwrap, but not their helpers"
)]

mod images;

use crate::broker_process::BrokerProcess;
use ottla::Broker;
use ottla_client::{Client, Producer, ProducerOptions, Record};
use serde_json::Value;
use std::io::{BufRead, BufReader, Lines};
use std::os::unix::net::UnixDatagram;
use std::path::Path;
use std::process::{ChildStderr, Command, Stdio};
use std::time::Duration;

/// A command line without quotes, which may begin with variables.
fn ottla(folder: &Path, line: &str) -> Command {
    let mut command = Command::new(env!("CARGO_BIN_EXE_ottla"));
    let words = line.split_whitespace();
    command.env_clear().envs(words.clone().map_while(|word| word.split_once('=')));
    command.args(words.skip_while(|word| word.contains('='))).current_dir(folder);
    command
}

/// Standard output, or standard error if the command fails.
fn run(folder: &Path, line: &str) -> Result<String, String> {
    let output = ottla(folder, line).output().unwrap();
    let text = |bytes| String::from_utf8(bytes).unwrap();
    if output.status.success() { Ok(text(output.stdout)) } else { Err(text(output.stderr)) }
}

/// A broker that logs JSON.
struct Process {
    process: BrokerProcess,
    log: Lines<BufReader<ChildStderr>>,
}

impl Process {
    fn serve(folder: &Path, variables: &str) -> Process {
        Process::start(ottla(folder, &format!("{variables} serve --http 127.0.0.1:0 --log-format json")))
    }

    fn start(mut command: Command) -> Process {
        let mut process = BrokerProcess::start(command.stderr(Stdio::piped()));
        let log = BufReader::new(process.child.stderr.take().unwrap()).lines();
        Process { process, log }
    }

    /// Reads the log up to the next line with this text in its message.
    fn event(&mut self, message: &str) -> Value {
        let mut events = self.log.by_ref().map(|line| serde_json::from_str::<Value>(&line.unwrap()).unwrap());
        events.find(|event| event["message"].as_str().unwrap().contains(message)).unwrap()
    }

    fn terminate(&mut self) {
        assert!(self.process.terminate().success());
    }
}

async fn producer(address: &str, transaction_timeout: Duration) -> Producer {
    let options = ProducerOptions {
        transactional_id: Some("tx".to_owned()),
        transaction_timeout,
        ..Default::default()
    };
    Producer::start(Client::connect(address).await.unwrap(), options).await.unwrap()
}

#[test]
fn the_variables_of_kafkas_image_start_a_broker() {
    let folder = tempfile::tempdir().unwrap();
    let mut broker = Process::serve(
        folder.path(),
        "KAFKA_BROKER_ID=7 KAFKA_PROCESS_ROLES=broker,controller KAFKA_CONTROLLER_LISTENER_NAMES=CONTROLLER
         KAFKA_LISTENERS=PLAINTEXT://:0,CONTROLLER://:0,HOST://:0 KAFKA_ADVERTISED_LISTENERS=PLAINTEXT://127.0.0.1:0
         KAFKA_LISTENER_SECURITY_PROTOCOL_MAP=CONTROLLER:PLAINTEXT,PLAINTEXT:PLAINTEXT,HOST:PLAINTEXT
         KAFKA_OFFSETS_TOPIC_REPLICATION_FACTOR=1 KAFKA_CFG_DEFAULT_REPLICATION_FACTOR=3 KAFKA_LOG_DIRS=logs
         KAFKA_HEAP_OPTS=-Xmx1g KAFKA_NUM_PARTITION=2 OTTLA_LISTEM=x OTTLA_MEMORY=0",
    );
    assert!(
        broker.process.banner.contains("HOST on") && !broker.process.banner.contains("CONTROLLER"),
        "{}",
        broker.process.banner
    );
    assert!(folder.path().join("logs/identity").exists());
    run(folder.path(), &format!("topic create t -b {}", broker.process.address_after("serves on "))).unwrap();
    broker.terminate();
    assert_eq!(broker.event("unknown environment")["variables"], "KAFKA_NUM_PARTITION, OTTLA_LISTEM");
    assert_eq!(
        broker.event("do not apply to Ottla")["keys"],
        "controller.listener.names, offsets.topic.replication.factor, process.roles"
    );
    assert_eq!(broker.event("the only copy")["requested"], "3");
    assert_eq!(broker.event("--advertise")["listener"], "HOST");
}

#[tokio::test]
async fn the_log_systemd_and_the_health_check_follow_the_life_of_a_broker() {
    let folder = tempfile::tempdir().unwrap();
    let folder = folder.path();
    let socket = folder.join("notify");
    let systemd = UnixDatagram::bind(&socket).unwrap();
    let mut broker = Process::serve(
        folder,
        &format!("OTTLA_MEMORY=yes OTTLA_LISTEN=0 NOTIFY_SOCKET={}", socket.display()),
    );
    let address = broker.process.address_after("serves on ");
    let health = format!("health --http {}", broker.process.address_after("http://"));
    assert_eq!(run(folder, &health).unwrap(), "ready\n");
    assert_eq!(broker.event("log recovered")["replayed_records"], 0);
    assert_eq!(broker.event("started")["address"], *address);
    run(folder, &format!("topic create t -b {address}")).unwrap();
    assert_eq!(broker.event("topic created")["topic"], "t");
    let mut producer = producer(&address, Duration::from_millis(1)).await;
    producer.begin().await.unwrap();
    producer.send("t", Some(0), vec![Record::default()]).await.unwrap();
    assert_eq!(broker.event("timed out")["transactional_id"], "tx");
    run(folder, &format!("topic delete t -b {address}")).unwrap();
    broker.terminate();
    assert_eq!(broker.event("topic deleted")["topic"], "t");
    assert!(broker.event("stopped")["millis"].is_u64());
    assert!(run(folder, "health --http 127.0.0.1:1").unwrap_err().contains("is not ready"));
    systemd.set_nonblocking(true).unwrap();
    for expected in ["READY=1", "STOPPING=1"] {
        let mut message = [0; 64];
        while systemd.recv(&mut message).map(|_| message.starts_with(b"EXTEND_TIMEOUT_USEC=")).unwrap() {}
        assert!(message.starts_with(expected.as_bytes()));
    }
}

#[test]
fn json_logs_have_no_character_that_a_terminal_acts_on() {
    let folder = tempfile::tempdir().unwrap();
    let folder = folder.path();
    let name = "a\u{202e}\u{9b}\u{7f}b";
    let mut broker = Process::serve(
        folder,
        "OTTLA_MEMORY=yes OTTLA_LISTEN=0 OTTLA_AUDIT_LOG=audit
         KAFKA_AUTHORIZER_CLASS_NAME=org.apache.kafka.metadata.authorizer.StandardAuthorizer",
    );
    let address = broker.process.address_after("serves on ");
    run(folder, &format!("group delete {name} -b {address}")).unwrap_err();
    broker.terminate();
    let log: Vec<String> = broker.log.by_ref().map(Result::unwrap).collect();
    for text in [log.join("\n"), std::fs::read_to_string(folder.join("audit")).unwrap()] {
        assert!(!text.contains(['\u{202e}', '\u{9b}', '\u{7f}']), "{text:?}");
        let mut events = text.lines().map(|line| serde_json::from_str::<Value>(line).unwrap());
        assert!(events.any(|event| event.to_string().contains(name)), "{text}");
    }
}

#[test]
fn a_listen_address_that_listeners_replaces_gets_a_warning() {
    let folder = tempfile::tempdir().unwrap();
    let variables = "OTTLA_MEMORY=yes OTTLA_LISTEN=1 KAFKA_LISTENERS=PLAINTEXT://127.0.0.1:0";
    let mut broker = Process::serve(folder.path(), variables);
    broker.terminate();
    assert_eq!(broker.event("ignored, because environment variable KAFKA_LISTENERS sets")["level"], "WARN");
    let as_in_the_image = "--listen 0.0.0.0:9092 --set listeners=PLAINTEXT://:9092";
    let cases =
        [("", true), ("--set listeners=", false), ("--listen 127.0.0.1:0", false), (as_in_the_image, false)];
    for (flags, warns) in cases {
        let output = ottla(folder.path(), &format!("{variables} config {flags}")).output().unwrap();
        assert_eq!(String::from_utf8(output.stderr).unwrap().contains("OTTLA_LISTEN is ignored"), warns);
    }
}

#[test]
fn refusals_say_what_to_do() {
    let folder = tempfile::tempdir().unwrap();
    std::fs::write(folder.path().join("meta.properties"), "num.partition=1\nlog.dirs=a,b\n").unwrap();
    Broker::on_folder(folder.path().join("damaged")).start().unwrap().stop().unwrap();
    std::fs::remove_file(folder.path().join("damaged/identity")).unwrap();
    std::fs::remove_file(folder.path().join("damaged/lock")).unwrap();
    let other = Broker::in_memory().start().unwrap();
    for (flags, advice) in [
        ("--log verbose", "use error, warn, info"),
        ("--log WARNING --data .", "ottla import kafka"),
        ("--data damaged", "ottla log salvage"),
        ("--config meta.properties", "did you mean 'num.partitions'"),
        ("--config meta.properties", "a single directory"),
        (&format!("--listen {}", other.address()), "--listen"),
    ] {
        let error = run(folder.path(), &format!("OTTLA_LISTEN=0 serve --http off {flags}")).unwrap_err();
        assert!(error.contains(advice), "{error}");
    }
}

#[test]
fn config_shows_effective_values_with_their_sources_and_no_secret() {
    let folder = tempfile::tempdir().unwrap();
    let file = "log.retention.hours=2d\nnum.partitions=2\nlistener.name.a.ssl.key.password=hunter2\n";
    std::fs::write(folder.path().join("a.properties"), file).unwrap();
    let line = "KAFKA_NUM_PARTITIONS=4 config --changed --config a.properties --set message.max.bytes=2MiB";
    let text = run(folder.path(), line).unwrap();
    let expected = [
        "listener.name.a.ssl.key.password = [hidden]  (config file a.properties)",
        "log.retention.hours = 48  (config file a.properties)",
        "log.retention.ms = 172800000  (log.retention.hours of config file a.properties)",
        "message.max.bytes = 2097152  (--set)",
        "num.partitions = 4  (environment variable KAFKA_NUM_PARTITIONS)",
    ];
    assert_eq!(text.lines().step_by(3).collect::<Vec<_>>(), expected);
    assert!(
        run(folder.path(), &format!("{line} --topic")).unwrap().starts_with("max.message.bytes = 2097152")
    );
    assert!(run(folder.path(), "config --topic retntion.ms").unwrap_err().contains("'retention.ms'?"));
}

#[test]
fn a_properties_file_of_any_name_sets_what_the_flags_set() {
    let folder = tempfile::tempdir().unwrap();
    let file = "listeners=PLAINTEXT://127.0.0.1:0\nottla.memory=true\nottla.http=off\nottla.log=warn\n\
                ottla.audit.log=audit\nconfluent.license=hunter2\n";
    std::fs::write(folder.path().join("server.conf"), file).unwrap();
    let text = run(folder.path(), "config --changed --config server.conf --log debug").unwrap();
    let expected = [
        "listeners = PLAINTEXT://127.0.0.1:0  (config file server.conf)",
        "ottla.audit.log = audit  (config file server.conf)",
        "ottla.http = off  (config file server.conf)",
        "ottla.log = debug  (--log)",
        "ottla.memory = true  (config file server.conf)",
        "confluent.license = [hidden]  (config file server.conf)",
    ];
    assert_eq!(text.lines().step_by(3).collect::<Vec<_>>(), expected);
    let mut broker = Process::serve(folder.path(), "OTTLA_CONFIG=server.conf");
    broker.terminate();
    assert!(
        broker.process.banner.contains("pages at") && broker.process.banner.contains("memory"),
        "{}",
        broker.process.banner
    );
    assert!(folder.path().join("audit").exists());
    assert!(!broker.log.by_ref().any(|line| line.unwrap().contains("INFO")));
    let error = run(folder.path(), "config --set ottla.zone=a").unwrap_err();
    assert!(error.contains("the key for --zone is 'broker.rack'"), "{error}");
}

#[test]
fn config_shows_the_data_folder_with_its_source() {
    for (line, expected) in [
        ("config log.dirs", "log.dirs = ./ottla-data  (default)"),
        ("config --changed --set log.dir=a", "log.dirs = a  (--set)"),
        ("KAFKA_LOG_DIRS=a config --changed", "log.dirs = a  (environment variable KAFKA_LOG_DIRS)"),
        ("KAFKA_LOG_DIRS=a config --changed --data b", "log.dirs = b  (--data)"),
    ] {
        assert_eq!(run(Path::new("."), line).unwrap().lines().next(), Some(expected));
    }
}

#[test]
fn config_refuses_the_listeners_that_a_start_refuses_and_binds_none() {
    let folder = Path::new(".");
    for flags in [
        "--set listeners=garbage",
        "--advertise 0.0.0.0:1",
        "--listen PLAINTEXT://h:1",
        "--set listeners=SASL_PLAINTEXT://127.0.0.1:0",
        "--set listeners=SSL://127.0.0.1:0 --set ssl.keystore.location=missing.pem",
        "--listen 0 --set ottla.http.login.listeners=OTHER",
    ] {
        let error = run(folder, &format!("config {flags}")).unwrap_err();
        let at_start =
            run(folder, &format!("OTTLA_LISTEN=0 OTTLA_HTTP=off serve --memory --log off {flags}"))
                .unwrap_err();
        assert_eq!(error.trim_end_matches(['.', '\n']), at_start.trim_end_matches(['.', '\n']));
    }
    let running = Broker::in_memory().start().unwrap();
    let line = format!("KAFKA_NUM_PARTITION=2 config --listen {}", running.address());
    let output = ottla(folder, &line).output().unwrap();
    assert!(output.status.success());
    assert_eq!(output.stderr, b"ottla: unknown environment variables are ignored: KAFKA_NUM_PARTITION\n");
}

/// `BLESS=1` writes the tables.
#[test]
fn the_page_of_settings_has_the_tables_of_the_code() {
    let path = concat!(env!("CARGO_MANIFEST_DIR"), "/../../docs/guide/configuration.md");
    let page = std::fs::read_to_string(path).unwrap();
    let mut expected = page.split_once("\n## Keys of the broker").unwrap().0.to_owned();
    for (title, flag) in [("the broker", ""), ("topics", "--topic"), ("groups", "--group")] {
        expected += &format!(
            "\n## Keys of {title}\n\n{}",
            run(Path::new("."), &format!("config -o markdown {flag}")).unwrap()
        );
    }
    match std::env::var_os("BLESS") {
        Some(_) => std::fs::write(path, expected).unwrap(),
        None => assert!(
            page == expected,
            "docs/guide/configuration.md is out of date: run this test with BLESS=1"
        ),
    }
}

#[tokio::test]
async fn a_backup_under_load_restores_whole_transactions_and_all_that_were_acknowledged_before() {
    let folder = tempfile::tempdir().unwrap();
    let builder = Broker::on_folder(folder.path().join("ottla-data"));
    let broker =
        builder.set("ottla.snapshot.bytes", "1MiB").set("ottla.tail.max.batches", "40").start().unwrap();
    broker.create_topic("t", 2).unwrap();
    let mut producer = producer(&broker.bootstrap(), Duration::from_secs(600)).await;
    let mut commit = async || {
        producer.begin().await.unwrap();
        for partition in 0..2 {
            let record = Record { value: Some(vec![7; 10_000].into()), ..Default::default() };
            producer.send("t", Some(partition), vec![record]).await.unwrap();
        }
        producer.commit().await.unwrap();
    };
    for _ in 0..100 {
        commit().await;
    }
    let mut backup = ottla(folder.path(), "backup copy").stdout(Stdio::null()).spawn().unwrap();
    while backup.try_wait().unwrap().is_none() {
        commit().await;
    }
    assert!(backup.wait().unwrap().success());
    assert!(run(folder.path(), "backup copy").unwrap_err().contains("not empty"));
    let names = format!("{:?}", folder.path().join("copy").read_dir().unwrap().collect::<Vec<_>>());
    assert!(names.contains("run-"), "{names}");
    run(folder.path(), "restore copy restored").unwrap();
    let restored = Broker::on_folder(folder.path().join("restored")).start().unwrap().records("t").unwrap();
    let original = broker.records("t").unwrap();
    let transactions = restored.len() / 2;
    assert!(transactions >= 100);
    assert!(
        restored == [&original[..transactions], &original[original.len() / 2..][..transactions]].concat()
    );
}

#[test]
fn the_guide_explains_every_alert() {
    let rules = include_str!("../../../integrations/grafana/alerts.yml");
    let page = include_str!("../../../docs/guide/alerts.md");
    let mut shipped: Vec<_> =
        rules.lines().filter_map(|line| line.trim().strip_prefix("- alert: ")).collect();
    let mut explained: Vec<_> = page.split('`').filter(|code| code.starts_with("Ottla")).collect();
    shipped.sort_unstable();
    explained.sort_unstable();
    assert!(!shipped.is_empty());
    assert_eq!(explained, shipped);
}
