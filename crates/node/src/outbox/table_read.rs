//! Reads the outbox table and the offsets in the snapshot of a new slot.

use super::connection::{Connection, classify, unexpected};
use ottla_broker::outbox_database::{Call, DatabaseError, Feed};
use ottla_outbox::sql::{identifier, table_name};
use ottla_outbox::{Column, ColumnType, Event, InputOffset, OutboxConfig, RowMapping, Table};
use ottla_postgres::session::Response;
use ottla_types::record::{Lsn, OutboxPosition};
use std::sync::Arc;

/// The server sorts the rows, and sends them only as fast as they are read.
pub(super) struct TableRead {
    connection: Connection,
    table: Table,
    start: Lsn,
    stage: Stage,
}

enum Stage {
    Sorting,
    Rows(Box<RowMapping>),
    Offsets,
}

impl TableRead {
    pub(super) async fn start(
        mut connection: Connection,
        table: Table,
        start: Lsn,
    ) -> Result<TableRead, DatabaseError> {
        let mut statements = vec![rows_in_order(&connection.config, &table)];
        statements.extend(
            table
                .has_offsets
                .then(|| format!("SELECT {} FROM ottla.offsets", InputOffset::COLUMNS.join(", "))),
        );
        connection.session.send_query(&statements.join("; ")).await.map_err(classify)?;
        Ok(TableRead { connection, table, start, stage: Stage::Sorting })
    }

    fn handle(&mut self, response: Response, events: &mut Vec<Event>) -> Result<(), DatabaseError> {
        let Connection { session, config, .. } = &self.connection;
        match (response, &self.stage) {
            (Response::Columns, Stage::Sorting) => {
                self.stage = Stage::Rows(Box::new(mapping(config, &self.table, session.column_types())))
            }
            (Response::Columns, _) => self.stage = Stage::Offsets,
            (Response::Row(row), Stage::Rows(mapping)) => {
                let values = row.values().map_err(classify)?;
                events.push(Event::Row(mapping.row(&values, row.is_truncated)));
                events.extend((values.last() == Some(&Some("t"))).then_some(Event::Boundary));
            }
            (Response::Row(row), Stage::Offsets) => {
                events
                    .push(InputOffset::event(row.values().map_err(classify)?.try_into().unwrap_or_default()));
            }
            (Response::Row(_), Stage::Sorting) => return Err(unexpected()),
            (Response::End, _) => {
                events.push(Event::Commit(OutboxPosition { lsn: self.start, commit_micros: None }))
            }
        }
        Ok(())
    }
}

impl Feed for TableRead {
    fn receive(&mut self) -> Call<'_, Vec<Event>> {
        Box::pin(async {
            let mut events = Vec::new();
            let mut next = Some(self.connection.session.response().await.map_err(classify)?);
            while let Some(response) = next {
                self.handle(response, &mut events)?;
                next = self.connection.session.buffered_response().map_err(classify)?;
            }
            Ok(events)
        })
    }

    fn received(&self) -> Option<Lsn> {
        None
    }
}

/// The columns of [`OutboxConfig::columns`], under names that cannot clash.
pub(super) fn column_list(config: &OutboxConfig) -> String {
    Vec::from_iter(
        config.columns().enumerate().map(|(index, (_, name))| format!("{} AS c{index}", identifier(name))),
    )
    .join(", ")
}

/// The mapping for a result that begins with [`column_list`].
pub(super) fn mapping(config: &Arc<OutboxConfig>, table: &Table, types: &[u32]) -> RowMapping {
    let column = |((_, name), oid): ((_, &str), &u32)| Column {
        name: name.to_owned(),
        kind: ColumnType::of_oid(*oid),
    };
    RowMapping::new(config, table, &Vec::from_iter(config.columns().zip(types).map(column)))
}

/// The last column is true where every transaction that has begun is complete.
///
/// The rows are not grouped by `xmin`. A savepoint has its own, so that would reorder the rows of one transaction.
fn rows_in_order(config: &OutboxConfig, table: &Table) -> String {
    let order = config.order_column.iter().filter(|_| table.has_order_column);
    let order: String = order.map(|name| format!("{}, ", identifier(name))).collect();
    let names = Vec::from_iter((0..config.columns().count()).map(|index| format!("c{index}"))).join(", ");
    format!(
        "SELECT {names}, number = max(last) OVER (ORDER BY number ROWS UNBOUNDED PRECEDING) FROM ( \
             SELECT *, max(number) OVER (PARTITION BY writer) AS last FROM ( \
                 SELECT {}, age(xmin) AS writer, \
                     row_number() OVER (ORDER BY {order}age(xmin) DESC, cmin::text::bigint, ctid) AS number \
                 FROM {}) AS numbered) AS grouped \
         ORDER BY number",
        column_list(config),
        table_name(config)
    )
}
