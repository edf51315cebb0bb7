//! The load of a schema registry: a fixed number of registrations or of look-ups by id. Each connection has a thread
//! and one request in flight.

use super::histogram::Histogram;
use super::procstat::Mark;
use super::settings::Settings;
use crate::http::{self, HttpConnection};
use std::thread;
use std::time::Instant;

const CONNECTIONS: usize = 16;
const VERSIONS_PER_SUBJECT: usize = 10;
/// The look-ups go to the versions of this many subjects.
const KNOWN_SUBJECTS: usize = 50;

struct Registry<'a> {
    server: &'a str,
    base_path: &'a str,
    /// The process whose CPU time is reported.
    process_id: u32,
}

/// `do=register` creates `count` versions in the subjects `PREFIX_0`, `PREFIX_1` and so on. `do=look-up` first
/// registers some versions, or learns their ids, and then reads them `count` times in all.
pub(super) fn run(settings: &Settings) -> Result<(), String> {
    let registry = Registry {
        server: settings.text("server")?,
        base_path: settings.text_or("base", ""),
        process_id: settings.number("pid", 0)?,
    };
    let count: usize = settings.number("count", 1000)?;
    match settings.text("do")? {
        "register" => {
            let prefix = settings.text("prefix")?;
            let subjects = count.div_ceil(VERSIONS_PER_SUBJECT);
            // The versions of a subject stay on one connection, so that they arrive in order.
            let mut requests = vec![Vec::new(); CONNECTIONS];
            for subject in 0..subjects {
                requests[subject % CONNECTIONS]
                    .extend(registry.registrations(&format!("{prefix}_{subject}")));
            }
            registry.measure(requests.iter().map(|requests| requests.iter()), "\"id\"")
        }
        "look-up" => {
            let requests = registry.look_ups()?;
            let share = |connection: usize| {
                let start = connection * requests.len() / CONNECTIONS;
                requests.iter().cycle().skip(start).take(count.div_ceil(CONNECTIONS))
            };
            registry.measure((0..CONNECTIONS).map(share), "\"schema\"")
        }
        other => Err(format!("do={other} is neither register nor look-up")),
    }
}

impl Registry<'_> {
    /// The versions of an Avro record that no other subject has. Each adds an optional field.
    fn registrations(&self, subject: &str) -> Vec<String> {
        let path = format!("{}/subjects/{subject}/versions", self.base_path);
        let mut fields = r#"{"name":"id","type":"long"},{"name":"customer","type":"string"}"#.to_owned();
        let register = |version| {
            fields +=
                &format!(r#",{{"name":"attribute_{version}","type":["null","string"],"default":null}}"#);
            let schema =
                format!(r#"{{"type":"record","name":"{subject}","namespace":"shop","fields":[{fields}]}}"#);
            http::request(self.server, &path, &format!(r#"{{"schema":"{}"}}"#, schema.replace('"', "\\\"")))
        };
        (1..=VERSIONS_PER_SUBJECT).map(register).collect()
    }

    fn look_ups(&self) -> Result<Vec<String>, String> {
        let mut connection = HttpConnection::open(self.server)?;
        let mut requests = Vec::new();
        for registration in
            (0..KNOWN_SUBJECTS).flat_map(|subject| self.registrations(&format!("known_{subject}")))
        {
            let body = connection.call(&registration)?;
            let id = body.split_once("\"id\":").and_then(|(_, rest)| rest.split([',', '}']).next());
            let id = id.ok_or_else(|| format!("no id in {body}"))?.trim();
            requests.push(http::request(self.server, &format!("{}/schemas/ids/{id}", self.base_path), ""));
        }
        Ok(requests)
    }

    /// Sends the requests of each connection, and prints the figures. Each response must contain `field`.
    fn measure<'a>(
        &self,
        shares: impl Iterator<Item = impl Iterator<Item = &'a String> + Send>,
        field: &str,
    ) -> Result<(), String> {
        let open = |share| HttpConnection::open(self.server).map(|connection| (connection, share));
        let connections = shares.map(open).collect::<Result<Vec<_>, String>>()?;
        let mut latencies = Histogram::new();
        let mark = Mark::now(self.process_id);
        let begun = Instant::now();
        thread::scope(|scope| {
            let spawn = |(connection, share)| scope.spawn(move || send_all(connection, share, field));
            let threads: Vec<_> = connections.into_iter().map(spawn).collect();
            for thread in threads {
                latencies.add(&thread.join().map_err(|_| "a connection has panicked")??);
            }
            Ok::<(), String>(())
        })?;
        let seconds = begun.elapsed().as_secs_f64();
        println!(
            "requests={} seconds={seconds:.6} {} {}",
            latencies.count(),
            latencies.figures(),
            mark.figures()
        );
        Ok(())
    }
}

fn send_all<'a>(
    mut connection: HttpConnection,
    requests: impl Iterator<Item = &'a String>,
    field: &str,
) -> Result<Histogram, String> {
    let mut latencies = Histogram::new();
    for request in requests {
        let sent = Instant::now();
        let body = connection.call(request)?;
        if !body.contains(field) {
            return Err(format!("a response lacks {field}: {body}"));
        }
        latencies.record(sent.elapsed());
    }
    Ok(latencies)
}
