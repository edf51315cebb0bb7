//! The memory of each part of the registry, with its entries in the indexes.

use crate::memory::text_bytes;
use ottla_types::record::{Contract, SchemaContent, SubjectSettings};

/// The memory of a version without its schema, in bytes.
pub(super) const VERSION_BYTES: usize = 96;

pub(super) fn context_bytes(name: &str) -> usize {
    1280 + name.len()
}

pub(super) fn subject_bytes(name: &str) -> usize {
    512 + name.len()
}

pub(super) fn schema_bytes(context: &str, content: &SchemaContent) -> usize {
    let references = content.references.iter();
    let references = references.map(|one| 288 + context.len() + one.name.len() + 2 * one.subject.len());
    let extras = text_bytes(content.metadata.iter().chain(&content.rule_set));
    416 + context.len() + content.text.len() + references.sum::<usize>() + extras
}

pub(super) fn settings_bytes(scope: &str, settings: &SubjectSettings) -> usize {
    if *settings == SubjectSettings::default() { 0 } else { 160 + scope.len() + text_bytes(&settings.alias) }
}

pub(super) fn contract_bytes(scope: &str, contract: &Contract) -> usize {
    if *contract == Contract::default() { 0 } else { 256 + scope.len() + text_bytes(contract.texts()) }
}
