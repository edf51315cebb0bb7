//! Decides how a relay starts, from its stored state and what it finds in the database.

use crate::config::{FirstStart, OutboxConfig};
use crate::database::Inspection;
use ottla_types::record::{Lsn, OutboxPhase, OutboxPosition, OutboxSource, OutboxState, TableContent};

/// Why a relay cannot continue without losing or repeating rows.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Stop {
    /// The slot exists, but there is no state.
    ForeignSlot,
    /// There is no state and no slot, and the client of another slot may have published the rows in the table.
    EarlierReader,
    /// A deleted outbox of the same name may have published the rows in the table.
    Recreated,
    /// The slot has been confirmed beyond the position.
    SlotAhead,
    /// The slot is missing or invalidated, and the table cannot replace it.
    SlotLost(TableContent),
    /// The slot may have skipped rows, and the table cannot replace it.
    PublicationChanged(TableContent),
    /// The server has another system identifier.
    OtherSystem,
    /// The database, the table or its id column is another one.
    OtherTable,
    /// The server's timeline does not contain the horizon.
    Forked,
    /// The database has gone back on the same timeline. New WAL hides this, so the relay stores it as its phase.
    Diverged,
    /// `delete` was turned off while a recovery relied on it.
    RecoveryNeedsDelete,
}

/// Returns the state to continue with. Its phase says whether to stream or to recover.
///
/// # Errors
/// The operator has to decide.
pub fn decide(
    config: &OutboxConfig,
    stored: Option<&OutboxState>,
    found: &Inspection,
) -> Result<OutboxState, Stop> {
    let Some(stored) = stored.filter(|stored| stored.phase != OutboxPhase::Deleted) else {
        let may_repeat = found.has_rows && config.first_start == FirstStart::Auto;
        return if found.slot.is_some() {
            Err(Stop::ForeignSlot)
        } else if may_repeat && stored.is_some_and(|deleted| deleted.source == found.source()) {
            Err(Stop::Recreated)
        } else if may_repeat && found.other_slot.is_some() {
            Err(Stop::EarlierReader)
        } else {
            Ok(from_table(stored, found))
        };
    };
    check_source(stored, found)?;
    let mut state = stored.clone();
    state.timeline = found.history.timeline;
    state.publication.clone_from(&found.table.publication);
    if stored.phase == OutboxPhase::Recovering {
        match (found.table.is_cleaned, stored.table) {
            // Without `delete`, a recovery commits only at its end, so nothing is published yet.
            (true, TableContent::HasOldRows) => state.table = TableContent::Exact,
            (false, TableContent::Exact | TableContent::LosesRows) => return Err(Stop::RecoveryNeedsDelete),
            _ => {}
        }
        return Ok(state);
    }
    if !found.table.is_cleaned {
        state.table = TableContent::HasOldRows;
    }
    let loss = match found.slot {
        Some(slot) if slot.confirmed > stored.position.lsn => return Err(Stop::SlotAhead),
        Some(_) if stored.publication == state.publication => return Ok(state),
        Some(_) => Stop::PublicationChanged(state.table),
        None => Stop::SlotLost(state.table),
    };
    if state.table != TableContent::Exact {
        return Err(loss);
    }
    Ok(OutboxState { phase: OutboxPhase::Recovering, recoveries: state.recoveries + 1, ..state })
}

/// Checks that the state describes this table, and that the database has everything that the state relies on.
///
/// # Errors
/// How they differ.
pub fn check_source(stored: &OutboxState, found: &Inspection) -> Result<(), Stop> {
    let history = &found.history;
    let fork = history.forks.get(&stored.timeline);
    if stored.source.system_id != history.system_id {
        Err(Stop::OtherSystem)
    } else if stored.source != found.source() {
        Err(Stop::OtherTable)
    } else if stored.timeline != history.timeline && fork.is_none_or(|fork| *fork < stored.horizon) {
        Err(Stop::Forked)
    } else if stored.phase == OutboxPhase::Diverged || history.end < stored.horizon {
        Err(Stop::Diverged)
    } else {
        Ok(())
    }
}

/// Whether the slot is the one that this state has created or adopted, and nobody else has moved it since.
pub fn owns_slot(stored: &OutboxState, found: &Inspection) -> bool {
    let OutboxSource { system_id, database, .. } = found.source();
    let is_untouched = match stored.phase {
        OutboxPhase::Recovering => true,
        OutboxPhase::Streaming | OutboxPhase::Diverged => {
            found.slot.is_none_or(|slot| slot.confirmed <= stored.position.lsn)
        }
        _ => false,
    };
    is_untouched && (stored.source.system_id, stored.source.database) == (system_id, database)
}

