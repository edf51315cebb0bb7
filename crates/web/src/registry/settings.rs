//! The handlers below `/config` and `/mode`: of a subject, a context, or the whole registry.

use super::call::{Call, Outcome};
use super::error::ApiError;
use super::{answer, body};
use ottla_broker::SubjectRight;
use ottla_broker::registry::{Contract, RegistryCode, SubjectConfig};
use ottla_types::registry::Mode;
use serde_json::{Value, json};

/// The name under which rights on the whole registry are checked.
const REGISTRY: &str = "";

/// A path without a subject asks for what is in force.
fn inherits(call: &Call) -> bool {
    !call.target.has_subject || call.query.is_true("defaultToGlobal")
}

/// The subject of a change in the audit log.
fn audited_name(call: &Call) -> &str {
    if call.subject().is_empty() { "the registry" } else { call.subject() }
}

/// `level_field` is `compatibility` in the answer to a change, and `compatibilityLevel` in all others.
fn config_json(config: &SubjectConfig, level_field: &str) -> Value {
    let contract = &config.contract;
    let object = |text: &Option<String>| serde_json::from_str(text.as_deref()?).ok();
    let fields = [
        (level_field, config.compatibility.map(|level| json!(level.name()))),
        ("normalize", config.normalize.map(Value::Bool)),
        ("alias", config.alias.as_ref().map(|alias| json!(alias))),
        ("compatibilityGroup", contract.compatibility_group.as_ref().map(|name| json!(name))),
        ("defaultMetadata", object(&contract.default_metadata)),
        ("overrideMetadata", object(&contract.override_metadata)),
        ("defaultRuleSet", object(&contract.default_rule_set)),
        ("overrideRuleSet", object(&contract.override_rule_set)),
        ("validateFields", contract.validate_fields.map(Value::Bool)),
    ];
    fields.into_iter().filter_map(|(name, value)| Some((name, value?))).collect()
}

pub(super) async fn config(call: Call) -> Outcome {
    call.require(SubjectRight::Read, call.subject())?;
    let config = call.registry().config(call.subject(), inherits(&call)).await?;
    Ok(answer::small(&config_json(&config, "compatibilityLevel")))
}

pub(super) async fn set_config(call: Call) -> Outcome {
    let config = body::config(&call.body)?;
    let json = config_json(&config, "compatibility");
    if confirms_level(&call, &config).await? {
        return Ok(answer::small(&json));
    }
    call.require(SubjectRight::Configure, call.subject())?;
    if config.alias.as_ref().is_some_and(|alias| !alias.is_empty()) {
        // An alias opens its target to all users with rights on the subject.
        call.require(SubjectRight::Configure, REGISTRY)?;
    }
    call.registry_as_user().set_config(call.subject(), config).await?;
    call.audit("schema configuration set", format_args!("{} {json}", audited_name(&call)));
    Ok(answer::small(&json))
}

/// Whether a producer that may not configure its subject sets the level that is in force. The client of kafkajs does
/// that after each first registration, and fails if it is refused.
async fn confirms_level(call: &Call, config: &SubjectConfig) -> Result<bool, ApiError> {
    let subject = call.subject();
    let is_producer = call.may(SubjectRight::Write, subject) && !call.may(SubjectRight::Configure, subject);
    Ok(is_producer
        && config.normalize.is_none()
        && config.alias.is_none()
        && config.contract == Contract::default()
        && call.registry().config(subject, true).await?.compatibility == config.compatibility)
}

pub(super) async fn delete_config(call: Call) -> Outcome {
    call.require(SubjectRight::Configure, call.subject())?;
    let config = match call.registry_as_user().delete_config(call.subject()).await {
        // Confluent's registry has another code here than for reading.
        Err(error) if error.code == RegistryCode::NoConfig => {
            let why = format!("subject '{}' not found among those with a configuration", call.subject());
            return Err(ApiError::of(RegistryCode::NoSubject, why));
        }
        deleted => deleted?,
    };
    call.audit("schema configuration deleted", audited_name(&call));
    Ok(answer::small(&config_json(&config, "compatibilityLevel")))
}

fn send_mode(mode: Mode) -> Outcome {
    Ok(answer::small(&json!({"mode": mode.name()})))
}

pub(super) async fn mode(call: Call) -> Outcome {
    call.require(SubjectRight::Read, call.subject())?;
    send_mode(call.registry().mode(call.subject(), inherits(&call)).await?)
}

pub(super) async fn set_mode(call: Call) -> Outcome {
    call.require(SubjectRight::Configure, call.subject())?;
    let mode = body::mode(&call.body)?;
    if mode == Mode::Import {
        // An import chooses ids and GUIDs, which all subjects share.
        call.require(SubjectRight::Configure, REGISTRY)?;
    }
    call.registry_as_user().set_mode(call.subject(), mode, call.query.is_true("force")).await?;
    call.audit("schema mode set", format_args!("{} {mode}", audited_name(&call)));
    send_mode(mode)
}

pub(super) async fn delete_mode(call: Call) -> Outcome {
    call.require(SubjectRight::Configure, call.subject())?;
    let mode = call.registry_as_user().delete_mode(call.subject()).await?;
    call.audit("schema mode deleted", audited_name(&call));
    send_mode(mode)
}
