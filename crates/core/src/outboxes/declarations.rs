//! The settings of the outboxes that clients have created.

use crate::config::OutboxSettings;
use crate::effect::Effects;
use crate::memory::Growth;
use ottla_types::record::OutboxDeclared;
use std::collections::BTreeMap;

/// Each outbox takes a task and three connections.
pub const MAX_DECLARATIONS: usize = 256;
/// The memory of a setting without its texts, in bytes.
const SETTING_BYTES: usize = 128;

/// Creates or alters an outbox, unless its settings have changed since the caller saw them.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct DeclareOutbox {
    /// The name of the outbox.
    pub name: String,
    /// What the caller saw. None creates the outbox.
    pub from: Option<OutboxSettings>,
    /// They replace all earlier settings.
    pub to: OutboxSettings,
}

/// The reply to a [`DeclareOutbox`].
pub type DeclareReply = Result<(), DeclareError>;

/// Why a declaration was refused.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum DeclareError {
    /// The cluster's level is too low.
    Level,
    /// The caller's view is outdated.
    Outdated,
    /// There are already [`MAX_DECLARATIONS`].
    TooMany,
    /// The stored state has no room for it.
    NoMemory,
}

/// The settings of each outbox, by name.
#[derive(Debug, Default)]
pub struct Declarations {
    table: BTreeMap<String, OutboxSettings>,
    bytes: usize,
}

fn bytes_of(settings: &OutboxSettings) -> usize {
    settings.iter().map(|(key, value)| SETTING_BYTES + key.len() + value.len()).sum()
}

impl Declarations {
    /// The settings of one outbox.
    pub fn get(&self, name: &str) -> Option<&OutboxSettings> {
        self.table.get(name)
    }

    /// All of them, by name.
    pub fn iter(&self) -> impl Iterator<Item = (&String, &OutboxSettings)> {
        self.table.iter()
    }

    pub(super) fn names(&self) -> impl Iterator<Item = &String> {
        self.table.keys()
    }

    pub(super) fn bytes(&self) -> usize {
        self.bytes
    }

    pub(crate) fn declare(
        &self,
        DeclareOutbox { name, from, to }: DeclareOutbox,
        out: &mut Effects,
    ) -> DeclareReply {
        if self.get(&name) != from.as_ref() {
            return Err(DeclareError::Outdated);
        } else if from.is_none() && self.table.len() >= MAX_DECLARATIONS {
            return Err(DeclareError::TooMany);
        }
        let growth = if from.is_some() { Growth::Existing } else { Growth::New };
        out.room.take(growth, bytes_of(&to)).map_err(|_| DeclareError::NoMemory)?;
        out.append(OutboxDeclared { name, settings: to.into_iter().collect() });
        Ok(())
    }

    pub(super) fn apply(&mut self, OutboxDeclared { name, settings }: &OutboxDeclared) {
        self.remove(name);
        let settings = settings.iter().cloned().collect();
        self.bytes += bytes_of(&settings);
        self.table.insert(name.clone(), settings);
    }

    pub(super) fn remove(&mut self, name: &str) {
        self.bytes -= self.table.remove(name).as_ref().map_or(0, bytes_of);
    }

    pub(super) fn records(&self) -> impl Iterator<Item = OutboxDeclared> {
        self.table.iter().map(|(name, settings)| OutboxDeclared {
            name: name.clone(),
            settings: settings.clone().into_iter().collect(),
        })
    }
}
