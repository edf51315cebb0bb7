//! The state of the background jobs, for the overview and for `/metrics`.

use ottla_broker::{JobMetrics, Metrics};
use serde::Serialize;

/// What the leader knows about its jobs. Counts begin when it starts to lead.
#[derive(Serialize)]
pub(crate) struct Maintenance {
    pub(crate) kinds: [JobKind; 5],
    /// Produce requests that were slowed down.
    pub(crate) throttled_requests: u64,
    /// Produce requests that were held until there was room.
    pub(crate) waited_requests: u64,
    pub(crate) quarantined_runs: Vec<u64>,
}

/// The figures of one kind of job.
#[derive(Serialize)]
pub(crate) struct JobKind {
    pub(crate) kind: &'static str,
    #[serde(skip)]
    pub(crate) purpose: &'static str,
    pub(crate) debt_bytes: u64,
    pub(crate) running_jobs: u64,
    pub(crate) finished_jobs: u64,
    pub(crate) written_bytes: u64,
}

impl Maintenance {
    pub(crate) fn of(metrics: &Metrics) -> Maintenance {
        let jobs = &metrics.maintenance;
        Maintenance {
            kinds: [
                JobKind::of("flush", "Moves the tail of the log into runs", &jobs.flush),
                JobKind::of("merge", "Merges small parts into larger ones", &jobs.merge),
                JobKind::of("compaction", "Removes superseded records", &jobs.compaction),
                JobKind::of("reclaim", "Frees dead space in runs", &jobs.reclaim),
                JobKind::of("erasure", "Removes deleted records from storage", &jobs.erasure),
            ],
            throttled_requests: metrics.throttled.get(),
            waited_requests: metrics.waited.get(),
            quarantined_runs: jobs.quarantined(),
        }
    }
}

impl JobKind {
    fn of(kind: &'static str, purpose: &'static str, metrics: &JobMetrics) -> JobKind {
        JobKind {
            kind,
            purpose,
            debt_bytes: metrics.debt_bytes.get(),
            running_jobs: metrics.running.get(),
            finished_jobs: metrics.jobs.get(),
            written_bytes: metrics.written_bytes.get(),
        }
    }
}
