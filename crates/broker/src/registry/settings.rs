//! The calls on configurations and modes. Their `subject` may also be a context (`:.context:`), or empty for the
//! registry, which always has a configuration and a mode.

use super::errors::scope_name;
use super::terms::{Contract, RegistryCode, RegistryError, SubjectConfig};
use super::{Registry, validation};
use ottla_core::registry::{SettingsChange, names};
use ottla_types::record::SubjectSettings;
use ottla_types::registry::Mode;

fn own_config(
    scope: &str,
    settings: SubjectSettings,
    contract: Contract,
) -> Result<SubjectConfig, RegistryError> {
    let SubjectSettings { compatibility, normalize, alias, .. } = settings;
    let compatibility = compatibility.or(scope.is_empty().then(Default::default));
    let config = Some(SubjectConfig { compatibility, normalize, alias, contract });
    config.filter(|config| *config != SubjectConfig::default()).ok_or_else(|| {
        RegistryCode::NoConfig.because(format!("{} has no configuration of its own", scope_name(scope)))
    })
}

fn own_mode(scope: &str, settings: &SubjectSettings) -> Result<Mode, RegistryError> {
    let mode = settings.mode.or(scope.is_empty().then(Default::default));
    mode.ok_or_else(|| RegistryCode::NoMode.because(format!("{} has no mode of its own", scope_name(scope))))
}

impl Registry {
    /// The configuration of a subject, of a context (`:.context:`), or of the registry (empty). With `inherits`, the
    /// one in force.
    pub async fn config(&self, subject: &str, inherits: bool) -> Result<SubjectConfig, RegistryError> {
        let scope = validation::scope(subject)?;
        self.read(move |schemas| {
            let settings = schemas.settings(&scope);
            if !inherits {
                return own_config(&scope, settings, schemas.contract(&scope));
            }
            let policy = schemas.policy(&scope);
            let compatibility = Some(policy.compatibility);
            let contract = schemas.contract_in_force(&scope);
            Ok(SubjectConfig { compatibility, normalize: policy.normalize, alias: settings.alias, contract })
        })
        .await?
    }

    /// Sets the fields that are given, and keeps the others. An empty text or object removes its field.
    pub async fn set_config(&self, subject: &str, config: SubjectConfig) -> Result<(), RegistryError> {
        let scope = validation::scope(subject)?;
        let SubjectConfig { compatibility, normalize, alias, contract } = config;
        validation::contract(&contract)?;
        if let Some(alias) = alias.as_deref().filter(|alias| !alias.is_empty()) {
            if names::split(&scope).1.is_empty() {
                let why = format!("{} cannot have an alias; set it on a subject", scope_name(&scope));
                return Err(RegistryCode::InvalidSubject.because(why));
            }
            validation::subject(alias)?;
        }
        let settings = SubjectSettings { compatibility, normalize, alias, mode: None };
        let change = SettingsChange::SetConfig(settings, Box::new(contract));
        self.change_settings(&scope, change).await.map(drop)
    }

    /// Removes a configuration, and returns it.
    pub async fn delete_config(&self, subject: &str) -> Result<SubjectConfig, RegistryError> {
        let scope = validation::scope(subject)?;
        let name = scope.clone();
        let contract = self.read(move |schemas| schemas.contract(&name)).await?;
        own_config(&scope, self.change_settings(&scope, SettingsChange::RemoveConfig).await?, contract)
    }

    /// The mode of a subject, of a context, or of the registry. With `inherits`, the one in force.
    pub async fn mode(&self, subject: &str, inherits: bool) -> Result<Mode, RegistryError> {
        let scope = validation::scope(subject)?;
        self.read(move |schemas| {
            if inherits {
                Ok(schemas.policy(&scope).mode)
            } else {
                own_mode(&scope, &schemas.settings(&scope))
            }
        })
        .await?
    }

    /// Sets a mode. IMPORT needs `force` where live versions exist.
    pub async fn set_mode(&self, subject: &str, mode: Mode, force: bool) -> Result<(), RegistryError> {
        let scope = validation::scope(subject)?;
        self.change_settings(&scope, SettingsChange::SetMode { mode, force }).await.map(drop)
    }

    /// Removes a mode, and returns it.
    pub async fn delete_mode(&self, subject: &str) -> Result<Mode, RegistryError> {
        let scope = validation::scope(subject)?;
        own_mode(&scope, &self.change_settings(&scope, SettingsChange::RemoveMode).await?)
    }
}
