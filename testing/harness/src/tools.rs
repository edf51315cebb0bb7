//! `cargo xtask tools`: Kafka's command line tools against a secured Ottla or Apache Kafka. This file starts the broker
//! with the same settings in both cases. The scenarios are in e2e/tools.

use crate::access::{self, AUTHORIZER};
use crate::certificates::Authority;
use crate::e2e::{broker, clients};
use crate::launch::kafka;
use crate::process::{self, Guard, free_port};
use std::fs;
use std::path::{Path, PathBuf};
use std::process::{Command, Stdio};
use std::time::{Duration, Instant};

mod identity_provider;

/// The scenarios are killed after this time.
const LIMIT: Duration = Duration::from_secs(30 * 60);

/// What to run.
#[derive(clap::Args)]
pub struct Options {
    /// The broker under test.
    #[arg(long, default_value = "ottla", value_parser = ["ottla", "kafka"])]
    against: String,
    /// Only this scenario of e2e/tools/README.md; may be given more than once.
    #[arg(long)]
    scenario: Vec<String>,
    /// The binary of Ottla to run [default: a release build of this tree]
    #[arg(long)]
    binary: Option<PathBuf>,
}

/// Runs the scenarios, and fails when one failed.
pub(crate) fn run(options: &Options) -> Result<(), String> {
    let root = process::root();
    let jars = kafka::fetch_tools()?;
    clients::load(&["confluent-kafka".to_owned()])?.iter().try_for_each(clients::Client::prepare)?;
    let folder = root.join("target/tools").join(&options.against);
    let node = configure(&folder)?;

    let mut scenarios = Command::new(root.join("target/e2e/confluent-kafka/venv/bin/python"));
    scenarios.arg(root.join("e2e/tools/main.py")).args(&options.scenario).stdin(Stdio::null());
    scenarios.env("TOOLS_JARS", jars).env("TOOLS_FOLDER", &folder);
    for (protocol, port) in &node.listeners {
        scenarios.env(format!("TOOLS_{protocol}"), process::local(*port).to_string());
    }
    if options.against == "kafka" {
        let _broker = start_kafka(node)?;
        run_scenarios(&mut scenarios, &folder)
    } else {
        let binary = options.binary.clone().map_or_else(broker::build_ottla, Ok)?;
        let http = process::local(free_port()?).to_string();
        let _broker = start_ottla(&binary, &node, &http)?;
        run_scenarios(scenarios.env("TOOLS_METRICS", format!("http://{http}/metrics")), &folder)
    }
}

fn run_scenarios(command: &mut Command, folder: &Path) -> Result<(), String> {
    match Guard::start(command)?.wait(Instant::now() + LIMIT)? {
        Some(status) if status.success() => Ok(()),
        _ => Err(format!("the scenarios did not pass; logs are in {}", folder.display())),
    }
}

/// Empties the folder, writes certificates and tokens to it, and returns the configuration of the broker.
fn configure(folder: &Path) -> Result<kafka::Options, String> {
    if folder.exists() {
        fs::remove_dir_all(folder).map_err(|e| format!("cannot empty {}: {e}", folder.display()))?;
    }
    let authority = Authority::create(folder)?;
    authority.issue("broker-renewed.pem", "broker")?;
    authority.issue("carol.pem", "carol")?;
    identity_provider::write_files(folder).map_err(|e| format!("cannot make tokens: {e}"))?;
    let admin = access::plain_user("admin", "admin-secret");
    let settings = to_owned(&[
        ("authorizer.class.name", AUTHORIZER),
        // Kafka's broker and controller connect to each other without authentication.
        ("super.users", "User:admin;User:ANONYMOUS"),
        ("delegation.token.secret.key", "token-secret"),
        ("ssl.keystore.type", "PEM"),
        ("ssl.keystore.location", &authority.issue("broker.pem", "broker")?),
        ("ssl.truststore.type", "PEM"),
        ("ssl.truststore.location", &authority.certificate()),
        ("listener.name.ssl.ssl.client.auth", "required"),
        ("sasl.enabled.mechanisms", "PLAIN"),
        ("listener.name.sasl_plaintext.plain.sasl.jaas.config", &admin),
        ("listener.name.sasl_plaintext.connections.max.reauth.ms", "3000"),
        ("listener.name.sasl_ssl.sasl.enabled.mechanisms", "PLAIN,SCRAM-SHA-256,SCRAM-SHA-512,OAUTHBEARER"),
        ("listener.name.sasl_ssl.plain.sasl.jaas.config", &admin),
        ("listener.name.sasl_ssl.scram-sha-256.sasl.jaas.config", SCRAM_MODULE),
        ("listener.name.sasl_ssl.scram-sha-512.sasl.jaas.config", SCRAM_MODULE),
        ("listener.name.sasl_ssl.oauthbearer.sasl.jaas.config", OAUTH_MODULE),
        ("sasl.oauthbearer.jwks.endpoint.url", &key_set_url(folder)),
        ("sasl.oauthbearer.expected.issuer", identity_provider::ISSUER),
        ("sasl.oauthbearer.expected.audience", identity_provider::AUDIENCE),
    ]);
    let port = free_port()?;
    let listeners = vec![("SASL_SSL", free_port()?), ("SSL", free_port()?), ("SASL_PLAINTEXT", free_port()?)];
    Ok(kafka::Options { port, advertised: port, listeners, folder: folder.to_owned(), settings })
}

const SCRAM_MODULE: &str = "org.apache.kafka.common.security.scram.ScramLoginModule required;";
const OAUTH_MODULE: &str = "org.apache.kafka.common.security.oauthbearer.OAuthBearerLoginModule required;";
const OAUTH_VALIDATOR: &str =
    "org.apache.kafka.common.security.oauthbearer.OAuthBearerValidatorCallbackHandler";

fn key_set_url(folder: &Path) -> String {
    format!("file://{}/keys.json", folder.display())
}

fn to_owned(settings: &[(&str, &str)]) -> Vec<(String, String)> {
    settings.iter().map(|(name, value)| ((*name).to_owned(), (*value).to_owned())).collect()
}

fn start_kafka(mut node: kafka::Options) -> Result<kafka::Node, String> {
    node.settings.extend(broker::settings());
    // Kafka checks signatures only with this class. Ottla always checks them.
    let handler = "listener.name.sasl_ssl.oauthbearer.sasl.server.callback.handler.class";
    node.settings.push((handler.to_owned(), OAUTH_VALIDATOR.to_owned()));
    let mut command = kafka::prepare(&node)?;
    let url = key_set_url(&node.folder);
    command.env("JDK_JAVA_OPTIONS", format!("-Dorg.apache.kafka.sasl.oauthbearer.allowed.urls={url}"));
    kafka::start_prepared(command, &node)
}

fn start_ottla(binary: &Path, node: &kafka::Options, http: &str) -> Result<Guard, String> {
    let kafka::Options { port, folder, listeners, settings, .. } = node;
    let log = folder.join("server.log");
    let further: String =
        listeners.iter().map(|(name, port)| format!(",{name}://127.0.0.1:{port}")).collect();
    let mut command = broker::ottla(binary, *port, *port, &folder.join("data"), &log)?;
    command.args(["--http", http, &format!("--set=listeners=PLAINTEXT://127.0.0.1:{port}{further}")]);
    command.args(settings.iter().map(|(name, value)| format!("--set={name}={value}")));
    broker::wait_until_ready(command, *port, &log)
}
