//! Looks for what would keep rows from being published in the future, while nothing fails yet.

use super::halt::Halt;
use super::reporter::Reporter;
use crate::outbox_database::OtherServers;
use ottla_doctor::Code;
use ottla_outbox::{OutboxConfig, SlotReport, Table, sql};
use ottla_types::record::{OutboxState, TableContent};
use std::convert::Infallible;
use std::time::Duration;
use tokio::time::sleep;

const SURVEY_INTERVAL: Duration = Duration::from_secs(10);

/// Fails once another server has taken over from the relay's, which may keep running.
pub(super) async fn watch_servers(
    reporter: Reporter,
    servers: Box<dyn OtherServers>,
) -> Result<Infallible, Halt> {
    loop {
        sleep(SURVEY_INTERVAL).await;
        let others = servers.survey().await?;
        if let Some(primary) = others.iter().find(|other| other.is_later_primary) {
            return Err(Halt::waiting(format!("PostgreSQL at {} has become the primary", primary.name)));
        }
        let stale = others.iter().find_map(|other| Some((&other.name, other.stale_slot_bytes?)));
        let evidence =
            stale.map(|(name, bytes)| format!("The slot on {name} retains {} MiB of WAL.", bytes >> 20));
        reporter.show(Code::OutboxStaleSlot, evidence);
    }
}

/// What the loss of the slot would cost, and how to avoid that.
pub(super) fn risk(
    config: &OutboxConfig,
    table: &Table,
    state: &OutboxState,
    slot: &SlotReport,
) -> Option<String> {
    let delete = config.key("delete");
    match state.table {
        TableContent::Exact if !table.has_guard => Some(format!(
            "Nothing keeps a cleanup job from deleting unpublished rows. Run the SQL of `{}`, which adds a trigger.",
            sql::command(config, &table.role)
        )),
        TableContent::Exact if !table.has_order_column => Some(
            "The table has no column that orders a recovery. Add `seq bigint GENERATED ALWAYS AS IDENTITY`."
                .to_owned(),
        ),
        TableContent::Exact => None,
        _ if slot.can_fail_over => None,
        _ if table.is_cleaned => Some(format!(
            "The slot cannot fail over, and the table cannot replace it. Once the table has no published rows, and \
             nothing else deletes from it, run `ottla outbox resume {} --from table`.",
            config.name
        )),
        _ => {
            Some(format!("The slot cannot fail over, and the table cannot replace it without {delete}=true."))
        }
    }
}

/// Each of two outboxes would delete the rows that the other has yet to publish. The one that came first continues.
pub(super) async fn check_sole_deleter(
    reporter: &Reporter,
    config: &OutboxConfig,
    table: &Table,
    state: &OutboxState,
) -> Result<(), Halt> {
    // A guard lets only one outbox delete.
    if !table.is_cleaned || table.has_guard {
        return Ok(());
    }
    let (name, source) = (config.name.clone(), state.source);
    let deleters =
        Vec::from_iter(reporter.ctx.relays.configs().into_iter().filter(|other| other.deletes == Some(true)));
    let rival = reporter.ctx.host.peek(move |shard, _, _| {
        let has_table = |name: &str| {
            shard.outboxes().has_position(name)
                && shard.outboxes().get(name).is_some_and(|outbox| outbox.state.source == source)
        };
        let mut others =
            deleters.iter().map(|other| &other.name).filter(|other| **other != name && has_table(other));
        others.find(|other| !has_table(&name) || **other < name).cloned()
    });
    match rival.await? {
        Some(other) => Err(Halt::stopped(format!(
            "the outbox {other} deletes from the same table: turn off {}",
            config.key("delete")
        ))),
        None => Ok(()),
    }
}
