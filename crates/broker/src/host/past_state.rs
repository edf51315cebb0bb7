//! A state from the history of a log, and how it becomes a data folder: `ottla restore --until`.

use super::fencing::fence_clients;
use super::replica::replay;
use super::restore::import_data_objects;
use ottla_core::config::Settings;
use ottla_core::{FencedClients, Shard};
use ottla_store::{HistoryReader, Medium, NeededStorage, OpenError};
use ottla_types::Millis;
use ottla_types::record::SnapshotUnit;
use std::sync::Arc;

/// The rows of the copy's snapshot that are in memory at a time.
const ROWS_PER_PIECE: usize = 4096;

/// The state before a position of a history.
pub struct PastState<'a> {
    history: &'a HistoryReader,
    position: u64,
    shard: Shard,
}

impl<'a> PastState<'a> {
    /// Replays the history up to a position that its [`super::Timeline`] has given.
    ///
    /// # Errors
    /// The history is damaged, or the state has expired meanwhile.
    pub fn replay(history: &'a HistoryReader, position: u64) -> Result<PastState<'a>, OpenError> {
        let mut shard = Shard::new(Settings::default());
        history.replay(position, &mut |item| replay(&mut shard, &item))?;
        Ok(PastState { history, position, shard })
    }

    /// The state.
    pub fn shard(&self) -> &Shard {
        &self.shard
    }

    /// Writes the state to an empty medium. Its clients are fenced there already, so that the markers of the aborted
    /// transactions have this time. The random part of the skipped ids is left to the first start.
    ///
    /// # Errors
    /// The source or the target fails, or the state has expired meanwhile.
    pub fn restore(self, target: Arc<dyn Medium>, time: Millis) -> Result<FencedClients, OpenError> {
        let PastState { history, position, mut shard } = self;
        let needed = NeededStorage {
            log: &|from, to| shard.partitions().needs_log(from, to),
            runs: shard.partitions().runs().map(|(run, _)| run).collect(),
            adopted: shard.partitions().adopted_segments().collect(),
        };
        let mut copy = history.copy(position, &needed, Arc::clone(&target))?;
        let fenced = fence_clients(&mut shard, &mut copy.log, time, 0)?;
        let first = shard.snapshot_piece(None, ROWS_PER_PIECE);
        let pieces = std::iter::successors(Some(first), |(_, unit)| {
            (*unit != SnapshotUnit::All).then(|| shard.snapshot_piece(Some(unit), ROWS_PER_PIECE))
        });
        copy.finish(&mut pieces.flat_map(|(rows, _)| rows))?;
        if let Some(objects) = history.data_objects().filter(|_| shard.partitions().object_bytes() > 0) {
            drop(shard);
            import_data_objects(target, objects)?;
        }
        Ok(fenced)
    }
}
