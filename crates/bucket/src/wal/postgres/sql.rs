//! The tables of a namespace, and the statements on them. Apart from numbers, only the name of the schema is
//! formatted into a statement, and it is escaped. Every name has its schema, so `search_path` may change.
//!
//! An old snapshot of any session keeps deleted rows, but no dropped table. So each *span* of log positions has a
//! table, which is dropped when only seals remain (C-43). The *main table* keeps those seals. While a span has a table,
//! that has all its rows, and only it takes new ones.

use super::replication::Standby;
use crate::wal::database::{Barrier, ServerId};
use data_encoding::HEXLOWER;
use std::fmt;

/// The rows of the main table that are no objects.
pub(super) const OWNER: &str = "!owner";
pub(super) const HIGHEST_DELETED: &str = "!deleted";

pub(super) const TIMELINE: &str = "SELECT left(pg_walfile_name(pg_current_wal_lsn()), 8)";
/// The start time tells servers apart, also behind one address.
const SERVER_ID: &str = "(date_part('epoch', pg_postmaster_start_time()) * 1000000)::bigint";
const BEGIN: &str = "BEGIN ISOLATION LEVEL READ COMMITTED";

const SPAN_POSITIONS: u64 = 32 << 20;
/// The size of a seal. Rows of at most this size do not keep a table.
const SEAL_BYTES: usize = 48;

/// The span of a key that ends with a position of 20 digits.
pub(super) fn span_of(key: &str) -> u64 {
    key.rsplit('/').next().and_then(|position| position.parse().ok()).unwrap_or(0) / SPAN_POSITIONS
}

/// Gives the schema of the main table, if there is one, and the schema in which new tables are made.
pub(super) fn find_schema(id: u64) -> String {
    format!(
        "SELECT (SELECT nspname::text FROM pg_class AS main JOIN pg_namespace ON pg_namespace.oid = relnamespace
                WHERE relname = '{}' AND (pg_table_is_visible(main.oid) OR pg_has_role(relowner, 'USAGE'))
                ORDER BY pg_table_is_visible(main.oid) DESC LIMIT 1),
            current_schema()::text",
        main_table(id)
    )
}

pub(super) fn main_table(id: u64) -> String {
    format!("ottla_wal_{id:016x}")
}

/// A name without quotes or dollar signs inside, so that it is also safe in the body of a function.
fn identifier(name: &str) -> String {
    let escape = |character: char| match character.is_ascii_punctuation() && character != '_' {
        true => format!("\\{:04x}", u32::from(character)),
        false => character.to_string(),
    };
    format!("U&\"{}\"", String::from_iter(name.chars().map(escape)))
}

/// Is shown as the qualified name of its main table, which begins all its other names.
#[derive(Clone, Debug)]
pub(super) struct Namespace {
    id: u64,
    schema: String,
    qualified: String,
    standby: Standby,
}

impl fmt::Display for Namespace {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(&self.qualified)
    }
}

impl Namespace {
    pub(super) fn new(id: u64, schema: &str, standby: Standby) -> Namespace {
        Namespace {
            id,
            schema: schema.to_owned(),
            qualified: format!("{}.{}", identifier(schema), main_table(id)),
            standby,
        }
    }

    pub(super) fn schema(&self) -> &str {
        &self.schema
    }

    /// The name of the main table without its schema.
    fn name(&self) -> String {
        main_table(self.id)
    }

    /// The span of a table with this name.
    pub(super) fn span_of_table(&self, name: &str) -> Option<u64> {
        name.strip_prefix(&self.name())?.strip_prefix('_')?.parse().ok()
    }

    /// The table of a span, or else the main table.
    fn table(&self, span: Option<u64>) -> String {
        span.map_or_else(|| self.to_string(), |span| format!("{self}_{span}"))
    }

    fn schema_id(&self) -> String {
        format!(
            "(SELECT oid FROM pg_namespace WHERE nspname = convert_from(decode('{}', 'hex'), 'UTF8'))",
            HEXLOWER.encode(self.schema.as_bytes())
        )
    }

    fn all_tables(&self) -> String {
        format!(
            "pg_class WHERE relname ~ '^{}(_[0-9]+)?$' AND relnamespace = {}",
            self.name(),
            self.schema_id()
        )
    }

    /// Gives `relation` and `role` for each grant on a table that this user owns, except those to the owner.
    fn foreign_grants(&self) -> String {
        format!(
            "SELECT DISTINCT oid::regclass::text AS relation,
                CASE grantee WHEN 0 THEN 'PUBLIC' ELSE grantee::regrole::text END AS role
            FROM (SELECT oid, relowner, (aclexplode(relacl)).grantee FROM {}) AS grants
            WHERE grantee <> relowner AND pg_has_role(relowner, 'USAGE')",
            self.all_tables()
        )
    }

