//! Sends each request of a namespace to the tables that have its keys.

use super::pool::{Lane, Pool};
use super::primary;
use super::sql::{HIGHEST_DELETED, Namespace, main_table, span_of};
use crate::bucket::{Creation, Object, ObjectRead};
use crate::wal::database::{Barrier, Database, ServerId};
use bytes::Bytes;
use ottla_postgres::{Commit, Parameter, explain};
use ottla_sync::Mutex;
use std::collections::{BTreeMap, BTreeSet};
use std::io;
use std::sync::{Arc, OnceLock};
use tokio_postgres::Row;
use tokio_postgres::types::Type;

/// PostgreSQL's maximum field size, in bytes.
const MAX_VALUE_BYTES: u64 = 1 << 30;

#[derive(Debug)]
pub(super) struct Rows {
    pool: Arc<Pool>,
    id: u64,
    /// Set once the main table's schema has been found on a primary.
    namespace: OnceLock<Namespace>,
    /// The highest span for which this process has ensured that a table exists.
    newest_span: Mutex<Option<u64>>,
}

impl Rows {
    pub(super) fn new(pool: Arc<Pool>, id: u64) -> Rows {
        Rows { pool, id, namespace: OnceLock::new(), newest_span: Mutex::default() }
    }

    /// Whether the main table has been found on a primary.
    pub(super) fn exist(&self) -> bool {
        self.namespace.get().is_some()
    }

    fn namespace(&self) -> io::Result<&Namespace> {
        self.namespace.get().ok_or_else(|| self.gone())
    }

    /// A row of the main table as text. None if there is no such table or row.
    pub(super) fn note(&self, server: ServerId, key: &str) -> io::Result<Option<String>> {
        let read = ObjectRead { key: key.to_owned(), range: None };
        let found = self.select_in(server, None, &[read], Barrier::Without)?;
        Ok(found.and_then(|mut found| found.pop()?).map(|bytes| String::from_utf8_lossy(&bytes).into_owned()))
    }

