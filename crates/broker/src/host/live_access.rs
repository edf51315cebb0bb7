//! The state of access control that connections read without a command: ACLs, users, tokens, and the names of topics by
//! id. The machine writes it when it applies a record, so a change is in force before it is answered (S-01).

use super::live_tokens::LiveTokens;
use ottla_core::Shard;
use ottla_core::acls::{Access, AclIndex, Decision};
use ottla_core::users::Users;
use ottla_sync::RwLock;
use ottla_types::TopicId;
use ottla_types::acl::Acl;
use ottla_types::record::{AclRecord, CatalogRecord, LogRecord, ScramCredential, ScramMechanism};
use std::collections::BTreeMap;
use std::ops::Bound;
use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering};

/// ACLs, users, and the names of topics.
#[derive(Debug)]
pub(crate) struct LiveAccess {
    acls: RwLock<AclIndex>,
    /// How often the ACLs have changed.
    acl_changes: AtomicU64,
    /// How often topics were created or deleted.
    topic_changes: AtomicU64,
    users: RwLock<Users>,
    tokens: LiveTokens,
    topic_names: RwLock<BTreeMap<TopicId, Arc<str>>>,
    topic_ids: RwLock<BTreeMap<String, TopicId>>,
    /// An entry outlasts an undeletion, so that a lookup in both maps cannot miss the topic.
    hidden_names: RwLock<BTreeMap<TopicId, Arc<str>>>,
}

impl LiveAccess {
    /// The state of a shard that was replayed.
    pub(crate) fn of_shard(shard: &Shard) -> LiveAccess {
        let names = shard.catalog().topics().map(|topic| (topic.id, Arc::from(topic.name.as_str())));
        let hidden = shard.catalog().hidden_topics(Bound::Unbounded).map(|hidden| &hidden.topic);
        LiveAccess {
            acls: RwLock::new(shard.acls().index().clone()),
            acl_changes: AtomicU64::new(0),
            topic_changes: AtomicU64::new(0),
            users: RwLock::new(shard.users().clone()),
            tokens: LiveTokens::of_shard(shard),
            topic_names: RwLock::new(names.collect()),
            hidden_names: RwLock::new(hidden.map(|topic| (topic.id, topic.name.as_str().into())).collect()),
            topic_ids: RwLock::new(
                shard.catalog().topics().map(|topic| (topic.name.clone(), topic.id)).collect(),
            ),
        }
    }

    /// Takes note of a record that was applied.
    pub(super) fn applied(&self, record: &LogRecord) {
        match record {
            LogRecord::Acls(AclRecord::AclsChanged(changed)) => {
                self.acls.write().apply(changed);
                self.acl_changes.fetch_add(1, Ordering::Release);
            }
            LogRecord::Users(record) => self.users.write().apply(record),
            LogRecord::Catalog(CatalogRecord::TopicCreated(created)) => {
                self.add_topic(created.id, &created.name)
            }
            LogRecord::Catalog(CatalogRecord::TopicDeleted(deleted)) => {
                self.hidden_names.write().remove(&deleted.id);
                self.remove_topic(deleted.id);
            }
            LogRecord::Catalog(CatalogRecord::TopicHidden(hidden)) => {
                let name = self.topic_name(hidden.id);
                self.hidden_names.write().extend(name.map(|name| (hidden.id, name)));
                self.remove_topic(hidden.id);
            }
            LogRecord::Catalog(CatalogRecord::HiddenTopicRestored(row)) => {
                self.hidden_names.write().insert(row.topic.id, row.topic.name.as_str().into());
            }
            LogRecord::Catalog(CatalogRecord::TopicUndeleted(undeleted)) => {
                self.add_topic(undeleted.id, &undeleted.name);
                // Under a new name, other ACLs apply to its id.
                self.acl_changes.fetch_add(1, Ordering::Release);
            }
            LogRecord::DelegationTokens(record) => self.tokens.applied(record),
            LogRecord::Catalog(_)
            | LogRecord::Partitions(_)
            | LogRecord::Transactions(_)
            | LogRecord::Groups(_)
            | LogRecord::Offsets(_)
            | LogRecord::Import(_)
            | LogRecord::Rewinds(_)
            | LogRecord::Outboxes(_)
            | LogRecord::ChangeNoted(_)
            | LogRecord::Quotas(_)
            | LogRecord::Nodes(_)
            | LogRecord::Registry(_)
            | LogRecord::SnapshotReached(_)
            | LogRecord::TimeMarked(_) => {}
        }
    }

