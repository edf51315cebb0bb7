//! The user of a request, and the rights that routes need.

use ottla_broker::{LocalUser, Resource, SubjectRight};
use ottla_types::acl::Operation;
use std::collections::HashMap;
use std::sync::Arc;

tokio::task_local! {
    /// The user of the request that the task answers. The frame of every page shows it, also that of an error.
    pub(crate) static CURRENT_USER: User;
}

/// What a user needs to use a route.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Right {
    /// Nothing, not even a login.
    Public,
    /// A login. The route shows nothing of the broker's state.
    Login,
    /// A login. The handler leaves out what the user may not describe.
    Filtered,
    /// The operation on the cluster.
    Cluster(Operation),
    /// All these operations on the topic that the parameter `topic` names.
    Topic(&'static [Operation]),
    /// All these operations on the group that this parameter names.
    Group(&'static str, &'static [Operation]),
    /// All these operations on the transactional id that the parameter `id` names.
    TransactionalId(&'static [Operation]),
    /// DESCRIBE on the topic of the subject that the parameter `subject` names, which is the right to read the subject.
    Subject,
    /// CREATE on the cluster or on some topic.
    CreateTopics,
    /// ALTER on the cluster. Frames contain the records of every topic, and a user with this right can grant itself any
    /// other.
    Frames,
}

impl Right {
    /// The parameter of the path or the query that names the resource.
    pub(crate) fn parameter(self) -> &'static str {
        match self {
            Right::Topic(_) => "topic",
            Right::Group(parameter, _) => parameter,
            Right::TransactionalId(_) => "id",
            Right::Subject => "subject",
            _ => "",
        }
    }
}

/// The right of each path that has a GET route.
pub(crate) type PageRights = HashMap<String, Right>;

/// What decides about the requests of a user.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Admission {
    /// The broker is not secured: every user may do everything.
    Unsecured,
    /// The user has logged in, and the authorizer decides.
    LoggedIn,
    /// The user has not logged in, and may see everything and change nothing (`ottla.http.anonymous.read`).
    AnonymousReader,
    /// The user has not logged in, and may use only public routes.
    NeedsLogin,
}

/// The user of one request.
#[derive(Clone, Debug)]
pub(crate) struct User {
    /// The principal and the address. Kafka requests are answered as this user.
    pub(crate) local: LocalUser,
    pub(crate) admission: Admission,
    /// Part of every form that changes something. Other sites and other users cannot read it.
    pub(crate) token: String,
    /// Whether a cookie carries the login, so that the user can log out.
    pub(crate) has_cookie: bool,
    /// Whether the broker has users.
    pub(crate) can_log_in: bool,
    pub(crate) page_rights: Arc<PageRights>,
}

impl User {
    /// The user of the request that this task answers.
    pub(crate) fn current() -> Option<User> {
        CURRENT_USER.try_with(User::clone).ok()
    }

    /// The name of a user who has logged in, without its type.
    pub(crate) fn name(&self) -> Option<&str> {
        let principal = self.local.principal();
        (self.admission == Admission::LoggedIn).then(|| principal.strip_prefix("User:").unwrap_or(principal))
    }

    /// Whether the user may do the operation. It is for filters and buttons: a denial is not audited.
    pub(crate) fn may(&self, operation: Operation, resource: Resource<'_>) -> bool {
        match self.admission {
            Admission::Unsecured => true,
            Admission::LoggedIn => self.local.probes(operation, resource),
            Admission::AnonymousReader => {
                matches!(operation, Operation::Describe | Operation::DescribeConfigs | Operation::Read)
            }
            Admission::NeedsLogin => false,
        }
    }

    pub(crate) fn sees_topic(&self, name: &str) -> bool {
        self.may(Operation::Describe, Resource::Topic(name))
    }

    pub(crate) fn sees_group(&self, id: &str) -> bool {
        self.may(Operation::Describe, Resource::Group(id))
    }

    pub(crate) fn sees_transactional_id(&self, id: &str) -> bool {
        self.may(Operation::Describe, Resource::TransactionalId(id))
    }

    /// Whether the user may read the schemas of a subject.
    pub(crate) fn sees_subject(&self, name: &str) -> bool {
        match self.admission {
            Admission::Unsecured | Admission::AnonymousReader => true,
            Admission::LoggedIn => self.local.probes_subject(SubjectRight::Read, name),
            Admission::NeedsLogin => false,
        }
    }

    pub(crate) fn sees_cluster(&self) -> bool {
        self.may(Operation::Describe, Resource::Cluster)
    }

    /// The operations of a right, and their resource, which has this name. No operations if the right needs no check.
    pub(crate) fn needs<'a>(&self, right: &'a Right, name: &'a str) -> (&'a [Operation], Resource<'a>) {
        let is_reader = self.admission == Admission::AnonymousReader;
        match right {
            Right::Public | Right::Login | Right::Filtered => (&[], Resource::Cluster),
            Right::Subject => (&[Operation::Describe], SubjectRight::Read.acl(name).1),
            Right::Cluster(operation) => (std::slice::from_ref(operation), Resource::Cluster),
            Right::Topic(operations) => (operations, Resource::Topic(name)),
            Right::Group(_, operations) => (operations, Resource::Group(name)),
            Right::TransactionalId(operations) => (operations, Resource::TransactionalId(name)),
            Right::CreateTopics if !is_reader && self.local.allows_on_any_topic(Operation::Create) => {
                (&[], Resource::Cluster)
            }
            Right::CreateTopics => (&[Operation::Create], Resource::Cluster),
            Right::Frames if is_reader => (&[], Resource::Cluster),
            Right::Frames => (&[Operation::Alter], Resource::Cluster),
        }
    }

    /// Whether the user may open the route with this path, for the resource with this name.
    pub(crate) fn may_open(&self, path: &str, name: &str) -> bool {
        self.page_rights.get(path).is_none_or(|right| {
            let (operations, resource) = self.needs(right, name);
            operations.iter().all(|operation| self.may(*operation, resource))
        })
    }
}
