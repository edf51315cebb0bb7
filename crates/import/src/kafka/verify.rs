//! Verifies each partition of the copy against the source.

use super::Importer;
use super::compare::compare;
use super::fetcher::Cursor;
use super::source::PartitionPair;
use crate::failure::ImportFailure;
use ottla_types::TopicPartition;
use std::collections::BTreeMap;
use std::ops::Range;

/// The offsets that are still to be compared.
type Remaining = BTreeMap<TopicPartition, Range<i64>>;

/// How much of each partition is compared.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Verification {
    /// The bounds, and the first and the last batch.
    Ends,
    /// Every batch; this reads the source a second time.
    All,
}

impl Importer {
    pub(super) async fn verify(&mut self, depth: Verification) -> Result<(), ImportFailure> {
        if depth == Verification::All {
            self.compare_ranges(Range::clone).await?;
        } else {
            self.compare_ranges(|copy| copy.start..copy.start + 1).await?;
            self.compare_ranges(|copy| copy.end - 1..copy.end).await?;
        }
        self.report.verification = Some(depth);
        Ok(())
    }

    async fn compare_ranges(&mut self, choose: fn(&Range<i64>) -> Range<i64>) -> Result<(), ImportFailure> {
        let mut partitions = self.copy_topics().await?;
        let mut remaining: Remaining = partitions.iter().map(|pair| (pair.at, choose(&pair.copy))).collect();
        self.meter.begin(
            "verifying",
            remaining.values().map(|offsets| offsets.end - offsets.start).sum(),
            None,
        );
        self.compare_pass(&partitions, &mut remaining).await?;
        while !remaining.is_empty() {
            partitions = self.copy_topics().await?;
            self.compare_pass(&partitions, &mut remaining).await?;
        }
        self.meter.end();
        self.report.lag = partitions.iter().map(|pair| pair.source.end - pair.copy.end).sum();
        Ok(())
    }

    /// Takes out of `remaining` what one pass finds equal, and what the copy does not have.
    pub(super) async fn compare_pass(
        &mut self,
        partitions: &[PartitionPair],
        remaining: &mut Remaining,
    ) -> Result<(), ImportFailure> {
        let wanted = std::mem::take(remaining);
        let mut cursors = Vec::new();
        for pair in partitions {
            let Some(offsets) = wanted.get(&pair.at) else { continue };
            let offsets = offsets.start.max(pair.copy.start)..offsets.end.min(pair.copy.end);
            if !offsets.is_empty() {
                cursors.push(Cursor::new(pair, offsets.clone()));
                remaining.insert(pair.at, offsets);
            }
        }
        if cursors.is_empty() {
            return Ok(());
        }
        let mut pass = self.fetcher.begin(cursors);
        while let Some(chunks) = pass.next().await? {
            for chunk in chunks {
                compare(&self.target, &chunk).await?;
                self.meter.advance(&chunk);
                remaining.entry(chunk.pair.at).and_modify(|offsets| offsets.start = chunk.offsets.end);
            }
        }
        remaining.retain(|_, offsets| !offsets.is_empty());
        self.fetcher.end(pass).await
    }
}
