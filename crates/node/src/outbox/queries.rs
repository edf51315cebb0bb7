//! The statements that a relay runs on its ordinary connections.

use super::connection::{Connection, QUERY_TIMEOUT, classify, text_at, unexpected, value_at};
use super::table_read::{column_list, mapping};
use ottla_broker::outbox_database::{Call, DatabaseError, Queries};
use ottla_outbox::sql::{identifier, literal, table_name};
use ottla_outbox::{HEARTBEAT_PREFIX, Row, Slot, SlotReport, Snapshot, Table};
use ottla_types::record::Lsn;

/// Slot names are shared by all databases of a server, and by physical replication.
const IS_OURS: &str = "database = current_database() AND plugin = 'pgoutput' AND NOT two_phase";

impl Queries for Connection {
    fn table(&mut self) -> Call<'_, Table> {
        Box::pin(self.check_table())
    }

    fn slot(&mut self) -> Call<'_, SlotReport> {
        Box::pin(async move {
            // The column `invalidation_reason` exists from version 17 on.
            let query = format!(
                "SELECT pg_current_wal_flush_lsn(), current_setting('max_slot_wal_keep_size') = '-1', \
                     slot_name IS NULL OR {IS_OURS}, \
                     wal_status <> 'lost' AND to_jsonb(s) ->> 'invalidation_reason' IS NULL, \
                     confirmed_flush_lsn, restart_lsn, active \
                 FROM (SELECT) AS server LEFT JOIN pg_replication_slots s ON slot_name = {}",
                literal(&self.config.slot)
            );
            let row = self.one(&query).await?;
            if text_at(&row, 2) != "t" {
                let why = format!(
                    "the slot {:?} belongs to another database or kind of replication: change {}",
                    self.config.slot,
                    self.config.key("slot")
                );
                return Err(DatabaseError::Setup(why));
            }
            let wal_end: Lsn = value_at(&row, 0)?;
            // A slot that is still being created has no confirmed position.
            let slot = match (text_at(&row, 3), value_at(&row, 4), value_at::<Lsn>(&row, 5)) {
                ("t", Ok(confirmed), Ok(restart)) => Some(Slot {
                    confirmed,
                    is_active: text_at(&row, 6) == "t",
                    retained_bytes: wal_end.0.saturating_sub(restart.0),
                }),
                _ => None,
            };
            Ok(SlotReport { slot, wal_end, is_wal_unlimited: text_at(&row, 1) == "t" })
        })
    }

    fn drop_slot(&mut self) -> Call<'_, ()> {
        let slot = literal(&self.config.slot);
        let query = format!(
            "SELECT pg_drop_replication_slot(slot_name) FROM pg_replication_slots WHERE slot_name = {slot} AND {IS_OURS}"
        );
        Box::pin(async move { self.all(&query).await.map(drop) })
    }

    fn snapshot(&mut self) -> Call<'_, Snapshot> {
        Box::pin(async {
            Snapshot::parse(text_at(&self.one("SELECT pg_current_snapshot()").await?, 0))
                .ok_or_else(unexpected)
        })
    }

    fn heartbeat(&mut self) -> Call<'_, Lsn> {
        Box::pin(async {
            let query = format!(
                "SELECT pg_logical_emit_message(true, '{HEARTBEAT_PREFIX}', {}::text)",
                literal(&self.config.slot)
            );
            let row = self.one(&query).await?;
            match self.session.warning() {
                Some(warning) => Err(DatabaseError::Unavailable(format!("PostgreSQL: {warning}"))),
                None => value_at(&row, 0),
            }
        })
    }

    fn delete(&mut self, ids: Vec<String>) -> Call<'_, usize> {
        // Literals without a type take that of the column, so its index is used.
        let query = format!(
            "WITH deleted AS (DELETE FROM {} WHERE {} IN ({}) RETURNING 1) SELECT count(*) FROM deleted",
            table_name(&self.config),
            identifier(&self.config.id_column),
            Vec::from_iter(ids.iter().map(|id| literal(id))).join(",")
        );
        Box::pin(async move { value_at(&self.one(&query).await?, 0) })
    }

    fn row<'a>(&'a mut self, table: &'a Table, id: &'a str) -> Call<'a, Option<Row>> {
        Box::pin(async move {
            let config = &self.config;
            let test = if id.is_empty() { "IS NULL".to_owned() } else { format!("= {}", literal(id)) };
            let query = format!(
                "SELECT {} FROM {} WHERE {} {test} LIMIT 1",
                column_list(config),
                table_name(config),
                identifier(&config.id_column)
            );
            let Some(row) = self.session.query(&query, QUERY_TIMEOUT).await.map_err(classify)?.pop() else {
                return Ok(None);
            };
            let mapping = mapping(config, table, self.session.column_types());
            Ok(Some(mapping.row(&row.values().map_err(classify)?, row.is_truncated)))
        })
    }
}
