//! What the binary says about itself: its version, its commit and its commands.
#![expect(
    clippy::unwrap_used,
    reason = "helpers of tests; clippy.toml lets tests unwrap, but not their helpers"
)]

use crate::broker_process::BrokerProcess;
use crate::web_client;
use std::process::{Command, Stdio};

const VERSION: &str = env!("CARGO_PKG_VERSION");
const COMMIT: &str = env!("OTTLA_COMMIT");

fn ottla() -> Command {
    Command::new(env!("CARGO_BIN_EXE_ottla"))
}

fn output(argument: &str) -> String {
    let output = ottla().arg(argument).output().unwrap();
    assert!(output.status.success(), "{output:?}");
    String::from_utf8(output.stdout).unwrap()
}

#[test]
fn only_the_long_version_names_the_commit() {
    assert_eq!(output("-V"), format!("ottla {VERSION}\n"));
    assert_eq!(
        output("--version"),
        format!("ottla {VERSION} (protocol of Apache Kafka 4.4), commit {COMMIT}\n")
    );
}

#[test]
fn the_log_and_the_metrics_name_the_commit() {
    let arguments = ["serve", "--memory", "--listen", "127.0.0.1:0", "--http", "127.0.0.1:0"];
    let mut broker = BrokerProcess::start(ottla().args(arguments).stderr(Stdio::piped()));
    let metrics = web_client::get(broker.address_after("pages at http://"), "/metrics").body;
    let expected = format!("ottla_build_info{{version=\"{VERSION}\",commit=\"{COMMIT}\"}} 1");
    assert!(metrics.contains(&expected), "{metrics}");

    assert!(broker.terminate().success());
    let log = broker.read_log();
    assert!(log.lines().any(|line| line.contains(VERSION) && line.contains(COMMIT)), "{log}");
}

#[test]
fn the_packages_and_the_changelog_have_the_same_version() {
    for (file, expected) in [
        ("charts/ottla/Chart.yaml", format!("\nversion: {VERSION}\nappVersion: {VERSION}\n")),
        ("integrations/java/pom.xml", format!("\n  <version>{VERSION}</version>")),
        ("docs/guide/testing.md", format!("ottla-junit:{VERSION}`")),
        ("CHANGELOG.md", format!("\n## {VERSION} (")),
    ] {
        let text = std::fs::read_to_string(format!("{}/../../{file}", env!("CARGO_MANIFEST_DIR"))).unwrap();
        assert!(text.contains(&expected), "{file} lacks {expected:?}");
    }
}

#[test]
fn the_help_groups_the_commands_by_task() {
    for argument in ["-h", "--help", "help"] {
        let help = output(argument);
        assert!(help.contains("Commands:\n Run a broker\n  serve "), "{help}");
        assert!(help.contains("\n\n Control access\n  user "), "{help}");
        assert!(help.contains("--version") && !help.contains('\u{1b}'), "{help}");
    }
}
