//! What one scrape of a node says about its role and its early acknowledgements.

use crate::rest::Endpoint;

pub(super) struct Metrics {
    text: String,
}

impl Metrics {
    pub(super) fn scrape(console: &Endpoint) -> Result<Metrics, String> {
        Ok(Metrics { text: console.get("/metrics")?.as_str().unwrap_or_default().to_owned() })
    }

    pub(super) fn is_leader(&self) -> bool {
        self.value("ottla_is_leader") == Some(1)
    }

    /// The node id of the leader's witness, or -1. A build without witnesses lacks the gauge.
    pub(super) fn witness(&self) -> Option<i64> {
        self.value("ottla_early_ack_witness")
    }

    /// A node that is changing its role lacks this counter and the next.
    pub(super) fn early_acks(&self) -> Option<i64> {
        self.value("ottla_early_acks_total")
    }

    pub(super) fn refused_commits(&self) -> Option<i64> {
        self.value("ottla_early_ack_refused_commits_total")
    }

    /// The transactional ids whose steps are acknowledged early.
    pub(super) fn early_ids(&self) -> impl Iterator<Item = &str> {
        let rows = self.text.lines().filter(|line| line.starts_with("ottla_early_ack_producer{"));
        rows.filter_map(|line| line.split('"').nth(1))
    }

    fn value(&self, name: &str) -> Option<i64> {
        self.text.lines().find_map(|line| line.strip_prefix(name)?.strip_prefix(' ')?.parse().ok())
    }
}
