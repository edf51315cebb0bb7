//! A primary with a synchronous standby in memory, for tests and simulation. Its faults follow from a seed: waits for
//! the standby are cancelled, the standby is promoted, and the former primary continues to answer.

use super::database::{Barrier, Database, ServerId};
use super::database_bucket::DatabaseBucket;
use crate::bucket::{Bucket, Creation, Object, ObjectRead};
use crate::memory::MemoryBucket;
use bytes::Bytes;
use ottla_postgres::Commit;
use ottla_sync::Mutex;
use std::collections::BTreeMap;
use std::io;
use std::sync::Arc;

/// The two servers. Clones share them.
#[derive(Clone, Debug)]
pub struct MemoryDatabase(Arc<Mutex<Servers>>);

#[derive(Clone, Debug, Default)]
struct Table {
    rows: BTreeMap<String, Bytes>,
    highest_deleted: String,
    /// The rows that the standby lacks.
    unreplicated: Vec<String>,
}

#[derive(Debug)]
struct Servers {
    primary: Table,
    /// The primary before, which has no standby.
    demoted: Table,
    /// Also the id of the primary.
    failovers: i64,
    is_standby_stopped: bool,
    faults_per_mille: u64,
    random: fastrand::Rng,
}

impl Servers {
    fn fail_over(&mut self) {
        self.demoted = self.primary.clone();
        for key in std::mem::take(&mut self.primary.unreplicated) {
            self.primary.rows.remove(&key);
        }
        self.failovers += 1;
    }

    fn has_fault(&mut self) -> bool {
        self.random.u64(..1000) < self.faults_per_mille
    }
}

impl MemoryDatabase {
    /// An empty database without faults.
    pub fn new(seed: u64) -> MemoryDatabase {
        MemoryDatabase(Arc::new(Mutex::new(Servers {
            primary: Table::default(),
            demoted: Table::default(),
            failovers: 0,
            is_standby_stopped: false,
            faults_per_mille: 0,
            random: fastrand::Rng::with_seed(seed),
        })))
    }

    /// The database as one process sees it. Its requests fail and lose their responses like those of `network`.
    pub fn connect(&self, network: &MemoryBucket) -> Arc<dyn Bucket> {
        Arc::new(DatabaseBucket::new(Session { servers: self.clone(), network: network.clone() }))
    }

    /// Sets the probability of each kind of fault.
    pub fn set_faults(&self, per_mille: u64) {
        self.0.lock().faults_per_mille = per_mille;
    }

    /// While the standby is stopped, every wait for it is cancelled.
    pub fn set_standby_stopped(&self, is_stopped: bool) {
        self.0.lock().is_standby_stopped = is_stopped;
    }

    /// Promotes a standby that also lacks this many of the last replicated rows, as an asynchronous one may.
    pub fn fail_over(&self, lost_rows: usize) {
        let mut servers = self.0.lock();
        servers.fail_over();
        (0..lost_rows).for_each(|_| drop(servers.primary.rows.pop_last()));
    }

    /// Other servers with the rows of this moment, as a backup or a clone has them.
    pub fn copy(&self) -> MemoryDatabase {
        let copy = MemoryDatabase::new(0);
        copy.0.lock().primary = self.0.lock().primary.clone();
        copy
    }

    /// The number of promotions so far.
    pub fn failovers(&self) -> u64 {
        self.0.lock().failovers.unsigned_abs()
    }

    /// The highest key of the primary.
    pub fn last_key(&self) -> Option<String> {
        self.0.lock().primary.rows.keys().next_back().cloned()
    }
}

#[derive(Debug)]
struct Session {
    servers: MemoryDatabase,
    network: MemoryBucket,
}

impl Session {
    /// `statement` also returns whether it has written. Only then does its commit wait for the standby.
    fn commit<T>(
        &self,
        server: ServerId,
        statement: impl FnOnce(&mut Table) -> (T, bool),
    ) -> io::Result<Commit<T>> {
        self.network.round_trip(|| {
            let servers = &mut *self.servers.0.lock();
            // A failover is most telling while the standby lacks a row.
            let chances = if servers.primary.unreplicated.is_empty() { 1 } else { 8 };
            if (0..chances).any(|_| servers.has_fault()) {
                servers.fail_over();
            }
            let is_cancelled =
                servers.is_standby_stopped || servers.has_fault() || server.0 != servers.failovers;
            let table = match servers.failovers - server.0 {
                0 => &mut servers.primary,
                1 => &mut servers.demoted,
                _ => return Err(io::ErrorKind::ConnectionRefused.into()),
            };
            let (value, has_written) = statement(table);
            if has_written && !is_cancelled {
                table.unreplicated.clear();
            }
            Ok(Commit {
                value,
                warning: (has_written && is_cancelled).then(|| "the wait was cancelled".to_owned()),
            })
        })?
    }
}

impl Database for Session {
    fn url(&self) -> &str {
        "a database in memory"
    }

    fn find_primary(&self) -> io::Result<ServerId> {
        self.network.round_trip(|| ServerId(self.servers.0.lock().failovers))
    }

    fn insert(&self, server: ServerId, key: &str, bytes: &Bytes) -> io::Result<Commit<Creation>> {
        self.commit(server, |table| {
            if table.rows.contains_key(key) {
                return (Creation::Exists, false);
            }
            table.rows.insert(key.to_owned(), Bytes::copy_from_slice(bytes));
            table.unreplicated.push(key.to_owned());
            (Creation::Created, true)
        })
    }

    fn select(
        &self,
        server: ServerId,
        reads: &[ObjectRead],
        barrier: Barrier,
    ) -> io::Result<Commit<Vec<Option<Bytes>>>> {
        self.commit(server, |table| {
            let read = |read: &ObjectRead| {
                let bytes = table.rows.get(&read.key)?;
                let range = read.range.clone().unwrap_or(0..u64::MAX);
                Some(bytes.slice(bytes.len().min(range.start as usize)..bytes.len().min(range.end as usize)))
            };
            (reads.iter().map(read).collect(), barrier == Barrier::With)
        })
    }

    fn list(&self, server: ServerId, after: &str) -> io::Result<Commit<Vec<Object>>> {
        self.commit(server, |table| {
            let rows = table.rows.iter().filter(|(key, _)| key.as_str() > after);
            (rows.map(|(key, bytes)| Object { key: key.clone(), size: bytes.len() as u64 }).collect(), true)
        })
    }

    fn delete(&self, server: ServerId, keys: &[String]) -> io::Result<Commit<()>> {
        self.commit(server, |table| {
            for key in keys {
                table.rows.remove(key);
                table.highest_deleted = key.max(&table.highest_deleted).clone();
            }
            ((), true)
        })
    }

    fn highest_deleted(&self, server: ServerId) -> io::Result<String> {
        Ok(self.commit(server, |table| (table.highest_deleted.clone(), false))?.value)
    }
}
