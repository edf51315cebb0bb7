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
";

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

/// Creates the tables and the publication, and grants the relay's `role` what it needs.
pub fn setup(config: &OutboxConfig, role: &str) -> String {
    let table = table_name(config);
    let schema = identifier(&config.schema);
    let publication = identifier(&config.publication);
    let role = identifier(role);
    let columns = column_definitions(config).join(",\n    ");
    format!(
        "-- Run this as the owner of the database. The relay's role must exist, with LOGIN and REPLICATION.\n\
         BEGIN;\n\
         CREATE TABLE IF NOT EXISTS {table} (\n    {columns}\n);\n\n\
         {OFFSETS}\n\
         CREATE PUBLICATION {publication} FOR TABLE {table}, ottla.offsets\n    \
         WITH (publish = 'insert, update', publish_via_partition_root = true);\n\
         GRANT USAGE ON SCHEMA {schema}, ottla TO {role};\n\
         GRANT SELECT, DELETE ON {table} TO {role};\n\
         GRANT SELECT ON ottla.offsets TO {role};\n\
         COMMIT;\n"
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
