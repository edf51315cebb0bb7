//! Merges the sources of the configuration: built-in defaults, the file, the environment, flags.

use super::flags::{ServeArgs, is_misspelled};
use super::logging::LogFormat;
use super::volumes;
use ottla_node::{BadConfig, Config, FLAG_KEYS, Http, RegistryAddress, Storage};

const REGISTRY_KEY: &str = "ottla.registry";

/// The configuration from all its sources, and the environment variables that look like settings and are none.
pub(super) fn config(args: &ServeArgs) -> Result<(Config, Vec<String>), BadConfig> {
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
    if args.registry.is_none() && !config.sources.contains_key(REGISTRY_KEY) {
        merge_default_registry(&mut config)?;
    }
    if args.memory && config.storage != Storage::Memory {
        return Err(BadConfig::new("--memory", "it cannot be used with --set log.dirs"));
    }
    config.check_storage()?;
    volumes::settle_folder(&mut config)?;
    check_cluster(&config)?;
    Ok((config, unknown))
}

/// The container image offers the registry's usual port in this way, because a pod may already have a registry there.
fn merge_default_registry(config: &mut Config) -> Result<(), BadConfig> {
    const VARIABLE: &str = "OTTLA_REGISTRY_IF_FREE";
    let Ok(value) = std::env::var(VARIABLE) else { return Ok(()) };
    let address = value.parse::<Http>().map_err(|why| BadConfig::new(VARIABLE, why))?;
    if let Some(address) = address.into_address() {
        config.registry = RegistryAddress::IfFree(address);
        config.sources.insert(REGISTRY_KEY.to_owned(), VARIABLE.to_owned());
    }
    Ok(())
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
    if let Some(registry) = &args.registry {
        config.registry = registry.clone().into_address().into();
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
    args.wal.apply(config);
    config.archive |= args.archive;
    config.apply = args.apply.clone().or(config.apply.take());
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
pub(super) fn ignored_listen(args: &ServeArgs, config: &Config) -> Option<String> {
    let listen = args.listen.as_ref()?;
    let source = config.sources.get("listeners")?;
    let listeners = config.settings().ok()?.value("listeners")?;
    let items = || ottla_core::config::list_items(&listeners);
    items().next()?;
    // A listener without a host is on all interfaces.
    let is_same = |address: &str| address == listen || listen.strip_prefix("0.0.0.0") == Some(address);
    if items().any(|item| item.split_once("://").is_some_and(|(_, address)| is_same(address))) {
        return None;
    }
    Some(format!(
        "{listen} from --listen or OTTLA_LISTEN is ignored, because {source} sets listeners; to use this \
         address, add it to listeners or remove that key"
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
            Err(BadConfig::new(*flag, "it only applies to cluster nodes: use --bucket without --archive"))
        }
        None => Ok(()),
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
                ottla_core::config::Kind::Text if row.flag == "wal" => "postgres://host:7",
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
