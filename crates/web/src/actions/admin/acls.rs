//! Adds and deletes ACLs.

use crate::actions::field::{Control, Field};
use crate::actions::proposal::ChangeTable;
use crate::admin::{self, AclRow};
use crate::error::HttpError;
use crate::guard::Form;
use crate::kafka::send;
use crate::request::PageRequest;
use ottla_admin::acls::{self, Mistake};
use ottla_broker::LocalUser;
use ottla_types::acl::{Acl, CLUSTER_NAME, Operation, PatternType, Permission, ResourceType, WILDCARD};
use serde::{Deserialize, Serialize};
use std::collections::BTreeSet;
use std::fmt::Display;

const RESOURCE_TYPES: &[(&str, &str)] = &[
    ("TOPIC", "topic"),
    ("GROUP", "group"),
    ("TRANSACTIONAL_ID", "transactional id"),
    ("CLUSTER", "the cluster"),
    ("DELEGATION_TOKEN", "delegation token"),
    ("USER", "user, as the owner of delegation tokens"),
];
const PATTERN_TYPES: &[(&str, &str)] = &[("LITERAL", "literal (exact name)"), ("PREFIXED", "prefixed")];
const PERMISSIONS: &[(&str, &str)] = &[("ALLOW", "allow"), ("DENY", "deny")];

#[derive(Deserialize, Serialize)]
#[serde(rename_all = "snake_case")]
pub(in crate::actions) enum AclChange {
    Add(Vec<AclRow>),
    Delete(AclRow),
}

pub(super) fn fields() -> Vec<Field> {
    use Control::{Checkbox, Choice, Line};
    let operations = "Comma-separated: read, write, create, delete, alter, describe, describe-configs, \
        alter-configs, all. A producer needs write on its topics; a consumer needs read on its topics and \
        its group.";
    vec![
        Field::new("principal", "Principal", Line, "For example User:alice, or User:* for all users."),
        Field::new("permission", "Permission", Choice(PERMISSIONS), ""),
        Field::new("operations", "Operations", Line, operations),
        Field::new("resource_type", "Resource type", Choice(RESOURCE_TYPES), ""),
        Field::new(
            "resource_name",
            "Resource name",
            Line,
            "Use * for all resources. Leave empty for the cluster.",
        ),
        Field::new("pattern_type", "Pattern type", Choice(PATTERN_TYPES), ""),
        Field::new(
            "host",
            "Host",
            Line,
            "An IP address or a CIDR block such as 10.0.0.0/8. Leave empty for all hosts.",
        ),
        Field::new("literal", "Accept a name that looks like a pattern", Checkbox, ""),
    ]
}

pub(super) fn propose_new(form: &Form) -> Result<(AclChange, ChangeTable), HttpError> {
    let resource_type = named(ResourceType::ALL, form.text("resource_type")?)?;
    let resource_name = match (resource_type, form.text("resource_name")?.trim()) {
        (ResourceType::Cluster, "" | WILDCARD) => CLUSTER_NAME,
        (_, "") => return Err(HttpError::bad_request("enter a resource name, or * for all resources")),
        (_, name) => name,
    };
    let template = Acl {
        resource_type,
        pattern_type: named(PatternType::ALL, form.text("pattern_type")?)?,
        resource_name: resource_name.to_owned(),
        principal: form.text("principal")?.trim().to_owned(),
        host: Some(form.text("host")?.trim()).filter(|host| !host.is_empty()).unwrap_or(WILDCARD).to_owned(),
        operation: Operation::All,
        permission: named(Permission::ALL, form.text("permission")?)?,
    };
    check(&template, form.text("literal").is_ok())?;
    let mut operations = BTreeSet::new();
    for name in form.text("operations")?.split([',', ' ']).filter(|name| !name.is_empty()) {
        let wrong = |why| HttpError::bad_request(format!("{name:?} is not an operation: {why}"));
        operations.insert(acls::parse_operation(name).map_err(wrong)?);
    }
    if operations.is_empty() {
        return Err(HttpError::bad_request("enter at least one operation"));
    }
    let row = |operation| AclRow::of(&Acl { operation, ..template.clone() });
    let rows: Vec<_> = operations.into_iter().map(row).collect();
    let table = table(&rows);
    Ok((AclChange::Add(rows), table))
}

