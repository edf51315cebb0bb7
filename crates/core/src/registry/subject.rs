//! The versions of one subject.

use ottla_types::record::StoredSchema;
use std::collections::BTreeMap;
use std::ops::Bound::{Excluded, Unbounded};
use std::sync::Arc;

/// Which version a call means.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum VersionChoice {
    /// The highest one.
    Latest,
    /// This one.
    Number(i32),
}

/// Whether a call sees soft-deleted versions and subjects.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub enum Visibility {
    /// It does not.
    #[default]
    Live,
    /// It sees them too.
    All,
    /// It sees only them.
    Deleted,
}

impl Visibility {
    /// Whether a version is seen.
    pub fn shows(self, is_deleted: bool) -> bool {
        self == Visibility::All || is_deleted == (self == Visibility::Deleted)
    }
}

/// A version of a subject. It shares its texts with the state.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Version {
    /// The subject.
    pub subject: Arc<str>,
    /// The number, from 1.
    pub number: i32,
    /// Whether it is soft-deleted.
    pub is_deleted: bool,
    /// Its schema.
    pub schema: Arc<StoredSchema>,
}

/// Each version is in one of the two maps.
#[derive(Debug, Default)]
pub(super) struct Subject {
    pub(super) name: Arc<str>,
    pub(super) live: BTreeMap<i32, Arc<StoredSchema>>,
    pub(super) deleted: BTreeMap<i32, Arc<StoredSchema>>,
    /// Differs after each change. Volatile.
    pub(super) revision: u64,
}

impl Subject {
    pub(super) fn maps(
        &self,
        visibility: Visibility,
    ) -> impl Iterator<Item = &BTreeMap<i32, Arc<StoredSchema>>> {
        let live = visibility.shows(false).then_some(&self.live);
        live.into_iter().chain(visibility.shows(true).then_some(&self.deleted))
    }

    pub(super) fn get(&self, number: i32) -> Option<Version> {
        let live = self.live.get(&number);
        let schema = Arc::clone(live.or_else(|| self.deleted.get(&number))?);
        Some(Version { subject: Arc::clone(&self.name), number, is_deleted: live.is_none(), schema })
    }

    pub(super) fn choose(&self, choice: VersionChoice, visibility: Visibility) -> Option<Version> {
        let number = match choice {
            VersionChoice::Latest => *self.maps(visibility).filter_map(|map| map.keys().next_back()).max()?,
            VersionChoice::Number(number) => number,
        };
        self.get(number).filter(|version| visibility.shows(version.is_deleted))
    }

    /// The lowest version above a number.
    pub(super) fn after(&self, number: i32, visibility: Visibility) -> Option<Version> {
        let next = self.maps(visibility).filter_map(|map| map.range((Excluded(number), Unbounded)).next());
        self.get(next.map(|(number, _)| *number).min()?)
    }

    /// A subject counts as soft-deleted when all its versions are.
    pub(super) fn is_deleted(&self) -> bool {
        self.live.is_empty()
    }
}
