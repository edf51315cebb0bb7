//! The scenarios with the programs of e2e/registry/clients. Each task is a new process, so no client has a cache.

use super::registries::Registries;
use super::{expect_equal, parsed_schema};
use crate::e2e::clients::{self, Client};
use crate::files;
use crate::process::{self, Output};
use serde_json::{Map, Value, json};
use std::time::Duration;

const TASK_LIMIT: Duration = Duration::from_secs(120);
const TYPES: [&str; 3] = ["AVRO", "PROTOBUF", "JSON"];
/// The folders of e2e/registry/schemas whose records are produced.
const REVISIONS: [&str; 2] = ["first", "second"];

/// Each serializer, with the program in e2e/registry/clients.toml that runs it.
const SERIALIZERS: [(&str, &str); 5] = [
    ("python", "python"),
    ("python-headers", "python"),
    ("confluent-js", "node"),
    ("kafkajs", "node"),
    ("franz-go", "franz-go"),
];

/// The names of topics, each with the type of its schemas.
type Topics = Map<String, Value>;

struct Serializer {
    name: &'static str,
    program: Client,
}

impl Serializer {
    /// Installs those whose name begins with the prefix.
    fn prepare(prefix: &str) -> Result<Vec<Serializer>, String> {
        let mut serializers: Vec<Serializer> = Vec::new();
        for (name, program) in SERIALIZERS.into_iter().filter(|(name, _)| name.starts_with(prefix)) {
            let program = clients::load_from("e2e/registry", &[program.to_owned()])?.remove(0);
            if serializers.iter().all(|earlier| earlier.program.name != program.name) {
                program.prepare()?;
            }
            serializers.push(Serializer { name, program });
        }
        Ok(serializers)
    }

    /// The topics to which it writes.
    fn topics(&self) -> Topics {
        TYPES.iter().map(|schema_type| (topic(self.name, schema_type), json!(schema_type))).collect()
    }

    fn can_read(&self, writer: &Serializer, schema_type: &Value) -> bool {
        match writer.name {
            "python-headers" => matches!(self.name, "python" | "python-headers" | "confluent-js"),
            // It writes Protobuf without the message indexes.
            "kafkajs" => schema_type != "PROTOBUF" || self.name == "kafkajs",
            _ => true,
        }
    }

    /// Runs the program, and checks that it reports for each topic what is expected.
    fn run(&self, registries: &Registries, task: &Task, expected: &Value) -> Result<(), String> {
        let url = registries.url(task.endpoint);
        let what = format!("{} through {url}: {}, {} revision", self.name, task.action, task.revision);
        let argument = json!({
            "client": self.name,
            "action": task.action,
            "bootstrap": registries.bootstrap(),
            "registry": url,
            "revision": task.revision,
            "topics": task.topics,
            "records": REVISIONS.len(),
        });
        let mut command = self.program.command()?;
        command.arg(argument.to_string()).env("NO_PROXY", "127.0.0.1").env("no_proxy", "127.0.0.1");
        if let Some(secured) = &registries.secured {
            command.envs(secured.environment.clone());
            let authority = secured.environment.iter().filter(|(name, _)| *name == "E2E_CA");
            command.envs(authority.map(|(_, path)| ("NODE_EXTRA_CA_CERTS", path)));
        }
        let Output { status, stdout, stderr } = process::capture(&mut command, TASK_LIMIT)?;
        let outcome = match (status, serde_json::from_str::<Value>(&stdout)) {
            (None, _) => Err(format!("no end after {TASK_LIMIT:?}")),
            (Some(status), Ok(results)) if status.success() => {
                task.topics.keys().try_for_each(|name| expect_equal(name, &results[name], expected))
            }
            (Some(status), _) => Err(format!("{status}, with the output {stdout:?}")),
        };
        outcome.map_err(|why| format!("{what}: {why}\n{}", stderr.trim()))
    }
}

struct Task {
    action: &'static str,
    revision: &'static str,
    topics: Topics,
    /// The argument of [`Registries::url`].
    endpoint: usize,
}

