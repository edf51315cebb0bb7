//! Changes the configuration and the mode of a subject, a context or the registry.

use super::command::{ConfigureSubject, ConfigureSubjectReply, SettingsChange};
use super::memory::{contract_bytes, settings_bytes};
use super::refusal::RegistryRefusal;
use super::{Schemas, names};
use crate::effect::Effects;
use crate::memory::Growth;
use ottla_types::record::{Contract, ContractConfigured, SubjectConfigured, SubjectSettings};
use ottla_types::registry::Mode;

impl Schemas {
    pub(super) fn configure(&self, command: ConfigureSubject, out: &mut Effects) -> ConfigureSubjectReply {
        let ConfigureSubject { scope, change } = command;
        let old = self.settings(&scope);
        let policy = self.policy(&scope);
        let old_contract = self.contract(&scope);
        let contract = match &change {
            SettingsChange::SetConfig(_, given) => given.as_ref().clone().or(&old_contract).without_empty(),
            SettingsChange::RemoveConfig => Contract::default(),
            _ => old_contract.clone(),
        };
        let settings = match change {
            SettingsChange::SetConfig(given, _) => {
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
        let bytes = (settings_bytes(&scope, &settings) + contract_bytes(&scope, &contract))
            .saturating_sub(settings_bytes(&scope, &old) + contract_bytes(&scope, &old_contract));
        if settings != old || contract != old_contract {
            let exists = scope.is_empty() || self.has_live(&scope);
            let growth = if exists { Growth::Existing } else { Growth::New };
            out.room.take(growth, bytes).map_err(|_| RegistryRefusal::NoMemory)?;
        }
        if contract != old_contract {
            out.append(ContractConfigured { scope: scope.clone(), contract: contract.into() });
        }
        if settings != old {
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
