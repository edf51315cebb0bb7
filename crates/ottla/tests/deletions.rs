//! Deletions under `ottla.history.ms`, with brokers as processes that end by `kill -9`: their notes in the log, and
//! `ottla topic undelete`. The brokers and the script are those of the tests of compatibility.
#![cfg(test)]

mod notes;
mod undelete;

use crate::compatibility::files;
use crate::compatibility::fixture::{Medium, Storage};
use crate::compatibility::program::{Program, Server};
use crate::compatibility::session::Session;
use serde_json::Value;

/// A single broker, or a leader and a replica.
struct Brokers {
    servers: Vec<Server>,
    storage: Storage,
}

impl Brokers {
    fn new(medium: Medium, settings: &[&str]) -> Brokers {
        let mut brokers = Brokers { servers: Vec::new(), storage: Storage::new(medium, files::Files::new()) };
        brokers.restart(settings);
        brokers
    }

    fn restart(&mut self, settings: &[&str]) {
        let program = Program::of_this_build();
        self.servers.clear();
        self.servers.push(self.storage.serve(&program, settings));
        if let Storage::Bucket(_) = self.storage {
            self.servers.push(program.serve(&self.storage.flags(), settings));
        }
    }

    fn leader(&self) -> Session {
        Session::log_in(&self.servers[0])
    }

    /// The replica, if there is one.
    fn entrance(&self) -> &Server {
        self.servers.last().unwrap()
    }

    /// Runs a command line, split at blanks. Every password is `admin`, which the file `word` holds.
    fn run_as(&self, user: &str, line: &str) -> Result<String, String> {
        let folder = tempfile::tempdir().unwrap();
        std::fs::write(folder.path().join("word"), "admin").unwrap();
        let mechanism = if user == "admin" { "PLAIN" } else { "SCRAM-SHA-256" };
        let mut command = Program::of_this_build().command();
        command.current_dir(&folder).env("OTTLA_BOOTSTRAP_SERVER", self.entrance().address.to_string());
        command.args(line.split(' '));
        command.args(["--sasl-mechanism", mechanism, "--sasl-user", user, "--sasl-password-file=word"]);
        let output = command.output().unwrap();
        let text = |bytes| String::from_utf8(bytes).unwrap();
        if output.status.success() { Ok(text(output.stdout)) } else { Err(text(output.stderr)) }
    }

    fn run(&self, line: &str) -> String {
        self.run_as("admin", line).unwrap_or_else(|error| panic!("{line}: {error}"))
    }

    fn json(&self, line: &str) -> Value {
        serde_json::from_str(&self.run(&format!("{line} -o json"))).unwrap()
    }

    fn assert_fails(&self, user: &str, line: &str, expected: &str) {
        let error = self.run_as(user, line).unwrap_err();
        assert!(error.contains(expected), "{line}: {error}");
    }
}
