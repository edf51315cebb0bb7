//! How a command reaches a running cluster: its addresses, TLS and the login, and the pages of a broker.

pub(crate) mod bootstrap;
pub(crate) mod channel;
pub(crate) mod console;
pub(crate) mod metrics_page;
pub(crate) mod plain_http;
pub(crate) mod security;

use crate::failure::{Failure, name_principal};
use crate::output::out::OutputFlags;
use crate::output::terminal::say;
use clap::Args;
use ottla_client::{Client, Options, Outage, Properties, Security};
use std::time::Duration;

/// The cluster, and the form of the output.
#[derive(Args)]
pub(crate) struct Connect {
    /// Comma-separated HOST:PORT list of bootstrap brokers [default: bootstrap.servers from --command-config, otherwise
    /// 127.0.0.1:9092]
    #[arg(
        short = 'b',
        long,
        global = true,
        value_name = "HOST:PORT",
        env = "OTTLA_BOOTSTRAP_SERVER",
        help_heading = "Cluster"
    )]
    pub(crate) bootstrap_server: Option<String>,
    /// How long to keep retrying while no broker responds, in seconds; 0 fails immediately.
    #[arg(long, global = true, value_name = "SECONDS", env = "OTTLA_TIMEOUT", default_value_t = DEFAULT_TIMEOUT_SECONDS, allow_negative_numbers = true, help_heading = "Cluster")]
    pub(crate) timeout: u32,
    #[command(flatten)]
    pub(crate) output: OutputFlags,
    #[command(flatten)]
    pub(crate) security: security::SecurityFlags,
}

pub(crate) const DEFAULT_TIMEOUT_SECONDS: u32 = 30;

/// The flags for a cluster, with their files read. A file may be a pipe, so a command reads them once.
#[derive(Clone)]
pub(crate) struct ClusterAccess {
    /// The bootstrap servers, separated by commas.
    pub(crate) addresses: String,
    pub(crate) properties: Properties,
    pub(crate) timeout_seconds: u32,
}

impl Connect {
    pub(crate) async fn client(&self) -> Result<Client, Failure> {
        self.access()?.client().await
    }

    pub(crate) fn access(&self) -> Result<ClusterAccess, Failure> {
        let mut properties = self.security.properties()?;
        let has_servers = self.bootstrap_server.is_some() || properties.contains_key("bootstrap.servers");
        let file_without_servers = self.security.command_config().filter(|_| !has_servers);
        if let Some(path) = file_without_servers {
            bootstrap::check_file_without_servers(path, &properties)?;
        }
        let addresses = bootstrap::addresses(self.bootstrap_server.as_deref(), &mut properties)?;
        if let Some(path) = file_without_servers {
            say(format!("{} does not set bootstrap.servers; using {addresses}", path.display()));
        }
        if let Some(principal) = security::principal(&properties) {
            name_principal(principal);
        }
        Ok(ClusterAccess { addresses, properties, timeout_seconds: self.timeout })
    }

    pub(crate) fn is_json(&self) -> bool {
        self.output.is_json()
    }
}

impl ClusterAccess {
    pub(crate) async fn client(&self) -> Result<Client, Failure> {
        let options = Options {
            client_id: self.properties.get("client.id").map_or("ottla-cli", String::as_str).to_owned(),
            request_timeout: self.request_timeout(),
            // Some retries are part of normal operation, such as those for a topic that is being created.
            patience: Duration::from_secs(self.timeout_seconds.max(1).into()),
            security: Security::from_properties(&self.properties)?,
            wait_for_broker: (self.timeout_seconds > 0).then_some(report_outage),
        };
        Ok(Client::connect_with(&self.addresses, options).await?)
    }

    pub(crate) fn request_timeout(&self) -> Duration {
        let seconds = if self.timeout_seconds == 0 { DEFAULT_TIMEOUT_SECONDS } else { self.timeout_seconds };
        Duration::from_secs(seconds.into())
    }

    /// The same without SASL.
    pub(crate) fn without_login(&self) -> Result<ClusterAccess, Failure> {
        let (has_tls, _) = Security::protocol(&self.properties)?;
        let mut access = self.clone();
        access
            .properties
            .insert("security.protocol".to_owned(), if has_tls { "SSL" } else { "PLAINTEXT" }.to_owned());
        Ok(access)
    }
}

fn report_outage(event: Outage<'_>) {
    match event {
        Outage::Start(error, limit) => say(format!("{error}; retrying for up to {} s", limit.as_secs())),
        Outage::End => say("connected"),
    }
}
