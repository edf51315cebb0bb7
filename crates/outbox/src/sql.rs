//! Quotes names, and writes the SQL that sets up an outbox.

use crate::config::OutboxConfig;
use std::collections::BTreeSet;

/// Each database has one offsets table, whichever outboxes it has.
const OFFSETS: &str = "\
CREATE SCHEMA IF NOT EXISTS ottla;
CREATE TABLE IF NOT EXISTS ottla.offsets (
    group_id text CHECK (group_id <> ''),
    topic text,
    partition integer,
    next_offset bigint NOT NULL CHECK (next_offset >= 0),
    previous_offset bigint NOT NULL DEFAULT 0,
    PRIMARY KEY (group_id, topic, partition)
);
-- Stores the end of a batch, and returns the first offset that has not been applied yet.
CREATE OR REPLACE FUNCTION ottla.advance_offset(group_id text, topic text, partition integer, next_offset bigint)
RETURNS bigint LANGUAGE sql AS $$
    INSERT INTO ottla.offsets AS stored VALUES ($1, $2, $3, $4)
    ON CONFLICT (group_id, topic, partition) DO UPDATE
    SET previous_offset = stored.next_offset, next_offset = greatest(stored.next_offset, $4)
    RETURNING previous_offset
$$;
-- The same, but it fails if the consumer has continued from a later offset than the stored one.
CREATE OR REPLACE FUNCTION ottla.advance_offset(
    group_id text, topic text, partition integer, next_offset bigint, continued_from bigint)
RETURNS bigint LANGUAGE plpgsql AS $$
DECLARE
    first_new bigint := ottla.advance_offset($1, $2, $3, $4);
BEGIN
    IF first_new < $5 THEN
        RAISE 'the group % would skip the offsets % to % of partition % of %', $1, first_new, $5 - 1, $3, $2;
    END IF;
    RETURN first_new;
END
$$;
";

/// The name of the trigger that keeps others from deleting. Its argument is the name of the outbox.
pub const GUARD_TRIGGER: &str = "ottla_guard";
/// A session that sets this to the name of the outbox passes the guard.
pub const DELETER_SETTING: &str = "ottla.deleter";

/// Quotes a name.
pub fn identifier(name: &str) -> String {
    format!("\"{}\"", name.replace('"', "\"\""))
}

/// Quotes a text, for a replication command or a session with `standard_conforming_strings`.
pub fn literal(text: &str) -> String {
    format!("'{}'", text.replace('\'', "''"))
}

/// The quoted name of the outbox table.
pub fn table_name(config: &OutboxConfig) -> String {
    format!("{}.{}", identifier(&config.schema), identifier(&config.table))
}

/// Creates the tables and the publication, and grants the relay's `role` what it needs. It can be run again.
pub fn setup(config: &OutboxConfig, role: &str) -> String {
    let table = table_name(config);
    let schema = identifier(&config.schema);
    let publication = identifier(&config.publication);
    let role = identifier(role);
    let columns = column_definitions(config).join(",\n    ");
    let guard = if config.deletes { guard(config) } else { String::new() };
    // Any change to an existing publication would count as a lost slot.
    let publish = literal(&format!(
        "BEGIN\n    \
         CREATE PUBLICATION {publication} FOR TABLE {table}, ottla.offsets\n        \
         WITH (publish = 'insert, update', publish_via_partition_root = true);\n\
         EXCEPTION WHEN duplicate_object THEN NULL;\n\
         END"
    ));
    format!(
        "-- Run this as the owner of the database. The relay's role must exist, with LOGIN and REPLICATION.\n\
         BEGIN;\n\
         CREATE TABLE IF NOT EXISTS {table} (\n    {columns}\n);\n\n\
         {OFFSETS}\n\
         {guard}\
         DO {publish};\n\
         GRANT USAGE ON SCHEMA {schema}, ottla TO {role};\n\
         GRANT SELECT, DELETE ON {table} TO {role};\n\
         GRANT SELECT, INSERT, UPDATE, DELETE ON ottla.offsets TO {role};\n\
         COMMIT;\n"
    )
}

fn guard(config: &OutboxConfig) -> String {
    format!(
        "\
-- The table replaces a lost slot, so a cleanup job must not delete from it.
CREATE OR REPLACE FUNCTION ottla.guard() RETURNS trigger LANGUAGE plpgsql AS $$
BEGIN
    IF current_setting('{DELETER_SETTING}', true) IS DISTINCT FROM TG_ARGV[0] THEN
        RAISE 'only the outbox % may delete from %, because its rows may be unpublished', TG_ARGV[0], TG_TABLE_NAME
        USING HINT = format('To delete rows by hand, first run: SET {DELETER_SETTING} = %L', TG_ARGV[0]);
    END IF;
    RETURN NULL;
END
$$;
CREATE OR REPLACE TRIGGER {GUARD_TRIGGER} BEFORE DELETE OR TRUNCATE ON {}
    FOR EACH STATEMENT EXECUTE FUNCTION ottla.guard({});

",
        table_name(config),
        literal(&config.name)
    )
}

fn column_definitions(config: &OutboxConfig) -> Vec<String> {
    let order = config.order_column.as_deref().map(|name| ("column.order", name));
    // Applications that were written for Debezium insert a type, whether or not it becomes a header.
    let columns = config.columns().chain([("headers", "type")]).chain(order);
    let mut names = BTreeSet::new();
    let definitions = columns.filter(|(_, name)| names.insert(*name)).map(|(key, name)| {
        let definition = match key {
            "column.id" => "uuid PRIMARY KEY DEFAULT gen_random_uuid()",
            "column.route" => "text NOT NULL",
            "column.value" => "jsonb",
            "column.order" => "bigint GENERATED ALWAYS AS IDENTITY",
            _ => "text",
        };
        format!("{} {definition}", identifier(name))
    });
    definitions.collect()
}
