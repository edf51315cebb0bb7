//! `ottla serve`: runs a broker until a signal stops it or its log fails.

mod logging;
mod resources;
pub(crate) mod show_config;
mod systemd;

use crate::output::terminal::{last_output, say};
use crate::signals::{reload_signal, stop_signal};
use logging::{LogFormat, Logging};
use ottla_node::{BadConfig, Broker, Config, Durability, FLAG_KEYS, Http, StartError, Storage};
use ottla_wire::explain::escape_lines;
use std::fmt::Write;
use std::path::PathBuf;
use std::pin::pin;
use std::process::ExitCode;
use std::time::{Duration, Instant};

const LOG_TARGET: &str = "ottla::serve";
/// Exchanges of each connection that `--trace` without a number records: `ottla_broker::TRACE_RING` as text.
const DEFAULT_RING: &str = "100";
/// Exit status for a configuration that was refused.
const BAD_CONFIG: u8 = 2;

/// Serves Kafka clients. Configuration: built-in defaults, --config, KAFKA_… variables, flags; a later source overrides
/// an earlier one.
#[derive(clap::Args, Default)]
pub(crate) struct ServeArgs {
    /// Address to listen on; port 0 takes a free port; the key listeners replaces it [default: 127.0.0.1:9092]
    #[arg(long, value_name = "HOST:PORT", env = "OTTLA_LISTEN")]
    listen: Option<String>,
    /// Address that clients connect to, if it is not the one listened on (containers, port mappings)
    #[arg(long, value_name = "HOST:PORT", env = "OTTLA_ADVERTISE")]
    advertise: Option<String>,
    /// Address of the pages, metrics and health over HTTP, or off [default: 127.0.0.1:9080, if it is free]
    #[arg(long, value_name = "HOST:PORT|off", env = "OTTLA_HTTP")]
    http: Option<Http>,
    /// Refuse every change through the pages
    #[arg(long, env = "OTTLA_HTTP_READ_ONLY", value_parser = clap::builder::BoolishValueParser::new())]
    http_read_only: bool,
    /// A further address that serves only metrics and health, also with --http off [default: off]
    #[arg(long, value_name = "HOST:PORT|off", env = "OTTLA_METRICS")]
    metrics: Option<Http>,
    /// Folder for the data; created if it does not exist [default: ./ottla-data]
    #[arg(long, value_name = "FOLDER", env = "OTTLA_DATA")]
    data: Option<PathBuf>,
    /// Keep everything in memory; the data is lost when the broker stops
    #[arg(long, env = "OTTLA_MEMORY", value_parser = clap::builder::BoolishValueParser::new())]
    memory: bool,
    /// Keep everything in an S3-compatible bucket; all nodes on the same bucket form a cluster
    #[arg(long, value_name = "s3://BUCKET/PREFIX", env = "OTTLA_BUCKET")]
    bucket: Option<String>,
    /// Address of the store [default: AWS_ENDPOINT_URL_S3, AWS_ENDPOINT_URL, else Amazon S3]
    #[arg(long, value_name = "URL", env = "OTTLA_BUCKET_ENDPOINT")]
    bucket_endpoint: Option<String>,
    /// Acknowledge from the data folder; the bucket has the older data, and a copy of the rest
    #[arg(long, env = "OTTLA_ARCHIVE", value_parser = clap::builder::BoolishValueParser::new())]
    archive: bool,
    /// The availability zone of this node; a client with zone=NAME in its client.id uses the nodes of that zone
    #[arg(long, value_name = "NAME", env = "OTTLA_ZONE")]
    zone: Option<String>,
    /// Address to listen on for the other nodes of the cluster [default: a free port at the host of --listen]
    #[arg(long, value_name = "HOST:PORT", env = "OTTLA_LISTEN_INTERNAL")]
    listen_internal: Option<String>,
    /// Address that the other nodes connect to, if it is not the one listened on
    #[arg(long, value_name = "HOST:PORT", env = "OTTLA_ADVERTISE_INTERNAL")]
    advertise_internal: Option<String>,
    /// When a write is acknowledged: disk (after fdatasync) or os (from the page cache, as Kafka does) [default: disk]
    #[arg(long, value_enum, env = "OTTLA_DURABILITY")]
    durability: Option<Durability>,
    /// Broker configuration under Kafka's names, for example --set num.partitions=3; may be repeated
    #[arg(long = "set", value_name = "NAME=VALUE")]
    settings: Vec<String>,
    /// Kafka's server.properties, or a TOML file with these flags and a table [broker] of Kafka's names
    #[arg(long, value_name = "FILE", env = "OTTLA_CONFIG")]
    config: Option<PathBuf>,
    /// Record the last N exchanges of every connection with their bytes, to be read over HTTP
    #[arg(long, value_name = "N", env = "OTTLA_TRACE", num_args = 0..=1, default_missing_value = DEFAULT_RING)]
    trace: Option<usize>,
    /// Log each step that holds up requests for at least this many milliseconds, with its cause
    #[arg(long, value_name = "MS", env = "OTTLA_STALLS", value_parser = clap::value_parser!(u64).range(1..))]
    stalls: Option<u64>,
    /// What to log to stderr: error, warn, info, debug, or a filter such as ottla_broker=debug [default: info]
    #[arg(long, value_name = "FILTER", env = "OTTLA_LOG")]
    log: Option<String>,
    /// The form of the log lines [default: text]
    #[arg(long, value_enum, env = "OTTLA_LOG_FORMAT")]
    log_format: Option<LogFormat>,
    /// Append denied operations, failed logins and changes of security settings to this file, as JSON lines
    #[arg(long, value_name = "FILE", env = "OTTLA_AUDIT_LOG")]
    audit_log: Option<PathBuf>,
}

