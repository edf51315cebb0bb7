//! Configuration of a broker: built-in defaults, a file, the environment, flags; a later source overrides an
//! earlier one.

mod bitnami;
mod check;
mod environment;
#[cfg(feature = "cli")]
mod file;
mod flags;
mod images;
mod kafka;
pub(crate) mod process;
mod providers;

pub use flags::{FLAG_KEYS, FlagKey, LogConfig};

use ottla_admin::units::without_unit;
use ottla_core::config::{
    ConfigError, Process, Settings, broker_key, broker_keys, check_broker_config, is_of_absent_part,
};
use std::collections::BTreeMap;
use std::path::PathBuf;
use strsim::levenshtein;

/// When a write is acknowledged.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
#[cfg_attr(feature = "cli", derive(clap::ValueEnum))]
pub enum Durability {
    /// After fdatasync, so the write survives a power failure.
    #[default]
    Disk,
    /// Once it is in the page cache, so the write survives a process crash but not a power failure (Kafka's default).
    Os,
}

/// Where a broker keeps its data.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Storage {
    /// In memory: the data is lost when the broker stops.
    Memory,
    /// In a folder.
    Folder(PathBuf),
}

/// The address of the pages, metrics and health over HTTP.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub enum Http {
    /// HTTP is not served.
    Off,
    /// At [`Http::DEFAULT`]; if that is in use, a warning is logged and HTTP is not served.
    #[default]
    IfFree,
    /// At this address, `host:port`; port 0 takes a free port. The broker does not start if the address is in use.
    At(String),
}

impl Http {
    /// The default address.
    pub const DEFAULT: &str = "127.0.0.1:9080";

    /// The address, if one was given.
    pub fn into_address(self) -> Option<String> {
        if let Http::At(address) = self { Some(address) } else { None }
    }
}

impl std::str::FromStr for Http {
    type Err = String;

    /// `off`, or `host:port`.
    fn from_str(text: &str) -> Result<Http, String> {
        match text.rsplit_once(':') {
            _ if text == "off" => Ok(Http::Off),
            Some((host, port)) if !host.is_empty() && port.parse::<u16>().is_ok() => {
                Ok(Http::At(text.to_owned()))
            }
            _ => Err(format!("'{text}' is neither host:port nor off")),
        }
    }
}

/// A further address, `host:port`, that serves only the schema registry.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub enum RegistryAddress {
    /// There is none.
    #[default]
    Off,
    /// If the address is in use, a warning is logged and the broker starts without it.
    IfFree(String),
    /// The broker does not start if the address is in use.
    At(String),
}

impl RegistryAddress {
    pub(crate) fn as_str(&self) -> Option<&str> {
        match self {
            RegistryAddress::Off => None,
            RegistryAddress::IfFree(address) | RegistryAddress::At(address) => Some(address),
        }
    }
}

impl From<Option<String>> for RegistryAddress {
    fn from(address: Option<String>) -> RegistryAddress {
        address.map_or(RegistryAddress::Off, RegistryAddress::At)
    }
}

