//! The outboxes that the leader relays.

use super::{Labels, MetricsEncoder};
use ottla_outbox::status::{State, Status};
use std::fmt;

pub(super) fn write(outboxes: &[Status], encoder: &mut MetricsEncoder<'_>) -> fmt::Result {
    let states = outboxes.iter().flat_map(|outbox| {
        State::ALL.map(|(state, name)| {
            (
                vec![("outbox", outbox.name.as_str().into()), ("state", name.into())],
                u32::from(outbox.state == state),
            )
        })
    });
    encoder.gauges("ottla_outbox_state", "1 for the current state of each outbox", states)?;
    encoder.gauges(
        "ottla_outbox_lag_seconds",
        "How long a committed row may have been waiting to be published",
        series(outboxes, |outbox| Some(outbox.lag_ms as f64 / 1000.0)),
    )?;
    encoder.gauges(
        "ottla_outbox_lag_bytes",
        "WAL of the database that the outbox has yet to handle",
        series(outboxes, |outbox| outbox.lag_bytes.map(u64::cast_signed)),
    )?;
    encoder.gauges(
        "ottla_outbox_retained_wal_bytes",
        "WAL that the database keeps for the outbox's replication slot",
        series(outboxes, |outbox| outbox.retained_wal_bytes.map(u64::cast_signed)),
    )?;
    encoder.gauges(
        "ottla_outbox_withheld_inputs",
        "Topics that are not served, counted for each group whose positions in the database may not match",
        series(outboxes, |outbox| Some(outbox.withheld_inputs.cast_signed())),
    )?;
    encoder.counters(
        "ottla_outbox_records",
        "Records that the outbox has committed",
        series(outboxes, |outbox| Some(outbox.records)),
    )?;
    encoder.counters(
        "ottla_outbox_recoveries",
        "Times that the outbox has recovered from its table",
        series(outboxes, |outbox| Some(outbox.recoveries)),
    )
}

fn series<V>(outboxes: &[Status], value: fn(&Status) -> Option<V>) -> impl Iterator<Item = (Labels<'_>, V)> {
    outboxes
        .iter()
        .filter_map(move |outbox| Some((vec![("outbox", outbox.name.as_str().into())], value(outbox)?)))
}
