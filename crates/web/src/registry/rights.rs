//! What the user of a request may read and change (decision 46). A denial says nothing of whether the subject exists.

use super::admission::{Entrance, User, needs_login};
use super::call::Call;
use super::error::{ApiError, FORBIDDEN, unless_refused};
use super::target::scope_of;
use ottla_broker::registry::{
    RegisteredSchema, RegistryCode, RegistryError, SubjectVersion, VersionChoice, Visibility,
};
use ottla_broker::{LocalUser, Resource, SubjectRight};
use ottla_core::registry::names::{context_of, relative_to, split};
use ottla_registry_formats::framing::SchemaKey;
use ottla_registry_formats::limits::MAX_IMPORTS;
use ottla_types::acl::Operation;
use ottla_types::registry::SchemaReference;
use std::collections::BTreeSet;

/// The most schemas that are examined to find one that the user may read and that refers to a version.
const MAX_REFERRERS: usize = 1000;

impl Call {
    /// The user, if ACLs limit it.
    pub(super) fn limited_user(&self) -> Option<&LocalUser> {
        if let User::Limited(local) = &self.user { Some(local) } else { None }
    }

    fn is_read_only(&self) -> bool {
        self.service.entrance == Entrance::Console && self.service.app.has_read_only_flag
    }

    /// For a check whose denial is not audited.
    pub(super) fn may(&self, right: SubjectRight, subject: &str) -> bool {
        let is_read = right == SubjectRight::Read;
        let has_right = match &self.user {
            User::Unlimited(_) => true,
            User::Limited(local) => local.probes_subject(right, subject),
            User::AnonymousReader => is_read,
        };
        has_right && (is_read || !self.is_read_only())
    }

    pub(super) fn may_read(&self, subject: &str) -> bool {
        self.may(SubjectRight::Read, subject)
    }

    /// Refuses a user without the right. The decision is audited.
    pub(super) fn require(&self, right: SubjectRight, subject: &str) -> Result<(), ApiError> {
        let is_change = right != SubjectRight::Read;
        if is_change && self.is_read_only() {
            let why = "this address does not accept changes because the broker was started with \
                --http-read-only; use the --registry address";
            return Err(ApiError::new(FORBIDDEN, why));
        }
        match &self.user {
            User::AnonymousReader if is_change => Err(needs_login()),
            User::Limited(local) if !local.allows_subject(right, subject) => {
                let (operation, resource) = right.acl(subject);
                let principal = local.principal();
                let why = format!(
                    "{principal} does not have {operation} permission on {resource}; an ACL can grant it"
                );
                Err(ApiError::new(FORBIDDEN, why))
            }
            _ => Ok(()),
        }
    }

    /// Finds a version of a subject, if the user may read it. `find` runs only if that is possible.
    pub(super) async fn read_version(
        &self,
        subject: &str,
        find: impl Future<Output = Result<SubjectVersion, RegistryError>>,
    ) -> Result<SubjectVersion, ApiError> {
        if self.may_read(subject) {
            return Ok(find.await?);
        }
        if let Some(found) = self.through_references(subject, find).await? {
            return Ok(found);
        }
        self.require(SubjectRight::Read, subject)?;
        Err(ApiError::new(FORBIDDEN, "the ACLs changed during the request; try again"))
    }

    /// Finds a version of a subject that belongs to no topic, if a schema that the user may read refers to it.
    pub(super) async fn through_references(
        &self,
        subject: &str,
        find: impl Future<Output = Result<SubjectVersion, RegistryError>>,
    ) -> Result<Option<SubjectVersion>, ApiError> {
        if !self.inherits_read(subject) {
            return Ok(None);
        }
        let Some(found) = unless_refused(find.await)? else { return Ok(None) };
        Ok(self.has_readable_referrer(&found).await?.then_some(found))
    }

    fn inherits_read(&self, subject: &str) -> bool {
        self.limited_user().is_some_and(|local| local.reads_through_references(subject))
    }

    async fn has_readable_referrer(&self, found: &SubjectVersion) -> Result<bool, ApiError> {
        let _turn = self.memory().searches.reserve(1).await?;
        let mut pending = vec![(found.subject.clone(), found.version)];
        let mut seen: BTreeSet<_> = pending.iter().cloned().collect();
        let mut remaining = MAX_REFERRERS;
        while remaining > 0
            && let Some((subject, version)) = pending.pop()
        {
            let ids = self.registry().referenced_by(&subject, VersionChoice::Number(version)).await;
            for id in unless_refused(ids)?.unwrap_or_default().into_iter().rev().take(remaining) {
                remaining -= 1;
                let uses = self.registry().uses(SchemaKey::Id(id), &subject, Visibility::All).await;
                // An id does not say its context, so it may name another schema here.
                let uses = unless_refused(uses)?.unwrap_or_default().into_iter();
                for referrer in uses.filter(|referrer| refers_to(&referrer.schema, &subject, version)) {
                    if self.may_read(&referrer.subject) {
                        return Ok(true);
                    }
                    let name = (referrer.subject, referrer.version);
                    if seen.len() < MAX_REFERRERS && self.inherits_read(&name.0) && seen.insert(name.clone())
                    {
                        pending.push(name);
                    }
                }
            }
        }
        Ok(false)
    }