    /// None if the table does not exist.
    fn query(&self, sql: &str, parameters: &[Parameter<'_>]) -> io::Result<Option<Vec<Row>>> {
        let commit = self.pool.with(Lane::Others, |connection| connection.query(sql, parameters))?;
        commit.map(Commit::replicated).transpose()
    }

    fn gone(&self) -> io::Error {
        io::Error::other(format!(
            "{} no longer has the table {} or its function; if the database is lost, stop all nodes and run \
             `ottla wal recover` with their --bucket and --wal",
            self.url(),
            main_table(self.id)
        ))
    }

    fn spans(&self, server: ServerId) -> io::Result<BTreeSet<u64>> {
        let tables = self.query(&self.namespace()?.tables(server), &[])?.ok_or_else(|| self.gone())?;
        let span = |row: &Row| self.namespace.get()?.span_of_table(row.try_get(0).ok()?);
        Ok(tables.iter().filter_map(span).collect())
    }

    /// A replication warning can be ignored here, because the next row's commit also covers this one.
    fn create_span(&self, server: ServerId, span: u64) -> io::Result<()> {
        self.pool
            .with(Lane::Writes, |connection| connection.script(&self.namespace()?.create_span(server, span)))
            .map(drop)
    }

    fn select_in(
        &self,
        server: ServerId,
        span: Option<u64>,
        reads: &[ObjectRead],
        barrier: Barrier,
    ) -> io::Result<Option<Vec<Option<Bytes>>>> {
        let keys: Vec<&str> = reads.iter().map(|read| read.key.as_str()).collect();
        let ranges = reads.iter().map(|read| read.range.clone().unwrap_or(0..MAX_VALUE_BYTES));
        let (offsets, lengths): (Vec<i32>, Vec<i32>) =
            ranges.map(|range| (range.start as i32, (range.end - range.start) as i32)).unzip();
        let parameters: [Parameter<'_>; 3] =
            [(&keys, Type::TEXT_ARRAY), (&offsets, Type::INT4_ARRAY), (&lengths, Type::INT4_ARRAY)];
        let rows = self.query(&self.namespace()?.select(server, span, barrier), &parameters)?;
        let value = |row: Row| Ok(row.try_get::<_, Option<Vec<u8>>>(0).map_err(explain)?.map(Bytes::from));
        rows.map(|rows| rows.into_iter().map(value).collect()).transpose()
    }
}

/// Lists the rows that sort after a key, without querying every table of a long history. `list` returns the rows of one
/// span, or `None` if its table has been dropped.
///
/// Keys sort by epoch first, and a later epoch may begin at a lower position than `after`. An epoch's slots have no
/// gaps, so the backward search stops at the first span without a match.
fn list_spans<T>(
    spans: &BTreeSet<u64>,
    after: &str,
    mut list: impl FnMut(u64) -> io::Result<Option<Vec<T>>>,
) -> io::Result<Vec<T>> {
    let first = span_of(after);
    let mut rows = Vec::new();
    for span in spans.range(..first).rev() {
        match list(*span)? {
            Some(found) if found.is_empty() => break,
            found => rows.extend(found.unwrap_or_default()),
        }
    }
    for span in spans.range(first..) {
        rows.extend(list(*span)?.unwrap_or_default());
    }
    Ok(rows)
}

/// For a request whose statements were all replicated.
fn replicated<T>(value: T) -> Commit<T> {
    Commit { value, warning: None }
}

impl Database for Rows {
    fn url(&self) -> &str {
        &self.pool.address.url
    }

    fn find_primary(&self) -> io::Result<ServerId> {
        let status = primary::find(&self.pool, self.id, self.namespace.get().map(Namespace::schema))?;
        if status.has_main_table {
            self.namespace.get_or_init(|| self.pool.namespace(self.id, &status.schema));
        }
        Ok(status.id)
    }

    fn insert(&self, server: ServerId, key: &str, bytes: &Bytes) -> io::Result<Commit<Creation>> {
        let span = span_of(key);
        {
            let mut newest = self.newest_span.lock();
            if *newest < Some(span) {
                self.create_span(server, span)?;
                *newest = Some(span);
            }
        }
        let sql = self.namespace()?.insert(server, span);
        let parameters: [Parameter<'_>; 2] = [(&key, Type::TEXT), (&&bytes[..], Type::BYTEA)];
        let insert =
            || self.pool.with(Lane::Writes, |connection| connection.write(&sql, &parameters, bytes.len()));
        let Commit { value, warning } = match insert()? {
            Some(commit) => commit,
            None => self.create_span(server, span).and_then(|()| insert())?.ok_or_else(|| self.gone())?,
        };
        Ok(Commit { value: if value.is_empty() { Creation::Exists } else { Creation::Created }, warning })
    }

    fn select(
        &self,
        server: ServerId,
        reads: &[ObjectRead],
        barrier: Barrier,
    ) -> io::Result<Commit<Vec<Option<Bytes>>>> {
        let mut found = Vec::with_capacity(reads.len());
        for reads in reads.chunk_by(|one, next| span_of(&one.key) == span_of(&next.key)) {
            found.extend(match self.select_in(server, Some(span_of(&reads[0].key)), reads, barrier)? {
                Some(values) => values,
                None => self.select_in(server, None, reads, barrier)?.ok_or_else(|| self.gone())?,
            });
        }
        Ok(replicated(found))
    }

    /// The main table is queried last: it holds the seals of any tables dropped in the meantime, and its barrier covers
    /// the earlier queries too.
    fn list(&self, server: ServerId, after: &str) -> io::Result<Commit<Vec<Object>>> {
        let namespace = self.namespace()?;
        let list =
            |span, barrier| self.query(&namespace.list(server, span, barrier), &[(&after, Type::TEXT)]);
        let mut rows = list_spans(&self.spans(server)?, after, |span| list(Some(span), Barrier::Without))?;
        rows.extend(list(None, Barrier::With)?.ok_or_else(|| self.gone())?);
        let mut sizes = BTreeMap::<String, i32>::new();
        for row in rows {
            sizes.insert(row.try_get(0).map_err(explain)?, row.try_get(1).map_err(explain)?);
        }
        Ok(replicated(
            sizes.into_iter().map(|(key, size)| Object { key, size: size.unsigned_abs().into() }).collect(),
        ))
    }

    fn delete(&self, server: ServerId, keys: &[String]) -> io::Result<Commit<()>> {
        let Some(highest) = keys.iter().max() else { return Ok(replicated(())) };
        self.query(&self.namespace()?.raise_highest_deleted(server), &[(&highest.as_bytes(), Type::BYTEA)])?;
        let spans: BTreeSet<u64> = keys.iter().map(|key| span_of(key)).collect();
        for span in spans.iter().copied().map(Some).chain([None]) {
            self.query(&self.namespace()?.delete(server, span), &[(&keys, Type::TEXT_ARRAY)])?;
        }
        // Include earlier tables, which may have been in use when they were due to be dropped.
        for span in self.spans(server)?.iter().take_while(|span| Some(*span) <= spans.last()) {
            self.pool.with(Lane::Others, |connection| {
                connection.script(&self.namespace()?.drop_span(server, *span))
            })?;
        }
        Ok(replicated(()))
    }

    fn highest_deleted(&self, server: ServerId) -> io::Result<String> {
        self.note(server, HIGHEST_DELETED)?.ok_or_else(|| self.gone())
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn key(epoch: u32, span: u64) -> String {
        let key = format!("log/{epoch:010}/{:020}", span * (32 << 20));
        assert_eq!(span_of(&key), span);
        key
    }

    #[test]
    fn a_listing_has_every_later_key_and_skips_the_tables_of_the_history() {
        // The first leader has written beyond the position at which the second one took over.
        let keys = (0..=998).map(|span| key(1, span)).chain((997..1000).map(|span| key(2, span)));
        let keys = Vec::from_iter(keys);
        for (after, expected_queries) in [(key(2, 998), 3), (key(1, 998), 4), ("log/".to_owned(), 1000)] {
            let later = keys.iter().filter(|key| **key > after);
            let mut queries = 0;
            let list = |span| {
                queries += 1;
                Ok(Some(later.clone().filter(|key| span_of(key) == span).collect()))
            };
            let mut listed = list_spans(&(0..1000).collect(), &after, list).unwrap();
            listed.sort();
            assert_eq!((listed, queries), (later.collect(), expected_queries), "{after}");
        }
    }
}
