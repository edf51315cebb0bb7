//! The flags of `ottla serve` as keys: `--foo-bar` is `ottla.foo.bar` in a properties file and `foo_bar` in TOML. A
//! flag for which Kafka has a key takes that key instead.

use super::{BadConfig, Config, Durability, Http, RegistryAddress, Storage};
use ottla_core::config::Kind;
use std::path::PathBuf;

/// What `ottla serve` logs. An embedded broker logs to the subscriber of its program, and does not read this.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct LogConfig {
    /// A level, or a list of `TARGET=LEVEL`.
    pub filter: String,
    /// Whether the lines are JSON.
    pub is_json: bool,
    /// The file that the audit log is appended to.
    pub audit_file: Option<PathBuf>,
    /// A step that holds up requests for this many milliseconds is logged.
    pub stall_millis: Option<u64>,
}

impl Default for LogConfig {
    fn default() -> LogConfig {
        LogConfig { filter: "info".to_owned(), is_json: false, audit_file: None, stall_millis: None }
    }
}

/// A flag of `ottla serve` with its key.
#[derive(Clone, Copy, Debug)]
pub struct FlagKey {
    /// The flag, without its dashes.
    pub flag: &'static str,
    /// Its key in a properties file. One without `ottla.` is Kafka's, and takes Kafka's form of the value.
    pub key: &'static str,
    /// The values that the flag takes.
    #[doc(hidden)]
    pub kind: Kind,
    /// What it does.
    pub doc: &'static str,
    read: fn(&Config) -> Option<String>,
    /// Receives a trimmed value of `kind`.
    write: fn(&mut Config, &str) -> Result<(), String>,
}

const fn flag(
    flag: &'static str,
    key: &'static str,
    kind: Kind,
    doc: &'static str,
    access: FieldAccess,
) -> FlagKey {
    FlagKey { flag, key, kind, doc, read: access.read, write: access.write }
}

struct FieldAccess {
    read: fn(&Config) -> Option<String>,
    write: fn(&mut Config, &str) -> Result<(), String>,
}

/// The access to a field of [`Config`]. `$show` makes text of it, and `$parse` makes it of text.
macro_rules! field {
    ($($field:ident).+, $show:expr, $parse:expr) => {
        FieldAccess {
            read: |config| $show(&config.$($field).+),
            write: |config, text| $parse(text).map(|value| config.$($field).+ = value),
        }
    };
}

