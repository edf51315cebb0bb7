//! Client telemetry (KIP-714): clients ask which metrics the operator wants, and push them at an interval.
//!
//! Subscriptions are configurations in the log. The state of client instances and their latest metrics are in memory.

mod instances;
mod otlp;
mod reports;
mod subscriptions;

pub(crate) use instances::ConnectionRef;
pub use otlp::SeriesKey;
pub use reports::ClientReport;
pub use subscriptions::ClientIdentity;
pub(crate) use subscriptions::{ClientSelector, ClientSubscription};

use super::metrics::Counter;
use instances::{Instance, Instances};
use otlp::Payload;
use ottla_core::catalog::Catalog;
use ottla_sync::Mutex;
use ottla_wire::codec::{self, CodecError, Compression};
use reports::ClientReports;
use std::sync::Arc;
use subscriptions::Subscriptions;
use tokio::time::Instant;

/// The subscriptions to client metrics, and the metrics that clients have pushed.
#[derive(Debug)]
pub struct Telemetry {
    subscriptions: Mutex<Arc<Subscriptions>>,
    instances: Mutex<Instances>,
    reports: Mutex<ClientReports>,
    /// `telemetry.max.bytes`.
    pub(crate) max_bytes: usize,
    /// Data points that were not kept: not subscribed to, of an unsupported type, or over a limit.
    pub dropped_points: Counter,
}

/// The content of a PushTelemetry request.
pub(crate) struct Push<'a> {
    pub(crate) subscription_id: i32,
    pub(crate) is_terminating: bool,
    /// None for an unknown codec.
    pub(crate) compression: Option<Compression>,
    pub(crate) payload: &'a [u8],
}

/// Why a push is refused, in the order of the checks.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum PushError {
    Terminated,
    TooEarly,
    StaleSubscription,
    UnknownCodec,
    TooLarge,
    Malformed,
}

impl Telemetry {
    pub(crate) fn new(catalog: &Catalog) -> Telemetry {
        Telemetry {
            subscriptions: Mutex::new(Arc::new(Subscriptions::of(catalog.client_metrics()))),
            instances: Mutex::default(),
            reports: Mutex::default(),
            max_bytes: catalog.settings().io.telemetry_max_bytes,
            dropped_points: Counter::default(),
        }
    }

    /// Takes the subscriptions again after one has changed.
    pub(crate) fn configure(&self, catalog: &Catalog) {
        *self.subscriptions.lock() = Arc::new(Subscriptions::of(catalog.client_metrics()));
    }

    /// Whether a subscription exists. Only then are the telemetry APIs advertised.
    pub fn has_subscriptions(&self) -> bool {
        !self.subscriptions.lock().is_empty()
    }

    /// The latest metrics of each client that has pushed recently, by instance id.
    pub fn reports(&self) -> Vec<Arc<ClientReport>> {
        self.reports.lock().all(Instant::now())
    }

    /// The subscription of a client. None if the client asks again before its interval is over.
    pub(crate) fn subscribe(
        &self,
        client: &ClientIdentity,
        connection: &ConnectionRef,
    ) -> Option<ClientSubscription> {
        let subscription = self.subscription_of(client);
        let now = Instant::now();
        let mut instances = self.instances.lock();
        let instance = instances.touch(client.instance_id, &subscription, connection, now);
        instance.try_subscribe(now).then_some(subscription)
    }

    /// Checks a push and keeps its metrics.
    pub(crate) fn push(
        &self,
        client: &ClientIdentity,
        connection: &ConnectionRef,
        push: &Push<'_>,
    ) -> Result<(), PushError> {
        let subscription = self.subscription_of(client);
        let now = Instant::now();
        let id = client.instance_id;
        let codec =
            admit(self.instances.lock().touch(id, &subscription, connection, now), push, &subscription, now)?;
        let Payload { mut points, dropped } = self.decode(codec, push.payload)?;
        // Only an accepted push terminates an instance.
        if push.is_terminating {
            self.instances.lock().touch(id, &subscription, connection, now).terminate();
        }
        let unsubscribed = points.extract_if(.., |point| !subscription.includes(&point.key.name)).count();
        self.dropped_points.add(dropped + unsubscribed as u64);
        if !points.is_empty() {
            let retention = instances::retention(subscription.interval);
            self.dropped_points.add(self.reports.lock().store(client, points, now, retention));
        }
        Ok(())
    }

    fn subscription_of(&self, client: &ClientIdentity) -> ClientSubscription {
        // Patterns are matched without the lock, which the state machine takes too.
        let subscriptions = Arc::clone(&self.subscriptions.lock());
        subscriptions.of_client(client)
    }

    fn decode(&self, codec: Compression, payload: &[u8]) -> Result<Payload, PushError> {
        if payload.len() > self.max_bytes {
            return Err(PushError::TooLarge);
        }
        if payload.is_empty() {
            return Ok(Payload::default());
        }
        let plain = codec::decompress(codec, payload, self.max_bytes).map_err(|error| match error {
            CodecError::TooLarge { .. } => PushError::TooLarge,
            CodecError::Malformed { .. } => PushError::Malformed,
        })?;
        Payload::decode(plain.into()).map_err(|_| PushError::Malformed)
    }
}

/// The checks of a push that do not look at its payload. Returns its codec.
fn admit(
    instance: &mut Instance,
    push: &Push<'_>,
    subscription: &ClientSubscription,
    now: Instant,
) -> Result<Compression, PushError> {
    if instance.is_terminated() {
        return Err(PushError::Terminated);
    }
    if !instance.try_push(now) && !push.is_terminating {
        return Err(PushError::TooEarly);
    }
    let codec = if push.subscription_id == subscription.id {
        push.compression.ok_or(PushError::UnknownCodec)
    } else {
        Err(PushError::StaleSubscription)
    };
    codec.inspect_err(|_| instance.require_resubscription())
}
