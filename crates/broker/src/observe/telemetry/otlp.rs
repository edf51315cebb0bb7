//! Reads the payload of PushTelemetry: OpenTelemetry's `MetricsData` in protobuf.
//!
//! Only gauges and sums are read; Kafka's clients send nothing else. Repeated messages are declared as bytes and
//! decoded one at a time, so that a payload of many empty messages does not become a large tree.

use bytes::Bytes;
use prost::{DecodeError, Message};
use std::collections::BTreeMap;

/// The most data points that are read from one payload.
const MAX_POINTS: usize = 10_000;
/// The most attributes of a data point.
const MAX_ATTRIBUTES: usize = 16;
/// The longest name of a metric, in bytes.
const MAX_NAME_BYTES: usize = 256;
/// The `AggregationTemporality` of a sum that counts from the previous push.
const DELTA: i32 = 1;

/// What identifies a time series among those of one client.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub struct SeriesKey {
    /// The name of the metric, such as `org.apache.kafka.producer.record.send.total`.
    pub name: String,
    /// Names and values, sorted by name. Names are distinct and have only ASCII letters, digits and `_`.
    pub attributes: Vec<(String, String)>,
}

#[derive(Clone, Debug, PartialEq)]
pub(super) struct DataPoint {
    pub(super) key: SeriesKey,
    pub(super) value: f64,
    /// The value is added to the previous one.
    pub(super) is_delta: bool,
}

/// The content of a payload.
#[derive(Debug, Default)]
pub(super) struct Payload {
    pub(super) points: Vec<DataPoint>,
    /// Data points over a limit or without a value, and metrics of other types.
    pub(super) dropped: u64,
}

impl Payload {
    pub(super) fn decode(bytes: Bytes) -> Result<Payload, DecodeError> {
        let mut payload = Payload::default();
        for resource in MetricsData::decode(bytes)?.resource_metrics {
            for scope in ResourceMetrics::decode(resource)?.scope_metrics {
                for metric in ScopeMetrics::decode(scope)?.metrics {
                    payload.add(Metric::decode(metric)?)?;
                }
            }
        }
        Ok(payload)
    }

    fn add(&mut self, metric: Metric) -> Result<(), DecodeError> {
        let Some(numbers) = metric.sum.or(metric.gauge).filter(|_| metric.name.len() <= MAX_NAME_BYTES)
        else {
            self.dropped += 1;
            return Ok(());
        };
        for point in numbers.data_points {
            let point = NumberDataPoint::decode(point)?;
            let fits = self.points.len() < MAX_POINTS && point.attributes.len() <= MAX_ATTRIBUTES;
            let Some(value) = point.as_double.or(point.as_int.map(|value| value as f64)).filter(|_| fits)
            else {
                self.dropped += 1;
                continue;
            };
            let attributes: BTreeMap<_, _> =
                point.attributes.into_iter().map(attribute).collect::<Result<_, _>>()?;
            let key = SeriesKey { name: metric.name.clone(), attributes: attributes.into_iter().collect() };
            self.points.push(DataPoint { key, value, is_delta: numbers.temporality == DELTA });
        }
        Ok(())
    }
}

fn attribute(bytes: Bytes) -> Result<(String, String), DecodeError> {
    let KeyValue { key, value } = KeyValue::decode(bytes)?;
    let AnyValue { text, flag, integer } = value.unwrap_or_default();
    let value = text.or(flag.map(|flag| flag.to_string())).or(integer.map(|integer| integer.to_string()));
    Ok((key.replace(|c: char| !c.is_ascii_alphanumeric(), "_"), value.unwrap_or_default()))
}

#[derive(Message)]
struct MetricsData {
    #[prost(bytes = "bytes", repeated, tag = "1")]
    resource_metrics: Vec<Bytes>,
}

#[derive(Message)]
struct ResourceMetrics {
    #[prost(bytes = "bytes", repeated, tag = "2")]
    scope_metrics: Vec<Bytes>,
}

#[derive(Message)]
struct ScopeMetrics {
    #[prost(bytes = "bytes", repeated, tag = "2")]
    metrics: Vec<Bytes>,
}

#[derive(Message)]
struct Metric {
    #[prost(string, tag = "1")]
    name: String,
    #[prost(message, optional, tag = "5")]
    gauge: Option<GaugeOrSum>,
    #[prost(message, optional, tag = "7")]
    sum: Option<GaugeOrSum>,
}

#[derive(Message)]
struct GaugeOrSum {
    #[prost(bytes = "bytes", repeated, tag = "1")]
    data_points: Vec<Bytes>,
    #[prost(int32, tag = "2")]
    temporality: i32,
}

#[derive(Message)]
struct NumberDataPoint {
    #[prost(double, optional, tag = "4")]
    as_double: Option<f64>,
    #[prost(sfixed64, optional, tag = "6")]
    as_int: Option<i64>,
    #[prost(bytes = "bytes", repeated, tag = "7")]
    attributes: Vec<Bytes>,
}

#[derive(Message)]
struct KeyValue {
    #[prost(string, tag = "1")]
    key: String,
    #[prost(message, optional, tag = "2")]
    value: Option<AnyValue>,
}

#[derive(Message)]
struct AnyValue {
    #[prost(string, optional, tag = "1")]
    text: Option<String>,
    #[prost(bool, optional, tag = "2")]
    flag: Option<bool>,
    #[prost(int64, optional, tag = "3")]
    integer: Option<i64>,
}