/// Refuses an ACL that would match nothing, and says what to enter. `literal` accepts names that can exist.
fn check(acl: &Acl, literal: bool) -> Result<(), HttpError> {
    let Some(mistake) = Mistake::of(acl).filter(|mistake| mistake.is_certain || !literal) else {
        return Ok(());
    };
    let advice = match mistake.intended_resource {
        Some((PatternType::Prefixed, name)) => format!("Enter {name:?} and choose the prefixed pattern type"),
        Some((PatternType::Literal, _)) => {
            "To match all names, enter * and choose the literal pattern type".to_owned()
        }
        None => mistake.advice.trim_end_matches('.').to_owned(),
    };
    let exact = if mistake.is_certain { "" } else { ". If this is the exact name, tick the box below" };
    Err(HttpError::bad_request(format!("{}. {advice}{exact}", mistake.cause)))
}

pub(super) async fn propose_deletion(request: &PageRequest) -> Result<(AclChange, ChangeTable), HttpError> {
    let row = AclRow {
        resource_type: request.text("resource_type"),
        pattern_type: request.text("pattern_type"),
        resource_name: request.text("resource_name"),
        principal: request.text("principal"),
        host: request.text("host"),
        operation: request.text("operation"),
        permission: request.text("permission"),
    };
    if !admin::acls(&request.user.local).await?.unwrap_or_default().contains(&parse(&row)?) {
        return Err(HttpError::not_found("there is no such ACL"));
    }
    let table = table(std::slice::from_ref(&row));
    Ok((AclChange::Delete(row), table))
}

fn table(rows: &[AclRow]) -> ChangeTable {
    let cells = rows.iter().map(|row| {
        let AclRow { resource_type, pattern_type, resource_name, principal, host, operation, permission } =
            row;
        [permission, principal, operation, resource_type, resource_name, pattern_type, host]
            .map(String::clone)
    });
    ChangeTable::new(["Permission", "Principal", "Operation", "Resource", "Name", "Pattern", "Host"], cells)
}

fn parse(row: &AclRow) -> Result<Acl, HttpError> {
    Ok(Acl {
        resource_type: named(ResourceType::ALL, &row.resource_type)?,
        pattern_type: named(PatternType::ALL, &row.pattern_type)?,
        resource_name: row.resource_name.clone(),
        principal: row.principal.clone(),
        host: row.host.clone(),
        operation: named(Operation::ALL, &row.operation)?,
        permission: named(Permission::ALL, &row.permission)?,
    })
}

fn named<T: Copy + Display>(all: &[T], name: &str) -> Result<T, HttpError> {
    all.iter().copied().find(|value| value.to_string() == name).ok_or_else(|| {
        let names: Vec<_> = all.iter().map(T::to_string).collect();
        HttpError::bad_request(format!("{name:?} is not one of {}", names.join(", ")))
    })
}

impl AclChange {
    pub(super) fn summary(&self) -> (&'static str, &str) {
        match self {
            AclChange::Add(rows) => ("add-acl", rows.first().map_or("", |row| &row.principal)),
            AclChange::Delete(row) => ("delete-acl", &row.principal),
        }
    }

    pub(super) async fn apply(&self, user: &LocalUser) -> Result<(), HttpError> {
        match self {
            AclChange::Add(rows) => {
                let request = acls::create(&rows.iter().map(parse).collect::<Result<_, _>>()?);
                let sent = send(user, request, 3, |response| {
                    response.results.iter().find(|result| result.error_code != 0)?.error_message.as_ref()
                });
                sent.await.map(drop)
            }
            AclChange::Delete(row) => {
                let request = acls::delete(&BTreeSet::from([parse(row)?]));
                let sent = send(user, request, 3, |response| {
                    response.filter_results.first()?.error_message.as_ref()
                });
                sent.await.map(drop)
            }
        }
    }
}
