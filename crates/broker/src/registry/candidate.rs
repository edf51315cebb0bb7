//! The schema of a request: finds it in its subject, as it is given or as it is printed again, and checks it.

use super::contract::{Basis, GivenParts, PartsFilter, field_reasons};
use super::errors::refused;
use super::parsing::{as_large, digest, guarded, imports, parse};
use super::terms::{Registration, RegistryCode, RegistryError, VersionChoice, Visibility};
use super::{Registry, validation};
use crate::work::WorkClock;
use ottla_core::registry::{Closure, Policy, RegistryRefusal, Schemas, Version, names};
use ottla_registry_formats::{Schema, SchemaError, Strictness};
use ottla_types::record::{SchemaContent, SchemaDigest};
use std::sync::Arc;
use tokio::sync::OwnedMutexGuard;

/// A text of up to this many bytes is hashed on the thread of its connection.
const MAX_INLINE_BYTES: usize = 32 << 10;

/// One way to write the schema of a request.
#[derive(Clone, Debug)]
pub(super) struct SchemaForm {
    pub(super) content: SchemaContent,
    pub(super) digest: SchemaDigest,
}

impl SchemaForm {
    pub(super) fn new(content: SchemaContent) -> SchemaForm {
        SchemaForm { digest: digest(&content), content }
    }
}

/// The schema of a request, and its subject.
#[derive(Debug)]
pub(super) struct Candidate {
    /// After the alias.
    pub(super) subject: String,
    pub(super) given: Arc<SchemaForm>,
    pub(super) parts: GivenParts,
    filter: PartsFilter,
    /// Whether the request asks for normalization.
    normalize: bool,
}

/// A candidate after parsing.
pub(super) struct ParsedCandidate {
    pub(super) schema: Schema,
    /// As it is printed again: first the form to store, then any other in which the subject may have it.
    pub(super) forms: Arc<[SchemaForm]>,
    /// Why it is refused as a new schema. A subject may have it from an import all the same.
    pub(super) objection: Option<SchemaError>,
    /// All that it uses.
    pub(super) closure: Closure,
    /// Held while a large schema is in memory.
    _turn: Option<OwnedMutexGuard<()>>,
}

impl Candidate {
    /// Parses it within the memory for a small schema, or else waits for the turn of a large one.
    pub(super) async fn parse(
        &self,
        registry: &Registry,
        policy: Policy,
        strictness: Strictness,
        clock: &mut WorkClock,
    ) -> Result<ParsedCandidate, RegistryError> {
        let resources = &registry.ctx.registry;
        let closure = registry.closure(names::context_of(&self.subject), &self.given.content).await?;
        let given = &self.given.content;
        let imports = imports(given, &closure)?;
        let mut attempt = |max_bytes| match parse(given, &imports, strictness, max_bytes, clock) {
            Ok(schema) => Ok((schema, None)),
            Err(error @ SchemaError::NoRoom { .. }) => Err(error),
            Err(error) if strictness == Strictness::Accepted => Err(error),
            Err(error) => match parse(given, &imports, Strictness::Accepted, max_bytes, clock) {
                Ok(schema) => Ok((schema, Some(error))),
                Err(_) => Err(error),
            },
        };
        let mut turn = None;
        let (schema, objection) = match attempt(resources.small_schema_bytes()) {
            Err(SchemaError::NoRoom { .. }) => {
                turn = Some(resources.large_candidate_turn().await);
                as_large(|| attempt(resources.large_schema_bytes())).await?
            }
            outcome => outcome?,
        };
        let forms = guarded(clock, || {
            let printed = SchemaForm::new(SchemaContent { text: schema.text().into(), ..given.clone() });
            if !self.normalize && policy.normalize != Some(true) {
                return Arc::from([printed]);
            }
            let mut normalized = SchemaContent { text: schema.normalized_text().into(), ..given.clone() };
            normalized.references.sort();
            normalized.references.dedup();
            Arc::from([SchemaForm::new(normalized), printed])
        })?;
        drop(imports);
        Ok(ParsedCandidate { schema, forms, objection, closure, _turn: turn })
    }

    /// The version of its subject that has this form of it.
    fn find(&self, schemas: &Schemas, form: &SchemaForm, visibility: Visibility) -> Option<Version> {
        let exact = schemas.find(&self.subject, form.digest, &form.content, visibility);
        let by_text = || {
            schemas
                .find_by_text(&self.subject, &form.content, visibility, |stored| self.filter.accepts(stored))
        };
        exact.clone().filter(|version| !version.is_deleted).or_else(by_text).or(exact)
    }
}

impl Registry {
    /// Checks a request. Also returns the version of the subject that has its schema exactly as it is given.
    pub(super) async fn candidate(
        &self,
        subject: &str,
        request: &Registration,
        visibility: Visibility,
    ) -> Result<(Arc<Candidate>, Option<Version>), RegistryError> {
        let subject = validation::subject(subject)?;
        validation::body(&request.body)?;
        let mut content = self.with_numbered_references(&subject, request.body.clone().into()).await?;
        let parts = GivenParts::of(&mut content);
        let (contract, subject) = self
            .read(move |schemas| {
                let subject = schemas.resolve(&subject);
                (schemas.contract_in_force(&subject), subject)
            })
            .await?;
        let has_parts = request.body.metadata.is_some() || request.body.rule_set.is_some();
        if content.text.is_empty() && has_parts {
            content = self.with_latest_text(&subject, content).await?;
        }
        let filter = parts.filter(&contract);
        let given = Arc::new(if content.text.len() > MAX_INLINE_BYTES {
            self.in_pool(async { SchemaForm::new(content) }).await
        } else {
            SchemaForm::new(content)
        });
        let candidate = Arc::new(Candidate { subject, given, parts, filter, normalize: request.normalize });
        let found = self.peek(move |schemas| {
            let known = candidate.find(schemas, &candidate.given, visibility);
            (candidate, known)
        });
        let found = found.await?;
        self.settle().await.map(|()| found)
    }

