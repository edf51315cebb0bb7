//! Decides who may do what: Kafka's StandardAuthorizer (S-200 to S-209).
//!
//! Without `authorizer.class.name` every client may do everything. With it, super users may do everything, and ACLs
//! decide about the others.

use super::audit::{AuditLog, DecisionEvent};
use super::caller::{ANONYMOUS, Caller};
use crate::host::LiveAccess;
use crate::observe::metrics::Counter;
use ottla_core::acls::{Access, Decision};
use ottla_core::config::Settings;
use ottla_types::acl::{CLUSTER_NAME, Operation, ResourceType};
use ottla_wire::ApiKey;
use std::collections::BTreeSet;
use std::fmt;
use std::sync::Arc;

/// The principal of a node that applies its own files. It may do everything. No login yields this type of principal.
pub(crate) const STARTUP_PRINCIPAL: &str = "Ottla:startup";

/// A resource that an operation is done on.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Resource<'a> {
    /// A topic by its name.
    Topic(&'a str),
    /// A group by its id.
    Group(&'a str),
    /// The cluster.
    Cluster,
    /// A transactional id.
    TransactionalId(&'a str),
    /// A delegation token by its id.
    DelegationToken(&'a str),
    /// A principal as `Type:name`.
    User(&'a str),
}

/// The operations that exist on resources of a type, as responses show them (S-220).
const fn operations_on(resource_type: ResourceType) -> &'static [Operation] {
    use Operation::{
        Alter, AlterConfigs, ClusterAction, Create, Delete, Describe, DescribeConfigs, IdempotentWrite, Read,
        Write,
    };
    match resource_type {
        ResourceType::Topic => &[Read, Write, Create, Delete, Alter, Describe, DescribeConfigs, AlterConfigs],
        ResourceType::Group => &[Read, Delete, Describe, DescribeConfigs, AlterConfigs],
        ResourceType::Cluster => {
            &[Create, Alter, Describe, ClusterAction, DescribeConfigs, AlterConfigs, IdempotentWrite]
        }
        ResourceType::TransactionalId => &[Write, Describe],
        ResourceType::DelegationToken => &[Describe],
        ResourceType::User => &[Operation::CreateTokens, Operation::DescribeTokens],
    }
}

impl<'a> Resource<'a> {
    fn resource_type(self) -> ResourceType {
        match self {
            Resource::Topic(_) => ResourceType::Topic,
            Resource::Group(_) => ResourceType::Group,
            Resource::Cluster => ResourceType::Cluster,
            Resource::TransactionalId(_) => ResourceType::TransactionalId,
            Resource::DelegationToken(_) => ResourceType::DelegationToken,
            Resource::User(_) => ResourceType::User,
        }
    }

    fn name(self) -> &'a str {
        match self {
            Resource::Topic(name)
            | Resource::Group(name)
            | Resource::TransactionalId(name)
            | Resource::DelegationToken(name)
            | Resource::User(name) => name,
            Resource::Cluster => CLUSTER_NAME,
        }
    }
}

impl fmt::Display for Resource<'_> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Resource::Topic(name) => write!(f, "topic {name:?}"),
            Resource::Group(id) => write!(f, "group {id:?}"),
            Resource::Cluster => f.write_str("the cluster"),
            Resource::TransactionalId(id) => write!(f, "transactional id {id:?}"),
            Resource::DelegationToken(id) => write!(f, "delegation token {id:?}"),
            Resource::User(principal) => write!(f, "user {principal:?}"),
        }
    }
}

/// Decides what a principal may do.
#[derive(Clone, Debug, Default)]
pub(crate) struct Authorizer {
    /// None if every client may do everything.
    rules: Option<Arc<Rules>>,
}

#[derive(Debug, Default)]
struct Rules {
    denies_all: bool,
    /// `super.users`: principals as `Type:name`.
    super_users: BTreeSet<String>,
    /// `allow.everyone.if.no.acl.found`.
    allow_everyone: bool,
    audit: AuditLog,
    allowed: Counter,
    denied: Counter,
}

impl Authorizer {
    /// The authorizer that the broker's configuration describes.
    pub(crate) fn of(settings: &Settings) -> Authorizer {
        let text = |key: &str| settings.value(key).unwrap_or_default();
        if text("authorizer.class.name").trim().is_empty() {
            return Authorizer::default();
        }
        let super_users = text("super.users");
        let super_users = super_users.split(';').map(str::trim).filter(|name| !name.is_empty());
        let rules = Rules {
            super_users: super_users.chain([STARTUP_PRINCIPAL]).map(str::to_owned).collect(),
            allow_everyone: text("allow.everyone.if.no.acl.found").trim().eq_ignore_ascii_case("true"),
            ..Rules::default()
        };
        Authorizer { rules: Some(Arc::new(rules)) }
    }

    /// An authorizer that denies everything, whatever the ACLs say.
    pub(crate) fn denying_all() -> Authorizer {
        Authorizer { rules: Some(Arc::new(Rules { denies_all: true, ..Rules::default() })) }
    }

    /// Whether there are rules at all.
    pub(crate) fn is_on(&self) -> bool {
        self.rules.is_some()
    }

    /// Whether clients that do not authenticate may do everything.
    pub(crate) fn anonymous_is_super_user(&self) -> bool {
        self.rules.as_ref().is_some_and(|rules| rules.super_users.contains(ANONYMOUS))
    }

    /// The numbers of operations that were allowed and denied, without probes.
    pub(crate) fn counts(&self) -> (u64, u64) {
        self.rules.as_ref().map_or((0, 0), |rules| (rules.allowed.get(), rules.denied.get()))
    }
}

