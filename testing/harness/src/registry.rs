//! `cargo xtask registry`: the schema registry with stock serializers, under `kill -9`, and next to Apicurio.
//! e2e/registry/README.md describes the scenarios.

use crate::files;
use crate::launch::Layout;
use crate::launch::Program;
use clap::ValueEnum;
use registries::Registries;
use serde_json::{Value, json};
use std::time::Instant;

mod compare;
mod consistency;
mod kills;
mod registries;
mod serializers;

/// What to run.
#[derive(clap::Args)]
pub struct Options {
    /// The scenarios [default: all; `secured` only with one node]
    #[arg(value_enum)]
    scenarios: Vec<Scenario>,
    /// One node on a disk, or three on a bucket.
    #[arg(long, default_value = "1", value_parser = ["1", "3"])]
    nodes: String,
    /// Send the same requests to Ottla and to Apicurio instead, and check the list of differences.
    #[arg(long, conflicts_with_all = ["scenarios", "nodes"])]
    compare: bool,
}

#[derive(Clone, Copy, PartialEq, Eq, Debug, ValueEnum)]
enum Scenario {
    /// Stock serializers register, evolve, produce and consume, with `kill -9` in between
    Serializers,
    /// `kill -9` during registrations loses no id and gives none twice
    Kills,
    /// Each address shows what another one has acknowledged, and concurrent registrations agree
    Consistency,
    /// A topic with `confluent.value.schema.validation` refuses bad records of librdkafka
    Validation,
    /// The serializers over TLS with Basic authentication
    Secured,
}

pub(crate) fn run(options: &Options) -> Result<(), String> {
    let program = Program::ottla(None)?;
    if options.compare {
        return compare::run(&program);
    }
    let is_cluster = options.nodes == "3";
    let mut scenarios = options.scenarios.clone();
    if scenarios.is_empty() {
        scenarios.extend(Scenario::value_variants());
        scenarios.retain(|scenario| !is_cluster || *scenario != Scenario::Secured);
    }
    let mut failures = Vec::new();
    for scenario in scenarios {
        let name = format!("{scenario:?}").to_lowercase();
        let begun = Instant::now();
        let folder = files::fresh_folder(&format!("registry/{name}-{}", options.nodes))?;
        let registries = match (scenario, is_cluster) {
            (Scenario::Secured, true) => Err("this scenario needs --nodes 1".to_owned()),
            (Scenario::Secured, false) => Registries::start(Layout::Folder, true, &program, &folder),
            (_, true) => Registries::start(Layout::Bucket(3), false, &program, &folder),
            (_, false) => Registries::start(Layout::Folder, false, &program, &folder),
        };
        match registries.and_then(|mut registries| play(scenario, &mut registries)) {
            Ok(summary) => println!("{name}: ok after {:.0?}: {summary}", begun.elapsed()),
            Err(why) => {
                println!("{name}: FAILED: {why}\nThe logs are in {}", folder.display());
                failures.push(name);
            }
        }
    }
    if failures.is_empty() { Ok(()) } else { Err(format!("failed: {}", failures.join(", "))) }
}

fn play(scenario: Scenario, registries: &mut Registries) -> Result<String, String> {
    let summary = match scenario {
        Scenario::Serializers => serializers::evolve(registries),
        Scenario::Kills => kills::run(registries),
        Scenario::Consistency => consistency::run(&registries.endpoints),
        Scenario::Validation => serializers::validate(registries),
        Scenario::Secured => registries.check_logins().and_then(|()| serializers::evolve(registries)),
    }?;
    registries.check().map(|()| summary)
}

fn expect_equal(what: &str, found: &Value, expected: &Value) -> Result<(), String> {
    if found == expected { Ok(()) } else { Err(format!("{what}: expected {expected}, but found {found}")) }
}

/// The body that registers an Avro record with one optional field of this name and type.
fn avro_body(record: &str, field: &str, field_type: &str) -> Value {
    let fields = json!([{"name": field, "type": ["null", field_type], "default": null}]);
    json!({"schema": json!({"type": "record", "name": record, "fields": fields}).to_string()})
}

/// The Avro or JSON schema in a body, without the order of its keys.
fn parsed_schema(body: &Value) -> Value {
    let text = body["schema"].as_str().unwrap_or_default();
    serde_json::from_str(text).unwrap_or_else(|_| body.clone())
}
