//! Client quotas (KIP-13, KIP-124, KIP-599): meters of what clients use, and how long one that used too much has to
//! wait.
//!
//! Limits are stored in the log (`ottla_core::quotas`) and take effect with the record that sets them. Meters are kept
//! in memory and start empty. The broker throttles a client by not reading from its connection.

mod connections;
mod limits;
mod meter;

pub(crate) use connections::{Admission, ConnectionLimits, OpenCounts, reserved_files};

use crate::observe::metrics::Counter;
use limits::{Bucket, LimitTable};
use meter::{Rate, TokenBucket, Windows};
use ottla_core::config::Settings;
use ottla_core::quotas::Quotas;
use ottla_sync::{Mutex, MutexGuard, RwLock};
use ottla_types::record::QuotaRecord;
use std::collections::HashMap;
use std::collections::hash_map::Entry;
use std::net::IpAddr;
use std::sync::atomic::{AtomicU8, AtomicU64, Ordering};
use std::time::Duration;
use tokio::time::Instant;

/// What a quota limits.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
#[repr(u8)]
pub(crate) enum QuotaKind {
    /// Record bytes produced per second.
    Produce,
    /// Fetch response bytes per second.
    Fetch,
    /// Time spent on requests, in percent of one thread.
    RequestTime,
    /// Partitions created or deleted per second.
    ControllerMutations,
    /// Connections from one address per second.
    ConnectionCreation,
}

impl QuotaKind {
    pub(crate) const ALL: [QuotaKind; 5] = [
        QuotaKind::Produce,
        QuotaKind::Fetch,
        QuotaKind::RequestTime,
        QuotaKind::ControllerMutations,
        QuotaKind::ConnectionCreation,
    ];

    /// Its key in AlterClientQuotas.
    pub(crate) fn key(self) -> &'static str {
        match self {
            QuotaKind::Produce => "producer_byte_rate",
            QuotaKind::Fetch => "consumer_byte_rate",
            QuotaKind::RequestTime => "request_percentage",
            QuotaKind::ControllerMutations => "controller_mutation_rate",
            QuotaKind::ConnectionCreation => "connection_creation_rate",
        }
    }

    /// The kind with this key.
    pub(crate) fn of_key(key: &str) -> Option<QuotaKind> {
        QuotaKind::ALL.into_iter().find(|kind| kind.key() == key)
    }

    /// Whether its limit is a whole number.
    pub(crate) fn is_whole(self) -> bool {
        matches!(self, QuotaKind::Produce | QuotaKind::Fetch | QuotaKind::ConnectionCreation)
    }

    const fn bit(self) -> u8 {
        1 << self as u8
    }
}

/// The identity that usage is charged to: the user name without its principal type, and the client id.
#[derive(Clone, Copy, Debug)]
pub(crate) struct Client<'a> {
    pub(crate) user: &'a str,
    pub(crate) client_id: &'a str,
}

/// A meter that was not used for this long is dropped.
const MAX_IDLE_SECONDS: f64 = 3600.0;
/// Meters are swept when new ones have taken this many bytes.
const SWEEP_AFTER_BYTES: usize = 1 << 20;
/// Bytes of meters that a sweep keeps. Clients choose their client ids, so the least recently used meters are dropped.
const MAX_METER_BYTES: usize = 8 << 20;
/// Bytes of a meter without the names of its client.
const METER_BYTES: usize = 400;

/// How much one kind of quota has throttled clients (S-402).
#[derive(Debug, Default)]
pub struct Throttling {
    /// Requests or connections that were throttled.
    pub count: Counter,
    /// The sum of their throttle times, in milliseconds.
    pub millis: Counter,
}

/// The limits of clients, and the meters of what they use.
#[derive(Debug)]
pub(crate) struct ClientQuotas {
    limits: RwLock<LimitTable>,
    /// The kinds that any entity has a limit for.
    limited: AtomicU8,
    meters: Mutex<Meters>,
    begun: Instant,
    windows: Windows,
    controller_windows: Windows,
    /// How often a limit was raised or taken away.
    raises: AtomicU64,
    throttling: [Throttling; QuotaKind::ALL.len()],
}

#[derive(Debug, Default)]
struct Meters {
    rates: HashMap<(QuotaKind, Bucket), Used<Rate>>,
    buckets: HashMap<Bucket, Used<TokenBucket>>,
    addresses: HashMap<IpAddr, Used<Rate>>,
    /// Bytes of the meters that were created since the last sweep.
    new_bytes: usize,
}

#[derive(Debug)]
struct Used<M> {
    meter: M,
    at: f64,
    bytes: usize,
}

