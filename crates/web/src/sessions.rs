//! The logins that the server remembers. Their number and their lifetime are bounded.

use ottla_sync::{Mutex, MutexGuard};
use std::collections::HashMap;
use std::sync::Arc;
use std::time::{Duration, Instant};

/// A further session replaces the least recently used one.
const MAX_SESSIONS: usize = 4096;
/// The same for one principal, so that one user cannot end the sessions of the others.
const MAX_SESSIONS_OF_PRINCIPAL: usize = 32;

/// Sessions by a secret number.
pub(crate) struct Sessions<T> {
    lifetime: Duration,
    max_idle: Duration,
    max_of_principal: usize,
    by_id: Mutex<HashMap<u128, Session<T>>>,
}

struct Session<T> {
    principal: String,
    login: Arc<T>,
    began: Instant,
    used: Instant,
}

impl<T> Sessions<T> {
    /// Sessions that end after `lifetime`, or when they are not used for `max_idle`.
    pub(crate) fn new(lifetime: Duration, max_idle: Duration) -> Sessions<T> {
        Sessions { lifetime, max_idle, max_of_principal: MAX_SESSIONS_OF_PRINCIPAL, by_id: Mutex::default() }
    }

    /// Lets one principal have this many sessions.
    pub(crate) fn with_max_of_principal(self, max_of_principal: usize) -> Sessions<T> {
        Sessions { max_of_principal, ..self }
    }

    pub(crate) fn insert(&self, id: u128, principal: &str, login: Arc<T>, now: Instant) {
        let mut by_id = self.lock();
        by_id.retain(|_, session| self.is_alive(session, now));
        let is_own = |session: &Session<T>| session.principal == principal;
        let has_most = by_id.values().filter(|session| is_own(session)).count() >= self.max_of_principal;
        if has_most || by_id.len() >= MAX_SESSIONS {
            let candidates = by_id.iter().filter(|(_, session)| !has_most || is_own(session));
            let oldest = candidates.min_by_key(|(_, session)| session.used).map(|(id, _)| *id);
            by_id.retain(|id, _| Some(*id) != oldest);
        }
        by_id.insert(id, Session { principal: principal.to_owned(), login, began: now, used: now });
    }

    /// The login of a session that has not ended. A session whose login is not valid ends.
    pub(crate) fn get(&self, id: u128, now: Instant, is_valid: impl Fn(&T) -> bool) -> Option<Arc<T>> {
        let mut by_id = self.lock();
        let session = by_id.get_mut(&id)?;
        if self.is_alive(session, now) && is_valid(&session.login) {
            session.used = now;
            return Some(Arc::clone(&session.login));
        }
        by_id.remove(&id);
        None
    }

    pub(crate) fn remove(&self, id: u128) {
        self.lock().remove(&id);
    }

    fn is_alive(&self, session: &Session<T>, now: Instant) -> bool {
        now < session.began + self.lifetime && now < session.used + self.max_idle
    }

    fn lock(&self) -> MutexGuard<'_, HashMap<u128, Session<T>>> {
        self.by_id.lock()
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    const SECOND: Duration = Duration::from_secs(1);

    #[test]
    fn a_session_ends_when_it_is_idle_old_or_not_valid() {
        let sessions = Sessions::new(25 * SECOND, 10 * SECOND);
        let start = Instant::now();
        (1..=3).for_each(|id| sessions.insert(id, "User:a", Arc::new(()), start));
        let is_open = |id, seconds| sessions.get(id, start + seconds * SECOND, |()| true).is_some();
        assert_eq!([9, 18, 24, 25].map(|seconds| is_open(1, seconds)), [true, true, true, false]);
        assert!(!is_open(2, 10));
        assert!(sessions.get(3, start, |()| false).is_none());
        assert!(!is_open(3, 0), "it does not return with its credential");
    }

    #[test]
    fn many_logins_of_one_user_replace_only_its_own_sessions() {
        let sessions = Sessions::new(3600 * SECOND, 3600 * SECOND);
        let start = Instant::now();
        let at = |id: u128| start + Duration::from_millis(id as u64);
        sessions.insert(0, "User:other", Arc::new(()), start);
        (1..=100).for_each(|id| sessions.insert(id, "User:a", Arc::new(()), at(id)));
        let open: Vec<_> = (0..=100).filter(|id| sessions.get(*id, at(101), |()| true).is_some()).collect();
        assert_eq!(open, [0].into_iter().chain(69..=100).collect::<Vec<_>>());
        (200..4400).for_each(|id| sessions.insert(id, &format!("User:{id}"), Arc::new(()), at(id)));
        assert_eq!(sessions.lock().len(), MAX_SESSIONS);
    }
}
