//! Reads, creates and deletes the ACLs of a cluster.

use crate::connection::channel::Channel;
use crate::failure::{Failure, refused};
use ottla_admin::acls;
use ottla_admin::configs::{self, ConfigResourceType};
use ottla_client::{Client, Node};
use ottla_types::acl::Acl;
use std::collections::{BTreeMap, BTreeSet};

/// All ACLs of the cluster.
pub(crate) async fn describe(channel: &impl Channel) -> Result<BTreeSet<Acl>, Failure> {
    let answer = channel.send(acls::describe_all()).await?;
    refused(answer.error_code, "DescribeAcls", || "all ACLs".to_owned(), answer.error_message.as_deref())?;
    acls::read(&answer)
        .ok_or_else(|| Failure::new("the cluster has an ACL with an unknown type or operation"))
}

/// The settings of one broker, without a value where it is hidden. None if the broker refuses to show them.
pub(super) async fn broker_settings(
    client: &Client,
) -> Result<Option<BTreeMap<String, Option<String>>>, Failure> {
    let Some(&Node::Id(id)) = client.brokers().await?.first() else { return Ok(None) };
    let request = configs::describe(ConfigResourceType::Broker, &id.to_string());
    let result =
        client.call(Node::Id(id), request).await?.results.into_iter().find(|result| result.error_code == 0);
    Ok(result.map(|result| {
        let configs = result.configs.into_iter();
        configs.map(|config| (config.name.to_string(), config.value.map(String::from))).collect()
    }))
}

pub(crate) async fn create(channel: &impl Channel, acls: &BTreeSet<Acl>) -> Result<(), Failure> {
    let results = channel.send(acls::create(acls)).await?.results;
    let outcome = acls.iter().zip(&results).try_for_each(|(acl, result)| {
        refused(result.error_code, "CreateAcls", || acl.to_string(), result.error_message.as_deref())
    });
    outcome.map_err(|failure| match results.iter().filter(|result| result.error_code == 0).count() {
        0 => failure,
        added => failure.remedy(format!("The broker added {added} of the ACLs; see `ottla acl list`.")),
    })
}

/// Deletes exactly these ACLs, and returns those that existed.
pub(crate) async fn delete(channel: &impl Channel, acls: BTreeSet<Acl>) -> Result<BTreeSet<Acl>, Failure> {
    let answer = channel.send(acls::delete(&acls)).await?;
    let mut removed = BTreeSet::new();
    for (acl, result) in acls.into_iter().zip(answer.filter_results) {
        refused(result.error_code, "DeleteAcls", || acl.to_string(), result.error_message.as_deref())?;
        if let Some(found) = result.matching_acls.first() {
            refused(found.error_code, "DeleteAcls", || acl.to_string(), found.error_message.as_deref())?;
            removed.insert(acl);
        }
    }
    Ok(removed)
}