impl ClientQuotas {
    /// The limits of a shard that was replayed, and the windows of its settings.
    pub(crate) fn new(quotas: &Quotas, settings: &Settings) -> ClientQuotas {
        let windows = |(count, seconds): (u32, u32)| Windows { count, seconds: f64::from(seconds) };
        let quotas = ClientQuotas {
            limits: RwLock::new(LimitTable::new(quotas.clone())),
            limited: AtomicU8::new(0),
            meters: Mutex::default(),
            begun: Instant::now(),
            windows: windows(settings.quota_windows),
            controller_windows: windows(settings.controller_quota_windows),
            raises: AtomicU64::new(0),
            throttling: Default::default(),
        };
        quotas.note_kinds();
        quotas
    }

    /// Takes note of a record that was applied.
    pub(crate) fn applied(&self, record: &QuotaRecord) {
        if self.limits.write().apply(record) {
            self.raises.fetch_add(1, Ordering::Relaxed);
        }
        self.note_kinds();
    }

    /// How often a limit was raised or taken away. Clients that were muted before that may go on.
    pub(crate) fn raises(&self) -> u64 {
        self.raises.load(Ordering::Relaxed)
    }

    /// Counts a connection from an address. If the address is connecting too fast, the connection is not counted, and
    /// this returns how long to hold it before closing it.
    pub(crate) fn connect(&self, address: IpAddr) -> Duration {
        if !self.limits_any(QuotaKind::ConnectionCreation) {
            return Duration::ZERO;
        }
        let address = address.to_canonical();
        let limit = self.limits.read().of_address(address);
        let Some(limit) = limit else { return Duration::ZERO };
        let now = self.now();
        let mut meters = self.meters();
        let rate = meters.address(address, now);
        self.impose(QuotaKind::ConnectionCreation, rate.record_within(1.0, limit, self.windows, now))
    }

    /// Whether any client has a limit of the kind. It is cheap, and false for most brokers.
    pub(crate) fn limits_any(&self, kind: QuotaKind) -> bool {
        self.limited.load(Ordering::Relaxed) & kind.bit() != 0
    }

    /// Records a client's usage and returns its throttle time. That can be minutes for a byte rate, but is at most one
    /// window for request time.
    pub(crate) fn record(&self, kind: QuotaKind, client: Client<'_>, amount: f64) -> Duration {
        let Some((limit, bucket)) = self.limit(kind, client) else { return Duration::ZERO };
        let now = self.now();
        let mut meters = self.meters();
        let rate = meters.rate(kind, bucket, now);
        rate.record(amount, self.windows, now);
        self.impose(kind, rate.throttle(limit, self.windows, now))
    }

    /// Records the usage only if it would not throttle the client. Returns the throttle time.
    pub(crate) fn try_record(&self, kind: QuotaKind, client: Client<'_>, amount: f64) -> Duration {
        let Some((limit, bucket)) = self.limit(kind, client) else { return Duration::ZERO };
        let now = self.now();
        let mut meters = self.meters();
        let throttle = meters.rate(kind, bucket, now).record_within(amount, limit, self.windows, now);
        self.impose(kind, throttle)
    }

    /// The largest amount that a client may use at once: its limit summed over all full windows. `None` if it
    /// has no limit.
    pub(crate) fn most_at_once(&self, kind: QuotaKind, client: Client<'_>) -> Option<f64> {
        let (limit, _) = self.limit(kind, client)?;
        Some(limit * self.windows.full_seconds())
    }

    /// The partitions that a client may create and delete.
    pub(crate) fn mutations(&self, client: Client<'_>, is_strict: bool) -> Mutations<'_> {
        let limit = self.limit(QuotaKind::ControllerMutations, client);
        Mutations { quotas: self, limit, is_strict }
    }

    fn limit(&self, kind: QuotaKind, client: Client<'_>) -> Option<(f64, Bucket)> {
        if !self.limits_any(kind) {
            return None;
        }
        self.limits.read().find(kind, client)
    }

    /// The throttling by each kind of quota, with the key of the quota.
    pub(crate) fn throttling(&self) -> impl Iterator<Item = (&'static str, &Throttling)> {
        QuotaKind::ALL.into_iter().map(QuotaKind::key).zip(&self.throttling)
    }

    /// Caps the throttle time of a meter, and counts it.
    fn impose(&self, kind: QuotaKind, throttle: Duration) -> Duration {
        let throttle = match kind {
            QuotaKind::RequestTime | QuotaKind::ConnectionCreation => throttle.min(self.windows.one()),
            _ => throttle,
        };
        if !throttle.is_zero() {
            let throttling = &self.throttling[kind as usize];
            throttling.count.add(1);
            throttling.millis.add(millis(throttle).unsigned_abs().into());
        }
        throttle
    }

    fn note_kinds(&self) {
        let limits = self.limits.read();
        let bits = QuotaKind::ALL.into_iter().filter(|kind| limits.has(*kind)).map(QuotaKind::bit);
        self.limited.store(bits.fold(0, |all, bit| all | bit), Ordering::Relaxed);
    }

    fn now(&self) -> f64 {
        self.begun.elapsed().as_secs_f64()
    }

    fn meters(&self) -> MutexGuard<'_, Meters> {
        self.meters.lock()
    }
}

