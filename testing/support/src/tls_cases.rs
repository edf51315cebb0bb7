//! Reads e2e/tls/cases.tsv, whose header explains its columns.

use std::collections::BTreeMap;
use std::fs;
use std::path::Path;

/// Settings by their full names, with absolute paths.
pub type Settings = BTreeMap<String, String>;

/// A row of the table.
pub struct Case {
    /// What the row tries.
    pub name: String,
    /// The settings of the broker.
    pub broker: Settings,
    client: Settings,
    /// Whether Java's client works with Apache Kafka.
    pub kafka: bool,
    /// Whether Java's client works with Ottla.
    pub java: bool,
    /// Whether Ottla's commands work with Ottla.
    pub ottla: bool,
    /// A part of Ottla's error message, if it refuses.
    pub message: String,
}

impl Case {
    /// The properties of the client, for a broker on this port.
    pub fn client_at(&self, port: u16) -> Settings {
        let mut settings = self.client.clone();
        settings.insert("bootstrap.servers".to_owned(), format!("localhost:{port}"));
        settings.insert("security.protocol".to_owned(), "SSL".to_owned());
        settings
    }
}

/// The cases of a table, for the files in a folder.
pub fn read(table: &Path, files: &Path) -> Result<Vec<Case>, String> {
    let table = fs::read_to_string(table).map_err(|e| format!("cannot read {}: {e}", table.display()))?;
    let rows = table.lines().filter(|row| !row.is_empty() && !row.starts_with('#'));
    rows.map(|row| case(row, files).map_err(|why| format!("cases.tsv: {row}: {why}"))).collect()
}

/// The text of a properties file.
pub fn properties(settings: &Settings) -> String {
    settings.iter().map(|(key, value)| format!("{key}={value}\n")).collect()
}

fn case(row: &str, files: &Path) -> Result<Case, String> {
    let cells: Vec<&str> = row.split('\t').map(|cell| if cell == "-" { "" } else { cell }).collect();
    let [name, broker, client, kafka, java, ottla, message] = cells[..] else {
        return Err("a row has seven columns".to_owned());
    };
    let verdict = |cell: &str| match cell {
        "yes" | "no" => Ok(cell == "yes"),
        _ => Err("a verdict is yes or no".to_owned()),
    };
    let case = Case {
        name: name.to_owned(),
        broker: settings(&format!("client.auth=required {broker}"), "broker.pem", files)?,
        client: settings(client, "client.pem", files)?,
        kafka: verdict(kafka)?,
        java: verdict(java)?,
        ottla: verdict(ottla)?,
        message: message.to_owned(),
    };
    if case.ottla != case.message.is_empty() {
        return Err("exactly the cases that Ottla refuses have a message".to_owned());
    }
    Ok(case)
}

fn settings(cell: &str, keystore: &str, files: &Path) -> Result<Settings, String> {
    let mut words: Vec<_> = cell.split_whitespace().filter_map(|word| word.split_once('=')).collect();
    for (store, file) in [("keystore", keystore), ("truststore", "ca.crt")] {
        if !words.iter().any(|(key, _)| key.starts_with(store)) {
            words.push((store, file));
        }
    }
    // A file that is missing would be refused by both brokers, and the case would prove nothing.
    let path = |name: &str| fs::canonicalize(files.join(name)).map_err(|e| format!("{name}: {e}"));
    let mut settings = Settings::new();
    for (key, value) in words {
        let mut key = format!("ssl.{key}");
        if key.ends_with("store") {
            settings.insert(format!("{key}.type"), "PEM".to_owned());
            key += ".location";
        }
        let value = match value.strip_prefix('<') {
            Some(name) => fs::read_to_string(path(name)?).map_err(|e| e.to_string())?.replace('\n', " "),
            None if key.ends_with(".location") => path(value)?.display().to_string(),
            None => value.to_owned(),
        };
        settings.insert(key, value);
    }
    Ok(settings)
}