    /// Refuses references to what the user may not read, also through other references. The reasons of an
    /// incompatibility, and every record that is decoded with the schema, would show it.
    pub(super) async fn require_references(&self, references: &[SchemaReference]) -> Result<(), ApiError> {
        if self.limited_user().is_none() {
            return Ok(());
        }
        let direct: BTreeSet<_> = resolve(context_of(self.subject()), references).collect();
        let mut pending: Vec<_> = direct.iter().cloned().collect();
        let mut seen = direct.clone();
        while let Some(name) = pending.pop() {
            if seen.len() > MAX_IMPORTS {
                let why =
                    format!("the schema uses more than {MAX_IMPORTS} other schemas; merge some of them");
                return Err(ApiError::of(RegistryCode::TooLarge, why));
            }
            let subject = &name.0;
            let find = match name.1 {
                number @ 1.. => {
                    self.registry().version(subject, VersionChoice::Number(number), Visibility::All)
                }
                _ => self.registry().version(subject, VersionChoice::Latest, Visibility::Live),
            };
            let found = if self.may_read(subject) || !direct.contains(&name) && self.inherits_read(subject) {
                // The registry reports a reference that does not exist.
                unless_refused(find.await)?
            } else {
                Some(self.read_version(subject, find).await?)
            };
            if let Some(SubjectVersion { schema, .. }) = found {
                let next = resolve(&schema.context, &schema.body.references);
                pending.extend(next.filter(|name| seen.insert(name.clone())));
            }
        }
        Ok(())
    }

    /// Whether the user may see why a schema is incompatible with the subject. The reasons quote its versions, and the
    /// schemas that those use.
    pub(super) async fn may_read_reasons(&self) -> Result<bool, ApiError> {
        if self.limited_user().is_none() {
            return Ok(true);
        }
        let numbers = unless_refused(self.registry().versions(self.subject(), Visibility::All).await)?;
        let mut pending: Vec<_> =
            numbers.into_iter().flatten().map(|number| (self.subject().to_owned(), number)).collect();
        let mut seen = BTreeSet::new();
        // The read above has waited for all of these versions.
        let registry = self.registry().unsettled();
        while let Some((subject, number)) = pending.pop() {
            if !self.may_read(&subject) && !self.inherits_read(&subject) {
                return Ok(false);
            }
            let found = registry.version(&subject, VersionChoice::Number(number), Visibility::All).await;
            if let Some(SubjectVersion { schema, .. }) = unless_refused(found)? {
                let next = resolve(&schema.context, &schema.body.references);
                pending.extend(next.filter(|name| seen.insert(name.clone())));
            }
            tokio::task::coop::consume_budget().await;
        }
        Ok(true)
    }

    /// Refuses a user who may read no subject that has this schema. `hint` is the subject that the client expects.
    pub(super) async fn require_schema(
        &self,
        key: SchemaKey,
        schema: &RegisteredSchema,
        hint: &str,
    ) -> Result<(), ApiError> {
        if self.limited_user().is_none() {
            return Ok(());
        }
        // Thousands of subjects may share the schema of a key, so the hint saves listing them.
        if !split(hint).1.is_empty() && self.may_read(hint) {
            let found = unless_refused(self.registry().version_with(key, hint).await)?.flatten();
            if found.is_some_and(|found| found.schema.guid == schema.guid) {
                return Ok(());
            }
        }
        let _turn = self.memory().searches.reserve(1).await?;
        self.readable_uses(key, &scope_of(&schema.context)).await.map(drop)
    }

    /// The refusal of a deletion names a subject that refers to the version. Only an administrator sees that name.
    pub(super) fn without_referrer(&self, error: RegistryError) -> ApiError {
        let is_limited =
            || self.limited_user().is_some_and(|local| !local.probes(Operation::Alter, Resource::Cluster));
        if error.code != RegistryCode::Referenced || !is_limited() {
            return error.into();
        }
        let why =
            format!("another schema refers to a version of {:?}; delete that schema first", self.subject());
        ApiError::of(error.code, why)
    }

    /// The versions with this schema that the user may read.
    ///
    /// # Errors
    /// There is no such schema, or the user may read no subject that has it.
    pub(super) async fn readable_uses(
        &self,
        key: SchemaKey,
        subject: &str,
    ) -> Result<Vec<SubjectVersion>, ApiError> {
        let mut uses = self.registry().uses(key, subject, Visibility::All).await?;
        let Some(local) = self.limited_user() else { return Ok(uses) };
        let first = uses.first().map(|first| first.subject.clone());
        uses.retain(|version| self.may_read(&version.subject));
        // Only the audit log names the subject.
        if uses.is_empty() && !first.is_some_and(|first| local.allows_subject(SubjectRight::Read, &first)) {
            let principal = local.principal();
            let why = format!(
                "{principal} is not allowed to read any subject that has the schema with the {key}; grant \
                 access with a DESCRIBE ACL on the subject's topic, or on a topic resource named after the \
                 subject"
            );
            return Err(ApiError::new(FORBIDDEN, why));
        }
        Ok(uses)
    }
}

/// The subjects and versions that the references of a schema in this context name.
fn resolve(context: &str, references: &[SchemaReference]) -> impl Iterator<Item = (String, i32)> {
    references.iter().map(move |reference| (relative_to(context, &reference.subject), reference.version))
}

fn refers_to(schema: &RegisteredSchema, subject: &str, version: i32) -> bool {
    resolve(&schema.context, &schema.body.references)
        .any(|(name, number)| number == version && name == subject)
}
