//! A build of `ottla`, and a broker of it as a child process.

use crate::broker_process::BrokerProcess;
use crate::web_client;
use base64::Engine;
use base64::engine::general_purpose::STANDARD;
use std::ffi::OsString;
use std::net::SocketAddr;
use std::path::PathBuf;
use std::process::{Command, Stdio};

/// No member leaves its group during a test, and the user `admin` may do all.
const SETTINGS: [&str; 20] = [
    "listeners=SASL_PLAINTEXT://127.0.0.1:0",
    "sasl.enabled.mechanisms=PLAIN,SCRAM-SHA-256",
    "listener.name.sasl_plaintext.plain.sasl.jaas.config=\
     org.apache.kafka.common.security.plain.PlainLoginModule required user_admin=\"admin\";",
    "authorizer.class.name=org.apache.kafka.metadata.authorizer.StandardAuthorizer",
    "super.users=User:admin",
    "delegation.token.secret.key=secret",
    "transaction.max.timeout.ms=86400000",
    "group.consumer.max.session.timeout.ms=1800000",
    "group.consumer.session.timeout.ms=1800000",
    "group.consumer.assignment.interval.ms=0",
    "group.share.max.session.timeout.ms=1800000",
    "group.share.session.timeout.ms=1800000",
    "group.share.assignment.interval.ms=0",
    "group.streams.max.session.timeout.ms=1800000",
    "group.streams.session.timeout.ms=1800000",
    "group.streams.assignment.interval.ms=0",
    "group.streams.initial.rebalance.delay.ms=0",
    "ottla.cluster.inline.max.bytes=0",
    "ottla.cluster.flush.ms=10",
    "ottla.bucket.puts.per.second=1000",
];

/// A broker without it removes the deleted topics that its data has.
pub(crate) const HISTORY: &str = "ottla.history.ms=86400000";

#[derive(Clone)]
pub(crate) struct Program {
    binary: PathBuf,
    pub(crate) environment: Vec<(&'static str, OsString)>,
    /// Settings of each broker that it starts.
    pub(crate) settings: Vec<&'static str>,
}

impl Program {
    pub(crate) fn of_this_build() -> Program {
        Program { binary: env!("CARGO_BIN_EXE_ottla").into(), environment: Vec::new(), settings: Vec::new() }
    }

    /// The binary that the variable `RELEASED_BINARY` names, or else this build.
    pub(crate) fn released() -> Program {
        let named = |binary: OsString| Program {
            binary: binary.into(),
            environment: Vec::new(),
            settings: Vec::new(),
        };
        std::env::var_os("RELEASED_BINARY").map_or_else(Program::of_this_build, named)
    }

    pub(crate) fn command(&self) -> Command {
        let mut command = Command::new(&self.binary);
        command.env_clear().envs([("AWS_ACCESS_KEY_ID", "test"), ("AWS_SECRET_ACCESS_KEY", "test")]);
        command.envs(self.environment.iter().cloned()).stdin(Stdio::null());
        command
    }

    /// The standard output of a command that must succeed.
    pub(crate) fn output(&self, arguments: &[&str]) -> String {
        let output = self.command().args(arguments).output().unwrap();
        assert!(output.status.success(), "{arguments:?}: {}", String::from_utf8_lossy(&output.stderr));
        String::from_utf8(output.stdout).unwrap()
    }

    pub(crate) fn serve_command(&self, storage: &[String], settings: &[&str]) -> Command {
        let mut command = self.command();
        command.args(["serve", "--http=127.0.0.1:0", "--log=warn", "--trace"]).args(storage);
        command.args(
            SETTINGS.iter().chain(&self.settings).chain(settings).map(|setting| format!("--set={setting}")),
        );
        command
    }

    /// Runs `ottla cluster level` with these arguments, and returns the level afterwards.
    pub(crate) fn level(&self, server: &Server, arguments: &[&str]) -> i64 {
        let password = tempfile::NamedTempFile::new().unwrap();
        std::fs::write(&password, "admin").unwrap();
        let address = format!("--bootstrap-server={}", server.address);
        let password_file = format!("--sasl-password-file={}", password.path().display());
        let command = [
            "cluster",
            "level",
            "--json",
            &address,
            "--sasl-mechanism=PLAIN",
            "--sasl-user=admin",
            &password_file,
        ];
        let output = self.output(&[&command, arguments].concat());
        serde_json::from_str::<serde_json::Value>(&output).unwrap()["level"].as_i64().unwrap()
    }

    pub(crate) fn serve(&self, storage: &[String], settings: &[&str]) -> Server {
        let process = BrokerProcess::start(&mut self.serve_command(storage, settings));
        let http = process.address_after("http://").parse().unwrap();
        Server { address: process.address(), http, _process: process }
    }
}

/// A broker, which is killed when this is dropped.
pub(crate) struct Server {
    pub(crate) address: SocketAddr,
    pub(crate) http: SocketAddr,
    _process: BrokerProcess,
}

impl Server {
    /// The status and the body of the response.
    pub(crate) fn request(&self, method: &str, path: &str) -> (u16, String) {
        http_request(self.http, method, path, "")
    }

    /// The value of a metric without labels. None also if the connection is cut, as when a node changes its role.
    pub(crate) fn metric(&self, name: &str) -> Option<f64> {
        let (_, text) = try_request(self.http, "GET", "/metrics", "")?;
        text.lines().find_map(|line| line.strip_prefix(name)?.strip_prefix(' ')?.parse().ok())
    }
}

/// Sends JSON or nothing as the user `admin`. Returns the status and the body of the response.
pub(crate) fn http_request(address: SocketAddr, method: &str, path: &str, body: &str) -> (u16, String) {
    try_request(address, method, path, body).unwrap()
}

fn try_request(address: SocketAddr, method: &str, path: &str, body: &str) -> Option<(u16, String)> {
    let login = format!("Basic {}", STANDARD.encode("admin:admin"));
    let mut headers = vec![("authorization", login.as_str())];
    headers.extend((!body.is_empty()).then_some(("content-type", "application/json")));
    let page = web_client::request(method, &format!("http://{address}{path}"), &headers, body).ok()?;
    Some((page.status, page.body))
}