impl Meters {
    fn rate(&mut self, kind: QuotaKind, bucket: Bucket, now: f64) -> &mut Rate {
        self.sweep(now);
        let name_bytes = bucket.name_bytes();
        touch(self.rates.entry((kind, bucket)), name_bytes, &mut self.new_bytes, now, Rate::default)
    }

    fn address(&mut self, address: IpAddr, now: f64) -> &mut Rate {
        self.sweep(now);
        touch(self.addresses.entry(address), 0, &mut self.new_bytes, now, Rate::default)
    }

    fn bucket(&mut self, bucket: Bucket, limit: f64, windows: Windows, now: f64) -> &mut TokenBucket {
        self.sweep(now);
        let name_bytes = bucket.name_bytes();
        let full = || TokenBucket::full(limit, windows, now);
        touch(self.buckets.entry(bucket), name_bytes, &mut self.new_bytes, now, full)
    }

    /// Drops unused meters, and the least recently used ones above [`MAX_METER_BYTES`].
    fn sweep(&mut self, now: f64) {
        if self.new_bytes < SWEEP_AFTER_BYTES {
            return;
        }
        self.new_bytes = 0;
        let rates = self.addresses.values().chain(self.rates.values()).map(|used| (used.at, used.bytes));
        let mut uses: Vec<_> = rates.chain(self.buckets.values().map(|used| (used.at, used.bytes))).collect();
        uses.sort_by(|a, b| b.0.total_cmp(&a.0));
        let mut total = 0;
        let first_over = uses.into_iter().find(|(_, bytes)| {
            total += bytes;
            total > MAX_METER_BYTES
        });
        let cutoff = first_over.map_or(now - MAX_IDLE_SECONDS, |(at, _)| at.max(now - MAX_IDLE_SECONDS));
        self.addresses.retain(|_, used| used.at > cutoff);
        self.rates.retain(|_, used| used.at > cutoff);
        self.buckets.retain(|_, used| used.at > cutoff);
    }
}

/// Notes the use of a meter. A new meter adds its size to `new_bytes`.
fn touch<'a, K, M>(
    entry: Entry<'a, K, Used<M>>,
    name_bytes: usize,
    new_bytes: &mut usize,
    now: f64,
    create: impl FnOnce() -> M,
) -> &'a mut M {
    let used = entry.or_insert_with(|| {
        let bytes = METER_BYTES + name_bytes;
        *new_bytes += bytes;
        Used { meter: create(), at: now, bytes }
    });
    used.at = now;
    &mut used.meter
}

/// The partitions that one client may create and delete.
#[derive(Debug)]
pub(crate) struct Mutations<'a> {
    quotas: &'a ClientQuotas,
    limit: Option<(f64, Bucket)>,
    is_strict: bool,
}

impl Mutations<'_> {
    /// Whether the client has a limit.
    pub(crate) fn are_limited(&self) -> bool {
        self.limit.is_some()
    }

    /// Counts partitions, and returns whether they may be created or deleted. Always true unless the quota is strict.
    pub(crate) fn admit(&self, partitions: i64) -> bool {
        let Some((limit, bucket)) = &self.limit else { return true };
        let windows = self.quotas.controller_windows;
        let now = self.quotas.now();
        let mut meters = self.quotas.meters();
        let tokens = meters.bucket(bucket.clone(), *limit, windows, now);
        if self.is_strict {
            return tokens.admit(partitions as f64, *limit, windows, now);
        }
        tokens.take(partitions as f64, *limit, windows, now);
        true
    }

    /// How long the client has to wait, in milliseconds.
    pub(crate) fn throttle_millis(&self) -> i32 {
        let Some((limit, bucket)) = &self.limit else { return 0 };
        let windows = self.quotas.controller_windows;
        let now = self.quotas.now();
        let mut meters = self.quotas.meters();
        let wait = meters.bucket(bucket.clone(), *limit, windows, now).throttle(*limit, windows, now);
        millis(self.quotas.impose(QuotaKind::ControllerMutations, wait))
    }
}

/// Milliseconds of a throttle time as responses carry them.
pub(crate) fn millis(span: Duration) -> i32 {
    i32::try_from(span.as_millis()).unwrap_or(i32::MAX)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn q_04_meters_are_dropped_when_unused_or_too_many() {
        let mut meters = Meters::default();
        let address = |number: u32| IpAddr::from(number.to_be_bytes());
        for number in 0..50_000 {
            meters.address(address(number), f64::from(number) / 1000.0);
        }
        assert!((meters.addresses.len() - 1) * METER_BYTES <= MAX_METER_BYTES + SWEEP_AFTER_BYTES);
        assert!(meters.addresses.contains_key(&address(40_000)));
        for number in 50_000..53_000 {
            meters.address(address(number), 51.0 + MAX_IDLE_SECONDS);
        }
        assert_eq!(meters.addresses.len(), 3000);
    }
}
