//! Parses schemas with their references, in [`Pool::Schemas`] and outside the lock of the state machine.

use super::Registry;
use super::terms::{RegistryCode, RegistryError};
use crate::context::ParseOutcome;
use crate::work::{AnswerCharge, Pool, WorkClock, move_to};
use md5::{Digest, Md5};
use ottla_core::registry::{Closure, MAX_REFERENCE_VISITS, ResolvedReference};
use ottla_registry_formats::limits::MAX_IMPORTS;
use ottla_registry_formats::{Import, Schema, SchemaError, Source, Strictness};
use ottla_types::record::{SchemaContent, SchemaDigest};
use ottla_types::registry::SchemaReference;
use std::panic::{AssertUnwindSafe, catch_unwind};
use std::sync::Arc;

/// MD5 of all parts of the content, each after its length. It is stored, so it must never change.
pub fn digest(content: &SchemaContent) -> SchemaDigest {
    let mut md5 = Md5::new();
    let mut part = |tag: u8, bytes: &[u8]| {
        md5.update([tag]);
        md5.update((bytes.len() as u64).to_be_bytes());
        md5.update(bytes);
    };
    part(content.schema_type as u8, content.text.as_bytes());
    for reference in &content.references {
        part(b'n', reference.name.as_bytes());
        part(b's', reference.subject.as_bytes());
        part(b'v', &reference.version.to_be_bytes());
    }
    content.metadata.iter().for_each(|metadata| part(b'm', metadata.as_bytes()));
    content.rule_set.iter().for_each(|rules| part(b'r', rules.as_bytes()));
    SchemaDigest(md5.finalize().into())
}

/// Calls the code of a language and counts its time. A panic is an error.
pub(super) fn guarded<T>(clock: &mut WorkClock, work: impl FnOnce() -> T) -> Result<T, SchemaError> {
    clock.measure(|| without_panic(work))
}

pub(super) fn without_panic<T>(work: impl FnOnce() -> T) -> Result<T, SchemaError> {
    catch_unwind(AssertUnwindSafe(work)).map_err(|_| {
        SchemaError::Invalid(
            "this schema caused an internal error in Ottla; please report it as a bug".to_owned(),
        )
    })
}

/// The texts of all that a schema uses.
pub(super) fn imports<'a>(
    content: &SchemaContent,
    closure: &'a Closure,
) -> Result<Vec<Import<'a>>, SchemaError> {
    if closure.is_cut {
        return Err(SchemaError::TooLarge(format!(
            "the schema depends on more than {MAX_IMPORTS} other schemas, or they have about \
             {MAX_REFERENCE_VISITS} references; merge some of them"
        )));
    }
    let import = |ResolvedReference { reference, schema }: &'a ResolvedReference| {
        let SchemaReference { name, subject, version } = reference;
        let why = match schema {
            Some(schema) if schema.content.schema_type == content.schema_type => {
                return Ok(Import { name, text: &schema.content.text });
            }
            Some(schema) => format!("is {}, not {}", schema.content.schema_type, content.schema_type),
            None => "does not exist; register it first".to_owned(),
        };
        let why =
            format!("the reference '{name}' names version {version} of subject '{subject}', which {why}");
        Err(SchemaError::Invalid(why))
    };
    closure.references.iter().map(import).collect()
}

