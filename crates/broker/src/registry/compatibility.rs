//! Compares a new schema with the versions of its subject.

use super::Registry;
use super::contract::{Basis, property};
use super::parsing::guarded;
use super::terms::{RegistryError, VersionChoice, Visibility};
use crate::work::WorkClock;
use ottla_core::registry::Version;
use ottla_registry_formats::{Incompatibility, Schema};
use ottla_types::record::SchemaContent;
use ottla_types::registry::Compatibility;

/// Whether the new schema must read old data, and whether old schemas must read new data.
fn directions(level: Compatibility) -> (bool, bool) {
    match level {
        Compatibility::None => (false, false),
        Compatibility::Backward | Compatibility::BackwardTransitive => (true, false),
        Compatibility::Forward | Compatibility::ForwardTransitive => (false, true),
        Compatibility::Full | Compatibility::FullTransitive => (true, true),
    }
}

fn reasons(new: &Schema, old: &Schema, number: i32, level: Compatibility) -> Vec<String> {
    let (is_backward, is_forward) = directions(level);
    let describe = |roles: &str, found: Vec<Incompatibility>| -> Vec<String> {
        let describe = |Incompatibility { kind, path, message }| {
            let place = if path.is_empty() { path } else { format!(" at {path}") };
            format!("{kind}{place}: {message} ({roles})")
        };
        found.into_iter().map(describe).collect()
    };
    let mut reasons = Vec::new();
    if is_backward {
        let roles = format!("reader: the new schema, writer: version {number}");
        reasons.extend(describe(&roles, new.incompatibilities(old)));
    }
    if is_forward {
        let roles = format!("reader: version {number}, writer: the new schema");
        reasons.extend(describe(&roles, old.incompatibilities(new)));
    }
    reasons
}

impl Registry {
    /// The live versions that a level compares a new schema with, in ascending order. They are peeked at.
    pub(super) async fn predecessors(
        &self,
        subject: &str,
        level: Compatibility,
        content: &SchemaContent,
        basis: &Basis,
    ) -> Result<Vec<Version>, RegistryError> {
        let subject = subject.to_owned();
        let is_transitive = match level {
            Compatibility::None => return Ok(Vec::new()),
            Compatibility::Backward | Compatibility::Forward | Compatibility::Full => false,
            Compatibility::BackwardTransitive
            | Compatibility::ForwardTransitive
            | Compatibility::FullTransitive => true,
        };
        // A schema without the property belongs to no group, and so gets no exemption.
        let group = basis.contract.compatibility_group.as_deref();
        let group = group.and_then(|name| Some((name, property(content, name)?)));
        if !is_transitive && group.is_none() {
            let latest =
                self.peek(move |schemas| schemas.version(&subject, VersionChoice::Latest, Visibility::Live));
            return Ok(latest.await?.into_iter().collect());
        }
        let unsettled = self.unsettled();
        let all =
            unsettled.scan(move |schemas, after| schemas.list_versions(&subject, Visibility::Live, after));
        let is_in_group = |version: &Version| {
            group
                .as_ref()
                .is_none_or(|(name, own)| property(&version.schema.content, name).as_ref() == Some(own))
        };
        let mut versions = all.await?.into_iter().filter(is_in_group);
        Ok(if is_transitive { versions.collect() } else { versions.next_back().into_iter().collect() })
    }

    /// Why a schema is not compatible with the highest of these versions that it is not compatible with. Runs in the
    /// pool.
    pub(super) async fn compare(
        &self,
        new: &Schema,
        versions: &[Version],
        level: Compatibility,
        clock: &mut WorkClock,
    ) -> Result<Vec<String>, RegistryError> {
        if level == Compatibility::None {
            return Ok(Vec::new());
        }
        for Version { number, schema, .. } in versions.iter().rev() {
            clock.pause().await;
            self.check_time(clock)?;
            let reasons = match self.parse_stored(&schema.context, &schema.content, clock).await? {
                Ok(old) => guarded(clock, || reasons(new, &old, *number, level))?,
                Err(error) => vec![format!(
                    "UNREADABLE_VERSION: version {number} cannot be parsed, so delete it or set the \
                     compatibility level to NONE: {error}"
                )],
            };
            if !reasons.is_empty() {
                return Ok(reasons);
            }
        }
        Ok(Vec::new())
    }
}
