//! The differences between the files and a cluster, as the user sees them, and which of them a run acts on.

use super::grants::{Grant, Grants};
use crate::failure::Failure;
use clap::ValueEnum;
use serde::Serialize;
use std::collections::{BTreeMap, BTreeSet};
use std::fmt;

/// A kind of thing that a run can prune.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, ValueEnum)]
#[serde(rename_all = "lowercase")]
pub(super) enum Kind {
    Topics,
    /// The settings of declared topics and outboxes, which return to their defaults.
    Configs,
    Users,
    Acls,
    Quotas,
    Schemas,
    Outboxes,
}

impl fmt::Display for Kind {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        self.serialize(f)
    }
}

#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize)]
#[serde(rename_all = "lowercase")]
pub(super) enum Action {
    Create,
    Update,
    Delete,
}

/// One line of the diff.
#[derive(Debug, Serialize)]
pub(super) struct Change {
    pub(super) action: Action,
    /// Its kind and its name, such as `topic orders`.
    object: String,
    detail: String,
    /// What the change can destroy. It then needs a confirmation.
    pub(super) danger: Option<&'static str>,
}

impl Change {
    pub(super) fn new(action: Action, object: impl Into<String>, detail: impl Into<String>) -> Change {
        Change { action, object: object.into(), detail: detail.into(), danger: None }
    }

    /// A setting gets another value. None stands for its default.
    pub(super) fn setting(object: &str, key: &str, old: Option<&str>, new: Option<&str>) -> Change {
        let [old, new] = [old, new].map(|value| value.unwrap_or("(default)"));
        Change::new(Action::Update, object, format!("{key} {old} -> {new}"))
    }

    pub(super) fn with_danger(self, danger: Option<&'static str>) -> Change {
        Change { danger, ..self }
    }
}

impl fmt::Display for Change {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let sign = match self.action {
            Action::Create => '+',
            Action::Update => '~',
            Action::Delete => '-',
        };
        write!(f, "{sign} {}", self.object)?;
        if !self.detail.is_empty() {
            write!(f, ": {}", self.detail)?;
        }
        self.danger.map_or(Ok(()), |danger| write!(f, " ({danger})"))
    }
}

#[derive(Debug, Default)]
pub(super) struct Diff {
    pruned: BTreeSet<Kind>,
    /// Set at startup. Nothing can be confirmed then, and a cluster that has drifted from its files must still be able
    /// to restart.
    pub(super) grants: Option<Grants>,
    pub(super) changes: Vec<Change>,
    /// How many things of each kind the cluster has beyond the files.
    pub(super) undeclared: BTreeMap<Kind, usize>,
    /// What the run leaves out or cannot know, as sentences.
    pub(super) notes: Vec<String>,
}

impl Diff {
    pub(super) fn pruning(pruned: BTreeSet<Kind>) -> Diff {
        Diff { pruned, ..Diff::default() }
    }

    pub(super) fn at_startup(grants: Grants) -> Diff {
        Diff { grants: Some(grants), ..Diff::default() }
    }

    /// Notes a declared user, ACL or outbox. Returns false if the run must leave it missing, because it was revoked.
    pub(super) fn may_exist(&mut self, object: &str, exists: bool) -> bool {
        let is_new = self.grants.as_mut().is_none_or(|grants| grants.add(Grant::Object(object)));
        if !is_new && !exists {
            self.notes.push(format!(
                "{object} was deleted after an earlier start, so only `ottla apply` creates it again"
            ));
        }
        is_new || exists
    }

    /// Notes the password and the settings of such an object. Returns false if an earlier start has stored the same
    /// ones, because an operator may have changed them since.
    pub(super) fn may_store(&mut self, object: &str, values: &[&str]) -> bool {
        self.grants.as_mut().is_none_or(|grants| grants.add(Grant::Secret { object, values }))
    }

    /// Adds a change that destroys nothing.
    pub(super) fn add(&mut self, change: Change) {
        assert!(change.danger.is_none(), "{change}");
        self.changes.push(change);
    }

    /// Adds a change that may be dangerous. Returns whether the run includes it.
    pub(super) fn admit(&mut self, change: Change) -> bool {
        if self.grants.is_some() && change.danger.is_some() {
            self.notes.push(format!("only `ottla apply` can make this change: {change}"));
            return false;
        }
        self.changes.push(change);
        true
    }

    /// Notes something that the files don't declare, with the change that removes it. Returns whether the run does.
    pub(super) fn prune(&mut self, kind: Kind, removal: Change) -> bool {
        if self.pruned.contains(&kind) {
            return self.admit(removal);
        }
        *self.undeclared.entry(kind).or_default() += 1;
        false
    }

    /// Notes a declaration that the cluster has outgrown.
    pub(super) fn conflict(&mut self, failure: Failure) -> Result<(), Failure> {
        if self.grants.is_none() {
            return Err(failure);
        }
        self.notes.push(failure.what().to_owned());
        Ok(())
    }

    pub(super) fn count(&self, action: Action) -> usize {
        self.changes.iter().filter(|change| change.action == action).count()
    }
}
