//! The open connections of this node's clients, for the console. Connections between nodes are not among them.

use super::Session;
use ottla_sync::{Mutex, MutexGuard};
use ottla_wire::Uuid;
use std::collections::BTreeMap;
use std::net::SocketAddr;
use std::sync::Arc;
use std::sync::atomic::Ordering;
use std::time::Duration;
use tokio::time::Instant;

/// Characters that are reported of a client id. A client may send 32,767 bytes.
const MAX_CLIENT_ID_CHARS: usize = 255;

/// An open connection of a client.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct OpenConnection {
    /// `User:name`; none until the client has logged in on a listener with SASL.
    pub principal: Option<String>,
    /// The address of the client.
    pub address: SocketAddr,
    /// The name of the listener.
    pub listener: String,
    /// The beginning of the client id in the last request.
    pub client_id: String,
    /// The name of the client library; `unknown` if the client has not sent it.
    pub software_name: String,
    /// The version of the client library; `unknown` if the client has not sent it.
    pub software_version: String,
    /// The time since the connection was opened.
    pub age: Duration,
}

/// The sessions of all open connections.
#[derive(Clone, Debug, Default)]
pub struct OpenConnections(Arc<Mutex<SessionTable>>);

#[derive(Debug, Default)]
struct SessionTable {
    next_key: u64,
    sessions: BTreeMap<u64, (Arc<Session>, Instant)>,
}

/// The session of a connection. It is listed until this value is dropped.
#[derive(Debug)]
pub(crate) struct ListedSession {
    pub(crate) session: Arc<Session>,
    /// The table and the key in it; none for a connection from another node.
    entry: Option<(OpenConnections, u64)>,
}

impl OpenConnections {
    /// All connections, the oldest first.
    pub fn list(&self) -> Vec<OpenConnection> {
        let sessions: Vec<_> = self.lock().sessions.values().cloned().collect();
        sessions.iter().map(|(session, opened)| describe(session, opened.elapsed())).collect()
    }

    pub(crate) fn has_client_to_warn(&self) -> bool {
        self.lock().sessions.values().any(|(session, _)| session.needs_warning.load(Ordering::Relaxed))
    }

    pub(crate) fn add(&self, session: Session) -> ListedSession {
        let session = Arc::new(session);
        let mut table = self.lock();
        let key = table.next_key;
        table.next_key += 1;
        table.sessions.insert(key, (Arc::clone(&session), Instant::now()));
        ListedSession { session, entry: Some((self.clone(), key)) }
    }

    fn lock(&self) -> MutexGuard<'_, SessionTable> {
        self.0.lock()
    }
}

fn describe(session: &Session, age: Duration) -> OpenConnection {
    let identity = session.identity(Uuid::ZERO);
    OpenConnection {
        // The session takes the principal of its login only with the next request.
        principal: match session.login() {
            Some(login) => login.principal().map(|principal| principal.to_string()),
            None => Some(identity.principal),
        },
        address: identity.address,
        listener: session.listener_name().to_owned(),
        client_id: identity.client_id.chars().take(MAX_CLIENT_ID_CHARS).collect(),
        software_name: identity.software_name,
        software_version: identity.software_version,
        age,
    }
}

impl ListedSession {
    pub(crate) fn unlisted(session: Session) -> ListedSession {
        ListedSession { session: Arc::new(session), entry: None }
    }

    /// Runs a function that may change the session. The table shares the session, so a change makes a copy, which
    /// then replaces the one in the table.
    #[inline]
    pub(crate) fn update<T>(&mut self, change: impl FnOnce(&mut Arc<Session>) -> T) -> T {
        let before = Arc::as_ptr(&self.session);
        let result = change(&mut self.session);
        if before != Arc::as_ptr(&self.session) {
            self.publish();
        }
        result
    }

    #[cold]
    fn publish(&self) {
        if let Some((connections, key)) = &self.entry
            && let Some((session, _)) = connections.lock().sessions.get_mut(key)
        {
            *session = Arc::clone(&self.session);
        }
    }
}

impl Drop for ListedSession {
    fn drop(&mut self) {
        if let Some((connections, key)) = &self.entry {
            connections.lock().sessions.remove(key);
        }
    }
}
