//! Declared ACLs. An entry has the meaning of `ottla acl add` with the same words.

use super::diff::{Action, Change, Diff, Kind};
use super::target::Target;
use super::yaml::{Declared, Place};
use crate::admin::acl::flags::{AclFlags, ResourceFlags};
use crate::admin::acl::requests;
use crate::connection::channel::Channel;
use crate::failure::Failure;
use ottla_admin::acls::{Mistake, parse_operation};
use ottla_types::acl::{Acl, EVERY_PRINCIPAL, Operation, PatternType, Permission, ResourceType, WILDCARD};
use ottla_wire::ErrorCode;
use serde::Deserialize;
use serde_json::{Value, json};
use std::collections::{BTreeMap, BTreeSet};

const ACLS_PER_REQUEST: usize = 1000;
/// An entry multiplies its lists.
const MAX_ACLS: usize = 1_000_000;

#[derive(Default, Deserialize)]
#[serde(default, deny_unknown_fields)]
#[expect(clippy::struct_excessive_bools, reason = "the keys of the file")]
pub(super) struct AclEntry {
    principal: String,
    operations: Vec<String>,
    producer: bool,
    consumer: bool,
    deny: bool,
    hosts: Option<Vec<String>>,
    prefixed: bool,
    literal: bool,
    topics: Vec<String>,
    groups: Vec<String>,
    transactional_ids: Vec<String>,
    cluster: bool,
    delegation_tokens: Vec<String>,
    user_principals: Vec<String>,
}

/// Each ACL, and whether its entry says that its names are meant literally.
pub(super) type DeclaredAcls = BTreeMap<Acl, Declared<bool>>;

impl AclEntry {
    pub(super) fn declare(self, place: &Place, all: &mut DeclaredAcls) -> Result<(), Failure> {
        self.check().map_err(|why| place.error(why))?;
        let operation = |name: &String| {
            parse_operation(name).map_err(|why| place.error(format!("{name:?} is no operation: {why}")))
        };
        let flags = AclFlags {
            principal: vec![self.principal],
            operation: self.operations.iter().map(operation).collect::<Result<_, _>>()?,
            producer: self.producer,
            consumer: self.consumer,
            deny: self.deny,
            host: self.hosts.unwrap_or_else(|| vec![WILDCARD.to_owned()]),
            prefixed: self.prefixed,
            resources: ResourceFlags {
                topic: self.topics,
                group: self.groups,
                transactional_id: self.transactional_ids,
                cluster: self.cluster,
                delegation_token: self.delegation_tokens,
                user_principal: self.user_principals,
            },
        };
        let resources = flags.resources.all().len();
        if resources == 0 {
            return Err(place
                .error("the entry names no resource")
                .remedy("Add topics, groups, transactional_ids or cluster."));
        } else if all.len() + resources * flags.host.len() * flags.operation.len().max(1) > MAX_ACLS {
            return Err(place.error(format!("the files declare more than {MAX_ACLS} ACLs")));
        }
        let acls = flags
            .acls()
            .map_err(|failure| place.blame(failure).remedy("Give it an entry with operations."))?;
        all.extend(acls.into_iter().map(|acl| (acl, Declared { place: place.clone(), value: self.literal })));
        Ok(())
    }

    fn check(&self) -> Result<(), &'static str> {
        let has_shortcut = self.producer || self.consumer;
        let problems = [
            (self.principal.is_empty(), "the entry needs a principal, such as User:billing"),
            (
                !has_shortcut && self.operations.is_empty(),
                "the entry needs operations, or producer or consumer",
            ),
            (
                has_shortcut && (self.deny || !self.operations.is_empty()),
                "producer and consumer exclude operations and deny",
            ),
            (has_shortcut && self.topics.is_empty(), "producer and consumer need topics"),
            (self.consumer && self.groups.is_empty(), "consumer needs groups"),
            (self.prefixed && self.cluster, "the cluster has no prefix"),
            (self.hosts.as_ref().is_some_and(Vec::is_empty), "the list of hosts is empty"),
        ];
        problems.into_iter().find(|(is_found, _)| *is_found).map_or(Ok(()), |(_, why)| Err(why))
    }
}

#[derive(Default)]
pub(crate) struct AclPlan {
    pub(crate) created: Vec<Acl>,
    pub(crate) deleted: Vec<Acl>,
}

