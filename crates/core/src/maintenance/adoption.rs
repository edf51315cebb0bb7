//! Decides which batches of a sealed segment stay where they are, and which parts they form.
//!
//! Adopting a segment writes only its index. A partition's newest adopted part grows with each segment, so adopted
//! parts are never merged. docs/decisions/0074-ordinary-batches-stay-in-their-segments.md has the reasons.

use super::budget::JobCost;
use super::classes::retention;
use super::context::{Context, PlannedJob};
use super::job::{Adoption, Task};
use super::survivors::append;
use super::waste::HolePolicy;
use crate::partitions::{Install, PartLimits, TailRange, Trimming, adopted_span, size, time_of};
use ottla_types::record::{AdoptedPlace, RunPart, StoredBatch};
use ottla_types::{LogPosition, Millis, TopicId};
use std::collections::{BTreeMap, BTreeSet};
use std::ops::Range;

/// A segment is kept only if its adopted batches fill this many eighths of it. So they take at most 1.6
/// times the space of a copy.
const MIN_KEPT_EIGHTHS: u64 = 5;
/// Batches are medium-sized from `ottla.adopt.min.batch.bytes` divided by this.
const MEDIUM_DIVISOR: u64 = 8;
/// The same for batches that continue a part. It is larger, or a partition near a threshold would get a new part in
/// every segment.
const GROWING_DIVISOR: u64 = 16;
/// Medium-sized batches are adopted if their partition has at least one in this many bytes of the segment. The reader
/// of a quieter partition would have to open a file for every few batches.
const MIN_SHARE: u64 = 512;
/// A part grows across at most this many segments without a batch of its own. Its reader has to open each of their
/// indexes.
const MAX_SKIPPED_SEGMENTS: u64 = 16;
/// Retention by size deletes whole parts, so a part holds at most this fraction of `retention.bytes`.
const PARTS_PER_SIZE_LIMIT: u64 = 16;

/// A sealed segment that has no index yet.
pub(super) struct Candidate<'a> {
    pub(super) segment: u64,
    /// These include all live batches of the segment, and may extend beyond it.
    pub(super) ranges: &'a [TailRange],
    /// The ranges of the segment that may hold any other batches.
    pub(super) dead: Vec<Range<u64>>,
    /// The segment is not worth keeping for fewer bytes.
    pub(super) min_bytes: u64,
}

/// Topics with the same fate lose the batches of a segment at the same time.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
enum Fate {
    Expires {
        retention: Millis,
        span: Millis,
    },
    /// Its size or its clients decide, so it has no companions.
    Trimmed(TopicId),
}

impl Fate {
    fn of(context: &Context<'_>, id: TopicId) -> Fate {
        match context.shard.catalog().stored_topic(id) {
            Some(topic) if context.classes.coarse(topic).trimming == Trimming::None => {
                Fate::Expires { retention: retention(topic), span: adopted_span(&topic.settings) }
            }
            _ => Fate::Trimmed(id),
        }
    }
}

/// A part, and those of its batches that are being adopted.
struct Piece {
    part: RunPart,
    /// None while the part has only markers.
    place: Option<AdoptedPlace>,
    batches: Vec<StoredBatch>,
}

/// In a bucket, each adopted batch would cost every reader a request. An archive must empty its disk.
pub(super) fn may_adopt(context: &Context<'_>) -> bool {
    !context.limits.storage.has_bucket
        && context.shard.partitions().adopted_parts() < context.shard.catalog().settings().adopt_max_batches
}

