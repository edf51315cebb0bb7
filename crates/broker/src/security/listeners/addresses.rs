//! Parses `listeners`, `advertised.listeners` and `listener.security.protocol.map`.

use super::error::ListenerError;
use super::{AdvertisedAddress, ListenerConfig};
use crate::security::protocol::SecurityProtocol;
use ottla_core::config::Settings;
use std::collections::{BTreeMap, BTreeSet};
use std::net::SocketAddr;

impl ListenerConfig {
    /// The listeners that the settings describe. Without `listeners` there is one, PLAINTEXT, at `default_bind`.
    ///
    /// # Errors
    /// The settings are not legal.
    pub fn all(settings: &Settings, default_bind: &str) -> Result<Vec<ListenerConfig>, ListenerError> {
        let text = |key: &str| settings.value(key).unwrap_or_default();
        let protocols = protocols(&text("listener.security.protocol.map"))?;
        let listeners = text("listeners");
        let given = if ottla_core::config::list_items(&listeners).next().is_none() {
            vec![("PLAINTEXT".to_owned(), default_bind.to_owned())]
        } else {
            entries("listeners", &listeners)?
        };
        check_distinct(&given)?;
        let mut advertised = advertised(&text("advertised.listeners"), &given)?;
        let config = |(name, bind): (String, String)| {
            let unknown = || ListenerError::Protocol(format!("the listener {name} has no entry"));
            let protocol = *protocols.get(&name).ok_or_else(unknown)?;
            let named = || host_name(&bind).filter(|_| protocol.has_tls() && !listeners.trim().is_empty());
            let advertised = advertised.remove(&name).or_else(named);
            Ok(ListenerConfig { name, protocol, bind, advertised })
        };
        given.into_iter().map(config).collect()
    }
}

/// The host of `host:port` if it is a name. Clients of TLS need it, because certificates seldom have addresses.
fn host_name(address: &str) -> Option<AdvertisedAddress> {
    let (host, _) = address.rsplit_once(':').filter(|_| address.parse::<SocketAddr>().is_err())?;
    Some(AdvertisedAddress { host: host.to_owned(), port: 0 })
}

/// The protocol of each listener name.
fn protocols(map: &str) -> Result<BTreeMap<String, SecurityProtocol>, ListenerError> {
    let mut protocols = BTreeMap::new();
    for entry in map.split(',').map(str::trim).filter(|entry| !entry.is_empty()) {
        let wrong = || ListenerError::Protocol(format!("'{entry}' is not NAME:PROTOCOL"));
        let (name, protocol) = entry.split_once(':').ok_or_else(wrong)?;
        let known = SecurityProtocol::ALL.into_iter();
        let protocol = known.clone().find(|known| known.name().eq_ignore_ascii_case(protocol.trim()));
        let protocol = protocol.ok_or_else(|| {
            let all = SecurityProtocol::ALL.map(SecurityProtocol::name).join(", ");
            ListenerError::Protocol(format!("'{entry}': the protocol must be one of {all}"))
        })?;
        protocols.insert(name.trim().to_uppercase(), protocol);
    }
    Ok(protocols)
}

/// The entries of a list of listeners: name and `host:port`. An empty host is the wildcard address.
fn entries(key: &'static str, list: &str) -> Result<Vec<(String, String)>, ListenerError> {
    let mut entries = Vec::new();
    for entry in list.split(',').map(str::trim).filter(|entry| !entry.is_empty()) {
        let wrong = || ListenerError::Entry { key, entry: entry.to_owned() };
        let (name, address) = entry.split_once("://").ok_or_else(wrong)?;
        let (host, port) = address.rsplit_once(':').ok_or_else(wrong)?;
        if name.is_empty() || port.parse::<u16>().is_err() || (host.contains(':') && !host.starts_with('[')) {
            return Err(wrong());
        }
        let host = if host.is_empty() { "0.0.0.0" } else { host };
        entries.push((name.to_uppercase(), format!("{host}:{port}")));
    }
    Ok(entries)
}

/// Checks that names are distinct, and ports too, but for one IPv4 and one IPv6 address on the same port (S-10).
fn check_distinct(listeners: &[(String, String)]) -> Result<(), ListenerError> {
    let mut names = BTreeSet::new();
    let mut ports = BTreeSet::new();
    for (name, address) in listeners {
        if !names.insert(name) {
            return Err(ListenerError::Clash(format!("the name {name} appears twice")));
        }
        let (host, port) = address.rsplit_once(':').unwrap_or((address, "0"));
        if port != "0" && !ports.insert((port, host.starts_with('['))) {
            return Err(ListenerError::Clash(format!("the port {port} appears twice")));
        }
    }
    Ok(())
}