    fn add_topic(&self, id: TopicId, name: &str) {
        self.topic_ids.write().insert(name.to_owned(), id);
        self.topic_names.write().insert(id, Arc::from(name));
        self.topic_changes.fetch_add(1, Ordering::Release);
    }

    fn remove_topic(&self, id: TopicId) {
        let name = self.topic_names.write().remove(&id);
        name.and_then(|name| self.topic_ids.write().remove(&*name));
        self.topic_changes.fetch_add(1, Ordering::Release);
    }

    /// What the ACLs decide about one access.
    pub(crate) fn decide(&self, access: &Access<'_>) -> Decision {
        self.acls.read().decide(access)
    }

    /// The ACL that decides about one access, if any applies.
    pub(crate) fn deciding_acl(&self, access: &Access<'_>) -> Option<Acl> {
        self.acls.read().deciding_acl(access)
    }

    /// Whether the ACLs allow the operation on some resource of the type (S-209).
    pub(crate) fn allows_any(&self, access: &Access<'_>) -> bool {
        self.acls.read().allows_any(access)
    }

    /// How often the ACLs have changed since the start.
    pub(crate) fn acl_changes(&self) -> u64 {
        self.acl_changes.load(Ordering::Acquire)
    }

    /// The SCRAM credential of a user.
    pub(crate) fn scram_credential(&self, user: &str, mechanism: ScramMechanism) -> Option<ScramCredential> {
        self.users.read().credential(user, mechanism).cloned()
    }

    /// Whether a credential has neither been deleted nor replaced.
    pub(crate) fn is_current(&self, credential: &ScramCredential) -> bool {
        self.users.read().credential(&credential.user, credential.mechanism) == Some(credential)
    }

    /// The SCRAM iterations that most users have.
    pub(crate) fn usual_iterations(&self, mechanism: ScramMechanism) -> Option<i32> {
        self.users.read().usual_iterations(mechanism)
    }

    /// The delegation tokens.
    pub(crate) fn tokens(&self) -> &LiveTokens {
        &self.tokens
    }

    /// Whether there is a topic of this name.
    pub(crate) fn knows_topic(&self, name: &str) -> bool {
        self.topic_id(name).is_some()
    }

    /// The id of the topic with this name.
    pub(crate) fn topic_id(&self, name: &str) -> Option<TopicId> {
        self.topic_ids.read().get(name).copied()
    }

    /// A number that increases whenever a client may see other topics than before.
    pub(crate) fn topics_version(&self) -> u64 {
        self.acl_changes() + self.topic_changes.load(Ordering::Acquire)
    }

    /// The names of all topics.
    pub(crate) fn topic_names(&self) -> Vec<Arc<str>> {
        self.topic_names.read().values().cloned().collect()
    }

    /// The name whose ACLs apply to this id. A hidden topic has one too, because it may be undeleted between the check
    /// of a request and its execution.
    pub(crate) fn guarding_name(&self, id: TopicId) -> Option<Arc<str>> {
        self.topic_name(id).or_else(|| self.hidden_names.read().get(&id).cloned())
    }

    /// The name of the topic with this id.
    pub(crate) fn topic_name(&self, id: TopicId) -> Option<Arc<str>> {
        self.topic_names.read().get(&id).cloned()
    }
}
