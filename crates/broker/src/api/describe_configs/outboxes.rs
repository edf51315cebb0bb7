//! A DescribeConfigs whose only resource has the type of outboxes returns their status, or positions in their
//! databases.

use crate::api::common::linked_groups::NOT_CARRIED;
use crate::context::Context;
use crate::host::HostError;
use crate::outbox_positions::{self, PositionError};
use ottla_outbox::status::{GROUP_PREFIX, InputPosition, OUTBOX_PREFIX, RESOURCE_TYPE};
use ottla_wire::Text;
use ottla_wire::messages::DescribeConfigsResponse;
use ottla_wire::messages::describe_configs_response::{DescribeConfigsResourceResult, DescribeConfigsResult};
use serde::Serialize;
use std::time::Duration;
use tokio::time::timeout;

/// The description of a group must not wait for long if its database is down.
const DATABASE_TIMEOUT: Duration = Duration::from_secs(5);

pub(super) async fn answer(ctx: &Context, name: &Text) -> Result<DescribeConfigsResponse, HostError> {
    let mut result = DescribeConfigsResult {
        resource_type: RESOURCE_TYPE,
        resource_name: name.clone(),
        ..Default::default()
    };
    ctx.await_relays().await?;
    let rows = if name.is_empty() {
        Ok(ctx.own_outboxes().iter().map(|status| row(&status.name, status)).collect())
    } else {
        match timeout(DATABASE_TIMEOUT, positions(ctx, name)).await {
            Ok(Ok(positions)) => {
                Ok(positions.iter().map(|position| row(&position.topic, position)).collect())
            }
            Ok(Err(PositionError::Host(error))) => return Err(error),
            Ok(Err(error)) => Err(error.to_string()),
            Err(_) => Err("PostgreSQL does not respond".to_owned()),
        }
    };
    match rows {
        Ok(rows) => result.configs = rows,
        Err(why) => {
            result.error_code = NOT_CARRIED.0;
            result.error_message = Some(why.into());
        }
    }
    Ok(DescribeConfigsResponse { results: vec![result], ..Default::default() })
}

async fn positions(ctx: &Context, name: &Text) -> Result<Vec<InputPosition>, PositionError> {
    let name = name.clone();
    let inputs = outbox_positions::links(ctx, move |input| {
        name.strip_prefix(GROUP_PREFIX) == Some(&input.group_id)
            || name.strip_prefix(OUTBOX_PREFIX) == Some(&input.link.outbox)
    });
    outbox_positions::describe(ctx, &inputs.await?).await
}

fn row(name: &str, value: &impl Serialize) -> DescribeConfigsResourceResult {
    DescribeConfigsResourceResult {
        name: name.into(),
        value: serde_json::to_string(value).ok().map(Into::into),
        read_only: true,
        ..Default::default()
    }
}
