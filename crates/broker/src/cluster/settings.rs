//! The settings that a node must share with its cluster, and the message in which it declares them to the leader.

use crate::peers::network::ClusterKey;
use crate::security::listeners::{ListenerConfig, ListenerError};
use ottla_core::config::Settings;
use ottla_types::record::SharedSettings;
use ottla_wire::messages::BrokerRegistrationRequest;
use prost::Message;
use std::collections::BTreeMap;
use std::io;

/// The tagged field of a BrokerRegistration.
const TAG: u32 = 10_000;

#[derive(Clone, PartialEq, Message)]
struct Declaration {
    #[prost(int32, tag = "1")]
    version: i32,
    #[prost(btree_map = "string, string", tag = "2")]
    values: BTreeMap<String, String>,
}

/// The settings of a node that must be equal on all nodes. Secrets are digests, salted with the cluster's secret.
///
/// # Errors
/// The listeners are not legal.
pub fn shared_settings(settings: &Settings, key: &ClusterKey) -> Result<SharedSettings, ListenerError> {
    let listeners = ListenerConfig::all(settings, "")?.into_iter();
    let listeners = listeners.map(|listener| (listener.name, listener.protocol.name())).collect();
    Ok(ottla_core::nodes::shared_settings(settings, &listeners, &|secret| key.digest(secret)))
}

pub(super) fn declare(request: &mut BrokerRegistrationRequest, settings: &SharedSettings) {
    let declaration =
        Declaration { version: settings.version, values: settings.values.iter().cloned().collect() };
    request.unknown_tags.push(TAG, declaration.encode_to_vec().into());
}

pub(super) fn declared(request: &BrokerRegistrationRequest) -> io::Result<SharedSettings> {
    let field = request.unknown_tags.iter().find(|(tag, _)| *tag == TAG);
    let (_, bytes) = field.ok_or_else(|| io::Error::other("the node has not declared its settings"))?;
    let Declaration { version, values } = Declaration::decode(&bytes[..])?;
    Ok(SharedSettings { version, values: values.into_iter().collect() })
}
