//! What an operator can tell a relay. Each action changes the state, from which the next attempt starts as usual.

use super::attempt::drop_slot;
use super::cleaner::await_recoverable;
use super::halt::Halt;
use super::relay::Relay;
use ottla_outbox::status::{Action, State};
use ottla_outbox::{id_list, start};
use ottla_types::record::{OutboxPhase, OutboxState};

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
            Action::Resume if !self.is_held() => {
                return Err(Halt::stopped("the outbox is not held, so say where to continue with --from"));
            }
            Action::Resume | Action::ResumeFromTable | Action::ResumeFromSlot | Action::ResumeFromNow => {
                self.resume(action).await?
            }
            Action::Delete if self.is_held() => self.publisher.forget().await?,
            Action::Delete => self.delete().await?,
        }
        self.reporter.behind(None);
        self.reporter.enter(State::Starting, None);
        Ok(())
    }

    async fn resume(&mut self, action: Action) -> Result<(), Halt> {
        let mut connections = self.connect().await?;
        let found = self.inspect(&mut connections).await?;
        let released = |stored: OutboxState| OutboxState { phase: stored.phase.released(), ..stored };
        let stored = self.publisher.stored.clone().map(released);
        let stored = stored.as_ref();
        let owns_slot = !self.is_held() && stored.is_some_and(|stored| stored.phase != OutboxPhase::Deleted);
        let slot_is = |how| Halt::stopped(format!("the slot {:?} is {how}", self.config.slot));
        if !owns_slot && found.slot.is_some_and(|slot| slot.is_active) {
            return Err(slot_is("in use: stop its client first"));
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
                let (start, _) = self.create_slot(connections.replication, found.table.clone()).await?;
                connections.control.heartbeat().await?;
                start::from_slot(stored, &found, start)
            }
            _ => start::from_table(&self.config, stored, &found),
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

    async fn delete(&mut self) -> Result<(), Halt> {
        let mut connections = self.connect().await?;
        // The table may already be gone.
        let found = self.inspect(&mut connections).await.ok();
        let stored = self.publisher.stored.as_ref();
        if self.config.deletes
            && stored.zip(found).is_some_and(|(stored, found)| start::check_source(stored, &found).is_ok())
        {
            self.cleaner(connections.cleanup).await?.clean().await?;
        }
        self.publisher.forget().await?;
        await_recoverable(&self.reporter.ctx).await?;
        Ok(drop_slot(&mut *connections.control).await?)
    }
}