/// Runs `ottla serve`; `started` is when the process began.
pub(crate) fn run(args: &ServeArgs, started: Instant) -> ExitCode {
    let (config, unknown) = match config(args) {
        Ok(read) => read,
        Err(error) => return refused(error),
    };
    let format = if config.log.is_json { LogFormat::Json } else { LogFormat::Text };
    let logging = match Logging::start(&config.log.filter, format, config.log.audit_file.as_deref()) {
        Ok(logging) => logging,
        Err(error) => return refused(error),
    };
    log_configuration(&config, &unknown);
    resources::log_memory(&config);
    if let Some(warning) = ignored_listen(args, &config) {
        tracing::warn!(target: LOG_TARGET, "{warning}");
    }
    resources::raise_open_files();
    ottla_store::stalls::set_threshold(Duration::from_millis(config.log.stall_millis.unwrap_or(0)));
    match tokio::runtime::Builder::new_current_thread().enable_all().build() {
        Ok(runtime) => runtime.block_on(serve(&config, &logging, started)).err().unwrap_or(ExitCode::SUCCESS),
        Err(error) => failed(format!("cannot start: {error}")),
    }
}

fn refused(error: BadConfig) -> ExitCode {
    eprintln!("ottla: {}", escape_lines(&error.to_string()));
    ExitCode::from(BAD_CONFIG)
}

fn failed(why: String) -> ExitCode {
    last_output(move || say(why));
    ExitCode::FAILURE
}

