//! DescribeAcls, CreateAcls and DeleteAcls in terms of [`Acl`].

use crate::cli::failure::{Failure, refused};
use ottla_client::{Client, Node};
use ottla_types::acl::{Acl, Operation, PatternType, Permission, ResourceType, WILDCARD};
use ottla_wire::messages::create_acls_request::AclCreation;
use ottla_wire::messages::delete_acls_request::DeleteAclsFilter;
use ottla_wire::messages::describe_acls_response::{AclDescription, DescribeAclsResource};
use ottla_wire::messages::{CreateAclsRequest, DeleteAclsRequest, DescribeAclsRequest};
use std::collections::BTreeSet;
use std::net::IpAddr;

/// In a filter, the number that selects every value.
const ANY: i8 = 1;

/// All ACLs of the cluster.
pub(super) async fn describe(client: &Client) -> Result<BTreeSet<Acl>, Failure> {
    let request = DescribeAclsRequest {
        resource_type_filter: ANY,
        resource_name_filter: None,
        pattern_type_filter: ANY,
        principal_filter: None,
        host_filter: None,
        operation: ANY,
        permission_type: ANY,
        ..Default::default()
    };
    let answer = client.call(Node::Any, request).await?;
    refused(answer.error_code, "DescribeAcls", || "all ACLs".to_owned(), answer.error_message.as_deref())?;
    let acls = answer
        .resources
        .iter()
        .flat_map(|resource| resource.acls.iter().map(|entry| decode(resource, entry)));
    acls.collect::<Option<_>>()
        .ok_or_else(|| Failure::new("the cluster has an ACL with an unknown type or operation"))
}

fn decode(resource: &DescribeAclsResource, entry: &AclDescription) -> Option<Acl> {
    Some(Acl {
        resource_type: ResourceType::from_number(resource.resource_type.cast_unsigned())?,
        pattern_type: PatternType::from_number(resource.pattern_type.cast_unsigned())?,
        resource_name: resource.resource_name.to_string(),
        principal: entry.principal.to_string(),
        host: entry.host.to_string(),
        operation: Operation::from_number(entry.operation.cast_unsigned())?,
        permission: Permission::from_number(entry.permission_type.cast_unsigned())?,
    })
}

pub(super) async fn create(client: &Client, acls: &BTreeSet<Acl>) -> Result<(), Failure> {
    acls.iter().try_for_each(|acl| check_host(&acl.host))?;
    let creation = |acl: &Acl| AclCreation {
        resource_type: acl.resource_type.number().cast_signed(),
        resource_name: acl.resource_name.as_str().into(),
        resource_pattern_type: acl.pattern_type.number().cast_signed(),
        principal: acl.principal.as_str().into(),
        host: acl.host.as_str().into(),
        operation: acl.operation.number().cast_signed(),
        permission_type: acl.permission.number().cast_signed(),
        ..Default::default()
    };
    let request = CreateAclsRequest { creations: acls.iter().map(creation).collect(), ..Default::default() };
    let results = client.call(Node::Any, request).await?.results;
    let outcome = acls.iter().zip(&results).try_for_each(|(acl, result)| {
        refused(result.error_code, "CreateAcls", || acl.to_string(), result.error_message.as_deref())
    });
    outcome.map_err(|failure| match results.iter().filter(|result| result.error_code == 0).count() {
        0 => failure,
        added => failure.remedy(format!("The broker added {added} of the ACLs; see `ottla acl list`.")),
    })
}

/// Brokers accept a host name, but it matches no client (S-206), so a DENY with it would have no effect.
fn check_host(host: &str) -> Result<(), Failure> {
    let address = host.split_once('/').map_or(host, |(address, _)| address);
    if host == WILDCARD || address.parse::<IpAddr>().is_ok() {
        return Ok(());
    }
    Err(Failure::new(format!("the host {host:?} would match no client"))
        .remedy("Use an IP address or a block."))
}

/// Deletes exactly these ACLs, and returns those that existed.
pub(super) async fn delete(client: &Client, acls: BTreeSet<Acl>) -> Result<BTreeSet<Acl>, Failure> {
    let filter = |acl: &Acl| DeleteAclsFilter {
        resource_type_filter: acl.resource_type.number().cast_signed(),
        resource_name_filter: Some(acl.resource_name.as_str().into()),
        pattern_type_filter: acl.pattern_type.number().cast_signed(),
        principal_filter: Some(acl.principal.as_str().into()),
        host_filter: Some(acl.host.as_str().into()),
        operation: acl.operation.number().cast_signed(),
        permission_type: acl.permission.number().cast_signed(),
        ..Default::default()
    };
    let request = DeleteAclsRequest { filters: acls.iter().map(filter).collect(), ..Default::default() };
    let answer = client.call(Node::Any, request).await?;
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
