//! Gives a database the guarantees of a bucket: what a request has shown is durable (C-40), and a new primary is used
//! only if it has all that this process has seen (C-41).

use super::database::{Barrier, Database, ServerId};
use crate::bucket::{Bucket, Creation, Object, ObjectRead, Page, Properties, Undeleted, Upload};
use crate::lost_writes::LostWrites;
use bytes::Bytes;
use ottla_postgres::Commit;
use ottla_sync::Mutex;
use std::collections::BTreeMap;
use std::io;
use std::ops::Range;

/// How many rows are checked on a new primary. Keys are written almost in order, so the latest commit is among the
/// highest keys, and a standby that has that commit also has all earlier ones.
const REMEMBERED_ROWS: usize = 32;

#[derive(Debug)]
pub(super) struct DatabaseBucket<D> {
    database: D,
    state: Mutex<State>,
    /// One thread looks for the primary, and the others wait for its result.
    search: Mutex<()>,
}

#[derive(Debug, Default)]
struct State {
    /// The server that has the rows of `seen`.
    primary: Option<ServerId>,
    /// False after a failure, which may be a failover.
    is_working: bool,
    /// The sizes of the durable rows with the highest keys.
    seen: BTreeMap<String, u64>,
    /// Whether `seen` has rows that another node has reported and this one has not checked yet.
    has_unchecked: bool,
    lost: Option<LostWrites>,
}

impl State {
    fn remember(&mut self, row: Object) {
        self.seen.insert(row.key, row.size);
        if self.seen.len() > REMEMBERED_ROWS {
            self.seen.pop_first();
        }
    }
}

impl<D: Database> DatabaseBucket<D> {
    pub(super) fn new(database: D) -> DatabaseBucket<D> {
        DatabaseBucket { database, state: Mutex::default(), search: Mutex::default() }
    }

    fn working_primary(&self) -> io::Result<Option<ServerId>> {
        let state = self.state.lock();
        match &state.lost {
            Some(lost) => Err(io::Error::other(lost.clone())),
            None => Ok(state.primary.filter(|_| state.is_working)),
        }
    }

    fn primary(&self) -> io::Result<ServerId> {
        if let Some(primary) = self.working_primary()? {
            return Ok(primary);
        }
        let _only_one = self.search.lock();
        if let Some(primary) = self.working_primary()? {
            return Ok(primary);
        }
        let found = self.database.find_primary()?;
        if self.state.lock().primary != Some(found) {
            // From here on, late responses of the former primary do not count.
            self.state.lock().primary = None;
            self.check_has_seen(found)?;
        }
        let mut state = self.state.lock();
        state.primary = Some(found);
        state.is_working = true;
        Ok(found)
    }

    fn check_has_seen(&self, server: ServerId) -> io::Result<()> {
        let mut missing = self.state.lock().seen.clone();
        let Some(mut before_first) = missing.keys().next().cloned() else { return Ok(()) };
        before_first.pop();
        for row in self.database.list(server, &before_first)?.replicated()? {
            if missing.get(&row.key) == Some(&row.size) {
                missing.remove(&row.key);
            }
        }
        let deleted = self.database.highest_deleted(server)?;
        let Some(key) = missing.into_keys().find(|key| *key > deleted) else { return Ok(()) };
        Err(io::Error::other(self.state.lock().lost.insert(LostWrites { key }).clone()))
    }

    /// Sends a request to the primary. `shown` returns the rows that the result proves to be durable.
    fn request<T>(
        &self,
        send: impl FnOnce(ServerId) -> io::Result<Commit<T>>,
        shown: impl FnOnce(&T) -> Vec<Object>,
    ) -> io::Result<T> {
        let server = self.primary()?;
        let result = send(server).and_then(Commit::replicated);
        let mut state = self.state.lock();
        if state.primary != Some(server) {
            return result.and(Err(io::Error::other("the primary changed during a request")));
        }
        state.is_working &= result.is_ok();
        let value = result?;
        shown(&value).into_iter().for_each(|row| state.remember(row));
        Ok(value)
    }

    /// A caller that asks for a range already knows that the object is durable, so the read can succeed even while no
    /// standby responds.
    fn select(&self, reads: &[ObjectRead]) -> io::Result<Vec<Option<Bytes>>> {
        if reads.iter().all(|read| read.range.is_some()) {
            let found =
                self.request(|server| self.database.select(server, reads, Barrier::Without), |_| Vec::new())?;
            // A demoted primary may lack the row, or hold an unreplicated seal under the same key.
            if reads
                .iter()
                .zip(&found)
                .all(|(read, bytes)| bytes.as_ref().is_some_and(|bytes| read.is_met_by(bytes)))
            {
                return Ok(found);
            }
        }
        let whole_rows = |found: &Vec<Option<Bytes>>| {
            let whole = reads.iter().zip(found).filter(|(read, _)| read.range.is_none());
            whole.filter_map(|(read, bytes)| Some(row(&read.key, bytes.as_ref()?))).collect()
        };
        self.request(|server| self.database.select(server, reads, Barrier::With), whole_rows)
    }
}

fn row(key: &str, bytes: &Bytes) -> Object {
    Object { key: key.to_owned(), size: bytes.len() as u64 }
}

impl<D: Database> Bucket for DatabaseBucket<D> {
    fn url(&self) -> &str {
        self.database.url()
    }

    /// An existing row may not be replicated yet. The follow-up read that determines the outcome waits for replication.
    fn create(&self, key: &str, bytes: &Bytes) -> io::Result<Creation> {
        let created =
            |outcome: &Creation| Vec::from_iter((*outcome == Creation::Created).then(|| row(key, bytes)));
        let insert = |server| {
            if self.state.lock().has_unchecked {
                self.check_has_seen(server)?;
                self.state.lock().has_unchecked = false;
            }
            self.database.insert(server, key, bytes)
        };
        self.request(insert, created)
    }

    fn upload(&self, _key: &str) -> io::Result<Box<dyn Upload>> {
        Err(io::ErrorKind::Unsupported.into())
    }

    fn get(&self, key: &str, range: Option<Range<u64>>) -> io::Result<Option<Bytes>> {
        Ok(self.select(&[ObjectRead { key: key.to_owned(), range }])?.pop().flatten())
    }

    fn get_at_once(&self, reads: &[ObjectRead]) -> io::Result<Option<Vec<Option<Bytes>>>> {
        self.select(reads).map(Some)
    }

    fn list_page(&self, folder: &str, after: &str, _token: Option<&str>) -> io::Result<Page> {
        let mut rows =
            self.request(|server| self.database.list(server, after.max(folder)), |_| Vec::new())?;
        rows.retain(|row| row.key.starts_with(folder));
        Ok(Page { objects: rows, next: None })
    }

    fn delete_each(&self, keys: &[String]) -> io::Result<Option<Undeleted>> {
        self.request(|server| self.database.delete(server, keys), |()| Vec::new()).map(|()| None)
    }

    fn properties(&self) -> Properties {
        Properties::default()
    }

    fn note_durable(&self, object: Object) {
        let mut state = self.state.lock();
        state.remember(object);
        state.has_unchecked = true;
    }

    fn has_database(&self) -> bool {
        true
    }
}
