//! `ottla cluster log-levels`: the levels of the loggers of running brokers (KIP-412).

use super::chosen_brokers;
use crate::admin::configs::Resource;
use crate::failure::Failure;
use crate::output::out::{Out, numbers};
use clap::Args;
use ottla_admin::configs::{LOG_LEVELS, ROOT_LOGGER};
use ottla_client::Client;
use ottla_wire::ErrorCode;
use serde_json::json;

/// Show or change the log levels of running brokers. A change lasts until the broker restarts.
#[derive(Args)]
pub(super) struct LogLevels {
    /// Only show loggers whose names contain one of these strings.
    #[arg(value_name = "LOGGER", conflicts_with_all = ["set", "delete"])]
    names: Vec<String>,
    /// Set a logger to trace, debug, info, warn, error or fatal; a level on its own sets the root logger. May be
    /// repeated.
    #[arg(long, value_name = "[LOGGER=]LEVEL", value_parser = logger_and_level)]
    set: Vec<(String, String)>,
    /// Reset a logger to its inherited level; may be repeated.
    #[arg(long, value_name = "LOGGER")]
    delete: Vec<String>,
    /// A single broker's id [default: all]
    #[arg(long, value_name = "ID", allow_negative_numbers = true)]
    broker: Option<i32>,
}

fn logger_and_level(text: &str) -> Result<(String, String), String> {
    let (logger, level) = text.rsplit_once('=').unwrap_or((ROOT_LOGGER, text));
    match LOG_LEVELS.into_iter().find(|known| known.eq_ignore_ascii_case(level)) {
        Some(level) => Ok((logger.to_owned(), level.to_owned())),
        None => {
            Err(format!("expected LEVEL or LOGGER=LEVEL, where LEVEL is one of {}", LOG_LEVELS.join(", ")))
        }
    }
}

impl LogLevels {
    pub(super) async fn run(self, client: &Client, json: bool, out: &mut Out) -> Result<(), Failure> {
        let ids = chosen_brokers(client, self.broker).await?;
        if self.set.is_empty() && self.delete.is_empty() {
            return self.print(client, &ids, json, out).await;
        }
        for (done, id) in ids.iter().enumerate() {
            self.alter(client, *id).await.map_err(|failure| match done {
                0 => failure,
                _ => failure
                    .also(&format!("These brokers already have the new levels: {}.", numbers(&ids[..done]))),
            })?;
        }
        let noun = if ids.len() == 1 { "broker" } else { "brokers" };
        match json {
            true => Ok(out.json(&json!({ "brokers": ids, "altered": true }))?),
            false => {
                Ok(out
                    .line(format!("log levels of {noun} {} altered until the next restart", numbers(&ids)))?)
            }
        }
    }

    async fn alter(&self, client: &Client, id: i32) -> Result<(), Failure> {
        let resource = Resource::Loggers(id);
        match resource.alter(client, &self.set, &self.delete).await {
            Err(failure) if failure.code() == Some(ErrorCode::INVALID_CONFIG) => {
                let names = self.set.iter().map(|(name, _)| name).chain(&self.delete);
                resource.describe_with(client, &names.cloned().collect::<Vec<_>>()).await?;
                Err(failure)
            }
            outcome => outcome,
        }
    }

    async fn print(&self, client: &Client, ids: &[i32], json: bool, out: &mut Out) -> Result<(), Failure> {
        let mut objects = Vec::new();
        for id in ids {
            let mut loggers = Resource::Loggers(*id).describe(client).await?;
            loggers
                .retain(|one| self.names.is_empty() || self.names.iter().any(|name| one.name.contains(name)));
            loggers.sort_by_key(|one| one.name != ROOT_LOGGER);
            objects.extend(
                loggers.iter().map(|one| json!({ "broker": id, "logger": one.name, "level": one.value })),
            );
        }
        Ok(out.objects(json, &["broker", "logger", "level"], &objects)?)
    }
}
