//! Checks the names, the numbers and the sizes in a call, before the state is read.

use super::terms::{Contract, RegistryCode, RegistryError, SchemaBody, VersionChoice};
use ottla_core::registry::names;
use ottla_registry_formats::limits::{MAX_IMPORTS, MAX_SCHEMA_BYTES};

/// The longest subject with its context, and the longest name of a reference, in bytes. A topic and the full name of a
/// record fit.
const MAX_NAME_BYTES: usize = 1024;
/// The longest `metadata` and `ruleSet` together, in bytes.
const MAX_EXTRA_BYTES: usize = 1 << 20;
/// The longest default and override metadata and rules of one scope together, in bytes.
const MAX_CONTRACT_BYTES: usize = 64 << 10;
/// The version of a reference that stands for the latest one at the time of the call.
pub(super) const LATEST: i32 = -1;

fn check_text(name: &str) -> Result<(), String> {
    if name.len() > MAX_NAME_BYTES {
        Err(format!("is {} bytes long, but the limit is {MAX_NAME_BYTES}", name.len()))
    } else if name.chars().any(char::is_control) {
        Err(format!("{name:?} contains a control character"))
    } else {
        Ok(())
    }
}

fn check_scope(scope: &str) -> Result<(), String> {
    check_text(scope)?;
    let (_, name) = names::split(scope);
    if name.starts_with(":.") || name.starts_with(":*:") {
        return Err(format!("'{scope}' must name at most one context, as in :.context:name"));
    }
    Ok(())
}

fn check_subject(subject: &str) -> Result<(), String> {
    check_scope(subject)?;
    if names::split(subject).1.is_empty() { Err(format!("'{subject}' has no name")) } else { Ok(()) }
}

fn invalid_subject(why: String) -> RegistryError {
    RegistryCode::InvalidSubject.because(format!("the subject {why}"))
}

/// A subject, a context or the registry, as the state machine writes it.
pub(super) fn scope(scope: &str) -> Result<String, RegistryError> {
    check_scope(scope).map(|()| names::canonical(scope)).map_err(invalid_subject)
}

/// A subject as the state machine writes it.
pub(super) fn subject(subject: &str) -> Result<String, RegistryError> {
    check_subject(subject).map(|()| names::canonical(subject)).map_err(invalid_subject)
}

pub(super) fn version(choice: VersionChoice) -> Result<VersionChoice, RegistryError> {
    match choice {
        VersionChoice::Number(LATEST) => Ok(VersionChoice::Latest),
        VersionChoice::Number(number @ ..=0) => Err(RegistryCode::InvalidVersion
            .because(format!("{number} is not a valid version; use a positive number or latest"))),
        choice => Ok(choice),
    }
}

pub(super) fn contract(contract: &Contract) -> Result<(), RegistryError> {
    let bytes: usize = contract.texts().map(String::len).sum();
    if bytes <= MAX_CONTRACT_BYTES {
        return Ok(());
    }
    Err(RegistryCode::TooLarge.because(format!(
        "the configuration has {bytes} bytes of metadata and rules, but the limit is {MAX_CONTRACT_BYTES}; \
         register some of them with the schemas instead"
    )))
}

pub(super) fn body(body: &SchemaBody) -> Result<(), RegistryError> {
    let extra_bytes = body.metadata.iter().chain(&body.rule_set).map(String::len).sum();
    for (what, size, limit) in [
        ("bytes", body.text.len(), MAX_SCHEMA_BYTES),
        ("references", body.references.len(), MAX_IMPORTS),
        ("bytes of metadata and rules", extra_bytes, MAX_EXTRA_BYTES),
    ] {
        if size > limit {
            let why = format!("the schema has {size} {what}, but the limit is {limit}; split it");
            return Err(RegistryCode::TooLarge.because(why));
        }
    }
    let invalid = |why: String| RegistryCode::InvalidSchema.because(why);
    for reference in &body.references {
        check_text(&reference.name).map_err(|why| invalid(format!("the name of a reference {why}")))?;
        let name = &reference.name;
        check_subject(&reference.subject)
            .map_err(|why| invalid(format!("in the reference '{name}', the subject {why}")))?;
        if reference.version < 1 && reference.version != LATEST {
            return Err(invalid(format!(
                "the reference '{name}' needs a positive version, or -1 for the latest"
            )));
        }
    }
    Ok(())
}
