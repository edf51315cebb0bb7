//! `ottla health`: the readiness check for images without an HTTP client.

use crate::connection::{metrics_page, plain_http};
use crate::failure::Failure;
use crate::output::out::{Out, OutputFlags};
use ottla_node::Http;
use serde_json::{Value, json};
use std::time::{Duration, Instant};

/// Longer than the broker waits for its log.
const REQUEST_TIMEOUT: Duration = Duration::from_secs(8);
const RETRY_INTERVAL: Duration = Duration::from_millis(50);

/// Check that a broker is ready and its log accepts records. Exits with status 0 if so, and 1 otherwise.
///
/// A spare that is ready to take over passes too, and prints `spare`.
#[derive(clap::Args)]
pub(crate) struct Health {
    /// The broker's HTTP address.
    #[arg(long, value_name = "HOST:PORT", env = "OTTLA_HTTP", default_value = Http::DEFAULT)]
    http: Http,
    /// The broker's metrics address, to query instead of --http [default: OTTLA_METRICS, if --http is off or left at
    /// its default]
    #[arg(long, value_name = "HOST:PORT")]
    metrics: Option<Http>,
    /// Keep retrying for this long, to wait for a broker that is starting.
    #[arg(long, value_name = "SECONDS", default_value_t = 0)]
    wait: u64,
    #[command(flatten)]
    output: OutputFlags,
}

impl Health {
    pub(crate) fn run(self, out: &mut Out) -> Result<(), Failure> {
        let http = self.http.into_address();
        let is_chosen = http.as_ref().is_some_and(|address| address != Http::DEFAULT);
        let of_environment = metrics_page::address_in_environment().filter(|_| !is_chosen);
        let Some(address) = &self.metrics.and_then(Http::into_address).or(of_environment).or(http) else {
            return Err(Failure::new(
                "the check needs the broker's HTTP address, but --http or OTTLA_HTTP is off; use --metrics instead",
            ));
        };
        let begun = Instant::now();
        let status = loop {
            match check(address) {
                Ok(status) => break status,
                Err(why) if begun.elapsed().as_secs() >= self.wait => {
                    return Err(Failure::new(format!("the broker at http://{address} is not ready: {why}")));
                }
                Err(_) => std::thread::sleep(RETRY_INTERVAL),
            }
        };
        Ok(if self.output.is_json() { out.json(&json!({ "status": status })) } else { out.line(status) }?)
    }
}

fn check(address: &str) -> Result<&'static str, String> {
    let (status, body) = plain_http::get(&format!("http://{address}/ready?spare=ok"), REQUEST_TIMEOUT)?;
    if !status.is_success() {
        return Err(body);
    }
    let is_spare = serde_json::from_str::<Value>(&body).is_ok_and(|body| body["status"] == "spare");
    Ok(if is_spare { "spare" } else { "ready" })
}