/// The advertised address of each listener that has one.
fn advertised(
    list: &str,
    listeners: &[(String, String)],
) -> Result<BTreeMap<String, AdvertisedAddress>, ListenerError> {
    let mut addresses = BTreeMap::new();
    for (name, address) in entries("advertised.listeners", list)? {
        if listeners.iter().all(|(listener, _)| *listener != name) {
            return Err(ListenerError::Advertised(format!("there is no listener {name}")));
        }
        let (host, port) = address.rsplit_once(':').unwrap_or((&address, "0"));
        let host = host.trim_matches(['[', ']']);
        if ["0.0.0.0", "::"].contains(&host) {
            let why =
                format!("clients cannot connect to {host}; specify the host name or address that they use");
            return Err(ListenerError::Advertised(why));
        }
        let port = port.parse().unwrap_or(0);
        let address = AdvertisedAddress { host: host.to_owned(), port };
        if addresses.insert(name.clone(), address).is_some() {
            return Err(ListenerError::Advertised(format!("the name {name} appears twice")));
        }
    }
    Ok(addresses)
}

#[cfg(test)]
mod tests {
    use super::*;

    fn configs(given: &[(&str, &str)]) -> Result<Vec<ListenerConfig>, String> {
        let given = given.iter().map(|(key, value)| ((*key).to_owned(), (*value).to_owned())).collect();
        let settings = Settings::from_configs(&given).unwrap();
        ListenerConfig::all(&settings, "127.0.0.1:9092").map_err(|error| error.to_string())
    }

    #[test]
    fn s_10_s_11_listeners_have_names_protocols_and_addresses() {
        let all = configs(&[
            ("listeners", "plaintext://:9092, OUT://[::1]:9093,IN://0.0.0.0:0"),
            ("listener.security.protocol.map", "PLAINTEXT:PLAINTEXT,OUT:SASL_SSL,IN:SSL"),
        ]);
        let all = all.unwrap();
        let shown: Vec<_> = all.iter().map(|one| (&*one.name, one.protocol.name(), &*one.bind)).collect();
        assert_eq!(
            shown,
            [
                ("PLAINTEXT", "PLAINTEXT", "0.0.0.0:9092"),
                ("OUT", "SASL_SSL", "[::1]:9093"),
                ("IN", "SSL", "0.0.0.0:0"),
            ]
        );
        assert_eq!(configs(&[]).unwrap()[0].bind, "127.0.0.1:9092");
        assert!(configs(&[("listeners", "PLAINTEXT://0.0.0.0:9092,SSL://[::]:9092")]).is_ok());
        for wrong in [
            "PLAINTEXT://:9092,PLAINTEXT://:9093",
            "PLAINTEXT://:9092,SSL://:9092",
            "OTHER://:9092",
            "PLAINTEXT:9092",
            "PLAINTEXT://host",
            "PLAINTEXT://::1:9092",
            "PLAINTEXT://:99999",
        ] {
            assert!(configs(&[("listeners", wrong)]).is_err(), "{wrong}");
        }
    }

    #[test]
    fn s_12_advertised_addresses() {
        let of = |advertised: &str| {
            let given = [("listeners", "PLAINTEXT://:0,SSL://:0"), ("advertised.listeners", advertised)];
            configs(&given).map(|all| all[1].advertised.clone().map(|address| (address.host, address.port)))
        };
        assert_eq!(of("SSL://broker.example:443"), Ok(Some(("broker.example".to_owned(), 443))));
        assert_eq!(of("SSL://[2001:db8::1]:0,PLAINTEXT://a:0"), Ok(Some(("2001:db8::1".to_owned(), 0))));
        assert_eq!(of(""), Ok(None));
        let named = configs(&[("listeners", "SSL://broker.example:1")]).unwrap();
        assert_eq!(named[0].advertised.as_ref().unwrap().host, "broker.example");
        for wrong in ["SSL://0.0.0.0:9", "SSL://[::]:9", "OTHER://a:1", "SSL://a:1,SSL://b:1", "SSL://:9"] {
            assert!(of(wrong).is_err(), "{wrong}");
        }
    }
}
