//! `--finish`: proves that the source is at rest and that the copy equals it, and makes the copy servable.
//!
//! The end offsets of all partitions are read before and after the groups and transactions. If none has moved, the
//! groups and transactions are consistent with the records. `--force` does not skip this check, because that could
//! leave a transaction partially copied.

use super::groups::OffsetRead;
use super::report::some_of;
use super::transactions::{self, SourceTransaction};
use super::verify::Verification;
use super::{Importer, topics};
use crate::failure::ImportFailure;
use ottla_admin::outboxes;
use ottla_client::{Isolation, Node, Start};
use ottla_core::Shard;
use ottla_core::import::open_transactions;
use ottla_outbox::status::State;
use ottla_types::ProducerId;
use ottla_types::record::ImportStage;
use std::collections::BTreeMap;
use std::time::Duration;
use tokio::time::{Instant, sleep_until};

/// The source must have no new records for this long, which reveals a producer that writes only now and then.
const QUIET_TIME: Duration = Duration::from_secs(3);

/// A transaction without a marker in a partition of the copy.
struct OpenPartition {
    producer_id: ProducerId,
    topic: String,
    partition: i32,
    first_offset: i64,
}

impl Importer {
    pub(super) async fn finish(&mut self, depth: Verification, force: bool) -> Result<(), ImportFailure> {
        let quiet_until = Instant::now() + QUIET_TIME;
        self.check_outboxes().await?;
        if let (Some(first), false) = (self.state.late_topics.first(), force) {
            let late = some_of(&self.state.late_topics);
            return Err(ImportFailure::new(format!(
                "the copy may still contain deleted keys or aborted records in {late}"
            ))
            .remedy(format!(
                "Copy each topic again, for example with --recopy {first}, or accept this with --force."
            )));
        }
        if !force && !self.report.missing.is_empty() {
            // The refusal must name everything that --force would go without, which may include the groups.
            let now = self.target.wall().await?;
            self.copy_groups(OffsetRead::Changes, now).await?;
            self.check_essentials(force)?;
        }
        self.verify(depth).await?;
        sleep_until(quiet_until).await;
        let client = &self.source.client;
        let listed = client.retrying("the transactional ids", || transactions::list(client)).await;
        let transactions = self.report.optional("the transactional ids", listed)?.unwrap_or_default();
        let open_partitions = self.target.read(open_partitions).await?;
        let open = self.name_open(&transactions, &open_partitions)?;
        let read = if force || !open.is_empty() { OffsetRead::All } else { OffsetRead::Stable };
        let now = self.target.wall().await?;
        let active = self.copy_groups(read, now).await?;
        let undecidable = self.find_lost_marker(&open_partitions).await?;
        self.copy_schemas().await?;
        let written = self.written_topics(|source, copy| Some(source) != copy).await?;
        self.check_essentials(force)?;

        let mut obstacles = Vec::new();
        for (what, names, counts) in [
            ("topics that are being written to", &written, true),
            ("open transactions", &open, !force),
            ("active groups", &active, !force),
        ] {
            if counts && !names.is_empty() {
                obstacles.push(format!("{what}: {}", some_of(names)));
            }
        }
        if let Some(topic) = undecidable.filter(|_| written.is_empty()) {
            let what = format!(
                "the source removed a transaction marker in topic {topic:?} by compaction before it was copied"
            );
            return Err(ImportFailure::new(what).remedy(format!("Run again with --recopy {topic}.")));
        }
        if !obstacles.is_empty() {
            return Err(ImportFailure::new(format!("the source has {}", obstacles.join("; "))).remedy(
                "Stop its clients and run --finish again. If only groups and transactions remain, --force ignores the \
                 groups and aborts the transactions in the copy.",
            ));
        }
        self.state.caught_up = now;
        let mut records = Vec::from_iter(transactions.iter().map(|one| one.to_record(now)));
        records.push(self.state.clone().into());
        self.target.append(records).await?;
        self.report.aborted = open;
        self.report.active_groups = active;
        self.close().await
    }