impl Rules {
    fn allows(&self, acls: &LiveAccess, access: &Access<'_>) -> bool {
        self.super_users.contains(access.principal)
            || match acls.decide(access) {
                Decision::Allowed => true,
                Decision::Denied => false,
                Decision::NoAcl => self.allow_everyone,
            }
    }

    /// What decides about an access, as a text for the audit log.
    fn deciding_rule(&self, acls: &LiveAccess, access: &Access<'_>) -> String {
        if self.super_users.contains(access.principal) {
            return "super.users".to_owned();
        }
        match acls.deciding_acl(access) {
            Some(acl) => acl.to_string(),
            None if self.allows(acls, access) => "allow.everyone.if.no.acl.found".to_owned(),
            None => "no ACL allows it".to_owned(),
        }
    }
}

fn wanted<'a>(caller: &'a Caller, operation: Operation, resource: Resource<'a>) -> Access<'a> {
    Access {
        principal: &caller.principal,
        host: caller.host,
        operation,
        resource_type: resource.resource_type(),
        resource_name: resource.name(),
    }
}

/// What one client may do.
#[derive(Clone, Copy, Debug)]
pub(crate) struct Rights<'a> {
    authorizer: &'a Authorizer,
    access: &'a LiveAccess,
    caller: &'a Caller,
    /// The API and version of the request, for the audit log.
    api: Option<(ApiKey, i16)>,
}

impl<'a> Rights<'a> {
    pub(crate) fn new(authorizer: &'a Authorizer, access: &'a LiveAccess, caller: &'a Caller) -> Self {
        Rights { authorizer, access, caller, api: None }
    }

    /// The same rights, checked for a request of this API and version.
    pub(crate) fn for_request(self, key: ApiKey, version: i16) -> Self {
        Rights { api: Some((key, version)), ..self }
    }

    /// Whether the client may do everything, because there is no authorizer.
    pub(crate) fn is_unlimited(&self) -> bool {
        !self.authorizer.is_on()
    }

    /// The live state that the decisions rest on.
    pub(crate) fn access(&self) -> &'a LiveAccess {
        self.access
    }

    /// Whether the client may do the operation on the resource. A denial is logged for the audit (S-400).
    pub(crate) fn allows(&self, operation: Operation, resource: Resource<'_>) -> bool {
        self.check(operation, resource, false)
    }

    /// The same, for a check whose denial says nothing of the client, such as one of a filter.
    pub(crate) fn probes(&self, operation: Operation, resource: Resource<'_>) -> bool {
        self.check(operation, resource, true)
    }

    fn check(&self, operation: Operation, resource: Resource<'_>, is_probe: bool) -> bool {
        let Some(rules) = &self.authorizer.rules else { return true };
        if rules.denies_all {
            return false;
        }
        let access = wanted(self.caller, operation, resource);
        let is_allowed = rules.allows(self.access, &access);
        if !is_probe {
            let counter = if is_allowed { &rules.allowed } else { &rules.denied };
            counter.add(1);
        }
        let event = DecisionEvent { access, api: self.api, is_allowed, is_probe };
        rules.audit.decision(self.caller, &event, || rules.deciding_rule(self.access, &access));
        is_allowed
    }

    /// Whether the client may do the operation on some topic, which need not exist (S-209).
    pub(crate) fn allows_on_any_topic(&self, operation: Operation) -> bool {
        /// The name that Kafka asks with. An ACL that names it counts, there as here.
        const NO_TOPIC: &str = "hardcode";
        if self.authorizer.rules.as_ref().is_some_and(|rules| rules.denies_all) {
            return false;
        }
        self.probes(operation, Resource::Topic(NO_TOPIC))
            || self.access.allows_any(&wanted(self.caller, operation, Resource::Topic(NO_TOPIC)))
    }

    /// The operations that the client may do on the resource, as the bits in which responses show them: bit n is the
    /// operation with the number n.
    pub(crate) fn operations(&self, resource: Resource<'_>) -> i32 {
        let all = operations_on(resource.resource_type()).iter();
        let allowed = all.filter(|operation| self.probes(**operation, resource));
        allowed.fold(0, |bits, operation| bits | 1 << operation.number())
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use ottla_core::Shard;

    fn caller(principal: &str) -> Caller {
        Caller { principal: principal.into(), host: [127, 0, 0, 1].into(), listener: "PLAINTEXT".into() }
    }

    #[test]
    fn s_220_full_sets_of_operations_are_as_in_kafka() {
        let caller = caller(ANONYMOUS);
        let access = LiveAccess::of_shard(&Shard::new(Settings::default()));
        let authorizer = Authorizer::default();
        let bits = |resource: Resource<'_>| Rights::new(&authorizer, &access, &caller).operations(resource);
        assert_eq!(bits(Resource::Topic("t")), 3576);
        assert_eq!(bits(Resource::Group("g")), 3400);
        assert_eq!(bits(Resource::Cluster), 8096);
    }

    #[test]
    fn s_200_super_users_may_hold_any_character_and_are_case_sensitive() {
        let given = [
            ("authorizer.class.name", "org.apache.kafka.metadata.authorizer.StandardAuthorizer"),
            ("super.users", "User:CN=a,O=b; User:c"),
        ];
        let given = given.into_iter().map(|(key, value)| (key.to_owned(), value.to_owned())).collect();
        let authorizer = Authorizer::of(&Settings::from_configs(&given).unwrap());
        let access = LiveAccess::of_shard(&Shard::new(Settings::default()));
        let may = |principal: &str| {
            Rights::new(&authorizer, &access, &caller(principal))
                .probes(Operation::Write, Resource::Topic("t"))
        };
        assert!(may("User:CN=a,O=b"));
        assert!(may("User:c"));
        assert!(!may("User:C"));
        assert!(!may("user:c"));
        assert!(!may("User:ANONYMOUS"));
    }
}
