//! Follows the references of a schema, and theirs.

use super::{Schemas, names};
use ottla_types::record::StoredSchema;
use ottla_types::registry::SchemaReference;
use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

/// The most references that are looked at for one schema. One that is reached in several ways counts each time.
pub const MAX_REFERENCE_VISITS: usize = 20_000;

/// A reference, and what it names.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct ResolvedReference {
    /// The reference, with the context in its subject.
    pub reference: SchemaReference,
    /// The schema of that version, live or soft-deleted; none if there is no such version.
    pub schema: Option<Arc<StoredSchema>>,
}

/// All that a schema uses.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Closure {
    /// Each name stands once, after the names that it uses.
    pub references: Vec<ResolvedReference>,
    /// A limit has ended the search.
    pub is_cut: bool,
}

impl Schemas {
    /// Follows references from a schema in `context`, to at most `max_names` names. If one name stands for several
    /// versions, the schema's own reference counts, or else the first that is found.
    pub fn closure(&self, context: &str, references: &[SchemaReference], max_names: usize) -> Closure {
        let own: BTreeMap<&str, &SchemaReference> =
            references.iter().rev().map(|one| (&*one.name, one)).collect();
        let mut closure = Closure::default();
        let mut seen = BTreeSet::new();
        // The schemas whose references are being followed, each with its context and those that remain.
        let mut path = vec![(None, context, references.iter())];
        for _ in 0..MAX_REFERENCE_VISITS {
            let Some((_, inner_context, remaining)) = path.last_mut() else { return closure };
            let Some(next) = remaining.next() else {
                closure.references.extend(path.pop().and_then(|(resolved, ..)| resolved));
                continue;
            };
            if !seen.insert(next.name.as_str()) {
                continue;
            }
            if seen.len() > max_names {
                break;
            }
            let (base, next) = own.get(&*next.name).map_or((*inner_context, next), |own| (context, *own));
            let subject = names::relative_to(base, &next.subject);
            let schema = self.subjects.get(subject.as_str()).and_then(|subject| {
                subject.live.get(&next.version).or_else(|| subject.deleted.get(&next.version))
            });
            let reference = SchemaReference { name: next.name.clone(), subject, version: next.version };
            let resolved = Some(ResolvedReference { reference, schema: schema.cloned() });
            path.push(match schema {
                Some(schema) => (resolved, &schema.context, schema.content.references.iter()),
                None => (resolved, base, [].iter()),
            });
        }
        Closure { is_cut: true, ..closure }
    }
}
