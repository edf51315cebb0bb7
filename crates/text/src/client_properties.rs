//! The config file of a Kafka client. Java's has escapes, and librdkafka's has none, so its keys decide how it is read.

use crate::whole::NOT_UNICODE;
use crate::{TextError, decode_lossy, parse_properties};
use std::collections::BTreeMap;

/// The connection keys that Java's clients don't have.
const LIBRDKAFKA_KEYS: [&str; 8] = [
    "metadata.broker.list",
    "sasl.mechanisms",
    "sasl.username",
    "sasl.password",
    "ssl.ca.location",
    "ssl.certificate.location",
    "ssl.key.location",
    "sasl.oauthbearer.method",
];
/// The beginnings of those that librdkafka doesn't have.
const JAVA_KEYS: [&str; 4] = ["sasl.jaas.config", "ssl.truststore.", "ssl.keystore.type", "ssl.keystore.key"];

/// Reads a file as kcat does if it is one for librdkafka, and otherwise as Java does.
///
/// # Errors
/// Those of [`crate::read_properties`].
pub fn read_client_properties(source: &str, bytes: &[u8]) -> Result<BTreeMap<String, String>, TextError> {
    let text = decode_lossy(source, bytes)?;
    let lines = text
        .lines()
        .flat_map(|line| line.split('\r'))
        .map(str::trim)
        .zip(1..)
        .filter(|(line, _)| !line.is_empty() && !line.starts_with('#'));
    let entries: Option<Vec<_>> = lines
        .map(|(line, number)| line.split_once('=').map(|(name, value)| (name.trim(), value.trim(), number)))
        .collect();
    let is_for_librdkafka = |entries: &Vec<(&str, &str, usize)>| {
        entries.iter().any(|(name, ..)| LIBRDKAFKA_KEYS.contains(name))
            && !entries.iter().any(|(name, ..)| JAVA_KEYS.iter().any(|key| name.starts_with(key)))
    };
    let Some(entries) = entries.filter(is_for_librdkafka) else {
        return parse_properties(source, &text);
    };
    let entry = |(name, value, number): (&str, &str, usize)| match value.contains(char::REPLACEMENT_CHARACTER)
    {
        true => Err(TextError::new(source, format!("line {number}: {NOT_UNICODE}"))),
        false => Ok((name.to_owned(), value.to_owned())),
    };
    entries.into_iter().map(entry).collect()
}

#[cfg(test)]
mod tests {
    use super::*;

    fn value(file: &str, key: &str) -> String {
        read_client_properties("x", file.as_bytes()).unwrap()[key].clone()
    }

    #[test]
    fn a_file_for_librdkafka_has_no_escapes_and_no_trailing_blanks() {
        let file = "\u{feff}# kcat\r\nsasl.username = ada \r\nsasl.password=a\\tb\\\r\nssl.ca.location=C:\\users\\ca\r\n";
        assert_eq!(value(file, "sasl.username"), "ada");
        assert_eq!(value(file, "sasl.password"), r"a\tb\");
        assert_eq!(value(file, "ssl.ca.location"), r"C:\users\ca");
    }

    #[test]
    fn any_other_file_is_read_as_java_does() {
        assert_eq!(
            value("ssl.truststore.location=C:\\\\ca\nsasl.username=ada", "ssl.truststore.location"),
            r"C:\ca"
        );
        assert_eq!(value("sasl.username: ada\nsasl.password=a\\tb", "sasl.password"), "a\tb");
        assert_eq!(value("sasl.username=ada\rsasl.password=b", "sasl.password"), "b");
    }
}
