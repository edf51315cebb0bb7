//! Finds rows that the slot has passed without publishing them, such as those of a partition that was attached.
//!
//! A transaction that had finished before a heartbeat is published once the position has passed that heartbeat. When
//! the published rows are deleted too, the table must have no row of such a transaction.

use super::halt::Halt;
use super::reporter::Reporter;
use crate::outbox_database::{DatabaseError, Queries};
use ottla_doctor::Code;
use ottla_types::record::Lsn;
use std::time::Duration;
use tokio::time::Instant;

/// Each search reads the whole table.
const INTERVAL: Duration = Duration::from_secs(50);

#[derive(Default)]
pub(super) struct LeftoverSearch {
    last_begun: Option<Instant>,
    /// All transactions before this one have finished.
    xmin: Option<u32>,
    /// The first heartbeat after them.
    heartbeat: Option<Lsn>,
}

impl LeftoverSearch {
    /// Call this before a heartbeat.
    pub(super) async fn begin(&mut self, queries: &mut dyn Queries) -> Result<(), Halt> {
        if self.xmin.is_none() && self.last_begun.is_none_or(|begun| begun.elapsed() >= INTERVAL) {
            let xmin = Some(queries.snapshot().await?.xmin());
            *self = LeftoverSearch { last_begun: Some(Instant::now()), xmin, heartbeat: None };
        }
        Ok(())
    }

    pub(super) fn note_heartbeat(&mut self, lsn: Lsn) {
        self.heartbeat.get_or_insert(lsn);
    }

    /// Call this when the published rows up to `position` are deleted.
    pub(super) async fn finish(
        &mut self,
        reporter: &Reporter,
        queries: &mut dyn Queries,
        position: Lsn,
    ) -> Result<(), Halt> {
        let has_passed = self.heartbeat.is_some_and(|heartbeat| heartbeat < position);
        let Some(xmin) = self.xmin.take_if(|_| has_passed) else { return Ok(()) };
        match queries.any_id(Some(xmin)).await {
            Ok(id) => {
                let evidence =
                    id.map(|id| format!("The row with the id {id:?} is older than the position {position}."));
                reporter.show(Code::OutboxUnpublishedRows, evidence);
            }
            Err(DatabaseError::Busy(_) | DatabaseError::Setup(_)) => {}
            Err(error) => return Err(error.into()),
        }
        Ok(())
    }
}