    /// Default privileges apply to every new table, so this is part of each transaction that creates one. It skips a
    /// table that another node drops or revokes at the same time.
    fn revoke_grants(&self) -> String {
        format!(
            "DO $$ DECLARE one record; BEGIN
                FOR one IN {} LOOP BEGIN
                    EXECUTE format('REVOKE ALL ON %s FROM %s CASCADE', one.relation, one.role);
                EXCEPTION WHEN undefined_table OR internal_error THEN NULL;
                END; END LOOP;
            END $$",
            self.foreign_grants()
        )
    }

    /// It does not wait for the standby, because the next primary is checked again.
    pub(super) fn make_private(&self) -> String {
        format!("{BEGIN}; SET LOCAL synchronous_commit = local; {}; COMMIT", self.revoke_grants())
    }

    /// The call that is part of every transaction. The standby is checked outside the function, which nodes of all
    /// versions and settings share. A reload can clear the setting, as Patroni does when it has no standby.
    fn guard(&self, ServerId(id): ServerId, barrier: Barrier) -> String {
        let server = match self.standby {
            Standby::Required => {
                format!("CASE current_setting('synchronous_standby_names') WHEN '' THEN 0 ELSE {id} END")
            }
            Standby::Optional => id.to_string(),
        };
        format!("{self}_guard({server}, {})", barrier == Barrier::With)
    }