/// Serves until Ctrl-C, SIGTERM or a failure of the log. A node of a cluster changes its role in between.
async fn serve(config: &Config, logging: &Logging, mut started: Instant) -> Result<(), ExitCode> {
    let mut stop_requested = pin!(stop_signal());
    let mut previous = None;
    let outcome = loop {
        let starting = systemd::starting();
        let start = match config.is_cluster() {
            false => Broker::start(config),
            true => tokio::select! {
                () = &mut stop_requested => return Ok(()),
                start = start_node(config.clone(), previous.take()) => start,
            },
        };
        drop(starting);
        let broker = match start {
            Ok(broker) => broker,
            Err(StartError::Config(error)) => return Err(refused(error)),
            Err(error) => return Err(failed(error.to_string())),
        };
        if let Some(loggers) = broker.loggers() {
            logging.attach(loggers);
        }
        match wait(&broker, logging, &mut stop_requested, started).await {
            None => break stop(broker),
            // Usually it takes over. Any other cause has a warning of its own.
            Some(failure) if broker.is_replica() => {
                tracing::info!(
                    target: LOG_TARGET,
                    reason = failure.reason(),
                    "the role of this node has ended"
                )
            }
            Some(failure) if broker.has_next_role() => {
                tracing::warn!(
                    target: LOG_TARGET,
                    reason = failure.reason(),
                    "the role of this node has ended"
                )
            }
            Some(failure) => break Err(failure),
        }
        previous = Some(broker);
        started = Instant::now();
    };
    outcome.map_err(|failure| failed(format!("{failure}; find out why before you start again")))
}

/// Starts a node of a cluster on a thread of its own, because the start may last until the process ends.
async fn start_node(config: Config, previous: Option<Broker>) -> Result<Broker, StartError> {
    // Without a handler, SIGHUP would end the process.
    let _reloads = reload_signal();
    let (sender, started) = tokio::sync::oneshot::channel();
    let no_thread = |source| StartError::System { what: "a thread", source };
    std::thread::Builder::new()
        .spawn(move || {
            drop(sender.send(previous.map_or_else(|| Broker::start(&config), Broker::into_next_role)))
        })
        .map_err(no_thread)?;
    started.await.map_err(|ended| no_thread(std::io::Error::other(ended)))?
}

fn log_configuration(config: &Config, unknown: &[String]) {
    if !unknown.is_empty() {
        tracing::warn!(
            target: LOG_TARGET,
            variables = unknown.join(", "),
            "unknown environment variables are ignored"
        );
    }
    if !config.ignored.is_empty() {
        let keys = config.ignored.keys().cloned().collect::<Vec<_>>().join(", ");
        tracing::info!(
            target: LOG_TARGET,
            keys,
            "these settings of Kafka have no meaning here and are ignored"
        );
    }
    if let Some(requested) = config
        .broker
        .get("default.replication.factor")
        .filter(|factor| factor.trim() != "1" && config.bucket.is_none())
    {
        tracing::warn!(
            target: LOG_TARGET,
            requested,
            "the replication factor is 1: there is one node, so its disk has the only copy"
        );
    }
}

/// Says on standard output, in the log and to systemd that the broker is ready. Never returns.
async fn announce(broker: &Broker, started: Instant) {
    let (address, millis) = (broker.address(), started.elapsed().as_secs_f64() * 1e3);
    let pages = broker.http_address().map_or_else(String::new, |http| format!(", pages at http://{http}"));
    let metrics =
        broker.metrics_address().map_or_else(String::new, |http| format!(", metrics at http://{http}"));
    let more = broker.addresses().iter().skip(1).fold(String::new(), |mut text, (name, address)| {
        // Writing to a string cannot fail.
        let _ = write!(text, ", {name} on {address}");
        text
    });
    println!(
        "Ottla serves on {address}{more}{pages}{metrics}, {}, ready after {millis:.1} ms",
        broker.describe()
    );
    tracing::info!(
        target: LOG_TARGET,
        version = env!("CARGO_PKG_VERSION"),
        %address,
        storage = broker.describe(),
        "started"
    );
    systemd::ready(broker.describe());
    std::future::pending().await
}

fn stop(broker: Broker) -> Result<(), ottla_node::BrokerFailure> {
    let begun = Instant::now();
    tracing::info!(target: LOG_TARGET, "stopping");
    systemd::stopping();
    broker.stop().inspect(
        |()| tracing::info!(target: LOG_TARGET, millis = begun.elapsed().as_millis() as u64, "stopped"),
    )
}

