//! Share sessions (G-110 to G-113): the partitions that a member of a share group fetches from, and the epoch of its
//! next request. They are volatile. A session ends with the connection that has opened it.

use crate::host::Host;
use ottla_core::config::Settings;
use ottla_core::groups::share::Acknowledge;
use ottla_sync::{Mutex, MutexGuard};
use ottla_types::TopicPartition;
use std::collections::BTreeMap;
use std::sync::{Arc, OnceLock};

/// The epoch of the request that opens a session.
pub(crate) const INITIAL_EPOCH: i32 = 0;
/// The epoch of the request that closes a session.
pub(crate) const FINAL_EPOCH: i32 = -1;
/// The memory of all sessions together, in bytes.
const MAX_BYTES: usize = 16 << 20;
/// The approximate memory of a partition in a session, in bytes.
const PARTITION_BYTES: usize = 40;

/// Whose session it is.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) struct ShareSessionKey {
    pub(crate) group_id: String,
    pub(crate) member_id: String,
    /// The replica that the member is connected to. A member has a session with each node that it fetches from.
    pub(crate) replica_id: Option<i32>,
}

/// Why a request does not fit its session.
#[derive(Clone, Copy, Debug, PartialEq, Eq, thiserror::Error)]
pub(crate) enum ShareSessionError {
    #[error("the member has no share session: open one by sending ShareFetch with epoch 0")]
    NotFound,
    #[error("the share session expects a different epoch")]
    WrongEpoch,
    #[error(
        "the group.share.max.share.sessions limit has been reached, or the sessions have too many partitions"
    )]
    LimitReached,
}

/// All share sessions of the broker.
#[derive(Clone, Debug)]
pub(crate) struct ShareSessions {
    table: Arc<Mutex<SessionTable>>,
    max_sessions: usize,
    host: Host,
}

#[derive(Debug, Default)]
struct SessionTable {
    sessions: BTreeMap<ShareSessionKey, ShareSession>,
    /// How many connections have opened a session.
    connections: u64,
}

#[derive(Debug)]
struct ShareSession {
    connection: u64,
    next_epoch: i32,
    /// True for a partition that the next response lists even without news.
    partitions: BTreeMap<TopicPartition, bool>,
}

/// Belongs to a connection. Dropping it closes the connection's sessions and releases their records (G-112).
#[derive(Debug)]
pub(crate) struct ShareConnection {
    number: u64,
    sessions: ShareSessions,
}

impl Drop for ShareConnection {
    fn drop(&mut self) {
        let closed: Vec<_> = self
            .sessions
            .lock()
            .sessions
            .extract_if(.., |_, session| session.connection == self.number)
            .collect();
        for (key, _) in closed.into_iter().filter(|(key, _)| !self.sessions.has_other_session(key)) {
            let ShareSessionKey { group_id, member_id, .. } = key;
            let host = &self.sessions.host;
            host.submit_detached(Acknowledge {
                group_id,
                member_id,
                partitions: BTreeMap::new(),
                is_final: true,
            });
        }
    }
}

impl ShareSessions {
    pub(crate) fn new(host: Host, settings: &Settings) -> ShareSessions {
        ShareSessions { table: Arc::default(), max_sessions: settings.io.max_share_sessions, host }
    }

    /// Opens a session without partitions. It replaces an older one of the member, whose locks stay.
    pub(crate) fn open(
        &self,
        key: &ShareSessionKey,
        connection: &OnceLock<ShareConnection>,
    ) -> Result<(), ShareSessionError> {
        let mut table = self.lock();
        table.sessions.remove(key);
        if table.sessions.len() >= self.max_sessions || table.bytes() > MAX_BYTES {
            return Err(ShareSessionError::LimitReached);
        }
        let connection = connection.get_or_init(|| {
            table.connections += 1;
            ShareConnection { number: table.connections, sessions: self.clone() }
        });
        table.sessions.insert(
            key.clone(),
            ShareSession { connection: connection.number, next_epoch: 1, partitions: BTreeMap::new() },
        );
        Ok(())
    }

    /// Checks the epoch of a request that continues or closes a session, and advances it.
    pub(crate) fn advance(&self, key: &ShareSessionKey, epoch: i32) -> Result<(), ShareSessionError> {
        let mut table = self.lock();
        match table.sessions.get_mut(key) {
            None if epoch != INITIAL_EPOCH => return Err(ShareSessionError::NotFound),
            Some(_) if epoch == FINAL_EPOCH => drop(table.sessions.remove(key)),
            Some(session) if epoch == session.next_epoch => {
                session.next_epoch = epoch.checked_add(1).unwrap_or(1)
            }
            _ => return Err(ShareSessionError::WrongEpoch),
        }
        Ok(())
    }

    /// Whether the member also has a session with another node. Its records are released when its last session ends,
    /// because it may still acknowledge them there.
    pub(crate) fn has_other_session(&self, key: &ShareSessionKey) -> bool {
        let of_node = |replica_id| ShareSessionKey { replica_id, ..key.clone() };
        self.lock().sessions.range(of_node(None)..=of_node(Some(i32::MAX))).any(|(other, _)| other != key)
    }

    /// Adds and then removes partitions. Returns all of the session, beginning with another one each time (G-114).
    pub(crate) fn update(
        &self,
        key: &ShareSessionKey,
        added: &[TopicPartition],
        forgotten: impl Iterator<Item = TopicPartition>,
    ) -> Result<Vec<TopicPartition>, ShareSessionError> {
        let mut table = self.lock();
        let grows = table
            .sessions
            .get(key)
            .is_some_and(|session| added.iter().any(|at| !session.partitions.contains_key(at)));
        if grows && table.bytes() > MAX_BYTES {
            return Err(ShareSessionError::LimitReached);
        }
        let Some(session) = table.sessions.get_mut(key) else { return Ok(Vec::new()) };
        for at in added {
            session.partitions.entry(*at).or_insert(true);
        }
        for at in forgotten {
            session.partitions.remove(&at);
        }
        let mut partitions: Vec<TopicPartition> = session.partitions.keys().copied().collect();
        let first = (session.next_epoch as usize - 1).checked_rem(partitions.len());
        partitions.rotate_left(first.unwrap_or_default());
        Ok(partitions)
    }

    /// The partitions that this response lists even without news: new ones, and those after an error (G-113).
    pub(crate) fn take_unreported(
        &self,
        key: &ShareSessionKey,
        has_error: impl Fn(&TopicPartition) -> bool,
    ) -> Vec<TopicPartition> {
        let mut table = self.lock();
        let partitions = table.sessions.get_mut(key).into_iter().flat_map(|session| &mut session.partitions);
        partitions
            .filter_map(|(at, is_due)| std::mem::replace(is_due, has_error(at)).then_some(*at))
            .collect()
    }

    fn lock(&self) -> MutexGuard<'_, SessionTable> {
        self.table.lock()
    }
}

impl SessionTable {
    fn bytes(&self) -> usize {
        self.sessions
            .iter()
            .map(|(key, session)| key.group_id.len() + session.partitions.len() * PARTITION_BYTES)
            .sum()
    }
}
