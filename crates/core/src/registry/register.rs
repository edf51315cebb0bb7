//! Registers and imports versions: chooses the id, the number and the GUID.

use super::command::{NewVersion, Precondition, RegisterSchemaReply};
use super::memory::{VERSION_BYTES, context_bytes, schema_bytes, subject_bytes};
use super::refusal::RegistryRefusal;
use super::subject::{Version, VersionChoice, Visibility};
use super::{Schemas, names};
use crate::effect::Effects;
use crate::memory::Growth;
use ottla_types::record::{StoredSchema, VersionRegistered};
use ottla_types::registry::{SchemaGuid, SchemaId, SchemaReference};
use std::sync::Arc;

/// The most contexts that have ever had a schema. The search for an id without a context looks at each.
pub const MAX_CONTEXTS: usize = 10_000;

impl Schemas {
    pub(super) fn register(&self, new: NewVersion, out: &mut Effects) -> RegisterSchemaReply {
        let policy = self.policy(&new.subject);
        let known = self.find(&new.subject, new.digest, &new.content, Visibility::All);
        if let Some(version) = known.as_ref().filter(|version| new.id.is_none() && !version.is_deleted) {
            return Ok(version.clone());
        }
        policy.admit(new.id.is_some())?;
        if policy != new.precondition.policy || !self.holds(&new.subject, &new.precondition) {
            return Err(RegistryRefusal::Outdated);
        }
        match new.id {
            Some(id) => self.import(new, id, out),
            None => self.add_next(new, known.map(|version| version.schema), out),
        }
    }

    fn holds(&self, subject: &str, precondition: &Precondition) -> bool {
        let is_unchanged = |(subject, number, guid): &(String, i32, Option<SchemaGuid>)| {
            self.numbered(subject, *number).map(|version| version.schema.guid) == *guid
        };
        precondition.revision.is_none_or(|revision| revision == self.revision(subject))
            && precondition
                .contract
                .as_ref()
                .is_none_or(|contract| *contract == self.contract_in_force(subject))
            && precondition.references.iter().all(is_unchanged)
    }

    /// `former` is the schema of a soft-deleted version of the subject with this content.
    fn add_next(
        &self,
        new: NewVersion,
        former: Option<Arc<StoredSchema>>,
        out: &mut Effects,
    ) -> RegisterSchemaReply {
        let context = names::context_of(&new.subject);
        let mut targets = new.content.references.iter().filter_map(|one| self.target(context, one));
        if let Some(deleted) = targets.find(|version| version.is_deleted) {
            return Err(RegistryRefusal::DeletedReference(deleted));
        }
        let number = self.next_number(&new.subject)?;
        if new.version.is_some_and(|given| given != number) {
            return Err(RegistryRefusal::NotNextVersion(number));
        }
        let shared = former.or_else(|| self.schemas_like(context, new.digest, &new.content).next().cloned());
        let schema = match shared {
            Some(schema) => schema,
            None => {
                let id = self.next_id(context).ok_or(RegistryRefusal::NumbersExhausted)?;
                stored(&new, id, self.free_guid(&new))
            }
        };
        self.add(new.subject, number, schema, out)
    }

    fn import(&self, new: NewVersion, id: SchemaId, out: &mut Effects) -> RegisterSchemaReply {
        let schema = match self.schema_in(names::context_of(&new.subject), id) {
            Some(schema) if schema.content == new.content => Arc::clone(schema),
            Some(_) => return Err(RegistryRefusal::IdTaken(id)),
            None => match new.guid {
                Some(guid) if !self.fits_guid(&new, guid) => return Err(RegistryRefusal::GuidTaken(guid)),
                given => stored(&new, id, given.unwrap_or_else(|| self.free_guid(&new))),
            },
        };
        let existing = match new.version {
            Some(number) => self.numbered(&new.subject, number),
            None => self.version_of(&schema, &new.subject).filter(|version| !version.is_deleted),
        };
        let number = match existing {
            Some(version) if version.schema.content != new.content => {
                return Err(RegistryRefusal::VersionTaken(version));
            }
            Some(version) if version.schema.id != id => return Err(RegistryRefusal::OtherId(version)),
            Some(version) if !version.is_deleted => return Ok(version),
            Some(version) => version.number,
            None => new.version.map_or_else(|| self.next_number(&new.subject), Ok)?,
        };
        self.add(new.subject, number, schema, out)
    }

    fn next_number(&self, subject: &str) -> Result<i32, RegistryRefusal> {
        let latest = self.version(subject, VersionChoice::Latest, Visibility::All);
        latest.map_or(0, |version| version.number).checked_add(1).ok_or(RegistryRefusal::NumbersExhausted)
    }

    fn target(&self, context: &str, reference: &SchemaReference) -> Option<Version> {
        self.numbered(&names::relative_to(context, &reference.subject), reference.version)
    }

    /// Whether a GUID is unused, or names the same schema. In two contexts, equal references may name different ones.
    fn fits_guid(&self, new: &NewVersion, guid: SchemaGuid) -> bool {
        self.schemas_with(guid).next().is_none_or(|other| {
            let target = |context, reference| self.target(context, reference).map(|one| one.schema.guid);
            let context = names::context_of(&new.subject);
            let is_shared = |reference| target(context, reference) == target(&other.context, reference);
            other.content == new.content && new.content.references.iter().all(is_shared)
        })
    }

    /// The digest, or the first number after it that no other schema has.
    pub(super) fn free_guid(&self, new: &NewVersion) -> SchemaGuid {
        let mut guid = SchemaGuid(new.digest.0);
        while !self.fits_guid(new, guid) {
            guid = SchemaGuid(u128::from_be_bytes(guid.0).wrapping_add(1).to_be_bytes());
        }
        guid
    }

    fn add(
        &self,
        subject: String,
        number: i32,
        schema: Arc<StoredSchema>,
        out: &mut Effects,
    ) -> RegisterSchemaReply {
        let context = schema.context.as_str();
        let is_new_context = !self.contexts.contains_key(context);
        if is_new_context && self.contexts.len() >= MAX_CONTEXTS {
            return Err(RegistryRefusal::TooManyContexts);
        }
        let is_new_subject = !self.subjects.contains_key(subject.as_str());
        let is_new_schema = self.schema_in(context, schema.id).is_none();
        let bytes = VERSION_BYTES
            + usize::from(is_new_context) * context_bytes(context)
            + usize::from(is_new_subject) * subject_bytes(&subject)
            + usize::from(is_new_schema) * schema_bytes(context, &schema.content);
        let growth = if is_new_subject { Growth::New } else { Growth::Existing };
        out.room.take(growth, bytes).map_err(|_| RegistryRefusal::NoMemory)?;
        let name = subject.as_str().into();
        out.append(VersionRegistered {
            subject,
            version: number,
            id: schema.id,
            is_deleted: false,
            schema: is_new_schema.then(|| Arc::clone(&schema)),
        });
        Ok(Version { subject: name, number, is_deleted: false, schema })
    }
}

pub(super) fn stored(new: &NewVersion, id: SchemaId, guid: SchemaGuid) -> Arc<StoredSchema> {
    let context = names::context_of(&new.subject).to_owned();
    Arc::new(StoredSchema { context, id, guid, digest: new.digest, content: new.content.clone() })
}
