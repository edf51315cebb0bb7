//! Rights on the subjects of the schema registry, which follow from the ACLs of topics (decision 46).
//!
//! | subject, in any context | resource |
//! | --- | --- |
//! | `T-key`, `T-value`, `T-com.example.Record` | the topic `T` |
//! | any other name | the topic resource with that name; no such topic needs to exist |
//! | none: a context, or the whole registry | the cluster |

use super::LocalUser;
use crate::security::authorizer::Resource;
use ottla_core::acls::Access;
use ottla_core::registry::names;
use ottla_types::acl::{Operation, ResourceType};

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

impl SubjectRight {
    /// What an ACL must allow for this right on a subject.
    pub fn acl(self, subject: &str) -> (Operation, Resource<'_>) {
        let operation = match self {
            SubjectRight::Read => Operation::Describe,
            SubjectRight::Write => Operation::Write,
            SubjectRight::Delete => Operation::Delete,
            SubjectRight::Configure => Operation::AlterConfigs,
        };
        match without_context(subject) {
            "" => (operation, Resource::Cluster),
            name => (operation, Resource::Topic(topic_of(name).unwrap_or(name))),
        }
    }

    /// Every user may read the configuration and the mode of a context and of the registry.
    fn is_free(self, subject: &str) -> bool {
        self == SubjectRight::Read && without_context(subject).is_empty()
    }
}

fn without_context(subject: &str) -> &str {
    names::split(subject).1
}

/// Extracts the topic from a subject named by `TopicNameStrategy` or `TopicRecordNameStrategy`. A record name has no
/// hyphen, and its last component starts with a capital letter.
fn topic_of(name: &str) -> Option<&str> {
    let (topic, suffix) = name.rsplit_once('-').filter(|(topic, _)| !topic.is_empty())?;
    let is_record = suffix.bytes().all(|byte| byte.is_ascii_alphanumeric() || b"._".contains(&byte))
        && suffix.rsplit('.').next()?.starts_with(|first: char| first.is_ascii_uppercase());
    (is_record || ["key", "value"].contains(&suffix)).then_some(topic)
}

impl LocalUser {
    /// Whether the user may do everything, because the broker has no authorizer.
    pub fn is_unlimited(&self) -> bool {
        self.ctx.rights(&self.session).is_unlimited()
    }

    /// Whether the user has a right on a subject. A denial is counted and logged for the audit (S-400).
    pub fn allows_subject(&self, right: SubjectRight, subject: &str) -> bool {
        let (operation, resource) = right.acl(subject);
        right.is_free(subject) || self.allows(operation, resource)
    }

    /// Like `allows_subject`, for a check that only filters a list or hides a button.
    pub fn probes_subject(&self, right: SubjectRight, subject: &str) -> bool {
        let (operation, resource) = right.acl(subject);
        right.is_free(subject) || self.probes(operation, resource)
    }

    /// Whether the user may read the versions of a subject that the user's own schemas reference. That is allowed if
    /// the subject belongs to no topic and no ACL denies it.
    pub fn reads_through_references(&self, subject: &str) -> bool {
        let name = without_context(subject);
        let access = Access {
            principal: self.principal(),
            host: self.session.caller().host,
            operation: Operation::Describe,
            resource_type: ResourceType::Topic,
            resource_name: name,
        };
        let is_denied = || {
            self.ctx.rights(&self.session).access().deciding_acl(&access).is_some()
                && !self.probes(access.operation, Resource::Topic(name))
        };
        topic_of(name).is_none() && !is_denied()
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_subject_belongs_to_its_topic_or_to_its_own_name() {
        for (subject, topic) in [
            ("orders-value", "orders"),
            ("eu-orders-key", "eu-orders"),
            ("orders-key-value", "orders-key"),
            ("eu-orders-com.shop.Order", "eu-orders"),
            ("orders-Order", "orders"),
            (":.staging:orders-value", "orders"),
            (":.:orders-value", "orders"),
            ("com.shop.Order", "com.shop.Order"),
            ("shop/common-types.proto", "shop/common-types.proto"),
            ("orders-archive", "orders-archive"),
            ("-value", "-value"),
        ] {
            assert_eq!(SubjectRight::Write.acl(subject).1, Resource::Topic(topic), "{subject}");
        }
        for whole in ["", ":.:", ":.staging:", ":.staging"] {
            assert_eq!(SubjectRight::Configure.acl(whole), (Operation::AlterConfigs, Resource::Cluster));
        }
    }
}
