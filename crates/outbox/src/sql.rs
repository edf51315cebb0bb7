//! Quotes names, and writes the SQL that sets up an outbox.

use crate::config::OutboxConfig;
use crate::status::InputPosition;
use ottla_text::shell_word;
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

/// The role that the SQL is for, unless the user names another.
pub const DEFAULT_ROLE: &str = "ottla";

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

/// The command that prints [`setup`].
pub fn command(config: &OutboxConfig, role: &str) -> String {
    const KEYS: [&str; 6] = ["column.", "delete", "headers", "publication", "table", "topic"];
    let mut command = format!("ottla outbox sql {}", config.name);
    if role != DEFAULT_ROLE {
        command += &format!(" --role {}", shell_word(role));
    }
    for (key, value) in config.given.iter().filter(|(key, _)| KEYS.iter().any(|start| key.starts_with(start)))
    {
        command += &format!(" --config {}", shell_word(format_args!("{key}={value}")));
    }
    command
}

/// Creates the tables and the publication, and grants the relay's `role` what it needs. It can be run again.
pub fn setup(config: &OutboxConfig, role: &str) -> String {
    let table = table_name(config);
    let schema = identifier(&config.schema);
    let publication = identifier(&config.publication);
    let role = identifier(role);
    let create_table = table_with_guard(config);
    // Any change to an existing publication would count as a lost slot.
    let publish = block(&format!(
        "CREATE PUBLICATION {publication} FOR TABLE {table}, ottla.offsets\n    \
         WITH (publish = 'insert, update', publish_via_partition_root = true);\n\
         EXCEPTION WHEN duplicate_object THEN NULL;"
    ));
    format!(
        "-- Run this as the owner of the database. The relay's role must exist, with LOGIN and REPLICATION.\n\
         BEGIN;\n\
         {OFFSETS}\n\
         {create_table}\n\
         {publish}\
         GRANT USAGE ON SCHEMA {schema}, ottla TO {role};\n\
         GRANT SELECT, DELETE ON {table} TO {role};\n\
         GRANT SELECT, INSERT, UPDATE, DELETE ON ottla.offsets TO {role};\n\
         COMMIT;\n"
    )
}

/// Moves rows of `ottla.offsets`, each from its offset to the other one. It fails, and changes nothing, unless all rows
/// are still where they were. So running it twice does no harm.
pub fn move_offsets(moves: &[(InputPosition, i64)]) -> String {
    let update = |(row, to): &(InputPosition, i64)| {
        let [group, topic] = [&row.group, &row.topic].map(|name| literal(name));
        let InputPosition { partition, offset, .. } = row;
        format!(
            "UPDATE ottla.offsets SET next_offset = {to}, previous_offset = {to}\n    \
             WHERE (group_id, topic, partition, next_offset) = ({group}, {topic}, {partition}, {offset});\n\
             IF NOT FOUND THEN RAISE 'the position of % in partition {partition} of % is no longer {offset}', {group}, {topic}; END IF;"
        )
    };
    block(&Vec::from_iter(moves.iter().map(update)).join("\n"))
}

/// Runs statements of PL/pgSQL. They may contain any name, so their quotes must occur nowhere inside.
fn block(statements: &str) -> String {
    let mut quotes = "$$".to_owned();
    while statements.contains(&quotes) {
        quotes.insert(1, 'x');
    }
    format!("DO {quotes} BEGIN\n{statements}\nEND {quotes};\n")
}

fn table_with_guard(config: &OutboxConfig) -> String {
    let table = table_name(config);
    let definition = format!("{table} (\n    {}\n);", column_definitions(config).join(",\n    "));
    let trigger = format!(
        "CREATE OR REPLACE TRIGGER {GUARD_TRIGGER} BEFORE DELETE OR TRUNCATE ON {table}\n    \
         FOR EACH STATEMENT EXECUTE FUNCTION ottla.guard({});",
        literal(&config.name)
    );
    match config.deletes {
        Some(false) => format!("CREATE TABLE IF NOT EXISTS {definition}\n"),
        Some(true) => format!("{}CREATE TABLE IF NOT EXISTS {definition}\n{trigger}\n", guard_function()),
        None => format!(
            "{}-- Only a new table gets the trigger, because it makes the outbox delete the rows that it has published.\n{}",
            guard_function(),
            block(&format!(
                "CREATE TABLE {definition}\n{trigger}\nEXCEPTION WHEN duplicate_table THEN NULL;"
            ))
        ),
    }
}

fn guard_function() -> String {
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
"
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
