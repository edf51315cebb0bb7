//! The values that each key is given. They follow from Kafka's table of keys, and from a list of exceptions.

use std::collections::BTreeMap;

/// The changed value of a number that has no default above 0.
const LARGE_NUMBER: i64 = 100_000_000;

/// A key with its values.
#[derive(Clone, Debug)]
pub struct Case {
    pub(super) key: String,
    /// The program that starts the broker sets the key: it names a port, a folder or a role.
    pub(super) is_own: bool,
    pub(super) default: Option<String>,
    /// Where the type allows it, the value is not in Kafka's own spelling.
    pub(super) changed: Option<String>,
    pub(super) malformed: Option<&'static str>,
}

/// A case for each row of `kafka_keys.tsv`. `changes` is the text of `changes.tsv`.
pub fn cases(keys: &str, changes: &str) -> Vec<Case> {
    let changes: BTreeMap<&str, &str> = changes.lines().filter_map(|line| line.split_once('\t')).collect();
    let case = |row: &str| {
        let [key, type_name, default, values, _, visibility] = Vec::from_iter(row.split('\t'))[..] else {
            return None;
        };
        let exception = changes.get(key).copied();
        let is_own = exception == Some("own");
        let is_text = ["STRING", "LIST", "CLASS", "PASSWORD"].contains(&type_name) && values.is_empty();
        Some(Case {
            key: key.to_owned(),
            is_own,
            default: (default != "null" && !is_own).then(|| default.to_owned()),
            changed: match exception {
                Some("own" | "none") => None,
                Some(value) => Some(value.to_owned()),
                // Kafka shows these as they were written.
                None if visibility == "internal" => Some(match changed(type_name, default, values) {
                    value if type_name == "DOUBLE" => value.parse().unwrap_or(0.0_f64).to_string(),
                    value => value.trim_start_matches('+').to_lowercase(),
                }),
                None => Some(changed(type_name, default, values)),
            },
            malformed: (!is_text).then_some("?"),
        })
    };
    keys.lines().skip(1).filter_map(case).collect()
}

fn changed(type_name: &str, default: &str, values: &str) -> String {
    let mut words = values.trim_start_matches("any case:").split_terminator('|');
    match type_name {
        "BOOLEAN" => if default == "true" { "FALSE" } else { "TRUE" }.to_owned(),
        "DOUBLE" => format!("{:e}", default.parse().unwrap_or(1.0_f64) / 2.0),
        "SHORT" | "INT" | "LONG" => {
            let widest = if type_name == "LONG" { i64::MAX } else { i32::MAX.into() };
            let max = values.split_once("..").and_then(|(_, max)| max.parse().ok()).unwrap_or(widest);
            let number = match default.parse::<i64>().unwrap_or(0) {
                ..1 => LARGE_NUMBER.min(max),
                default if default == max => default - 1,
                default => default + 1,
            };
            format!("+{number}")
        }
        "LIST" => "x, y".to_owned(),
        _ => words.find(|word| !word.eq_ignore_ascii_case(default)).unwrap_or("x").to_owned(),
    }
}
