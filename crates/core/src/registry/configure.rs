//! Changes the configuration and the mode of a subject, a context or the registry.

use super::command::{ConfigureSubject, ConfigureSubjectReply, RegistryRefusal, SettingsChange};
use super::memory::settings_bytes;
use super::{Schemas, names};
use crate::effect::Effects;
use crate::memory::Growth;
use ottla_types::record::{SubjectConfigured, SubjectSettings};
use ottla_types::registry::Mode;

impl Schemas {
    pub(super) fn configure(&self, command: ConfigureSubject, out: &mut Effects) -> ConfigureSubjectReply {
        let ConfigureSubject { scope, change } = command;
        let old = self.settings(&scope);
        let policy = self.policy(&scope);
        let settings = match change {
            SettingsChange::SetConfig(given) => {
                policy.check_writable()?;
                SubjectSettings {
                    compatibility: given.compatibility.or(old.compatibility),
                    normalize: given.normalize.or(old.normalize),
                    alias: given.alias.or_else(|| old.alias.clone()).filter(|alias| !alias.is_empty()),
                    mode: old.mode,
                }
            }
            SettingsChange::RemoveConfig => {
                policy.check_writable()?;
                SubjectSettings { mode: old.mode, ..SubjectSettings::default() }
            }
            SettingsChange::SetMode { mode: Mode::Import, force: false }
                if policy.mode != Mode::Import && old.mode != Some(Mode::Import) && self.has_live(&scope) =>
            {
                return Err(RegistryRefusal::NotEmpty);
            }
            SettingsChange::SetMode { mode, .. } => SubjectSettings { mode: Some(mode), ..old.clone() },
            SettingsChange::RemoveMode => SubjectSettings { mode: None, ..old.clone() },
        };
        if settings != old {
            let bytes = settings_bytes(&scope, &settings).saturating_sub(settings_bytes(&scope, &old));
            let exists = scope.is_empty() || self.has_live(&scope);
            let growth = if exists { Growth::Existing } else { Growth::New };
            out.room.take(growth, bytes).map_err(|_| RegistryRefusal::NoMemory)?;
            out.append(SubjectConfigured { scope, settings });
        }
        Ok(old)
    }

    /// Whether a scope has a live version.
    fn has_live(&self, scope: &str) -> bool {
        match names::split(scope) {
            (None, "") => self.counts.versions > 0,
            (Some(context), "") => {
                self.contexts.get(context).is_some_and(|context| context.live_versions > 0)
            }
            _ => self.subjects.get(scope).is_some_and(|subject| !subject.is_deleted()),
        }
    }
}
