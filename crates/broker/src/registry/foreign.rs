//! Brings a schema of another registry into the form in which a registration or a lookup finds it.

use super::parsing::{digest, imports, without_panic};
use ottla_core::registry::{ForeignSchema, Schemas, names};
use ottla_registry_formats::limits::MAX_IMPORTS;
use ottla_registry_formats::{Schema, SchemaError, Source, Strictness};

/// Prints a schema again, normalized if all its subjects are set so. `registry` has its references and those settings.
///
/// # Errors
/// The schema cannot be parsed. It is unchanged then.
pub fn reprint(schema: &mut ForeignSchema, registry: &Schemas) -> Result<(), SchemaError> {
    let Some(first) = schema.versions.first() else { return Ok(()) };
    let content = &mut schema.content;
    let closure = registry.closure(names::context_of(&first.subject), &content.references, MAX_IMPORTS);
    let imports = imports(content, &closure)?;
    // Another Ottla has chosen the form already.
    let is_own = schema.guid.is_some_and(|guid| guid.0 == schema.digest.0);
    let normalizes = !is_own
        && schema.versions.iter().all(|version| registry.policy(&version.subject).normalize == Some(true));
    let source = Source { text: &content.text, imports: &imports, strictness: Strictness::Accepted };
    let print = |parsed: Schema| if normalizes { parsed.normalized_text() } else { parsed.text() };
    content.text = without_panic(|| Schema::parse(content.schema_type, source).map(print))??.into();
    if normalizes {
        content.references.sort();
        content.references.dedup();
    }
    schema.digest = digest(content);
    Ok(())
}