/// Waits for Ctrl-C, SIGTERM or a failure of the log.
async fn wait(
    broker: &Broker,
    logging: &Logging,
    stop_requested: impl Future<Output = ()>,
    started: Instant,
) -> Option<ottla_node::BrokerFailure> {
    tokio::select! {
        biased;
        failed = broker.failed() => Some(failed),
        () = stop_requested => None,
        () = logging.report_dropped() => None,
        () = reload_on_signal(broker) => None,
        // Last, so that the signals are handled before anything learns that the broker is ready.
        () = announce(broker, started) => None,
    }
}

/// Reads the keys and certificates again at each SIGHUP.
async fn reload_on_signal(broker: &Broker) {
    let Some(mut signal) = reload_signal() else { return std::future::pending().await };
    while signal.recv().await.is_some() {
        broker.reload_certificates();
    }
    std::future::pending().await
}

/// The configuration from all its sources, and the environment variables that look like settings and are none.
pub(crate) fn config(args: &ServeArgs) -> Result<(Config, Vec<String>), BadConfig> {
    let mut config = Config::default();
    if let Some(path) = &args.config {
        config.merge_file(path)?;
    }
    let variables = || {
        std::env::vars_os().filter_map(|(name, value)| {
            Some((name.into_string().ok()?, value.to_string_lossy().into_owned()))
        })
    };
    let mut unknown = config.merge_environment(variables())?;
    unknown.extend(variables().map(|(name, _)| name).filter(|name| is_misspelled(name)));
    let before = config.clone();
    merge_flags(&mut config, args)?;
    for flag in FLAG_KEYS.iter().filter(|flag| flag.has_own_key() || flag.flag == "zone") {
        if flag.value(&config) != flag.value(&before) {
            config.sources.insert(flag.key.to_owned(), format!("--{}", flag.flag));
        }
    }
    for setting in &args.settings {
        let (name, value) = setting
            .split_once('=')
            .ok_or_else(|| BadConfig::new("--set", format!("'{setting}' is not NAME=VALUE")))?;
        config.set("--set", name.trim(), value)?;
    }
    if args.memory && config.storage != Storage::Memory {
        return Err(BadConfig::new("--memory", "it cannot be used with --set log.dirs"));
    }
    config.check_storage()?;
    check_cluster(&config)?;
    Ok((config, unknown))
}

fn merge_flags(config: &mut Config, args: &ServeArgs) -> Result<(), BadConfig> {
    if let Some(listen) = &args.listen {
        config.listen.clone_from(listen);
    }
    if args.advertise.is_some() {
        config.advertise.clone_from(&args.advertise);
    }
    config.http_read_only |= args.http_read_only;
    if let Some(http) = &args.http {
        config.http.clone_from(http);
    }
    if let Some(metrics) = &args.metrics {
        config.metrics = metrics.clone().into_address();
    }
    if let Some(folder) = &args.data {
        config.set_folder("--data", folder.clone());
    }
    if args.trace.is_some() {
        config.trace = args.trace;
    }
    if args.memory {
        if args.data.is_some() {
            return Err(BadConfig::new("--memory", "it cannot be used with --data or OTTLA_DATA"));
        }
        config.storage = Storage::Memory;
    }
    config.bucket = args.bucket.clone().or(config.bucket.take());
    config.bucket_endpoint = args.bucket_endpoint.clone().or(config.bucket_endpoint.take());
    config.archive |= args.archive;
    config.zone = args.zone.clone().or(config.zone.take());
    config.listen_internal = args.listen_internal.clone().or(config.listen_internal.take());
    config.advertise_internal = args.advertise_internal.clone().or(config.advertise_internal.take());
    if let Some(durability) = args.durability {
        config.durability = durability;
    }
    let log = &mut config.log;
    if let Some(filter) = &args.log {
        log.filter.clone_from(filter);
    }
    log.is_json = args.log_format.map_or(log.is_json, |format| format == LogFormat::Json);
    log.audit_file = args.audit_log.clone().or(log.audit_file.take());
    log.stall_millis = args.stalls.or(log.stall_millis);
    Ok(())
}

