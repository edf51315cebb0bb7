//! Reads many ranges of the log for a job: from the recent groups, or with one request for each range of a slot. The job
//! gets the bytes of the responses without a copy.

use super::epoch::Epoch;
use crate::recent::RecentGroups;
use ottla_bucket::Client;
use ottla_types::LogPosition;
use std::io;
use std::ops::Range;

/// The requests of one round run in parallel. A round ends when it has this many bytes.
const ROUND_BYTES: u64 = 32 << 20;
/// A bucket takes as long for a small slot as for a large one, and a leader may write more than 100 a second.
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
            if range.start.0 < self.first.position {
                self.list_earlier_epochs()?;
            }
            pieces.extend(self.locate(range.start.0..range.end.0)?);
        }
        let mut client = self.client.clone();
        if client.parallelism > 1 && !client.bucket.has_wal() {
            client = Client { parallelism: BUCKET_PARALLELISM, ..client };
        }
        let mut bytes = 0;
        let rounds = pieces.split_inclusive(|(_, _, range)| {
            bytes += range.end - range.start;
            let is_full = bytes >= ROUND_BYTES;
            bytes = if is_full { 0 } else { bytes };
            is_full
        });
        for round in rounds {
            let kept: Vec<_> = round
                .iter()
                .map(|(position, _, range)| recent.get(*position, (range.end - range.start) as usize))
                .collect();
            let missing: Vec<_> =
                round.iter().zip(&kept).filter(|(_, kept)| kept.is_none()).map(|(piece, _)| piece).collect();
            let fetched = client
                .in_parallel(&missing, |(_, slot, range)| client.read(&slot.key(), Some(range.clone())))?;
            let mut fetched = fetched.into_iter();
            for ((position, ..), kept) in round.iter().zip(kept) {
                show(LogPosition(*position), &kept.or_else(|| fetched.next()).unwrap_or_default())?;
            }
        }
        Ok(())
    }
}