/// The whole configuration of a broker.
#[derive(Clone, Debug, PartialEq)]
#[non_exhaustive]
pub struct Config {
    /// Address to listen on, as `host:port`; port 0 takes a free port.
    pub listen: String,
    /// Address that clients connect to, as `host:port`. None for the address that the broker listens on; if
    /// that is a wildcard address (`0.0.0.0`, `[::]`), for `localhost` and its port.
    pub advertise: Option<String>,
    /// Where HTTP is served.
    pub http: Http,
    /// Whether the pages, and the schema registry at their address, refuse every change.
    pub http_read_only: bool,
    /// A further address, `host:port`, that serves only metrics and health.
    pub metrics: Option<String>,
    /// Where the schema registry is served besides `/registry` of the pages. It needs the feature `registry`.
    pub registry: RegistryAddress,
    /// Where data is kept.
    pub storage: Storage,
    /// `s3://BUCKET/PREFIX`, `gs://BUCKET/PREFIX` or `az://CONTAINER/PREFIX`. It takes the place of `storage`,
    /// unless `archive` is set. It needs the feature `s3`.
    pub bucket: Option<String>,
    /// The URL of the store. None for the one of the environment, such as `AWS_ENDPOINT_URL_S3`, or else the cloud.
    pub bucket_endpoint: Option<String>,
    /// A fast store for the newest part of the log in `bucket`: `postgres://USER@HOST/DATABASE`, which needs the feature
    /// `postgres`, or a second bucket.
    pub wal: Option<String>,
    /// The URL of the store of that second bucket. None for that of `bucket`.
    pub wal_endpoint: Option<String>,
    /// The folder has the recent log, and the bucket has a copy of that and all older data.
    pub archive: bool,
    /// The availability zone of a node on a bucket. Clients see it as its rack.
    pub zone: Option<String>,
    /// Where a node on a bucket accepts other nodes, as `host:port`. None for a free port at the first listener's host.
    pub listen_internal: Option<String>,
    /// The address that other nodes connect to. None for the host that the first listener advertises.
    pub advertise_internal: Option<String>,
    /// When a write is acknowledged.
    pub durability: Durability,
    /// The cores that the default numbers of threads follow. None for all that the process may use.
    pub cores: Option<usize>,
    /// How many exchanges of each connection are recorded from the start; none to record nothing.
    pub trace: Option<usize>,
    /// What `ottla serve` logs.
    pub log: LogConfig,
    /// The file or folder that `ottla serve` applies before it accepts clients.
    pub apply: Option<PathBuf>,
    /// Broker configuration under Kafka's names.
    pub broker: BTreeMap<String, String>,
    /// Where each key was set.
    pub sources: BTreeMap<String, String>,
    /// The keys that were given for parts of Kafka that Ottla does not have, or for other versions of Kafka.
    pub ignored: BTreeMap<String, String>,
    /// The keys that begin with `config.providers.`.
    pub providers: BTreeMap<String, String>,
    /// Users with their passwords. A broker that has no SCRAM user when it starts creates them.
    pub first_users: BTreeMap<String, String>,
}

impl Default for Config {
    fn default() -> Config {
        Config {
            listen: "127.0.0.1:9092".to_owned(),
            advertise: None,
            http: Http::default(),
            http_read_only: false,
            metrics: None,
            registry: RegistryAddress::Off,
            storage: Storage::Folder(PathBuf::from("./ottla-data")),
            bucket: None,
            bucket_endpoint: None,
            wal: None,
            wal_endpoint: None,
            archive: false,
            zone: None,
            listen_internal: None,
            advertise_internal: None,
            durability: Durability::Disk,
            cores: None,
            trace: None,
            log: LogConfig::default(),
            apply: None,
            broker: BTreeMap::new(),
            sources: BTreeMap::new(),
            ignored: BTreeMap::new(),
            providers: BTreeMap::new(),
            first_users: BTreeMap::new(),
        }
    }
}

/// Why a configuration was refused: the source of the value, and the reason.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
#[error("{origin}: {why}")]
pub struct BadConfig {
    origin: String,
    why: String,
}

impl BadConfig {
    /// A refusal with the source of the value and the reason.
    pub fn new(origin: impl Into<String>, why: impl Into<String>) -> BadConfig {
        BadConfig { origin: origin.into(), why: why.into() }
    }
}

impl Config {
    /// Sets a broker key under Kafka's name, or the key of a flag. Sizes and times may have a unit.
    ///
    /// # Errors
    /// The key is unknown or does not take the value; `source` is named in the message.
    pub fn set(&mut self, source: &str, name: &str, value: &str) -> Result<(), BadConfig> {
        let value = &providers::resolve(self, value)
            .map_err(|why| BadConfig::new(source, format!("'{name}': {why}")))?;
        if let Some(flag) = FlagKey::of_key(name) {
            return flag.set(self, source, name, value);
        }
        let name = kafka::current_name(name, value);
        if name.ends_with(".location") {
            Config::check_path(value.as_ref())
                .map_err(|why| BadConfig::new(source, format!("'{name}' cannot be '{value}': {why}")))?;
        }
        if kafka::LOG_DIRS.contains(&name) {
            if value.trim().is_empty() || value.contains(',') {
                return Err(BadConfig::new(
                    source,
                    format!("'{name}' cannot be '{value}': it must be a single directory"),
                ));
            }
            self.set_folder(source, value.trim().into());
        } else if name.starts_with(providers::PREFIX) {
            self.providers.insert(name.to_owned(), value.to_owned());
        } else {
            self.set_broker_key(source, name, kafka::current_value(name, without_unit(name, value)))?;
        }
        Ok(())
    }

