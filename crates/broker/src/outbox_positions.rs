//! Reads and changes `ottla.offsets` for an operator.
//!
//! The database has the authority over the positions of a linked group. So a change goes there first, and to the group
//! only once the relay has passed it, because the slot may still hold older positions.

use crate::context::Context;
use crate::context::outboxes::LiveStatus;
use crate::host::HostError;
use crate::outbox_database::{DatabaseError, Queries};
use ottla_core::outboxes::{ChangeLink, LinkedInput, OutboxChangeReply};
use ottla_outbox::status::{InputPosition, State};
use ottla_outbox::{InputOffset, Inspection, start};
use ottla_sync::Mutex;
use ottla_types::Offset;
use ottla_types::record::{OutboxLink, OutboxPhase};
use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;
use std::time::Duration;
use tokio::time::{Instant, sleep};

/// It is below the request timeout of Kafka's clients.
const RELAY_TIMEOUT: Duration = Duration::from_secs(20);
const POLL_INTERVAL: Duration = Duration::from_millis(20);

/// Why positions cannot be read or changed.
#[derive(Debug, thiserror::Error)]
pub(crate) enum PositionError {
    #[error("the outbox {0} has no valid settings on the leader, or has not started")]
    NoRelay(String),
    #[error("the outbox {0} must be streaming, and must have caught up; see `ottla outbox describe {0}`")]
    NotStreaming(String),
    #[error("the outbox {0} is not on the database that it was on; see `ottla outbox describe {0}`")]
    OtherDatabase(String),
    #[error("the link of a group has changed meanwhile, or the stored state is full")]
    Outdated,
    #[error(transparent)]
    Database(#[from] DatabaseError),
    #[error(transparent)]
    Host(#[from] HostError),
}

/// A connection to the offsets table of one outbox.
pub(crate) struct PositionTable {
    outbox: String,
    queries: Box<dyn Queries>,
    live: Arc<Mutex<LiveStatus>>,
    /// Whether the outbox's publication has the table.
    pub(crate) is_published: bool,
}

impl PositionTable {
    pub(crate) async fn open(ctx: &Context, outbox: &str) -> Result<PositionTable, PositionError> {
        let name = outbox.to_owned();
        let stored =
            ctx.host.peek(move |shard, _, _| Some(shard.outboxes().get(&name)?.state.clone())).await?;
        let stored = stored.filter(|stored| stored.phase != OutboxPhase::Deleted && !stored.phase.is_held());
        let (Some(stored), Some((config, live)), Some(database)) =
            (stored, ctx.relays.find(outbox), &ctx.outbox_database)
        else {
            return Err(PositionError::NoRelay(outbox.to_owned()));
        };
        let connections = database.connect(config).await?;
        let mut queries = connections.control;
        let found = Inspection {
            history: connections.history,
            table: queries.table().await?,
            ..Inspection::default()
        };
        start::check_source(&stored, &found).map_err(|_| PositionError::OtherDatabase(outbox.to_owned()))?;
        Ok(PositionTable { outbox: outbox.to_owned(), queries, live, is_published: found.table.has_offsets })
    }

    pub(crate) async fn read(&mut self) -> Result<Vec<InputOffset>, PositionError> {
        Ok(self.queries.positions().await?)
    }

    async fn store(&mut self, rows: Vec<InputOffset>) -> Result<(), PositionError> {
        if rows.is_empty() { Ok(()) } else { Ok(self.queries.store_positions(rows).await?) }
    }

    pub(crate) async fn delete(&mut self, rows: Vec<InputOffset>) -> Result<(), PositionError> {
        if rows.is_empty() { Ok(()) } else { Ok(self.queries.delete_positions(rows).await?) }
    }

    fn is_streaming(&self) -> bool {
        self.live.lock().status.state == State::Streaming
    }

    /// Waits until the relay has committed every position that the database has now.
    pub(crate) async fn await_relay(&mut self) -> Result<(), PositionError> {
        if self.is_streaming() {
            let heartbeat = self.queries.heartbeat().await?;
            let deadline = Instant::now() + RELAY_TIMEOUT;
            while self.is_streaming() && Instant::now() < deadline {
                if self.live.lock().lag.has_passed(heartbeat) {
                    return Ok(());
                }
                sleep(POLL_INTERVAL).await;
            }
        }
        Err(PositionError::NotStreaming(self.outbox.clone()))
    }
}

/// The rows that belong to a link.
pub(crate) fn rows_of<'a>(
    input: &'a LinkedInput,
    rows: &'a [InputOffset],
) -> impl Iterator<Item = &'a InputOffset> {
    rows.iter().filter(|row| row.group == input.group_id && row.topic == input.topic)
}

/// The first offset that the database has applied and the log has lost, if there is one.
pub(crate) fn lost_from(link: &OutboxLink, row: &InputOffset) -> Option<i64> {
    let end = usize::try_from(row.partition).ok().and_then(|index| link.recovered_ends.get(index));
    Some(end.map_or(0, |end| end.0)).filter(|end| !link.recovered_ends.is_empty() && *end < row.offset)
}

