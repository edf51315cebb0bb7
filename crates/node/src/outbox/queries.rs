//! The statements that a relay runs on its ordinary connections.

use super::connection::{Connection, QUERY_TIMEOUT, classify, text_at, unexpected, value_at};
use super::table_read::{column_list, mapping};
use ottla_broker::outbox_database::{Call, DatabaseError, Queries};
use ottla_outbox::sql::{self, identifier, literal, table_name};
use ottla_outbox::{HEARTBEAT_PREFIX, InputOffset, Row, Slot, SlotReport, Snapshot, Table};
use ottla_types::record::Lsn;

/// Slot names are shared by all databases of a server, and by physical replication.
pub(super) const IS_OURS: &str = "database = current_database() AND plugin = 'pgoutput' AND NOT two_phase";

impl Connection {
    async fn change_positions(&mut self, statement: String) -> Result<(), DatabaseError> {
        self.all(&statement).await.map(drop).map_err(|error| match error {
            DatabaseError::Setup(why) => DatabaseError::Setup(format!(
                "{why}. Run the SQL of `{}` again, which lets the relay change ottla.offsets",
                sql::command(&self.config, &self.role)
            )),
            other => other,
        })
    }
}

impl Queries for Connection {
    fn table(&mut self) -> Call<'_, Table> {
        Box::pin(self.check_table())
    }

    fn slot(&mut self) -> Call<'_, SlotReport> {
        Box::pin(async move {
            // The columns `invalidation_reason` and `failover` exist from version 17 on.
            let query = format!(
                "SELECT pg_current_wal_flush_lsn(), current_setting('max_slot_wal_keep_size') = '-1', \
                     slot_name IS NULL OR {IS_OURS}, \
                     wal_status <> 'lost' AND to_jsonb(s) ->> 'invalidation_reason' IS NULL, \
                     confirmed_flush_lsn, restart_lsn, active, to_jsonb(s) ->> 'failover', \
                     (SELECT min(slot_name) FROM pg_replication_slots \
                      WHERE database = current_database() AND NOT starts_with(slot_name, 'ottla_')) \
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
            Ok(SlotReport {
                slot,
                wal_end,
                is_wal_unlimited: text_at(&row, 1) == "t",
                can_fail_over: text_at(&row, 7) == "true",
                other_slot: Some(text_at(&row, 8).to_owned()).filter(|name| !name.is_empty()),
            })
        })
    }

    fn drop_slot(&mut self) -> Call<'_, ()> {
        let slot = literal(&self.config.slot);
        let query = format!(
            "SELECT pg_drop_replication_slot(slot_name) FROM pg_replication_slots WHERE slot_name = {slot} AND {IS_OURS}"
        );
        Box::pin(async move { self.all(&query).await.map(drop) })
    }

    fn advance_slot(&mut self, to: Lsn) -> Call<'_, ()> {
        let query = format!("SELECT pg_replication_slot_advance({}, '{to}')", literal(&self.config.slot));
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

    fn any_id(&mut self, before: Option<u32>) -> Call<'_, Option<String>> {
        let test = before.map_or_else(|| "true".to_owned(), |xid| format!("age(xmin) > age('{xid}'::xid)"));
        let (id, table) = (identifier(&self.config.id_column), table_name(&self.config));
        let query = format!("SELECT left({id}::text, 200) FROM {table} WHERE {test} LIMIT 1");
        Box::pin(async move { Ok(self.all(&query).await?.pop().and_then(|mut row| row.pop())) })
    }

    fn positions(&mut self) -> Call<'_, Vec<InputOffset>> {
        Box::pin(async {
            if text_at(&self.one("SELECT to_regclass('ottla.offsets')").await?, 0).is_empty() {
                return Ok(Vec::new());
            }
            let rows =
                self.all(&format!("SELECT {} FROM ottla.offsets", InputOffset::COLUMNS.join(", "))).await?;
            let parse = |row| InputOffset::parse([0, 1, 2, 3].map(|index| Some(text_at(row, index))));
            Ok(rows.iter().filter_map(parse).collect())
        })
    }

    fn store_positions(&mut self, positions: Vec<InputOffset>) -> Call<'_, ()> {
        let values = positions.iter().map(|InputOffset { group, topic, partition, offset }| {
            format!("({}, {}, {partition}, {offset})", literal(group), literal(topic))
        });
        let query = format!(
            "INSERT INTO ottla.offsets ({}) VALUES {} \
             ON CONFLICT (group_id, topic, partition) DO UPDATE SET next_offset = excluded.next_offset",
            InputOffset::COLUMNS.join(", "),
            Vec::from_iter(values).join(",")
        );
        Box::pin(self.change_positions(query))
    }

    fn delete_positions(&mut self, positions: Vec<InputOffset>) -> Call<'_, ()> {
        let keys = positions
            .iter()
            .map(|one| format!("({}, {}, {})", literal(&one.group), literal(&one.topic), one.partition));
        let query = format!(
            "DELETE FROM ottla.offsets WHERE (group_id, topic, partition) IN (VALUES {})",
            Vec::from_iter(keys).join(",")
        );
        Box::pin(self.change_positions(query))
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
