//! ListConfigResources 0-1: what has a configuration (KIP-1142). Version 0 lists subscriptions of client metrics only.

use super::common::authorization::CLUSTER_DENIED;
use super::common::authorization::Verdict;
use super::common::config_rows::{BROKER, BROKER_LOGGER, CLIENT_METRICS, GROUP, TOPIC};
use crate::context::Context;
use crate::host::HostError;
use crate::security::authorizer::{Resource, Rights};
use crate::session::Session;
use crate::work::pieces::Piece;
use ottla_core::Shard;
use ottla_core::catalog::{Catalog, NamedConfigs};
use ottla_types::Millis;
use ottla_types::acl::Operation;
use ottla_wire::messages::list_config_resources_response::ConfigResource;
use ottla_wire::messages::{ListConfigResourcesRequest, ListConfigResourcesResponse};
use ottla_wire::{ErrorCode, Text};
use std::ops::Bound;

/// The types that have configurations.
const TYPES: [i8; 5] = [TOPIC, BROKER, BROKER_LOGGER, CLIENT_METRICS, GROUP];

/// Needs DESCRIBE_CONFIGS on the cluster (S-361).
pub(crate) fn authorize(
    _request: &mut ListConfigResourcesRequest,
    rights: &Rights<'_>,
    _version: i16,
) -> Verdict<ListConfigResourcesResponse> {
    let allowed = rights.allows(Operation::DescribeConfigs, Resource::Cluster);
    Verdict::when(allowed, || refused(ErrorCode(CLUSTER_DENIED)))
}

pub(crate) async fn answer(
    ctx: &Context,
    _session: &Session,
    request: ListConfigResourcesRequest,
    version: i16,
) -> Result<ListConfigResourcesResponse, HostError> {
    let mut wanted = request.resource_types.to_vec();
    wanted.sort_unstable();
    wanted.dedup();
    let mut types = match (version, &wanted[..]) {
        (0, _) => vec![CLIENT_METRICS],
        (_, []) => TYPES.to_vec(),
        (..) => wanted,
    };
    if types.iter().any(|wanted| !TYPES.contains(wanted)) {
        return Ok(refused(ErrorCode::UNSUPPORTED_VERSION));
    }
    types.sort_unstable();
    let rows = ctx.rows();
    let mut config_resources = Vec::new();
    for resource_type in types {
        let names = match resource_type {
            TOPIC => rows.topics(|topic| Text::from(topic.name.as_str())).await?,
            CLIENT_METRICS => names(ctx, Catalog::client_metrics).await?,
            GROUP => names(ctx, Catalog::group_configs).await?,
            _ => vec![Text::from(ctx.node_id.to_string())],
        };
        let resource = |resource_name| ConfigResource { resource_name, resource_type, ..Default::default() };
        config_resources.extend(names.into_iter().map(resource));
    }
    Ok(ListConfigResourcesResponse { config_resources, ..Default::default() })
}

/// The names in one table of configurations.
async fn names(ctx: &Context, table: fn(&Catalog) -> &NamedConfigs) -> Result<Vec<Text>, HostError> {
    let scan = move |shard: &Shard, _: Millis, first: String, piece: &mut Piece<Text>| {
        let names =
            table(shard.catalog()).range((Bound::Included(first), Bound::Unbounded)).map(|(name, _)| name);
        piece.fill(names, |piece, name| piece.push(name.as_str().into(), name.len())).cloned()
    };
    ctx.rows().scan(scan).await
}

fn refused(code: ErrorCode) -> ListConfigResourcesResponse {
    ListConfigResourcesResponse { error_code: code.0, ..Default::default() }
}
