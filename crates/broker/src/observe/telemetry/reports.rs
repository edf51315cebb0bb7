//! The latest metrics of each client, within a limit of memory.

use super::otlp::{DataPoint, SeriesKey};
use super::subscriptions::ClientIdentity;
use ottla_wire::Uuid;
use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;
use std::time::Duration;
use tokio::time::Instant;

/// The memory of all reports, in bytes.
const MAX_BYTES: usize = 8 << 20;
/// The memory of one report, in bytes, so that one client cannot displace all others.
const MAX_REPORT_BYTES: usize = MAX_BYTES / 8;
/// Bytes that are counted for a series and for each attribute, in addition to their text.
const OVERHEAD_BYTES: usize = 96;
/// Bytes that are counted for a report without its series.
const REPORT_OVERHEAD_BYTES: usize = 1024;

/// The metrics of the last push of one client.
#[derive(Debug)]
pub struct ClientReport {
    /// The client.
    pub client: ClientIdentity,
    /// The value of each series. For a sum with delta temporality it is the total of all pushes.
    pub series: BTreeMap<SeriesKey, f64>,
    /// When the push arrived.
    pub received: Instant,
    expires: Instant,
    bytes: usize,
}

#[derive(Debug, Default)]
pub(super) struct ClientReports {
    by_instance: BTreeMap<Uuid, Arc<ClientReport>>,
    by_expiry: BTreeSet<(Instant, Uuid)>,
    bytes: usize,
}

impl ClientReports {
    /// Replaces the report of a client. Returns the number of data points that did not fit.
    pub(super) fn store(
        &mut self,
        client: &ClientIdentity,
        points: Vec<DataPoint>,
        now: Instant,
        retention: Duration,
    ) -> u64 {
        self.expire(now);
        let previous = self.remove(client.instance_id);
        let room = MAX_REPORT_BYTES.min(MAX_BYTES - self.bytes);
        let mut series = BTreeMap::new();
        let mut bytes = REPORT_OVERHEAD_BYTES;
        let mut dropped = 0;
        for DataPoint { key, value, is_delta } in points {
            let cost = series_bytes(client, &key);
            if bytes + cost > room {
                dropped += 1;
                continue;
            }
            bytes += cost;
            let base = previous.as_ref().filter(|_| is_delta).and_then(|report| report.series.get(&key));
            series.insert(key, base.unwrap_or(&0.0) + value);
        }
        if !series.is_empty() {
            let report = ClientReport {
                client: client.clone(),
                series,
                received: now,
                expires: now + retention,
                bytes,
            };
            self.bytes += bytes;
            self.by_expiry.insert((report.expires, client.instance_id));
            self.by_instance.insert(client.instance_id, Arc::new(report));
        }
        dropped
    }

    pub(super) fn all(&mut self, now: Instant) -> Vec<Arc<ClientReport>> {
        self.expire(now);
        self.by_instance.values().cloned().collect()
    }

    fn expire(&mut self, now: Instant) {
        while let Some(&(_, id)) = self.by_expiry.first().filter(|(expires, _)| *expires <= now) {
            self.remove(id);
        }
    }

    fn remove(&mut self, id: Uuid) -> Option<Arc<ClientReport>> {
        let report = self.by_instance.remove(&id)?;
        self.by_expiry.remove(&(report.expires, id));
        self.bytes -= report.bytes;
        Some(report)
    }
}

/// The client's names count for each series, because the text for Prometheus repeats them in each line.
fn series_bytes(client: &ClientIdentity, key: &SeriesKey) -> usize {
    let attributes = key.attributes.iter().map(|(name, value)| OVERHEAD_BYTES + name.len() + value.len());
    OVERHEAD_BYTES
        + key.name.len()
        + client.client_id.len()
        + client.principal.len()
        + attributes.sum::<usize>()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_67_reports_stay_within_their_memory_and_drops_are_counted() {
        let client = |number: u8| ClientIdentity {
            instance_id: Uuid([number; 16]),
            client_id: "c".repeat(1000),
            software_name: String::new(),
            software_version: String::new(),
            address: ([127, 0, 0, 1], 1).into(),
            principal: String::new(),
        };
        let key = |number: usize| SeriesKey { name: number.to_string(), attributes: Vec::new() };
        let points: Vec<_> =
            (0..2000).map(|n| DataPoint { key: key(n), value: 1.0, is_delta: false }).collect();
        let mut reports = ClientReports::default();
        let now = Instant::now();
        let minute = Duration::from_secs(60);
        let dropped: u64 = (0..20).map(|n| reports.store(&client(n), points.clone(), now, minute)).sum();
        let kept: Vec<usize> = reports.all(now).iter().map(|report| report.series.len()).collect();
        assert!(kept.len() >= 8 && kept.iter().sum::<usize>() * 1000 < MAX_BYTES, "{kept:?}");
        assert_eq!(kept.iter().sum::<usize>() as u64 + dropped, 40_000);
        assert_eq!((reports.all(now + minute).len(), reports.bytes), (0, 0));
    }
}
