//! `KAFKA_…` variables that set one key each. [`super::images`] and [`super::bitnami`] read the other ones.

use super::images::{self, Image};
use super::{BadConfig, Config, Entry, bitnami, kafka};
use std::collections::BTreeMap;

impl Config {
    /// Takes `KAFKA_…` variables as the container images of Apache Kafka do: `_` stands for `.`, `__` for `_`, and
    /// `___` for a hyphen. They write each value into a properties file, so its escapes apply.
    /// It also takes the variables of their start scripts, and reads the files that those name.
    /// Returns the variables that name no key, so that the caller can warn.
    ///
    /// # Errors
    /// A known key does not take the value, or a file that a listener needs cannot be read.
    pub fn merge_environment(
        &mut self,
        variables: impl Iterator<Item = (String, String)>,
    ) -> Result<Vec<String>, BadConfig> {
        let variables: BTreeMap<String, String> = variables.collect();
        let mut entries = Vec::new();
        let mut unknown = Vec::new();
        for (variable, value) in &variables {
            match key_of(variable) {
                Some(name) if kafka::is_known(&name) => {
                    let source = images::source(variable);
                    let value = ottla_text::parse_property_value(&source, value)
                        .map_err(|error| BadConfig::new(&source, error.reason))?;
                    entries.push(Entry { source, name, value });
                }
                Some(_) => unknown.push(variable.clone()),
                None => {}
            }
        }
        self.set_all(entries)?;
        let mut image = Image { config: self, variables: &variables };
        let is_bitnami = bitnami::is_used(&variables);
        if is_bitnami {
            bitnami::complete_listeners(&mut image)?;
        }
        image.complete_listeners(is_bitnami)?;
        image.read_cluster_id()?;
        image.read_stores()?;
        let unreadable_jaas_file = image.read_jaas_option();
        image.read_allowed_urls()?;
        if is_bitnami {
            bitnami::complete_security(&mut image)?;
        }
        // Only at this point have all other sources of users been read.
        match unreadable_jaas_file {
            Some((_, error)) if image.needs_jaas_file() => return Err(error),
            Some((variable, _)) => unknown.push(variable.to_owned()),
            None => {}
        }
        Ok(unknown)
    }
}

/// The key that a variable sets; none for other variables and those of Kafka's start scripts.
fn key_of(variable: &str) -> Option<String> {
    let rest = variable.strip_prefix("KAFKA_CFG_").or(variable.strip_prefix("KAFKA_"))?;
    if ["VERSION", "HOME"].contains(&rest)
        || rest.ends_with("OPTS")
        || rest.starts_with("JMX_")
        || rest.contains("LOG4J_")
        || images::is_script_variable(variable)
        || bitnami::is_script_variable(variable)
    {
        return None;
    }
    let name = rest.replace('_', ".").replace("...", "-").replace("..", "_").to_lowercase();
    // The names of two listeners are usually written with one underscore.
    let joined = name.replacen("name.sasl.ssl.", "name.sasl_ssl.", 1).replacen(
        "name.sasl.plaintext.",
        "name.sasl_plaintext.",
        1,
    );
    Some(if kafka::is_known(&name) { name } else { joined })
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn underscores_stand_for_dots_underscores_and_hyphens() {
        for (variable, key) in [
            ("A__B_SCRAM___SHA___256_SASL_JAAS_CONFIG", "a_b.scram-sha-256.sasl.jaas.config"),
            ("SASL_SSL_PLAIN_SASL_JAAS_CONFIG", "sasl_ssl.plain.sasl.jaas.config"),
            ("SASL_SSL_KEYSTORE_LOCATION", "sasl.ssl.keystore.location"),
            (
                "SASL_PLAINTEXT_SCRAM-SHA-512_SASL_JAAS_CONFIG",
                "sasl_plaintext.scram-sha-512.sasl.jaas.config",
            ),
        ] {
            assert_eq!(
                key_of(&format!("KAFKA_LISTENER_NAME_{variable}")),
                Some(format!("listener.name.{key}"))
            );
        }
    }
}
