//! What the schema registry has acknowledged.

use ottla_broker::registry::SubjectVersion;
use ottla_types::registry::SchemaId;
use std::collections::BTreeMap;
use std::sync::Arc;

#[derive(Debug, Default)]
pub(crate) struct Registrations {
    /// The versions of the subjects that are never deleted.
    pub(crate) kept: Vec<SubjectVersion>,
    /// The text of each id that was given.
    pub(crate) texts: BTreeMap<SchemaId, Arc<str>>,
}
