//! Plays the sections of script.txt, whose first lines describe its language.

use crate::compatibility::session::{Session, has_error};
use crate::compatibility::{here, wait_for};
use base64::Engine;
use base64::engine::general_purpose::STANDARD;
use ottla_wire::batch::{BatchBuilder, Header, NewRecord};
use ottla_wire::codec::Compression;
use serde_json::{Value, json};
use std::collections::BTreeMap;

/// Plays with one prefix of names, and remembers the values that it took from responses.
pub(crate) struct Player {
    prefix: &'static str,
    variables: BTreeMap<String, Value>,
}

impl Player {
    pub(crate) fn new(prefix: &'static str) -> Player {
        Player { prefix, variables: BTreeMap::new() }
    }

    /// `producer` sends the requests of Produce if it is given. Returns the exchanges.
    pub(crate) fn play(
        &mut self,
        section: &str,
        main: &mut Session,
        mut producer: Option<&mut Session>,
    ) -> Vec<Value> {
        let script = std::fs::read_to_string(here("script.txt")).unwrap().replace("\n    ", " ");
        let lines = script.lines().skip_while(|line| *line != format!("== {section}")).skip(1);
        let lines = lines.take_while(|line| !line.starts_with("== "));
        let mut exchanges = Vec::new();
        for line in lines.filter(|line| !line.is_empty() && !line.starts_with('#')) {
            let (count, line) =
                line.split_once(" times ").map_or((1_u32, line), |(n, rest)| (n.parse().unwrap(), rest));
            let session = producer.as_deref_mut().filter(|_| line.starts_with("Produce ")).unwrap_or(main);
            for index in 0..count {
                self.variables.insert("$index".to_owned(), Value::from(index));
                exchanges.push(self.play_line(&line.replace('~', self.prefix), session));
            }
        }
        assert!(!exchanges.is_empty(), "script.txt has no section {section}");
        exchanges
    }

    fn play_line(&mut self, line: &str, session: &mut Session) -> Value {
        let (head, rest) = line.split_at(line.find('{').unwrap());
        let (body, options) = rest.split_at(rest.rfind('}').unwrap() + 1);
        let (api, target) = head.trim().split_once(' ').unwrap();
        let options: Vec<_> = options.split_whitespace().map(|word| word.split_once('=').unwrap()).collect();
        let values_of = |name| options.iter().filter(move |(key, _)| *key == name).map(|(_, value)| *value);
        let mut exchange = json!({
            "api": api,
            "request": self.fill(serde_json::from_str(body).unwrap_or_else(|error| panic!("{line}: {error}"))),
            "without": values_of("without").flat_map(|names| names.split(',')).collect::<Vec<_>>(),
        });
        if target.starts_with('/') {
            exchange["path"] = target.into();
        } else {
            exchange["version"] = target.parse::<i16>().unwrap().into();
        }
        let mut response = Value::Null;
        wait_for(line, || {
            response = session.answer(&exchange);
            values_of("until").all(|pointer| response.pointer(pointer).is_some())
        });
        assert!(!has_error(&response), "{line}: {response}");
        for (name, pointer) in options.iter().filter(|(name, _)| name.starts_with('$')) {
            let value = response.pointer(pointer).unwrap_or_else(|| panic!("{line}: {response}"));
            self.variables.insert((*name).to_owned(), value.clone());
        }
        exchange["response"] = response;
        exchange
    }

    fn fill(&self, value: Value) -> Value {
        match value {
            Value::String(name) if name.starts_with('$') => self.variables[&name].clone(),
            Value::Array(elements) => elements.into_iter().map(|element| self.fill(element)).collect(),
            Value::Object(fields) => {
                let fill = |(name, field)| match self.fill(field) {
                    description if name == "records" => (name, batch(&description)),
                    field => (name, field),
                };
                Value::Object(fields.into_iter().map(fill).collect())
            }
            other => other,
        }
    }
}

fn batch(description: &Value) -> Value {
    let number = |name: &str, default| description[name].as_i64().unwrap_or(default);
    let compression = if description["gzip"] == true { Compression::Gzip } else { Compression::None };
    let mut batch = BatchBuilder::new(compression)
        .producer(number("producer", -1), number("epoch", -1) as i16, number("sequence", -1) as i32)
        .transactional(description["transactional"] == true);
    for index in 0..number("count", 1) {
        let value = description["value"].as_str().unwrap().repeat(number("repeat", 1) as usize);
        batch.push(&NewRecord {
            timestamp: number("time", 1000) + index,
            key: Some(format!("key-{index}").as_bytes()),
            value: Some(value.as_bytes()),
            headers: &[Header { key: b"header", value: Some(b"text") }],
        });
    }
    STANDARD.encode(batch.build().unwrap()).into()
}
