//! The order in which one consumer reads the backlog of many partitions from a bucket.
//!
//! The parts of neighbouring partitions are neighbours in a run. So the consumer reads file by file, oldest first,
//! instead of partition by partition. To be fair to all partitions it reads in rounds: a partition that has had
//! [`ROUND_BYTES`] waits until the others have had as much, or have reached their end.

use super::batch_size::size;
use super::view::share;
use super::{Isolation, Partition, Partitions, Source};
use ottla_types::record::{BatchPlace, RunPart};
use ottla_types::{Millis, Offset, TopicPartition, debug_check};
use std::cmp::Reverse;
use std::collections::{BTreeMap, BinaryHeap};
use std::ops::Range;

/// A partition's share of a round, and the size up to which a part is one piece.
const ROUND_BYTES: u64 = 8 << 20;
/// Bounds the time for which ordering holds the lock.
const MAX_PIECES: usize = 4096;
/// Bounds the memory of a connection. A consumer of more partitions has shorter rounds.
const MAX_ACCOUNTS: usize = 16_384;
/// A partition that has been served this often without advancing, perhaps because it is damaged, skips a round.
const MAX_REPEATS: u8 = 3;

/// A batch, a part, or a slice of a large part. A slice may begin and end inside a batch.
#[derive(Clone, Copy, Debug)]
pub struct BacklogPiece {
    /// The index of its partition among the positions.
    pub position: usize,
    /// Where it is.
    pub source: Source,
    /// Estimated inside a part.
    pub bytes: u64,
    file: FileAge,
    /// Its place in that file.
    place: u64,
}

/// The newest timestamp in a file, and its number. The number alone would not do: a merge gives old data a new one.
type FileAge = (Millis, u64);

#[derive(Clone, Copy, Debug, Default)]
struct Account {
    /// The bytes of the parts that were begun in this round. The tail is free, because it is in the order of arrival.
    bytes: u64,
    /// The last offset of the piece that was served last.
    begun: Option<Offset>,
    /// Where the last responses began, and how many of them did.
    from: Option<Offset>,
    repeats: u8,
    /// The youngest run that the partition has reached, and the offset at which its last piece began.
    reached: Option<(FileAge, Offset)>,
}

impl Account {
    fn has_begun(&self, piece: &BacklogPiece) -> bool {
        self.begun == Some(piece.source.last_offset())
    }

    /// None, which sorts first, for a piece that has been begun: it is downloaded already.
    fn round_of(&self, piece: &BacklogPiece) -> Option<u64> {
        (!self.has_begun(piece)).then_some(self.bytes / ROUND_BYTES)
    }

    /// Producers choose the timestamps, so a partition's later records may be in a run that seems older. They still
    /// wait until the others have left the run before them, or each partition would go through all runs alone.
    fn age_of(&self, piece: &BacklogPiece) -> FileAge {
        let is_part = matches!(piece.source, Source::Part { .. });
        let reached = self.reached.filter(|(_, offset)| is_part && *offset <= piece.source.base_offset());
        reached.map_or(piece.file, |(file, _)| file.max(piece.file))
    }

    fn charge(&mut self, piece: &BacklogPiece) {
        if matches!(piece.source, Source::Part { .. }) {
            self.bytes += if self.has_begun(piece) { 0 } else { piece.bytes };
            self.reached = Some((self.age_of(piece), piece.source.base_offset()));
        }
        self.begun = Some(piece.source.last_offset());
    }
}

/// What each partition of one consumer has had in the current round.
#[derive(Debug, Default)]
pub struct BacklogRounds {
    accounts: BTreeMap<TopicPartition, Account>,
}

impl BacklogRounds {
    /// The next pieces from these positions on, until they have `bytes`.
    pub fn order(
        &mut self,
        partitions: &Partitions,
        positions: &[(TopicPartition, Offset)],
        isolation: Isolation,
        bytes: u64,
    ) -> Vec<BacklogPiece> {
        let next = |position: usize, from: Offset| {
            let source = partitions.get(positions[position].0)?.sources_from(from, isolation).next()?;
            Some(first_piece(partitions, position, source))
        };
        let rank = |account: &Account, piece: &BacklogPiece| {
            let age = account.age_of(piece);
            let order = (age, age != piece.file, piece.file, piece.place);
            Reverse((account.round_of(piece), order, piece.position))
        };
        let head = |(position, (at, from)): (usize, &(TopicPartition, Offset))| {
            Some((self.accounts.get(at).copied().unwrap_or_default(), next(position, *from)?))
        };
        let mut heads: Vec<_> = positions.iter().enumerate().map(head).collect();
        let mut ranks: BinaryHeap<_> =
            heads.iter().flatten().map(|(account, piece)| rank(account, piece)).collect();
        let mut pieces = Vec::new();
        let mut total = 0;
        let mut first_round = None;
        while total < bytes
            && pieces.len() < MAX_PIECES
            && let Some(Reverse((round, _, position))) = ranks.pop()
            && let Some((account, piece)) = &mut heads[position]
        {
            first_round = first_round.or(round);
            total += piece.bytes;
            pieces.push(*piece);
            account.charge(piece);
            if let Some(following) = next(position, piece.source.last_offset().plus(1)) {
                *piece = following;
                ranks.push(rank(account, piece));
            }
        }
        if let Some(ended @ 1..) = first_round {
            self.end_rounds(ended);
        }
        pieces
    }

