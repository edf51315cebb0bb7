//! Downloads what a reader of a bucket will read next: in few large requests, and many of them at once.
//!
//! ```text
//!   what is wanted, in order ──▶ byte ranges ──▶ those that are not cached ──▶ neighbours joined ──▶ downloads
//! ```
//! A position inside a large part is known only from the part's directory, so that takes two calls.

mod coalesce;
mod download;

use crate::log_core::LogCore;
use crate::range_cache::{File, Key, Lack, MIN_WEIGHT, Pins, RangeCache, Ranges};
use crate::runs::{PartRange, WHOLE_PART_BYTES};
use coalesce::{Request, coalesce};
use download::Download;
use ottla_disk_format::run::PAGE;
use ottla_types::record::{BatchPlace, RunPart, StoredBatch};
use ottla_types::{Millis, Offset};
use std::ops::Range;
use std::sync::Arc;
use std::task::Poll;

/// The downloads that one call starts. A reader of many scattered ranges thus leaves threads for others.
const MAX_DOWNLOADS: usize = 256;
/// A guess for a batch inside a large part, whose size is known only from the directory.
const USUAL_BATCH_BYTES: u64 = 64 << 10;

/// Something that a reader is going to read.
#[derive(Clone, Debug)]
pub enum WantedRead {
    /// A batch of the tail.
    Batch(StoredBatch),
    /// The batches of a part that hold these offsets.
    Offsets(RunPart, Range<Offset>),
    /// The first batch of a part with this timestamp or a later one.
    Time(RunPart, Millis),
}

impl WantedRead {
    /// About how many bytes it takes in the cache.
    pub fn estimated_bytes(&self) -> u64 {
        let bytes = match self {
            WantedRead::Batch(batch) => match batch.place {
                BatchPlace::Log { size, .. } | BatchPlace::Object { size, .. } => size.into(),
                BatchPlace::Marker(_) => 0,
            },
            WantedRead::Offsets(part, _) => part.bytes,
            WantedRead::Time(part, _) if part.bytes <= WHOLE_PART_BYTES => part.bytes,
            WantedRead::Time(part, _) => u64::from(part.pages) * PAGE as u64 + USUAL_BATCH_BYTES,
        };
        bytes.max(MIN_WEIGHT)
    }
}

/// How soon the items of a list are needed. Both numbers count from its start.
#[derive(Clone, Copy, Debug)]
pub struct Urgency {
    /// A request waits for this many.
    pub now: usize,
    /// Nothing is downloaded until one of this many is absent. The others accumulate into large requests meanwhile.
    pub soon: usize,
}

/// The state of a list of wanted items. Their bytes stay cached while this exists.
pub struct Prefetch {
    /// For each item that can be read without a request: the batch boundary at which the cached batches end.
    pub ready: Vec<Option<Offset>>,
    /// The downloads of the urgent items.
    awaited: Vec<Key>,
    pins: Pins,
    cache: Arc<RangeCache>,
}

impl std::fmt::Debug for Prefetch {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.debug_struct("Prefetch").field("awaited", &self.awaited).finish_non_exhaustive()
    }
}

/// Where an item is.
struct Place {
    /// None if there is nothing to download.
    range: Option<(File, Range<u64>)>,
    /// None if the item cannot be read even with that range.
    end: Option<Offset>,
}

