//! The lists of the registry, in pieces. Each piece looks at a bounded number of rows.

use super::subject::{Subject, Version, VersionChoice, Visibility};
use super::{Schemas, names};
use ottla_types::record::StoredSchema;
use ottla_types::registry::SchemaId;
use std::ops::Bound::{Excluded, Included, Unbounded};
use std::sync::Arc;

/// The most rows that one piece looks at.
const PIECE_ROWS: usize = 1024;

/// A part of a list.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Piece<T> {
    /// The rows; there may be none although the list continues.
    pub rows: Vec<T>,
    /// The row after which the next piece begins; none at the end.
    pub last: Option<T>,
}

impl<T: Clone> Piece<T> {
    /// Takes rows, each with whether it belongs to the list.
    fn of(candidates: impl Iterator<Item = (T, bool)>) -> Piece<T> {
        let mut piece = Piece { rows: Vec::new(), last: None };
        for (index, (row, is_listed)) in candidates.take(PIECE_ROWS).enumerate() {
            piece.last = (index + 1 == PIECE_ROWS).then(|| row.clone());
            piece.rows.extend(is_listed.then_some(row));
        }
        piece
    }
}

/// The subjects whose names begin alike.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct SubjectRange {
    /// None for all contexts.
    context: Option<String>,
    /// How the names begin after their context.
    name: String,
    /// How they begin with their context.
    start: String,
}

impl SubjectRange {
    /// `prefix` may begin with a context, or with `:*:` for all contexts.
    pub fn new(prefix: &str) -> SubjectRange {
        if let Some(name) = prefix.strip_prefix(":*:") {
            return SubjectRange { context: None, name: name.to_owned(), start: String::new() };
        }
        let context = Some(names::context_of(prefix).to_owned());
        SubjectRange { context, name: names::split(prefix).1.to_owned(), start: names::canonical(prefix) }
    }

    fn contains(&self, subject: &str) -> bool {
        self.context.as_ref().is_none_or(|context| context == names::context_of(subject))
            && names::split(subject).1.starts_with(&self.name)
    }
}

impl Schemas {
    /// The subjects after `after` that may be in the range.
    fn candidates<'a>(
        &'a self,
        range: &'a SubjectRange,
        after: Option<&Version>,
    ) -> impl Iterator<Item = &'a Subject> + use<'a> {
        let start = after.map_or(Included(range.start.as_str()), |after| Excluded(&*after.subject));
        let subjects = self.subjects.range::<str, _>((start, Unbounded)).map(|(_, subject)| subject);
        subjects.take_while(|subject| subject.name.starts_with(&range.start))
    }

    /// One version of each subject that has it.
    pub fn list_chosen(
        &self,
        range: &SubjectRange,
        choice: VersionChoice,
        visibility: Visibility,
        after: Option<&Version>,
    ) -> Piece<Version> {
        Piece::of(self.candidates(range, after).filter_map(|subject| {
            let chosen = subject.choose(choice, visibility).filter(|_| range.contains(&subject.name));
            let passed = || Some((subject.choose(VersionChoice::Latest, Visibility::All)?, false));
            chosen.map(|version| (version, true)).or_else(passed)
        }))
    }

    /// The latest version of each subject. A subject counts as soft-deleted when all its versions are.
    pub fn list_subjects(
        &self,
        range: &SubjectRange,
        visibility: Visibility,
        after: Option<&Version>,
    ) -> Piece<Version> {
        Piece::of(self.candidates(range, after).filter_map(|subject| {
            let is_listed = range.contains(&subject.name) && visibility.shows(subject.is_deleted());
            Some((subject.choose(VersionChoice::Latest, Visibility::All)?, is_listed))
        }))
    }

    /// All versions of subjects.
    pub fn list_all(
        &self,
        range: &SubjectRange,
        visibility: Visibility,
        after: Option<&Version>,
    ) -> Piece<Version> {
        let begun = after.and_then(|after| Some((self.subjects.get(&after.subject)?, after.number)));
        let subjects = begun.into_iter().chain(self.candidates(range, after).map(|subject| (subject, 0)));
        let versions =
            subjects.flat_map(|(subject, number)| versions_after(subject, number, Visibility::All));
        Piece::of(versions.map(|version| {
            let is_listed = range.contains(&version.subject) && visibility.shows(version.is_deleted);
            (version, is_listed)
        }))
    }

    /// The versions of one subject.
    pub fn list_versions(
        &self,
        subject: &str,
        visibility: Visibility,
        after: Option<&Version>,
    ) -> Piece<Version> {
        let number = after.map_or(0, |after| after.number);
        let subject = self.subjects.get(subject).into_iter();
        let versions = subject.flat_map(|subject| versions_after(subject, number, visibility));
        Piece::of(versions.map(|version| (version, true)))
    }

    /// The versions that have one of these schemas, which are in the order of context and id.
    pub fn list_uses<'a>(
        &'a self,
        schemas: impl Iterator<Item = &'a Arc<StoredSchema>>,
        visibility: Visibility,
        after: Option<&Version>,
    ) -> Piece<Version> {
        fn place(schema: &StoredSchema) -> (&str, SchemaId) {
            (&schema.context, schema.id)
        }
        let remaining =
            schemas.filter(|schema| after.is_none_or(|after| place(schema) >= place(&after.schema)));
        let versions = remaining.flat_map(|schema| {
            let begun = after.filter(|after| place(schema) == place(&after.schema));
            let begun = begun.map(|after| (Arc::clone(&after.subject), after.number));
            self.uses_of(&schema.context, schema.id, begun)
        });
        Piece::of(versions.map(|version| {
            let is_listed = visibility.shows(version.is_deleted);
            (version, is_listed)
        }))
    }

    /// The schemas of live versions that refer to a version, by context and id.
    pub fn list_referrers(
        &self,
        version: &Version,
        after: Option<&Arc<StoredSchema>>,
    ) -> Piece<Arc<StoredSchema>> {
        let (context, id) = after.map_or(("", SchemaId(0)), |after| (&*after.context, after.id));
        let start = (version.subject.to_string(), version.number, Arc::from(context), id);
        let referrers = self.referrers.range((Excluded(start), Unbounded));
        let referrers = referrers.take_while(|one| one.0 == *version.subject && one.1 == version.number);
        Piece::of(referrers.filter_map(|(_, _, context, id)| {
            let is_live = self.uses_of(context, *id, None).any(|version| !version.is_deleted);
            Some((Arc::clone(self.schema_in(context, *id)?), is_live))
        }))
    }
}

fn versions_after(subject: &Subject, number: i32, visibility: Visibility) -> impl Iterator<Item = Version> {
    let first = subject.after(number, visibility);
    std::iter::successors(first, move |version| subject.after(version.number, visibility))
}