fn topic(serializer: &str, schema_type: &str) -> String {
    format!("{serializer}-{}", schema_type.to_lowercase())
}

fn read_json(path: &str) -> Result<Value, String> {
    let text = files::read(&process::root().join("e2e/registry/schemas").join(path))?;
    serde_json::from_str(&text).map_err(|e| format!("{path}: {e}"))
}

/// Each serializer writes two revisions, is refused a third, and reads the records of all. Each of these steps uses
/// the next endpoint, and the broker is killed after each revision.
pub(super) fn evolve(registries: &mut Registries) -> Result<String, String> {
    let serializers = Serializer::prepare("")?;
    let produce = |registries: &Registries, step: usize, revision, expected: Value| {
        serializers.iter().enumerate().try_for_each(|(index, serializer)| {
            let task =
                Task { action: "produce", revision, topics: serializer.topics(), endpoint: index + step };
            serializer.run(registries, &task, &expected)
        })
    };
    let mut values = Vec::new();
    for (step, revision) in REVISIONS.into_iter().enumerate() {
        produce(registries, step, revision, json!("produced"))?;
        values.push(read_json(&format!("{revision}/value.json"))?);
        registries.crash()?;
    }
    produce(registries, REVISIONS.len(), "incompatible", json!(409))?;
    check_subjects(registries)?;
    let mut records = 0;
    for (index, reader) in serializers.iter().enumerate() {
        let mut topics = Topics::new();
        for writer in &serializers {
            topics.extend(writer.topics().into_iter().filter(|(_, kind)| reader.can_read(writer, kind)));
        }
        records += topics.len() * values.len();
        let task = Task { action: "consume", revision: "second", topics, endpoint: index };
        reader.run(registries, &task, &json!(values))?;
    }
    Ok(format!("{} serializers in {} formats have read {records} records", serializers.len(), TYPES.len()))
}

/// Each subject has the two revisions with their reference. The same Avro or JSON schema has one id for all clients.
fn check_subjects(registries: &Registries) -> Result<(), String> {
    let endpoint = &registries.endpoints[0];
    for (schema_type, ending) in TYPES.into_iter().zip(["avsc", "proto", "json"]) {
        let mut first_id = None;
        for (name, _) in SERIALIZERS {
            let path = format!("/subjects/{}-value/versions", topic(name, schema_type));
            expect_equal(&path, &endpoint.get(&path)?, &json!([1, 2]))?;
            let latest = endpoint.get(&format!("{path}/latest"))?;
            let reference = &latest["references"][0]["subject"];
            expect_equal(
                &format!("the reference in {path}/2"),
                reference,
                &json!(format!("customer.{ending}")),
            )?;
            if schema_type != "PROTOBUF" {
                let id = first_id.get_or_insert_with(|| latest["id"].clone());
                expect_equal(&format!("the id of {path}/2"), &latest["id"], id)?;
            }
            if schema_type == "JSON" {
                expect_equal(
                    &format!("{path}/2"),
                    &parsed_schema(&latest),
                    &read_json("second/order.json")?,
                )?;
            }
        }
    }
    Ok(())
}

/// librdkafka's producer sends good and bad records to topics that validate them. Only the good ones are stored.
pub(super) fn validate(registries: &Registries) -> Result<String, String> {
    let serializers = Serializer::prepare("python")?;
    let verdicts = json!({
        "serialized": "produced",
        "plain text": "INVALID_RECORD",
        "unknown id": "INVALID_RECORD",
        "id of another subject": "INVALID_RECORD",
        "serialized, afterwards": "produced",
    });
    let value = read_json("first/value.json")?;
    for (endpoint, serializer) in serializers.iter().enumerate() {
        let task = Task { action: "validate", revision: "first", topics: serializer.topics(), endpoint };
        serializer.run(registries, &task, &verdicts)?;
        serializer.run(registries, &Task { action: "consume", ..task }, &json!([value, value]))?;
    }
    Ok("INVALID_RECORD for plain text and wrong ids; records with an id or a GUID pass".to_owned())
}
