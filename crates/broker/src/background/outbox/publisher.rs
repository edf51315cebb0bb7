//! The Kafka side of a relay: its transactions, and its stored state.

use super::batches::{Batcher, Waves};
use super::halt::{Halt, Refusal, Subject};
use super::offsets::{self, OffsetsByGroup};
use super::reporter::Reporter;
use crate::host::{Host, ProduceOutcome};
use crate::quota::{Client, QuotaKind};
use ottla_core::NoMemory;
use ottla_core::outboxes::{AdvanceOutbox, ClaimOutbox, Outbox, OutboxError, id_list_bytes};
use ottla_core::partitions::{Produce, ProduceBatch};
use ottla_core::transactions::{TransactionCheck, outbox_transactional_id};
use ottla_outbox::{OutboxConfig, Transaction, id_list};
use ottla_types::record::{OutboxPhase, OutboxState, TableContent};
use ottla_types::{ProducerEpoch, ProducerId, TopicPartition};
use std::collections::BTreeMap;
use std::time::Duration;
use tokio::time::{Instant, sleep_until};

pub(super) struct Publisher {
    reporter: Reporter,
    producer: (ProducerId, ProducerEpoch),
    /// False while a transaction may be open or a command may be on its way. It stays false if a call is cancelled.
    is_settled: bool,
    open: OpenTransaction,
    /// The durable state; none if the outbox has never started.
    pub(super) stored: Option<OutboxState>,
    /// How often it has stored a state.
    pub(super) commits: u64,
    /// Quotas and a full tail slow the relay down as they would a client.
    throttled_until: Instant,
}

#[derive(Default)]
struct OpenTransaction {
    sequences: BTreeMap<TopicPartition, i32>,
    records: u64,
    id_bytes: usize,
}

impl Publisher {
    pub(super) fn new(reporter: Reporter) -> Publisher {
        Publisher {
            reporter,
            producer: (ProducerId::NONE, ProducerEpoch::NONE),
            is_settled: false,
            open: OpenTransaction::default(),
            stored: None,
            commits: 0,
            throttled_until: Instant::now(),
        }
    }

    fn host(&self) -> &Host {
        &self.reporter.ctx.host
    }

    pub(super) fn is_between_transactions(&self) -> bool {
        self.is_settled
    }

    /// The stored state, unless that only marks a deleted outbox.
    pub(super) fn position(&self) -> Option<&OutboxState> {
        self.stored.as_ref().filter(|stored| stored.phase != OutboxPhase::Deleted)
    }

    /// Aborts whatever is unfinished, and reloads the state.
    pub(super) async fn reset(&mut self) -> Result<(), Halt> {
        if !self.is_settled {
            self.producer = self.host().submit(ClaimOutbox { name: self.reporter.name.clone() }).await??;
            self.open = OpenTransaction::default();
            let stored = self.look(|outbox| Some(outbox.state.clone())).await?;
            self.settle(stored);
        }
        Ok(())
    }

    /// As [`Publisher::reset`], for a relay that may have been stopped for so long that its id has expired.
    pub(super) async fn reclaim(&mut self) -> Result<(), Halt> {
        self.is_settled = false;
        self.reset().await
    }

