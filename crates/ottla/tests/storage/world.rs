//! Runs the binary in a temporary folder, with credentials for a mock of S3 and no other environment.

use crate::broker_process::BrokerProcess;
use ottla_test_support::s3::{self, Request, Response, Store};
use rustix::process::{Pid, Signal, kill_process};
use std::fs::File;
use std::io::Write;
use std::path::PathBuf;
use std::process::{Child, Command, Stdio};
use std::sync::Arc;
use std::time::{Duration, Instant};
use tempfile::{TempDir, TempPath};

/// Only a failing test waits this long.
const PATIENCE: Duration = Duration::from_secs(300);

pub(crate) struct World {
    pub(crate) store: Arc<Store>,
    pub(crate) endpoint: String,
    folder: TempDir,
}

#[derive(Debug)]
pub(crate) struct Outcome {
    pub(crate) status: Option<i32>,
    pub(crate) out: String,
    pub(crate) err: String,
}

/// A broker. Dropping it kills it.
pub(crate) struct Serving {
    process: BrokerProcess,
    pub(crate) address: String,
    log: TempPath,
}

impl World {
    pub(crate) fn new() -> World {
        World::with_store(|request, store| store.answer(&request))
    }

    pub(crate) fn with_store(answer: impl Fn(Request, &Store) -> Response + Send + Sync + 'static) -> World {
        let store = Arc::<Store>::default();
        let served = Arc::clone(&store);
        let address = s3::serve(move |request| answer(request, &served)).unwrap();
        let endpoint = format!("http://{address}");
        World { store, endpoint, folder: tempfile::tempdir().unwrap() }
    }

    pub(crate) fn path(&self, name: &str) -> PathBuf {
        self.folder.path().join(name)
    }

    /// A command line, split at blanks.
    pub(crate) fn command(&self, line: &str) -> Command {
        let mut command = Command::new(env!("CARGO_BIN_EXE_ottla"));
        command.args(line.split(' ')).current_dir(self.folder.path()).env_clear().envs([
            ("AWS_ENDPOINT_URL_S3", self.endpoint.as_str()),
            ("AWS_ACCESS_KEY_ID", "test"),
            ("AWS_SECRET_ACCESS_KEY", "test"),
            ("AWS_REGION", "us-east-1"),
            ("OTTLA_LISTEN", "127.0.0.1:0"),
            ("OTTLA_HTTP", "off"),
        ]);
        command.stdin(Stdio::piped()).stdout(Stdio::piped()).stderr(Stdio::piped());
        command
    }

    pub(crate) fn run(&self, line: &str, input: &str) -> Outcome {
        finish(self.command(line).spawn().unwrap(), input)
    }

    /// The output of a command that must succeed.
    pub(crate) fn out(&self, line: &str, input: &str) -> String {
        let outcome = self.run(line, input);
        assert_eq!(outcome.status, Some(0), "{line}: {outcome:?}");
        outcome.out
    }

    /// The message of a command that must end with this status.
    pub(crate) fn err(&self, line: &str, status: i32) -> String {
        let outcome = self.run(line, "password\n");
        assert_eq!(outcome.status, Some(status), "{line}: {outcome:?}");
        outcome.err
    }

    /// The message of a start that must fail.
    pub(crate) fn refusal(&self, flags: &str) -> String {
        let log = tempfile::NamedTempFile::new().unwrap();
        let mut command = self.command(&format!("serve {flags}"));
        let mut process = BrokerProcess::spawn(command.stderr(log.reopen().unwrap()));
        assert!(!process.await_ready(), "a broker has started with {flags}");
        assert!(!process.await_exit().success());
        std::fs::read_to_string(&log).unwrap()
    }

    /// Runs a line of the shell, in which `ottla` is this build. Returns its output.
    pub(crate) fn shell(&self, line: &str) -> String {
        let ottla = self.command("");
        let script = format!(r#"ottla() {{ "$0" "$@"; }}; {line}"#);
        let mut shell = Command::new("sh");
        shell.args(["-ec", &script]).arg(ottla.get_program()).current_dir(self.folder.path());
        let output =
            shell.envs(ottla.get_envs().filter_map(|(name, value)| Some((name, value?)))).output().unwrap();
        assert!(output.status.success(), "{line}: {output:?}");
        String::from_utf8(output.stdout).unwrap()
    }

    pub(crate) fn serve(&self, flags: &str) -> Serving {
        let log = tempfile::NamedTempFile::new().unwrap().into_temp_path();
        let mut command = self.command(&format!("serve {flags}"));
        let mut process = BrokerProcess::spawn(command.stderr(File::create(&log).unwrap()));
        assert!(process.await_ready(), "{}", std::fs::read_to_string(&log).unwrap());
        Serving { address: process.address_after("serves on "), process, log }
    }
}

pub(crate) fn finish(mut child: Child, input: &str) -> Outcome {
    // The command may end without reading its input.
    let _ = child.stdin.take().unwrap().write_all(input.as_bytes());
    let output = child.wait_with_output().unwrap();
    let text = |bytes| String::from_utf8(bytes).unwrap();
    Outcome { status: output.status.code(), out: text(output.stdout), err: text(output.stderr) }
}

pub(crate) fn terminate(child: &Child) {
    kill_process(Pid::from_child(child), Signal::TERM).unwrap();
}

pub(crate) fn wait_until(what: &str, mut holds: impl FnMut() -> bool) {
    let deadline = Instant::now() + PATIENCE;
    while !holds() {
        assert!(Instant::now() < deadline, "it never happened that {what}");
        std::thread::sleep(Duration::from_millis(200));
    }
}

impl Serving {
    pub(crate) fn signal(&self, signal: Signal) {
        kill_process(Pid::from_child(&self.process.child), signal).unwrap();
    }

    pub(crate) fn registry_url(&self) -> String {
        self.process.address_after("registry at ")
    }

    /// The address of a listener other than the first.
    pub(crate) fn address_of(&self, listener: &str) -> String {
        self.process.address_after(&format!("{listener} on "))
    }

    pub(crate) fn log(&self) -> String {
        std::fs::read_to_string(&self.log).unwrap()
    }

    /// Waits until it exits with an error. Returns its log.
    pub(crate) fn await_failure(mut self) -> String {
        assert!(!self.process.await_exit().success(), "{}", self.log());
        self.log()
    }

    /// Returns its log.
    pub(crate) fn stop(mut self) -> String {
        assert!(self.process.terminate().success(), "{}", self.log());
        self.log()
    }
}
