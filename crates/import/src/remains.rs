//! Saves what a bucket has of a cluster whose WAL is lost, if the version that wrote it kept no copy of the WAL there.
//!
//! The newest snapshot gives the names, configurations and offsets of groups. The records come from the runs, also from
//! those that were written after the snapshot. They are imported like those of another cluster, which rebuilds what is
//! known of transactions.

mod parts;

use crate::failure::ImportFailure;
use crate::target::{Target, commits};
use ottla_broker::host::{LastWrite, imported_record};
use ottla_bucket::Client;
use ottla_core::Shard;
use ottla_core::config::Settings;
use ottla_core::import::ImportRecords;
use ottla_core::offsets::OffsetLookup;
use ottla_node::Config;
use ottla_store::{BucketRemains, PartBatch};
use ottla_types::record::{CatalogRecord, LogRecord, LogStartMoved, PartitionsAdded, RunPart, TopicCreated};
use ottla_types::{Millis, Offset, TopicId, TopicPartition};
use ottla_wire::batch::Batch;
use parts::PartsByPartition;
use serde::Serialize;
use std::collections::BTreeMap;
use std::fmt::Display;
use std::sync::Arc;
use tokio::sync::mpsc;

/// Batches are appended in groups of about this size.
const APPEND_BYTES: usize = 4 << 20;

/// What was saved.
#[derive(Debug, Default)]
pub struct RemainsReport {
    /// The bytes of the batches.
    pub bytes: u64,
    /// Their newest timestamp.
    pub last_write: Option<Millis>,
    /// The offsets that the snapshot or later runs show to be lost. Those after the last run are unknown.
    pub missing: Vec<MissingOffsets>,
    /// The names given to topics that were created after the snapshot.
    pub unnamed_topics: Vec<String>,
}

/// Consecutive offsets that are lost.
#[derive(Debug, Serialize)]
pub struct MissingOffsets {
    /// The name of the topic.
    pub topic: String,
    /// The index of the partition.
    pub partition: i32,
    /// The first offset.
    pub from: i64,
    /// The last offset.
    pub to: i64,
}

struct Salvage<'a> {
    remains: Arc<BucketRemains>,
    /// The state of the snapshot.
    old: Arc<Shard>,
    target: Target,
    report: RemainsReport,
    progress: &'a dyn Fn(u64),
}

/// Fills the new folder of a configuration. The bucket is not changed. `progress` receives the bytes of each piece.
///
/// # Errors
/// The bucket or the folder fails, or the bucket has neither a snapshot nor a run.
pub async fn import_remains(
    bucket: &Client,
    config: &Config,
    progress: &dyn Fn(u64),
) -> Result<RemainsReport, ImportFailure> {
    let mut old = Shard::new(Settings::default());
    let remains = BucketRemains::open(bucket, &mut |row| old.restore(&row)).map_err(failed)?;
    let mut parts = parts::collect(&remains.runs(), &old).map_err(failed)?;
    if old.cluster_id().is_none() && parts.is_empty() {
        return Err(ImportFailure::new(
            "the bucket has neither a snapshot nor a run: all data was in the WAL",
        ));
    }
    let target = Target::open(config)?;
    let mut salvage = Salvage {
        remains: Arc::new(remains),
        old: Arc::new(old),
        target,
        report: RemainsReport::default(),
        progress,
    };
    salvage.copy_state().await?;
    salvage.add_later_topics(&parts).await?;
    let partitions = salvage.target.read(|shard| {
        let named = |(at, _): (TopicPartition, _)| Some((at, shard.catalog().topic(at.topic)?.name.clone()));
        Vec::from_iter(shard.partitions().iter().filter_map(named))
    });
    let mut ends = BTreeMap::new();
    for (at, name) in partitions.await? {
        ends.insert(at, salvage.copy_partition(at, &name, parts.remove(&at).unwrap_or_default()).await?);
    }
    salvage.copy_offsets(&ends).await?;
    salvage.report.last_write = salvage.target.read(|shard| LastWrite::default().time(shard)).await?;
    salvage.target.finish().await?;
    Ok(salvage.report)
}

fn failed(error: impl Display) -> ImportFailure {
    ImportFailure::new(error.to_string())
}

