//! Deletes versions, softly or permanently.

use super::command::{DeleteVersions, DeleteVersionsReply, DeletedVersions, Deletion};
use super::refusal::RegistryRefusal;
use super::subject::{Subject, VersionChoice, Visibility};
use super::{Schemas, names};
use crate::effect::Effects;
use ottla_types::record::{
    ContractConfigured, SubjectConfigured, SubjectSettings, VersionsDeleted, VersionsRemoved,
};
use ottla_types::registry::SchemaId;
use std::collections::BTreeSet;
use std::ops::RangeInclusive;
use std::sync::Arc;

/// The most versions that one command deletes permanently.
const MAX_REMOVED: usize = 512;

impl Schemas {
    /// The subject and the range of numbers that a command deletes.
    ///
    /// # Errors
    /// The command would be refused.
    pub fn plan_deletion(
        &self,
        command: &DeleteVersions,
    ) -> Result<(Arc<str>, RangeInclusive<i32>), RegistryRefusal> {
        let name = self.resolve(&command.subject);
        let subject = self.subjects.get(name.as_str()).ok_or(RegistryRefusal::NoSubject)?;
        self.policy(&name).check_writable()?;
        let range = match (command.version, command.deletion) {
            (Some(choice), deletion) => choose(subject, choice, deletion).map(|number| number..=number)?,
            (None, Deletion::Soft) if subject.is_deleted() => {
                return Err(RegistryRefusal::SubjectSoftDeleted);
            }
            (None, Deletion::Permanent) if !subject.is_deleted() => {
                return Err(RegistryRefusal::SubjectNotSoftDeleted);
            }
            (None, _) => 1..=i32::MAX,
        };
        self.check_unreferenced(subject, &range, command.deletion)?;
        Ok((Arc::clone(&subject.name), range))
    }

    pub(super) fn delete(&self, command: &DeleteVersions, out: &mut Effects) -> DeleteVersionsReply {
        let (name, range) = self.plan_deletion(command)?;
        let subject = self.subjects.get(&name).ok_or(RegistryRefusal::NoSubject)?;
        if command.deletion == Deletion::Permanent {
            return Ok(self.remove(subject, range, out));
        }
        out.append(VersionsDeleted { subject: name.to_string(), first: *range.start(), last: *range.end() });
        let numbers = subject.live.range(range).map(|(number, _)| *number).collect();
        Ok(DeletedVersions { numbers, has_more: false })
    }

    /// A live version needs its references live, and a soft-deleted one needs them to exist.
    fn check_unreferenced(
        &self,
        subject: &Subject,
        range: &RangeInclusive<i32>,
        deletion: Deletion,
    ) -> Result<(), RegistryRefusal> {
        let start = (subject.name.to_string(), *range.start(), Arc::default(), SchemaId(i32::MIN));
        let referrers = self.referrers.range(start..);
        let affected = if deletion == Deletion::Soft { &subject.live } else { &subject.deleted };
        for (_, number, context, id) in referrers
            .take_while(|one| one.0 == *subject.name && range.contains(&one.1))
            .filter(|one| affected.contains_key(&one.1))
        {
            let obstacle = self.uses_of(context, *id, None).find(|user| {
                let is_deleted_too = user.subject == subject.name && range.contains(&user.number);
                !is_deleted_too && (deletion == Deletion::Permanent || !user.is_deleted)
            });
            if let Some(user) = obstacle {
                return Err(RegistryRefusal::Referenced(*number, user));
            }
        }
        Ok(())
    }

    /// Removes the highest versions first, because they may refer to lower ones. The last version takes the settings
    /// of the subject with it.
    fn remove(&self, subject: &Subject, range: RangeInclusive<i32>, out: &mut Effects) -> DeletedVersions {
        let mut remaining = subject.deleted.range(range).rev();
        let removed: Vec<_> = remaining.by_ref().take(MAX_REMOVED).collect();
        let numbers: Vec<i32> = removed.iter().rev().map(|(number, _)| **number).collect();
        let ids: BTreeSet<SchemaId> = removed.iter().map(|(_, schema)| schema.id).collect();
        let is_unused = |id: &SchemaId| {
            let mut uses = self.uses_of(names::context_of(&subject.name), *id, None);
            uses.all(|user| user.subject == subject.name && numbers.binary_search(&user.number).is_ok())
        };
        let name = subject.name.to_string();
        let ids = ids.into_iter().filter(is_unused).collect();
        out.append(VersionsRemoved { subject: name.clone(), versions: numbers.clone(), ids });
        if subject.is_deleted() && numbers.len() == subject.deleted.len() {
            if self.contracts.contains_key(&name) {
                out.append(ContractConfigured { scope: name.clone(), contract: Arc::default() });
            }
            if self.settings.contains_key(&name) {
                out.append(SubjectConfigured { scope: name, settings: SubjectSettings::default() });
            }
        }
        DeletedVersions { numbers, has_more: remaining.next().is_some() }
    }
}

/// The number of the one version that a deletion means.
fn choose(subject: &Subject, choice: VersionChoice, deletion: Deletion) -> Result<i32, RegistryRefusal> {
    let live = subject.choose(choice, Visibility::Live).filter(|_| deletion == Deletion::Soft);
    let version = live.or_else(|| subject.choose(choice, Visibility::All));
    let version = version.ok_or(RegistryRefusal::NoVersion(choice))?;
    match (deletion, version.is_deleted) {
        (Deletion::Soft, true) => Err(RegistryRefusal::VersionSoftDeleted(version.number)),
        (Deletion::Permanent, false) => Err(RegistryRefusal::VersionNotSoftDeleted(version.number)),
        _ => Ok(version.number),
    }
}
