//! The dynamic configuration of brokers. It has two layers, as in Kafka: what is set for a broker overrides the default
//! of the cluster.
//!
//! The nodes of a cluster share their data, so a key that is set for one of them is in force on all. It has one value,
//! and stays set until it is deleted for each broker that it was set for.

use crate::config::{Protections, listener_of_store_key};
use crate::memory::config_bytes;
use ottla_types::record::BrokerConfigured;
use std::collections::BTreeMap;

type Configs = BTreeMap<String, String>;

/// In a record, the pair with this key and the id of a broker begins the keys of that broker. A version that knows no
/// layers ignores the key and takes the last value of each other key, which is the one in force. If it writes the
/// record again, this key sorts last, and all keys become defaults.
const BROKER_HEADING: &str = "~broker";

/// A heading whose value has this prefix, and then `KEY=VALUE`, holds a protection that the log remembers. To a version
/// that does not know them, it begins a layer without keys.
const PROTECTION_PREFIX: &str = "kept ";

/// The id of the layer that every broker changes: that of a broker without a cluster, whose id may change.
pub const ANY_BROKER: i32 = -1;

/// Both layers, and the protections of earlier starts.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct BrokerConfigs {
    default: Configs,
    by_broker: BTreeMap<i32, Configs>,
    pub(super) protections: Protections,
}

impl BrokerConfigs {
    /// The default of the cluster.
    pub fn cluster_default(&self) -> &Configs {
        &self.default
    }

    /// The settings of earlier starts that protect the data.
    pub fn protections(&self) -> &Protections {
        &self.protections
    }

    /// What is set for any broker.
    pub fn of_brokers(&self) -> Configs {
        self.by_broker.values().flatten().map(|(key, value)| (key.clone(), value.clone())).collect()
    }

    /// The values of both layers that are in force.
    pub fn in_force(&self) -> Configs {
        let mut configs = self.default.clone();
        configs.append(&mut self.of_brokers());
        configs
    }

    /// The memory of both layers and of their copies in the settings, in bytes.
    pub(super) fn bytes(&self) -> usize {
        3 * self.by_broker.values().chain([&self.default]).map(config_bytes).sum::<usize>()
    }

    /// The keys that a change of this broker begins with.
    pub(super) fn of_broker(&self, id: i32) -> Configs {
        let own = self.by_broker.iter().filter(|(other, _)| is_changed_with(**other, id));
        own.flat_map(|(_, configs)| configs.clone()).collect()
    }

    pub(super) fn with_cluster_default(&self, default: Configs) -> BrokerConfigs {
        BrokerConfigs { default, ..self.clone() }
    }

    /// The layers after the keys of a broker were replaced.
    pub(super) fn with_broker(&self, id: i32, configs: Configs) -> BrokerConfigs {
        let mut by_broker = self.by_broker.clone();
        by_broker.retain(|other, _| !is_changed_with(*other, id));
        for (key, value) in by_broker.values_mut().flatten() {
            if let Some(new) = configs.get(key) {
                value.clone_from(new);
            }
        }
        if !configs.is_empty() {
            by_broker.insert(id, configs);
        }
        BrokerConfigs { by_broker, ..self.clone() }
    }

    /// What a record holds.
    pub fn from_record(record: &BrokerConfigured) -> BrokerConfigs {
        let mut layers = BrokerConfigs::default();
        let mut broker = None;
        for (key, value) in &record.configs {
            if key == BROKER_HEADING {
                let protection = value.strip_prefix(PROTECTION_PREFIX).and_then(|pair| pair.split_once('='));
                layers.protections.extend(protection.map(|(key, value)| (key.to_owned(), value.to_owned())));
                broker = Some(value.parse().unwrap_or(ANY_BROKER));
                continue;
            }
            // Keystores and truststores have no default.
            let layer = match broker.or_else(|| listener_of_store_key(key).map(|_| ANY_BROKER)) {
                Some(id) => layers.by_broker.entry(id).or_default(),
                None => &mut layers.default,
            };
            layer.insert(key.clone(), value.clone());
        }
        layers
    }

    pub(super) fn to_record(&self) -> BrokerConfigured {
        let mut configs: Vec<_> = self.default.clone().into_iter().collect();
        for (id, own) in &self.by_broker {
            configs.push((BROKER_HEADING.to_owned(), id.to_string()));
            configs.extend(own.clone());
        }
        let heading = |(key, value)| (BROKER_HEADING.to_owned(), format!("{PROTECTION_PREFIX}{key}={value}"));
        configs.extend(self.protections.iter().map(heading));
        BrokerConfigured { configs }
    }
}

fn is_changed_with(layer: i32, id: i32) -> bool {
    layer == id || layer == ANY_BROKER || id == ANY_BROKER
}

#[cfg(test)]
mod tests {
    use super::*;

    fn one(key: &str, value: &str) -> Configs {
        Configs::from([(key.to_owned(), value.to_owned())])
    }

    #[test]
    fn a_key_stays_until_it_is_deleted_for_each_broker_that_has_it() {
        let layers = BrokerConfigs::default().with_cluster_default(one("k", "default"));
        let layers = layers.with_broker(1, one("k", "1")).with_broker(2, one("k", "2"));
        assert_eq!(layers.of_broker(1), one("k", "2"));
        let layers = layers.with_broker(3, Configs::new()).with_broker(2, Configs::new());
        assert_eq!(layers.in_force(), one("k", "2"));
        assert_eq!(layers.with_broker(1, Configs::new()).in_force(), one("k", "default"));
        assert_eq!(layers.with_broker(ANY_BROKER, Configs::new()).in_force(), one("k", "default"));
    }

    #[test]
    fn a_version_without_layers_reads_and_writes_the_values_in_force() {
        let layers = BrokerConfigs::default().with_cluster_default(one("k", "default"));
        let layers = layers.with_broker(1, one("k", "1")).with_broker(2, one("l", "2"));
        assert_eq!(BrokerConfigs::from_record(&layers.to_record()), layers);
        let flat: Configs = layers.to_record().configs.into_iter().collect();
        assert_eq!((&*flat["k"], &*flat["l"]), ("1", "2"));
        let rewritten = BrokerConfigs::from_record(&BrokerConfigured { configs: flat.into_iter().collect() });
        assert_eq!(rewritten.cluster_default(), &layers.in_force());
    }

    #[test]
    fn a_keystore_of_a_record_without_layers_belongs_to_the_broker() {
        let configs = one("listener.name.ssl.ssl.keystore.location", "a.p12");
        let layers =
            BrokerConfigs::from_record(&BrokerConfigured { configs: configs.clone().into_iter().collect() });
        assert_eq!(layers.of_broker(7), configs);
        assert!(layers.cluster_default().is_empty());
    }
}
