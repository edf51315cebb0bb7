//! The relay's connections to the model. A call may fail before or after it has taken effect.

use super::model::{Commit, Model, ModelSlot, lsn};
use crate::lock::hold;
use crate::plan::ms;
use ottla_broker::outbox_database::{
    Call, Connections, Database, DatabaseError, Feed, OtherServer, OtherServers, Queries, Replication,
};
use ottla_outbox::{Event, InputOffset, OutboxConfig, Row, ServerHistory, Slot, SlotReport, Snapshot, Table};
use ottla_types::record::Lsn;
use std::collections::VecDeque;
use std::sync::{Arc, Mutex, MutexGuard, Weak};
use std::time::Duration;
use tokio::sync::watch;
use tokio::time::sleep;

#[derive(Debug)]
pub(super) struct Server(pub(super) Arc<Mutex<Model>>);

#[derive(Clone)]
struct Connection {
    model: Arc<Mutex<Model>>,
    generation: u64,
    deletes: bool,
}

struct ModelFeed {
    connection: Connection,
    pending: VecDeque<Event>,
    /// None for a read of the table.
    stream: Option<Stream>,
}

struct Stream {
    next_commit: usize,
    confirmed: watch::Receiver<u64>,
    _holds_slot: Arc<()>,
}

fn broken() -> DatabaseError {
    DatabaseError::Unavailable("the connection is broken".to_owned())
}

fn check_slot_is_free(model: &Model) -> Result<(), DatabaseError> {
    match &model.slot {
        Some(slot) if slot.holder.strong_count() > 0 => {
            Err(DatabaseError::Busy("the slot is in use".to_owned()))
        }
        _ => Ok(()),
    }
}

impl Database for Server {
    fn check(&self, _: &OutboxConfig) -> Result<(), DatabaseError> {
        Ok(())
    }

    fn connect(&self, config: Arc<OutboxConfig>) -> Call<'_, Connections> {
        let deletes = config.deletes == Some(true);
        let connection = Box::new(Connection {
            model: Arc::clone(&self.0),
            generation: hold(&self.0).generation,
            deletes,
        });
        Box::pin(async move {
            let history = connection.call(|model| {
                Ok(ServerHistory {
                    system_id: 1,
                    timeline: model.timeline(),
                    forks: model.forks.clone(),
                    end: lsn(model.wal.len()),
                })
            });
            Ok(Connections {
                history: history.await?,
                replication: connection.clone(),
                control: connection.clone(),
                cleanup: connection.clone(),
                other_servers: connection,
            })
        })
    }
}

impl Connection {
    fn model(&self) -> Result<MutexGuard<'_, Model>, DatabaseError> {
        Some(hold(&self.model)).filter(|model| model.generation == self.generation).ok_or_else(broken)
    }

    async fn travel(&self) -> Result<(), DatabaseError> {
        let delay = self.model()?.random.pick(&[0, 1, 1, 5, 30]);
        sleep(ms(delay)).await;
        let model = &mut *self.model()?;
        if model.random.per_mille(model.faults) { Err(broken()) } else { Ok(()) }
    }

    async fn call<T>(
        &self,
        effect: impl FnOnce(&mut Model) -> Result<T, DatabaseError>,
    ) -> Result<T, DatabaseError> {
        self.travel().await?;
        let result = effect(&mut *self.model()?);
        self.travel().await?;
        result
    }

    async fn await_standby(&self, commits: usize) -> Result<(), DatabaseError> {
        while self.model()?.replicated < commits {
            sleep(ms(10)).await;
        }
        Ok(())
    }
}

/// A former primary of the model never keeps running.
impl OtherServers for Connection {
    fn survey(&self) -> Call<'_, Vec<OtherServer>> {
        Box::pin(async { Ok(Vec::new()) })
    }
}

