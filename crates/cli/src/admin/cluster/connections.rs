//! `ottla cluster connections`. Kafka's protocol has no request for them, so it reads the console. It opens no Kafka
//! connection, and so also works when `max.connections` is reached.

use crate::connection::Connect;
use crate::connection::console::{Console, default_address};
use crate::failure::Failure;
use crate::output::out::Out;
use crate::output::terminal::say;
use clap::Args;
use serde_json::Value;

/// List the open connections of one Ottla node, oldest first.
#[derive(Args)]
pub(super) struct Connections {
    /// Only list connections whose principal, address, listener, client id or client library contains this text.
    #[arg(value_name = "TEXT")]
    filter: Option<String>,
    /// Address or URL of the node's console [default: port 9080 if the bootstrap server uses port 9092]
    #[arg(long, value_name = "HOST:PORT")]
    http: Option<String>,
}

impl Connections {
    pub(super) async fn run(&self, connect: &Connect, out: &mut Out) -> Result<(), Failure> {
        let cluster = connect.access()?;
        let address = self.http.clone().or_else(|| default_address(&cluster.addresses)).ok_or_else(|| {
            Failure::usage("the address of the broker's console is unknown")
                .remedy("Specify it with --http HOST:PORT.")
        })?;
        let console = Console::new(&address, &cluster.properties, cluster.request_timeout())?;
        let query = [("q", self.filter.as_deref().unwrap_or_default()), ("count", "all")];
        let mut page = console.get("/connections", &query).await?;
        let Some(Value::Array(mut rows)) = page.get_mut("connections").map(Value::take) else {
            return Err(Failure::new(format!("{address} did not return a list of connections")));
        };
        if let Some(others) = page["other_nodes"].as_array().filter(|others| !others.is_empty()) {
            let others = Vec::from_iter(others.iter().map(Value::to_string)).join(", ");
            say(format!(
                "these are only the connections of node {}; ask the other nodes ({others}) with --http, each at its \
                 own address",
                page["node_id"]
            ));
        }
        for row in rows.iter_mut().filter_map(Value::as_object_mut) {
            let age_ms = row.remove("age_ms").and_then(|age| age.as_i64());
            row.insert("age_seconds".to_owned(), age_ms.map(|millis| millis / 1000).into());
        }
        let columns = ["principal", "address", "listener", "client_id", "software", "age_seconds"];
        Ok(out.objects(connect.is_json(), &columns, &rows)?)
    }
}
