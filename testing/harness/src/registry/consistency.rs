//! All addresses of a registry act as one: a read sees each acknowledged change, and concurrent changes have an order.

use super::{avro_body, expect_equal, parsed_schema};
use crate::rest::{Endpoint, Response};
use serde_json::{Value, json};
use std::sync::Barrier;
use std::thread;

const ROUNDS: usize = 24;

pub(super) fn run(endpoints: &[Endpoint]) -> Result<String, String> {
    for round in 0..ROUNDS {
        let writer = round % endpoints.len();
        // Only the first read after a change can be too early, so each other address gets its turn to be first.
        let distance = 1 + round / endpoints.len() % (endpoints.len() - 1);
        let reader = (writer + distance) % endpoints.len();
        read_each_change(&endpoints[writer], &endpoints[reader], &format!("read{round}"))?;
        race(endpoints, &format!("race{round}"))?;
    }
    Ok(format!("{ROUNDS} rounds of changes, reads and races on {} addresses", endpoints.len()))
}

fn read_each_change(writer: &Endpoint, reader: &Endpoint, subject: &str) -> Result<(), String> {
    let read = |path: &str, field: &str, expected: &Value| {
        let what = format!("{field} of {}{path} after a change at {}", reader.url, writer.url);
        expect_equal(&what, &reader.send("GET", path, "")?.body[field], expected)
    };
    let versions = format!("/subjects/{subject}/versions");
    let latest = format!("{versions}/latest");
    let body = avro_body(subject, "a", "long");
    let first = writer.call("POST", &versions, &body)?;
    let path = format!("/schemas/ids/{}", first["id"]);
    expect_equal(&path, &parsed_schema(&reader.get(&path)?), &parsed_schema(&body))?;

    let second = writer.call("POST", &versions, &avro_body(subject, "b", "long"))?;
    read(&latest, "id", &second["id"])?;

    let config = format!("/config/{subject}");
    writer.call("PUT", &config, &json!({"compatibility": "FULL"}))?;
    read(&config, "compatibilityLevel", &json!("FULL"))?;

    writer.call("DELETE", &format!("{versions}/2"), &Value::Null)?;
    read(&latest, "id", &first["id"])?;

    writer.call("DELETE", &format!("/subjects/{subject}"), &Value::Null)?;
    read(&versions, "error_code", &json!(40401))
}

/// The same schema at all addresses gets one id. Of schemas that exclude each other, exactly one is accepted.
fn race(endpoints: &[Endpoint], subject: &str) -> Result<(), String> {
    let path = format!("/subjects/{subject}/versions");
    let responses = post_at_once(endpoints, &path, |_| avro_body(subject, "a", "long"))?;
    let id = &endpoints[0].get(&format!("{path}/1"))?["id"];
    for response in &responses {
        expect_equal(&format!("the id from concurrent requests to {path}"), &response.body["id"], id)?;
    }
    let types = ["long", "string", "boolean"];
    let responses = post_at_once(endpoints, &path, |index| avro_body(subject, "b", types[index]))?;
    let mut statuses: Vec<u16> = responses.iter().map(|response| response.status).collect();
    statuses.sort_unstable();
    let expected = &[200, 409, 409][..endpoints.len()];
    expect_equal(&format!("conflicting requests to {path}"), &json!(statuses), &json!(expected))?;
    expect_equal(&path, &endpoints[0].get(&path)?, &json!([1, 2]))
}

fn post_at_once(
    endpoints: &[Endpoint],
    path: &str,
    body: impl Fn(usize) -> Value,
) -> Result<Vec<Response>, String> {
    let barrier = &Barrier::new(endpoints.len());
    thread::scope(|scope| {
        let mut threads = Vec::new();
        for (index, endpoint) in endpoints.iter().enumerate() {
            let body = body(index).to_string();
            threads.push(scope.spawn(move || {
                barrier.wait();
                endpoint.send("POST", path, &body)
            }));
        }
        threads.into_iter().map(|thread| thread.join().map_err(|_| "a request has panicked")?).collect()
    })
}
