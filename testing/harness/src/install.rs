//! `cargo xtask install`: installs stock clients or Apache Kafka below target/, for scripts in other languages. The
//! drivers install what they need by themselves.

use crate::e2e::clients;
use crate::launch::kafka;

/// What to install.
#[derive(clap::Args)]
pub struct Options {
    /// Clients of e2e/clients.toml, or `kafka` for the broker.
    #[arg(required = true)]
    names: Vec<String>,
}

pub(crate) fn run(options: &Options) -> Result<(), String> {
    options.names.iter().try_for_each(|name| match name.as_str() {
        "kafka" => kafka::fetch().map(drop),
        client => clients::prepare(client),
    })
}
