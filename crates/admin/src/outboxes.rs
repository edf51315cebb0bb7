//! The requests that describe outboxes and pass actions to their relays.

use ottla_outbox::status::{ACTION_KEY, Action, RESOURCE_TYPE, Status};
use ottla_wire::messages::describe_configs_request::DescribeConfigsResource;
use ottla_wire::messages::incremental_alter_configs_request::{AlterConfigsResource, AlterableConfig};
use ottla_wire::messages::{DescribeConfigsRequest, DescribeConfigsResponse, IncrementalAlterConfigsRequest};

/// Asks for the status of all outboxes.
pub fn describe() -> DescribeConfigsRequest {
    let resources = vec![DescribeConfigsResource { resource_type: RESOURCE_TYPE, ..Default::default() }];
    DescribeConfigsRequest { resources, ..Default::default() }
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