/// The warning for a `--listen` that the key `listeners` replaces. It is no error, because the container image sets
/// `OTTLA_LISTEN` and its users set `KAFKA_LISTENERS`.
pub(crate) fn ignored_listen(args: &ServeArgs, config: &Config) -> Option<String> {
    let (listen, source) = (args.listen.as_ref()?, config.sources.get("listeners")?);
    let listeners = config.settings().ok()?.value("listeners")?;
    let items = || ottla_core::config::list_items(&listeners);
    items().next()?;
    if items().any(|item| item.split_once("://").is_some_and(|(_, address)| address == listen)) {
        return None;
    }
    Some(format!(
        "{listen} of --listen or OTTLA_LISTEN is ignored, because {source} sets listeners; to use this address, \
         add it to listeners or remove that key"
    ))
}

/// Refuses settings that only a cluster has.
fn check_cluster(config: &Config) -> Result<(), BadConfig> {
    let of_nodes = [
        ("--zone", &config.zone),
        ("--listen-internal", &config.listen_internal),
        ("--advertise-internal", &config.advertise_internal),
    ];
    match of_nodes.iter().find(|(_, value)| value.is_some() && !config.is_cluster()) {
        Some((flag, _)) => {
            Err(BadConfig::new(*flag, "it is for nodes of a cluster: use --bucket without --archive"))
        }
        None => Ok(()),
    }
}

/// Whether a variable is close to one of `ottla serve`. Others may belong to other commands, or come from Kubernetes.
fn is_misspelled(variable: &str) -> bool {
    variable.starts_with("OTTLA_") && {
        let command = <ServeArgs as clap::Args>::augment_args(clap::Command::default());
        let known = command.get_arguments().filter_map(|flag| flag.get_env()?.to_str());
        known
            .map(|name| strsim::levenshtein(name, variable))
            .min()
            .is_some_and(|distance| (1..=2).contains(&distance))
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use clap::{Args, FromArgMatches};

    fn command() -> clap::Command {
        ServeArgs::augment_args(clap::Command::new("serve")).mut_args(|flag| flag.env(None::<&str>))
    }

    #[test]
    fn every_flag_has_a_key_that_does_the_same() {
        let command = command();
        let flags = command.get_arguments().filter_map(clap::Arg::get_long);
        let mut flags: Vec<&str> = flags.filter(|flag| !["config", "set"].contains(flag)).collect();
        let mut with_key: Vec<&str> = FLAG_KEYS.iter().map(|row| row.flag).collect();
        flags.sort_unstable();
        with_key.sort_unstable();
        assert_eq!(flags, with_key, "a flag of serve needs a row in FLAG_KEYS");
        for row in FLAG_KEYS.iter().filter(|row| row.has_own_key()) {
            assert_eq!(row.key, format!("ottla.{}", row.flag.replace('-', ".")));
            let value = match row.kind {
                ottla_core::config::Kind::Boolean => "true",
                ottla_core::config::Kind::OneOf([.., last]) => last,
                ottla_core::config::Kind::Text => "host:7",
                _ => "7",
            };
            let word =
                if value == "true" { format!("--{}", row.flag) } else { format!("--{}={value}", row.flag) };
            let args = ServeArgs::from_arg_matches(&command.clone().get_matches_from(["serve", &word]));
            let mut of_flag = Config::default();
            merge_flags(&mut of_flag, &args.unwrap()).unwrap();
            let mut of_key = Config::default();
            of_key.set("test", row.key, value).unwrap();
            of_key.sources.clear();
            assert_eq!(of_flag, of_key, "{word}");
            assert_eq!(row.value(&of_key).as_deref(), Some(value));
        }
    }
}
