//! Reads rows from the state machine without holding its lock for long.
//!
//! A read first tries to get all its rows at once, as a small answer. Otherwise it begins again in a pool and takes the
//! lock once for each piece of a few thousand rows. Each piece is charged before it is read. Commands run between the
//! pieces, so only the rows of one piece show the same moment.

use crate::host::{Host, HostError};
use crate::work::{self, SMALL_ANSWER, Work};
use ottla_core::Shard;
use ottla_core::catalog::Topic;
use ottla_types::Millis;
use std::collections::BTreeSet;
use std::sync::Arc;

/// The cost at which a piece of a large read ends, in bytes.
const PIECE_BYTES: usize = 1 << 20;
/// The least cost of an entry that was looked at, in bytes. It limits the entries of a piece.
const ENTRY_BYTES: usize = 128;
/// The most entries of a small read.
pub(crate) const SMALL_ENTRIES: usize = SMALL_ANSWER / ENTRY_BYTES;
/// A row is charged this many times: it is converted or encoded while it is still in memory.
const COPIES: usize = 2;

/// The rows that are read in one hold of the lock.
pub(crate) struct Piece<R> {
    rows: Vec<R>,
    /// The memory of the rows.
    bytes: usize,
    /// The memory of the rows, and the work for entries that gave none.
    cost: usize,
    limit: usize,
}

impl<R> Piece<R> {
    fn new(limit: usize) -> Piece<R> {
        Piece { rows: Vec::new(), bytes: 0, cost: 0, limit }
    }

    pub(crate) fn is_full(&self) -> bool {
        self.cost >= self.limit
    }

    /// Adds a row that owns `heap_bytes` of memory in addition to its own size.
    pub(crate) fn push(&mut self, row: R, heap_bytes: usize) {
        let bytes = size_of::<R>() + heap_bytes;
        self.bytes += bytes;
        self.cost += bytes.max(ENTRY_BYTES);
        self.rows.push(row);
    }

    /// Calls `add` for each entry until the piece is full. Returns the first entry that did not fit.
    pub(crate) fn fill<T>(
        &mut self,
        entries: impl Iterator<Item = T>,
        mut add: impl FnMut(&mut Piece<R>, T),
    ) -> Option<T> {
        for entry in entries {
            if self.is_full() {
                return Some(entry);
            }
            let least = self.cost + ENTRY_BYTES;
            add(self, entry);
            self.cost = self.cost.max(least);
        }
        None
    }
}

/// Fills a piece with the rows from a cursor on. Returns the cursor of the next piece; none after the last row. The
/// default of the cursor is the beginning.
pub(crate) trait Scan<C, R>:
    Fn(&Shard, Millis, C, &mut Piece<R>) -> Option<C> + Send + Sync + 'static
{
}

impl<C, R, F: Fn(&Shard, Millis, C, &mut Piece<R>) -> Option<C> + Send + Sync + 'static> Scan<C, R> for F {}

/// The scan that gives one row for each key. `heap_bytes` is the memory that a row owns.
pub(crate) fn by_keys<K: Send + Sync + 'static, R: 'static>(
    keys: impl Into<Arc<Vec<K>>>,
    row: impl Fn(&Shard, &K) -> R + Send + Sync + 'static,
    heap_bytes: fn(&R) -> usize,
) -> impl Scan<usize, R> {
    let keys = keys.into();
    move |shard: &Shard, _: Millis, from: usize, piece: &mut Piece<R>| {
        piece.fill(from..keys.len(), |piece, position| {
            let row = row(shard, &keys[position]);
            let bytes = heap_bytes(&row);
            piece.push(row, bytes);
        })
    }
}

/// Each item once, in the order of its first occurrence.
pub(crate) fn distinct<T: Ord + Clone>(items: impl Iterator<Item = T>) -> Vec<T> {
    let mut seen = BTreeSet::new();
    items.filter(|item| seen.insert(item.clone())).collect()
}

/// Reads from the state machine for the current request. All rows are durable when they are returned.
#[derive(Clone, Copy)]
pub(crate) struct RowReader<'a> {
    host: &'a Host,
    work: &'a Work,
    waits_for: Durable,
}

/// What is durable when rows are returned.
#[derive(Clone, Copy)]
enum Durable {
    Log,
    Catalog,
    Bounds,
    Nothing,
}

