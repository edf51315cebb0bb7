//! Registers a schema on the node that writes the log.
//!
//! ```text
//!   peek at the subject ──▶ parse ──▶ compare ──▶ submit with what was seen ──▶ durable
//!            ▲                                            │ something has changed
//!            └────────────────────────────────────────────┘
//! ```
//! The state machine checks the precondition. The lock of the subject only saves repetitions.

use super::Registry;
use super::candidate::{Candidate, SchemaForm};
use super::contract::{Basis, field_reasons};
use super::errors::refused;
use super::terms::{Registration, RegistryCode, RegistryError, Visibility};
use crate::host::is_disk_full;
use ottla_core::registry::{
    Closure, NewVersion, Policy, Precondition, RegisterSchema, RegistryRefusal, ResolvedReference, Version,
    names,
};
use ottla_registry_formats::Strictness;
use ottla_types::record::SchemaContent;
use ottla_types::registry::{Compatibility, SchemaGuid, SchemaId};
use std::sync::Arc;

/// How often a registration begins again because its subject, its settings or a reference has changed.
const MAX_ATTEMPTS: usize = 16;
/// The most reasons in the message of a refusal.
const MAX_REASONS: usize = 20;
/// The bytes of a record besides its texts, rounded up; and of each reference in it.
const RECORD_BYTES: usize = 256;
const REFERENCE_BYTES: usize = 12;
/// A record above this many bytes counts as data, for which a full disk has no room.
const SMALL_RECORD_BYTES: usize = 16 << 10;

/// The names that a request gives to its version.
#[derive(Clone, Copy, Debug)]
pub(super) struct GivenNames {
    pub(super) id: Option<SchemaId>,
    version: Option<i32>,
    guid: Option<SchemaGuid>,
}

impl GivenNames {
    /// Clients write -1 for an id, and 0 or -1 for a version, that they do not give.
    pub(super) fn of(request: &Registration) -> GivenNames {
        let id = request.id.filter(|id| id.0 >= 0);
        GivenNames { id, version: request.version.filter(|number| *number > 0), guid: request.guid }
    }
}

enum Verdict {
    Known(Version),
    New(Box<NewVersion>),
}

impl Registry {
    pub(super) async fn register_here(
        &self,
        candidate: Arc<Candidate>,
        given: GivenNames,
    ) -> Result<Version, RegistryError> {
        let subject = &candidate.subject;
        for attempt in 0..MAX_ATTEMPTS {
            let mut lock = Some(self.ctx.registry.lock_subject(subject).await);
            let permit = self.ctx.registry.examination_permit().await;
            let verdict = self.in_pool(self.clone().judge(Arc::clone(&candidate), given)).await;
            drop(permit);
            let answer = match verdict {
                Ok(Verdict::New(new)) => {
                    // The command takes effect when it is first polled. The next registration then sees it, and
                    // shares its sync. But a slow log defers commands, so a repetition keeps the lock.
                    let submit = self.ctx.host.submit(RegisterSchema(new));
                    match tokio::join!(biased; submit, async { drop(lock.take_if(|_| attempt == 0)) }).0? {
                        Err(RegistryRefusal::Outdated) => continue,
                        reply => return reply.map_err(|refusal| refused(subject, refusal)),
                    }
                }
                Ok(Verdict::Known(version)) => Ok(version),
                Err(error) => Err(error),
            };
            drop(lock);
            return self.settle().await.and(answer);
        }
        Err(refused(subject, RegistryRefusal::Outdated))
    }

    /// Runs in the pool.
    async fn judge(self, candidate: Arc<Candidate>, given: GivenNames) -> Result<Verdict, RegistryError> {
        let subject = candidate.subject.clone();
        let (policy, revision, basis) = self
            .peek(move |schemas| {
                (schemas.policy(&subject), schemas.revision(&subject), Basis::of(schemas, &subject))
            })
            .await?;
        let subject = &candidate.subject;
        let admission = policy.admit(given.id.is_some()).map_err(|refusal| refused(subject, refusal));
        if given.id.is_some() {
            admission?;
            let closure = self.closure(names::context_of(subject), &candidate.given.content).await?;
            let form = self.imported_form(&candidate, &closure, policy, given).await?;
            return self.new_version(subject, form, given, precondition(policy, closure));
        }
        let clock = &mut self.ctx.work.clock();
        let parsed = candidate.parse(&self, policy, Strictness::New, clock).await?;
        if let Some(version) = self.find_forms(&candidate, &parsed.forms, Visibility::Live).await? {
            return Ok(Verdict::Known(version));
        }
        admission?;
        parsed.objection.map_or(Ok(()), Err)?;
        let content = candidate.parts.complete(&parsed.forms[0].content, &basis);
        let level = policy.compatibility;
        let versions = self.predecessors(subject, level, &content, &basis).await?;
        let mut reasons = field_reasons(&parsed.schema, &content, &basis);
        reasons.extend(self.compare(&parsed.schema, &versions, level, clock).await?);
        if !reasons.is_empty() {
            return Err(incompatible(subject, level, &reasons));
        }
        // The latest version matters at every level, because the new one inherits from it.
        let seen = Precondition {
            revision: Some(revision),
            contract: Some(basis.contract),
            ..precondition(policy, parsed.closure)
        };
        self.new_version(subject, SchemaForm::new(content), given, seen)
    }

