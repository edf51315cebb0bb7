//! Configuration files: Kafka's `.properties`, or TOML.

use super::{BadConfig, Config, Entry, FLAG_KEYS, FlagKey, Storage, check_all, kafka};
use ottla_core::config::Kind;
use ottla_text::{TextError, parse_properties};
use std::path::Path;

impl Config {
    /// Overrides this configuration with the values of a file in Kafka's format or in TOML. If its name ends neither
    /// with `.properties` nor with `.toml`, its first entry decides.
    ///
    /// # Errors
    /// The file cannot be read or parsed, or has keys or values that are not legal. The text names all of them.
    pub fn merge_file(&mut self, path: &Path) -> Result<(), BadConfig> {
        let source = format!("config file {}", path.display());
        let bytes = std::fs::read(path).map_err(|error| BadConfig::new(&source, error.to_string()))?;
        let text = ottla_text::decode_lossy(&source, &bytes).map_err(bad_text)?;
        let is_toml = match path.extension().map(|ending| ending.to_ascii_lowercase()) {
            Some(ending) if ending == "properties" => false,
            Some(ending) if ending == "toml" => true,
            _ => begins_as_toml(&text),
        };
        if is_toml {
            self.merge_toml(&source, &text)?;
        } else {
            let entry = |(name, value)| Entry { source: source.clone(), name, value };
            self.set_all(
                parse_properties(&source, &text).map_err(bad_text)?.into_iter().map(entry).collect(),
            )?;
        }
        let sets = |key: &str| self.sources.get(key) == Some(&source);
        if self.storage == Storage::Memory && sets("ottla.memory") && sets("log.dirs") {
            let (memory, folder) = if is_toml { ("memory", "data") } else { ("ottla.memory", "log.dirs") };
            let why = format!("'{memory}' cannot be used with '{folder}': remove one of them");
            return Err(BadConfig::new(source, why));
        }
        Ok(())
    }

    fn merge_toml(&mut self, source: &str, text: &str) -> Result<(), BadConfig> {
        let table: toml::Table = text.parse().map_err(|error: toml::de::Error| {
            // The text of the error quotes the line, which may hold a password.
            let before = error.span().and_then(|span| text.get(..span.start)).unwrap_or_default();
            BadConfig::new(source, format!("line {}: {}", before.split('\n').count(), error.message()))
        })?;
        if table.to_string().contains(char::REPLACEMENT_CHARACTER) {
            return Err(BadConfig::new(
                source,
                "a key or value is not UTF-8, but may be Latin-1; save the file as UTF-8",
            ));
        }
        if table.contains_key("data") && table.get("memory").and_then(toml::Value::as_bool) == Some(true) {
            return Err(BadConfig::new(source, "'memory' cannot be used with 'data': remove one of them"));
        }
        check_all(table, |(key, value)| match toml_flag(&key) {
            Some(flag) => flag.set(self, source, &key, &flag_value(source, flag, &key, &value)?),
            None if key == "broker" => self.merge_broker(source, "", value),
            None => {
                let known: Vec<String> = FLAG_KEYS.iter().map(toml_name).collect();
                let known = known.join(", ");
                let why = format!("unknown key '{key}'; valid keys are {known} and the [broker] table");
                Err(BadConfig::new(source, why))
            }
        })
    }

    /// Kafka's dotted names may be quoted or not: TOML reads an unquoted one as nested tables.
    fn merge_broker(&mut self, source: &str, name: &str, value: toml::Value) -> Result<(), BadConfig> {
        match value {
            toml::Value::Table(table) => check_all(table, |(key, value)| {
                let inner = if name.is_empty() { key } else { format!("{name}.{key}") };
                self.merge_broker(source, &inner, value)
            }),
            toml::Value::String(text) => self.set(source, name, &text),
            toml::Value::Array(items) if items.iter().all(toml::Value::is_str) => self.set(
                source,
                name,
                &items.iter().filter_map(toml::Value::as_str).collect::<Vec<_>>().join(","),
            ),
            other => self.set(source, name, &other.to_string()),
        }
    }
}