pub(super) fn parse(
    content: &SchemaContent,
    imports: &[Import<'_>],
    strictness: Strictness,
    max_bytes: usize,
    clock: &mut WorkClock,
) -> Result<Schema, SchemaError> {
    let source = Source { text: &content.text, imports, strictness };
    guarded(clock, || Schema::parse_within(content.schema_type, source, max_bytes))?
}

/// Leaves [`Pool::Schemas`] for work that takes much memory, and then returns to it.
pub(super) async fn as_large<T>(work: impl FnOnce() -> T) -> T {
    move_to(Pool::LargeSchemas).await;
    let output = work();
    move_to(Pool::Schemas).await;
    output
}

impl Registry {
    /// Runs work in the pool, where it must pause between its parts. Dropping the future ends it.
    pub(super) async fn in_pool<T: Send + 'static>(
        &self,
        work: impl Future<Output = T> + Send + 'static,
    ) -> T {
        let moved = async move {
            move_to(Pool::Schemas).await;
            work.await
        };
        self.ctx.work.run(Box::pin(moved), AnswerCharge::default()).await.0
    }

    /// All that a schema in a context uses. It is peeked at.
    pub(super) async fn closure(
        &self,
        context: &str,
        content: &SchemaContent,
    ) -> Result<Closure, RegistryError> {
        if content.references.is_empty() {
            return Ok(Closure::default());
        }
        let context = context.to_owned();
        let references = content.references.clone();
        self.peek(move |schemas| schemas.closure(&context, &references, MAX_IMPORTS)).await
    }

    /// Parses a stored schema, unless the cache has it. Runs in the pool.
    ///
    /// What a schema uses cannot be removed before the schema is, so an outcome stays right. Only a reference that an
    /// import has left unresolved may still appear, and that failure is not cached.
    pub(super) async fn parse_stored(
        &self,
        context: &str,
        content: &SchemaContent,
        clock: &mut WorkClock,
    ) -> Result<ParseOutcome, RegistryError> {
        let cache = &self.ctx.registry.cache;
        if let Some(outcome) = cache.get(&content.text) {
            return Ok(outcome);
        }
        let closure = self.closure(context, content).await?;
        let imports = match imports(content, &closure) {
            Ok(imports) => imports,
            Err(error) => return Ok(Err(error)),
        };
        let resources = &self.ctx.registry;
        let mut outcome =
            parse(content, &imports, Strictness::Accepted, resources.small_schema_bytes(), clock);
        let mut _turn = None;
        if let Err(SchemaError::NoRoom { .. }) = outcome {
            _turn = Some(resources.large_stored_turn().await);
            if let Some(outcome) = cache.get(&content.text) {
                return Ok(outcome);
            }
            cache.drop_oversized();
            let max_bytes = resources.large_schema_bytes();
            outcome = as_large(|| parse(content, &imports, Strictness::Accepted, max_bytes, clock)).await;
        }
        let outcome = outcome.map(Arc::new);
        cache.insert(&content.text, outcome.clone());
        Ok(outcome)
    }

    /// Parses a stored schema, and compiles what it needs to validate. Runs in the pool.
    pub(super) async fn prepare(
        self,
        context: String,
        content: SchemaContent,
    ) -> Result<Arc<Schema>, RegistryError> {
        let resources = &self.ctx.registry;
        let clock = &mut self.ctx.work.clock();
        let schema = self.parse_stored(&context, &content, clock).await??;
        if schema.preparation_bytes() > resources.large_schema_bytes() {
            return Err(SchemaError::NoRoom { allowed_bytes: resources.large_schema_bytes() }.into());
        }
        if schema.preparation_bytes() <= resources.small_schema_bytes() {
            guarded(clock, || schema.prepare())?;
            return Ok(schema);
        }
        // A waiting task must not keep a schema in memory that the cache has dropped.
        drop(schema);
        let _turn = resources.large_validator_turn().await;
        let schema = self.parse_stored(&context, &content, clock).await??;
        as_large(|| guarded(clock, || schema.prepare())).await?;
        Ok(schema)
    }

    /// Fails if a call has used all its time.
    pub(super) fn check_time(&self, clock: &WorkClock) -> Result<(), RegistryError> {
        if !clock.is_exhausted() {
            return Ok(());
        }
        Err(RegistryCode::TooLarge.because(format!(
            "the compatibility check took more than {:?}; delete old versions, or choose a non-transitive level",
            self.ctx.limits.max_work_time
        )))
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::Limits;
    use crate::work::Work;
    use ottla_types::registry::SchemaGuid;

    #[test]
    fn the_digest_is_as_ever() {
        let reference = SchemaReference { name: "n".to_owned(), subject: "s".to_owned(), version: 1 };
        let content = SchemaContent {
            text: "\"int\"".into(),
            references: vec![reference],
            metadata: Some("{}".to_owned()),
            rule_set: Some("{}".to_owned()),
            ..SchemaContent::default()
        };
        assert_eq!(SchemaGuid(digest(&content).0).to_string(), "a1c2e29d-d979-e128-67b9-da97f50df142");
    }

    #[test]
    fn a_panic_of_a_parser_is_an_error() {
        let clock = &mut Work::new(&Limits::default(), None).clock();
        assert!(matches!(guarded(clock, || panic!("planted")), Err::<(), _>(SchemaError::Invalid(_))));
    }
}