impl AclPlan {
    pub(super) async fn new(
        target: &Target,
        declared: &DeclaredAcls,
        diff: &mut Diff,
    ) -> Result<AclPlan, Failure> {
        let live = describe(target).await?;
        let mut plan = AclPlan::default();
        for (acl, entry) in
            declared.iter().filter(|(acl, _)| live.as_ref().is_none_or(|live| !live.contains(acl)))
        {
            check(acl, entry)?;
            plan.created.push(acl.clone());
        }
        let Some(live) = live else {
            if !declared.is_empty() {
                diff.notes.push("the ACLs are skipped, because the broker has no authorizer: every client may do everything".to_owned());
            }
            return Ok(AclPlan::default());
        };
        let revoked =
            declared.keys().filter(|acl| !diff.may_exist(&format!("ACL {acl}"), live.contains(acl)));
        let revoked = BTreeSet::from_iter(revoked);
        plan.created.retain(|acl| !revoked.contains(acl));
        plan.created.iter().for_each(|acl| diff.add(Change::new(Action::Create, "ACL", acl.to_string())));
        let own = target.principal();
        for acl in live.into_iter().filter(|acl| !declared.contains_key(acl)) {
            let danger = lets_administer(&acl, own.as_deref()).then_some("can lock you out");
            if diff.prune(Kind::Acls, Change::new(Action::Delete, "ACL", acl.to_string()).with_danger(danger))
            {
                plan.deleted.push(acl);
            }
        }
        // In this order, nothing is allowed in between that is denied both before and after.
        // The run keeps its own rights until the end.
        plan.created.sort_by_key(|acl| acl.permission != Permission::Deny);
        plan.deleted
            .sort_by_key(|acl| (lets_administer(acl, own.as_deref()), acl.permission == Permission::Deny));
        Ok(plan)
    }

    pub(crate) async fn create(&self, channel: &impl Channel) -> Result<(), Failure> {
        for some in self.created.chunks(ACLS_PER_REQUEST) {
            requests::create(channel, &some.iter().cloned().collect()).await?;
        }
        Ok(())
    }

    pub(crate) async fn remove(&self, channel: &impl Channel) -> Result<(), Failure> {
        for some in self.deleted.chunks(ACLS_PER_REQUEST) {
            requests::delete(channel, some.iter().cloned().collect()).await?;
        }
        Ok(())
    }
}

/// Whether the ACL may be the one that lets the run change ACLs. `principal` is none if it is unknown.
fn lets_administer(acl: &Acl, principal: Option<&str>) -> bool {
    acl.resource_type == ResourceType::Cluster
        && acl.permission == Permission::Allow
        && matches!(acl.operation, Operation::Alter | Operation::All)
        && principal.is_none_or(|own| [own, EVERY_PRINCIPAL].contains(&acl.principal.as_str()))
}

/// Refuses an ACL that would match nothing.
fn check(acl: &Acl, entry: &Declared<bool>) -> Result<(), Failure> {
    let Some(mistake) = Mistake::of(acl).filter(|mistake| mistake.is_certain || !entry.value) else {
        return Ok(());
    };
    let failure = entry.place.error(mistake.cause).remedy(match mistake.intended_resource {
        Some((PatternType::Prefixed, name)) => {
            format!("To match a prefix, write {name:?} with prefixed: true.")
        }
        Some((PatternType::Literal, name)) => {
            format!("To match everything, write {name:?} without prefixed.")
        }
        None => mistake.advice,
    });
    Err(if mistake.is_certain {
        failure
    } else {
        failure.also("If this is the exact name, add literal: true.")
    })
}

/// None if the broker has no authorizer.
pub(crate) async fn describe(channel: &impl Channel) -> Result<Option<BTreeSet<Acl>>, Failure> {
    match requests::describe(channel).await {
        Err(failure) if failure.code() == Some(ErrorCode::SECURITY_DISABLED) => Ok(None),
        acls => acls.map(Some),
    }
}

/// One entry for the ACLs that differ only in their operation. None if the broker has no authorizer.
pub(super) async fn entries(target: &Target) -> Result<Option<Vec<Value>>, Failure> {
    let Some(acls) = describe(target).await? else { return Ok(None) };
    let mut grouped: BTreeMap<(String, Acl), Vec<String>> = BTreeMap::new();
    for acl in acls {
        let operation = acl.operation.name().to_lowercase();
        grouped
            .entry((acl.principal.clone(), Acl { operation: Operation::All, ..acl }))
            .or_default()
            .push(operation);
    }
    Ok(Some(grouped.into_iter().map(|((_, acl), operations)| entry(&acl, &operations)).collect()))
}

fn entry(acl: &Acl, operations: &[String]) -> Value {
    let mut entry = json!({ "principal": acl.principal });
    let names = json!([acl.resource_name]);
    match acl.resource_type {
        ResourceType::Topic => entry["topics"] = names,
        ResourceType::Group => entry["groups"] = names,
        ResourceType::TransactionalId => entry["transactional_ids"] = names,
        ResourceType::DelegationToken => entry["delegation_tokens"] = names,
        ResourceType::User => entry["user_principals"] = names,
        ResourceType::Cluster => entry["cluster"] = true.into(),
    }
    entry["operations"] = json!(operations);
    if acl.host != WILDCARD {
        entry["hosts"] = json!([acl.host]);
    }
    let flags = [
        ("prefixed", acl.pattern_type == PatternType::Prefixed),
        ("deny", acl.permission == Permission::Deny),
        ("literal", Mistake::of(acl).is_some()),
    ];
    flags.into_iter().filter(|(_, is_set)| *is_set).for_each(|(key, _)| entry[key] = true.into());
    entry
}