    /// Reads from the committed state. An outbox without one gives the default.
    pub(super) async fn look<T: Default + Send + 'static>(&self, read: fn(&Outbox) -> T) -> Result<T, Halt> {
        let name = self.reporter.name.clone();
        Ok(self
            .host()
            .peek(move |shard, _, _| shard.outboxes().get(&name).map(read))
            .await?
            .unwrap_or_default())
    }

    /// The number of the next id list.
    pub(super) async fn id_lists_end(&self) -> Result<u64, Halt> {
        self.look(|outbox| outbox.state.first_id_list + outbox.id_lists.len() as u64).await
    }

    /// Stores a state without any records, unless it is already stored.
    pub(super) async fn store(&mut self, state: &OutboxState) -> Result<(), Halt> {
        assert!(self.is_settled, "storing a state would commit a part of a transaction");
        if self.stored.as_ref() != Some(state) {
            self.is_settled = false;
            self.producer = self.host().submit(self.advance(state)).await??;
            self.commits += 1;
            self.settle(Some(state.clone()));
        }
        Ok(())
    }

    /// Leaves only the mark that the outbox was deleted, and which table it had.
    pub(super) async fn forget(&mut self) -> Result<(), Halt> {
        self.reclaim().await?;
        let first_id_list = self.id_lists_end().await?;
        // Even an equal mark must be written again, because that removes the stored settings.
        let source = self.stored.take().map(|stored| stored.source).unwrap_or_default();
        self.store(&OutboxState {
            phase: OutboxPhase::Deleted,
            source,
            first_id_list,
            ..OutboxState::default()
        })
        .await
    }

    /// Checks transactions as [`Publisher::publish`] would.
    pub(super) async fn check(
        &self,
        config: &OutboxConfig,
        transactions: &[Transaction],
    ) -> Result<(), Halt> {
        self.batcher(config, transactions).build().await.map(drop)
    }

    /// Appends transactions. Unless the last one continues, it commits them together with `state`. If a row is
    /// refused, nothing has been appended.
    pub(super) async fn publish(
        &mut self,
        config: &OutboxConfig,
        transactions: &[Transaction],
        state: &OutboxState,
        keeps_ids: bool,
    ) -> Result<(), Halt> {
        self.await_throttle().await;
        let (mut waves, sequences) = self.batcher(config, transactions).build().await?;
        let offsets = transactions.iter().flat_map(|transaction| &transaction.offsets).collect();
        let offsets = offsets::collect(&self.reporter, config, offsets).await?;
        let rows = || transactions.iter().flat_map(|transaction| &transaction.rows);
        let id_lists = if keeps_ids { id_list::pack(rows().map(|row| row.id.as_str())) } else { Vec::new() };
        self.is_settled = false;
        self.open.sequences = sequences;
        self.open.records += rows().count() as u64;
        self.open.id_bytes += id_lists.iter().map(id_list_bytes).sum::<usize>();
        let commits = transactions.last().is_none_or(|last| !last.continues);
        let advance = AdvanceOutbox { offsets, id_lists, commits, ..self.advance(state) };

        let quota_delay = self.charge_quota(config, &waves);
        let last_wave = waves.pop();
        for batches in waves {
            let outcome = self.host().produce(self.produce(batches)).await??;
            self.note_outcome(outcome)?;
            self.await_throttle().await;
        }
        let reply = match last_wave {
            Some(batches) => {
                let (outcome, reply) = self.host().produce_then(self.produce(batches), advance).await??;
                self.note_outcome(outcome)?;
                reply
            }
            None => self.host().submit(advance).await?,
        };
        self.throttled_until = self.throttled_until.max(Instant::now() + quota_delay);
        if reply == Err(OutboxError::NoMemory) {
            let subject = Subject::Memory(self.open.id_bytes);
            return Err(Refusal {
                index: 0,
                origin: transactions[0].origin,
                subject,
                why: NoMemory.to_string(),
            }
            .into());
        }
        self.producer = reply?;
        if commits {
            self.commits += 1;
            self.settle(Some(state.clone()));
        }
        Ok(())
    }

    fn batcher<'a>(&'a self, config: &'a OutboxConfig, transactions: &'a [Transaction]) -> Batcher<'a> {
        Batcher {
            ctx: &self.reporter.ctx,
            config,
            transactions,
            producer: self.producer,
            sequences: &self.open.sequences,
        }
    }

    fn produce(&self, batches: Vec<ProduceBatch>) -> Produce {
        let transactional_id = Some(outbox_transactional_id(&self.reporter.name));
        Produce { transactional_id, check: TransactionCheck::Add, is_internal: true, batches }
    }

    fn advance(&self, state: &OutboxState) -> AdvanceOutbox {
        AdvanceOutbox {
            name: self.reporter.name.clone(),
            producer: self.producer,
            sequences: self.open.sequences.iter().map(|(at, last)| (*at, *last)).collect(),
            offsets: OffsetsByGroup::new(),
            id_lists: Vec::new(),
            state: Box::new(state.clone()),
            commits: true,
        }
    }

    fn charge_quota(&self, config: &OutboxConfig, waves: &Waves) -> Duration {
        let user = config.principal.split_once(':').map_or("", |(_, name)| name);
        let bytes: usize = waves.iter().flatten().map(|batch| batch.payload.len()).sum();
        self.host().settings().quotas().record(
            QuotaKind::Produce,
            Client { user, client_id: "outbox" },
            bytes as f64,
        )
    }

    /// A batch fails here only if something has changed since it was checked, so the next attempt will name the row.
    fn note_outcome(&mut self, ProduceOutcome { results, mute }: ProduceOutcome) -> Result<(), Halt> {
        self.throttled_until = Instant::now() + Duration::from_millis(mute.0.unsigned_abs());
        match results.into_iter().find_map(Result::err) {
            Some(refusal) => Err(Halt::waiting(format!("a batch was refused: {refusal}"))),
            None => Ok(()),
        }
    }

    async fn await_throttle(&self) {
        // Even a timer that is due takes up to a millisecond.
        if self.throttled_until > Instant::now() {
            sleep_until(self.throttled_until).await;
        }
    }

    fn settle(&mut self, stored: Option<OutboxState>) {
        let records = std::mem::take(&mut self.open).records;
        if let Some(state) = &stored {
            self.reporter.update(|status| {
                status.records += records;
                status.position = (state.position.lsn.0 > 0).then(|| state.position.lsn.to_string());
                status.can_recover = state.table == TableContent::Exact;
                status.recoveries = state.recoveries;
                status.is_held = state.phase.is_held();
            });
        }
        self.stored = stored;
        self.is_settled = true;
    }
}
