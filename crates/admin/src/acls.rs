//! DescribeAcls, CreateAcls and DeleteAcls in terms of [`Acl`].

mod mistake;

pub use mistake::Mistake;

use ottla_types::acl::{Acl, Operation, PatternType, Permission, ResourceType};
use ottla_wire::messages::create_acls_request::AclCreation;
use ottla_wire::messages::delete_acls_request::DeleteAclsFilter;
use ottla_wire::messages::describe_acls_response::{AclDescription, DescribeAclsResource};
use ottla_wire::messages::{CreateAclsRequest, DeleteAclsRequest, DescribeAclsRequest, DescribeAclsResponse};
use std::collections::BTreeSet;

/// In a filter, the number that selects every value.
const ANY: i8 = 1;

/// Asks for all ACLs.
pub fn describe_all() -> DescribeAclsRequest {
    DescribeAclsRequest {
        resource_type_filter: ANY,
        resource_name_filter: None,
        pattern_type_filter: ANY,
        principal_filter: None,
        host_filter: None,
        operation: ANY,
        permission_type: ANY,
        ..Default::default()
    }
}

/// The ACLs of a response; none if one of them has an unknown type or operation.
pub fn read(response: &DescribeAclsResponse) -> Option<BTreeSet<Acl>> {
    let resources = response.resources.iter();
    resources.flat_map(|resource| resource.acls.iter().map(|entry| decode(resource, entry))).collect()
}

/// One ACL of a response; none if it has an unknown type or operation.
pub fn decode(resource: &DescribeAclsResource, entry: &AclDescription) -> Option<Acl> {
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

/// Creates the ACLs. The response has a result for each, in their order.
pub fn create(acls: &BTreeSet<Acl>) -> CreateAclsRequest {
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
    CreateAclsRequest { creations: acls.iter().map(creation).collect(), ..Default::default() }
}

/// Deletes exactly these ACLs. The response has a result for each, in their order.
pub fn delete(acls: &BTreeSet<Acl>) -> DeleteAclsRequest {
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
    DeleteAclsRequest { filters: acls.iter().map(filter).collect(), ..Default::default() }
}

/// Accepts `describe-configs`, `DESCRIBE_CONFIGS`, and `DescribeConfigs` as in kafka-acls.
///
/// # Errors
/// No operation has this name. The text lists the names.
pub fn parse_operation(text: &str) -> Result<Operation, String> {
    let letters = |name: &str| name.replace(['-', '_'], "").to_ascii_lowercase();
    Operation::ALL.iter().copied().find(|operation| letters(operation.name()) == letters(text)).ok_or_else(
        || {
            let names: Vec<_> = Operation::ALL.iter().map(|operation| operation.name()).collect();
            format!("expected one of {}", names.join(", "))
        },
    )
}