/// Every flag of `ottla serve` but `--config` and `--set`.
pub const FLAG_KEYS: &[FlagKey] = &[
    flag(
        "listen",
        "listeners",
        Kind::Text,
        "the address to listen on for client connections",
        field!(listen, show, parse),
    ),
    flag(
        "advertise",
        "advertised.listeners",
        Kind::Text,
        "the address that clients connect to",
        field!(advertise, show_optional, parse_optional),
    ),
    flag(
        "http",
        "ottla.http",
        Kind::Text,
        "the host:port for the web console, metrics and health checks, or off; defaults to 127.0.0.1:9080 if \
         that port is free",
        field!(http, show_http, parse),
    ),
    flag(
        "http-read-only",
        "ottla.http.read.only",
        Kind::Boolean,
        "reject all changes made through the web console, or through /registry on the console's address",
        field!(http_read_only, show, parse_boolean),
    ),
    flag(
        "metrics",
        "ottla.metrics",
        Kind::Text,
        "an additional host:port that serves only metrics and health checks",
        field!(metrics, show_optional, parse_address),
    ),
    flag(
        "registry",
        "ottla.registry",
        Kind::Text,
        "a further address, as host:port, that serves only the schema registry; it is always at /registry of the pages",
        field!(registry, show_registry, parse_registry),
    ),
    flag(
        "data",
        "log.dirs",
        Kind::Text,
        "the data directory",
        FieldAccess { read: read_folder, write: write_folder },
    ),
    flag(
        "memory",
        "ottla.memory",
        Kind::Boolean,
        "keep all data in memory; it is lost when the broker stops",
        FieldAccess { read: |config| show(&(config.storage == Storage::Memory)), write: write_memory },
    ),
    flag(
        "bucket",
        "ottla.bucket",
        Kind::Text,
        "keep all data in a bucket: s3://BUCKET/PREFIX, gs://BUCKET/PREFIX or az://CONTAINER/PREFIX",
        field!(bucket, show_optional, parse_optional),
    ),
    flag(
        "bucket-endpoint",
        "ottla.bucket.endpoint",
        Kind::Text,
        "the object store's URL; defaults to AWS_ENDPOINT_URL_S3, GOOGLE_BASE_URL or AZURE_STORAGE_ENDPOINT, \
         then to the cloud provider's endpoint",
        field!(bucket_endpoint, show_optional, parse_optional),
    ),
    flag(
        "wal",
        "ottla.wal",
        Kind::Text,
        "a low-latency store for the newest part of a bucket's log: postgres://USER@HOST/DATABASE, or a second bucket",
        field!(wal, show_optional, parse_wal),
    ),
    flag(
        "wal-endpoint",
        "ottla.wal.endpoint",
        Kind::Text,
        "the object store's URL for a WAL bucket; defaults to the main bucket's endpoint",
        field!(wal_endpoint, show_optional, parse_optional),
    ),
    flag(
        "archive",
        "ottla.archive",
        Kind::Boolean,
        "acknowledge writes from the data directory, and use the bucket as its archive",
        field!(archive, show, parse_boolean),
    ),
    flag(
        "zone",
        "broker.rack",
        Kind::Text,
        "the node's availability zone",
        field!(zone, show_optional, parse_optional),
    ),
    flag(
        "listen-internal",
        "ottla.listen.internal",
        Kind::Text,
        "the address to listen on for other cluster nodes; defaults to a free port on the first listener's host",
        field!(listen_internal, show_optional, parse_optional),
    ),
    flag(
        "advertise-internal",
        "ottla.advertise.internal",
        Kind::Text,
        "the address that other nodes connect to, if it differs from the listen address",
        field!(advertise_internal, show_optional, parse_optional),
    ),
    flag(
        "durability",
        "ottla.durability",
        Kind::OneOf(&["disk", "os"]),
        "when to acknowledge a write: after fdatasync (disk), or once it is in the page cache (os)",
        field!(durability, show_durability, parse_durability),
    ),
    flag(
        "trace",
        "ottla.trace",
        Kind::Int(0, i32::MAX),
        "the number of recent requests and responses to record per connection, beginning at startup",
        field!(trace, show_optional, parse_optional),
    ),
    flag(
        "stalls",
        "ottla.stalls",
        Kind::Long(1, i64::MAX),
        "log any step that stalls requests for at least this many milliseconds",
        field!(log.stall_millis, show_optional, parse_optional),
    ),
    flag(
        "log",
        "ottla.log",
        Kind::Text,
        "the log level (error, warn, info or debug), or a filter such as ottla_broker=debug",
        field!(log.filter, show, parse),
    ),
    flag(
        "log-format",
        "ottla.log.format",
        Kind::OneOf(&["text", "json"]),
        "the log output format",
        field!(log.is_json, show_format, |text| Ok(text == "json")),
    ),
    flag(
        "audit-log",
        "ottla.audit.log",
        Kind::Text,
        "the file to append the audit log to, as JSON lines",
        field!(log.audit_file, show_path, parse_path),
    ),
    flag(
        "apply",
        "ottla.apply",
        Kind::Text,
        "a YAML file of topics, users, ACLs, quotas, schemas and outboxes, or a folder of such files, which `ottla \
         serve` applies before it accepts clients",
        field!(apply, show_path, parse_path),
    ),
];

impl FlagKey {
    /// Whether the key exists for this flag only, and is not Kafka's.
    pub fn has_own_key(&self) -> bool {
        self.key.starts_with("ottla.")
    }

    /// The value of the flag in a configuration; none if it has none.
    pub fn value(&self, config: &Config) -> Option<String> {
        (self.read)(config)
    }

