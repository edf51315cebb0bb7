//! Reads many ranges of the log for a job: from the recent groups, or from their slots. The job
//! gets the bytes of the responses without a copy.

use super::epoch::Epoch;
use crate::recent::RecentGroups;
use ottla_bucket::ObjectRead;
use ottla_types::LogPosition;
use std::io;
use std::ops::Range;

/// The requests of one round run in parallel. A round ends when it has this many bytes.
const ROUND_BYTES: usize = 32 << 20;
/// A database answers a round with one statement.
const DATABASE_ROUND_BYTES: usize = 4 << 20;
/// A bucket's latency is the same for small and large slots, and a leader may write more than 100 slots per second.
const BUCKET_PARALLELISM: usize = 256;

impl Epoch {
    /// Gives the stored bytes of the ranges to `show`, in order. Padding is left out.
    pub(crate) fn scan(
        &self,
        ranges: &[Range<LogPosition>],
        recent: &RecentGroups,
        show: &mut dyn FnMut(LogPosition, &[u8]) -> io::Result<()>,
    ) -> io::Result<()> {
        let mut pieces = Vec::new();
        for range in ranges {
            self.index_from(range.start.0)?;
            pieces.extend(self.locate(range.start.0..range.end.0)?);
        }
        let mut client = self.client.clone();
        if client.parallelism > 1 {
            client.parallelism = BUCKET_PARALLELISM;
        }
        let round_bytes = if client.bucket.has_database() { DATABASE_ROUND_BYTES } else { ROUND_BYTES };
        let mut bytes = 0;
        let rounds = pieces.split_inclusive(|(_, read)| {
            bytes += len_of(read);
            let is_full = bytes >= round_bytes;
            bytes = if is_full { 0 } else { bytes };
            is_full
        });
        for round in rounds {
            let kept: Vec<_> =
                round.iter().map(|(position, read)| recent.get(*position, len_of(read))).collect();
            let missing = round.iter().zip(&kept).filter(|(_, kept)| kept.is_none());
            let missing: Vec<_> = missing.map(|((_, read), _)| read.clone()).collect();
            let mut fetched =
                if missing.is_empty() { Vec::new() } else { client.read_all(&missing)? }.into_iter();
            for ((position, _), kept) in round.iter().zip(kept) {
                show(LogPosition(*position), &kept.or_else(|| fetched.next()).unwrap_or_default())?;
            }
        }
        Ok(())
    }
}

fn len_of(read: &ObjectRead) -> usize {
    read.range.as_ref().map_or(0, |range| (range.end - range.start) as usize)
}