    /// An outbox needs no client to write, and the copy's relay must find the slot exactly where this one has stopped.
    async fn check_outboxes(&mut self) -> Result<(), ImportFailure> {
        // Apache Kafka refuses the request.
        let response = self.source.client.call(Node::Any, outboxes::describe()).await.ok();
        for status in response.as_ref().and_then(outboxes::statuses).unwrap_or_default() {
            let name = &status.name;
            match status.state {
                _ if status.is_held => {}
                State::Deleted | State::Unconfigured => {}
                State::Paused if status.is_slot_current => self.report.leave_out(
                    format!("the outbox {name}"),
                    format!("create it on the copy with the same settings, and run `ottla outbox resume {name} --from slot`"),
                ),
                State::Paused => {
                    return Err(ImportFailure::new(format!(
                        "the slot of the source's outbox {name} is not at its position"
                    ))
                    .remedy("Resume the outbox, and pause it again once it is streaming."));
                }
                _ => {
                    return Err(ImportFailure::new(format!("the source's outbox {name} may still write"))
                        .remedy(format!(
                            "Run `ottla outbox pause {name}` on the source, and run --finish again."
                        )));
                }
            }
        }
        Ok(())
    }

    pub(super) fn check_essentials(&self, force: bool) -> Result<(), ImportFailure> {
        if force || self.report.missing.is_empty() {
            return Ok(());
        }
        let missing = Vec::from_iter(self.report.missing.iter().map(|(what, why)| format!("{what} ({why})")));
        Err(ImportFailure::new(format!("the copy lacks {}", some_of(&missing))).remedy(
            "Grant the importing user the permissions listed in the migration guide, or use --force to \
             finish without these parts.",
        ))
    }

    /// The last step, which does not access the source.
    pub(super) async fn close(&mut self) -> Result<(), ImportFailure> {
        if self.state.stage != ImportStage::Finished {
            self.target.finish().await?;
            self.state.stage = ImportStage::Finished;
        }
        Ok(())
    }

    /// The open transactions that concern the chosen topics.
    fn name_open(
        &self,
        transactions: &[SourceTransaction],
        open: &[OpenPartition],
    ) -> Result<Vec<String>, ImportFailure> {
        let unnamed = |one: &OpenPartition| {
            format!("producer {} in {}-{}", one.producer_id.0, one.topic, one.partition)
        };
        let mut names: BTreeMap<_, _> = open.iter().map(|one| (one.producer_id, unnamed(one))).collect();
        for transaction in transactions.iter().filter(|transaction| transaction.is_open()) {
            if self.source.pattern().is_some() && !names.contains_key(&transaction.producer_id) {
                continue;
            }
            if transaction.is_committing() {
                return Err(ImportFailure::new(format!(
                    "the source is committing transaction {:?}",
                    transaction.id
                ))
                .remedy("Stop its clients and run --finish again."));
            }
            names.insert(transaction.producer_id, transaction.id.clone());
        }
        Ok(names.into_values().collect())
    }

    /// Finds a topic with a transaction that is open in the copy but committed or aborted in the source.
    async fn find_lost_marker(&self, open: &[OpenPartition]) -> Result<Option<String>, ImportFailure> {
        for one in open {
            let client = &self.source.client;
            let stable = client
                .start_offsets(&one.topic, &[one.partition], Start::Latest, Isolation::ReadCommitted)
                .await?;
            if stable.values().any(|stable| *stable > one.first_offset) {
                return Ok(Some(one.topic.clone()));
            }
        }
        Ok(None)
    }

    /// The topics that have a partition for which `differs` returns true. It receives the end offsets in the source and
    /// in the copy, the latter being `None` if the copy lacks the partition.
    pub(super) async fn written_topics(
        &self,
        differs: fn(i64, Option<i64>) -> bool,
    ) -> Result<Vec<String>, ImportFailure> {
        let copies = self.target.read(topics::of_copy).await?;
        let mut topics = self.source.topics().await?;
        topics.retain(|source| {
            let end = |index: i32| Some(copies.get(&source.topic.name)?.end(index)?.0);
            source.offsets.iter().any(|(index, offsets)| differs(offsets.end, end(*index)))
        });
        Ok(topics.iter().map(|source| source.topic.name.clone()).collect())
    }
}

fn open_partitions(shard: &Shard) -> Vec<OpenPartition> {
    let mut open = Vec::new();
    for (at, partition) in shard.partitions().iter() {
        let Some(topic) = shard.catalog().topic(at.topic) else { continue };
        open.extend(open_transactions(partition).map(|producer| OpenPartition {
            producer_id: producer.producer_id,
            topic: topic.name.clone(),
            partition: at.partition,
            first_offset: producer.transaction_start.unwrap_or_default().max(partition.log_start()).0,
        }));
    }
    open
}
