//! DescribeCluster 0-2: the live brokers. The leader of the log is the controller. A request for controllers
//! (KIP-919) is MISMATCHED_ENDPOINT_TYPE. A former leader that Metadata still names is a fenced broker.

use crate::context::Context;
use crate::peers::routing::{BrokerEndpoint, FORMER_LEADER_TIME};
use crate::security::authorizer::Resource;
use crate::session::Session;
use ottla_types::acl::Operation;
use ottla_wire::ErrorCode;
use ottla_wire::messages::describe_cluster_response::DescribeClusterBroker;
use ottla_wire::messages::{DescribeClusterRequest, DescribeClusterResponse};

/// Endpoint types.
const BROKERS: i8 = 1;
const CONTROLLERS: i8 = 2;

pub(crate) async fn answer(
    ctx: &Context,
    session: &Session,
    request: DescribeClusterRequest,
    _version: i16,
) -> DescribeClusterResponse {
    match request.endpoint_type {
        BROKERS => cluster(ctx, session, &request),
        CONTROLLERS => {
            let why = "this is a broker endpoint, not a controller endpoint";
            refused(ErrorCode::MISMATCHED_ENDPOINT_TYPE, why.to_owned())
        }
        other => {
            let why = format!("unknown endpoint type {other}; use 1 for brokers");
            refused(ErrorCode::UNSUPPORTED_ENDPOINT_TYPE, why)
        }
    }
}

fn cluster(ctx: &Context, session: &Session, request: &DescribeClusterRequest) -> DescribeClusterResponse {
    let brokers = ctx.brokers(session);
    let broker = |BrokerEndpoint { id, host, port, rack }| DescribeClusterBroker {
        broker_id: id,
        host,
        port: port.into(),
        rack,
        ..Default::default()
    };
    let former_leaders = ctx.host.cluster().former_leaders.within(FORMER_LEADER_TIME);
    let absent = brokers.absent(&former_leaders, session.listener_name()).into_iter();
    let fenced = absent
        .filter(|_| request.include_fenced_brokers)
        .map(|endpoint| DescribeClusterBroker { is_fenced: true, ..broker(endpoint) });
    let mut response = DescribeClusterResponse {
        cluster_id: ctx.cluster_id.clone(),
        controller_id: brokers.controller_id,
        brokers: brokers.all.into_iter().map(broker).chain(fenced).collect(),
        ..Default::default()
    };
    if request.include_cluster_authorized_operations {
        response.cluster_authorized_operations = visible_operations(ctx, session);
    }
    response
}

/// The operations that the client may do on the cluster; none if it may not describe it (S-354).
pub(super) fn visible_operations(ctx: &Context, session: &Session) -> i32 {
    let rights = ctx.rights(session);
    if !rights.probes(Operation::Describe, Resource::Cluster) {
        return 0;
    }
    rights.operations(Resource::Cluster)
}

fn refused(error: ErrorCode, why: String) -> DescribeClusterResponse {
    DescribeClusterResponse { error_code: error.0, error_message: Some(why.into()), ..Default::default() }
}
