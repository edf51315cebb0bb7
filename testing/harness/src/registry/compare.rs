//! `cargo xtask registry --compare`: one script goes to Ottla and to Apicurio, and the differences of the responses
//! must be exactly those of e2e/registry/compare/differences.toml.

use super::registries::Registries;
use crate::launch::Layout;
use crate::launch::Program;
use crate::launch::apicurio::{self, Apicurio};
use crate::{files, process};
use script::Script;
use serde::Deserialize;
use serde_json::Value;
use std::collections::BTreeSet;

mod script;

#[derive(Deserialize)]
#[serde(deny_unknown_fields)]
struct Table {
    difference: Vec<Explanation>,
}

/// One reason for differences.
#[derive(Deserialize)]
#[serde(deny_unknown_fields)]
struct Explanation {
    reason: String,
    follows_confluent: Follower,
    /// Lines of [`differences`], in which `…` stands for any text.
    lines: Vec<String>,
}

/// The registry that does what Confluent's documents or clients say.
#[derive(Deserialize, Clone, Copy, PartialEq, Eq)]
#[serde(rename_all = "kebab-case")]
enum Follower {
    Ottla,
    Apicurio,
    Neither,
    Undocumented,
}

fn read(name: &str) -> Result<String, String> {
    files::read(&process::root().join("e2e/registry/compare").join(name))
}

fn load_explanations() -> Result<Vec<Explanation>, String> {
    let table: Table =
        toml::from_str(&read("differences.toml")?).map_err(|e| format!("differences.toml: {e}"))?;
    Ok(table.difference)
}

pub(super) fn run(program: &Program) -> Result<(), String> {
    let script = Script::parse(&read("requests.txt")?)?;
    let explanations = load_explanations()?;
    let folder = files::fresh_folder("registry/compare")?;
    let ours = script.play(
        &Registries::start(Layout::Folder, false, program, &folder.join("ottla"))?.endpoints[0],
        &folder.join("ottla"),
    )?;
    let theirs =
        script.play(&Apicurio::start(&folder.join("apicurio"))?.endpoint(), &folder.join("apicurio"))?;
    let mut lines = Vec::new();
    for ((name, ours), theirs) in script.names().zip(&ours).zip(&theirs) {
        lines.extend(differences(name, ours, theirs));
    }
    let problems = check(&lines, &explanations);
    if !problems.is_empty() {
        return Err(format!("{}\nThe responses are in {}", problems.join("\n"), folder.display()));
    }
    let against_ottla =
        |one: &&Explanation| matches!(one.follows_confluent, Follower::Apicurio | Follower::Neither);
    for explanation in explanations.iter().filter(against_ottla) {
        println!("Ottla differs from Confluent: {}", explanation.reason);
    }
    println!(
        "{} requests to Ottla and to Apicurio {}: {} differences, all listed, for {} reasons",
        ours.len(),
        apicurio::VERSION,
        lines.len(),
        explanations.len()
    );
    Ok(())
}

/// Lines of the form `REQUEST.FIELD: OTTLA | APICURIO`. If the outcomes differ, the bodies are not compared.
fn differences(name: &str, ours: &Value, theirs: &Value) -> Vec<String> {
    let (Value::Object(our_fields), Value::Object(their_fields)) = (ours, theirs) else {
        return Vec::from_iter((ours != theirs).then(|| format!("{name}: {ours} | {theirs}")));
    };
    if ours["outcome"] != theirs["outcome"] {
        let outcome = |response: &Value| response["outcome"].as_str().unwrap_or_default().to_owned();
        return vec![format!("{name}: {} | {}", outcome(ours), outcome(theirs))];
    }
    let mut lines = Vec::new();
    for key in our_fields.keys().chain(their_fields.keys()).collect::<BTreeSet<_>>() {
        let name = if key == "body" { name.to_owned() } else { format!("{name}.{key}") };
        match (our_fields.get(key), their_fields.get(key)) {
            (Some(ours), Some(theirs)) => lines.extend(differences(&name, ours, theirs)),
            (Some(ours), None) => lines.push(format!("{name}: {ours} | absent")),
            (None, theirs) => lines.extend(theirs.map(|theirs| format!("{name}: absent | {theirs}"))),
        }
    }
    lines
}

/// One line for each difference that is not listed, and for each listed one that does not occur.
fn check(lines: &[String], explanations: &[Explanation]) -> Vec<String> {
    let patterns = || explanations.iter().flat_map(|explanation| &explanation.lines);
    let unlisted = lines.iter().filter(|line| !patterns().any(|pattern| matches(pattern, line)));
    let vanished = patterns().filter(|pattern| !lines.iter().any(|line| matches(pattern, line)));
    let unlisted = unlisted.map(|line| format!("not listed: {line}"));
    unlisted.chain(vanished.map(|pattern| format!("listed, but not found: {pattern}"))).collect()
}

fn matches(pattern: &str, line: &str) -> bool {
    let Some((head, tail)) = pattern.split_once('…') else { return pattern == line };
    let Some(rest) = line.strip_prefix(head) else { return false };
    (0..=rest.len()).filter_map(|start| rest.get(start..)).any(|rest| matches(tail, rest))
}

#[cfg(test)]
mod tests {
    use super::*;
    use serde_json::json;

    #[test]
    fn differences_name_the_field_and_both_values() {
        let ours = json!({"outcome": "200", "body": {"id": "a", "version": 1, "guid": "G"}});
        let theirs = json!({"outcome": "200", "body": {"version": 2, "id": "a", "extra": []}});
        let expected = ["r.extra: absent | []", "r.guid: \"G\" | absent", "r.version: 1 | 2"];
        assert_eq!(differences("r", &ours, &theirs), expected);
        assert_eq!(differences("r", &ours, &json!({"outcome": "404 40401"})), ["r: 200 | 404 40401"]);
        assert!(differences("r", &ours, &ours).is_empty());
    }

    #[test]
    fn an_unlisted_and_a_vanished_difference_are_problems() {
        let lines = ["….guid: … | absent", "b: 200 | 500"].map(str::to_owned).to_vec();
        let listed = [Explanation { reason: String::new(), follows_confluent: Follower::Ottla, lines }];
        let found = ["a.guid: \"é\" | absent", "b: 200 | 500 50001"].map(str::to_owned);
        assert_eq!(
            check(&found, &listed),
            ["not listed: b: 200 | 500 50001", "listed, but not found: b: 200 | 500"]
        );
    }

    #[test]
    fn the_committed_files_are_well_formed() {
        Script::parse(&read("requests.txt").unwrap()).unwrap();
        assert!(
            load_explanations().unwrap().iter().all(|one| !one.reason.is_empty() && !one.lines.is_empty())
        );
    }
}
