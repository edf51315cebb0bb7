//! What a relay keeps from one attempt to the next.

use super::declarations::NO_FEATURE;
use super::halt::Halt;
use super::publisher::Publisher;
use super::reporter::Reporter;
use crate::outbox_database::{Connections, DatabaseError, Feed, Replication};
use ottla_outbox::{Inspection, Origin, OutboxConfig, Table, start};
use ottla_types::record::{Lsn, OutboxPhase};
use std::sync::Arc;
use std::time::Duration;

const FIRST_SLOT_PATIENCE: Duration = Duration::from_secs(2);
const MAX_SLOT_PATIENCE: Duration = Duration::from_secs(3600);

pub(super) struct Relay {
    pub(super) config: Arc<OutboxConfig>,
    pub(super) reporter: Reporter,
    pub(super) publisher: Publisher,
    /// The transaction that was refused last.
    pub(super) refused: Option<Origin>,
    /// The transaction that the operator has chosen to leave out. If the leader changes first, it blocks again.
    pub(super) skipped: Option<Origin>,
    /// How long creating a slot waits for an open transaction.
    slot_patience: Duration,
}

impl Relay {
    pub(super) fn new(config: Arc<OutboxConfig>, reporter: Reporter, publisher: Publisher) -> Relay {
        Relay {
            config,
            reporter,
            publisher,
            refused: None,
            skipped: None,
            slot_patience: FIRST_SLOT_PATIENCE,
        }
    }

    pub(super) fn is_held(&self) -> bool {
        self.publisher.stored.as_ref().is_some_and(|stored| stored.phase.is_held())
    }

    pub(super) async fn is_paused(&self) -> Result<bool, Halt> {
        let name = self.config.name.clone();
        Ok(self.reporter.ctx.host.peek(move |shard, _, _| shard.outboxes().is_paused(&name)).await?)
    }

    pub(super) async fn connect(&self) -> Result<Connections, Halt> {
        match &self.reporter.ctx.outbox_database {
            Some(database) => Ok(database.connect(Arc::clone(&self.config)).await?),
            None => Err(Halt::stopped(NO_FEATURE)),
        }
    }

    /// The first attempt gives up soon, to name the open transactions. Later ones outlast even long transactions.
    pub(super) async fn create_slot(
        &mut self,
        replication: Box<dyn Replication>,
        table: Table,
    ) -> Result<(Lsn, Box<dyn Feed>), Halt> {
        let outcome = replication.create_slot(table, self.slot_patience).await;
        self.slot_patience = match outcome {
            Err(DatabaseError::Busy(_)) => MAX_SLOT_PATIENCE.min(4 * self.slot_patience),
            _ => FIRST_SLOT_PATIENCE,
        };
        Ok(outcome?)
    }

    pub(super) async fn inspect(&self, connections: &mut Connections) -> Result<Inspection, Halt> {
        let report = connections.control.slot().await?;
        let stored = self.publisher.position();
        self.reporter.slot(&report, stored.map(|state| state.position.lsn));
        let table = connections.control.table().await?;
        let has_rows =
            stored.is_none() && report.slot.is_none() && connections.control.any_id(None).await?.is_some();
        let history = connections.history.clone();
        let found = Inspection { history, table, slot: report.slot, has_rows, other_slot: report.other_slot };
        self.reporter.update(|status| {
            status.owns_slot = stored.is_some_and(|stored| start::owns_slot(stored, &found));
            status.is_slot_current = stored.is_some_and(|stored| {
                stored.phase == OutboxPhase::Streaming
                    && found.slot.is_some_and(|slot| slot.confirmed >= stored.position.lsn)
            });
        });
        Ok(found)
    }
}
