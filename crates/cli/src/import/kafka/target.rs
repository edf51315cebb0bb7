//! The log that receives the copy.

use crate::failure::Failure;
use ottla_core::import::{ImportError, ImportRecords, ImportReply};
use ottla_core::nodes::HISTORY_LEVEL;
use ottla_core::{Command, Shard};
use ottla_node::{Config, OfflineLog, StartError};
use ottla_types::record::{ClusterCreated, ImportStage, ImportUpdated, LevelRaised, LogRecord};
use ottla_types::{Millis, Offset, TopicPartition};
use ottla_wire::batch::Batch;
use std::fmt::Display;

pub(super) struct Target(OfflineLog);

impl Target {
    pub(super) fn open(config: &Config) -> Result<Target, Failure> {
        OfflineLog::open(config).map(Target).map_err(|error| match error {
            StartError::Config(error) => Failure::usage(error.to_string()),
            StartError::Bucket { .. } => Failure::new(error.to_string()),
            _ => Failure::new(error.to_string())
                .remedy("If a broker or another import runs there, stop it first."),
        })
    }

    pub(super) fn place(&self) -> &str {
        &self.0.place
    }

    /// The state of the import of this cluster. It begins if the log has nothing but users.
    pub(super) async fn begin(
        &self,
        cluster_id: &str,
        topics: Option<String>,
        is_cluster: bool,
    ) -> Result<ImportUpdated, Failure> {
        let place = self.place();
        let known = self.read(|shard| shard.import().state().cloned()).await?;
        let known_id = self.read(|shard| shard.cluster_id().unwrap_or_default().to_owned()).await?;
        let is_empty = self.read(is_empty).await?;
        let refusal = match known {
            Some(state) if known_id == cluster_id => return Ok(state),
            // A crash may have separated the first records of an import.
            Some(state) if is_empty && state.stage == ImportStage::Copying => None,
            Some(_) => {
                Some(format!("{place} is a copy of cluster {known_id}, and the source is {cluster_id}"))
            }
            None if is_empty => None,
            None => Some(format!("{place} has the data of a broker")),
        };
        if let Some(refusal) = refusal {
            return Err(Failure::new(refusal).remedy("Import into a new folder or prefix."));
        }
        let caught_up = self.wall().await?;
        let state = ImportUpdated { stage: ImportStage::Copying, topics, caught_up, late_topics: Vec::new() };
        let mut records = vec![state.clone().into()];
        if is_cluster && self.read(|shard| shard.nodes().level()).await? < HISTORY_LEVEL {
            records.push(LevelRaised { level: HISTORY_LEVEL }.into());
        }
        records.push(ClusterCreated { cluster_id: cluster_id.to_owned() }.into());
        self.append(records).await?;
        Ok(state)
    }

    pub(super) async fn wall(&self) -> Result<Millis, Failure> {
        self.0.host.peek(|shard, now, _| shard.wall(now)).await.map_err(|error| self.failure(error))
    }

    /// Looks at the state, once all of it is durable.
    pub(super) async fn read<R: Send + 'static>(
        &self,
        look: impl FnOnce(&Shard) -> R + Send + 'static,
    ) -> Result<R, Failure> {
        self.0.host.read(|shard, _| look(shard)).await.map_err(|error| self.failure(error))
    }

    pub(super) async fn submit<C: Command>(&self, command: C) -> Result<C::Reply, Failure> {
        self.0.host.submit(command).await.map_err(|error| self.failure(error))
    }

    /// Appends records other than batches, as they are. They are durable when this returns.
    pub(super) async fn append(&self, records: Vec<LogRecord>) -> Result<(), Failure> {
        if records.is_empty() {
            return Ok(());
        }
        self.accepted(self.submit(ImportRecords { ends: Vec::new(), records }).await?)
    }

    /// Appends batches as soon as there is room. The returned future waits until they are durable.
    pub(super) async fn append_batches(
        &self,
        command: ImportRecords,
    ) -> Result<impl Future<Output = Result<(), Failure>>, Failure> {
        let room = self.0.host.wait_for_tail().await.map_err(|error| self.failure(error))?;
        room.map_err(|_| self.failure("it is full, or cannot be written"))?;
        let reply = self.0.host.import(command);
        Ok(async move { self.accepted(reply.await.map_err(|error| self.failure(error))?) })
    }

    pub(super) fn accepted(&self, reply: ImportReply) -> Result<(), Failure> {
        reply.map_err(|error| match error {
            ImportError::NotImporting => self.failure("no import is in progress"),
            ImportError::WrongEnd(_) => self.failure("earlier batches were not stored"),
        })
    }

    pub(super) async fn batches(
        &self,
        at: TopicPartition,
        from: i64,
        max_bytes: u64,
    ) -> Result<Vec<Batch>, Failure> {
        self.0
            .host
            .batches(&self.0.reader, at, Offset(from), max_bytes)
            .await
            .map_err(|error| self.failure(error))
    }

    /// Lets the next start replay little.
    pub(super) async fn snapshot(&self) -> Result<(), Failure> {
        self.0.host.snapshot().await.map_err(|error| self.failure(error))
    }

    fn failure(&self, error: impl Display) -> Failure {
        let why = self.0.failure().unwrap_or_else(|| error.to_string());
        Failure::new(format!("{}: {why}", self.place()))
            .remedy("Remove the cause; the same command then continues.")
    }
}

/// Whether an import would replace nothing.
fn is_empty(shard: &Shard) -> bool {
    shard.catalog().topics().next().is_none()
        && shard.groups().ids().next().is_none()
        && shard.acls().all().next().is_none()
        && shard.quotas().all().next().is_none()
        && shard.registry().counts().bytes == 0
}
