//! `ottla cluster connections`. Kafka's protocol has no request for them, so it reads the console. It opens no Kafka
//! connection, and so also works when `max.connections` is reached.

use crate::connection::console::Console;
use crate::connection::{Connect, DEFAULT_TIMEOUT_SECONDS, bootstrap};
use crate::failure::Failure;
use crate::output::out::Out;
use clap::Args;
use serde_json::Value;
use std::time::Duration;

/// List the open connections of one Ottla node, the oldest first.
#[derive(Args)]
pub(super) struct Connections {
    /// Only those whose principal, address, listener, client id or library contains this.
    #[arg(value_name = "TEXT")]
    filter: Option<String>,
    /// The address or URL of the node's console [default: port 9080 of a bootstrap server on port 9092]
    #[arg(long, value_name = "HOST:PORT")]
    http: Option<String>,
}

impl Connections {
    pub(super) async fn run(&self, connect: &Connect, out: &mut Out) -> Result<(), Failure> {
        let mut properties = connect.security.properties()?;
        let brokers = bootstrap::addresses(connect.bootstrap_server.as_deref(), &mut properties)?;
        let address = self.http.clone().or_else(|| default_address(&brokers)).ok_or_else(|| {
            Failure::usage("the address of the broker's console is unknown")
                .remedy("Give it with --http HOST:PORT.")
        })?;
        let seconds = if connect.timeout == 0 { DEFAULT_TIMEOUT_SECONDS } else { connect.timeout };
        let console = Console::new(&address, &properties, Duration::from_secs(seconds.into()))?;
        let query = [("q", self.filter.as_deref().unwrap_or_default()), ("count", "all")];
        let mut page = console.get("/connections", &query).await?;
        let Some(Value::Array(mut rows)) = page.get_mut("connections").map(Value::take) else {
            return Err(Failure::new(format!("{address} sent no list of connections")));
        };
        for row in rows.iter_mut().filter_map(Value::as_object_mut) {
            let age_ms = row.remove("age_ms").and_then(|age| age.as_i64());
            row.insert("age_seconds".to_owned(), age_ms.map(|millis| millis / 1000).into());
        }
        let columns = ["principal", "address", "listener", "client_id", "software", "age_seconds"];
        Ok(out.objects(connect.is_json(), &columns, &rows)?)
    }
}

/// With another Kafka port, port 9080 would probably belong to another broker.
fn default_address(brokers: &str) -> Option<String> {
    let first = brokers.split(',').next()?;
    let host = first.strip_suffix(":9092").or((!first.contains(':')).then_some(first))?;
    Some(format!("{host}:9080"))
}
