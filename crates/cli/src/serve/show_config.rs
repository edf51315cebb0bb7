//! `ottla config`: the configuration keys, with the values that `ottla serve` would use. It also writes the tables of
//! docs/guide/configuration.md.

use super::flags::ServeArgs;
use super::merge;
use crate::failure::{Failure, in_one_line};
use crate::output::out::Out;
use crate::output::terminal::say;
use clap::{Args, ValueEnum};
use ottla_core::config::{
    BrokerKey, Kind, NO_EFFECT, Settings, TOPIC_KEYS, broker_key, broker_keys, group_keys,
};
use ottla_node::{Config, FLAG_KEYS, FlagKey, StartError, Storage};
use serde_json::{Value, json};

/// List the configuration keys with their description, valid values, default, and the value that `ottla serve` would
/// use.
///
/// Reads the same file, environment variables and flags as `ottla serve`, and does not need a broker. To see a running
/// broker's values, use `ottla cluster config`.
#[derive(Args)]
pub(crate) struct ShowConfig {
    /// Only list keys whose name contains this text.
    #[arg(default_value = "", hide_default_value = true)]
    name: String,
    /// List topic keys instead of broker keys.
    #[arg(long, conflicts_with = "group")]
    topic: bool,
    /// List group keys instead of broker keys.
    #[arg(long)]
    group: bool,
    /// Only list keys that are set.
    #[arg(long)]
    changed: bool,
    /// Output format.
    #[arg(short, long, value_enum, default_value = "text", default_value_if("json", "true", "json"))]
    output: KeyFormat,
    /// Same as --output json.
    #[arg(long)]
    json: bool,
    #[command(flatten, next_help_heading = "Same as for ottla serve")]
    serve: ServeArgs,
}

#[derive(Clone, Copy, ValueEnum)]
enum KeyFormat {
    Text,
    Json,
    Markdown,
}

struct KeyRow {
    /// With the prefix of a listener, if it was given with one.
    name: String,
    key: BrokerKey,
    /// The broker's key that gives a topic or group its default.
    inherits: Option<String>,
    value: String,
    /// None for the default.
    source: Option<String>,
}

impl ShowConfig {
    pub(crate) fn run(self, out: &mut Out) -> Result<(), Failure> {
        let refused = |error: ottla_node::BadConfig| Failure::new(in_one_line(error));
        let (config, unknown) = merge::config(&self.serve).map_err(refused)?;
        if !unknown.is_empty() {
            say(format!("unknown environment variables are ignored: {}", unknown.join(", ")));
        }
        if let Some(warning) = merge::ignored_listen(&self.serve, &config) {
            say(warning);
        }
        match config.check_listeners() {
            // The configuration may be that of another machine. An address without a valid form is wrong everywhere.
            Err(StartError::Listen { address, source })
                if source.kind() != std::io::ErrorKind::InvalidInput =>
            {
                say(format!(
                    "this machine cannot listen on {address}, so the listeners were not checked: {source}"
                ));
            }
            checked => checked.map_err(|error| Failure::new(in_one_line(error)))?,
        }
        let settings = config.settings().map_err(refused)?;
        let all = self.rows(&config, &settings);
        let ceiling = ottla_broker::BatchCeiling::new(settings.io.max_request_bytes, None);
        all.iter().filter_map(|row| ceiling.warning(&row.name, &row.value)).for_each(say);
        let mut rows: Vec<&KeyRow> = all.iter().filter(|row| row.name.contains(&self.name)).collect();
        if rows.is_empty()
            && let Some(nearest) = all.iter().min_by_key(|row| strsim::levenshtein(&row.name, &self.name))
        {
            return Err(Failure::new(format!(
                "no key contains '{}'; did you mean '{}'?",
                self.name, nearest.name
            )));
        }
        rows.retain(|row| !self.changed || row.source.is_some());
        match self.output {
            KeyFormat::Text => rows.iter().try_for_each(|row| row.print(out))?,
            KeyFormat::Json => out.json(&rows.iter().map(|row| row.json()).collect())?,
            KeyFormat::Markdown => {
                out.text("| name | default | values | meaning |\n| --- | --- | --- | --- |\n")?;
                let (described, ignored): (Vec<&KeyRow>, _) =
                    rows.iter().partition(|row| row.key.doc != NO_EFFECT || row.source.is_some());
                described.iter().try_for_each(|row| out.line(row.markdown()))?;
                if !ignored.is_empty() {
                    let names: Vec<String> = ignored.iter().map(|row| row.marked_name()).collect();
                    let lines: Vec<String> = names.chunks(3).map(|names| names.join(", ")).collect();
                    out.text(&format!("\nAccepted, and without effect:\n{}.\n", lines.join(",\n")))?;
                }
            }
        }
        Ok(())
    }