    pub(super) fn create(&self, server: ServerId, owner: &str) -> String {
        let owner = HEXLOWER.encode(owner.as_bytes());
        let guard = self.guard(server, Barrier::With);
        format!(
            "{BEGIN};
            CREATE TABLE IF NOT EXISTS {self} (key text COLLATE \"C\" PRIMARY KEY, value bytea NOT NULL);
            ALTER TABLE {self} ALTER value SET STORAGE EXTERNAL;
            INSERT INTO {self} VALUES ('{OWNER}', decode('{owner}', 'hex')), ('{HIGHEST_DELETED}', '')
                ON CONFLICT DO NOTHING;
            {};
            {};
            SELECT {guard};
            COMMIT",
            self.revoke_grants(),
            self.define_guard()
        )
    }

    /// The barrier locks a row: that is logged and replicated like a write, and leaves no dead row.
    pub(super) fn define_guard(&self) -> String {
        format!(
            "CREATE OR REPLACE FUNCTION {self}_guard(server bigint, barrier boolean) RETURNS boolean AS $$ BEGIN
                IF {SERVER_ID} <> server OR current_setting('fsync') <> 'on' THEN
                    RAISE 'the server has changed';
                END IF;
                IF barrier THEN
                    PERFORM FROM {self} WHERE key = '{OWNER}' FOR KEY SHARE;
                    IF NOT FOUND THEN RAISE 'the table {} was emptied'; END IF;
                END IF;
                RETURN set_config('synchronous_commit', 'on', true) || set_config('client_min_messages', 'warning', true)
                    IS NOT NULL;
            END $$ LANGUAGE plpgsql",
            self.name()
        )
    }

    pub(super) fn remove(&self) -> String {
        format!(
            "DROP FUNCTION IF EXISTS {self}_guard;
            DO $$ DECLARE one text; BEGIN
                FOR one IN SELECT oid::regclass FROM {} LOOP EXECUTE 'DROP TABLE ' || one; END LOOP;
            END $$",
            self.all_tables()
        )
    }

    pub(super) fn status(&self) -> String {
        format!(
            "SELECT {SERVER_ID} AS id,
                current_setting('transaction_read_only') = 'on' AS is_read_only,
                current_setting('fsync') = 'on' AS has_fsync,
                (SELECT min(oid::regclass::text) FROM {tables} AND relpersistence <> 'p') AS unlogged_table,
                (SELECT string_agg(DISTINCT role, ', ') FROM ({grants}) AS grants) AS other_roles,
                EXISTS (SELECT FROM pg_proc WHERE proname = '{name}_guard' AND pronamespace = {schema}
                    AND NOT pg_function_is_visible(oid) AND strpos(prosrc, '.{name}') = 0) AS has_blind_guard,
                current_setting('synchronous_standby_names') AS synchronous_names,
                (SELECT count(*) FROM pg_stat_replication WHERE application_name <> 'pg_basebackup') AS standbys",
            tables = self.all_tables(),
            grants = self.foreign_grants(),
            name = self.name(),
            schema = self.schema_id()
        )
    }

    /// Gives the schema and the name of each table of a span that is not beside a main table. A version that names no
    /// schema makes such tables after a change of `search_path`.
    pub(super) fn stray_tables(&self) -> String {
        format!(
            "SELECT nspname::text, relname::text FROM pg_class JOIN pg_namespace ON pg_namespace.oid = relnamespace
            WHERE relname ~ '^{name}_[0-9]+$' AND pg_has_role(relowner, 'USAGE')
                AND relnamespace NOT IN (SELECT relnamespace FROM pg_class WHERE relname = '{name}')",
            name = self.name()
        )
    }

    /// Moves the rows of a stray table to where they belong.
    pub(super) fn adopt(&self, server: ServerId, schema: &str, span: u64) -> String {
        let stray = Namespace::new(self.id, schema, self.standby).table(Some(span));
        format!(
            "{}; LOCK TABLE {stray};
            INSERT INTO {self}_{span} SELECT * FROM {stray} ON CONFLICT DO NOTHING;
            DROP TABLE {stray};
            COMMIT",
            self.begin_span(server, span)
        )
    }

    /// Gives the name of each table, and a row without one.
    pub(super) fn tables(&self, server: ServerId) -> String {
        let guard = self.guard(server, Barrier::Without);
        format!("SELECT relname::text FROM {} UNION ALL SELECT '' WHERE {guard}", self.all_tables())
    }

    /// Begins a transaction that makes or drops the table of a span, one at a time.
    fn lock_span(&self, server: ServerId, span: u64) -> String {
        let guard = self.guard(server, Barrier::Without);
        format!("{BEGIN}; SELECT {guard}, pg_advisory_xact_lock({})", (self.id >> 1) ^ span)
    }

    pub(super) fn create_span(&self, server: ServerId, span: u64) -> String {
        format!("{}; COMMIT", self.begin_span(server, span))
    }

    /// The seals come back, so that they fence a leader that was paused for however long (C-13).
    fn begin_span(&self, server: ServerId, span: u64) -> String {
        let first = span * SPAN_POSITIONS;
        let last = first + (SPAN_POSITIONS - 1);
        format!(
            "{};
            CREATE TABLE IF NOT EXISTS {self}_{span} (LIKE {self} INCLUDING ALL)
                WITH (autovacuum_enabled = off, toast_tuple_target = 8160);
            {};
            INSERT INTO {self}_{span} SELECT * FROM {self} WHERE right(key, 20) BETWEEN '{first:020}' AND '{last:020}'
                ON CONFLICT DO NOTHING",
            self.lock_span(server, span),
            self.revoke_grants()
        )
    }

    /// Leaves a table that has groups, or that a session such as pg_dump uses.
    pub(super) fn drop_span(&self, server: ServerId, span: u64) -> String {
        let keep_groups = format!(
            "IF EXISTS (SELECT FROM {self}_{span} WHERE length(value) > {SEAL_BYTES}) THEN RETURN; END IF"
        );
        format!(
            "{};
            DO $$ BEGIN
                {keep_groups};
                LOCK TABLE {self}_{span} NOWAIT;
                {keep_groups};
                INSERT INTO {self} SELECT * FROM {self}_{span} ON CONFLICT DO NOTHING;
                DROP TABLE {self}_{span};
            EXCEPTION WHEN lock_not_available OR undefined_table THEN RETURN;
            END $$;
            COMMIT",
            self.lock_span(server, span)
        )
    }

    /// Takes the key and the value. Gives a row if the key was free.
    pub(super) fn insert(&self, server: ServerId, span: u64) -> String {
        let guard = self.guard(server, Barrier::Without);
        format!("INSERT INTO {self}_{span} SELECT $1, $2 WHERE {guard} ON CONFLICT DO NOTHING RETURNING 1")
    }

    /// Takes arrays of keys, offsets and lengths. Gives a row for each key, in their order.
    pub(super) fn select(&self, server: ServerId, span: Option<u64>, barrier: Barrier) -> String {
        format!(
            "SELECT (SELECT substring(value FROM skipped + 1 FOR size) FROM {} WHERE key = wanted COLLATE \"C\")
            FROM unnest($1, $2, $3) WITH ORDINALITY AS reads (wanted, skipped, size, number)
            WHERE (SELECT {}) ORDER BY number",
            self.table(span),
            self.guard(server, barrier)
        )
    }

    /// Takes a key. Gives the later keys with the sizes of their values.
    pub(super) fn list(&self, server: ServerId, span: Option<u64>, barrier: Barrier) -> String {
        format!(
            "SELECT key, length(value) FROM {} WHERE key > $1 UNION ALL SELECT '', 0 WHERE NOT {}",
            self.table(span),
            self.guard(server, barrier)
        )
    }

    /// Takes a key.
    pub(super) fn raise_highest_deleted(&self, server: ServerId) -> String {
        let guard = self.guard(server, Barrier::Without);
        format!("UPDATE {self} SET value = greatest(value, $1) WHERE key = '{HIGHEST_DELETED}' AND {guard}")
    }

    /// Takes an array of keys.
    pub(super) fn delete(&self, server: ServerId, span: Option<u64>) -> String {
        let guard = self.guard(server, Barrier::With);
        format!("DELETE FROM {} WHERE key = ANY($1) AND (SELECT {guard})", self.table(span))
    }
}
