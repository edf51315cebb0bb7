//! `kill -9` while registrations run. Each acknowledged id must resolve to its schema afterwards, and no id may belong
//! to two schemas.

use super::registries::Registries;
use super::{avro_body, expect_equal, parsed_schema};
use crate::rest::{Endpoint, Response};
use serde_json::{Value, json};
use std::collections::BTreeMap;
use std::sync::atomic::{AtomicBool, AtomicUsize, Ordering};
use std::thread;
use std::time::{Duration, Instant};

const WRITERS: usize = 6;
const VERSIONS_PER_SUBJECT: usize = 5;
/// The acknowledgements before each kill, and after the last.
const REGISTRATIONS_PER_KILL: usize = 60;
const KILLS: usize = 4;
/// The longest time for these registrations, and for one of them.
const TIMEOUT: Duration = Duration::from_secs(120);

struct Registration {
    subject: String,
    version: usize,
    body: Value,
    id: u64,
}

#[derive(Default)]
struct Progress {
    acknowledged: AtomicUsize,
    /// Requests without a response, or with a status of 500 and above.
    failed: AtomicUsize,
    /// The writers repeat what has failed, but begin nothing new. Otherwise a slow start would grow its own log.
    is_paused: AtomicBool,
    is_over: AtomicBool,
}

pub(super) fn run(registries: &mut Registries) -> Result<String, String> {
    let endpoints = &registries.endpoints.clone();
    let progress = &Progress::default();
    let mut registrations = Vec::new();
    thread::scope(|scope| {
        let spawn = |writer| scope.spawn(move || write(writer, endpoints, progress));
        let writers: Vec<_> = (0..WRITERS).map(spawn).collect();
        let outcome = kill_repeatedly(registries, progress);
        progress.is_over.store(true, Ordering::Relaxed);
        for writer in writers {
            registrations.extend(writer.join().map_err(|_| "a writer has panicked")??);
        }
        outcome
    })?;
    let failed = progress.failed.load(Ordering::Relaxed);
    if failed == 0 {
        return Err("no kill has interrupted a registration".to_owned());
    }
    let highest_id = check_ids(&registrations)?;
    for (index, registration) in registrations.iter().enumerate() {
        check_stored(&endpoints[index % endpoints.len()], registration)?;
    }
    check_deleted_id(registries, highest_id)?;
    Ok(format!("{} registrations through {KILLS} kills, which failed {failed} requests", registrations.len()))
}

fn kill_repeatedly(registries: &mut Registries, progress: &Progress) -> Result<(), String> {
    for _ in 0..KILLS {
        await_registrations(progress)?;
        registries.kill_leader()?;
        progress.is_paused.store(true, Ordering::Relaxed);
        registries.recover()?;
        progress.is_paused.store(false, Ordering::Relaxed);
    }
    await_registrations(progress)
}

fn await_registrations(progress: &Progress) -> Result<(), String> {
    let goal = progress.acknowledged.load(Ordering::Relaxed) + REGISTRATIONS_PER_KILL;
    let deadline = Instant::now() + TIMEOUT;
    while progress.acknowledged.load(Ordering::Relaxed) < goal {
        if Instant::now() > deadline {
            return Err(format!("fewer than {REGISTRATIONS_PER_KILL} registrations in {TIMEOUT:?}"));
        }
        thread::sleep(Duration::from_millis(1));
    }
    Ok(())
}

/// Registers schemas that no other writer has, one after the other.
fn write(writer: usize, endpoints: &[Endpoint], progress: &Progress) -> Result<Vec<Registration>, String> {
    let mut registrations = Vec::new();
    let mut endpoints = endpoints.iter().cycle().skip(writer);
    while !progress.is_over.load(Ordering::Relaxed) {
        if progress.is_paused.load(Ordering::Relaxed) {
            thread::sleep(Duration::from_millis(20));
            continue;
        }
        let number = registrations.len();
        let subject = format!("w{writer}_{}", number / VERSIONS_PER_SUBJECT);
        let body = avro_body(&subject, &format!("field{number}"), "long");
        let id = register(&mut endpoints, &subject, &body, progress)?;
        registrations.push(Registration { subject, version: number % VERSIONS_PER_SUBJECT + 1, body, id });
        progress.acknowledged.fetch_add(1, Ordering::Relaxed);
    }
    Ok(registrations)
}

/// Repeats the request at the next endpoint until it is acknowledged, as a client with several URLs does.
fn register<'a>(
    endpoints: impl Iterator<Item = &'a Endpoint>,
    subject: &str,
    body: &Value,
    progress: &Progress,
) -> Result<u64, String> {
    let path = format!("/subjects/{subject}/versions");
    let deadline = Instant::now() + TIMEOUT;
    for endpoint in endpoints.take_while(|_| Instant::now() < deadline) {
        match endpoint.send("POST", &path, &body.to_string()) {
            Ok(Response { status: 500.., .. }) | Err(_) => progress.failed.fetch_add(1, Ordering::Relaxed),
            Ok(response) => {
                let id = response.body["id"].as_u64().filter(|_| response.status == 200);
                return id.ok_or_else(|| format!("POST {}{path} answers {response:?}", endpoint.url));
            }
        };
        thread::sleep(Duration::from_millis(20));
    }
    Err(format!("POST {path} is not acknowledged within {TIMEOUT:?}"))
}

/// Returns the highest id. Fails if two registrations have the same.
fn check_ids(registrations: &[Registration]) -> Result<u64, String> {
    let mut bodies = BTreeMap::new();
    for Registration { id, body, .. } in registrations {
        if let Some(other) = bodies.insert(*id, body) {
            return Err(format!("the id {id} was given to {other} and to {body}"));
        }
    }
    Ok(bodies.into_keys().next_back().unwrap_or(0))
}

/// A repeated request must not have added a version.
fn check_stored(endpoint: &Endpoint, registration: &Registration) -> Result<(), String> {
    let Registration { subject, version, body, id } = registration;
    let path = format!("/schemas/ids/{id}");
    expect_equal(&path, &parsed_schema(&endpoint.get(&path)?), &parsed_schema(body))?;
    let path = format!("/subjects/{subject}/versions/{version}");
    expect_equal(&format!("the id of {path}"), &endpoint.get(&path)?["id"], &json!(id))
}

/// Records may still carry the id of a deleted schema, so a restart must not give it to another.
fn check_deleted_id(registries: &mut Registries, highest_id: u64) -> Result<(), String> {
    let endpoint = registries.endpoints[0].clone();
    let register = |subject: &str| {
        let path = format!("/subjects/{subject}/versions");
        endpoint.call("POST", &path, &avro_body(subject, "field", "long")).map(|body| body["id"].as_u64())
    };
    let deleted_id = register("deleted")?;
    for path in ["/subjects/deleted", "/subjects/deleted?permanent=true"] {
        endpoint.call("DELETE", path, &Value::Null)?;
    }
    registries.crash()?;
    let ids = [Some(highest_id), deleted_id, register("last")?];
    match ids.is_sorted_by(|earlier, later| earlier < later) {
        true => Ok(()),
        false => Err(format!("the ids before, of and after a deleted schema do not rise: {ids:?}")),
    }
}