    /// The flag whose own key has this name.
    pub(super) fn of_key(name: &str) -> Option<&'static FlagKey> {
        FLAG_KEYS.iter().find(|flag| flag.has_own_key() && flag.key == name)
    }

    /// The flag that this name would be the key of by the general rule.
    pub(super) fn named_after(name: &str) -> Option<&'static FlagKey> {
        let name = name.strip_prefix("ottla.").unwrap_or(name).replace(['.', '_'], "-");
        FLAG_KEYS.iter().find(|flag| flag.flag == name)
    }

    /// Sets the flag in a configuration. `name` is what the user has called it. An empty value unsets a flag that has
    /// no default.
    pub(super) fn set(
        &self,
        config: &mut Config,
        source: &str,
        name: &str,
        value: &str,
    ) -> Result<(), BadConfig> {
        let value = value.trim();
        if !value.is_empty() || self.value(&Config::default()).is_some() {
            self.kind.check(name, value).map_err(|error| BadConfig::new(source, error.to_string()))?;
        }
        (self.write)(config, value).map_err(|why| BadConfig::new(source, format!("'{name}': {why}")))?;
        if self.has_own_key() || self.flag == "data" {
            config.sources.insert(self.key.to_owned(), source.to_owned());
        }
        Ok(())
    }
}

fn show(value: &impl ToString) -> Option<String> {
    Some(value.to_string())
}

fn show_optional(value: &Option<impl ToString>) -> Option<String> {
    value.as_ref().and_then(show)
}

fn parse<T: std::str::FromStr<Err: ToString>>(text: &str) -> Result<T, String> {
    text.parse().map_err(|error: T::Err| error.to_string())
}

fn parse_optional<T: std::str::FromStr<Err: ToString>>(text: &str) -> Result<Option<T>, String> {
    (!text.is_empty()).then(|| parse(text)).transpose()
}

fn parse_wal(text: &str) -> Result<Option<String>, String> {
    if !text.is_empty() {
        ottla_bucket::WalKind::of(text)?;
    }
    parse_optional(text)
}

fn parse_boolean(text: &str) -> Result<bool, String> {
    parse(&text.to_ascii_lowercase())
}

fn show_path(path: &Option<PathBuf>) -> Option<String> {
    show(&path.as_ref()?.display())
}

fn parse_path(text: &str) -> Result<Option<PathBuf>, String> {
    Config::check_path(text.as_ref())?;
    parse_optional(text)
}

fn show_http(http: &Http) -> Option<String> {
    match http {
        Http::Off => show(&"off"),
        Http::IfFree => None,
        Http::At(address) => show(address),
    }
}

fn parse_address(text: &str) -> Result<Option<String>, String> {
    Ok(parse_optional(text)?.and_then(Http::into_address))
}

fn show_registry(registry: &RegistryAddress) -> Option<String> {
    registry.as_str().map(str::to_owned)
}

fn parse_registry(text: &str) -> Result<RegistryAddress, String> {
    parse_address(text).map(RegistryAddress::from)
}

fn show_durability(durability: &Durability) -> Option<String> {
    show(&if *durability == Durability::Os { "os" } else { "disk" })
}

fn parse_durability(text: &str) -> Result<Durability, String> {
    Ok(if text == "os" { Durability::Os } else { Durability::Disk })
}

fn show_format(is_json: &bool) -> Option<String> {
    show(&if *is_json { "json" } else { "text" })
}

fn read_folder(config: &Config) -> Option<String> {
    match &config.storage {
        Storage::Folder(folder) => show(&folder.display()),
        Storage::Memory => None,
    }
}

fn write_folder(config: &mut Config, text: &str) -> Result<(), String> {
    parse(text).map(|folder| config.storage = Storage::Folder(folder))
}

fn write_memory(config: &mut Config, text: &str) -> Result<(), String> {
    match (parse_boolean(text)?, &config.storage) {
        (true, _) => config.storage = Storage::Memory,
        (false, Storage::Memory) if config.sources.contains_key("log.dirs") => {
            return Err("an earlier source overrode the data directory: set log.dirs instead".to_owned());
        }
        (false, Storage::Memory) => config.storage = Config::default().storage,
        (false, Storage::Folder(_)) => {}
    }
    Ok(())
}