impl<'a> RowReader<'a> {
    pub(crate) fn new(host: &'a Host, work: &'a Work) -> RowReader<'a> {
        RowReader { host, work, waits_for: Durable::Log }
    }

    /// A reader whose rows need not be durable. The caller awaits [`Host::settled`] once, after its last read.
    pub(crate) fn unsettled(self) -> RowReader<'a> {
        RowReader { waits_for: Durable::Nothing, ..self }
    }

    /// A reader whose rows show only what [`Host::read_catalog`] may look at.
    pub(crate) fn of_catalog(self) -> RowReader<'a> {
        RowReader { waits_for: Durable::Catalog, ..self }
    }

    /// A reader whose rows show only what [`Host::read_bounds`] may look at.
    pub(crate) fn of_bounds(self) -> RowReader<'a> {
        RowReader { waits_for: Durable::Bounds, ..self }
    }

    async fn read<R: Send + 'static>(
        self,
        look: impl FnOnce(&Shard, Millis) -> R + Send + 'static,
    ) -> Result<R, HostError> {
        match self.waits_for {
            Durable::Log => self.host.read(look).await,
            Durable::Catalog => self.host.read_catalog(look).await,
            Durable::Bounds => self.host.read_bounds(look).await,
            Durable::Nothing => self.host.peek(move |shard, now, _| look(shard, now)).await,
        }
    }

    /// All rows of a scan.
    pub(crate) async fn scan<C, R>(self, scan: impl Scan<C, R>) -> Result<Vec<R>, HostError>
    where
        C: Default + Send + 'static,
        R: Send + 'static,
    {
        let scan = Arc::new(scan);
        match self.small(Arc::clone(&scan)).await? {
            Some(rows) => Ok(rows),
            None => self.large(scan).await,
        }
    }

    /// The rows of a scan if they are a small answer, or else those of the scan that `without_repeats` makes. A request
    /// that repeats a key would otherwise multiply stored data.
    pub(crate) async fn scan_or_distinct<C, R, S>(
        self,
        scan: S,
        without_repeats: impl FnOnce() -> S,
    ) -> Result<Vec<R>, HostError>
    where
        C: Default + Send + 'static,
        R: Send + 'static,
        S: Scan<C, R>,
    {
        if let Some(rows) = self.small(Arc::new(scan)).await? {
            return Ok(rows);
        }
        self.work.reserve(COPIES * PIECE_BYTES).await;
        self.large(Arc::new(without_repeats())).await
    }

    /// A row for each key. Unless the answer is small, a repeated key has one row.
    pub(crate) async fn describe<K, R>(
        self,
        keys: Vec<K>,
        row: impl Fn(&Shard, &K) -> R + Copy + Send + Sync + 'static,
        heap_bytes: fn(&R) -> usize,
    ) -> Result<Vec<R>, HostError>
    where
        K: Ord + Clone + Send + Sync + 'static,
        R: Send + 'static,
    {
        let keys = Arc::new(keys);
        let scan = |keys: Arc<Vec<K>>| by_keys(keys, row, heap_bytes);
        self.scan_or_distinct(scan(Arc::clone(&keys)), || scan(Arc::new(distinct(keys.iter().cloned()))))
            .await
    }

    /// A row for each topic, in the order of the names. A row owns a copy of the name at most.
    pub(crate) async fn topics<R: Send + 'static>(self, row: fn(&Topic) -> R) -> Result<Vec<R>, HostError> {
        self.scan(move |shard: &Shard, _: Millis, from: String, piece: &mut Piece<R>| {
            let topics = shard.catalog().topics_by_name_from(&from);
            let next = piece.fill(topics, |piece, topic| piece.push(row(topic), topic.name.len()));
            next.map(|topic| topic.name.clone())
        })
        .await
    }

    async fn small<C, R>(self, scan: Arc<impl Scan<C, R>>) -> Result<Option<Vec<R>>, HostError>
    where
        C: Default + Send + 'static,
        R: Send + 'static,
    {
        let read = self.read(move |shard, now| {
            let mut piece = Piece::new(SMALL_ANSWER);
            let is_complete = scan(shard, now, C::default(), &mut piece).is_none();
            (is_complete && piece.bytes <= SMALL_ANSWER).then_some(piece)
        });
        let Some(piece) = read.await? else { return Ok(None) };
        self.work.charge(piece.bytes).await;
        Ok(Some(piece.rows))
    }

    async fn large<C, R>(self, scan: Arc<impl Scan<C, R>>) -> Result<Vec<R>, HostError>
    where
        C: Default + Send + 'static,
        R: Send + 'static,
    {
        let mut rows = Vec::new();
        let mut cursor = Some(C::default());
        while let Some(from) = cursor {
            self.work.reserve(COPIES * PIECE_BYTES).await;
            let scan = Arc::clone(&scan);
            let read = self.host.peek(move |shard, now, _| {
                let mut piece = Piece::new(PIECE_BYTES);
                (scan(shard, now, from, &mut piece), piece)
            });
            let (next, mut piece) = read.await?;
            cursor = next;
            self.work.charge(COPIES * piece.bytes).await;
            rows.append(&mut piece.rows);
            tokio::task::yield_now().await;
        }
        work::release_reservation();
        self.read(|_, _| ()).await?;
        Ok(rows)
    }
}
