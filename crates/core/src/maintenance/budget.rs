//! The limits of one job, and an estimate of what it costs.

use ottla_types::record::RunPart;
use std::collections::BTreeMap;

/// The most parts that a job reads. This also bounds the time that planning it takes.
pub const MAX_JOB_PARTS: u64 = 16_384;
/// The most store requests that a job is planned to make.
pub const MAX_JOB_REQUESTS: u64 = 8192;
/// Opening a run reads its header and its footer.
const REQUESTS_TO_OPEN: u64 = 2;
/// Long ranges are read and uploaded in pieces, which together take about one request per this many bytes.
const BYTES_PER_REQUEST: u64 = 1 << 20;
/// Parts that are no further apart than this are read with one request.
const MAX_GAP_BYTES: u64 = 8 << 10;
const PAGE_BYTES: u64 = 4096;

/// The planned size of a job.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct JobCost {
    /// The bytes of batches that it takes as input. It writes no more than that.
    pub bytes: u64,
    /// The parts that it reads.
    pub parts: u64,
    /// The estimated number of requests for runs.
    pub requests: u64,
}

/// Admits the input of a job, in the order in which the job reads it.
#[derive(Debug)]
pub(super) struct Budget {
    cost: JobCost,
    max_bytes: u64,
    room_bytes: u64,
    read_bytes: u64,
    last_reads: BTreeMap<u64, LastRead>,
}

/// The last range that is read from a run.
#[derive(Clone, Copy, Debug)]
struct LastRead {
    /// How often the job's read buffer had been filled before.
    round: u64,
    end: u64,
}

impl Budget {
    /// A single part may exceed `max_bytes`, because parts are never split. Nothing may exceed `room_bytes`.
    pub(super) fn new(max_bytes: u64, room_bytes: u64, read_bytes: u64) -> Budget {
        Budget { cost: JobCost::default(), max_bytes, room_bytes, read_bytes, last_reads: BTreeMap::new() }
    }

    pub(super) fn cost(&self) -> JobCost {
        JobCost { requests: self.cost.requests + self.cost.bytes / BYTES_PER_REQUEST, ..self.cost }
    }

    /// Adds a part that is read together with its neighbours. Returns false if it does not fit.
    pub(super) fn admit(&mut self, part: &RunPart) -> bool {
        if let Some(place) = part.adopted() {
            return self.charge(part.bytes, place.segments().count() as u64);
        }
        let round = self.cost.bytes / self.read_bytes.max(1);
        let end = part.directory + u64::from(part.pages) * PAGE_BYTES;
        let requests = match self.last_reads.insert(part.run, LastRead { round, end }) {
            None => REQUESTS_TO_OPEN + 1,
            Some(last) => u64::from(last.round != round || part.data.abs_diff(last.end) > MAX_GAP_BYTES),
        };
        self.charge(part.bytes, requests)
    }

    /// Adds a part that compaction reads twice, without its neighbours. Returns false if it does not fit.
    pub(super) fn admit_for_compaction(&mut self, part: &RunPart) -> bool {
        self.charge(part.bytes, REQUESTS_TO_OPEN + 2 + part.bytes / BYTES_PER_REQUEST)
    }

    fn charge(&mut self, bytes: u64, requests: u64) -> bool {
        let next = JobCost {
            bytes: self.cost.bytes + bytes,
            parts: self.cost.parts + 1,
            requests: self.cost.requests + requests,
        };
        let is_within_limits = next.bytes <= self.max_bytes
            && next.parts <= MAX_JOB_PARTS
            && next.requests + next.bytes / BYTES_PER_REQUEST <= MAX_JOB_REQUESTS;
        let fits = next.bytes <= self.room_bytes && (is_within_limits || next.parts == 1);
        if fits {
            self.cost = next;
        }
        fits
    }
}
