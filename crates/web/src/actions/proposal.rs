//! The result of a review: a change, its description, and the facts that it relies on.

use serde::{Deserialize, Serialize};
use std::hash::{DefaultHasher, Hash, Hasher};

pub(super) struct Proposal<C> {
    pub(super) change: C,
    pub(super) table: ChangeTable,
    /// Phrases for above the table.
    pub(super) remarks: Vec<String>,
    pub(super) premises: Vec<Premise>,
}

/// Describes a change.
pub(super) struct ChangeTable {
    pub(super) columns: Vec<&'static str>,
    pub(super) rows: Vec<Vec<String>>,
}

/// A fact that must be the same at the confirmation as at the review. Ordinary traffic must not change it.
#[derive(PartialEq, Deserialize, Serialize)]
pub(super) struct Premise {
    /// What has happened if it no longer holds.
    pub(super) otherwise: String,
    hash: u64,
}

impl<C> Proposal<C> {
    pub(super) fn new(change: C, table: ChangeTable) -> Proposal<C> {
        Proposal { change, table, remarks: Vec::new(), premises: Vec::new() }
    }

    pub(super) fn map<D>(self, wrap: fn(C) -> D) -> Proposal<D> {
        let Proposal { change, table, remarks, premises } = self;
        Proposal { change: wrap(change), table, remarks, premises }
    }

    pub(super) fn relying_on(mut self, premises: impl IntoIterator<Item = Premise>) -> Proposal<C> {
        self.premises.extend(premises);
        self
    }

    /// For a table that shows nothing but settings.
    pub(super) fn relying_on_table(self) -> Proposal<C> {
        let premise = Premise::new("what the confirmation showed has changed", &self.table.rows);
        self.relying_on([premise])
    }
}

impl ChangeTable {
    pub(super) fn new<const N: usize>(
        columns: [&'static str; N],
        rows: impl IntoIterator<Item = [String; N]>,
    ) -> ChangeTable {
        ChangeTable { columns: columns.into(), rows: rows.into_iter().map(Vec::from).collect() }
    }
}

impl Premise {
    pub(super) fn new(otherwise: impl Into<String>, fact: impl Hash) -> Premise {
        let mut hasher = DefaultHasher::new();
        fact.hash(&mut hasher);
        Premise { otherwise: otherwise.into(), hash: hasher.finish() }
    }

    /// The name still belongs to the topic with this id.
    pub(super) fn topic(name: &str, id: impl Hash) -> Premise {
        Premise::new(format!("topic {name:?} has been deleted or replaced"), id)
    }

    /// Keys still map to the same partitions.
    pub(super) fn partition_count(name: &str, count: usize) -> Premise {
        Premise::new(format!("topic {name:?} has got more partitions"), count)
    }
}
