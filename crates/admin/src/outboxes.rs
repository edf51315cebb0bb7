//! The requests that describe outboxes and pass actions to their relays.

use ottla_outbox::status::{
    ACTION_KEY, Action, GROUP_PREFIX, InputPosition, OUTBOX_PREFIX, RESOURCE_TYPE, Status,
};
use ottla_wire::ErrorCode;
use ottla_wire::messages::describe_configs_request::DescribeConfigsResource;
use ottla_wire::messages::incremental_alter_configs_request::{AlterConfigsResource, AlterableConfig};
use ottla_wire::messages::{DescribeConfigsRequest, DescribeConfigsResponse, IncrementalAlterConfigsRequest};

/// Asks for the status of all outboxes.
pub fn describe() -> DescribeConfigsRequest {
    describe_resource(String::new())
}

/// Asks for the rows of `ottla.offsets` that belong to a group.
pub fn positions_of_group(group: &str) -> DescribeConfigsRequest {
    describe_resource(format!("{GROUP_PREFIX}{group}"))
}

/// Asks for the rows of `ottla.offsets` that an outbox relays.
pub fn positions_of_outbox(name: &str) -> DescribeConfigsRequest {
    describe_resource(format!("{OUTBOX_PREFIX}{name}"))
}

fn describe_resource(name: String) -> DescribeConfigsRequest {
    let resource = DescribeConfigsResource {
        resource_type: RESOURCE_TYPE,
        resource_name: name.into(),
        ..Default::default()
    };
    DescribeConfigsRequest { resources: vec![resource], ..Default::default() }
}

/// Reads the response to a request for positions. It is empty if the broker lacks outboxes, or refuses the request.
///
/// # Errors
/// Why the broker cannot read the database.
pub fn positions(response: &DescribeConfigsResponse) -> Result<Vec<InputPosition>, String> {
    let Some(result) = response.results.first() else { return Ok(Vec::new()) };
    if ErrorCode(result.error_code) == ErrorCode::POLICY_VIOLATION {
        return Err(result.error_message.as_deref().unwrap_or_default().to_owned());
    }
    Ok(result.configs.iter().filter_map(|row| serde_json::from_str(row.value.as_deref()?).ok()).collect())
}

/// Reads the response to [`describe`]. None if it is an error, or comes from a broker without outboxes.
pub fn statuses(response: &DescribeConfigsResponse) -> Option<Vec<Status>> {
    let result = response.results.first().filter(|result| result.error_code == 0)?;
    result.configs.iter().map(|row| serde_json::from_str(row.value.as_deref()?).ok()).collect()
}

/// Passes an action to the relay of an outbox.
pub fn act(name: &str, action: Action) -> IncrementalAlterConfigsRequest {
    let value = serde_json::to_string(&action).ok().map(Into::into);
    let configs = vec![AlterableConfig { name: ACTION_KEY.into(), value, ..Default::default() }];
    let resource = AlterConfigsResource {
        resource_type: RESOURCE_TYPE,
        resource_name: name.into(),
        configs,
        ..Default::default()
    };
    IncrementalAlterConfigsRequest { resources: vec![resource], ..Default::default() }
}
