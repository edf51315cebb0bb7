//! Bootstrap addresses as they are copied from a broker's `listeners`: with the name of a listener in front.

use crate::failure::Failure;
use ottla_client::{Properties, Security};
use std::path::Path;

const DEFAULT_ADDRESS: &str = "127.0.0.1:9092";

/// The beginnings of the keys that the commands read.
const KNOWN_KEYS: [&str; 7] =
    ["security.protocol", "sasl.", "ssl.", "client.id", "schema.registry.", "basic.auth.", "bearer.auth."];

/// Checks a client config file that names no broker, before the default address stands in for one.
pub(crate) fn check_file_without_servers(path: &Path, properties: &Properties) -> Result<(), Failure> {
    let names_servers = |key: &&String| {
        let key = key.to_ascii_lowercase();
        let is_typo = strsim::osa_distance(&key, "bootstrap.servers") <= 4;
        is_typo || key.contains("bootstrap") || key.contains("broker.list") || key.ends_with("brokers")
    };
    let is_known = |key: &String| KNOWN_KEYS.iter().any(|known| key.starts_with(known));
    let problem = match properties.keys().find(names_servers) {
        Some(key) => format!("has the key {key:?}, but not bootstrap.servers"),
        None if !properties.keys().any(is_known) => "has no client property that Ottla recognizes".to_owned(),
        None => return Ok(()),
    };
    Err(Failure::usage(format!("{} {problem}, so it does not identify a cluster", path.display()))
        .remedy("Add bootstrap.servers=HOST:PORT to it, or use --bootstrap-server."))
}

/// The addresses of the flag, else of the properties, without the names of listeners.
///
/// Kafka's Java client ignores such a name. Here the name of a security protocol adds its TLS or SASL to the
/// properties, so that nothing is sent unencrypted to an `SSL://` address. It never removes either.
pub(crate) fn addresses(flag: Option<&str>, properties: &mut Properties) -> Result<String, Failure> {
    let list = flag.or(properties.get("bootstrap.servers").map(String::as_str)).unwrap_or(DEFAULT_ADDRESS);
    let (mut has_tls, mut has_sasl) = Security::protocol(properties)?;
    let mut addresses = Vec::new();
    for item in list.split(',').map(str::trim) {
        let (listener, address) = item.split_once("://").unwrap_or(("", item));
        let listener = listener.to_ascii_uppercase();
        if ["HTTP", "HTTPS"].contains(&listener.as_str()) {
            return Err(Failure::new(format!("{item:?} is the address of a web server, not of a broker"))
                .remedy("Specify the HOST:PORT that Kafka clients use, such as localhost:9092."));
        }
        has_tls |= ["SSL", "SASL_SSL", "KAFKA+SSL"].contains(&listener.as_str());
        if ["SASL_PLAINTEXT", "SASL_SSL"].contains(&listener.as_str()) {
            if !properties.keys().any(|key| key.starts_with("sasl.")) {
                return Err(Failure::new(format!("{item} requires a login"))
                    .remedy("Use --sasl-user and --sasl-password-file, or --command-config."));
            }
            has_sasl = true;
        }
        addresses.push(address.trim_end_matches('/'));
    }
    let addresses = addresses.join(",");
    if (has_tls, has_sasl) != Security::protocol(properties)? {
        let protocol = match (has_tls, has_sasl) {
            (true, true) => "SASL_SSL",
            (true, false) => "SSL",
            (false, _) => "SASL_PLAINTEXT",
        };
        properties.insert("security.protocol".to_owned(), protocol.to_owned());
    }
    Ok(addresses)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_name_of_a_listener_adds_security_and_never_removes_it() {
        for (list, given, expected) in [
            ("PLAINTEXT://a:1, internal://b:2/", "PLAINTEXT", "PLAINTEXT"),
            ("PLAINTEXT://a:1,b:2", "SASL_SSL", "SASL_SSL"),
            ("ssl://a:1,b:2", "PLAINTEXT", "SSL"),
            ("a:1,SSL://b:2", "SASL_PLAINTEXT", "SASL_SSL"),
            ("SASL_SSL://a:1,b:2", "SASL_PLAINTEXT", "SASL_SSL"),
            ("SASL_PLAINTEXT://a:1,b:2", "PLAINTEXT", "SASL_PLAINTEXT"),
        ] {
            let pairs =
                [("security.protocol", given), ("sasl.mechanism", "PLAIN"), ("bootstrap.servers", list)];
            let mut properties = pairs.map(|(key, value)| (key.to_owned(), value.to_owned())).into();
            assert_eq!(addresses(None, &mut properties).unwrap(), "a:1,b:2");
            assert_eq!(properties["security.protocol"], expected, "{list} with {given}");
        }
    }
}