    fn set_broker_key(&mut self, source: &str, name: &str, value: String) -> Result<(), BadConfig> {
        let is_ignored = is_of_absent_part(name) && !broker_key(name).is_some_and(|key| key.has_effect);
        match check_broker_config(name, &value) {
            Ok(()) => drop(self.broker.insert(name.to_owned(), value.clone())),
            Err(_) if is_ignored => drop(self.broker.remove(name)),
            Err(error) => return Err(BadConfig::new(source, explain(&error))),
        }
        if is_ignored {
            self.ignored.insert(name.to_owned(), value);
        }
        self.sources.insert(name.to_owned(), source.to_owned());
        Ok(())
    }

    /// Sets several keys, each with its source. The providers are set first, because other values may use them.
    fn set_all(&mut self, mut entries: Vec<Entry>) -> Result<(), BadConfig> {
        entries.sort_by_key(|entry| !entry.name.starts_with(providers::KEY));
        check_all(entries, |entry| self.set(&entry.source, &entry.name, &entry.value))
    }

    /// Sets the data folder, and records `source` as the source of `log.dirs`.
    pub fn set_folder(&mut self, source: &str, folder: PathBuf) {
        self.storage = Storage::Folder(folder);
        self.sources.insert("log.dirs".to_owned(), source.to_owned());
    }

    /// The same configuration for a broker that keeps nothing.
    pub fn in_memory(self) -> Config {
        Config { storage: Storage::Memory, bucket: None, wal: None, archive: false, ..self }
    }

    /// Whether the whole log is in a bucket. The broker is then a node of a cluster.
    pub fn is_cluster(&self) -> bool {
        self.bucket.is_some() && !self.archive
    }

    /// The broker's settings.
    ///
    /// # Errors
    /// A key is unknown or does not take its value.
    pub fn settings(&self) -> Result<Settings, BadConfig> {
        let process = Process {
            memory_bytes: process::system_memory().bytes,
            cores: process::cores(self.cores),
            is_in_cluster: self.is_cluster(),
            has_bucket: self.bucket.is_some(),
            has_records_in_memory: self.storage == Storage::Memory,
        };
        providers::check_resolved(self)?;
        let mut keys = kafka::without_controller(&self.broker, &self.ignored);
        keys.extend(self.zone.clone().map(|zone| ("broker.rack".to_owned(), zone)));
        Settings::from_configs(&keys)
            .map(|settings| settings.in_process(process))
            .map_err(|error| BadConfig::new("broker configuration", explain(&error)))
    }
}

/// A key with its value, and where it was set.
struct Entry {
    source: String,
    name: String,
    value: String,
}

/// Continues after a refusal, so that one start reports all of them, a line each.
fn check_all<T>(
    items: impl IntoIterator<Item = T>,
    check: impl FnMut(T) -> Result<(), BadConfig>,
) -> Result<(), BadConfig> {
    let errors = items.into_iter().map(check).filter_map(Result::err);
    errors.reduce(|all, next| BadConfig { why: format!("{}\n{next}", all.why), ..all }).map_or(Ok(()), Err)
}

/// The error, with the nearest known key if the key is unknown.
fn explain(error: &ConfigError) -> String {
    let ConfigError::UnknownKey(name) = error else { return error.to_string() };
    if let Some(FlagKey { flag, key, .. }) = FlagKey::named_after(name) {
        return format!("{error}; the key for --{flag} is '{key}'");
    }
    let (prefix, rest) = kafka::split_listener(name);
    let known = broker_keys().into_iter().map(|key| key.name).chain(FLAG_KEYS.iter().map(|flag| flag.key));
    let mechanisms: &[&str] = if prefix.is_empty() { &[""] } else { &kafka::MECHANISM_PREFIXES };
    let known = known.flat_map(|key| mechanisms.iter().map(move |mechanism| format!("{mechanism}{key}")));
    let nearest = known.min_by_key(|known| levenshtein(known, rest));
    match nearest.map(|known| (levenshtein(&known, rest), known)) {
        Some((0, _)) => format!("{error}; it cannot be set per listener"),
        Some((distance, known)) if distance <= rest.len() / 3 => {
            format!("{error}; did you mean '{prefix}{known}'?")
        }
        _ => format!("{error}; `ottla config` lists the keys"),
    }
}