    /// Whether an earlier import has stored the text as it is given, perhaps because a reference was still missing.
    async fn has_as_given(&self, candidate: &Arc<Candidate>, id: SchemaId) -> Result<bool, RegistryError> {
        let candidate = Arc::clone(candidate);
        self.peek(move |schemas| {
            let stored = schemas.schema_in(names::context_of(&candidate.subject), id);
            stored.is_some_and(|stored| stored.content == candidate.given.content)
        })
        .await
    }

    /// An imported schema is printed again if it can be parsed, and is else stored as it is given.
    async fn imported_form(
        &self,
        candidate: &Arc<Candidate>,
        closure: &Closure,
        policy: Policy,
        given: GivenNames,
    ) -> Result<SchemaForm, RegistryError> {
        let is_itself = |ResolvedReference { reference, schema }: &ResolvedReference| {
            schema.is_none()
                && reference.subject == candidate.subject
                && given.version.is_none_or(|number| number == reference.version)
        };
        if closure.references.iter().any(is_itself) {
            let why = "the schema refers to its own version, directly or indirectly; remove that reference";
            return Err(RegistryCode::InvalidSchema.because(why));
        }
        if let Some(id) = given.id
            && !self.has_as_given(candidate, id).await?
            && let Ok(parsed) =
                candidate.parse(self, policy, Strictness::Accepted, &mut self.ctx.work.clock()).await
        {
            return Ok(parsed.forms[0].clone());
        }
        // The cache of parsed schemas needs an allocation that no other schema has.
        let SchemaForm { content, digest } = &*candidate.given;
        let content = SchemaContent { text: Arc::from(&*content.text), ..content.clone() };
        Ok(SchemaForm { content, digest: *digest })
    }

    fn new_version(
        &self,
        subject: &str,
        SchemaForm { content, digest }: SchemaForm,
        GivenNames { id, version, guid }: GivenNames,
        precondition: Precondition,
    ) -> Result<Verdict, RegistryError> {
        self.check_room(subject, &content)?;
        let subject = subject.to_owned();
        Ok(Verdict::New(Box::new(NewVersion { subject, content, digest, id, version, guid, precondition })))
    }

    /// Checks that the log takes the record, and that the printed text can be parsed again.
    fn check_room(&self, subject: &str, content: &SchemaContent) -> Result<(), RegistryError> {
        let references =
            content.references.iter().map(|one| REFERENCE_BYTES + one.name.len() + one.subject.len());
        let extras = content.metadata.iter().chain(&content.rule_set).map(String::len);
        let bytes =
            RECORD_BYTES + 2 * subject.len() + content.text.len() + references.chain(extras).sum::<usize>();
        let largest_record = usize::try_from(self.ctx.reader.largest_record()).unwrap_or(usize::MAX);
        for (size, limit) in
            [(bytes, largest_record), (content.text.len(), ottla_registry_formats::limits::MAX_SCHEMA_BYTES)]
        {
            if size > limit {
                return Err(RegistryCode::TooLarge.because(format!(
                    "the stored schema would be {size} bytes, but the limit is {limit}; move parts of it \
                     into references"
                )));
            }
        }
        if bytes > SMALL_RECORD_BYTES && is_disk_full(&self.ctx.reader) {
            return Err(RegistryCode::Store.because("the disk has no room for the schema; free some space"));
        }
        Ok(())
    }
}

fn precondition(policy: Policy, closure: Closure) -> Precondition {
    let references = closure.references.into_iter().map(|ResolvedReference { reference, schema }| {
        (reference.subject, reference.version, schema.map(|schema| schema.guid))
    });
    Precondition { policy, contract: None, revision: None, references: references.collect() }
}

fn incompatible(subject: &str, level: Compatibility, reasons: &[String]) -> RegistryError {
    let (shown, rest) = reasons.split_at(reasons.len().min(MAX_REASONS));
    let more = if rest.is_empty() { String::new() } else { format!("; and {} more", rest.len()) };
    RegistryCode::Incompatible.because(format!(
        "schema being registered is incompatible with an earlier schema of subject '{subject}', whose level is {level}: {}{more}",
        shown.join("; ")
    ))
}
