//! A DescribeConfigs whose only resource has the type of outboxes returns their status.

use crate::context::Context;
use ottla_outbox::status::RESOURCE_TYPE;
use ottla_wire::messages::DescribeConfigsResponse;
use ottla_wire::messages::describe_configs_response::{DescribeConfigsResourceResult, DescribeConfigsResult};

pub(super) fn answer(ctx: &Context) -> DescribeConfigsResponse {
    let rows = ctx.own_outboxes().into_iter().map(|status| DescribeConfigsResourceResult {
        value: serde_json::to_string(&status).ok().map(Into::into),
        name: status.name.into(),
        read_only: true,
        ..Default::default()
    });
    let result =
        DescribeConfigsResult { resource_type: RESOURCE_TYPE, configs: rows.collect(), ..Default::default() };
    DescribeConfigsResponse { results: vec![result], ..Default::default() }
}
