//! Declared quotas.

use super::diff::{Action, Change, Diff, Kind};
use super::target::Target;
use super::yaml::{Declared, Place, Table, declare};
use crate::admin::quota::{check_key, describe};
use crate::connection::channel::Channel;
use crate::failure::{Failure, refused};
use ottla_admin::quotas::{self, CLIENT_ID, DEFAULT_NAME, Entity, IP, Limits, USER};
use ottla_wire::messages::AlterClientQuotasRequest;
use serde::Deserialize;
use serde_json::{Map, Value};
use std::collections::BTreeMap;

const ENTITIES_PER_REQUEST: usize = 500;

#[derive(Deserialize)]
#[serde(deny_unknown_fields)]
pub(super) struct QuotaEntry {
    user: Option<String>,
    client_id: Option<String>,
    ip: Option<String>,
    limits: Table,
    #[serde(default)]
    literal: bool,
}

pub(super) type DeclaredQuotas = BTreeMap<Entity, Declared<Limits>>;

impl QuotaEntry {
    pub(super) fn declare(self, place: Place, all: &mut DeclaredQuotas) -> Result<(), Failure> {
        let mut entity = Entity::new();
        for (kind, name) in [(USER, self.user), (CLIENT_ID, self.client_id), (IP, self.ip)] {
            let Some(name) = name else { continue };
            let name = (name != DEFAULT_NAME).then_some(name);
            if let Some(cause) =
                name.as_deref().and_then(|name| quotas::suspicious_name(kind, name)).filter(|_| !self.literal)
            {
                let remedy = format!(
                    "Write one name, or {DEFAULT_NAME} for all, or add literal: true if a client has this name."
                );
                return Err(place.error(cause).remedy(remedy));
            }
            entity.insert(kind.to_owned(), name);
        }
        if entity.is_empty() || (entity.contains_key(IP) && entity.len() > 1) {
            return Err(place.error("a quota needs a user, a client_id or both, or else an ip"));
        }
        let mut limits = Limits::new();
        for (key, text) in self.limits.0 {
            let place = place.at(&key);
            check_key(&entity, &key.value).map_err(|failure| place.blame(failure))?;
            let limit = quotas::parse_limit(&key.value, &text).map_err(|why| place.error(why))?;
            limits.insert(key.value, limit);
        }
        let what = format!("the quota of {}", quotas::entity_text(&entity));
        declare(all, entity, &what, Declared { place, value: limits })
    }
}

/// The new limits of each entity. A key without one is removed.
#[derive(Default)]
pub(super) struct QuotaPlan(BTreeMap<Entity, Vec<(String, Option<f64>)>>);

impl QuotaPlan {
    pub(super) async fn new(
        target: &Target,
        declared: &DeclaredQuotas,
        diff: &mut Diff,
    ) -> Result<QuotaPlan, Failure> {
        let mut live = describe(target).await?;
        let mut plan = QuotaPlan::default();
        let object = |entity: &Entity| format!("quota of {}", quotas::entity_text(entity));
        for (entity, limits) in declared {
            for (key, limit) in &limits.value {
                diff.add(match live.get_mut(entity).and_then(|limits| limits.remove(key)) {
                    Some(old) if old.total_cmp(limit).is_eq() => continue,
                    Some(old) => {
                        Change::new(Action::Update, object(entity), format!("{key} {old} -> {limit}"))
                    }
                    None => Change::new(Action::Create, object(entity), format!("{key}={limit}")),
                });
                plan.0.entry(entity.clone()).or_default().push((key.clone(), Some(*limit)));
            }
        }
        for (entity, limits) in live {
            for (key, limit) in limits {
                if diff.prune(
                    Kind::Quotas,
                    Change::new(Action::Delete, object(&entity), format!("{key}={limit}")),
                ) {
                    plan.0.entry(entity.clone()).or_default().push((key, None));
                }
            }
        }
        plan.send(target, true).await?;
        Ok(plan)
    }

    pub(super) async fn execute(&self, target: &Target) -> Result<(), Failure> {
        self.send(target, false).await
    }

    async fn send(&self, target: &Target, validate_only: bool) -> Result<(), Failure> {
        let entries = Vec::from_iter(
            self.0.iter().flat_map(|(entity, changes)| quotas::alter(entity, changes).entries),
        );
        for some in entries.chunks(ENTITIES_PER_REQUEST) {
            let request =
                AlterClientQuotasRequest { entries: some.to_vec(), validate_only, ..Default::default() };
            for result in target.send(request).await?.entries {
                let entity = result
                    .entity
                    .iter()
                    .map(|one| (one.entity_type.to_string(), one.entity_name.as_ref().map(String::from)));
                refused(
                    result.error_code,
                    "AlterClientQuotas",
                    || quotas::entity_text(&entity.collect()),
                    result.error_message.as_deref(),
                )?;
            }
        }
        Ok(())
    }
}

pub(super) async fn entries(target: &Target) -> Result<Vec<Value>, Failure> {
    let entry = |(entity, limits): (Entity, Limits)| {
        let mut entry = Map::new();
        for (kind, name) in entity.into_iter().rev() {
            if name.as_deref().is_some_and(|name| quotas::suspicious_name(&kind, name).is_some()) {
                entry.insert("literal".to_owned(), true.into());
            }
            entry.insert(kind.replace('-', "_"), name.as_deref().unwrap_or(DEFAULT_NAME).into());
        }
        entry.insert(
            "limits".to_owned(),
            limits.into_iter().map(|(key, limit)| (key, limit.to_string())).collect(),
        );
        Value::Object(entry)
    };
    Ok(describe(target).await?.into_iter().map(entry).collect())
}
