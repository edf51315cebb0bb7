//! Rights on the subjects of the schema registry, which follow from the ACLs of topics.

use super::LocalUser;
use crate::security::authorizer::Resource;
use ottla_types::acl::Operation;

/// What a user does with a subject.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum SubjectRight {
    /// Sees it and its schemas.
    Read,
    /// Registers a version.
    Write,
    /// Deletes versions.
    Delete,
    /// Changes its configuration or its mode.
    Configure,
}

impl LocalUser {
    /// Whether the user has a right on a subject, for a check that filters a list or hides a button.
    pub fn probes_subject(&self, right: SubjectRight, subject: &str) -> bool {
        let operation = match right {
            SubjectRight::Read => Operation::Describe,
            SubjectRight::Write => Operation::Write,
            SubjectRight::Delete => Operation::Delete,
            SubjectRight::Configure => Operation::AlterConfigs,
        };
        let topic = subject.strip_suffix("-value").or(subject.strip_suffix("-key")).unwrap_or(subject);
        self.probes(operation, Resource::Topic(topic))
    }
}
