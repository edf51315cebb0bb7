//! The units of the registry in a snapshot: the settings of each scope, then each schema, then each version. So a text
//! is written once, and no unit is large.

use super::Schemas;
use super::subject::Visibility;
use ottla_types::record::{
    ContextRestored, ContractConfigured, LogRecord, SchemaRestored, SnapshotUnit, SubjectConfigured,
    VersionRegistered,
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
        let later = (scope.map_or(Unbounded, Excluded), Unbounded);
        let with_settings = self.settings.range::<str, _>(later).map(|(scope, _)| scope).next();
        let with_contract = self.contracts.range::<str, _>(later).map(|(scope, _)| scope).next();
        match with_settings.into_iter().chain(with_contract).min() {
            Some(scope) => SnapshotUnit::SubjectSettings(scope.clone()),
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

    /// A scope without a contract has no row for it.
    pub(crate) fn settings_rows(&self, scope: &str) -> impl Iterator<Item = LogRecord> {
        let contract = self.contracts.contains_key(scope).then(|| self.contract_row(scope));
        std::iter::once(self.settings_row(scope)).chain(contract)
    }

    pub(super) fn contract_row(&self, scope: &str) -> LogRecord {
        ContractConfigured { scope: scope.to_owned(), contract: self.contract(scope).into() }.into()
    }

    pub(super) fn settings_row(&self, scope: &str) -> LogRecord {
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
