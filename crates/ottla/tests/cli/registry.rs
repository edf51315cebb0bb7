//! The commands with a schema registry: that of a broker in this process, or a stand-in for another vendor's.

mod access;
mod lossless;
mod moving;
mod records;
mod schemas;
mod tap;

use crate::cli::{CommandResult, command, finish};
use ottla::{Broker, Builder};
use serde_json::Value;
use std::io::{BufRead, BufReader, Read, Write};
use std::net::TcpListener;
use std::process::Command;
use std::sync::{Arc, Mutex};
use tempfile::TempDir;

pub(super) const ORDER: &str = r#"{"type":"record","name":"Order","fields":[{"name":"id","type":"long"}]}"#;

/// A broker with the topic `t`, and the folder in which the commands run.
pub(super) struct World {
    pub(super) broker: Broker,
    pub(super) folder: TempDir,
    /// The value of OTTLA_REGISTRY_URL.
    pub(super) registry: String,
}

impl World {
    pub(super) fn new() -> World {
        World::of(Broker::in_memory())
    }

    pub(super) fn of(builder: Builder) -> World {
        let broker = builder.http("127.0.0.1:0").start().unwrap();
        let registry = format!("http://{}/registry", broker.http_address().unwrap());
        World { broker, folder: tempfile::tempdir().unwrap(), registry }
    }

    /// Every client is a super user, also on the registry's own address.
    pub(super) fn with_authorizer() -> World {
        let builder = Broker::in_memory()
            .registry("127.0.0.1:0")
            .set("authorizer.class.name", "org.apache.kafka.metadata.authorizer.StandardAuthorizer")
            .set("super.users", "User:ANONYMOUS");
        let world = World::of(builder);
        World { registry: world.broker.registry_url().unwrap(), ..world }
    }

    /// With [`ORDER`] as `t-value`, and the record `{"id":1}` in `t`.
    pub(super) fn with_order() -> World {
        let world = World::new();
        world.out("topic create t", "");
        world.out("schema register t-value", ORDER);
        world.out("produce t --schema t-value", r#"{"id":1}"#);
        world
    }

    pub(super) fn write(&self, name: &str, content: impl AsRef<[u8]>) {
        std::fs::write(self.folder.path().join(name), content).unwrap();
    }

    pub(super) fn command(&self, line: &str) -> Command {
        let mut command = command(&self.broker.address().to_string(), line);
        command.current_dir(self.folder.path()).env("OTTLA_REGISTRY_URL", &self.registry);
        command
    }

    pub(super) fn run(&self, line: &str, input: &str) -> CommandResult {
        finish(self.command(line).spawn().unwrap(), input)
    }

    /// The output of a command that must succeed without a remark.
    pub(super) fn out(&self, line: &str, input: &str) -> String {
        let ended = self.run(line, input);
        assert!(ended.status == 0 && ended.err.is_empty(), "{line}: {ended:?}");
        ended.out
    }

    /// The only line on standard error of a command that must fail.
    pub(super) fn err(&self, line: &str, input: &str) -> String {
        let ended = self.run(line, input);
        assert!(ended.status != 0 && ended.err.lines().count() == 1, "{line}: {ended:?}");
        ended.err
    }

    pub(super) fn json(&self, line: &str) -> Value {
        serde_json::from_str(&self.out(&format!("{line} -o json"), "")).unwrap()
    }

    /// Sends values that are given in hexadecimal to `t`.
    fn produce_hex(&self, values: impl IntoIterator<Item = impl AsRef<str>>) {
        let lines = values.into_iter().map(|hex| format!(r#"{{"value":{{"hex":"{}"}}}}"#, hex.as_ref()));
        self.out("produce t -i json", &lines.collect::<String>());
    }
}

/// An HTTP server that keeps the heads of its requests.
struct StandIn {
    url: String,
    heads: Arc<Mutex<Vec<String>>>,
}

impl StandIn {
    /// `answer` gets the method and the target, and gives the status, which further headers may follow, and the body.
    fn start(answer: impl Fn(&str) -> (&'static str, String) + Send + 'static) -> StandIn {
        let listener = TcpListener::bind("127.0.0.1:0").unwrap();
        let url = format!("http://{}", listener.local_addr().unwrap());
        let heads = Arc::<Mutex<Vec<String>>>::default();
        let kept = Arc::clone(&heads);
        std::thread::spawn(move || {
            for mut socket in listener.incoming().flatten() {
                let mut reader = BufReader::new(&socket);
                let mut head = String::new();
                while reader.read_line(&mut head).is_ok_and(|length| length > 2) {}
                let length = head.lines().find_map(|line| line.strip_prefix("content-length: "));
                reader.read_exact(&mut vec![0; length.map_or(0, |length| length.parse().unwrap())]).unwrap();
                kept.lock().unwrap().push(head.clone());
                let (status, body) = answer(head.split(" HTTP/").next().unwrap());
                let length = body.len();
                let _ = write!(
                    socket,
                    "HTTP/1.1 {status}\r\nconnection: close\r\ncontent-length: {length}\r\n\r\n{body}"
                );
            }
        });
        StandIn { url, heads }
    }

    /// The requests since the last call.
    fn take_heads(&self) -> Vec<String> {
        std::mem::take(&mut self.heads.lock().unwrap())
    }
}

fn found(body: Value) -> (&'static str, String) {
    ("200 OK", body.to_string())
}

fn not_found(code: u32) -> (&'static str, String) {
    ("404 Not Found", format!(r#"{{"error_code":{code},"message":"not found"}}"#))
}