impl Prefetch {
    pub(crate) fn start(core: &Arc<LogCore>, wanted: &[WantedRead], urgency: Urgency) -> Prefetch {
        let cache = &core.runs.cache;
        let places: Vec<Place> =
            wanted.iter().enumerate().map(|(rank, item)| place(core, item, rank < urgency.now)).collect();
        let mut prefetch = Prefetch {
            ready: Vec::new(),
            awaited: Vec::new(),
            pins: Pins::default(),
            cache: Arc::clone(cache),
        };
        let now = core.remote.as_ref().map(|remote| remote.epoch().client.clock.now()).unwrap_or_default();
        let mut ranges = cache.lock();
        ranges.advance(now);
        let absent = prefetch.pin(&mut ranges, places, urgency);
        if absent.first().is_none_or(|first| first.rank >= urgency.soon) {
            return prefetch;
        }
        let capacity = core.options.read_cache;
        let mut evictable = ranges.evictable();
        let mut admitted = Vec::new();
        let requests = coalesce(absent, capacity / 8, |file, gap| ranges.is_absent(file, &gap));
        for Request { file, range, rank, .. } in requests.into_iter().take(MAX_DOWNLOADS) {
            let is_urgent = rank < urgency.now;
            if !ranges.make_room(&range, is_urgent, capacity, &mut evictable) {
                break;
            }
            ranges.admit(file, &range, &mut prefetch.pins);
            prefetch.awaited.extend(is_urgent.then_some((file, range.start)));
            admitted.push((file, range, is_urgent));
        }
        drop(ranges);
        for (file, range, is_urgent) in admitted {
            let download = Download::new(core, file, range);
            if core.options.threads {
                let bucket = core.remote.as_ref().map(|remote| Arc::clone(&remote.epoch().client.bucket));
                let task = move || {
                    download.run();
                    bucket.map_or(0, |bucket| bucket.properties().throttled_requests)
                };
                core.downloads.run(is_urgent, Box::new(task));
            } else {
                download.run();
            }
        }
        prefetch
    }

    /// Returns the absent ranges, in the order of the items.
    fn pin(&mut self, ranges: &mut Ranges, places: Vec<Place>, urgency: Urgency) -> Vec<Request> {
        let mut absent = Vec::new();
        for (rank, place) in places.into_iter().enumerate() {
            let Some((file, range)) = place.range else {
                self.ready.push(place.end);
                continue;
            };
            let lack = ranges.pin(file, &range, &mut self.pins);
            self.ready.push(place.end.filter(|_| lack == Lack::default()));
            absent.extend(lack.absent.into_iter().map(|range| Request::new(file, range, rank)));
            if rank < urgency.now {
                self.awaited.extend(lack.downloading);
            }
        }
        absent
    }

    /// Whether an urgent item is being downloaded.
    pub fn is_pending(&self) -> bool {
        !self.awaited.is_empty()
    }

    /// Waits until those downloads have succeeded or failed. A further prefetch tells which.
    pub async fn wait(&mut self) {
        let poll = |context: &mut std::task::Context<'_>| {
            let mut ranges = self.cache.lock();
            while self.awaited.pop_if(|key| !ranges.wake_after(*key, context.waker())).is_some() {}
            if self.awaited.is_empty() { Poll::Ready(()) } else { Poll::Pending }
        };
        std::future::poll_fn(poll).await;
    }
}

fn place(core: &Arc<LogCore>, wanted: &WantedRead, is_urgent: bool) -> Place {
    let (part, found) = match wanted {
        WantedRead::Batch(batch) => {
            return Place { range: remote_range(core, batch), end: Some(batch.last_offset.plus(1)) };
        }
        // An adopted part is on the disk until the backfill of an archive reaches it.
        WantedRead::Offsets(part, _) | WantedRead::Time(part, _) if part.adopted().is_some() => {
            return Place { range: None, end: Some(part.last_offset.plus(1)) };
        }
        WantedRead::Offsets(part, offsets) => (part, core.runs().locate_offsets(part, offsets, is_urgent)),
        WantedRead::Time(part, time) => (part, core.runs().locate_time(part, *time)),
    };
    match found {
        PartRange::Batches(range, end) => Place { range: Some((File::Run(part.run), range)), end: Some(end) },
        PartRange::Directory(range) => Place { range: Some((File::Run(part.run), range)), end: None },
    }
}

/// Where a batch is in the bucket; none if it is on a disk, or among the newest data, which has caches of its own.
pub(crate) fn remote_range(core: &LogCore, batch: &StoredBatch) -> Option<(File, Range<u64>)> {
    let store = core.slot_store()?;
    let (file, start, size) = match batch.place {
        BatchPlace::Log { position, size } if core.recent.get(position.0, size as usize).is_none() => {
            (File::Segment(core.store.segment_of(position.0)), position.0, size)
        }
        BatchPlace::Object { address, size, .. } if !store.objects.is_recent(address.object()) => {
            (File::Object(address.object()), address.offset(), size)
        }
        _ => return None,
    };
    Some((file, start..start + u64::from(size)))
}
