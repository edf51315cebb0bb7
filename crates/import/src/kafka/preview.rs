//! The dry run. Its target is in memory, so it judges everything as a real one would.

use super::Importer;
use super::fetcher::Cursor;
use super::source::PartitionPair;
use crate::failure::ImportFailure;
use ottla_types::Millis;
use std::collections::BTreeSet;

impl Importer {
    pub(super) async fn preview(&mut self) -> Result<(), ImportFailure> {
        self.copy_metadata().await?;
        self.sample(|pair| pair.source.start).await?;
        self.sample(|pair| pair.source.end - 1).await?;
        let partitions = self.copy_topics().await?;
        let sizes = self.source.sizes(&partitions).await;
        self.report.preview(&partitions, sizes.as_deref());
        Ok(())
    }

    /// Reads the records at one offset of each partition, as the copy would.
    async fn sample(&mut self, choose: fn(&PartitionPair) -> i64) -> Result<(), ImportFailure> {
        let mut sampled = BTreeSet::new();
        loop {
            let mut partitions = self.copy_topics().await?;
            partitions.retain(|pair| !pair.source.is_empty() && !sampled.contains(&pair.at));
            if partitions.is_empty() {
                return Ok(());
            }
            let cursors = partitions.iter().map(|pair| Cursor::new(pair, choose(pair)..choose(pair) + 1));
            let mut pass = self.fetcher.begin(cursors.collect());
            let mut times = Vec::new();
            while let Some(chunks) = pass.next().await? {
                for chunk in chunks {
                    if chunk.is_converted {
                        self.report.converted_topics.insert(chunk.pair.topic.name.clone());
                    }
                    times.extend(
                        chunk
                            .batches
                            .first()
                            .map(|first| (chunk.pair.at, Millis(first.header().max_timestamp))),
                    );
                    sampled.insert(chunk.pair.at);
                }
            }
            self.note_expired(times).await?;
            self.fetcher.end(pass).await?;
        }
    }
}
