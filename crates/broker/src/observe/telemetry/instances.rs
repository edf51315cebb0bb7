//! The protocol state of client instances: which request an instance may send, and when (A-62 to A-66).
//!
//! ```text
//!   (unknown) ──Get──▶ Subscribed ──Push, at any time──▶ Pushing ──terminating Push──▶ Terminated
//!                          ▲                              │  ▲
//!                          └──────Get after the interval──┤  │
//!                                                         └──┘ Push after the interval
//! ```
//!
//! An instance becomes unknown when its subscription changes, its connection ends, or it is idle for too long. A
//! terminated instance stays terminated until it is idle for too long.

use super::subscriptions::ClientSubscription;
use ottla_wire::Uuid;
use std::collections::{BTreeMap, BTreeSet};
use std::sync::Weak;
use std::time::Duration;
use tokio::time::Instant;

/// The most instances. The one that expires first is evicted for a new one.
const MAX_INSTANCES: usize = 16_384;

/// How long the broker remembers an instance, and its metrics, after its last request.
pub(super) fn retention(interval: Duration) -> Duration {
    (3 * interval).max(Duration::from_secs(60))
}

/// A reference to something that lives as long as a connection.
pub(crate) type ConnectionRef = Weak<dyn Send + Sync>;

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum InstanceState {
    /// Any request is accepted.
    New,
    Subscribed(Instant),
    Pushing(Instant),
    Terminated,
}

#[derive(Debug)]
pub(super) struct Instance {
    state: InstanceState,
    /// The last push was refused for a reason that a new subscription resolves.
    must_resubscribe: bool,
    subscription_id: i32,
    interval: Duration,
    connection: ConnectionRef,
    expires: Instant,
}

impl Instance {
    /// Accepts a GetTelemetrySubscriptions, unless it is too early (A-62).
    pub(super) fn try_subscribe(&mut self, now: Instant) -> bool {
        let is_due = match self.state {
            InstanceState::New => true,
            InstanceState::Subscribed(at) | InstanceState::Pushing(at) => now >= at + self.interval,
            InstanceState::Terminated => return false,
        };
        let accepted = std::mem::take(&mut self.must_resubscribe) || is_due;
        if accepted {
            self.state = InstanceState::Subscribed(now);
        }
        accepted
    }

    /// Accepts a PushTelemetry, unless it is too early (A-63, A-65).
    pub(super) fn try_push(&mut self, now: Instant) -> bool {
        let is_due = match self.state {
            InstanceState::New | InstanceState::Subscribed(_) => true,
            InstanceState::Pushing(at) => now >= at + self.interval,
            InstanceState::Terminated => false,
        };
        self.must_resubscribe = false;
        if is_due {
            self.state = InstanceState::Pushing(now);
        }
        is_due
    }

    pub(super) fn require_resubscription(&mut self) {
        self.must_resubscribe = true;
    }

    pub(super) fn terminate(&mut self) {
        self.state = InstanceState::Terminated;
    }

    pub(super) fn is_terminated(&self) -> bool {
        self.state == InstanceState::Terminated
    }
}

#[derive(Debug, Default)]
pub(super) struct Instances {
    by_id: BTreeMap<Uuid, Instance>,
    by_expiry: BTreeSet<(Instant, Uuid)>,
}

impl Instances {
    /// The instance that sends a request now. An unknown one is added.
    pub(super) fn touch(
        &mut self,
        id: Uuid,
        subscription: &ClientSubscription,
        connection: &ConnectionRef,
        now: Instant,
    ) -> &mut Instance {
        let mut instance = Instance {
            state: InstanceState::New,
            must_resubscribe: false,
            subscription_id: subscription.id,
            interval: subscription.interval,
            connection: connection.clone(),
            expires: now + retention(subscription.interval),
        };
        if let Some(known) = self.by_id.remove(&id) {
            self.by_expiry.remove(&(known.expires, id));
            let is_current = known.subscription_id == subscription.id && known.connection.strong_count() > 0;
            if now < known.expires && (is_current || known.is_terminated()) {
                instance.state = known.state;
                instance.must_resubscribe = known.must_resubscribe;
            }
        }
        self.evict(now);
        self.by_expiry.insert((instance.expires, id));
        self.by_id.entry(id).or_insert(instance)
    }

    /// Removes expired instances, and makes room for one more.
    fn evict(&mut self, now: Instant) {
        while let Some(&(expires, id)) = self.by_expiry.first()
            && (expires <= now || self.by_id.len() >= MAX_INSTANCES)
        {
            self.by_expiry.pop_first();
            self.by_id.remove(&id);
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use std::sync::Arc;

    #[test]
    fn a_66_instances_are_bounded_and_end_with_their_connection_or_when_idle() {
        let interval = Duration::from_secs(100);
        let subscription = ClientSubscription { id: 1, prefixes: BTreeSet::new(), interval };
        let open: Arc<dyn Send + Sync> = Arc::new(());
        let connection = Arc::downgrade(&open);
        let now = Instant::now();
        let id = |number: u128| Uuid(number.to_be_bytes());
        let mut instances = Instances::default();
        for number in 0..20_000 {
            assert!(instances.touch(id(number), &subscription, &connection, now).try_subscribe(now));
        }
        assert_eq!((instances.by_id.len(), instances.by_expiry.len()), (MAX_INSTANCES, MAX_INSTANCES));
        assert!(!instances.touch(id(19_999), &subscription, &connection, now).try_subscribe(now));
        drop(open);
        assert!(instances.touch(id(19_999), &subscription, &connection, now).try_subscribe(now));
        instances.touch(id(0), &subscription, &connection, now + 3 * interval);
        assert_eq!(instances.by_id.len(), 1);
    }
}
