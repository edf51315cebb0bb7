//! Holds back the records that a database applies, until it is safe to apply them.
//!
//! If the data directory is lost, the archive decides which records have existed. Their producers then write the others
//! again, at other offsets, and a database that had applied them would apply them twice.

use super::reading::{PartitionRecords, ReadResult};
use crate::host::{Host, HostError};
use crate::observe::metrics::count_as_wait;
use ottla_core::outboxes::Serving;
use ottla_store::LogReader;
use ottla_sync::Mutex;
use ottla_types::{LogPosition, Offset, TopicPartition};
use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::Duration;
use tokio::task::spawn_blocking;
use tokio::time::{Instant, sleep_until, timeout};

/// It is below the request timeout of Kafka's clients.
const COPY_TIMEOUT: Duration = Duration::from_secs(10);

/// What the reads of one broker share.
#[derive(Debug, Default)]
pub(crate) struct LinkedInputs {
    /// The archive has each partition up to here, with the outcomes of its transactions. A backlog needs no copy.
    archived: Mutex<BTreeMap<TopicPartition, Offset>>,
    /// One copy serves all the reads that have waited for its turn.
    turn: Arc<tokio::sync::Mutex<()>>,
    /// A copy up to here has failed. Until the archive has it, no read waits, because it may have other topics too.
    missed: Mutex<Option<LogPosition>>,
}

impl LinkedInputs {
    /// Removes the records that a consumer must not get yet. If that leaves none, it waits for the deadline.
    pub(crate) async fn hold_back(
        &self,
        host: &Host,
        log: &LogReader,
        results: &mut [ReadResult],
        deadline: Instant,
    ) -> Result<(), HostError> {
        let mut linked =
            Vec::from_iter(results.iter_mut().flatten().filter(|one| one.may_be_linked && one.bytes > 0));
        if linked.is_empty() {
            return Ok(());
        }
        let topics = Vec::from_iter(linked.iter().map(|records| records.at.topic));
        let servings = host
            .peek(|shard, _, _| Vec::from_iter(topics.into_iter().map(|topic| shard.serving(topic))))
            .await?;
        let mut unarchived = Vec::new();
        for (records, serving) in linked.iter_mut().zip(servings) {
            match serving {
                Serving::Withheld => records.clear(),
                Serving::OnceArchived if log.archive_lag().is_some() && !self.is_archived(records) => {
                    unarchived.push(records)
                }
                Serving::OnceArchived | Serving::AtOnce => {}
            }
        }
        if !unarchived.is_empty() && count_as_wait(self.copy(log)).await {
            self.archived
                .lock()
                .extend(unarchived.iter().map(|records| (records.at, records.plan.last_stable)));
        } else {
            unarchived.into_iter().for_each(|records| records.clear());
        }
        if linked.iter().all(|records| records.bytes == 0) {
            count_as_wait(sleep_until(deadline)).await;
        }
        Ok(())
    }

    fn is_archived(&self, records: &PartitionRecords) -> bool {
        let end = self.archived.lock().get(&records.at).copied();
        end.zip(records.plan.last_offset()).is_some_and(|(end, last)| last < end)
    }

    /// Returns whether the archive has everything that is durable now.
    async fn copy(&self, log: &LogReader) -> bool {
        let durable = log.durable();
        let has = |position| log.copy_end() >= Some(position);
        if self.missed.lock().is_some_and(|missed| !has(missed)) {
            return false;
        }
        let copy = async {
            let turn = Arc::clone(&self.turn).lock_owned().await;
            let log = log.clone();
            match has(durable) {
                true => {}
                false if log.is_driven() => _ = log.update_copy(),
                // The log's own thread reports a failure.
                false => _ = spawn_blocking(move || (log.update_copy(), drop(turn))).await,
            }
        };
        let _ = timeout(COPY_TIMEOUT, copy).await;
        *self.missed.lock() = (!has(durable)).then_some(durable);
        has(durable)
    }
}
