//! Checks that the table, the publication and the privileges are what an outbox needs.
//!
//! The queries read only the system catalogs, so no lock on the table can delay them.

use super::connection::{Connection, Values, text_at, value_at};
use ottla_broker::outbox_database::DatabaseError;
use ottla_outbox::Table;
use ottla_outbox::sql::{self, GUARD_TRIGGER, identifier, literal, table_name};
use std::sync::Arc;

/// Only this order column may be missing, because the tables of Debezium's users don't have it.
const DEFAULT_ORDER_COLUMN: &str = "seq";

/// Whether row-level security may hide a row of the table `c`. One policy that allows everything prevents that.
const HIDES_ROWS: &str = "\
    CASE WHEN row_security_active(c.oid) THEN ( \
        SELECT NOT coalesce(bool_and(polpermissive) AND bool_or(polcmd = '*' AND pg_get_expr(polqual, polrelid) = 'true'), false) \
        FROM pg_policy WHERE polrelid = c.oid AND polcmd IN ('*', 'r', 'd') AND EXISTS ( \
            SELECT FROM unnest(polroles) AS role WHERE CASE WHEN role = 0 THEN true ELSE pg_has_role(role, 'USAGE') END)) \
    ELSE false END";

/// A table, and how the publication includes it.
struct Relation {
    database: u32,
    oid: u32,
    is_partitioned: bool,
    may_select: bool,
    may_delete: bool,
    has_row_security: bool,
    /// Empty if the publication lacks the table. Otherwise it changes when the table is added again.
    membership: String,
    is_filtered: bool,
}

fn require(condition: bool, why: impl FnOnce() -> String) -> Result<(), DatabaseError> {
    if condition { Ok(()) } else { Err(DatabaseError::Setup(why())) }
}

impl Connection {
    pub(super) async fn check_table(&mut self) -> Result<Table, DatabaseError> {
        let config = Arc::clone(&self.config);
        let name = table_name(&config);
        let publication = identifier(&config.publication);
        let command = sql::command(&config, &self.role);
        let missing = |what: String, key| {
            DatabaseError::Setup(format!(
                "{what} does not exist: create it as `{command}` shows, or change {}",
                config.key(key)
            ))
        };
        let relation = self
            .relation(&config.schema, &config.table)
            .await?
            .ok_or_else(|| missing(format!("the table {name}"), "table"))?;
        let query = format!(
            "SELECT oid || '/' || xmin, pubinsert, pubupdate, pubviaroot FROM pg_publication WHERE pubname = {}",
            literal(&config.publication)
        );
        let options = self
            .all(&query)
            .await?
            .pop()
            .ok_or_else(|| missing(format!("the publication {publication}"), "publication"))?;
        let offsets =
            self.relation("ottla", "offsets").await?.filter(|offsets| !offsets.membership.is_empty());

        let alter = |problem: &str, change: &str| {
            format!("the publication {problem}: run ALTER PUBLICATION {publication} {change}")
        };
        require(!relation.membership.is_empty(), || alter("lacks the table", &format!("ADD TABLE {name}")))?;
        require(!relation.is_filtered, || {
            alter("has a row filter or a column list", &format!("DROP TABLE {name}, and add it without them"))
        })?;
        require(text_at(&options, 1) == "t" && (text_at(&options, 2) == "t" || offsets.is_none()), || {
            alter("leaves out inserts or updates", "SET (publish = 'insert, update')")
        })?;
        require(!relation.is_partitioned || text_at(&options, 3) == "t", || {
            alter("sends rows under the names of partitions", "SET (publish_via_partition_root = true)")
        })?;
        let deleter = self.guarding_outbox(relation.oid).await?;
        let has_guard = deleter.as_ref() == Some(&config.name);
        let is_cleaned = config.deletes.unwrap_or(has_guard);
        if let Some(other) = deleter.filter(|_| is_cleaned && !has_guard) {
            return Err(DatabaseError::Setup(format!(
                "only the outbox {other} may delete from {name}. Turn off {}, or if this outbox replaces that one, run \
                 the SQL of `{command}`",
                config.key("delete")
            )));
        }
        relation.check_access(&name, is_cleaned)?;
        offsets.iter().try_for_each(|offsets| offsets.check_access("ottla.offsets", false))?;

        let mut table = Table {
            database: relation.database,
            oid: relation.oid,
            publication: format!("{}/{}", text_at(&options, 0), relation.membership),
            has_offsets: offsets.is_some(),
            has_guard,
            is_cleaned,
            role: self.role.clone(),
            ..Table::default()
        };
        self.check_columns(&mut table).await?;
        if is_cleaned {
            self.check_replica_identity(&table).await?;
        }
        Ok(table)
    }

    /// The outbox that the table's trigger allows to delete.
    async fn guarding_outbox(&mut self, table: u32) -> Result<Option<String>, DatabaseError> {
        let query = format!(
            "SELECT split_part(encode(tgargs, 'escape'), '\\', 1) FROM pg_trigger \
             WHERE tgrelid = {table} AND tgname = '{GUARD_TRIGGER}' AND tgenabled IN ('O', 'A')"
        );
        Ok(self.all(&query).await?.pop().and_then(|mut row| row.pop()))
    }

