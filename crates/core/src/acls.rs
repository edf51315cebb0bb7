//! Access control lists: which principal may do which operation on which resource.
//!
//! An ACL has two states: it exists from the record that adds it to the record that removes it. A request changes any
//! number of ACLs with one record, so the change is atomic (S-216).

mod command;
mod filter;
mod host;
mod index;
mod radix_tree;

pub use command::{AclCommand, AclError, CreateAcls, CreateAclsReply, DeleteAcls, DeleteAclsReply};
pub use filter::{AclFilter, PatternFilter};
pub use index::{Access, AclIndex, Decision};

use crate::effect::Effects;
use crate::memory::Growth;
use ottla_types::acl::Acl;
use ottla_types::record::{AclRecord, AclsChanged, LogRecord};
use std::collections::BTreeSet;
use std::ops::Bound;

/// The most ACLs in one row of a snapshot.
const ACLS_A_ROW: usize = 1000;

/// The memory of an ACL in the table, in the index and in the copy of the index, in bytes.
fn acl_bytes(acl: &Acl) -> usize {
    4096 + 3 * (acl.resource_name.len() + acl.principal.len() + acl.host.len())
}

/// All ACLs.
#[derive(Debug, Default)]
pub struct Acls {
    acls: BTreeSet<Acl>,
    index: AclIndex,
    bytes: usize,
}

impl Acls {
    pub(crate) fn bytes(&self) -> usize {
        self.bytes
    }

    /// All ACLs, by resource, principal, host and operation.
    pub fn all(&self) -> impl Iterator<Item = &Acl> {
        self.acls.iter()
    }

    /// As [`Acls::all`], without the ACLs before `first`.
    pub fn all_from(&self, first: Option<Acl>) -> impl Iterator<Item = &Acl> {
        self.acls.range((first.map_or(Bound::Unbounded, Bound::Included), Bound::Unbounded))
    }

    /// The ACLs that a filter selects, in the order of [`Acls::all`].
    pub fn matching<'a>(&'a self, filter: &'a AclFilter) -> impl Iterator<Item = &'a Acl> {
        self.acls.iter().filter(|acl| filter.selects(acl))
    }

    /// The same ACLs, indexed for decisions.
    pub fn index(&self) -> &AclIndex {
        &self.index
    }

    /// The ACL that decides an access: see [`AclIndex::deciding_acl`].
    pub fn deciding_acl(&self, access: &Access<'_>) -> Option<Acl> {
        self.index.deciding_acl(access)
    }

    /// Judges a command and replies to it.
    pub(crate) fn step(&mut self, command: AclCommand, out: &mut Effects) {
        match command {
            AclCommand::CreateAcls(command, ticket) => {
                let reply = self.create(command, out);
                out.reply(ticket, reply);
            }
            AclCommand::DeleteAcls(command, ticket) => {
                let reply = self.delete(&command, out);
                out.reply(ticket, reply);
            }
        }
    }

    fn create(&self, command: CreateAcls, out: &mut Effects) -> CreateAclsReply {
        let mut added = BTreeSet::new();
        let mut results = Vec::with_capacity(command.acls.len());
        for acl in command.acls {
            let mut judged = command::check(&acl);
            if judged.is_ok() && !self.acls.contains(&acl) && !added.contains(&acl) {
                judged = out.room.take(Growth::Existing, acl_bytes(&acl)).map_err(|_| AclError::NoMemory);
                added.extend(judged.is_ok().then_some(acl));
            }
            results.push(judged);
        }
        if !added.is_empty() {
            out.append(AclsChanged { removed: Vec::new(), added: added.into_iter().collect() });
        }
        results
    }

    fn delete(&self, command: &DeleteAcls, out: &mut Effects) -> DeleteAclsReply {
        let select = |filter: &AclFilter| match filter.only_acl() {
            Some(acl) => self.acls.get(&acl).cloned().into_iter().collect(),
            None => self.matching(filter).cloned().collect(),
        };
        let selected: DeleteAclsReply = command.filters.iter().map(select).collect();
        let removed: BTreeSet<&Acl> = selected.iter().flatten().collect();
        if !removed.is_empty() {
            out.append(AclsChanged { removed: removed.into_iter().cloned().collect(), added: Vec::new() });
        }
        selected
    }

    pub(crate) fn apply(&mut self, record: &AclRecord) {
        let AclRecord::AclsChanged(changed) = record;
        for acl in &changed.removed {
            if self.acls.remove(acl) {
                self.bytes -= acl_bytes(acl);
            }
        }
        for acl in &changed.added {
            if self.acls.insert(acl.clone()) {
                self.bytes += acl_bytes(acl);
            }
        }
        self.index.apply(changed);
    }

    pub(crate) fn snapshot(&self, rows: &mut Vec<LogRecord>) {
        let all: Vec<&Acl> = self.acls.iter().collect();
        rows.extend(all.chunks(ACLS_A_ROW).map(|chunk| {
            let added = chunk.iter().map(|acl| (*acl).clone()).collect();
            LogRecord::from(AclsChanged { removed: Vec::new(), added })
        }));
    }
}
