//! Debian's Prometheus, with the shipped alert rules.

use crate::files;
use crate::process::{self, Guard, ReservedPort};
use crate::rest::Endpoint;
use serde_json::{Value, json};
use std::collections::{BTreeMap, BTreeSet};
use std::path::{Path, PathBuf};
use std::process::Command;
use std::time::Duration;

pub(super) const SCRAPE_INTERVAL: Duration = Duration::from_secs(10);
const START_LIMIT: Duration = Duration::from_secs(120);

/// The result of a query: the labels and the value of each series.
pub(super) type Series = BTreeMap<BTreeMap<String, String>, f64>;

fn home() -> PathBuf {
    process::built("tools/prometheus")
}

fn binary() -> PathBuf {
    home().join("usr/bin/prometheus")
}

/// Unpacks the package. Installing it would start a server that listens on all addresses.
pub(super) fn install() -> Result<(), String> {
    if binary().exists() {
        return Ok(());
    }
    files::create_folder(&home())?;
    let script = "apt-get update -qq && apt-get download -qq prometheus && dpkg --extract prometheus_*.deb .";
    process::run(&home(), &["sh", "-c", script])
}

/// Runs the unit tests of the alert rules.
pub(super) fn test_rules() -> Result<String, String> {
    let promtool = home().join("usr/bin/promtool").display().to_string();
    let folder = process::root().join("integrations/grafana");
    process::run(&folder, &[&promtool, "test", "rules", "alerts.test.yml"])?;
    Ok("the expected alerts have fired".to_owned())
}

/// A server, which is stopped when this is dropped.
pub(super) struct Prometheus {
    _guard: Guard,
    _port: ReservedPort,
    api: Endpoint,
}

impl Prometheus {
    /// Scrapes these ports of 127.0.0.1.
    pub(super) fn start(folder: &Path, targets: &[u16]) -> Result<Prometheus, String> {
        let interval = format!("{}s", SCRAPE_INTERVAL.as_secs());
        let targets: Vec<String> = targets.iter().map(|port| process::local(*port).to_string()).collect();
        // JSON is YAML.
        let configuration = json!({
            "global": { "scrape_interval": interval, "evaluation_interval": interval },
            "rule_files": [process::root().join("integrations/grafana/alerts.yml")],
            "scrape_configs": [{ "job_name": "ottla", "static_configs": [{ "targets": targets }] }],
        });
        files::write(&folder.join("prometheus.yml"), configuration.to_string())?;
        let port = ReservedPort::new()?;
        let address = process::local(port.number);
        let mut command = Command::new(binary());
        command.current_dir(folder).arg(format!("--web.listen-address={address}"));
        command.args(["--config.file=prometheus.yml", "--storage.tsdb.path=prometheus"]);
        command.stderr(files::append(&folder.join("prometheus.log"))?);
        let mut guard = Guard::start(&mut command)?;
        let api = Endpoint::new(address, "/api/v1");
        guard
            .await_ready(START_LIMIT, || api.get("/query?query=up").map(drop))
            .map_err(|why| format!("Prometheus {why}"))?;
        Ok(Prometheus { _guard: guard, _port: port, api })
    }

    /// The series of this moment, without their names.
    pub(super) fn query(&self, expression: &str) -> Result<Series, String> {
        let encoded: String = expression.bytes().map(|byte| format!("%{byte:02X}")).collect();
        let response = self.api.get(&format!("/query?query={encoded}"))?;
        let series = |one: &Value| {
            let mut labels: BTreeMap<String, String> = serde_json::from_value(one["metric"].clone()).ok()?;
            labels.remove("__name__");
            Some((labels, one["value"][1].as_str()?.parse().ok()?))
        };
        let all = response["data"]["result"].as_array().and_then(|all| all.iter().map(series).collect());
        all.ok_or_else(|| format!("{expression} gives no vector: {response}"))
    }

    /// The alerts that have fired since the start.
    pub(super) fn fired(&self) -> Result<BTreeSet<String>, String> {
        let alerts =
            self.query(r#"count by (alertname) (count_over_time(ALERTS{alertstate="firing"}[1h]))"#)?;
        Ok(alerts.into_keys().flat_map(BTreeMap::into_values).collect())
    }
}
