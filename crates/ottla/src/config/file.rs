//! Configuration files: Kafka's `.properties`, or TOML.

use super::{BadConfig, Config, Durability, Http, Storage, check_all, parse_properties};
use std::path::Path;

impl Config {
    /// Overrides this configuration with the values of a file: Kafka's format if its name ends with `.properties`, else
    /// TOML.
    ///
    /// # Errors
    /// The file cannot be read or parsed, or has keys or values that are not legal. The text names all of them.
    pub fn merge_file(&mut self, path: &Path) -> Result<(), BadConfig> {
        let source = format!("config file {}", path.display());
        let text =
            std::fs::read_to_string(path).map_err(|error| BadConfig::new(&source, error.to_string()))?;
        if path.extension().is_some_and(|ending| ending == "properties") {
            let properties = parse_properties(&source, &text)?;
            return check_all(properties, |(name, value)| self.set(&source, &name, &value));
        }
        self.merge_toml(&source, &text)
    }

    fn merge_toml(&mut self, source: &str, text: &str) -> Result<(), BadConfig> {
        let table: toml::Table = text.parse().map_err(|error: toml::de::Error| {
            // The text of the error quotes the line, which may hold a password.
            let before = error.span().and_then(|span| text.get(..span.start)).unwrap_or_default();
            BadConfig::new(source, format!("line {}: {}", before.split('\n').count(), error.message()))
        })?;
        if table.contains_key("data") && table.get("memory").and_then(toml::Value::as_bool) == Some(true) {
            return Err(BadConfig::new(source, "'memory' cannot be used with 'data': remove one of them"));
        }
        check_all(table, |(key, value)| {
            match key.as_str() {
                "listen" => self.listen = string(source, &key, &value)?,
                "advertise" => self.advertise = Some(string(source, &key, &value)?),
                "http" => self.http = http(source, &string(source, &key, &value)?)?,
                "http_read_only" => self.http_read_only = boolean(source, &key, &value)?,
                "bucket" => self.bucket = Some(string(source, &key, &value)?),
                "bucket_endpoint" => self.bucket_endpoint = Some(string(source, &key, &value)?),
                "archive" => self.archive = boolean(source, &key, &value)?,
                "zone" => self.zone = Some(string(source, &key, &value)?),
                "listen_internal" => self.listen_internal = Some(string(source, &key, &value)?),
                "advertise_internal" => self.advertise_internal = Some(string(source, &key, &value)?),
                "data" => self.set_folder(source, string(source, &key, &value)?.into()),
                "memory" => self.merge_memory(source, &value)?,
                "durability" => self.durability = durability(source, &string(source, &key, &value)?)?,
                "broker" => self.merge_broker(source, "", value)?,
                _ => {
                    let known = "listen, advertise, http, http_read_only, data, memory, bucket, bucket_endpoint, \
                                 archive, zone, listen_internal, advertise_internal, durability and the table [broker]";
                    return Err(BadConfig::new(source, format!("unknown key '{key}'; there are {known}")));
                }
            }
            Ok(())
        })
    }

    fn merge_memory(&mut self, source: &str, value: &toml::Value) -> Result<(), BadConfig> {
        match value.as_bool() {
            Some(true) => self.storage = Storage::Memory,
            Some(false) => {}
            None => return Err(BadConfig::new(source, "'memory' must be true or false")),
        }
        Ok(())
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

fn string(source: &str, key: &str, value: &toml::Value) -> Result<String, BadConfig> {
    let text = value.as_str().map(str::to_owned);
    text.ok_or_else(|| BadConfig::new(source, format!("'{key}' must be a string, in quotes")))
}

fn boolean(source: &str, key: &str, value: &toml::Value) -> Result<bool, BadConfig> {
    value.as_bool().ok_or_else(|| BadConfig::new(source, format!("'{key}' must be true or false")))
}

fn http(source: &str, text: &str) -> Result<Http, BadConfig> {
    text.parse().map_err(|why| BadConfig::new(source, format!("'http': {why}")))
}

fn durability(source: &str, text: &str) -> Result<Durability, BadConfig> {
    match text {
        "disk" => Ok(Durability::Disk),
        "os" => Ok(Durability::Os),
        other => {
            Err(BadConfig::new(source, format!("'durability' cannot be '{other}': it must be disk or os")))
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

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
