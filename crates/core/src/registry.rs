//! The schema registry: contexts, their schemas, the versions of subjects, and their settings. It never parses a
//! schema. The caller compares a new schema with the versions that it has seen, and names those in a [`Precondition`].
//!
//! ```text
//!   (none) ──register──▶ live ──delete──▶ soft-deleted ──delete permanently──▶ (none)
//!                         ▲                    │
//!                         └────── import ──────┘
//! ```
//! That is the life of a version. A subject exists while it has a version, and so does a schema. A context keeps its
//! highest id permanently.

mod apply;
mod command;
mod configure;
mod copy;
mod delete;
mod ids;
mod lists;
mod memory;
pub mod names;
mod policy;
mod references;
mod refusal;
mod register;
mod snapshot;
mod subject;
mod view;

pub use command::{
    ConfigureSubject, ConfigureSubjectReply, DeleteVersions, DeleteVersionsReply, DeletedVersions, Deletion,
    NewVersion, Precondition, RegisterSchema, RegisterSchemaReply, RegistryCommand, SettingsChange,
};
pub use copy::{ForeignSchema, ForeignVersion};
pub use lists::{Piece, SubjectRange};
pub use policy::Policy;
pub use references::{Closure, MAX_REFERENCE_VISITS, ResolvedReference};
pub use refusal::RegistryRefusal;
pub use register::MAX_CONTEXTS;
pub use subject::{Version, VersionChoice, Visibility};
pub use view::RegistryCounts;

use crate::effect::Effects;
use ottla_types::record::{Contract, SchemaDigest, StoredSchema, SubjectSettings};
use ottla_types::registry::{SchemaGuid, SchemaId};
use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;
use subject::Subject;

/// The state of the schema registry. Its methods take subjects and scopes as [`names::canonical`] writes them.
#[derive(Debug, Default)]
pub struct Schemas {
    contexts: BTreeMap<Arc<str>, SchemaContext>,
    subjects: BTreeMap<Arc<str>, Subject>,
    /// By scope.
    settings: BTreeMap<String, SubjectSettings>,
    /// By scope.
    contracts: BTreeMap<String, Arc<Contract>>,
    /// The GUID, the context and the id of each schema.
    guids: BTreeSet<(SchemaGuid, Arc<str>, SchemaId)>,
    /// The subject and the version that a reference names, and the context and the id of the schema that has it.
    referrers: BTreeSet<(String, i32, Arc<str>, SchemaId)>,
    counts: RegistryCounts,
    /// Counts the changes of subjects. Volatile.
    revision: u64,
}

/// The schemas that share one sequence of ids.
#[derive(Debug, Default)]
struct SchemaContext {
    /// The highest id that it has ever had.
    max_id: i32,
    schemas: BTreeMap<SchemaId, Arc<StoredSchema>>,
    digests: BTreeSet<(SchemaDigest, SchemaId)>,
    /// The id, the subject and the number of each version.
    uses: BTreeSet<(SchemaId, Arc<str>, i32)>,
    live_versions: usize,
}

impl Schemas {
    /// Judges a command and replies to it.
    pub(crate) fn step(&self, command: RegistryCommand, out: &mut Effects) {
        match command {
            RegistryCommand::RegisterSchema(command, ticket) => {
                let reply = self.register(*command.0, out);
                out.reply(ticket, reply);
            }
            RegistryCommand::DeleteVersions(command, ticket) => {
                let reply = self.delete(&command, out);
                out.reply(ticket, reply);
            }
            RegistryCommand::ConfigureSubject(command, ticket) => {
                let reply = self.configure(command, out);
                out.reply(ticket, reply);
            }
        }
    }
}
