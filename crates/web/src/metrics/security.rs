//! Figures of listeners, logins, authorization and quotas (S-402).

use super::{Labels, MetricsEncoder};
use ottla_broker::{Context, Counter, ListenerMetrics, ServedListener};
use std::fmt;

type ListenerCounter = fn(&ListenerMetrics) -> &Counter;

/// The counters of each listener. Those of logins have the names of Kafka's metrics.
const LISTENER_COUNTERS: [(&str, &str, ListenerCounter); 6] = [
    ("ottla_failed_tls_handshakes", "Failed TLS handshakes", |of| &of.failed_handshakes),
    ("ottla_successful_authentication", "Initial SASL authentications", |of| &of.successful_authentications),
    ("ottla_failed_authentication", "Failed initial SASL authentications", |of| &of.failed_authentications),
    ("ottla_successful_reauthentication", "SASL re-authentications", |of| &of.successful_reauthentications),
    ("ottla_failed_reauthentication", "Failed SASL re-authentications", |of| &of.failed_reauthentications),
    ("ottla_expired_connections_killed", "Connections whose SASL session had expired", |of| {
        &of.expired_connections
    }),
];

pub(super) fn listeners(all: &[ServedListener], encoder: &mut MetricsEncoder<'_>) -> fmt::Result {
    let open = |of: &ListenerMetrics| of.accepted.get().saturating_sub(of.closed.get());
    let rows = all.iter().map(|listener| (labels(listener), open(listener.metrics())));
    encoder.gauges("ottla_listener_connections", "Open connections per listener", rows)?;
    for (name, help, counter) in LISTENER_COUNTERS {
        let rows = all.iter().map(|listener| (labels(listener), counter(listener.metrics()).get()));
        encoder.counters(name, help, rows)?;
    }
    encoder.gauges(
        "ottla_certificate_expiry_timestamp_seconds",
        "Earliest expiry time of a listener's certificates, in seconds since the Unix epoch",
        all.iter().filter_map(|listener| Some((labels(listener), listener.certificate_expiry()?))),
    )
}

pub(super) fn access(broker: &Context, encoder: &mut MetricsEncoder<'_>) -> fmt::Result {
    let (allowed, denied) = broker.authorizations();
    encoder.counter("ottla_authorization_allowed", "Operations allowed by the authorizer", allowed)?;
    encoder.counter("ottla_authorization_denied", "Operations denied by the authorizer", denied)?;
    let by_quota =
        || broker.throttling().map(|(quota, throttling)| (vec![("quota", quota.into())], throttling));
    let counts = by_quota().map(|(labels, throttling)| (labels, throttling.count.get()));
    encoder.counters("ottla_throttled", "Requests and connections throttled by a quota", counts)?;
    let times = by_quota().map(|(labels, throttling)| (labels, throttling.millis.get()));
    encoder.counters("ottla_throttle_time_milliseconds", "Total throttle time imposed by quotas", times)
}

fn labels(listener: &ServedListener) -> Labels<'_> {
    vec![("listener", listener.name().into())]
}
