//! Finds the deleted topics that a broker keeps.

use crate::failure::Failure;
use ottla_client::{Client, Node};
use ottla_types::undelete::{DELETED_TOPICS, DeletedTopic};
use ottla_wire::messages::DescribeConfigsRequest;
use ottla_wire::messages::describe_configs_request::DescribeConfigsResource;
use ottla_wire::{ErrorCode, Uuid};

/// A topic that can be undeleted.
pub(crate) struct Candidate {
    pub(crate) id: Uuid,
    pub(crate) topic: DeletedTopic,
}

/// The deleted topics, the oldest deletion first. Any broker that could not undelete them fails here.
pub(crate) async fn candidates(client: &Client) -> Result<Vec<Candidate>, Failure> {
    let unsupported = || {
        Failure::new("this broker cannot undelete topics")
            .remedy("Undeleting requires an Ottla broker with ottla.history.ms set.")
    };
    let resources = vec![DescribeConfigsResource { resource_type: DELETED_TOPICS, ..Default::default() }];
    let response = client.call(Node::Any, DescribeConfigsRequest { resources, ..Default::default() }).await?;
    let result = response.results.first().ok_or_else(unsupported)?;
    match (ErrorCode(result.error_code), &result.error_message) {
        (ErrorCode::NONE, _) => {}
        (ErrorCode::POLICY_VIOLATION, Some(why)) => return Err(Failure::new(why)),
        _ => return Err(unsupported()),
    }
    let rows = result.configs.iter().map(|row| {
        Some(Candidate { id: row.name.parse().ok()?, topic: DeletedTopic::parse(row.value.as_deref()?)? })
    });
    let mut candidates = rows.collect::<Option<Vec<_>>>().ok_or_else(unsupported)?;
    candidates.sort_by_key(|one| one.topic.deleted);
    Ok(candidates)
}
