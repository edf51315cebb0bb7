//! The log that receives the copy.

use crate::failure::ImportFailure;
use ottla_core::config::Protections;
use ottla_core::import::{FinishImport, ImportError, ImportRecords, ImportReply};
use ottla_core::{Command, Shard};
use ottla_node::{Config, OfflineLog, StartError};
use ottla_types::record::{
    ClusterCreated, CommittedOffset, ImportStage, ImportUpdated, LogRecord, OffsetsCommitted,
};
use ottla_types::{Millis, Offset, TopicPartition};
use ottla_wire::batch::Batch;
use std::fmt::Display;

/// Offsets in one record. Each may have 4 KiB of metadata.
const OFFSETS_AT_ONCE: usize = 256;

pub(crate) struct Target(OfflineLog);

impl Target {
    pub(crate) fn open(config: &Config) -> Result<Target, ImportFailure> {
        OfflineLog::open(config).map(Target).map_err(|error| match error {
            StartError::Config(error) => ImportFailure::usage(error.to_string()),
            StartError::Bucket { .. } => ImportFailure::new(error.to_string()),
            _ => ImportFailure::new(error.to_string())
                .remedy("If a broker or another import is running there, stop it first."),
        })
    }

    pub(crate) fn place(&self) -> &str {
        &self.0.place
    }

    /// The state of the import of this cluster. It begins if the log has nothing but users.
    pub(crate) async fn begin(
        &self,
        cluster_id: &str,
        topics: Option<String>,
        is_cluster: bool,
    ) -> Result<ImportUpdated, ImportFailure> {
        let place = self.place();
        let known = self.read(|shard| shard.import().state().cloned()).await?;
        let known_id = self.read(|shard| shard.cluster_id().unwrap_or_default().to_owned()).await?;
        let is_empty = self.read(is_empty).await?;
        let refusal = match known {
            Some(state) if known_id == cluster_id => {
                // An older version may have begun the import. A finished one is raised by its next leader.
                if state.stage == ImportStage::Copying {
                    self.append(Vec::from_iter(self.required_level(is_cluster).await?)).await?;
                }
                return Ok(state);
            }
            // A crash may have separated the first records of an import.
            Some(state) if is_empty && state.stage == ImportStage::Copying => None,
            Some(_) => {
                Some(format!("{place} is a copy of cluster {known_id}, but the source is {cluster_id}"))
            }
            None if is_empty => None,
            None => Some(format!("{place} already contains a broker's data")),
        };
        if let Some(refusal) = refusal {
            return Err(ImportFailure::new(refusal).remedy("Import into a new directory or prefix."));
        }
        let caught_up = self.wall().await?;
        let state = ImportUpdated { stage: ImportStage::Copying, topics, caught_up, late_topics: Vec::new() };
        let mut records = vec![state.clone().into()];
        records.extend(self.required_level(is_cluster).await?);
        records.push(ClusterCreated { cluster_id: cluster_id.to_owned() }.into());
        self.append(records).await?;
        Ok(state)
    }

    /// The record that raises a cluster to the level of what an import writes, unless it has that level.
    async fn required_level(&self, is_cluster: bool) -> Result<Option<LogRecord>, ImportFailure> {
        match is_cluster {
            true => self.read(|shard| shard.nodes().raise_to_base_level()).await,
            false => Ok(None),
        }
    }

    pub(crate) async fn wall(&self) -> Result<Millis, ImportFailure> {
        self.0.host.peek(|shard, now, _| shard.wall(now)).await.map_err(|error| self.failure(error))
    }

