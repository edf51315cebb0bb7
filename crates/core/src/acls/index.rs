//! ACLs indexed for decisions: a decision looks at the ACLs of one resource and one principal only, and allocates
//! nothing (S-208).

use super::host::HostPattern;
use super::radix_tree::RadixTree;
use ottla_types::acl::{Acl, EVERY_PRINCIPAL, Operation, PatternType, Permission, ResourceType, WILDCARD};
use ottla_types::record::AclsChanged;
use std::collections::BTreeMap;
use std::net::IpAddr;

/// An operation that a client wants to do.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Access<'a> {
    /// The client's principal, `Type:name`.
    pub principal: &'a str,
    /// The client's address. IPv4 clients of an IPv6 socket have their IPv4 address.
    pub host: IpAddr,
    /// The operation, never [`Operation::All`].
    pub operation: Operation,
    /// The type of the resource.
    pub resource_type: ResourceType,
    /// The name of the resource.
    pub resource_name: &'a str,
}

/// What the ACLs decide.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Decision {
    /// An ACL allows the access, and none denies it.
    Allowed,
    /// An ACL denies the access, or no ACL of this resource allows it.
    Denied,
    /// No ACL names this resource: `allow.everyone.if.no.acl.found` decides.
    NoAcl,
}

/// The ACLs, indexed for decisions.
#[derive(Clone, Debug, Default)]
pub struct AclIndex {
    by_type: BTreeMap<ResourceType, ResourceAcls>,
}

/// The ACLs of one type of resource.
#[derive(Clone, Debug, Default)]
struct ResourceAcls {
    literal: RadixTree<PrincipalAcls>,
    prefixed: RadixTree<PrincipalAcls>,
}

/// The ACLs of one resource pattern, by principal.
#[derive(Clone, Debug, Default)]
struct PrincipalAcls(RadixTree<HostAcls>);

/// The ACLs of one pattern and principal.
#[derive(Clone, Debug, Default)]
struct HostAcls {
    every_host: Operations,
    /// Sorted by pattern.
    hosts: Vec<(String, HostPattern, Operations)>,
}

/// Operations as bits: bit n is the operation with the number n.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
struct Operations {
    allowed: u32,
    denied: u32,
}

const fn bit(operation: Operation) -> u32 {
    1 << operation.number()
}

/// The operations of which any one in an ALLOW allows the operation (S-204).
const fn granting(operation: Operation) -> u32 {
    let implied = match operation {
        Operation::Describe => {
            bit(Operation::Read) | bit(Operation::Write) | bit(Operation::Delete) | bit(Operation::Alter)
        }
        Operation::DescribeConfigs => bit(Operation::AlterConfigs),
        _ => 0,
    };
    bit(operation) | bit(Operation::All) | implied
}

/// The operations of which any one in a DENY denies the operation.
const fn denying(operation: Operation) -> u32 {
    bit(operation) | bit(Operation::All)
}

impl Operations {
    fn is_empty(self) -> bool {
        self == Operations::default()
    }

    fn set(&mut self, acl: &Acl, exists: bool) {
        let bits = match acl.permission {
            Permission::Allow => &mut self.allowed,
            Permission::Deny => &mut self.denied,
        };
        if exists { *bits |= bit(acl.operation) } else { *bits &= !bit(acl.operation) }
    }

    fn join(&mut self, other: Operations) {
        self.allowed |= other.allowed;
        self.denied |= other.denied;
    }

    fn denies(self, operation: Operation) -> bool {
        self.denied & denying(operation) != 0
    }

    fn allows(self, operation: Operation) -> bool {
        self.allowed & granting(operation) != 0
    }

    /// An operation in the set that allows or denies `operation`, preferably that operation itself.
    fn find(self, operation: Operation, permission: Permission) -> Option<Operation> {
        let bits = match permission {
            Permission::Allow => self.allowed & granting(operation),
            Permission::Deny => self.denied & denying(operation),
        };
        [operation].iter().chain(Operation::ALL).copied().find(|candidate| bits & bit(*candidate) != 0)
    }
}

impl HostAcls {
    fn set(&mut self, acl: &Acl, exists: bool) {
        if acl.host == WILDCARD {
            return self.every_host.set(acl, exists);
        }
        let pattern = HostPattern::parse(&acl.host);
        let found = self.hosts.binary_search_by(|(text, other, _)| (*other, text).cmp(&(pattern, &acl.host)));
        let at = found.unwrap_or_else(|at| {
            self.hosts.insert(at, (acl.host.clone(), pattern, Operations::default()));
            at
        });
        self.hosts[at].2.set(acl, exists);
        if self.hosts[at].2.is_empty() {
            self.hosts.remove(at);
        }
    }

    fn is_empty(&self) -> bool {
        self.every_host.is_empty() && self.hosts.is_empty()
    }

    fn operations(&self, client: IpAddr) -> Operations {
        let mut found = self.every_host;
        if !self.hosts.is_empty() {
            self.matching(client).for_each(|(_, operations)| found.join(operations));
        }
        found
    }

    /// The entries of `hosts` that match a client. Addresses are found by binary search; blocks are compared in turn.
    fn matching(&self, client: IpAddr) -> impl Iterator<Item = (&str, Operations)> {
        let address = HostPattern::Address(client);
        let first = self.hosts.partition_point(|(_, pattern, _)| *pattern < address);
        let addresses = self.hosts[first..].iter().take_while(move |(_, pattern, _)| *pattern == address);
        let blocks =
            self.hosts.iter().take_while(|(_, pattern, _)| matches!(pattern, HostPattern::Block(..)));
        let blocks = blocks.filter(move |(_, pattern, _)| pattern.matches(client));
        addresses.chain(blocks).map(|(host, _, operations)| (host.as_str(), *operations))
    }
}

