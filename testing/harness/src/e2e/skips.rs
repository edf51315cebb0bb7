//! The table of expected skips. Without it, a scenario that a client program has lost would pass as skipped.

use super::clients::{Mark, Verdict};
use crate::{files, process};
use serde::Deserialize;

const FILE: &str = "e2e/expected-skips.toml";
/// The brokers that the runner starts.
const TARGETS: [&str; 5] = ["ottla", "ottla-secured", "ottla-mtls", "ottla-bucket", "kafka"];

#[derive(Deserialize)]
#[serde(deny_unknown_fields)]
struct Entry {
    clients: Vec<String>,
    scenarios: Vec<String>,
    against: Vec<String>,
    reason: String,
}

#[derive(Deserialize)]
struct Table {
    skip: Vec<Entry>,
}

/// The expected skips against one broker.
pub(super) struct ExpectedSkips {
    entries: Vec<Entry>,
}

impl ExpectedSkips {
    pub(super) fn load(against: &str) -> Result<ExpectedSkips, String> {
        let text = files::read(&process::root().join(FILE))?;
        let mut entries = toml::from_str::<Table>(&text).map_err(|e| format!("{FILE}: {e}"))?.skip;
        let target = if TARGETS.contains(&against) { against } else { "ottla" };
        entries.retain(|entry| entry.against.iter().any(|name| name == target));
        Ok(ExpectedSkips { entries })
    }

    /// Turns a verdict of a client into a failure if the table contradicts it.
    pub(super) fn judge(&self, client: &str, scenario: &str, verdict: Verdict) -> Verdict {
        let entry = self.entries.iter().find(|entry| {
            entry.clients.iter().any(|name| name == client)
                && entry.scenarios.iter().any(|name| name == scenario)
        });
        let detail = match (verdict.mark, entry) {
            (Mark::Cannot, None) => format!("skipped, which {FILE} does not expect: {}", verdict.detail),
            (Mark::Pass, Some(entry)) => format!("ran, but {FILE} expects a skip: {}", entry.reason),
            _ => return verdict,
        };
        Verdict::new(Mark::Fail, detail)
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::e2e::{SCENARIOS, clients};

    #[test]
    fn an_unexpected_skip_fails_and_so_does_an_expected_skip_that_runs() {
        for against in TARGETS.into_iter().chain(["127.0.0.1:9092"]) {
            let skips = ExpectedSkips::load(against).unwrap();
            let judged = |client, mark| skips.judge(client, "admin", Verdict::new(mark, "")).mark;
            assert_eq!(judged("java", Mark::Pass), Mark::Pass);
            assert_eq!(judged("java", Mark::Cannot), Mark::Fail);
            assert_eq!(judged("kcat", Mark::Cannot), Mark::Cannot);
            assert_eq!(judged("kcat", Mark::Pass), Mark::Fail);
            assert_eq!(judged("kcat", Mark::Fail), Mark::Fail);
        }
    }

    #[test]
    fn the_table_names_only_what_exists() {
        for entry in TARGETS.into_iter().flat_map(|against| ExpectedSkips::load(against).unwrap().entries) {
            clients::load(&entry.clients).unwrap();
            assert!(entry.scenarios.iter().all(|name| SCENARIOS.contains(&name.as_str())));
            assert!(entry.against.iter().all(|name| TARGETS.contains(&name.as_str())));
        }
    }
}
