//! Client quotas: limits of users, client ids and addresses (KIP-546). The meters that enforce them belong to the host.
//!
//! An entity has limits from the record that sets one to the record that leaves none.

use crate::effect::{Effects, Ticket};
use crate::memory::{Growth, NoMemory, text_bytes};
use ottla_types::record::{LogRecord, QuotaRecord, QuotasChanged};
use std::collections::BTreeMap;

/// The components of an entity by type (`user`, `client-id`, `ip`); a name is none for the default of the type.
pub type QuotaEntity = BTreeMap<String, Option<String>>;

/// Changes the limits of one entity.
#[derive(Clone, Debug, PartialEq)]
pub struct QuotaChange {
    /// The entity.
    pub entity: QuotaEntity,
    /// Key, and its limit; none removes the limit.
    pub limits: Vec<(String, Option<f64>)>,
}

/// Changes limits, each entity with a record of its own. The caller has checked entities, keys and values (Q-10 to
///
#[derive(Clone, Debug, PartialEq)]
pub struct AlterQuotas {
    /// The changes; each entity occurs once.
    pub changes: Vec<QuotaChange>,
}

/// All changes are made, or none.
pub type AlterQuotasReply = Result<(), NoMemory>;

/// The memory of an entity with its limits and of their copies, in bytes.
fn entity_bytes(entity: &QuotaEntity) -> usize {
    2 * (1536 + text_bytes(entity.values().flatten()))
}

/// A command for quotas, with the ticket of its reply.
#[derive(Clone, Debug, PartialEq)]
pub enum QuotaCommand {
    /// See [`AlterQuotas`].
    AlterQuotas(AlterQuotas, Ticket<AlterQuotasReply>),
}

/// All quotas.
#[derive(Clone, Debug, Default, PartialEq)]
pub struct Quotas {
    limits: BTreeMap<QuotaEntity, BTreeMap<String, f64>>,
    bytes: usize,
}

impl Quotas {
    pub(crate) fn bytes(&self) -> usize {
        self.bytes
    }

    /// Every entity that has limits, with its limits by key.
    pub fn all(&self) -> impl Iterator<Item = (&QuotaEntity, &BTreeMap<String, f64>)> {
        self.limits.iter()
    }

    /// As [`Self::all`], without the entities before `first`.
    pub fn all_from(
        &self,
        first: QuotaEntity,
    ) -> impl Iterator<Item = (&QuotaEntity, &BTreeMap<String, f64>)> {
        self.limits.range(first..)
    }

    /// The limits of exactly this entity.
    pub fn of(&self, entity: &QuotaEntity) -> Option<&BTreeMap<String, f64>> {
        self.limits.get(entity)
    }

    /// Judges a command and replies to it.
    pub(crate) fn step(&mut self, command: QuotaCommand, out: &mut Effects) {
        let QuotaCommand::AlterQuotas(command, ticket) = command;
        let is_new = |change: &&QuotaChange| {
            !self.limits.contains_key(&change.entity)
                && change.limits.iter().any(|(_, limit)| limit.is_some())
        };
        let added = command.changes.iter().filter(is_new).map(|change| entity_bytes(&change.entity)).sum();
        if let Err(refusal) = out.room.take(Growth::Existing, added) {
            return out.reply(ticket, Err(refusal));
        }
        for change in command.changes {
            let before = self.limits.get(&change.entity).cloned().unwrap_or_default();
            let mut limits = before.clone();
            for (key, limit) in change.limits {
                match limit {
                    Some(limit) => limits.insert(key, limit),
                    None => limits.remove(&key),
                };
            }
            if limits != before {
                out.append(record(&change.entity, &limits));
            }
        }
        out.reply(ticket, Ok(()));
    }

    /// Takes a record.
    pub fn apply(&mut self, record: &QuotaRecord) {
        let QuotaRecord::QuotasChanged(changed) = record;
        let entity: QuotaEntity = changed.entity.iter().cloned().collect();
        let limits = changed.limits.iter().map(|(key, bits)| (key.clone(), f64::from_bits(*bits)));
        let limits: BTreeMap<String, f64> = limits.collect();
        if self.limits.remove(&entity).is_some() {
            self.bytes -= entity_bytes(&entity);
        }
        if !limits.is_empty() {
            self.bytes += entity_bytes(&entity);
            self.limits.insert(entity, limits);
        }
    }

    pub(crate) fn snapshot(&self, rows: &mut Vec<LogRecord>) {
        rows.extend(self.limits.iter().map(|(entity, limits)| LogRecord::from(record(entity, limits))));
    }
}

fn record(entity: &QuotaEntity, limits: &BTreeMap<String, f64>) -> QuotasChanged {
    QuotasChanged {
        entity: entity.iter().map(|(kind, name)| (kind.clone(), name.clone())).collect(),
        limits: limits.iter().map(|(key, limit)| (key.clone(), limit.to_bits())).collect(),
    }
}
