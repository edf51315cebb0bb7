//! `ottla doctor`: the mistakes that the broker has noticed in applications.

use crate::arguments::position::{now_ms, parse_time, time_text};
use crate::connection::console::{self, Console};
use crate::connection::{ClusterAccess, Connect};
use crate::failure::Failure;
use crate::output::advice::with_connection;
use crate::output::out::{Out, counted};
use clap::Args;
use ottla_client::Node;
use ottla_doctor::{Coverage, Finding, RETENTION_MS};
use ottla_wire::messages::MetadataRequest;
use serde_json::{Value, json};

/// Show mistakes that prevent applications from processing each record exactly once.
///
/// The broker watches how clients use transactions, offsets and fetches, and keeps its findings for an hour. A warning
/// is almost certainly a bug. A note is worth checking, but a correct application can behave the same way.
///
/// The exit status is 1 if there is a warning, and 2 if the findings cannot be read.
#[derive(Args)]
pub(crate) struct Doctor {
    #[command(flatten)]
    connect: Connect,
    /// Address or URL of any node's console [default: port 9080 if the bootstrap server uses port 9092]
    #[arg(long, value_name = "HOST:PORT")]
    http: Option<String>,
    /// Also exit with status 1 if there are notes.
    #[arg(long)]
    strict: bool,
    /// Only show findings that occurred at or after this time, such as -10m or 2026-01-31T12:00Z.
    #[arg(long, value_name = "TIME", allow_hyphen_values = true, value_parser = parse_time)]
    since: Option<i64>,
    /// Hide the findings of other consumer groups. Findings that name no group remain.
    #[arg(long)]
    group: Option<String>,
}

impl Doctor {
    pub(crate) async fn run(self, out: &mut Out) -> Result<(), Failure> {
        let read = async { read_page(&self.connect.access()?, self.http.as_deref()).await };
        let mut page = read.await.map_err(Failure::into_unreadable)?;
        let mut findings = parse(&page)?;
        let mut checked = serde_json::from_value::<Coverage>(page["checked"].clone()).ok();
        findings.retain(|finding| Some(finding.last_seen_ms) >= self.since);
        if let Some(group) = &self.group {
            findings.retain(|finding| finding.group.as_ref().is_none_or(|own| own == group));
            checked.iter_mut().for_each(|checked| checked.retain_groups(|one| one == group));
        }
        if self.connect.is_json() {
            page["findings"] = json!(findings);
            page["checked"] = json!(checked);
            out.json(&page)?;
        } else if findings.is_empty() {
            if let Some(checked) = checked {
                out.line(checked.describe(time_text))?;
            }
            match self.since.filter(|since| now_ms() - since < RETENTION_MS) {
                Some(since) => out.line(format!("No findings since {}.", time_text(since)))?,
                None => out.line("No findings in the last hour.")?,
            }
        } else {
            print(&findings, out)?;
        }
        let warnings = findings.iter().filter(|finding| finding.is_warning()).count();
        if warnings == 0 && (findings.is_empty() || !self.strict) {
            return Ok(());
        }
        let notes = findings.len() - warnings;
        Err(Failure::new(format!("found {} and {}", counted(warnings, "warning"), counted(notes, "note"))))
    }
}

/// The JSON of the findings. `http` is the address of the console, if the user has given it.
pub(crate) async fn read_page(cluster: &ClusterAccess, http: Option<&str>) -> Result<Value, Failure> {
    find_console(cluster, http).await?.get("/findings", &[]).await
}

pub(super) async fn find_console(cluster: &ClusterAccess, http: Option<&str>) -> Result<Console, Failure> {
    let give_address = "Specify the address of the broker's console with --http HOST:PORT.";
    let address = http.map(str::to_owned).or_else(|| console::default_address(&cluster.addresses));
    let address = address
        .ok_or_else(|| Failure::usage("the address of the console is unknown").remedy(give_address))?;
    let console = Console::new(&address, &cluster.properties, cluster.request_timeout())?;
    if http.is_none() {
        // The default port may belong to another broker, whose empty list would wrongly suggest that all is well.
        let request = MetadataRequest { topics: Some(Vec::new()), ..Default::default() };
        let cluster_id = cluster.client().await?.call(Node::Any, request).await?.cluster_id;
        if console.get("/", &[]).await?["cluster_id"].as_str() != cluster_id.as_deref() {
            return Err(Failure::new(format!("the console at {address} belongs to another cluster"))
                .remedy(give_address));
        }
    }
    Ok(console)
}

pub(crate) fn parse(page: &Value) -> Result<Vec<Finding>, Failure> {
    serde_json::from_value(page["findings"].clone()).map_err(|error| {
        Failure::unreadable(format!("the broker's findings cannot be read: {error}"))
            .remedy("Run this command with the same Ottla version as the broker.")
    })
}

pub(crate) fn print(findings: &[Finding], out: &mut Out) -> Result<(), Failure> {
    for (number, finding) in findings.iter().enumerate() {
        if number > 0 {
            out.line("")?;
        }
        finding.lines().iter().try_for_each(|line| out.line(with_connection(line)))?;
    }
    Ok(())
}
