//! The settings in force for a subject, and what their mode allows.

use super::refusal::RegistryRefusal;
use ottla_types::registry::{Compatibility, Mode};

/// The settings in force for a scope: its own, else those of its context, else those of the registry.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct Policy {
    /// What a new version must be compatible with.
    pub compatibility: Compatibility,
    /// Whether schemas are normalized without being asked; none if no scope says.
    pub normalize: Option<bool>,
    /// Which changes are accepted.
    pub mode: Mode,
}

impl Policy {
    pub(super) fn check_writable(self) -> Result<(), RegistryRefusal> {
        match self.mode {
            Mode::ReadOnly | Mode::ReadOnlyOverride => Err(RegistryRefusal::ReadOnly(self.mode)),
            Mode::ReadWrite | Mode::Import => Ok(()),
        }
    }

    /// Whether the mode allows a new version with, or without, a given id.
    ///
    /// # Errors
    /// It does not.
    pub fn admit(self, has_id: bool) -> Result<(), RegistryRefusal> {
        self.check_writable()?;
        match (self.mode == Mode::Import, has_id) {
            (true, false) => Err(RegistryRefusal::IdRequired),
            (false, true) => Err(RegistryRefusal::IdNotAllowed),
            _ => Ok(()),
        }
    }
}
