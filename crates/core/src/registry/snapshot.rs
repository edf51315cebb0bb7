//! The units of the registry in a snapshot: the settings of each scope, then each schema, then each version. So a text
//! is written once, and no unit is large.

use super::Schemas;
use super::subject::Visibility;
use ottla_types::record::{
    ContextRestored, LogRecord, SchemaRestored, SnapshotUnit, SubjectConfigured, VersionRegistered,
};
use ottla_types::registry::SchemaId;
use std::ops::Bound::{Excluded, Included, Unbounded};
use std::sync::Arc;

impl Schemas {
    pub(crate) fn snapshot_contexts(&self, rows: &mut Vec<LogRecord>) {
        rows.extend(self.contexts.iter().map(|(name, context)| {
            LogRecord::from(ContextRestored { context: name.to_string(), max_id: SchemaId(context.max_id) })
        }));
    }

    /// The unit after the settings of a scope, or the first unit of the registry.
    pub(crate) fn unit_after_settings(&self, scope: Option<&str>) -> SnapshotUnit {
        match self.settings.range::<str, _>((scope.map_or(Unbounded, Excluded), Unbounded)).next() {
            Some((scope, _)) => SnapshotUnit::SubjectSettings(scope.clone()),
            None => self.unit_after_schema("", SchemaId(0)),
        }
    }

    pub(crate) fn unit_after_schema(&self, context: &str, id: SchemaId) -> SnapshotUnit {
        let next = self.contexts.range::<str, _>((Included(context), Unbounded)).find_map(|(name, one)| {
            let start = if **name == *context { Excluded(id) } else { Unbounded };
            let (id, _) = one.schemas.range((start, Unbounded)).next()?;
            Some(SnapshotUnit::Schema(name.to_string(), *id))
        });
        next.unwrap_or_else(|| self.unit_after_version("", 0))
    }

    pub(crate) fn unit_after_version(&self, subject: &str, number: i32) -> SnapshotUnit {
        let next = self.subjects.range::<str, _>((Included(subject), Unbounded)).find_map(|(name, one)| {
            let version = one.after(if **name == *subject { number } else { 0 }, Visibility::All)?;
            Some(SnapshotUnit::SubjectVersion(name.to_string(), version.number))
        });
        next.unwrap_or(SnapshotUnit::All)
    }

    pub(crate) fn settings_row(&self, scope: &str) -> LogRecord {
        SubjectConfigured { scope: scope.to_owned(), settings: self.settings(scope) }.into()
    }

    pub(crate) fn schema_row(&self, context: &str, id: SchemaId) -> Option<LogRecord> {
        Some(SchemaRestored { schema: Arc::clone(self.schema_in(context, id)?) }.into())
    }

    pub(crate) fn version_row(&self, subject: &str, number: i32) -> Option<LogRecord> {
        let version = self.numbered(subject, number)?;
        Some(LogRecord::from(VersionRegistered {
            subject: subject.to_owned(),
            version: number,
            id: version.schema.id,
            is_deleted: version.is_deleted,
            schema: None,
        }))
    }
}
