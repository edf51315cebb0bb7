//! The settings of one outbox.

use crate::format::Format;
use std::collections::BTreeMap;
use std::fmt;

/// PostgreSQL silently truncates longer identifiers.
const MAX_IDENTIFIER_BYTES: usize = 63;

/// The settings `ottla.outbox.NAME.*`. Names in the database are exact, as if they were quoted.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct OutboxConfig {
    /// The name of the outbox.
    pub name: String,
    /// Whether a client has created it. Otherwise the broker's startup settings declare it.
    pub is_created: bool,
    /// How to reach the database.
    pub login: Login,
    /// The other settings that were given, by their keys without the prefix.
    pub given: BTreeMap<String, String>,
    /// The schema of the table.
    pub schema: String,
    /// The name of the table in that schema.
    pub table: String,
    /// The replication slot.
    pub slot: String,
    /// The publication that contains the table.
    pub publication: String,
    /// A topic name, in which `{}` stands for the route column.
    pub topic: String,
    /// The column that identifies a row.
    pub id_column: String,
    /// None if all rows go to one topic.
    pub route_column: Option<String>,
    /// None for records without a key.
    pub key_column: Option<String>,
    /// The column with the value.
    pub value_column: String,
    /// The column that orders a recovery.
    pub order_column: Option<String>,
    /// The headers after `id`.
    pub headers: Vec<HeaderColumn>,
    /// How keys are serialized.
    pub key_format: Format,
    /// How values are serialized.
    pub value_format: Format,
    /// Whether a null or empty value is a tombstone in every format.
    pub has_tombstones: bool,
    /// What the first start does with the rows in the table.
    pub first_start: FirstStart,
    /// Whether published rows are deleted. None leaves that to the table: see [`crate::Table::is_cleaned`].
    pub deletes: Option<bool>,
    /// `Type:name`.
    pub principal: String,
}

/// The settings that are never shown, because a wrong URL may contain a password too.
#[derive(Clone, PartialEq, Eq)]
pub struct Login {
    /// A connection string of libpq.
    pub url: String,
    /// In clear.
    pub password: Option<String>,
}

impl fmt::Debug for Login {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("Login")
    }
}

/// What the first start does with the rows in the table.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum FirstStart {
    /// It publishes them, unless the client of another slot may have done so.
    Auto,
    /// It publishes them.
    Table,
    /// It leaves them out.
    Now,
}

/// A column that becomes a header.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct HeaderColumn {
    /// The name of the column.
    pub column: String,
    /// The name of the header.
    pub header: String,
}

impl OutboxConfig {
    /// Reads settings whose keys lack the prefix. `default` gives the value of a key that is missing.
    ///
    /// # Errors
    /// A message that names the wrong key and what it takes.
    pub fn read(
        name: &str,
        mut given: BTreeMap<String, String>,
        default: fn(&str) -> &'static str,
    ) -> Result<OutboxConfig, String> {
        let url = given.remove("url").unwrap_or_default().trim().to_owned();
        let login = Login { url, password: given.remove("password") };
        let text = |key: &str| given.get(key).map_or(default(key), String::as_str).trim().to_owned();
        let optional = |key: &str| Some(text(key)).filter(|value| !value.is_empty());
        let default_name = || format!("ottla_{}", name.to_ascii_lowercase().replace('-', "_"));
        let table = text("table");
        let (schema, table) = table.split_once('.').unwrap_or(("public", &table));
        let topic = text("topic");
        let config = OutboxConfig {
            name: name.to_owned(),
            is_created: false,
            login,
            given: given.clone(),
            schema: schema.to_owned(),
            table: table.to_owned(),
            slot: optional("slot").unwrap_or_else(default_name),
            publication: optional("publication").unwrap_or_else(default_name),
            id_column: text("column.id"),
            route_column: topic.contains("{}").then(|| text("column.route")),
            key_column: optional("column.key"),
            value_column: text("column.value"),
            order_column: optional("column.order"),
            headers: text("headers").split(',').filter_map(HeaderColumn::parse).collect(),
            key_format: Format::named(&text("key.format")),
            value_format: Format::named(&text("value.format")),
            has_tombstones: text("tombstones").eq_ignore_ascii_case("true"),
            first_start: match text("start").as_str() {
                "table" => FirstStart::Table,
                "now" => FirstStart::Now,
                _ => FirstStart::Auto,
            },
            deletes: text("delete").to_ascii_lowercase().parse().ok(),
            principal: optional("principal").unwrap_or_else(|| format!("User:outbox-{name}")),
            topic,
        };
        match config.first_mistake() {
            Some((key, rule)) => Err(format!("{} cannot be {:?}: {rule}", config.key(key), text(key))),
            None => Ok(config),
        }
    }

    /// The full name of one of this outbox's keys.
    pub fn key(&self, rest: &str) -> String {
        format!("ottla.outbox.{}.{rest}", self.name)
    }

    /// The columns that records are made from, each with the key that names it.
    pub fn columns(&self) -> impl Iterator<Item = (&'static str, &str)> {
        let main = [
            ("column.id", Some(&self.id_column)),
            ("column.route", self.route_column.as_ref()),
            ("column.key", self.key_column.as_ref()),
            ("column.value", Some(&self.value_column)),
        ];
        let headers = self.headers.iter().map(|header| ("headers", header.column.as_str()));
        main.into_iter().filter_map(|(key, column)| Some((key, column?.as_str()))).chain(headers)
    }

    fn first_mistake(&self) -> Option<(&'static str, &'static str)> {
        let objects = [
            ("table", &self.schema),
            ("table", &self.table),
            ("slot", &self.slot),
            ("publication", &self.publication),
        ];
        let mut names = objects.into_iter().map(|(key, name)| (key, name.as_str())).chain(self.columns());
        let is_illegal =
            |name: &str| !(1..=MAX_IDENTIFIER_BYTES).contains(&name.len()) || name.contains('\0');
        let is_of_topic = |letter: char| letter.is_ascii_alphanumeric() || "._-".contains(letter);
        if let Some((key, _)) = names.find(|(_, name)| is_illegal(name)) {
            Some((key, "a name in PostgreSQL has 1 to 63 bytes"))
        } else if !self.slot.chars().all(|letter| matches!(letter, 'a'..='z' | '0'..='9' | '_')) {
            Some(("slot", "use only lowercase letters, digits and underscores"))
        } else if self.topic.is_empty() || !self.topic.replace("{}", "").chars().all(is_of_topic) {
            Some(("topic", "use a topic name, with {} in place of the route column"))
        } else if self.headers.iter().any(|one| one.header.is_empty() || one.header.contains(':')) {
            Some(("headers", "use a list of COLUMN or COLUMN:HEADER"))
        } else if !self.principal.contains(':') {
            Some(("principal", "use TYPE:NAME, as in User:shop"))
        } else {
            None
        }
    }
}

impl HeaderColumn {
    fn parse(item: &str) -> Option<HeaderColumn> {
        let (column, header) = item.split_once(':').unwrap_or((item, item));
        (!item.trim().is_empty())
            .then(|| HeaderColumn { column: column.trim().to_owned(), header: header.trim().to_owned() })
    }
}