    async fn check_replica_identity(&mut self, table: &Table) -> Result<(), DatabaseError> {
        let query = format!(
            "SELECT c.relreplident = 'f' OR EXISTS (SELECT FROM pg_index WHERE indrelid = c.oid \
                     AND (indisreplident OR indisprimary AND c.relreplident = 'd')), \
                 EXISTS (SELECT FROM pg_publication p WHERE pubdelete AND (puballtables \
                     OR EXISTS (SELECT FROM pg_publication_rel WHERE prpubid = p.oid AND prrelid = c.oid) \
                     OR EXISTS (SELECT FROM pg_publication_namespace WHERE pnpubid = p.oid AND pnnspid = c.relnamespace))) \
                     AND c.relkind = 'r' \
             FROM pg_class c WHERE oid = {}",
            table.oid
        );
        let row = self.one(&query).await?;
        let name = table_name(&self.config);
        require(text_at(&row, 0) == "t" || text_at(&row, 1) == "f", || {
            format!(
                "PostgreSQL refuses to delete from {name}, because it has no replica identity. Add a primary key, or \
                 run ALTER TABLE {name} REPLICA IDENTITY FULL"
            )
        })
    }

    async fn relation(&mut self, schema: &str, name: &str) -> Result<Option<Relation>, DatabaseError> {
        // A publication for all tables lists a table only to exclude it.
        let query = format!(
            "SELECT (SELECT oid FROM pg_database WHERE datname = current_database()), c.oid, c.relkind = 'p', \
                 has_schema_privilege(n.oid, 'USAGE') AND has_table_privilege(c.oid, 'SELECT'), \
                 has_table_privilege(c.oid, 'DELETE'), {HIDES_ROWS}, \
                 CASE WHEN NOT p.puballtables THEN coalesce(s.oid, r.oid) WHEN r.oid IS NULL THEN p.oid END, \
                 r.prqual IS NOT NULL OR r.prattrs IS NOT NULL, \
                 c.relkind IN ('r', 'p') AND NOT c.relispartition AND c.relpersistence = 'p' AND NOT EXISTS ( \
                     SELECT FROM pg_inherits JOIN pg_class child ON child.oid = inhrelid WHERE inhparent = c.oid \
                     AND (c.relkind = 'r' OR child.relpersistence <> 'p' OR child.relkind = 'f')) \
             FROM pg_class c JOIN pg_namespace n ON n.oid = c.relnamespace \
             LEFT JOIN pg_publication p ON p.pubname = {} \
             LEFT JOIN pg_publication_rel r ON r.prpubid = p.oid AND r.prrelid = c.oid \
             LEFT JOIN pg_publication_namespace s ON s.pnpubid = p.oid AND s.pnnspid = n.oid \
             WHERE n.nspname = {} AND c.relname = {}",
            literal(&self.config.publication),
            literal(schema),
            literal(name)
        );
        let Some(row) = self.all(&query).await?.pop() else { return Ok(None) };
        let is_true = |index| text_at(&row, index) == "t";
        require(is_true(8), || {
            format!(
                "not all rows of {} would reach the slot: use a plain or partitioned table, and no view, single \
                 partition, unlogged table or inheritance",
                identifier(name)
            )
        })?;
        Ok(Some(Relation {
            database: value_at(&row, 0)?,
            oid: value_at(&row, 1)?,
            is_partitioned: is_true(2),
            may_select: is_true(3),
            may_delete: is_true(4),
            has_row_security: is_true(5),
            membership: value_at(&row, 6)?,
            is_filtered: is_true(7),
        }))
    }

    async fn check_columns(&mut self, table: &mut Table) -> Result<(), DatabaseError> {
        let query = format!(
            "SELECT attname, attnum, attnotnull, attgenerated <> '', EXISTS ( \
                 SELECT FROM pg_index WHERE indrelid = attrelid AND indkey[0] = attnum \
                 AND indisunique AND indisvalid AND indpred IS NULL AND (indnkeyatts = 1 OR relkind = 'p')) \
             FROM pg_attribute JOIN pg_class ON oid = attrelid WHERE attrelid = {} AND attnum > 0 AND NOT attisdropped",
            table.oid
        );
        let columns = self.all(&query).await?;
        let config = &self.config;
        let find = |key: &str, name: &str| -> Result<&Values, DatabaseError> {
            let why = || {
                format!("the table has no column {}: add it, or change {}", identifier(name), config.key(key))
            };
            columns
                .iter()
                .find(|column| text_at(column, 0) == name)
                .ok_or_else(|| DatabaseError::Setup(why()))
        };
        for (key, name) in config.columns() {
            let column = find(key, name)?;
            require(text_at(column, 3) == "f", || {
                format!(
                    "the column {} is generated, so the slot leaves it out: change {}",
                    identifier(name),
                    config.key(key)
                )
            })?;
            table.not_null_columns.extend((text_at(column, 2) == "t").then(|| name.to_owned()));
        }
        let id = find("column.id", &config.id_column)?;
        require(!table.is_cleaned || text_at(id, 4) == "t", || {
            format!(
                "deleting rows needs a primary key or a unique index on the column {}",
                identifier(&config.id_column)
            )
        })?;
        table.id_column = value_at(id, 1)?;
        table.has_order_column = match config.order_column.as_deref() {
            Some(DEFAULT_ORDER_COLUMN) => find("column.order", DEFAULT_ORDER_COLUMN).is_ok(),
            name => name.map(|name| find("column.order", name)).transpose()?.is_some(),
        };
        Ok(())
    }
}

impl Relation {
    fn check_access(&self, name: &str, deletes: bool) -> Result<(), DatabaseError> {
        require(self.may_select, || {
            format!(
                "the relay's role cannot read {name}: grant it SELECT on the table, and USAGE on the schema"
            )
        })?;
        require(self.may_delete || !deletes, || {
            format!("the relay's role cannot delete from {name}: grant it DELETE on the table")
        })?;
        require(!self.has_row_security, || {
            format!(
                "row-level security hides rows of {name} from the relay's role: give it BYPASSRLS, or a policy with USING (true)"
            )
        })
    }
}
