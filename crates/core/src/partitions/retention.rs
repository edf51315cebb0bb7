//! Which parts and batches are too old or too many.

use super::batch_size::size;
use super::{Partition, Source};
use crate::config::TopicSettings;
use ottla_types::record::{RunPart, StoredBatch};
use ottla_types::{Millis, Offset};

/// Adopted parts are cut this many times per retention period.
const SPANS_PER_RETENTION: i64 = 32;

/// Time is divided into spans of this length, and the adopted parts of one span expire together. They share their
/// segments, so a part that expired by itself would have to be punched out batch by batch.
pub(crate) fn adopted_span(topic: &TopicSettings) -> Millis {
    let retention = topic.retention.filter(|_| topic.delete).map_or(i64::MAX, |retention| retention.0);
    Millis(topic.compaction.segment_ms.0.min(retention / SPANS_PER_RETENTION).max(1))
}

/// How much is kept of a partition.
#[derive(Clone, Copy, Debug)]
pub(crate) struct Keep {
    pub(crate) time: Option<Millis>,
    pub(crate) bytes: Option<i64>,
    /// See [`adopted_span`].
    pub(crate) span: Millis,
}

impl Keep {
    pub(crate) fn of(topic: &TopicSettings) -> Keep {
        Keep { time: topic.retention, bytes: topic.retention_bytes, span: adopted_span(topic) }
    }
}

/// What goes as a whole or not at all: a part, as Kafka's segments do, or a batch that still lies in the log.
struct Piece {
    last_offset: Offset,
    bytes: u64,
    time: Millis,
    is_adopted: bool,
}

impl Partition {
    /// Where the log should start, if later than it does. Never past the high watermark; whole parts and batches only.
    pub(crate) fn retained_from(&self, now: Millis, keep: Keep) -> Option<Offset> {
        let mut bytes = i64::try_from(self.bytes()).unwrap_or(i64::MAX);
        let mut start = None;
        for piece in self.pieces().take_while(|piece| piece.last_offset < self.high_watermark) {
            let left = bytes.saturating_sub_unsigned(piece.bytes);
            let too_old = keep.time.is_some_and(|time| now.since(piece.ages_from(keep.span)) > time);
            let too_many = keep.bytes.is_some_and(|most| left >= most);
            if !too_old && !too_many {
                break;
            }
            bytes = left;
            start = Some(piece.last_offset.plus(1));
        }
        start
    }

    /// The time from which the retention of the first part or batch counts.
    pub(crate) fn oldest_time(&self) -> Option<Millis> {
        self.pieces().next().map(|piece| piece.time)
    }

    fn pieces(&self) -> impl Iterator<Item = Piece> {
        self.index.sources(Offset(0), self.next_offset).map(|source| match source {
            Source::Part { part, .. } => Piece::part(&part),
            Source::Batch(batch) => Piece::batch(&batch),
        })
    }

    pub(crate) fn idle_producers(&self, now: Millis, expiration: Millis) -> Vec<ottla_types::ProducerId> {
        self.producers.idle(now, expiration)
    }
}

impl Piece {
    fn part(part: &RunPart) -> Piece {
        let time = time_of(part.max_timestamp, part.appended);
        Piece { last_offset: part.last_offset, bytes: part.bytes, time, is_adopted: part.adopted().is_some() }
    }

    fn batch(batch: &StoredBatch) -> Piece {
        let time = time_of(batch.max_timestamp, batch.appended);
        Piece { last_offset: batch.last_offset, bytes: u64::from(size(batch)), time, is_adopted: false }
    }

    fn ages_from(&self, span: Millis) -> Millis {
        let rest_of_span = Millis(span.0 - 1 - self.time.0.rem_euclid(span.0));
        if self.is_adopted { self.time.after(rest_of_span) } else { self.time }
    }
}

/// The time retention counts from.
pub(crate) fn time_of(max_timestamp: Millis, appended: Millis) -> Millis {
    if max_timestamp >= Millis(0) { max_timestamp } else { appended }
}