impl Salvage<'_> {
    /// Copies all of the snapshot that does not depend on offsets.
    async fn copy_state(&self) -> Result<(), ImportFailure> {
        let new_id = self.target.read(|shard| shard.cluster_id().unwrap_or_default().to_owned()).await?;
        self.target.begin(self.old.cluster_id().unwrap_or(&new_id), None, false).await?;
        let mut rows = self.old.snapshot();
        rows.retain(|row| match row {
            LogRecord::Catalog(row) => !matches!(row, CatalogRecord::HiddenTopicRestored(_)),
            row => matches!(
                row,
                LogRecord::Acls(_)
                    | LogRecord::Users(_)
                    | LogRecord::Quotas(_)
                    | LogRecord::DelegationTokens(_)
            ),
        });
        self.target.append(rows).await?;
        let old = Arc::clone(&self.old);
        self.target
            .append(self.target.read(move |shard| shard.registry().records_towards(old.registry())).await?)
            .await?;
        let mut protections = self.old.protections_of_cluster();
        protections.extend(self.old.catalog().kept_protections());
        self.target.protect(protections).await
    }

    /// Creates the topics and partitions that only the runs know of.
    async fn add_later_topics(&mut self, parts: &PartsByPartition) -> Result<(), ImportFailure> {
        let counts: BTreeMap<TopicId, i32> = parts.keys().map(|at| (at.topic, at.partition + 1)).collect();
        let at = self.target.wall().await?;
        let mut records = Vec::new();
        for (id, partitions) in counts {
            match self.old.catalog().topic(id) {
                Some(topic) if topic.partitions >= partitions => {}
                Some(_) => records.push(PartitionsAdded { id, partitions }.into()),
                None => {
                    let name = format!("recovered-{:032x}", u128::from_be_bytes(id.0));
                    let configs = vec![("retention.ms".to_owned(), "-1".to_owned())];
                    self.report.unnamed_topics.push(name.clone());
                    records.push(TopicCreated { id, name, partitions, configs, at }.into());
                }
            }
        }
        self.target.append(records).await
    }

    /// Returns the end of the partition in the copy.
    async fn copy_partition(
        &mut self,
        at: TopicPartition,
        name: &str,
        parts: Vec<RunPart>,
    ) -> Result<Offset, ImportFailure> {
        let old = Arc::clone(&self.old);
        let known = old.partitions().get(at);
        let first_part = parts.iter().map(|part| part.base_offset).min();
        let start = known.map(|partition| partition.log_start()).or(first_part).unwrap_or_default();
        if start > Offset(0) {
            self.target.append(vec![LogStartMoved { partition: at, log_start: start }.into()]).await?;
        }
        let is_compacted = old.catalog().topic(at.topic).is_some_and(|topic| topic.settings.compact);
        let mut missing = Vec::new();
        let mut covered = start;
        let mut end = start;
        for part in parts::chain(parts, start) {
            // Compaction may have removed a whole part.
            missing.extend(
                (part.base_offset > covered && !is_compacted).then(|| (covered, part.base_offset.plus(-1))),
            );
            missing.extend(self.copy_part(at, part, &mut end).await?);
            covered = part.last_offset.plus(1);
        }
        let known_end = known.map(|partition| partition.next_offset()).filter(|known| *known > covered);
        missing.extend(known_end.map(|known| (covered, known.plus(-1))));
        let named = |(from, to): (Offset, Offset)| MissingOffsets {
            topic: name.to_owned(),
            partition: at.partition,
            from: from.0,
            to: to.0,
        };
        self.report.missing.extend(missing.into_iter().map(named));
        Ok(end)
    }

    /// Appends the batches of a part from `end` on. Returns the ranges of offsets that are damaged.
    async fn copy_part(
        &mut self,
        at: TopicPartition,
        part: RunPart,
        end: &mut Offset,
    ) -> Result<Vec<(Offset, Offset)>, ImportFailure> {
        let (sender, mut batches) = mpsc::channel::<PartBatch>(64);
        let remains = Arc::clone(&self.remains);
        // If the receiver is gone, the import has failed already.
        let mut send = move |batch| {
            drop(sender.blocking_send(batch));
            Ok(())
        };
        let reader = tokio::task::spawn_blocking(move || remains.read(&part, &mut send));
        loop {
            let mut command = ImportRecords { ends: vec![(at, *end)], records: Vec::new() };
            let mut bytes = 0;
            while bytes < APPEND_BYTES
                && let Some(batch) = batches.recv().await
            {
                if batch.last_offset >= *end {
                    let record = Batch::only(&batch.bytes)
                        .and_then(|batch| imported_record(at, &batch, part.appended));
                    command.records.push(record.map_err(failed)?);
                    bytes += batch.bytes.len();
                    *end = batch.last_offset.plus(1);
                }
            }
            if bytes == 0 {
                return reader.await.map_err(failed)?.map_err(failed);
            }
            self.target.append_batches(command).await?.await?;
            self.report.bytes += bytes as u64;
            (self.progress)(bytes as u64);
        }
    }

    /// A group that had read lost records continues at the end.
    async fn copy_offsets(&self, ends: &BTreeMap<TopicPartition, Offset>) -> Result<(), ImportFailure> {
        let now = self.target.wall().await?;
        let of_group = |id| {
            let offsets = self.old.offsets().fetch_all(id, false).filter_map(|(at, found)| {
                let OffsetLookup::Offset(committed) = found else { return None };
                Some((at, (committed.offset.min(*ends.get(&at)?), committed.metadata.clone())))
            });
            commits(id, offsets, now)
        };
        self.target.append(self.old.groups().ids().flat_map(of_group).collect()).await
    }
}