impl Candidate<'_> {
    /// Returns none if it is cheaper to copy the segment's batches into runs.
    pub(super) fn adopt(mut self, context: &Context<'_>) -> Option<Adoption> {
        let settings = context.shard.catalog().settings();
        if !may_adopt(context) {
            return None;
        }
        let bounds = context.limits.segment(self.segment);
        let live = self.ranges.iter().flat_map(|range| &range.batches).filter_map(StoredBatch::log_range);
        let mut all = std::mem::take(&mut self.dead);
        all.extend(live.filter(|range| bounds.contains(&LogPosition(range.start))));
        all.sort_unstable_by_key(|range| range.start);
        let used_bytes = all.last()?.end - bounds.start.0;

        let holes = HolePolicy::of(context.shard, context.limits.storage);
        let qualified =
            self.ranges.iter().filter_map(|range| Some((range, self.pieces(context, range, used_bytes)?)));
        let qualified: Vec<_> = qualified.collect();
        let mut fates = BTreeMap::<Fate, u64>::new();
        for (range, pieces) in &qualified {
            *fates.entry(Fate::of(context, range.partition.topic)).or_default() += sizes(pieces).sum::<u64>();
        }
        let (main_fate, _) = fates.into_iter().max_by_key(|(_, bytes)| *bytes)?;

        let mut adoption = Adoption { segment: self.segment, ..Adoption::default() };
        for (range, pieces) in qualified {
            // Batches that are long enough for a hole each can die whenever they like.
            let average = sizes(&pieces).sum::<u64>() / sizes(&pieces).count().max(1) as u64;
            if Fate::of(context, range.partition.topic) == main_fate || holes.frees(average) {
                adoption.add(range, pieces);
            }
        }
        let adopted: BTreeSet<u64> = adoption.log_ranges().map(|range| range.start).collect();
        let between = all.split(|range| adopted.contains(&range.start));
        adoption.others = between.filter_map(|other| Some(other.first()?.start..other.last()?.end)).collect();

        let bytes = adoption.bytes();
        let fills_segment = bytes >= self.min_bytes.max(used_bytes / 8 * MIN_KEPT_EIGHTHS);
        let wastes_little = holes.waste(&adoption.others, bytes).allows_adoption();
        let pays = settings.adopt_min_batch_bytes == 0 || (fills_segment && wastes_little);
        (pays && bytes > 0).then_some(adoption)
    }

    /// The parts for the first batches of a range, if those are in the segment and should stay there.
    fn pieces(&self, context: &Context<'_>, range: &TailRange, used_bytes: u64) -> Option<Vec<Piece>> {
        let partitions = context.shard.partitions();
        let partition = partitions.stored(range.partition)?;
        let topic = &context.shard.catalog().stored_topic(range.partition.topic)?.settings;
        let bounds = context.limits.segment(self.segment);
        let is_here =
            |batch: &&StoredBatch| batch.log_range().is_none_or(|at| bounds.contains(&LogPosition(at.start)));
        let batches = &range.batches[..range.batches.iter().take_while(is_here).count()];
        let first =
            batches.first().filter(|first| !topic.compact && partition.log_start() <= first.base_offset)?;

        let size_limit = topic.retention_bytes.filter(|_| topic.delete).map_or(u64::MAX, i64::unsigned_abs);
        let cut = PartLimits {
            bytes: context.capped(range.cut).bytes.min(size_limit / PARTS_PER_SIZE_LIMIT),
            span: adopted_span(topic),
        };
        let can_grow = |part: &&RunPart| {
            let Some(place) = part.adopted() else { return false };
            let segments = place.segments();
            part.last_offset.plus(1) == first.base_offset
                && partition.log_start() <= part.base_offset
                && (segments.end..=segments.end + MAX_SKIPPED_SEGMENTS).contains(&self.segment)
                && place.can_reach(self.segment)
                && context.evacuated.is_none_or(|evacuated| !segments.contains(&evacuated))
                && can_extend(part, first, cut)
                && partitions.are_adopted(segments.end..self.segment)
        };
        let previous = partition.parts_from(first.base_offset.plus(-1)).first().filter(can_grow);

        let sizes = || batches.iter().filter_map(StoredBatch::log_range).map(|at| at.end - at.start);
        let bytes: u64 = sizes().sum();
        let average = bytes.checked_div(sizes().count() as u64)?;
        let large = context.shard.catalog().settings().adopt_min_batch_bytes;
        let qualifies = match previous {
            Some(_) => average >= large / GROWING_DIVISOR,
            None => {
                average >= large || (average >= large / MEDIUM_DIVISOR && bytes >= used_bytes / MIN_SHARE)
            }
        };
        qualifies
            .then(|| cut_into_pieces(previous, batches, cut, context.limits.storage.segment_bytes as u32))
    }
}