impl PrincipalAcls {
    fn set(&mut self, acl: &Acl, exists: bool) {
        self.0.update(acl.principal.as_bytes(), |hosts| {
            hosts.set(acl, exists);
            !hosts.is_empty()
        });
    }

    /// The operations that ACLs of the client's principal and of every principal name.
    fn operations(&self, principal: &str, client: IpAddr) -> Operations {
        let mut found = Operations::default();
        for principal in [principal, EVERY_PRINCIPAL] {
            if let Some(hosts) = self.0.get(principal.as_bytes()) {
                found.join(hosts.operations(client));
            }
        }
        found
    }

    /// Principal, host and operation of an ACL with this permission that applies to the access.
    fn find<'a>(
        &'a self,
        access: &Access<'a>,
        permission: Permission,
    ) -> Option<(&'a str, &'a str, Operation)> {
        [access.principal, EVERY_PRINCIPAL].into_iter().find_map(|principal| {
            let acls = self.0.get(principal.as_bytes())?;
            acls.matching(access.host).chain([(WILDCARD, acls.every_host)]).find_map(|(host, operations)| {
                Some((principal, host, operations.find(access.operation, permission)?))
            })
        })
    }
}

impl ResourceAcls {
    fn set(&mut self, acl: &Acl, exists: bool) {
        let patterns = match acl.pattern_type {
            PatternType::Literal => &mut self.literal,
            PatternType::Prefixed => &mut self.prefixed,
        };
        patterns.update(acl.resource_name.as_bytes(), |principals| {
            principals.set(acl, exists);
            !principals.0.is_empty()
        });
    }

    /// The patterns that apply to a name, with their ACLs, from the least to the most specific.
    fn applying<'a>(
        &'a self,
        name: &'a str,
    ) -> impl Iterator<Item = (PatternType, &'a str, &'a PrincipalAcls)> {
        let literal = |name: &'a str| Some((PatternType::Literal, name, self.literal.get(name.as_bytes())?));
        let prefixes = self.prefixed.prefixes(name.as_bytes());
        let prefixes =
            prefixes.filter_map(|(length, acls)| Some((PatternType::Prefixed, name.get(..length)?, acls)));
        literal(WILDCARD).into_iter().chain(prefixes).chain(literal(name))
    }
}

impl AclIndex {
    /// Takes a change.
    pub fn apply(&mut self, changed: &AclsChanged) {
        for acl in &changed.removed {
            self.by_type.entry(acl.resource_type).or_default().set(acl, false);
        }
        for acl in &changed.added {
            self.by_type.entry(acl.resource_type).or_default().set(acl, true);
        }
    }

    /// Decides one access: a DENY that applies wins, then an ALLOW that applies (S-202 to S-204).
    pub fn decide(&self, access: &Access<'_>) -> Decision {
        let Some(acls) = self.by_type.get(&access.resource_type) else { return Decision::NoAcl };
        let mut decision = Decision::NoAcl;
        let mut operations = Operations::default();
        for (_, _, principals) in acls.applying(access.resource_name) {
            decision = Decision::Denied;
            operations.join(principals.operations(access.principal, access.host));
        }
        if !operations.denies(access.operation) && operations.allows(access.operation) {
            return Decision::Allowed;
        }
        decision
    }

    /// The ACL that decides an access (S-400, S-403): a DENY that applies, else an ALLOW that applies. Among several it
    /// is the one with the most specific resource. None if no ACL applies to the principal, host and operation.
    ///
    /// Unlike [`AclIndex::decide`] it allocates, but it also reads only the ACLs of the resource and the principal.
    pub fn deciding_acl(&self, access: &Access<'_>) -> Option<Acl> {
        let acls = self.by_type.get(&access.resource_type)?;
        let least_specific_first: Vec<_> = acls.applying(access.resource_name).collect();
        [Permission::Deny, Permission::Allow].into_iter().find_map(|permission| {
            least_specific_first.iter().rev().find_map(|(pattern_type, name, principals)| {
                let (principal, host, operation) = principals.find(access, permission)?;
                Some(Acl {
                    resource_type: access.resource_type,
                    pattern_type: *pattern_type,
                    resource_name: (*name).to_owned(),
                    principal: principal.to_owned(),
                    host: host.to_owned(),
                    operation,
                    permission,
                })
            })
        })
    }

    /// Whether the client may do the operation on some resource of the type, which need not exist (S-209). The name in
    /// `access` is not used.
    pub fn allows_any(&self, access: &Access<'_>) -> bool {
        let Access { principal, host, operation, .. } = *access;
        let Some(acls) = self.by_type.get(&access.resource_type) else { return false };
        let denied = |principals: &PrincipalAcls| principals.operations(principal, host).denies(operation);
        // No other operation implies one that this function is used for.
        let allowed = |principals: &PrincipalAcls| {
            principals.operations(principal, host).allowed & denying(operation) != 0
        };
        if let Some(everything) = acls.literal.get(WILDCARD.as_bytes()) {
            if denied(everything) {
                return false;
            }
            if allowed(everything) {
                return true;
            }
        }
        let covered = |name: &[u8]| acls.prefixed.prefixes(name).any(|(_, principals)| denied(principals));
        let literal = acls.literal.iter().any(|(name, principals)| {
            name != WILDCARD.as_bytes() && allowed(principals) && !denied(principals) && !covered(name)
        });
        literal || acls.prefixed.iter().any(|(prefix, principals)| allowed(principals) && !covered(prefix))
    }
}
