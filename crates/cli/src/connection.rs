//! How a command reaches a running cluster: its addresses, TLS and the login, and the pages of a broker.

pub(crate) mod bootstrap;
pub(crate) mod console;
pub(crate) mod metrics_page;
pub(crate) mod security;

use crate::failure::Failure;
use crate::output::out::OutputFlags;
use crate::output::terminal::say;
use clap::Args;
use ottla_client::{Client, Options, Outage, Security};
use std::time::Duration;

/// The cluster, and the form of the output.
#[derive(Args)]
pub(crate) struct Connect {
    /// Brokers to connect to first, as HOST:PORT, separated by commas [default: bootstrap.servers of
    /// --command-config, else 127.0.0.1:9092]
    #[arg(
        short = 'b',
        long,
        global = true,
        value_name = "HOST:PORT",
        env = "OTTLA_BOOTSTRAP_SERVER",
        help_heading = "Cluster"
    )]
    pub(crate) bootstrap_server: Option<String>,
    /// How long to retry while no broker answers, in seconds; 0 fails at once.
    #[arg(long, global = true, value_name = "SECONDS", env = "OTTLA_TIMEOUT", default_value_t = DEFAULT_TIMEOUT_SECONDS, allow_negative_numbers = true, help_heading = "Cluster")]
    pub(crate) timeout: u32,
    #[command(flatten)]
    pub(crate) output: OutputFlags,
    #[command(flatten)]
    pub(crate) security: security::SecurityFlags,
}

pub(crate) const DEFAULT_TIMEOUT_SECONDS: u32 = 30;

impl Connect {
    pub(crate) async fn client(&self) -> Result<Client, Failure> {
        let request_seconds = if self.timeout == 0 { DEFAULT_TIMEOUT_SECONDS } else { self.timeout };
        let mut properties = self.security.properties()?;
        let addresses = bootstrap::addresses(self.bootstrap_server.as_deref(), &mut properties)?;
        let options = Options {
            client_id: properties.get("client.id").map_or("ottla-cli", String::as_str).to_owned(),
            request_timeout: Duration::from_secs(request_seconds.into()),
            // Some retries are part of normal operation, such as those for a topic that is being created.
            patience: Duration::from_secs(self.timeout.max(1).into()),
            security: Security::from_properties(&properties)?,
            wait_for_broker: (self.timeout > 0).then_some(report_outage),
        };
        Ok(Client::connect_with(&addresses, options).await?)
    }

    pub(crate) fn is_json(&self) -> bool {
        self.output.is_json()
    }
}

fn report_outage(event: Outage<'_>) {
    match event {
        Outage::Start(error, limit) => say(format!("{error}; retrying for up to {} s", limit.as_secs())),
        Outage::End => say("connected"),
    }
}