/// The sizes of the batches that are being adopted.
fn sizes(pieces: &[Piece]) -> impl Iterator<Item = u64> {
    let batches = pieces.iter().flat_map(|piece| &piece.batches);
    batches.filter_map(StoredBatch::log_range).map(|range| range.end - range.start)
}

/// Parts end at multiples of the span, so that those of all partitions expire together and free whole segments.
fn can_extend(part: &RunPart, batch: &StoredBatch, cut: PartLimits) -> bool {
    let period = |time: Millis| time.0.div_euclid(cut.span.0);
    // A marker cannot be adopted by itself, so it may exceed the size.
    let fits = batch.log_range().is_none() || part.bytes + u64::from(size(batch)) <= cut.bytes;
    fits && period(time_of(batch.max_timestamp, batch.appended))
        <= period(time_of(part.max_timestamp, part.appended))
}

fn cut_into_pieces(
    previous: Option<&RunPart>,
    batches: &[StoredBatch],
    cut: PartLimits,
    segment_bytes: u32,
) -> Vec<Piece> {
    let continued = |part: &RunPart| Piece { part: *part, place: part.adopted(), batches: Vec::new() };
    let mut pieces = Vec::from_iter(previous.map(continued));
    for batch in batches {
        let open = pieces.pop_if(|piece| can_extend(&piece.part, batch, cut));
        let mut piece = open.unwrap_or_else(|| Piece {
            part: RunPart::starting_at(batch),
            place: None,
            batches: Vec::new(),
        });
        piece.push(batch, segment_bytes);
        pieces.push(piece);
    }
    // Only a batch gives a part a place in the segment. Lone markers are copied, along with what follows them.
    let has_place = |piece: &Piece| piece.batches.iter().any(|batch| batch.log_range().is_some());
    pieces.into_iter().take_while(has_place).collect()
}

impl Piece {
    fn push(&mut self, batch: &StoredBatch, segment_bytes: u32) {
        self.batches.push(*batch);
        append(&mut self.part, batch);
        if let Some(range) = batch.log_range() {
            let end = LogPosition(range.end);
            let first = AdoptedPlace { start: LogPosition(range.start), skipped: 0, end, segment_bytes };
            let place = self.place.get_or_insert(first);
            place.end = end;
            self.part = self.part.adopted_at(*place);
        }
    }
}

impl Adoption {
    fn add(&mut self, range: &TailRange, pieces: Vec<Piece>) {
        let parts: Vec<RunPart> = pieces.iter().map(|piece| piece.part).collect();
        let Some((first, last)) = parts.first().zip(parts.last()) else { return };
        self.installs.push(Install {
            partition: range.partition,
            from: first.base_offset,
            to: last.last_offset,
            bytes: parts.iter().map(|part| part.bytes).sum(),
            parts,
        });
        self.batches.extend(pieces.into_iter().filter_map(|piece| Some((piece.place?.start, piece.batches))));
    }

    fn log_ranges(&self) -> impl Iterator<Item = Range<u64>> {
        self.batches.values().flatten().filter_map(StoredBatch::log_range)
    }

    /// The bytes that stay in the segment.
    pub(super) fn bytes(&self) -> u64 {
        self.log_ranges().map(|range| range.end - range.start).sum()
    }

    pub(super) fn into_job(self) -> PlannedJob {
        PlannedJob { task: Task::Adopt(self), cost: JobCost::default(), runs: BTreeSet::new() }
    }
}
