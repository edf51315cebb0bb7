//! The metrics that clients have pushed (KIP-714).
//!
//! They form one family, and the labels that a client chooses have a prefix. So a client can forge neither a series of
//! the broker nor the labels that say who it is.

use super::MetricsEncoder;
use ottla_broker::Telemetry;
use prometheus_client::metrics::MetricType;
use std::borrow::Cow;
use std::fmt;

pub(super) fn write(telemetry: &Telemetry, encoder: &mut MetricsEncoder<'_>) -> fmt::Result {
    let reports = telemetry.reports();
    encoder.gauge("ottla_client_instances", "Clients whose metrics are exported", reports.len() as u64)?;
    let help = "Client data points that were dropped";
    encoder.counter("ottla_client_points_dropped", help, telemetry.dropped_points.get())?;
    let help = "The latest value of a metric that a client has pushed";
    let mut family = encoder.0.encode_descriptor("ottla_client_metric", help, None, MetricType::Gauge)?;
    for report in &reports {
        let instance_id = report.client.instance_id.to_string();
        for (key, value) in &report.series {
            let mut labels: Vec<(Cow<'_, str>, &str)> = vec![
                ("name".into(), &key.name),
                ("client_id".into(), &report.client.client_id),
                ("client_instance_id".into(), &instance_id),
                ("principal".into(), &report.client.principal),
            ];
            labels
                .extend(key.attributes.iter().map(|(name, value)| (format!("attr_{name}").into(), &**value)));
            family.encode_family(&labels)?.encode_gauge(value)?;
        }
    }
    Ok(())
}
