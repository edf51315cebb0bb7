//! A DescribeConfigs whose only resource has the type [`SPARES`] lists the spares of the cluster.

use crate::context::Context;
use ottla_types::spare::SPARES;
use ottla_wire::messages::DescribeConfigsResponse;
use ottla_wire::messages::describe_configs_response::{DescribeConfigsResourceResult, DescribeConfigsResult};

pub(super) fn answer(ctx: &Context) -> DescribeConfigsResponse {
    let rows = ctx.health.spares().into_iter().map(|spare| DescribeConfigsResourceResult {
        value: Some(spare.details().into()),
        name: spare.internal.into(),
        read_only: true,
        ..Default::default()
    });
    let result =
        DescribeConfigsResult { resource_type: SPARES, configs: rows.collect(), ..Default::default() };
    DescribeConfigsResponse { results: vec![result], ..Default::default() }
}
