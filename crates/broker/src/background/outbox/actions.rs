//! What an operator can tell a relay. Each action changes the state, from which the next attempt starts as usual.

use super::halt::Halt;
use super::relay::Relay;
use super::slot::drop_slot;
use crate::outbox_positions;
use ottla_core::outboxes::{OutboxChangeReply, PauseOutbox};
use ottla_outbox::status::{Action, State};
use ottla_outbox::{Inspection, Table, id_list, start};
use ottla_types::record::{OutboxPaused, OutboxPhase, OutboxState};

impl Relay {
    pub(super) async fn act(&mut self, action: Action) -> Result<(), Halt> {
        self.publisher.reclaim().await?;
        match action {
            Action::Skip(xid) => {
                if self.reporter.update(|status| status.blocking_transaction) != Some(xid) {
                    return Err(Halt::stopped(format!("the transaction {xid} is not blocking the relay")));
                }
                self.skipped = self.refused;
            }
            Action::Pause if self.is_held() => {
                return Err(Halt::stopped("a held outbox publishes nothing anyway"));
            }
            Action::Pause => self.pause().await?,
            Action::Repair => outbox_positions::repair(&self.reporter.ctx, &self.config.name).await?,
            Action::Resume if !self.is_held() && !self.is_paused().await? => {
                return Err(Halt::stopped(
                    "the outbox is neither paused nor held, so say where to continue with --from",
                ));
            }
            Action::Resume if !self.is_held() => self.set_paused(false).await?,
            Action::Resume | Action::ResumeFromTable | Action::ResumeFromSlot | Action::ResumeFromNow => {
                self.resume(action).await?;
                self.set_paused(false).await?;
            }
            Action::Delete if !self.is_held() => {
                self.release_slot()
                    .await
                    .map_err(|halt| Halt::stopped(self.reporter.advise_to_keep_slot(&halt)))?;
                self.publisher.forget().await?;
            }
            Action::Delete | Action::Forget => self.publisher.forget().await?,
            Action::Create | Action::Alter => unreachable!("a change of the settings replaces the relay"),
        }
        match action {
            Action::Pause => self.reporter.halted(&self.stay_paused().await),
            _ => self.reporter.enter(State::Starting, None),
        }
        Ok(())
    }

    async fn set_paused(&self, is_paused: bool) -> Result<(), Halt> {
        if self.is_paused().await? == is_paused {
            return Ok(());
        }
        let command = PauseOutbox(OutboxPaused { name: self.config.name.clone(), is_paused });
        match self.reporter.ctx.host.submit(command).await? {
            OutboxChangeReply::Done => Ok(()),
            OutboxChangeReply::Refused => {
                Err(Halt::stopped("raise the cluster's level first: see `ottla cluster level`"))
            }
        }
    }

    /// Also leaves the slot and the table ready for another broker.
    async fn pause(&mut self) -> Result<(), Halt> {
        // In any other state, the slot has not shown that the database has the stored position.
        let is_verified =
            matches!(self.reporter.update(|status| status.state), State::Streaming | State::Blocked)
                && self
                    .publisher
                    .stored
                    .as_ref()
                    .is_some_and(|stored| stored.phase == OutboxPhase::Streaming);
        self.set_paused(true).await?;
        if !is_verified {
            return Ok(());
        }
        let settle = async {
            let mut connections = self.connect().await?;
            let found = self.inspect(&mut connections).await?;
            let is_unchanged = self.publisher.stored.as_ref().is_some_and(|stored| {
                start::decide(&self.config, Some(stored), &found)
                    .is_ok_and(|state| state.phase == OutboxPhase::Streaming)
            });
            if is_unchanged { self.cleaner(connections.cleanup).await?.finish().await } else { Ok(()) }
        };
        if let Err(halt) = settle.await {
            tracing::warn!(outbox = self.config.name, %halt, "the slot of the paused outbox is behind its position");
        }
        Ok(())
    }

    async fn resume(&mut self, action: Action) -> Result<(), Halt> {
        let mut connections = self.connect().await?;
        let found = self.inspect(&mut connections).await?;
        if action == Action::ResumeFromTable
            && let Some(stored) =
                self.publisher.stored.clone().filter(|stored| start::has_former_table(stored, &found))
        {
            self.drain_former_table(&found, stored).await.map_err(|halt| {
                Halt::stopped(format!(
                    "the slot may have rows of the former table, which cannot be published: {halt}. To continue without \
                     them, drop the slot"
                ))
            })?;
        }
        let released = |stored: OutboxState| OutboxState { phase: stored.phase.released(), ..stored };
        let stored = self.publisher.stored.clone().map(released);
        let stored = stored.as_ref();
        let has_position = stored.is_some_and(|stored| stored.phase != OutboxPhase::Deleted);
        let slot_is = |how| Halt::stopped(format!("the slot {:?} is {how}", self.config.slot));
        if (self.is_held() || !has_position) && found.slot.is_some_and(|slot| slot.is_active) {
            return Err(slot_is("in use: stop its client first"));
        }
        if !has_position && found.slot.is_some() && action != Action::ResumeFromSlot {
            return Err(slot_is(
                "not this outbox's own, and may have unpublished rows: resume from it, or drop it yourself",
            ));
        }
        if let (Action::Resume, Some(stored)) = (action, stored) {
            return self.publisher.store(stored).await;
        }
        let mut state = match action {
            Action::ResumeFromSlot => {
                let slot = found
                    .slot
                    .ok_or_else(|| slot_is("missing or invalidated: resume from the table instead"))?;
                start::from_slot(stored, &found, slot.confirmed)
            }
            Action::ResumeFromNow => {
                drop_slot(&mut *connections.control).await?;
                self.state_from_now(connections, stored, &found).await?
            }
            _ => start::from_table(stored, &found),
        };
        // In another history of the table, a sequence may have given the same ids to rows that are not published.
        let has_same_source = stored.is_some_and(|stored| start::check_source(stored, &found).is_ok());
        if !has_same_source
            && !self
                .publisher
                .look(|outbox| outbox.id_lists.iter().all(|ids| id_list::has_only_uuids(ids)))
                .await?
        {
            state.first_id_list = self.publisher.id_lists_end().await?;
        }
        self.publisher.store(&state).await
    }

    /// This comes before the outbox is forgotten, so that a failure leaves no slot without an owner.
    async fn release_slot(&mut self) -> Result<(), Halt> {
        let Some(stored) = self.publisher.position().cloned() else { return Ok(()) };
        let mut connections = self.connect().await?;
        let slot = connections.control.slot().await?.slot;
        // The table may already be gone.
        let former_table = Table { database: stored.source.database, ..Table::default() };
        let table = connections.control.table().await.unwrap_or(former_table);
        let found = Inspection { history: connections.history, table, slot, ..Inspection::default() };
        if found.table.is_cleaned && start::check_source(&stored, &found).is_ok() {
            self.cleaner(connections.cleanup).await?.clean().await?;
        }
        if start::owns_slot(&stored, &found) {
            drop_slot(&mut *connections.control).await?;
        }
        Ok(())
    }
}