fn bad_text(error: TextError) -> BadConfig {
    BadConfig::new(&error.name, error.reason)
}

fn toml_name(flag: &FlagKey) -> String {
    flag.flag.replace('-', "_")
}

fn toml_flag(name: &str) -> Option<&'static FlagKey> {
    FLAG_KEYS.iter().find(|flag| toml_name(flag) == name)
}

fn flag_value(source: &str, flag: &FlagKey, key: &str, value: &toml::Value) -> Result<String, BadConfig> {
    let (text, expected) = match flag.kind {
        Kind::Boolean => (value.as_bool().map(|value| value.to_string()), "true or false"),
        Kind::Int(..) | Kind::Long(..) => (value.as_integer().map(|value| value.to_string()), "a number"),
        _ => (value.as_str().map(str::to_owned), "a quoted string"),
    };
    text.ok_or_else(|| BadConfig::new(source, format!("'{key}' must be {expected}")))
}

/// Whether the first entry is the heading of a table, a flag, or a key of the table `broker`. None of these is a key of
/// a properties file.
fn begins_as_toml(text: &str) -> bool {
    let first = text.lines().map(str::trim).find(|line| !line.is_empty() && !line.starts_with('#'));
    let name = first.and_then(|line| line.split('=').next()).unwrap_or_default();
    let name = name.replace(['"', '\'', ' ', '\t'], "");
    name.starts_with('[')
        || name == "broker"
        || toml_flag(&name).is_some()
        || name.strip_prefix("broker.").is_some_and(kafka::is_known)
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::Http;

    #[test]
    fn the_first_entry_tells_toml_from_properties() {
        let toml = [
            "# a\n\n[broker]",
            "listen = \":1\"",
            "log='warn'",
            "broker.\"num.partitions\" = 3",
            "broker = {}",
        ];
        assert_eq!(toml.map(begins_as_toml), [true; 5]);
        let properties =
            ["broker.id=1", "! a\nmemory=1", "log.dirs=\"a\"", "num.partitions 3", "ottla.log=warn", ""];
        assert_eq!(properties.map(begins_as_toml), [false; 6]);
    }

    #[test]
    fn a_file_may_write_kafkas_names_with_or_without_quotes() {
        let mut config = Config::default();
        let text = "listen = \"[::1]:9092\"\nhttp = \"off\"\n[broker]\nnum.partitions = 3\n\"log.retention.ms\" = 1000\n";
        config.merge_toml("test", text).unwrap();
        assert_eq!((config.listen.as_str(), &config.http), ("[::1]:9092", &Http::Off));
        let settings = config.settings().unwrap();
        assert_eq!(
            (settings.num_partitions, settings.value("log.retention.ms").unwrap().as_str()),
            (3, "1000")
        );
    }

    #[test]
    fn a_wrong_key_or_value_is_named() {
        let mut config = Config::default();
        let error = config.set("--set", "num.partition", "3").unwrap_err();
        assert_eq!(
            error.to_string(),
            "--set: unknown configuration key 'num.partition'; did you mean 'num.partitions'?"
        );
        let error = config.merge_toml("config file x", "[broker]\nnum.partitions = 0").unwrap_err();
        assert!(error.to_string().starts_with("config file x: 'num.partitions' cannot be '0'"), "{error}");
        let error = config.merge_toml("config file x", "http = \"9080\"").unwrap_err();
        assert_eq!(error.to_string(), "config file x: 'http': '9080' is neither host:port nor off");
        let error = config.merge_toml("x", "[broker]\nssl.key.password = hunter2").unwrap_err().to_string();
        assert!(error.starts_with("x: line 2: ") && !error.contains("hunter2"), "{error}");
        let error = config.merge_toml("config file x", "port = 1").unwrap_err();
        assert!(error.to_string().contains("unknown key 'port'"), "{error}");
    }
}
