//! `cargo xtask tools`: Kafka's command line tools against a secured Ottla or Apache Kafka. This file starts the broker
//! with the same settings in both cases. The scenarios are in e2e/tools.

use crate::access::{self, AUTHORIZER};
use crate::certificates::Authority;
use crate::e2e::clients;
use crate::files;
use crate::launch::{self, Node, Program, kafka};
use crate::process::{self, Guard};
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
    clients::prepare("confluent-kafka")?;
    let folder = files::fresh_folder(&format!("tools/{}", options.against))?;
    let mut node = Node::new(Program::named(&options.against, options.binary.clone())?, folder.clone())?;
    configure(&mut node, &folder)?;

    let mut scenarios = Command::new(root.join("target/e2e/confluent-kafka/venv/bin/python"));
    scenarios.arg(root.join("e2e/tools/main.py")).args(&options.scenario).stdin(Stdio::null());
    scenarios.env("TOOLS_JARS", jars).env("TOOLS_FOLDER", &folder);
    for protocol in ["SASL_SSL", "SSL", "SASL_PLAINTEXT"] {
        let address = process::local(node.listen(protocol, protocol)?);
        scenarios.env(format!("TOOLS_{protocol}"), address.to_string());
    }
    if options.against == "kafka" {
        // Kafka checks signatures only with this class. Ottla always checks them.
        node.set([(
            "listener.name.sasl_ssl.oauthbearer.sasl.server.callback.handler.class",
            OAUTH_VALIDATOR,
        )]);
        let allowed = format!("-Dorg.apache.kafka.sasl.oauthbearer.allowed.urls={}", key_set_url(&folder));
        node.environment.push(("JDK_JAVA_OPTIONS", allowed));
    } else {
        let http = process::local(process::free_port()?);
        node.flags.extend(["--http=off".to_owned(), format!("--metrics={http}")]);
        scenarios.env("TOOLS_METRICS", format!("http://{http}/metrics"));
    }
    node.start()?;
    match Guard::start(&mut scenarios)?.wait(Instant::now() + LIMIT)? {
        Some(status) if status.success() => Ok(()),
        _ => Err(format!("the scenarios did not pass; logs are in {}", folder.display())),
    }
}

/// Writes certificates and tokens to the folder, and gives the node its settings.
fn configure(node: &mut Node, folder: &Path) -> Result<(), String> {
    let authority = Authority::create(folder)?;
    authority.issue("broker-renewed.pem", "broker")?;
    authority.issue("carol.pem", "carol")?;
    identity_provider::write_files(folder).map_err(|e| format!("cannot make tokens: {e}"))?;
    let admin = access::plain_user("admin", "admin-secret");
    node.set(launch::settings_for_clients());
    node.set([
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
    Ok(())
}

const SCRAM_MODULE: &str = "org.apache.kafka.common.security.scram.ScramLoginModule required;";
const OAUTH_MODULE: &str = "org.apache.kafka.common.security.oauthbearer.OAuthBearerLoginModule required;";
const OAUTH_VALIDATOR: &str =
    "org.apache.kafka.common.security.oauthbearer.OAuthBearerValidatorCallbackHandler";

fn key_set_url(folder: &Path) -> String {
    format!("file://{}/keys.json", folder.display())
}
