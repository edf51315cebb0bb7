//! The commands that take the settings of an outbox: `create`, `alter` and `sql`.

use crate::arguments::{name_and_value, password};
use crate::failure::{Failure, in_one_line};
use crate::output::out::Out;
use clap::{ArgGroup, Args};
use ottla_core::config::{
    check_outbox_setting, is_outbox_name, outbox_default, outbox_keys, split_outbox_key,
};
use ottla_node::Config;
use ottla_outbox::{OutboxConfig, sql};
use std::path::PathBuf;

/// Keys without their prefix, each with its new value, or with none for its default.
pub(super) type Changes = Vec<(String, Option<String>)>;

/// Create an outbox, and start publishing. Run the SQL of `ottla outbox sql` first.
///
/// The broker stores the password encrypted, so it needs the setting password.encoder.secret.
#[derive(Args)]
pub(super) struct Create {
    /// Name of the new outbox: letters, digits, `_` and `-`.
    #[arg(value_parser = outbox_name)]
    pub(super) name: String,
    /// The database, as in postgres://ottla@db1,db2/shop?sslmode=verify-full&sslrootcert=system.
    #[arg(long)]
    url: String,
    /// File containing the password of the database user; if omitted, it is read from standard input.
    #[arg(long, value_name = "FILE")]
    password_file: Option<PathBuf>,
    /// A setting that differs from its default, such as table=shop.events; may be repeated.
    #[arg(short, long, value_name = "NAME=VALUE", value_parser = name_and_value)]
    config: Vec<(String, String)>,
    /// Do nothing if the outbox already exists.
    #[arg(long)]
    pub(super) if_not_exists: bool,
}

/// Change the settings of an outbox that `create` has made. It continues from its position.
#[derive(Args)]
#[command(group(ArgGroup::new("changes").required(true).multiple(true)))]
pub(super) struct Alter {
    /// The outbox.
    pub(super) name: String,
    /// Another connection string. This also asks for the password.
    #[arg(long, group = "changes")]
    url: Option<String>,
    /// Read a new password from standard input.
    #[arg(long, group = "changes")]
    new_password: bool,
    /// Read a new password from this file.
    #[arg(long, group = "changes", value_name = "FILE")]
    password_file: Option<PathBuf>,
    /// Change a setting, such as topic=events.{}; may be repeated.
    #[arg(short, long, group = "changes", value_name = "NAME=VALUE", value_parser = name_and_value)]
    config: Vec<(String, String)>,
    /// Reset a setting to its default; may be repeated.
    #[arg(long, group = "changes", value_name = "NAME")]
    delete_config: Vec<String>,
}

/// Print the SQL that creates the table, the publication and ottla.advance_offset. This needs no broker.
#[derive(Args)]
pub(super) struct Sql {
    /// The outbox.
    #[arg(value_parser = outbox_name)]
    name: String,
    /// The database role that the relay logs in with.
    #[arg(long, default_value = sql::DEFAULT_ROLE)]
    role: String,
    /// A setting that differs from its default, as for `ottla outbox create`; may be repeated.
    #[arg(short, long, value_name = "NAME=VALUE", value_parser = name_and_value)]
    config: Vec<(String, String)>,
    /// The same, as for `ottla serve`.
    #[arg(long, value_name = "KEY=VALUE")]
    set: Vec<String>,
}

fn outbox_name(text: &str) -> Result<String, &'static str> {
    const RULE: &str = "the name of an outbox has 1 to 57 letters, digits, hyphens and underscores";
    is_outbox_name(text).then(|| text.to_owned()).ok_or(RULE)
}

/// Checks a setting of the outbox `name`. Messages name a key with its prefix, so it may have that too.
fn setting(name: &str, key: &str, value: Option<&str>) -> Result<(String, Option<String>), Failure> {
    let key = split_outbox_key(key).filter(|(other, _)| *other == name).map_or(key, |(_, rest)| rest);
    if ["url", "password"].contains(&key) {
        return Err(
            Failure::usage(format!("{key} has a flag of its own")).remedy("Use --url and --password-file.")
        );
    }
    let known = || outbox_keys().map(|(key, _)| key);
    check_outbox_setting(key, None)
        .map_err(|error| Failure::usage(error.to_string()).suggest(key, known()))?;
    check_outbox_setting(key, value).map_err(|error| Failure::usage(error.to_string()))?;
    Ok((key.to_owned(), value.map(str::to_owned)))
}

fn settings(name: &str, config: &[(String, String)]) -> Result<Changes, Failure> {
    config.iter().map(|(key, value)| setting(name, key, Some(value))).collect()
}

impl Create {
    pub(super) fn changes(&self) -> Result<Changes, Failure> {
        let mut changes = settings(&self.name, &self.config)?;
        changes.push(("url".to_owned(), Some(self.url.clone())));
        changes.push(("password".to_owned(), Some(password::read(self.password_file.as_deref())?)));
        Ok(changes)
    }
}

impl Alter {
    pub(super) fn changes(&self) -> Result<Changes, Failure> {
        let mut changes = settings(&self.name, &self.config)?;
        for key in &self.delete_config {
            changes.push(setting(&self.name, key, None)?);
        }
        changes.extend(self.url.clone().map(|url| ("url".to_owned(), Some(url))));
        if self.url.is_some() || self.new_password || self.password_file.is_some() {
            changes.push(("password".to_owned(), Some(password::read(self.password_file.as_deref())?)));
        }
        Ok(changes)
    }
}

impl Sql {
    pub(super) fn run(&self, out: &mut Out) -> Result<(), Failure> {
        let mut config = Config::default();
        for setting in &self.set {
            let (key, value) =
                setting.split_once('=').ok_or_else(|| Failure::usage("--set takes KEY=VALUE"))?;
            config.set("--set", key, value).map_err(|error| Failure::usage(in_one_line(error)))?;
        }
        let startup = config.settings().map_err(|error| Failure::usage(in_one_line(error)))?;
        let mut given = startup.outboxes().remove(&self.name).unwrap_or_default();
        given.extend(
            settings(&self.name, &self.config)?.into_iter().filter_map(|(key, value)| Some((key, value?))),
        );
        let outbox = OutboxConfig::read(&self.name, given, outbox_default).map_err(Failure::usage)?;
        Ok(out.text(&sql::setup(&outbox, &self.role))?)
    }
}