/// Whether the table was replaced, and the slot can still deliver the rows of the former one.
pub fn has_former_table(stored: &OutboxState, found: &Inspection) -> bool {
    stored.phase == OutboxPhase::Streaming
        && stored.source.table != found.table.oid
        && found.slot.is_some()
        && owns_slot(stored, found)
        && check_source(&OutboxState { source: found.source(), ..stored.clone() }, found).is_ok()
}

/// The state that publishes all rows in the table.
pub fn from_table(stored: Option<&OutboxState>, found: &Inspection) -> OutboxState {
    let table = if found.table.is_cleaned { TableContent::Exact } else { TableContent::HasOldRows };
    OutboxState { phase: OutboxPhase::Recovering, table, ..from_slot(stored, found, Lsn(0)) }
}

/// The state that streams from a slot at `confirmed`. A stored position beyond that is kept if it is still valid.
pub fn from_slot(stored: Option<&OutboxState>, found: &Inspection, confirmed: Lsn) -> OutboxState {
    let valid = stored.filter(|stored| check_source(stored, found).is_ok());
    let position = valid.map(|stored| stored.position).filter(|position| position.lsn >= confirmed);
    OutboxState {
        source: found.source(),
        timeline: found.history.timeline,
        publication: found.table.publication.clone(),
        phase: OutboxPhase::Streaming,
        position: position.unwrap_or(OutboxPosition { lsn: confirmed, commit_micros: None }),
        horizon: valid.map_or(confirmed, |stored| stored.horizon.max(confirmed)),
        table: TableContent::HasOldRows,
        first_id_list: stored.map_or(0, |stored| stored.first_id_list),
        recoveries: stored.map_or(0, |stored| stored.recoveries),
    }
}

impl Stop {
    /// Whether the database may have lost commits, and with them the latest positions of consumers.
    pub fn has_gone_back(self) -> bool {
        matches!(self, Stop::OtherSystem | Stop::Forked | Stop::Diverged)
    }

    /// The cause and the fix.
    pub fn explain(self, config: &OutboxConfig, found: &Inspection) -> String {
        let OutboxConfig { name, slot, publication, .. } = config;
        let resume = |from: &str| format!("`ottla outbox resume {name} --from {from}`");
        let choice = format!(
            "run {} to publish the rows in the table, or use `--from now` to leave them out",
            resume("table")
        );
        let without_recovery = |table| match table {
            TableContent::LosesRows => {
                "the table may lack unpublished rows, because something else deletes from it"
            }
            _ => "the table may contain rows that are already published",
        };
        match self {
            Stop::ForeignSlot => format!(
                "the slot {slot:?} exists, but this broker has no position for it. To take it over, stop its client \
                 and run {}. If it serves another table, change {}",
                resume("slot"),
                config.key("slot")
            ),
            Stop::EarlierReader => format!(
                "the table has rows, and the client of the slot {:?} may have published them. To take that slot \
                 over, set {}. Otherwise, {choice}",
                found.other_slot.as_deref().unwrap_or_default(),
                config.key("slot")
            ),
            Stop::Recreated => {
                format!(
                    "the table has rows, and the deleted outbox of this name may have published them: {choice}"
                )
            }
            Stop::SlotAhead => format!(
                "the slot {slot:?} is ahead of the stored position, so the topics may lack rows. The broker was \
                 restored, or something else has used or recreated the slot. {}",
                if found.table.is_cleaned {
                    format!("Run {} to publish the rows that remain in the table", resume("table"))
                } else {
                    format!("Run {} to accept the gap, or {choice}", resume("slot"))
                }
            ),
            Stop::SlotLost(table) => {
                format!(
                    "the slot {slot:?} is missing or invalidated, and {}: {choice}",
                    without_recovery(table)
                )
            }
            Stop::PublicationChanged(table) => format!(
                "the publication {publication:?} has changed, so the slot may have skipped rows, and {}. If the change \
                 was harmless, run {}. Otherwise, {choice}",
                without_recovery(table),
                resume("slot")
            ),
            Stop::OtherSystem => format!(
                "the server has another system identifier, as it does after a major upgrade. If {} is correct, {choice}",
                config.key("url")
            ),
            Stop::OtherTable => format!(
                "the database, the table or its id column has been replaced. If the settings are correct, {choice}"
            ),
            Stop::Forked | Stop::Diverged => format!(
                "the database has lost commits, as it does after an asynchronous failover or a restore, so published \
                 records may have no rows. To continue with it, {choice}"
            ),
            Stop::RecoveryNeedsDelete => {
                format!(
                    "a recovery that deletes rows is unfinished. Set {}=true again, or {choice}",
                    config.key("delete")
                )
            }
        }
    }
}