    /// Notes that a response reads from these consecutive pieces of a partition.
    pub fn serve(&mut self, at: TopicPartition, pieces: &[BacklogPiece]) {
        let Some(first) = pieces.first() else { return };
        if self.accounts.len() >= MAX_ACCOUNTS {
            self.accounts.clear();
        }
        let from = first.source.base_offset();
        let account = self.accounts.entry(at).or_default();
        account.repeats = if account.from.replace(from) == Some(from) { account.repeats + 1 } else { 1 };
        pieces.iter().for_each(|piece| account.charge(piece));
        if account.repeats >= MAX_REPEATS {
            *account = Account { bytes: account.bytes + ROUND_BYTES, ..Account::default() };
        }
    }

    fn end_rounds(&mut self, count: u64) {
        self.accounts.retain(|_, account| account.bytes > 0);
        for account in self.accounts.values_mut() {
            account.bytes = account.bytes.saturating_sub(count * ROUND_BYTES);
        }
    }
}

impl Partition {
    /// For a reader that goes backwards: an offset near the end of a range, and the parts and batches from there to
    /// that end. They are within the limits, unless they hold just the last offset.
    pub fn last_sources(
        &self,
        offsets: Range<Offset>,
        max_bytes: u64,
        max_count: usize,
    ) -> (Offset, Vec<Source>) {
        let end = offsets.end;
        let pieces_from = |from| {
            let sources = self.sources_from(from, Isolation::Uncommitted);
            sources.take_while(move |source| source.base_offset() < end).map(move |source| match source {
                Source::Batch(batch) => (source, u64::from(size(&batch))),
                Source::Part { part, from, to } => {
                    (Source::Part { part, from, to: to.min(end) }, share(&part, from, to.min(end)))
                }
            })
        };
        let fits = |from| {
            let mut pieces = pieces_from(from);
            let bytes: u64 = pieces.by_ref().take(max_count).map(|(_, bytes)| bytes).sum();
            bytes <= max_bytes && pieces.next().is_none()
        };
        let mut from = end.plus(-1);
        loop {
            let earlier = from.plus(from.0 - end.0).max(offsets.start);
            if earlier >= from || !fits(earlier) {
                return (from, pieces_from(from).map(|(source, _)| source).collect());
            }
            from = earlier;
        }
    }
}

fn first_piece(partitions: &Partitions, position: usize, source: Source) -> BacklogPiece {
    let (file, place) = location(partitions, &source);
    match source {
        Source::Batch(batch) => BacklogPiece { position, source, bytes: size(&batch).into(), file, place },
        Source::Part { part, to, .. } => {
            let from = source.base_offset();
            let to = to.min(end_of_slice(&part, from));
            debug_check!(from < to, "an empty piece would be repeated forever");
            let source = Source::Part { part, from, to };
            BacklogPiece { position, source, bytes: share(&part, from, to), file, place }
        }
    }
}

/// Slices depend only on the part, so that all its readers want the same ranges.
fn end_of_slice(part: &RunPart, offset: Offset) -> Offset {
    let offsets = part.last_offset.0.abs_diff(part.base_offset.0) + 1;
    let length = offsets.div_ceil(part.bytes.div_ceil(ROUND_BYTES).max(1));
    let end = (offset.0.abs_diff(part.base_offset.0) / length + 1) * length;
    part.base_offset.plus(end.min(offsets) as i64)
}

/// The file, and the place in it.
fn location(partitions: &Partitions, source: &Source) -> (FileAge, u64) {
    const TAIL: Millis = Millis(i64::MAX);
    match source {
        Source::Part { part, .. } => ((partitions.newest_in_run(part.run), part.run), part.data),
        Source::Batch(batch) => match batch.place {
            BatchPlace::Log { position, .. } => ((TAIL, u64::MAX), position.0),
            BatchPlace::Object { address, .. } => ((TAIL, address.object()), address.offset()),
            BatchPlace::Marker(_) => ((Millis::NONE, 0), 0),
        },
    }
}
