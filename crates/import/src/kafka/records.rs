//! Copies batches and markers to the ends of the copy's partitions.

use super::Importer;
use super::fetcher::{Chunk, Cursor};
use super::report::late_warning;
use super::source::PartitionPair;
use crate::failure::ImportFailure;
use ottla_broker::host::imported_record;
use ottla_core::import::ImportRecords;
use ottla_types::{Millis, Offset};
use std::collections::{BTreeMap, VecDeque};

/// Bytes that may wait to become durable.
const MAX_UNSYNCED_BYTES: u64 = 32 << 20;
/// How often at most the log notes that the copy has caught up.
const CAUGHT_UP_INTERVAL: Millis = Millis(60_000);

impl Importer {
    /// Copies at least what the source has at this moment.
    pub(super) async fn catch_up(&mut self) -> Result<(), ImportFailure> {
        let begun = self.target.wall().await?;
        let mut partitions = self.copy_topics().await?;
        let goals: BTreeMap<_, _> = partitions.iter().map(|pair| (pair.at, pair.source.end)).collect();
        let is_behind = |pair: &PartitionPair| goals.get(&pair.at).is_some_and(|goal| pair.copy.end < *goal);
        let sizes = if self.meter.is_new() { self.source.sizes(&partitions).await } else { None };
        self.meter.begin_copy(&partitions, sizes.as_deref());
        while partitions.iter().any(is_behind) {
            partitions.retain(is_behind);
            self.check_prefixes(&partitions).await?;
            partitions.retain(|pair| self.checked_epochs.get(&pair.at) == Some(&pair.leader_epoch));
            if !partitions.is_empty() {
                self.copy_pass(&partitions).await?;
            }
            partitions = self.copy_topics().await?;
        }
        self.meter.end();
        if begun.since(self.state.caught_up) >= CAUGHT_UP_INTERVAL {
            self.state.caught_up = begun;
            self.target.append(vec![self.state.clone().into()]).await?;
        }
        Ok(())
    }

    /// A partition loses records only when its leader epoch rises. Then the last batch of the copy shows whether the
    /// source has written others at the same offsets.
    async fn check_prefixes(&mut self, partitions: &[PartitionPair]) -> Result<(), ImportFailure> {
        let is_unchecked =
            |pair: &&PartitionPair| self.checked_epochs.get(&pair.at) != Some(&pair.leader_epoch);
        let unchecked = partitions.iter().filter(is_unchecked);
        let mut remaining = unchecked.map(|pair| (pair.at, pair.copy.end - 1..pair.copy.end)).collect();
        self.compare_pass(partitions, &mut remaining).await?;
        let checked = partitions.iter().filter(|pair| !remaining.contains_key(&pair.at));
        self.checked_epochs.extend(checked.map(|pair| (pair.at, pair.leader_epoch)));
        Ok(())
    }

    async fn copy_pass(&mut self, partitions: &[PartitionPair]) -> Result<(), ImportFailure> {
        let cursors = partitions.iter().map(|pair| Cursor::new(pair, pair.copy.end..pair.source.end));
        let mut pass = self.fetcher.begin(cursors.collect());
        let mut unsynced = VecDeque::new();
        let mut unsynced_bytes = 0;
        while let Some(chunks) = pass.next().await? {
            let now = self.target.wall().await?;
            let mut command = ImportRecords::default();
            for chunk in &chunks {
                if self.is_newly_late(chunk, now) {
                    (self.output.say)(&late_warning(&chunk.pair.topic.name));
                    self.state.late_topics.push(chunk.pair.topic.name.clone());
                    command.records.push(self.state.clone().into());
                }
                add_chunk(chunk, self.started, &mut command)?;
                if chunk.is_converted {
                    self.report.converted_topics.insert(chunk.pair.topic.name.clone());
                }
                self.meter.advance(chunk);
            }
            let bytes: u64 = chunks.into_iter().map(|chunk| chunk.bytes()).sum();
            unsynced.push_back((self.target.append_batches(command).await?, bytes));
            unsynced_bytes += bytes;
            self.report.copied_bytes += bytes;
            while let Some((sync, bytes)) = unsynced.pop_front_if(|_| unsynced_bytes > MAX_UNSYNCED_BYTES) {
                sync.await?;
                unsynced_bytes -= bytes;
            }
        }
        for (sync, _) in unsynced {
            sync.await?;
        }
        self.fetcher.end(pass).await
    }

    /// Whether compaction has removed records after those of the copy, and had the time to remove tombstones too.
    fn is_newly_late(&self, chunk: &Chunk, now: Millis) -> bool {
        let Chunk { pair, offsets, batches, .. } = chunk;
        let created = self.created.get(&pair.at.topic).copied().unwrap_or_default();
        let lag = now.since(self.state.caught_up.max(created));
        let records = || batches.iter().map(|batch| i64::from(batch.header().record_count)).sum::<i64>();
        pair.tombstone_millis.is_some_and(|millis| lag.0 > millis)
            && offsets.start > pair.copy.start
            && records() < offsets.end - offsets.start
            && !self.state.late_topics.contains(&pair.topic.name)
    }
}

fn add_chunk(chunk: &Chunk, appended: Millis, command: &mut ImportRecords) -> Result<(), ImportFailure> {
    let Chunk { pair, offsets, batches, .. } = chunk;
    command.ends.push((pair.at, Offset(offsets.start)));
    // DeleteRecords may have moved the start into a batch.
    let mut free = if offsets.start == pair.copy.start { 0 } else { offsets.start };
    for batch in batches {
        let base = batch.header().base_offset;
        if base < free || batch.header().last_offset() < base {
            return Err(pair.diverged(&format!("its batch at offset {base} overlaps the previous one")));
        }
        let unreadable =
            |error| ImportFailure::new(format!("{pair} has a damaged marker at offset {base}: {error}"));
        command.records.push(imported_record(pair.at, batch, appended).map_err(unreadable)?);
        free = batch.header().last_offset() + 1;
    }
    Ok(())
}