impl Queries for Connection {
    fn table(&mut self) -> Call<'_, Table> {
        let table = Table { is_cleaned: self.deletes, has_offsets: true, ..Table::default() };
        Box::pin(self.call(move |model| Ok(Table { publication: model.publication.to_string(), ..table })))
    }

    fn slot(&mut self) -> Call<'_, SlotReport> {
        Box::pin(self.call(|model| {
            let slot = model.slot.as_ref().map(|slot| Slot { confirmed: slot.confirmed, ..Slot::default() });
            Ok(SlotReport { slot, wal_end: lsn(model.wal.len()), ..SlotReport::default() })
        }))
    }

    fn drop_slot(&mut self) -> Call<'_, ()> {
        Box::pin(self.call(|model| check_slot_is_free(model).map(|()| model.slot = None)))
    }

    fn advance_slot(&mut self, to: Lsn) -> Call<'_, ()> {
        Box::pin(self.call(move |model| {
            check_slot_is_free(model)?;
            let slot = model.slot.as_mut().ok_or_else(broken)?;
            slot.confirmed = slot.confirmed.max(to);
            Ok(())
        }))
    }

    fn snapshot(&mut self) -> Call<'_, Snapshot> {
        Box::pin(self.call(|model| {
            Ok(Snapshot {
                xmax: model.next_xid,
                running: model.wal[model.visible..].iter().map(|commit| commit.xid).collect(),
            })
        }))
    }

    fn heartbeat(&mut self) -> Call<'_, Lsn> {
        Box::pin(async {
            let commits = self
                .call(|model| Ok(model.commit(Commit { is_heartbeat: true, ..Commit::default() })))
                .await?;
            self.await_standby(commits).await?;
            Ok(lsn(commits - 1))
        })
    }

    fn delete(&mut self, ids: Vec<String>) -> Call<'_, usize> {
        let deletion = move |model: &mut Model| {
            if model.random.per_mille(5 * model.faults) {
                return Err(DatabaseError::Busy("a row is locked".to_owned()));
            }
            let table = model.table(model.visible);
            let deleted =
                Vec::from_iter(ids.iter().flat_map(|id| id.parse()).filter(|id| table.contains_key(id)));
            let count = deleted.len();
            Ok((count, if count == 0 { 0 } else { model.commit(Commit { deleted, ..Commit::default() }) }))
        };
        Box::pin(async {
            let (count, commits) = self.call(deletion).await?;
            self.await_standby(commits).await.map(|()| count)
        })
    }

    fn any_id(&mut self, before: Option<u32>) -> Call<'_, Option<String>> {
        let is_older = move |xid: u32| before.is_none_or(|before| xid.wrapping_sub(before).cast_signed() < 0);
        Box::pin(self.call(move |model| {
            let mut rows = model.table(model.visible).into_iter();
            Ok(rows.find(|(_, commit)| is_older(commit.xid)).map(|(id, _)| id.to_string()))
        }))
    }

    fn positions(&mut self) -> Call<'_, Vec<InputOffset>> {
        Box::pin(self.call(|model| Ok(model.positions())))
    }

    fn store_positions(&mut self, _: Vec<InputOffset>) -> Call<'_, ()> {
        unreachable!("no operator of the simulation moves a position")
    }

    fn delete_positions(&mut self, _: Vec<InputOffset>) -> Call<'_, ()> {
        unreachable!("no operator of the simulation deletes the input")
    }

    fn row<'a>(&'a mut self, _: &'a Table, id: &'a str) -> Call<'a, Option<Row>> {
        unreachable!("the model has only valid rows, but {id} was refused")
    }
}

impl Replication for Connection {
    fn create_slot(self: Box<Self>, _: Table, _: Duration) -> Call<'static, (Lsn, Box<dyn Feed>)> {
        let creation = |model: &mut Model| {
            if model.slot.is_some() {
                return Err(DatabaseError::Setup("the slot exists".to_owned()));
            }
            let start = lsn(model.wal.len());
            model.slot = Some(ModelSlot { confirmed: start, saved: start, holder: Weak::new() });
            Ok((start, model.read_table()))
        };
        Box::pin(async move {
            let (start, events) = self.call(creation).await?;
            let feed: Box<dyn Feed> =
                Box::new(ModelFeed { connection: *self, pending: events.into(), stream: None });
            Ok((start, feed))
        })
    }

    fn stream(self: Box<Self>, _: Table, confirmed: watch::Receiver<u64>) -> Call<'static, Box<dyn Feed>> {
        let acquisition = |model: &mut Model| {
            check_slot_is_free(model)?;
            let slot = model.slot.as_mut().ok_or_else(broken)?;
            let holder = Arc::new(());
            slot.holder = Arc::downgrade(&holder);
            let next_commit = (0..).take_while(|commits| lsn(*commits) < slot.confirmed).count();
            Ok(Stream { next_commit, confirmed, _holds_slot: holder })
        };
        Box::pin(async move {
            let stream = Some(self.call(acquisition).await?);
            let feed: Box<dyn Feed> =
                Box::new(ModelFeed { connection: *self, pending: VecDeque::new(), stream });
            Ok(feed)
        })
    }
}

impl ModelFeed {
    fn arrived(&mut self) -> Result<Vec<Event>, DatabaseError> {
        let model = &mut *self.connection.model()?;
        if let Some(stream) = &mut self.stream {
            let slot = model.slot.as_mut().ok_or_else(broken)?;
            slot.confirmed = slot.confirmed.max(Lsn(*stream.confirmed.borrow()));
            if model.random.per_mille(5) {
                slot.saved = slot.confirmed;
            }
            self.pending.extend((stream.next_commit..model.wal.len()).flat_map(|index| model.decode(index)));
            stream.next_commit = model.wal.len();
        }
        let count = model.random.pick(&[0, 1, 10, 40]).min(self.pending.len());
        Ok(self.pending.drain(..count).collect())
    }
}

impl Feed for ModelFeed {
    fn receive(&mut self) -> Call<'_, Vec<Event>> {
        Box::pin(async {
            loop {
                match self.arrived()? {
                    events if events.is_empty() => sleep(ms(20)).await,
                    events => return Ok(events),
                }
            }
        })
    }

    fn received(&self) -> Option<Lsn> {
        self.stream.as_ref().filter(|_| self.pending.is_empty()).map(|stream| lsn(stream.next_commit))
    }
}