pub(crate) async fn change_link(
    ctx: &Context,
    from: &LinkedInput,
    to: Option<OutboxLink>,
    rewind: Option<BTreeMap<i32, Offset>>,
) -> Result<(), PositionError> {
    match ctx.host.submit(ChangeLink { from: Box::new(from.clone()), to, rewind }).await? {
        OutboxChangeReply::Done => Ok(()),
        OutboxChangeReply::Refused => Err(PositionError::Outdated),
    }
}

/// Withholds a topic until its group has been rewound to the database's positions.
pub(crate) async fn mark_as_stale(ctx: &Context, input: &LinkedInput) -> Result<(), PositionError> {
    if input.link.is_stale {
        return Ok(());
    }
    change_link(ctx, input, Some(OutboxLink { is_stale: true, ..input.link.clone() }), None).await
}

/// The links that `wanted` selects, except those of a working copy.
pub(crate) async fn links(
    ctx: &Context,
    wanted: impl Fn(&LinkedInput) -> bool + Send + 'static,
) -> Result<Vec<LinkedInput>, HostError> {
    let look = ctx.host.peek(move |shard, _, _| {
        let outboxes = shard.outboxes();
        outboxes
            .links()
            .iter()
            .filter(|input| wanted(input) && outboxes.is_in_force(input))
            .cloned()
            .collect()
    });
    look.await
}

pub(crate) async fn links_of_outbox(ctx: &Context, outbox: &str) -> Result<Vec<LinkedInput>, HostError> {
    let name = outbox.to_owned();
    links(ctx, move |input| input.link.outbox == name).await
}

fn outboxes_of(inputs: &[LinkedInput]) -> BTreeSet<&str> {
    inputs.iter().map(|input| input.link.outbox.as_str()).collect()
}

/// The current rows of these links.
pub(crate) async fn describe(
    ctx: &Context,
    inputs: &[LinkedInput],
) -> Result<Vec<InputPosition>, PositionError> {
    let mut positions = Vec::new();
    for outbox in outboxes_of(inputs) {
        let rows = PositionTable::open(ctx, outbox).await?.read().await?;
        for input in inputs.iter().filter(|input| input.link.outbox == outbox) {
            positions.extend(rows_of(input, &rows).map(|row| InputPosition {
                outbox: outbox.to_owned(),
                group: row.group.clone(),
                topic: row.topic.clone(),
                partition: row.partition,
                offset: row.offset,
                lost_from: lost_from(&input.link, row),
            }));
        }
    }
    Ok(positions)
}

/// What an operator does to the positions of a group.
pub(crate) enum PositionChange {
    Set(Vec<InputOffset>),
    /// By topic and partition.
    Delete(BTreeSet<(String, i32)>),
    DeleteAll,
}

/// Makes the change in the database of each link, and returns when the group may follow.
pub(crate) async fn carry_along(
    ctx: &Context,
    inputs: &[LinkedInput],
    change: &PositionChange,
) -> Result<(), PositionError> {
    let mut tables = Vec::new();
    for outbox in outboxes_of(inputs) {
        let mut table = PositionTable::open(ctx, outbox).await?;
        // A refusal should leave the database as it was.
        table.await_relay().await?;
        tables.push(table);
    }
    for mut table in tables {
        let own = Vec::from_iter(inputs.iter().filter(|input| input.link.outbox == table.outbox));
        let select =
            |rows: &[InputOffset]| Vec::from_iter(own.iter().flat_map(|input| rows_of(input, rows)).cloned());
        let mut stored = select(&table.read().await?);
        match change {
            PositionChange::Set(rows) => {
                // The operator may already have made the change, and then the relay needs no privilege for it.
                let known =
                    BTreeSet::from_iter(stored.iter().map(|row| (&row.topic, row.partition, row.offset)));
                let mut rows = select(rows);
                rows.retain(|row| {
                    let is_absent =
                        || !stored.iter().any(|old| old.topic == row.topic && old.partition == row.partition);
                    !(known.contains(&(&row.topic, row.partition, row.offset))
                        || row.offset == 0 && is_absent())
                });
                table.store(rows).await?;
            }
            PositionChange::Delete(partitions) => {
                stored.retain(|row| partitions.contains(&(row.topic.clone(), row.partition)));
                table.delete(stored).await?;
            }
            PositionChange::DeleteAll => table.delete(stored).await?,
        }
        // The database has taken the change, so the group must follow even if the relay has stopped meanwhile. The slot
        // has no older position, unless a consumer outside the group is still running.
        if let Err(error) = table.await_relay().await {
            tracing::warn!(outbox = table.outbox, %error, "the relay has not passed the changed positions yet");
        }
    }
    Ok(())
}

/// Moves each position that is beyond the recovered end of its partition back to that end. The relay then rewinds the
/// groups.
pub(crate) async fn repair(ctx: &Context, outbox: &str) -> Result<(), PositionError> {
    let mut table = PositionTable::open(ctx, outbox).await?;
    let rows = table.read().await?;
    let mut repaired = Vec::new();
    for input in links_of_outbox(ctx, outbox).await? {
        let count = repaired.len();
        let at_end =
            |row: &InputOffset| Some(InputOffset { offset: lost_from(&input.link, row)?, ..row.clone() });
        repaired.extend(rows_of(&input, &rows).filter_map(at_end));
        if repaired.len() > count {
            mark_as_stale(ctx, &input).await?;
        }
    }
    table.store(repaired).await
}