    /// A request with only metadata or rules changes those of the latest version.
    async fn with_latest_text(
        &self,
        subject: &str,
        parts: SchemaContent,
    ) -> Result<SchemaContent, RegistryError> {
        let latest = self.find_version(subject, VersionChoice::Latest, Visibility::Live).await?;
        let SchemaContent { metadata, rule_set, .. } = parts;
        Ok(SchemaContent { metadata, rule_set, ..latest.schema.content.clone() })
    }

    /// Gives each reference to the latest version its number.
    async fn with_numbered_references(
        &self,
        subject: &str,
        mut content: SchemaContent,
    ) -> Result<SchemaContent, RegistryError> {
        if content.references.iter().all(|reference| reference.version != validation::LATEST) {
            return Ok(content);
        }
        let subject = subject.to_owned();
        self.read(move |schemas| {
            let subject = schemas.resolve(&subject);
            for reference in content.references.iter_mut().filter(|one| one.version == validation::LATEST) {
                let target = names::relative_to(names::context_of(&subject), &reference.subject);
                let Ok(latest) = schemas.version(&target, VersionChoice::Latest, Visibility::Live) else {
                    let why = format!("the reference '{}' names subject '{target}', which does not exist; register it first", reference.name);
                    return Err(RegistryCode::InvalidSchema.because(why));
                };
                reference.version = latest.number;
            }
            Ok(content)
        })
        .await?
    }

    /// The version of a subject that has one of the forms. It is peeked at.
    pub(super) async fn find_forms(
        &self,
        candidate: &Arc<Candidate>,
        forms: &Arc<[SchemaForm]>,
        visibility: Visibility,
    ) -> Result<Option<Version>, RegistryError> {
        let candidate = Arc::clone(candidate);
        let forms = Arc::clone(forms);
        self.peek(move |schemas| forms.iter().find_map(|form| candidate.find(schemas, form, visibility)))
            .await
    }

    /// Runs work on the schema of a request in the pool. Returns when all that it has peeked at is durable.
    pub(super) async fn examine<T: Send + 'static>(
        &self,
        work: impl Future<Output = Result<T, RegistryError>> + Send + 'static,
    ) -> Result<T, RegistryError> {
        let permit = self.ctx.registry.examination_permit().await;
        let result = self.in_pool(work).await;
        drop(permit);
        self.settle().await.and(result)
    }

    /// The version that has a candidate as it is printed again. Runs in the pool.
    pub(super) async fn find_parsed(
        self,
        candidate: Arc<Candidate>,
        visibility: Visibility,
    ) -> Result<Version, RegistryError> {
        let subject = candidate.subject.clone();
        let (policy, latest) = self
            .peek(move |schemas| {
                (schemas.policy(&subject), schemas.version(&subject, VersionChoice::Latest, visibility))
            })
            .await?;
        let subject = &candidate.subject;
        if let Err(refusal @ RegistryRefusal::NoSubject) = latest {
            return Err(refused(subject, refusal));
        }
        let parsed = candidate.parse(&self, policy, Strictness::Accepted, &mut self.ctx.work.clock()).await?;
        let found = self.find_forms(&candidate, &parsed.forms, visibility).await?;
        found
            .ok_or_else(|| RegistryCode::NoSchema.because(format!("schema not found in subject '{subject}'")))
    }

    /// Why a candidate is not compatible with a version, or with those that the level names. Runs in the pool.
    pub(super) async fn check_candidate(
        self,
        candidate: Arc<Candidate>,
        choice: Option<VersionChoice>,
    ) -> Result<Vec<String>, RegistryError> {
        let subject = candidate.subject.clone();
        let (policy, basis, chosen) = self
            .peek(move |schemas| {
                (
                    schemas.policy(&subject),
                    Basis::of(schemas, &subject),
                    choice.map(|choice| schemas.version(&subject, choice, Visibility::Live)),
                )
            })
            .await?;
        let subject = &candidate.subject;
        let content = candidate.parts.complete(&candidate.given.content, &basis);
        let versions = match (choice, chosen) {
            (_, Some(Ok(version))) => vec![version],
            (Some(choice @ VersionChoice::Number(_)), _) => {
                return Err(refused(subject, RegistryRefusal::NoVersion(choice)));
            }
            (Some(VersionChoice::Latest), _) => Vec::new(),
            (None, _) => self.predecessors(subject, policy.compatibility, &content, &basis).await?,
        };
        let clock = &mut self.ctx.work.clock();
        let parsed = candidate.parse(&self, policy, Strictness::New, clock).await?;
        if let Some(objection) = parsed.objection
            && self.find_forms(&candidate, &parsed.forms, Visibility::Live).await?.is_none()
        {
            return Err(objection.into());
        }
        let mut reasons = field_reasons(&parsed.schema, &content, &basis);
        reasons.extend(self.compare(&parsed.schema, &versions, policy.compatibility, clock).await?);
        Ok(reasons)
    }
}