    /// Looks at the state, once all of it is durable.
    pub(crate) async fn read<R: Send + 'static>(
        &self,
        look: impl FnOnce(&Shard) -> R + Send + 'static,
    ) -> Result<R, ImportFailure> {
        self.0.host.read(|shard, _| look(shard)).await.map_err(|error| self.failure(error))
    }

    pub(crate) async fn submit<C: Command>(&self, command: C) -> Result<C::Reply, ImportFailure> {
        self.0.host.submit(command).await.map_err(|error| self.failure(error))
    }

    /// Appends records other than batches, as they are. They are durable when this returns.
    pub(crate) async fn append(&self, records: Vec<LogRecord>) -> Result<(), ImportFailure> {
        if records.is_empty() {
            return Ok(());
        }
        self.accepted(self.submit(ImportRecords { ends: Vec::new(), records }).await?)
    }

    /// Appends batches as soon as there is room. The returned future waits until they are durable.
    pub(crate) async fn append_batches(
        &self,
        command: ImportRecords,
    ) -> Result<impl Future<Output = Result<(), ImportFailure>>, ImportFailure> {
        let room = self.0.host.wait_for_tail().await.map_err(|error| self.failure(error))?;
        room.map_err(|_| self.failure("it is full or not writable"))?;
        let reply = self.0.host.import(command);
        Ok(async move { self.accepted(reply.await.map_err(|error| self.failure(error))?) })
    }

    fn accepted(&self, reply: ImportReply) -> Result<(), ImportFailure> {
        reply.map_err(|error| match error {
            ImportError::NotImporting => self.failure("no import is in progress"),
            ImportError::WrongEnd(_) => self.failure("earlier batches were not stored"),
        })
    }

    pub(crate) async fn batches(
        &self,
        at: TopicPartition,
        from: i64,
        max_bytes: u64,
    ) -> Result<Vec<Batch>, ImportFailure> {
        self.0
            .host
            .batches(&self.0.reader, at, Offset(from), max_bytes)
            .await
            .map_err(|error| self.failure(error))
    }

    /// Stores protections with the copy, in addition to those that it has.
    pub(crate) async fn protect(&self, protections: Protections) -> Result<(), ImportFailure> {
        let record = self.read(move |shard| {
            let mut all = shard.catalog().kept_protections();
            all.extend(protections);
            shard.catalog().protections_record(all)
        });
        self.append(Vec::from_iter(record.await?)).await
    }

    /// Aborts the open transactions, and lets brokers serve the copy.
    pub(crate) async fn finish(&self) -> Result<(), ImportFailure> {
        self.accepted(self.submit(FinishImport).await?)?;
        self.snapshot().await
    }

    /// Lets the next start replay little.
    async fn snapshot(&self) -> Result<(), ImportFailure> {
        self.0.host.snapshot().await.map_err(|error| self.failure(error))
    }

    fn failure(&self, error: impl Display) -> ImportFailure {
        let why = self.0.failure().unwrap_or_else(|| error.to_string());
        ImportFailure::new(format!("{}: {why}", self.place()))
            .remedy("Fix the cause, then run the same command again to resume.")
    }
}

/// The records that give a group these offsets, each with its metadata. They lose their leader epoch, because
/// librdkafka commits no position whose epoch is below the committed one, and all batches of the copy have epoch 0.
pub(crate) fn commits(
    group_id: &str,
    offsets: impl IntoIterator<Item = (TopicPartition, (Offset, String))>,
    at: Millis,
) -> Vec<LogRecord> {
    let committed = |(partition, (offset, metadata))| {
        (partition, CommittedOffset { offset, leader_epoch: -1, metadata, at })
    };
    let offsets: Vec<_> = offsets.into_iter().map(committed).collect();
    let record =
        |some: &[_]| OffsetsCommitted { group_id: group_id.to_owned(), offsets: some.to_vec() }.into();
    offsets.chunks(OFFSETS_AT_ONCE).map(record).collect()
}

/// Whether an import would replace nothing.
fn is_empty(shard: &Shard) -> bool {
    shard.catalog().topics().next().is_none()
        && shard.groups().ids().next().is_none()
        && shard.acls().all().next().is_none()
        && shard.quotas().all().next().is_none()
        && shard.registry().counts().bytes == 0
}

#[cfg(test)]
mod tests {
    use super::*;
    use ottla_core::nodes::BASE_LEVEL;
    use ottla_types::record::LevelRaised;

    /// The level of a cluster after this version has opened an import that a version with level 5 left at `stage`.
    async fn level_after_resuming(stage: ImportStage) -> i16 {
        let target = Target::open(&Config::default().in_memory()).unwrap();
        let copying = target.begin("source", None, false).await.unwrap();
        let records = vec![LevelRaised { level: 5 }.into(), ImportUpdated { stage, ..copying }.into()];
        target.append(records).await.unwrap();
        assert_eq!(target.begin("source", None, true).await.unwrap().stage, stage);
        target.read(|shard| shard.nodes().level()).await.unwrap()
    }

    #[tokio::test]
    async fn resuming_the_import_of_an_older_version_raises_the_level_unless_it_is_finished() {
        assert_eq!(level_after_resuming(ImportStage::Copying).await, BASE_LEVEL);
        assert_eq!(level_after_resuming(ImportStage::Finished).await, 5);
    }
}
