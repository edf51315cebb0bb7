//! IncrementalAlterConfigs 0-1: changes configurations key by key (KIP-339), and log levels (resource type 8).
//! Left out: the same as in AlterConfigs, whose file implements both.

pub(crate) use super::alter_configs::{answer_incremental as answer, authorize_incremental as authorize};

use super::OnReplica;
use super::common::config_rows;
use ottla_wire::messages::IncrementalAlterConfigsRequest;

/// Log levels belong to the node that receives the request. All other configuration is in the log.
pub(crate) fn on_replica(request: &IncrementalAlterConfigsRequest) -> OnReplica {
    let has_only_loggers =
        request.resources.iter().all(|one| one.resource_type == config_rows::BROKER_LOGGER);
    if has_only_loggers { OnReplica::Current } else { OnReplica::Forwarded }
}
