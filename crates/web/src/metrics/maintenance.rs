//! Figures of the leader's background jobs.

use super::MetricsEncoder;
use crate::maintenance::{JobKind, Maintenance};
use ottla_broker::Metrics;
use std::fmt;

pub(super) fn write(metrics: &Metrics, encoder: &mut MetricsEncoder<'_>) -> fmt::Result {
    let Maintenance { kinds, quarantined_runs, .. } = Maintenance::of(metrics);
    let by_kind = |figure: fn(&JobKind) -> u64| {
        kinds.iter().map(move |row| (vec![("kind", row.kind.into())], figure(row)))
    };
    encoder.counters(
        "ottla_maintenance_jobs",
        "Completed maintenance jobs",
        by_kind(|row| row.finished_jobs),
    )?;
    encoder.counters(
        "ottla_maintenance_written_bytes",
        "Bytes written into runs by maintenance jobs",
        by_kind(|row| row.written_bytes),
    )?;
    encoder.gauges(
        "ottla_maintenance_running_jobs",
        "Maintenance jobs in progress",
        by_kind(|row| row.running_jobs),
    )?;
    encoder.gauges(
        "ottla_maintenance_debt_bytes",
        "Bytes that are due for maintenance but not yet processed",
        by_kind(|row| row.debt_bytes),
    )?;
    encoder.gauge(
        "ottla_quarantined_runs",
        "Damaged runs that maintenance jobs skip",
        quarantined_runs.len() as u64,
    )
}
