//! The flags that name resources and ACLs, and the ACLs that they stand for.

use crate::failure::Failure;
use clap::Args;
use ottla_admin::acls::{Mistake, parse_operation};
use ottla_types::acl::{Acl, CLUSTER_NAME, Operation, PatternType, Permission, ResourceType, WILDCARD};
use std::collections::BTreeSet;

/// The name of the group of [`ResourceFlags`], for flags that require one of them.
pub(super) const RESOURCES: &str = "resources";

#[derive(Args)]
#[group(id = RESOURCES)]
pub(crate) struct ResourceFlags {
    /// A topic; '*' matches all topics.
    #[arg(short, long, value_name = "NAME", help_heading = "Resources")]
    pub(crate) topic: Vec<String>,
    /// A group.
    #[arg(short, long, value_name = "NAME", help_heading = "Resources")]
    pub(crate) group: Vec<String>,
    /// A transactional id.
    #[arg(long, value_name = "ID", help_heading = "Resources")]
    pub(crate) transactional_id: Vec<String>,
    /// The cluster.
    #[arg(long, help_heading = "Resources")]
    pub(crate) cluster: bool,
    /// A delegation token.
    #[arg(long, value_name = "ID", help_heading = "Resources")]
    pub(crate) delegation_token: Vec<String>,
    /// A user, as the owner of delegation tokens.
    #[arg(long, value_name = "User:NAME", help_heading = "Resources")]
    pub(crate) user_principal: Vec<String>,
}

#[derive(Args)]
pub(crate) struct AclFlags {
    /// The principal that the ACLs apply to; 'User:*' matches everyone. May be repeated.
    #[arg(long, required = true, value_name = "User:NAME", value_parser = parse_principal, requires = RESOURCES)]
    pub(crate) principal: Vec<String>,
    /// Comma-separated operations: read, write, create, delete, alter, describe, all, and others.
    #[arg(long, value_delimiter = ',', value_parser = parse_operation)]
    #[arg(required_unless_present_any = ["producer", "consumer"])]
    pub(crate) operation: Vec<Operation>,
    /// Shortcut for write, describe and create on the topics, plus write and describe on the transactional ids.
    #[arg(long, requires = "topic", conflicts_with_all = ["operation", "deny"])]
    pub(crate) producer: bool,
    /// Shortcut for read and describe on the topics, plus read on the groups.
    #[arg(long, requires_all = ["topic", "group"], conflicts_with_all = ["operation", "deny"])]
    pub(crate) consumer: bool,
    /// Deny the operations instead of allowing them.
    #[arg(long)]
    pub(crate) deny: bool,
    /// A client IP address, or a CIDR block such as 10.0.0.0/8. May be repeated.
    #[arg(long, value_name = "ADDRESS", default_value = WILDCARD)]
    pub(crate) host: Vec<String>,
    /// Treat the resource names as prefixes.
    #[arg(long, conflicts_with = "cluster")]
    pub(crate) prefixed: bool,
    #[command(flatten)]
    pub(crate) resources: ResourceFlags,
}

impl ResourceFlags {
    pub(crate) fn all(&self) -> Vec<(ResourceType, &str)> {
        let lists = [
            (ResourceType::Topic, &self.topic),
            (ResourceType::Group, &self.group),
            (ResourceType::TransactionalId, &self.transactional_id),
            (ResourceType::DelegationToken, &self.delegation_token),
            (ResourceType::User, &self.user_principal),
        ];
        let named =
            lists.into_iter().flat_map(|(kind, names)| names.iter().map(move |name| (kind, name.as_str())));
        named.chain(self.cluster.then_some((ResourceType::Cluster, CLUSTER_NAME))).collect()
    }
}

impl AclFlags {
    /// An ACL for each combination of resource, principal, host and operation.
    pub(crate) fn acls(&self) -> Result<BTreeSet<Acl>, Failure> {
        let mut acls = BTreeSet::new();
        for (resource_type, name) in self.resources.all() {
            let operations = self.operations(resource_type)?;
            for principal in &self.principal {
                for host in &self.host {
                    acls.extend(operations.iter().map(|operation| Acl {
                        resource_type,
                        pattern_type: if self.prefixed {
                            PatternType::Prefixed
                        } else {
                            PatternType::Literal
                        },
                        resource_name: name.to_owned(),
                        principal: principal.clone(),
                        host: host.clone(),
                        operation: *operation,
                        permission: if self.deny { Permission::Deny } else { Permission::Allow },
                    }));
                }
            }
        }
        Ok(acls)
    }

    /// The operations on resources of a type. The shortcuts are those of kafka-acls.
    fn operations(&self, resource_type: ResourceType) -> Result<Vec<Operation>, Failure> {
        use Operation::{Create, Describe, Read, Write};
        let shortcuts: [(bool, ResourceType, &[Operation]); 4] = [
            (self.producer, ResourceType::Topic, &[Write, Describe, Create]),
            (self.producer, ResourceType::TransactionalId, &[Write, Describe]),
            (self.consumer, ResourceType::Topic, &[Read, Describe]),
            (self.consumer, ResourceType::Group, &[Read]),
        ];
        let chosen = shortcuts.into_iter().filter(|(is_set, kind, _)| *is_set && *kind == resource_type);
        let operations: Vec<_> =
            chosen.flat_map(|(_, _, operations)| operations).chain(&self.operation).copied().collect();
        if operations.is_empty() {
            let what = format!("the shortcut does not cover resources of type {resource_type}");
            return Err(Failure::new(what).remedy("Use a separate command with --operation for it."));
        }
        Ok(operations)
    }
}

/// Refuses an ACL that would match nothing, and says what to type. `literal` accepts names that can exist.
pub(super) fn check(acl: &Acl, literal: bool) -> Result<(), Failure> {
    let Some(mistake) = Mistake::of(acl).filter(|mistake| mistake.is_certain || !literal) else {
        return Ok(());
    };
    let flag = match acl.resource_type {
        ResourceType::User => "user-principal".to_owned(),
        other => other.name().to_lowercase().replace('_', "-"),
    };
    let quoted = |name: String| format!("'{}'", name.replace('\'', r"'\''"));
    let failure = Failure::new(mistake.cause).remedy(match mistake.intended_resource {
        Some((PatternType::Prefixed, name)) => {
            format!("To match a prefix, use --{flag} {} --prefixed.", quoted(name))
        }
        Some((PatternType::Literal, name)) => {
            format!("To match everything, use --{flag} {} without --prefixed.", quoted(name))
        }
        None => mistake.advice,
    });
    Err(if mistake.is_certain { failure } else { failure.also("If this is the exact name, add --literal.") })
}

pub(super) fn parse_principal(text: &str) -> Result<String, String> {
    match text.split_once(':') {
        Some(_) => Ok(text.to_owned()),
        None => Err(format!("expected TYPE:NAME, such as User:{text}")),
    }
}
