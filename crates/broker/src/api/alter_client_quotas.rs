//! AlterClientQuotas 0-1: sets and removes the limits of users, client ids and addresses (KIP-546).

use super::AnswerError;
use super::common::authorization::{CLUSTER_DENIED, Verdict};
use super::common::quota_entity;
use crate::context::Context;
use crate::security::audit;
use crate::security::authorizer::{Resource, Rights};
use crate::session::Session;
use ottla_core::quotas::{AlterQuotas, QuotaChange, QuotaEntity};
use ottla_types::acl::Operation;
use ottla_wire::messages::alter_client_quotas_request::{EntityData as AskedEntity, EntryData as Asked};
use ottla_wire::messages::alter_client_quotas_response::{EntityData, EntryData};
use ottla_wire::messages::{AlterClientQuotasRequest, AlterClientQuotasResponse};
use ottla_wire::{ErrorCode, Text};
use std::collections::{BTreeMap, BTreeSet};

/// ALTER_CONFIGS on the cluster.
pub(crate) fn authorize(
    request: &mut AlterClientQuotasRequest,
    rights: &Rights<'_>,
    _version: i16,
) -> Verdict<AlterClientQuotasResponse> {
    Verdict::when(rights.allows(Operation::AlterConfigs, Resource::Cluster), || {
        let why = ErrorCode(CLUSTER_DENIED).meaning();
        let entries =
            request.entries.iter().map(|asked| row(asked, Err((ErrorCode(CLUSTER_DENIED), why.to_owned()))));
        AlterClientQuotasResponse { entries: entries.collect(), ..Default::default() }
    })
}

pub(crate) async fn answer(
    ctx: &Context,
    session: &Session,
    request: AlterClientQuotasRequest,
    _version: i16,
) -> Result<AlterClientQuotasResponse, AnswerError> {
    let judged: Vec<Result<QuotaChange, String>> = request.entries.iter().map(change).collect();
    let mut counts: BTreeMap<QuotaEntity, usize> = BTreeMap::new();
    for change in judged.iter().flatten() {
        *counts.entry(change.entity.clone()).or_default() += 1;
    }
    let mut changes = Vec::new();
    let mut entries = Vec::with_capacity(judged.len());
    for (asked, judged) in request.entries.iter().zip(judged) {
        let result = judged.and_then(|change| match counts.get(&change.entity) {
            Some(count) if *count > 1 => Err("this entity appears twice in the request".to_owned()),
            _ => Ok(change),
        });
        entries.push(row(
            asked,
            result.as_ref().map(drop).map_err(|why| (ErrorCode::INVALID_REQUEST, why.clone())),
        ));
        changes.extend(result.ok());
    }
    if !request.validate_only && !changes.is_empty() {
        if let Err(refusal) =
            ctx.host.submit(session.attributed(AlterQuotas { changes: changes.clone() })).await?
        {
            for entry in entries.iter_mut().filter(|entry| entry.error_code == ErrorCode::NONE.0) {
                entry.error_code = ErrorCode::POLICY_VIOLATION.0;
                entry.error_message = Some(refusal.to_string().into());
            }
            changes.clear();
        }
        for change in &changes {
            audit::change(session.caller(), "client quotas changed", format_args!("{}", describe(change)));
        }
    }
    Ok(AlterClientQuotasResponse { entries, ..Default::default() })
}

/// A change for the audit log, such as `user=alice producer_byte_rate=1000`.
fn describe(change: &QuotaChange) -> String {
    let entity =
        change.entity.iter().map(|(kind, name)| format!("{kind}={}", name.as_deref().unwrap_or("<default>")));
    let limits = change
        .limits
        .iter()
        .map(|(key, limit)| limit.map_or(format!("{key}=<removed>"), |limit| format!("{key}={limit}")));
    entity.chain(limits).collect::<Vec<_>>().join(" ")
}

fn change(asked: &Asked) -> Result<QuotaChange, String> {
    let entity = quota_entity::entity(components(&asked.entity))?;
    let mut keys = BTreeSet::new();
    let mut limits = Vec::with_capacity(asked.ops.len());
    for op in &asked.ops {
        if !keys.insert(&op.key) {
            return Err(format!("the quota {} is changed twice", op.key));
        }
        let limit = if op.remove { None } else { Some(quota_entity::limit(&entity, &op.key, op.value)?) };
        limits.push((String::from(&op.key), limit));
    }
    Ok(QuotaChange { entity, limits })
}

fn components(entity: &[AskedEntity]) -> impl Iterator<Item = (&Text, Option<&Text>)> {
    entity.iter().map(|one| (&one.entity_type, one.entity_name.as_ref()))
}

fn row(asked: &Asked, result: Result<(), (ErrorCode, String)>) -> EntryData {
    let entity = asked.entity.iter().map(|one| EntityData {
        entity_type: one.entity_type.clone(),
        entity_name: one.entity_name.clone(),
        ..Default::default()
    });
    let (error_code, error_message) = match result {
        Ok(()) => (0, None),
        Err((code, why)) => (code.0, Some(Text::from(why))),
    };
    EntryData { error_code, error_message, entity: entity.collect(), ..Default::default() }
}