    fn rows(&self, config: &Config, settings: &Settings) -> Vec<KeyRow> {
        let row = |name: &str, key: BrokerKey, inherits: Option<String>| {
            let of_broker = inherits.as_deref().unwrap_or(name);
            let value = match settings.value(of_broker) {
                Some(_) if key.kind == Kind::Password => "[hidden]".to_owned(),
                value => value.unwrap_or_else(|| key.default.to_owned()),
            };
            KeyRow { name: name.to_owned(), key, value, source: source(config, of_broker), inherits }
        };
        let mut rows: Vec<KeyRow> = if self.topic {
            let rows = TOPIC_KEYS.iter().map(|key| {
                let ottla_core::config::TopicKey { name, kind, default, has_effect, doc, broker_key } = *key;
                row(
                    name,
                    BrokerKey { name, kind, default, has_effect, doc, dynamic: true },
                    broker_key.map(str::to_owned),
                )
            });
            rows.collect()
        } else if self.group {
            let inherited = |name| Some(format!("group.{name}")).filter(|name| broker_key(name).is_some());
            group_keys()
                .map(|key| row(key.name, BrokerKey { dynamic: true, ..key }, inherited(key.name)))
                .collect()
        } else {
            let prefixed =
                config.broker.keys().filter(|name| broker_key(name).is_some_and(|key| key.name != *name));
            let prefixed = prefixed.filter_map(|name| Some(row(name, broker_key(name)?, None)));
            let ignored = config.ignored.keys().filter(|name| broker_key(name).is_none());
            broker_keys()
                .into_iter()
                .map(|key| row(key.name, key, None))
                .chain(prefixed)
                .chain([folder_row(config)])
                .chain(FLAG_KEYS.iter().filter(|flag| flag.has_own_key()).map(|flag| flag_row(config, flag)))
                .chain(ignored.map(|name| ignored_row(config, name)))
                .collect()
        };
        rows.sort_by(|a, b| (!a.key.has_effect, &a.name).cmp(&(!b.key.has_effect, &b.name)));
        rows
    }
}

/// `log.dirs`, which is no key of [`Settings`].
fn folder_row(config: &Config) -> KeyRow {
    let name = "log.dirs";
    let doc = "the data directory, as with --data; only one directory is supported";
    let key =
        BrokerKey { name, kind: Kind::Text, default: "./ottla-data", has_effect: true, doc, dynamic: false };
    let (value, source) = match &config.storage {
        Storage::Folder(folder) if !config.is_cluster() => {
            (folder.display().to_string(), source(config, name))
        }
        Storage::Folder(_) | Storage::Memory => (String::new(), None),
    };
    KeyRow { name: name.to_owned(), key, inherits: None, value, source }
}

fn flag_row(config: &Config, flag: &FlagKey) -> KeyRow {
    let FlagKey { key: name, kind, doc, .. } = *flag;
    // The few defaults live as long as the command.
    let default = flag.value(&Config::default()).unwrap_or_default().leak();
    KeyRow {
        name: name.to_owned(),
        key: BrokerKey { name, kind, default, has_effect: true, doc, dynamic: false },
        inherits: None,
        value: flag.value(config).unwrap_or_default(),
        source: source(config, name),
    }
}

/// A key that Kafka 4.4 does not define. Its value is hidden, because it may be a secret.
fn ignored_row(config: &Config, name: &str) -> KeyRow {
    let doc = "ignored: it belongs to another version or distribution of Kafka, or to a controller";
    KeyRow {
        name: name.to_owned(),
        key: BrokerKey { name: "", kind: Kind::Text, default: "", has_effect: false, doc, dynamic: false },
        inherits: None,
        value: "[hidden]".to_owned(),
        source: source(config, name),
    }
}

/// Where a key was set, or the same key in a coarser unit.
fn source(config: &Config, name: &str) -> Option<String> {
    let coarser = |unit| {
        let other = format!("{}.{unit}", name.strip_suffix(".ms")?);
        Some(format!("{other} of {}", config.sources.get(&other)?))
    };
    config.sources.get(name).cloned().or_else(|| ["minutes", "hours"].into_iter().find_map(coarser))
}

impl KeyRow {
    fn meaning(&self) -> String {
        let inherits = self.inherits.as_ref().map(|name| format!(" (the broker's key is `{name}`)"));
        format!("{}{}", self.key.doc, inherits.unwrap_or_default())
    }

    /// The legal values, without the bounds that only the width of a number sets.
    fn values(&self) -> String {
        match self.key.kind {
            Kind::Long(i64::MIN, _) | Kind::Int(i32::MIN, _) | Kind::Double(f64::NEG_INFINITY, _) => {
                "a number".to_owned()
            }
            Kind::Long(low, i64::MAX) => format!("{low} or more"),
            Kind::Int(low, i32::MAX) => format!("{low} or more"),
            Kind::List([]) => "a list".to_owned(),
            kind => kind.expectation(),
        }
    }

    fn print(&self, out: &mut Out) -> std::io::Result<()> {
        let default = if self.key.default.is_empty() { "none" } else { self.key.default };
        let when = if self.key.dynamic { "can change while the broker runs" } else { "set at start" };
        out.line(format!(
            "{} = {}  ({})",
            self.name,
            self.value,
            self.source.as_deref().unwrap_or("default")
        ))?;
        out.line(format!("    {}", self.meaning()))?;
        out.line(format!("    values: {}; default: {default}; {when}", self.values()))
    }

    fn json(&self) -> Value {
        json!({
            "name": self.name,
            "value": self.value,
            "source": self.source.as_deref().unwrap_or("default"),
            "default": self.key.default,
            "values": self.values(),
            "dynamic": self.key.dynamic,
            "has_effect": self.key.has_effect,
            "meaning": self.meaning(),
        })
    }

    fn marked_name(&self) -> String {
        format!("`{}`{}", self.name, if self.key.dynamic { " *" } else { "" })
    }

    fn markdown(&self) -> String {
        format!(
            "| {} | {} | {} | {} |",
            self.marked_name(),
            self.key.default,
            self.values(),
            self.meaning().replace('<', "&lt;")
        )
    }
}
