//! The requests that create and describe outboxes, and pass actions to their relays.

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

/// Passes an action to an outbox. Only creating and altering it take settings. Their keys lack the prefix, and one
/// without a value is reset to its default.
pub fn act(
    name: &str,
    action: Action,
    settings: &[(String, Option<String>)],
) -> IncrementalAlterConfigsRequest {
    const DELETE: i8 = 1;
    let value = serde_json::to_string(&action).ok().map(Into::into);
    let mut configs = vec![AlterableConfig { name: ACTION_KEY.into(), value, ..Default::default() }];
    configs.extend(settings.iter().map(|(key, value)| AlterableConfig {
        name: format!("ottla.outbox.{name}.{key}").into(),
        config_operation: if value.is_some() { 0 } else { DELETE },
        value: value.as_deref().map(Into::into),
        ..Default::default()
    }));
    let resource = AlterConfigsResource {
        resource_type: RESOURCE_TYPE,
        resource_name: name.into(),
        configs,
        ..Default::default()
    };
    IncrementalAlterConfigsRequest { resources: vec![resource], ..Default::default() }
}

/// Asks a broker for a key that only Ottla has. Apache Kafka answers that quietly, but logs an error for each of the
/// other requests here.
pub fn probe(node_id: i32) -> DescribeConfigsRequest {
    const BROKER: i8 = 4;
    let resource = DescribeConfigsResource {
        resource_type: BROKER,
        resource_name: node_id.to_string().into(),
        configuration_keys: Some(vec!["ottla.history.ms".into()]),
        ..Default::default()
    };
    DescribeConfigsRequest { resources: vec![resource], ..Default::default() }
}

/// Reads the response to [`probe`]. A refusal proves nothing.
pub fn is_unsupported(response: &DescribeConfigsResponse) -> bool {
    response.results.iter().any(|result| result.error_code == 0 && result.configs.is_empty())
}
