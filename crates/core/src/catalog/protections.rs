//! The [`Protections`] that the log remembers, and how they overrule the settings of a start.

use super::Catalog;
use crate::config::{Protections, Settings};
use ottla_types::record::LogRecord;

impl Catalog {
    /// The stored values, and those that are assumed for other keys.
    pub fn kept_protections(&self) -> Protections {
        let mut kept = self.assumed_protections.clone();
        kept.extend(self.broker_configs.protections.clone());
        kept
    }

    /// Those of the kept values that are in force in the place of the settings of the start.
    pub fn held_protections(&self) -> Protections {
        self.given.overruled_by(&self.kept_protections())
    }

    /// The settings of the start with the held protections, and without the dynamic configuration.
    pub fn static_settings(&self) -> Settings {
        self.given.overlaid(&self.held_protections())
    }

    /// The record that stores these values. None if they are stored already.
    pub fn protections_record(&self, mut protections: Protections) -> Option<LogRecord> {
        // A log whose broker has never left the defaults needs no record.
        let kept = self.kept_protections();
        let defaults = Settings::default();
        protections.retain(|name, value| kept.contains_key(name) || *value != defaults.protection(name));
        let mut configs = self.broker_configs.clone();
        let before = std::mem::replace(&mut configs.protections, protections);
        (before != configs.protections).then(|| configs.to_record().into())
    }

    pub(crate) fn assume_protections(&mut self, assumed: Protections) {
        self.assumed_protections = assumed;
        self.resolve_settings();
    }
}
