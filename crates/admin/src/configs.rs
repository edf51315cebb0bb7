//! DescribeConfigs and IncrementalAlterConfigs for one resource.

use ottla_types::erasure::ERASURE;
use ottla_types::spare::SPARES;
use ottla_wire::messages::describe_configs_request::DescribeConfigsResource;
use ottla_wire::messages::incremental_alter_configs_request::{AlterConfigsResource, AlterableConfig};
use ottla_wire::messages::{DescribeConfigsRequest, IncrementalAlterConfigsRequest};

/// Operations of IncrementalAlterConfigs.
const SET: i8 = 0;
const DELETE: i8 = 1;

/// The log levels that brokers accept (KIP-412), the most verbose first.
pub const LOG_LEVELS: [&str; 6] = ["TRACE", "DEBUG", "INFO", "WARN", "ERROR", "FATAL"];
/// The logger that all others inherit their level from.
pub const ROOT_LOGGER: &str = "root";

/// What has a configuration, with its number in the protocol.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum ConfigResourceType {
    /// A topic, by its name.
    Topic = 2,
    /// A broker by its id; the empty name stands for the defaults of all brokers.
    Broker = 4,
    /// The log levels of a broker, by its id. Only that broker answers.
    Loggers = 8,
    /// A group by its name. It need not exist.
    Group = 32,
    /// The requests of `ottla erase`, which only Ottla has.
    Erasure = ERASURE as isize,
    /// The spares of a cluster, which only Ottla has.
    Spares = SPARES as isize,
}

/// Asks for all keys of a resource.
pub fn describe(resource_type: ConfigResourceType, name: &str) -> DescribeConfigsRequest {
    let resource = DescribeConfigsResource {
        resource_type: resource_type as i8,
        resource_name: name.into(),
        configuration_keys: None,
        ..Default::default()
    };
    DescribeConfigsRequest { resources: vec![resource], ..Default::default() }
}

/// Sets the keys that have a value and deletes the others, all or none.
pub fn alter<'a>(
    resource_type: ConfigResourceType,
    name: &str,
    changes: impl IntoIterator<Item = (&'a str, Option<&'a str>)>,
) -> IncrementalAlterConfigsRequest {
    let configs = changes.into_iter().map(|(key, value)| AlterableConfig {
        name: key.into(),
        config_operation: if value.is_some() { SET } else { DELETE },
        value: value.map(Into::into),
        ..Default::default()
    });
    let resource = AlterConfigsResource {
        resource_type: resource_type as i8,
        resource_name: name.into(),
        configs: configs.collect(),
        ..Default::default()
    };
    IncrementalAlterConfigsRequest { resources: vec![resource], ..Default::default() }
}

/// Where a value comes from, by the number in a DescribeConfigs response.
pub fn source_name(source: i8) -> &'static str {
    match source {
        1 => "topic",
        2 => "broker",
        3 => "cluster",
        4 => "static",
        5 => "default",
        8 => "group",
        _ => "unknown",
    }
}
