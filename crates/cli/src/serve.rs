//! `ottla serve`: runs a broker until a signal stops it or its log fails.

mod flags;
mod logging;
mod merge;
mod resources;
mod roles;
pub(crate) mod show_config;
mod systemd;
mod volumes;

pub(crate) use flags::ServeArgs;

use crate::output::terminal::say_last;
use logging::{LogFormat, Logging};
use ottla_node::{BadConfig, Config};
use ottla_wire::explain::escape_lines;
use std::process::ExitCode;
use std::time::{Duration, Instant};

/// Exit status for a configuration that was refused.
const BAD_CONFIG: u8 = 2;

/// Runs `ottla serve`; `started` is when the process began.
pub(crate) fn run(args: &ServeArgs, started: Instant) -> ExitCode {
    let (config, unknown) = match merge::config(args) {
        Ok(read) => read,
        Err(error) => return refused(error),
    };
    let format = if config.log.is_json { LogFormat::Json } else { LogFormat::Text };
    let logging = match Logging::start(&config.log.filter, format, config.log.audit_file.as_deref()) {
        Ok(logging) => logging,
        Err(error) => return refused(error),
    };
    log_configuration(&config, &unknown);
    resources::log_unoptimized_build();
    resources::log_memory(&config);
    if let Some(warning) = merge::ignored_listen(args, &config) {
        tracing::warn!("{warning}");
    }
    resources::raise_open_files();
    ottla_store::stalls::set_threshold(Duration::from_millis(config.log.stall_millis.unwrap_or(0)));
    match tokio::runtime::Builder::new_current_thread().enable_all().build() {
        Ok(runtime) => {
            runtime.block_on(roles::serve(&config, &logging, started)).err().unwrap_or(ExitCode::SUCCESS)
        }
        Err(error) => failed(&format!("cannot start: {error}")),
    }
}

fn refused(error: BadConfig) -> ExitCode {
    eprintln!("ottla: {}", escape_lines(&error.to_string()));
    ExitCode::from(BAD_CONFIG)
}

fn failed(why: &str) -> ExitCode {
    say_last(why);
    ExitCode::FAILURE
}

fn log_configuration(config: &Config, unknown: &[String]) {
    if !unknown.is_empty() {
        tracing::warn!(variables = unknown.join(", "), "unknown environment variables are ignored");
    }
    if !config.ignored.is_empty() {
        let keys = config.ignored.keys().cloned().collect::<Vec<_>>().join(", ");
        tracing::info!(keys, "these Kafka settings do not apply to Ottla and are ignored");
    }
    if let Some(requested) = config
        .broker
        .get("default.replication.factor")
        .filter(|factor| factor.trim() != "1" && config.bucket.is_none())
    {
        tracing::warn!(
            requested,
            "the replication factor is 1: there is only one node, so its disk holds the only copy"
        );
    }
}
